"""The decisions, locks and messages of the Makefile's targets.

Bad input is refused before anything is installed, so this package uses the standard library only.
"""
