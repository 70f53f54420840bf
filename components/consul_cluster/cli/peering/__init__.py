"""Connect two clusters as peers, and end their peering."""
