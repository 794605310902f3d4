# A database that can move between nodes. They need PostgreSQL, and the mount option strictlocks; see cairn-nomad(7).
# To admit other machines, add them to db/pg_hba.conf in the volume.
variable "bin" {
  description = "The directory of PostgreSQL's programs."
  default     = "/usr/lib/postgresql/15/bin"
}

job "postgres" {
  group "postgres" {
    network {
      port "db" {}
    }

    # The lock below admits one writer. With single-node-writer, a lost client can block the volume for minutes.
    volume "data" {
      type            = "csi"
      source          = "postgres"
      access_mode     = "multi-node-multi-writer"
      attachment_mode = "file-system"
    }

    task "postgres" {
      driver       = "exec"
      user         = "postgres"
      kill_signal  = "SIGINT"
      kill_timeout = "30s"

      config {
        command = "/bin/sh"
        args = ["-ec", <<-SCRIPT
          # Nomad replaces the task of a lost client even if it still runs. The lock makes the new task wait.
          exec 9>>/data/lock
          flock 9
          if [ ! -d /data/db ]; then
            rm -rf /data/new
            ${var.bin}/initdb --encoding=UTF8 --auth-local=peer --auth-host=scram-sha-256 /data/new
            mv /data/new /data/db
          fi
          # With the lock, this file can only be left from a crash.
          rm -f /data/db/postmaster.pid
          # An idle database does not notice a lost lock, and strictlocks stops the whole mount until it ends.
          (while flock -n 9; do sleep 1; done; kill -QUIT $$) &
          exec ${var.bin}/postgres -D /data/db -k /tmp -h ${NOMAD_IP_db} -p ${NOMAD_PORT_db}
          SCRIPT
        ]
      }

      volume_mount {
        volume      = "data"
        destination = "/data"
      }

      resources {
        memory = 512
      }
    }
  }
}
