"""The mesh sync: ../../../mesh/README.md, The mesh sync and Transparent proxies."""
