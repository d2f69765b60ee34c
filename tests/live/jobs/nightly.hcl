job "nightly" {
  type = "batch"
  periodic {
    crons = ["0 0 29 2 *"]
  }
  group "main" {
    task "main" {
      driver = "raw_exec"
      config {
        command = "/bin/true"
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
