"""Cairn as a plugin of the Container Storage Interface (CSI). See ../README.md."""
