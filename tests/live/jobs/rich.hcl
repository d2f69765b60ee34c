# Never placed. Every block depends on `n`, for `job history -p`.
# A server lists added constraints or ports in a random order, so a version adds only one of each.
variable "n" {
  type = number
}
job "rich" {
  datacenters = ["dc1", "edge${var.n}"]
  priority    = 50 + var.n
  meta {
    same    = "hush"
    changed = "hush${var.n}"
  }
  constraint {
    attribute = "${meta.rack}"
    value     = "r${var.n}"
  }
  affinity {
    attribute = "${meta.zone}"
    value     = "z${var.n}"
  }
  spread {
    attribute = "${meta.zone}"
    weight    = var.n
    target "z1" {
      percent = var.n
    }
  }
  group "app" {
    count          = 0
    shutdown_delay = "${var.n}s"
    update {
      max_parallel = var.n
    }
    migrate {
      max_parallel = var.n
    }
    restart {
      attempts = var.n
    }
    reschedule {
      delay = "1${var.n}s"
    }
    ephemeral_disk {
      size = 300 + var.n
    }
    scaling {
      min = 0
      max = var.n
      policy {
        cooldown = "hush${var.n}"
      }
    }
    volume "data" {
      type            = "csi"
      source          = "data${var.n}"
      access_mode     = "single-node-writer"
      attachment_mode = "file-system"
      mount_options {
        fs_type     = "ext${var.n}"
        mount_flags = ["hush${var.n}"]
      }
    }
    network {
      mode = "bridge"
      port "admin" {
        static = 9000 + var.n
      }
      dns {
        servers = ["127.0.0.${var.n}"]
      }
    }
    service {
      name        = "rich"
      port        = "admin"
      tags        = ["same", "tag${var.n}"]
      canary_tags = ["canary"]
      meta {
        key = "hush${var.n}"
      }
      check {
        name     = "alive"
        type     = "http"
        path     = "/${var.n}"
        interval = "10s"
        timeout  = "1s"
        header {
          Key = ["hush${var.n}"]
        }
        check_restart {
          limit = var.n
        }
      }
      connect {
        sidecar_service {
          proxy {
            upstreams {
              destination_name = "db"
              local_bind_port  = 5000 + var.n
            }
          }
        }
      }
    }
    task "main" {
      driver       = "docker"
      kill_timeout = "${var.n}s"
      config {
        image      = "app:${var.n}"
        args       = ["hush", "hush${var.n}"]
        privileged = true
        pids_limit = var.n
        labels {
          key = "hush${var.n}"
        }
      }
      env {
        KEY = "hush${var.n}"
      }
      resources {
        cpu = 100 + var.n
        device "gpu" {
          count = var.n
        }
      }
      logs {
        max_files = var.n
      }
      artifact {
        source = "http://127.0.0.1/app${var.n}"
        options {
          checksum = "md5:0000000000000000000000000000000${var.n}"
        }
      }
      template {
        data        = "hush${var.n}"
        destination = "local/a"
        change_mode = "script"
        change_script {
          command = "hush"
          args    = ["hush${var.n}"]
        }
        wait {
          min = "${var.n}s"
          max = "9s"
        }
      }
      volume_mount {
        volume      = "data"
        destination = "/data${var.n}"
      }
      identity {
        name = "extra"
        aud  = ["aud${var.n}"]
        ttl  = "${var.n}h"
      }
      action "run" {
        command = "hush"
        args    = ["hush${var.n}"]
      }
      service {
        name = "task${var.n}"
      }
    }
    task "setup" {
      driver = "docker"
      lifecycle {
        hook    = "prestart"
        sidecar = var.n == 1
      }
    }
  }
  dynamic "group" {
    for_each = [var.n]
    labels   = ["extra${group.value}"]
    content {
      count = 0
      network {
        port "http" {
          to = 80
        }
      }
      task "main" {
        driver = "docker"
      }
    }
  }
}
