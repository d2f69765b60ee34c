//! Steps that change variables, root keys, volumes and CSI plugins.

use serde_json::json;

use super::wire::Request;
use super::{Alloc, Story, id_of};

/// Nomad's numbers for the states of a claim on a CSI volume.
enum ClaimState {
    Taken = 0,
    ReadyToFree = 3,
}

impl Story {
    /// Makes a new root key the active one.
    pub fn add_root_key(&mut self, key: &str) -> &mut Self {
        let key = json!({"KeyID": id_of(key), "State": "active", "Algorithm": "aes256-gcm", "CreateTime": self.now});
        self.write(Request::RootKeyUpsert, json!({"WrappedRootKeys": key}))
    }

    pub fn remove_root_key(&mut self, key: &str) -> &mut Self {
        self.write(Request::RootKeyDelete, json!({"KeyID": id_of(key)}))
    }

    pub fn put_variable(&mut self, path: &str, root_key: &str) -> &mut Self {
        self.names.insert(path.into());
        let variable = json!({
            "Namespace": "default", "Path": path, "KeyID": id_of(root_key), "Data": self.new_id(),
            "CreateTime": self.now, "ModifyTime": self.now,
        });
        self.write(Request::Variable, json!({"Op": "set", "Var": variable}))
    }

    pub fn create_host_volume(&mut self, name: &str, node: &str) -> &mut Self {
        self.names.insert(name.into());
        let volume = json!({
            "ID": id_of(name), "Namespace": "default", "Name": name, "NodeID": id_of(node), "NodePool": "default",
            "State": "pending",
        });
        self.write(Request::HostVolumeRegister, json!({"Volume": volume}));
        self.change_node_map(node, "HostVolumes", json!({name: {"ID": id_of(name), "Name": name}}))
    }

    pub fn delete_host_volume(&mut self, name: &str) -> &mut Self {
        self.write(Request::HostVolumeDelete, json!({"VolumeID": id_of(name)}))
    }

    /// Deletes a claim on a sticky volume. The log cannot show which, because each server gives it a random ID.
    pub fn delete_sticky_claim(&mut self) -> &mut Self {
        let id = self.new_id();
        self.write(Request::VolumeClaimDelete, json!({"ClaimID": id}))
    }

    pub fn report_healthy_plugin(&mut self, plugin: &str, node: &str) -> &mut Self {
        self.report_plugin(plugin, node, true)
    }

    pub fn report_unhealthy_plugin(&mut self, plugin: &str, node: &str) -> &mut Self {
        self.report_plugin(plugin, node, false)
    }

    pub fn register_csi_volume(&mut self, name: &str, plugin: &str) -> &mut Self {
        self.names.insert(name.into());
        let volume = json!({
            "ID": name, "Namespace": "default", "PluginID": plugin, "Schedulable": true, "ModifyTime": self.now,
            "RequestedCapabilities": [{"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}],
        });
        self.write(Request::CsiVolumeRegister, json!({"Volumes": [volume]}))
    }

    pub fn claim(&mut self, volume: &str, alloc: Alloc) -> &mut Self {
        self.write_claim(volume, alloc, ClaimState::Taken)
    }

    pub fn release(&mut self, volume: &str, alloc: Alloc) -> &mut Self {
        self.write_claim(volume, alloc, ClaimState::ReadyToFree)
    }

    fn report_plugin(&mut self, plugin: &str, node: &str, is_healthy: bool) -> &mut Self {
        self.names.insert(plugin.into());
        let info = json!({"PluginID": plugin, "Healthy": is_healthy, "NodeInfo": {"ID": node}});
        self.change_node_map(node, "CSINodePlugins", json!({plugin: info}))
    }

    fn write_claim(&mut self, volume: &str, alloc: Alloc, state: ClaimState) -> &mut Self {
        const FOR_WRITING: u8 = 1;
        let alloc = &self.allocs[alloc.0];
        let claim = json!({
            "VolumeID": volume, "AllocationID": alloc.id, "NodeID": id_of(&alloc.node), "Claim": FOR_WRITING,
            "State": state as u8, "AccessMode": "single-node-writer", "AttachmentMode": "file-system",
            "Timestamp": self.now,
        });
        self.write(Request::CsiVolumeClaim, claim)
    }
}
