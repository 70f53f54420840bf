"""The features beyond the cluster itself, each in a folder: README.md beside this file."""
