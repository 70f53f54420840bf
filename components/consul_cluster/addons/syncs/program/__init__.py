"""The program that the pods of the syncs run: ../README.md.

It uses only the standard library of Python 3.11, and imports its own modules by relative names, because a pod has
nothing else of this project.
"""
