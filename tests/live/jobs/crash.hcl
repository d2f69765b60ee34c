job "crash" {
  type = "batch"
  group "main" {
    restart {
      attempts = 0
    }
    reschedule {
      attempts       = 1
      interval       = "1h"
      delay          = "5s"
      delay_function = "constant"
    }
    task "main" {
      driver = "raw_exec"
      config {
        command = "/bin/false"
      }
      resources {
        memory = 32
      }
      logs {
        disabled = true
      }
    }
  }
}
