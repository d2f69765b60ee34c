# An agent that only serves the files of the web UI. raftscope adds its ports and its gossip key.
name                 = "raftscope-ui"
bind_addr            = "127.0.0.1"
log_level            = "ERROR"
disable_update_check = true

advertise {
  http = "127.0.0.1"
  rpc  = "127.0.0.1"
  serf = "127.0.0.1"
}

# By default an agent looks for a local Consul.
consul {
  address          = "unix:///dev/null"
  auto_advertise   = false
  server_auto_join = false
  client_auto_join = false
}

# A client would run tasks and ask cloud metadata addresses.
client {
  enabled = false
}

# It waits for two more servers, so it never becomes a leader.
server {
  enabled          = true
  bootstrap_expect = 3
}

acl {
  enabled = true
}

# ACLs leave some endpoints open, so every connection needs a certificate from the private folder.
tls {
  http                   = true
  rpc                    = true
  verify_https_client    = true
  verify_server_hostname = true
  ca_file                = "nomad-agent-ca.pem"
  cert_file              = "global-server-nomad.pem"
  key_file               = "global-server-nomad-key.pem"
}
