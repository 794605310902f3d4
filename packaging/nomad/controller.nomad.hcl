# Makes and removes volumes and snapshots; see cairn-nomad(7). Running tasks do not depend on it.
variable "mount" {
  description = "Where the clients mount Cairn."
  default     = "/mnt/cairn"
}

job "cairn-controller" {
  priority = 90

  group "controller" {
    # Nomad places no task with a volume while no controller runs. With only one client, set this to 1.
    count = 2

    constraint {
      distinct_hosts = true
    }

    task "plugin" {
      driver = "raw_exec"

      config {
        command = "cairn-csi"
        args = [
          "--controller",
          "--socket=${CSI_ENDPOINT}",
          "--mount=${var.mount}",
          "--directory=nomad",
          "--key=${NOMAD_SECRETS_DIR}/key",
        ]
      }

      template {
        data        = "{{ with nomadVar \"nomad/jobs/cairn-controller\" }}{{ .key }}{{ end }}"
        destination = "secrets/key"
        perms       = "600"
      }

      csi_plugin {
        id   = "cairn"
        type = "controller"
      }

      resources {
        cpu    = 50
        memory = 256
      }
    }
  }
}
