"""`make up` on an emulated machine with Debian 13."""
