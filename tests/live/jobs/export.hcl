job "export" {
  type = "batch"
  parameterized {
    meta_optional = ["customer"]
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
