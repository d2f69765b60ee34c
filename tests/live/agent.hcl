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
  # The tests must not depend on the machine's disk. By default, a client offers only the space that is free, and
  # deletes ended allocations with their logs once the disk is 80 % full.
  disk_total_mb            = 100000
  disk_free_mb             = 100000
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
