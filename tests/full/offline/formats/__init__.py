"""A recorded stack for each format of the state, and the program that records them."""
