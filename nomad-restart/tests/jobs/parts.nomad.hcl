# Groups and tasks to choose from, without checks.
job "parts" {
  update {
    min_healthy_time = "1s"
  }
  group "front" {
    dynamic "task" {
      for_each = ["a", "b", "c"]
      labels   = [task.value]
      content {
        driver = "raw_exec"
        config {
          command = "sleep"
          args    = ["9999"]
        }
        logs { disabled = true }
      }
    }
    task "prepare" {
      driver = "raw_exec"
      lifecycle {
        hook = "prestart"
      }
      config {
        command = "true"
      }
      logs { disabled = true }
    }
  }
  group "back" {
    migrate {
      min_healthy_time = "1s"
    }
    task "slow" {
      driver         = "raw_exec"
      shutdown_delay = "1h"
      service {
        name     = "slow"
        provider = "nomad"
      }
      config {
        command = "sleep"
        args    = ["9999"]
      }
      logs { disabled = true }
    }
  }
}
