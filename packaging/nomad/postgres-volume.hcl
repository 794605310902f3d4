# The volume of postgres.nomad.hcl: nomad volume create postgres-volume.hcl
type         = "csi"
plugin_id    = "cairn"
id           = "postgres"
name         = "postgres"
capacity_min = "10GiB"

capability {
  access_mode     = "multi-node-multi-writer"
  attachment_mode = "file-system"
}

mount_options {}
