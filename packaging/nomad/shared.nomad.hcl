# Two tasks append to one file in the volume of volume.hcl.
job "shared" {
  group "writers" {
    count = 2

    volume "data" {
      type            = "csi"
      source          = "shared"
      access_mode     = "multi-node-multi-writer"
      attachment_mode = "file-system"
    }

    task "writer" {
      driver = "exec"

      config {
        command = "/bin/sh"
        args    = ["-ec", "while :; do echo \"$(date) ${node.unique.name}\" >>/data/log; tail -n 2 /data/log; sleep 5; done"]
      }

      volume_mount {
        volume      = "data"
        destination = "/data"
      }
    }
  }
}
