# A directory with a quota: nomad volume create volume.hcl
type      = "csi"
plugin_id = "cairn"
id        = "shared"
name      = "shared" # must be unique among all namespaces

# To grow the volume, raise this and repeat the command.
capacity_min = "10GiB"

capability {
  access_mode     = "multi-node-multi-writer"
  attachment_mode = "file-system"
}

# Without this block, Nomad refuses to grow a volume that is in use.
mount_options {}

# Optional; cairn-csi(8) lists the parameters.
parameters {
  trash = "7d"
}

# For a copy, give one of these:
# snapshot_id = "SNAPSHOT ID of nomad volume snapshot list"
# clone_id    = "EXTERNAL ID of nomad volume status"
