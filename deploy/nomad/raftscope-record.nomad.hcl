# Records the raft log beside each Nomad server in a ledger, continuously, on Nomad itself.
#
# It needs a client on each server's machine, with the log and a folder for the ledger as host volumes:
#
#   client {
#     meta { nomad_server = "true" }
#     host_volume "nomad-raft" {
#       path      = "/opt/nomad/data/server/raft"
#       read_only = true
#     }
#     host_volume "raftscope" {
#       path = "/var/lib/raftscope"
#     }
#   }
#
# Add --keep-specs to keep job files too, with their secrets, and --retention=365d to bound the file.
# Whoever can stop this job can stop the recording; the systemd service is out of their reach.

variable "image" {
  type        = string
  description = "The image built from deploy/Containerfile."
  default     = "raftscope:0.11.0"
}

variable "hide_from" {
  type        = string
  description = "Who may not read the ledger, in chmod's letters: go for its group and others, or o for others only."
  default     = "go"
}

job "raftscope-record" {
  datacenters = ["*"]
  type        = "system"

  constraint {
    attribute = "${meta.nomad_server}"
    value     = "true"
  }

  group "record" {
    # Never give up, and never pause for long: the server soon compacts what was missed.
    restart {
      attempts = 10
      interval = "1m"
      delay    = "5s"
      mode     = "delay"
    }

    volume "raft" {
      type      = "host"
      source    = "nomad-raft"
      read_only = true
    }

    volume "ledger" {
      type   = "host"
      source = "raftscope"
    }

    task "record" {
      driver       = "docker"
      kill_signal  = "SIGTERM"
      kill_timeout = "30s"

      # dac_override lets root read the data of a server that runs as another user; the mount keeps it read-only.
      # Clients allow this capability by default, unlike dac_read_search.
      config {
        image           = var.image
        args            = ["record", "/var/lib/raftscope/ledger.db", "/raft"]
        network_mode    = "none"
        readonly_rootfs = true
        cap_drop        = ["all"]
        cap_add         = ["dac_override"]

        # Docker has no setting for the umask, which protects new files. chmod protects the existing ones, and fails
        # unless the task's user owns them. exec lets signals reach the recorder.
        entrypoint = ["/bin/sh", "-ec", <<-SCRIPT
          umask ${var.hide_from}=
          for file in /var/lib/raftscope/ledger.db* /var/lib/raftscope/.raftscope-*.partial; do
            if [ -f "$file" ]; then chmod ${var.hide_from}= "$file"; fi
          done
          exec raftscope "$@"
          SCRIPT
        , "sh"]
      }

      # For copies of entries that the server compacts away.
      env {
        TMPDIR = "/var/lib/raftscope"
      }

      volume_mount {
        volume      = "raft"
        destination = "/raft"
        read_only   = true
      }

      volume_mount {
        volume      = "ledger"
        destination = "/var/lib/raftscope"
      }

      resources {
        cpu    = 200
        memory = 1024
      }
    }
  }
}
