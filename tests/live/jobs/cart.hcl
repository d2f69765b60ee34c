job "cart" {
  namespace = "shop"
  type      = "system"
  group "main" {
    service {
      name     = "cart"
      provider = "nomad"
    }
    task "main" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["3600"]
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
