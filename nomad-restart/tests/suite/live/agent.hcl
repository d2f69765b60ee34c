# With its defaults, an agent contacts cloud metadata addresses, an update server and a local Consul.
# The tests add ports, Consul's address, and the role of server or client.
bind_addr            = "127.0.0.1"
disable_update_check = true
advertise {
  http = "127.0.0.1"
  rpc  = "127.0.0.1"
  serf = "127.0.0.1"
}
consul {
  address          = "CONSUL_ADDRESS"
  auto_advertise   = false
  server_auto_join = false
  client_auto_join = false
}
client {
  network_interface        = "lo"
  cpu_total_compute        = 20000
  memory_total_mb          = 20000
  gc_max_allocs            = 500
  gc_disk_usage_threshold  = 100
  gc_inode_usage_threshold = 100
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "driver.allowlist"     = "raw_exec"
  }
}
plugin "raw_exec" {
  config {
    enabled = true
  }
}
# The Docker driver can look for an engine even when it is not allowed, so give it a socket that does not exist.
plugin "docker" {
  config {
    endpoint = "unix:///nonexistent/docker.sock"
  }
}
