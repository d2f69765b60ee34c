# No node can run it, but registering it creates the CSI plugin.
job "plugin" {
  node_pool = "storage"
  group "main" {
    task "main" {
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
