"""The scores of other checkers, and the SDKs for other languages."""
