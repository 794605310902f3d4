"""The share driver for OpenStack Manila; see ../README.md."""
