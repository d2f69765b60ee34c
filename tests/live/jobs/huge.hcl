job "web-huge" {
  group "main" {
    task "main" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["3600"]
      }
      resources {
        memory = 9000000
      }
      logs {
        disabled = true
      }
    }
  }
}
