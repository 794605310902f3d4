"""Sets up and changes a cluster over ssh; see README.md."""
