variable "release" {
  default = "1"
}
job "web" {
  meta {
    owner = "hush-owner"
  }
  update {
    canary           = 1
    max_parallel     = 2
    health_check     = "task_states"
    min_healthy_time = "100ms"
  }
  group "app" {
    count = 2
    scaling {
      max = 5
    }
    network {
      port "http" {}
    }
    service {
      name     = "web"
      provider = "nomad"
      port     = "http"
      tags     = ["release-${var.release}"]
    }
    task "server" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["360${var.release}"]
      }
      env {
        PASSWORD = "hush-${var.release}"
      }
      resources {
        cpu    = 20 + var.release
        memory = 32
      }
      logs {
        disabled = true
      }
    }
  }
}
