"""The volume driver for OpenStack Cinder."""
