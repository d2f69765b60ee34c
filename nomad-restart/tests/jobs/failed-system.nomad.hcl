# The task fails for good as soon as its allocation gets SIGKILL.
job "agent" {
  type = "system"
  group "app" {
    restart {
      attempts = 0
      mode     = "fail"
    }
    task "main" {
      driver = "raw_exec"
      config {
        command = "sleep"
        args    = ["3600"]
      }
      logs { disabled = true }
      resources {
        cpu    = 10
        memory = 32
      }
    }
  }
}
