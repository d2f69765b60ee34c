# These settings override ../agent.hcl. By default, the driver uses the machine's engine and an image from the internet.
client {
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "driver.allowlist"     = "docker"
  }
}
plugin "docker" {
  config {
    endpoint               = "unix://ENGINE_DIR/docker.sock"
    infra_image            = "IMAGE"
    disable_log_collection = true
  }
}
