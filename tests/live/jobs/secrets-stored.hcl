# Never placed, so nothing here is fetched or run. See tests/live/secrets.rs.
variable "flag" {}
variable "file" {}
variable "fallback" {
  default = "planted-variable-default"
}
job "stored" {
  type = "batch"
  # planted-comment-in-source
  parameterized {
    payload       = "optional"
    meta_optional = ["key"]
  }
  meta {
    key    = "planted-job-meta"
    copied = "planted-copied-meta"
  }
  constraint {
    attribute = "${node.datacenter}"
    value     = "nowhere"
  }
  group "app" {
    meta {
      key = "planted-group-meta"
    }
    scaling {
      max = 5
      policy {
        query = "planted-scaling-policy"
      }
    }
    volume "data" {
      type            = "csi"
      source          = "data"
      access_mode     = "single-node-writer"
      attachment_mode = "file-system"
      mount_options {
        mount_flags = ["planted-request-mount-flag"]
      }
    }
    network {
      mode = "bridge"
      port "web" {}
      #1.11 cni { args = { key = "planted-cni-argument" } }
    }
    service {
      name             = "stored"
      port             = "web"
      tags             = ["basicauth.users=planted-service-tag", "for-planted-copied-meta"]
      canary_tags      = ["key=planted-canary-tag"]
      tagged_addresses { wan = "http://me:planted-tagged-address@127.0.0.1:CLOSED_PORT" }
      meta { key = "planted-service-meta" }
      canary_meta { key = "planted-canary-meta" }
      check {
        type     = "http"
        method   = "POST"
        path     = "/health?token=planted-check-query"
        body     = "planted-check-body"
        interval = "10s"
        timeout  = "1s"
        header {
          Authorization = ["planted-check-header"]
        }
      }
      check {
        type     = "script"
        task     = "main"
        command  = "planted-check-command"
        args     = ["planted-check-argument"]
        interval = "10s"
        timeout  = "1s"
      }
      connect {
        sidecar_service {
          tags = ["key=planted-sidecar-tag"]
          meta { key = "planted-sidecar-service-meta" }
          proxy {
            config {
              key = "planted-proxy-config"
            }
            upstreams {
              destination_name = "db"
              local_bind_port  = 5000
              config {
                key = "planted-upstream-config"
              }
            }
          }
        }
        sidecar_task {
          env { KEY = "planted-sidecar-env" }
          meta { key = "planted-sidecar-task-meta" }
          config {
            key = "planted-sidecar-config"
          }
        }
      }
    }
    task "main" {
      driver = "docker"
      config {
        image   = "me:planted-image-login@127.0.0.1:CLOSED_PORT/app:1"
        command = "planted-driver-command"
        args    = ["planted-driver-argument"]
        labels  = { key = "planted-driver-label" }
        auth {
          password = "planted-registry-password"
        }
      }
      env {
        KEY      = "planted-task-env"
        FLAG     = var.flag
        FILE     = var.file
        FALLBACK = var.fallback
      }
      meta {
        key = "planted-task-meta"
      }
      artifact {
        source  = "http://me:planted-artifact-login@127.0.0.1:CLOSED_PORT/a?sig=planted-artifact-query"
        options { sshkey = "planted-artifact-option" }
        headers { Authorization = "planted-artifact-header" }
      }
      template {
        data        = "planted-template-text"
        destination = "local/a"
      }
      action "act" {
        command = "planted-action-command"
        args    = ["planted-action-argument"]
      }
      #1.11 secret "db" {
      #1.11   provider = "custom"
      #1.11   path     = "planted-secret-path"
      #1.11   env { KEY = "planted-secret-env" }
      #1.11 }
      #1.11 secret "other" {
      #1.11   provider = "nomad"
      #1.11   path     = "app"
      #1.11   config { namespace = "planted-secret-config" }
      #1.11 }
    }
  }
  #1.11 ui {
  #1.11   description = "see planted-copied-meta"
  #1.11   link {
  #1.11     label = "dashboard"
  #1.11     url   = "http://127.0.0.1:CLOSED_PORT/?key=planted-link-query"
  #1.11   }
  #1.11 }
}
