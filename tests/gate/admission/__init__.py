"""The admission policies, on a real API server without nodes."""
