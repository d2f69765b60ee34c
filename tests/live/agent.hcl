# By default an agent contacts cloud metadata addresses, an update server and a local Consul. This one stays on loopback.
name                 = "NAME"
bind_addr            = "127.0.0.1"
disable_update_check = true
advertise {
  http = "127.0.0.1"
  rpc  = "127.0.0.1"
  serf = "127.0.0.1"
}
ports {
  http = HTTP_PORT
  rpc  = RPC_PORT
  serf = SERF_PORT
}
consul {
  address          = "127.0.0.1:UNUSED_PORT"
  auto_advertise   = false
  server_auto_join = false
  client_auto_join = false
}
acl {
  enabled = true
}
server {
  enabled                 = IS_SERVER
  bootstrap_expect        = 1
  heartbeat_grace         = "5m"
  raft_snapshot_threshold = 60
  raft_snapshot_interval  = "500ms"
  raft_trailing_logs      = 150
}
client {
  enabled           = IS_CLIENT
  network_interface = "lo"
  cpu_total_compute = 20000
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
