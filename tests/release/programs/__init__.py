"""The pages in docs/how-to/programs, with the real programs."""
