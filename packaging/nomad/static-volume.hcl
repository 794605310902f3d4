# An existing directory: nomad volume register static-volume.hcl
type        = "csi"
plugin_id   = "cairn"
id          = "images"
name        = "images"
external_id = "/data/images" # from the root of the filesystem

capability {
  access_mode     = "multi-node-reader-only"
  attachment_mode = "file-system"
}
