# While the file BROKEN exists, a new task serves for 8 seconds and then fails for good.
job "web" {
  type = "service"
  group "g" {
    count = 3
    update {
      max_parallel     = 3
      min_healthy_time = "1s"
    }
    restart {
      attempts = 0
      mode     = "fail"
    }
    network {
      port "http" {}
    }
    service {
      name     = "web"
      provider = "nomad"
      port     = "http"
      check {
        type     = "tcp"
        interval = "1s"
        timeout  = "5s"
      }
    }
    task "srv" {
      driver = "raw_exec"
      config {
        command = "sh"
        args = [
          "-c",
          "life=3600; [ -e 'BROKEN' ] && life=8; exec timeout $life python3 -m http.server -b 127.0.0.1 $NOMAD_PORT_http",
        ]
      }
      logs { disabled = true }
      resources {
        cpu    = 10
        memory = 48
      }
    }
  }
}
