# Never placed. The second group makes the CSI plugin known, which a volume needs.
job "gateway" {
  group "ingress" {
    count = 0
    network {
      mode = "bridge"
    }
    service {
      name = "gateway"
      connect {
        gateway {
          proxy {
            config {
              key = "planted-gateway-config"
            }
          }
          ingress {
            listener {
              port     = 8080
              protocol = "http"
              service {
                name  = "web"
                hosts = ["web.test"]
                #1.11 request_headers {
                #1.11   add { X-Key = "planted-request-add" }
                #1.11   set { Authorization = "planted-request-set" }
                #1.11 }
                #1.11 response_headers {
                #1.11   add { X-Key = "planted-response-add" }
                #1.11   set { Set-Cookie = "planted-response-set" }
                #1.11 }
              }
            }
          }
        }
      }
    }
  }
  group "plugin" {
    count = 0
    task "plugin" {
      driver = "docker"
      config {
        image = "plugin"
      }
      csi_plugin {
        id   = "disks"
        type = "node"
      }
    }
  }
}
