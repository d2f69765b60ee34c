# A restart stays invisible for the shutdown_delay, and the server starts slowly enough that two restarts overlap.
job "again" {
  group "g" {
    count          = 2
    shutdown_delay = "5s"
    update {
      max_parallel     = 2
      min_healthy_time = "1s"
    }
    network {
      port "http" {}
    }
    service {
      name     = "again"
      provider = "nomad"
      port     = "http"
      check {
        name     = "alive"
        type     = "http"
        path     = "/"
        interval = "1s"
        timeout  = "1s"
      }
    }
    task "srv" {
      driver = "raw_exec"
      config {
        command = "sh"
        args    = ["-c", "sleep 4; exec python3 -m http.server -b 127.0.0.1 $NOMAD_PORT_http"]
      }
      logs { disabled = true }
      resources {
        cpu    = 10
        memory = 48
      }
    }
  }
}
