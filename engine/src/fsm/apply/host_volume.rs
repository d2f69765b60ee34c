//! Dynamic host volumes, and the claims of task groups that always get the same one (docs/nomad/state-rows.md 8).

use super::*;
use crate::entry::body::node::NodeBody;
use crate::entry::body::volume::{HostVolumeBody, HostVolumeDelete, HostVolumeRegister, VolumeClaimDelete};

const TABLE: TableName = TableName::HostVolumes;
const CLAIMS: TableName = TableName::TaskGroupHostVolumeClaims;

impl Txn<'_> {
    pub(super) fn host_volume_register(&mut self, request: &HostVolumeRegister<'_>) -> Applied {
        let Some(body) = &request.volume else { refuse!("the request has no volume") };
        if self.lacks(TableName::Namespaces, &body.namespace) {
            refuse!("host volume {} is in nonexistent namespace {:?}", body.id, body.namespace);
        }
        let key = RowKey::new(&*body.namespace, &*body.id);
        let mut volume = host_volume_of(body);
        match self.state.node(&volume.node_id) {
            Some(node) => {
                volume.node_pool = node.node_pool.clone();
                // The node may have reported the volume before the leader registered it.
                if volume.state != "deleted" && has_volume(node, &volume.name) {
                    volume.state = Word::new("ready");
                }
            }
            None if self.blind => {}
            None => refuse!("host volume {key} is on node {}, which is missing", volume.node_id),
        }
        self.upsert_row(TABLE, &key, self.made(body.at, Detail::HostVolume(volume)));
        self.applied("host_volumes")
    }

    /// HostVolumeDelete (76): refused while a live allocation on its node asks for it.
    pub(super) fn host_volume_delete(&mut self, request: &HostVolumeDelete<'_>) -> Applied {
        let key = RowKey::new(or_default(&request.namespace), &*request.volume_id);
        if let Some(volume) = self.state.row(TABLE, &key).and_then(|r| r.host_volume()) {
            let asks_for_it = |alloc: &Alloc| requests(alloc).iter().any(|wanted| wanted.source == volume.name);
            let allocs = self.state.allocs().filter(|a| a.node_id == volume.node_id && !a.is_terminal());
            if let Some(id) = allocs.filter(|a| asks_for_it(a)).map(|a| &a.id).min() {
                refuse!("host volume {key} is in use by allocation {id}");
            }
            self.delete_row(TABLE, &key);
        }
        self.applied("host_volumes")
    }

    /// When a node registers, its volumes follow what it reports (docs/nomad/state-rows.md 6.9).
    pub(super) fn update_host_volumes_of(&mut self, node: &Node) {
        if node.host_volumes.is_empty() {
            return;
        }
        let changed = self.state.rows(TABLE).filter_map(|(key, row)| {
            let volume = row.host_volume().filter(|volume| volume.node_id == node.id)?;
            Some((key.clone(), as_reported(volume, node)?))
        });
        for (key, volume) in changed.collect::<Vec<_>>() {
            self.change_row(TABLE, &key, Detail::HostVolume(volume));
            self.bump("host_volumes");
        }
    }

    pub(in crate::fsm) fn note_volume_gc(&mut self, node: &NodeBody<'_>) {
        if node.gc_volumes {
            self.state.nodes_with_volume_gc.insert(Id::new(&node.id));
        } else {
            self.state.nodes_with_volume_gc.remove(&Id::new(&node.id));
        }
    }

    /// When a node is deleted. Its volumes stay, unless it has asked otherwise.
    pub(super) fn delete_host_volumes_of(&mut self, node: &Id) {
        if !self.state.nodes_with_volume_gc.contains(node) || !self.rules.volumes_end_with_node() {
            return;
        }
        let is_on_node = |row: &TableRow| row.host_volume().is_some_and(|volume| volume.node_id == *node);
        if self.delete_rows(TABLE, |_, row| is_on_node(row)) > 0 {
            self.bump("host_volumes");
        }
    }

    /// Since 1.10, a new allocation claims the sticky volumes of its group, or takes over its predecessor's claims.
    pub(super) fn claim_sticky_volumes(&mut self, alloc: &Alloc) {
        if !self.rules.sticky_volumes || alloc.is_terminal() {
            return;
        }
        for wanted in requests(alloc).iter().filter(|volume| volume.sticky) {
            let Some(node) = self.state.node(&alloc.node_id).cloned() else { continue };
            let on_node = node.host_volumes.iter().find(|(name, id)| *name == wanted.source && !id.is_empty());
            if let Some((name, volume_id)) = on_node {
                self.claim_host_volume(alloc, name, volume_id);
            }
        }
    }

    fn claim_host_volume(&mut self, alloc: &Alloc, name: &Arc<str>, volume_id: &Arc<str>) {
        let id = format!("{}/{}/{volume_id}", alloc.job_key.id, alloc.task_group);
        let key = RowKey::new(alloc.job_key.namespace.clone(), id);
        let claim = VolumeClaim {
            job_id: alloc.job_key.id.clone(),
            task_group: alloc.task_group.clone(),
            alloc_id: alloc.id.clone(),
            volume_id: volume_id.clone(),
            volume_name: name.clone(),
        };
        if self.state.row(CLAIMS, &key).and_then(|row| row.volume_claim()) != Some(&claim) {
            self.upsert_row(CLAIMS, &key, self.made(None, Detail::VolumeClaim(claim)));
            self.bump("task_volume");
        }
    }

    pub(super) fn delete_volume_claims_of(&mut self, job: &RowKey) {
        let is_of_job = |claim: &VolumeClaim| claim.job_id == job.id;
        self.delete_rows(CLAIMS, |key, row| {
            key.namespace == job.namespace && row.volume_claim().is_some_and(is_of_job)
        });
    }

    /// Each server gave the claim its own random ID, so a replay cannot know which one it is.
    pub(super) fn volume_claim_delete(&mut self, request: &VolumeClaimDelete<'_>) -> Applied {
        // Only sticky volumes are claimed. Snapshots leave claims out, so the table's index shows if there ever was one.
        if !self.blind && !self.state.table_indexes().contains_key("task_volume") {
            refuse!("Task group volume claim does not exist ({})", request.claim_id);
        }
        self.bump("task_volume");
        Ok(Outcome::AppliedWithout(format!(
            "which claim has the ID {} cannot be told: servers make these IDs by chance",
            request.claim_id
        )))
    }
}

pub(in crate::fsm) fn host_volume_of(body: &HostVolumeBody<'_>) -> HostVolume {
    HostVolume {
        name: (*body.name).into(),
        node_id: Id::new(&body.node_id),
        node_pool: (*body.node_pool).into(),
        state: Word::new(&body.state),
    }
}

/// The volume after its node has registered; `None` if Nomad does not write it.
fn as_reported(volume: &HostVolume, node: &Node) -> Option<HostVolume> {
    let state = match (has_volume(node, &volume.name), node.status.as_str()) {
        (false, _) if volume.state != "ready" => return None,
        (false, _) | (true, "down") => Word::new("unavailable"),
        (true, "ready") => Word::new("ready"),
        (true, _) => volume.state.clone(),
    };
    let updated = HostVolume { state, node_pool: node.node_pool.clone(), ..volume.clone() };
    (updated != *volume || node.status == "down").then_some(updated)
}

fn has_volume(node: &Node, name: &str) -> bool {
    node.host_volumes.iter().any(|(known, _)| **known == *name)
}

fn requests(alloc: &Alloc) -> &[VolumeRequest] {
    alloc.group_with_volumes().map_or(&[], |group| &group.host_volumes)
}
