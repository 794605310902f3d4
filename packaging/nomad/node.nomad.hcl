# Binds volumes into tasks; see cairn-nomad(7). It serves no files, so it can be restarted and upgraded at any time.
variable "data_dir" {
  description = "The setting data_dir of the Nomad clients."
  default     = "/opt/nomad/data"
}

variable "mount" {
  description = "Where the clients mount Cairn."
  default     = "/mnt/cairn"
}

job "cairn-node" {
  type     = "system"
  priority = 90

  group "node" {
    # Nomad ends the plugin while Cairn is not mounted, and must keep starting it.
    restart {
      mode     = "delay"
      interval = "1m"
      delay    = "5s"
      attempts = 10
    }

    task "plugin" {
      driver = "raw_exec"

      config {
        command = "cairn-csi"
        args = [
          "--node=${node.unique.id}",
          "--socket=${CSI_ENDPOINT}",
          "--mount=${var.mount}",
          "--directory=nomad",
          "--guard", # `nomad volume delete` calls the plugin even if a task has the volume
        ]
      }

      csi_plugin {
        id   = "cairn"
        type = "node"
        # raw_exec has no container, so the plugin needs the host's path. Its last part is the id.
        stage_publish_base_dir = "${var.data_dir}/client/csi/node/cairn"
      }

      resources {
        cpu    = 50
        memory = 128
      }
    }
  }
}
