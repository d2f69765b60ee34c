# Tasks whose errors quote their secrets.
job "quoted-NAME" {
  group "app" {
    restart {
      attempts = 0
      mode     = "fail"
    }
    reschedule {
      attempts  = 0
      unlimited = false
    }
    update {
      max_parallel = 0
    }
    task "main" {
      driver = "raw_exec"
      TASK
    }
  }
}
