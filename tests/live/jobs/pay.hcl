variable "script" {
  default = "sleep 3600"
}
variable "revert" {
  default = false
}
job "pay" {
  update {
    health_check      = "task_states"
    min_healthy_time  = "2s"
    healthy_deadline  = var.revert ? "20s" : "5m"
    progress_deadline = var.revert ? "25s" : "10m"
    auto_revert       = var.revert
  }
  migrate {
    health_check     = "task_states"
    min_healthy_time = "1s"
  }
  group "app" {
    count = 2
    restart {
      attempts = 2
      delay    = "2s"
    }
    task "server" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", var.script]
      }
      env {
        PASSWORD = "hush-pay"
      }
      resources {
        cpu    = 20
        memory = 32
      }
      logs {
        disabled = true
      }
    }
  }
}
