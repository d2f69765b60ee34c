//! Applies the messages about dynamic host volumes, and maintains the claims on sticky ones (docs/nomad/state-rows.md
//! 8).
//!
//! A volume is sticky if a task group always gets the same one. In a group's request for a volume, the "label" is the
//! name of the `volume` block, and the "source" is the name of the volume on the node.

use super::*;
use crate::entry::body::job::JobBody;
use crate::entry::body::misc::NamedBody;
use crate::entry::body::node::NodeBody;
use crate::entry::body::volume::{HostVolumeBody, HostVolumeDelete, HostVolumeRegister, VolumeClaimDelete};
use crate::entry::wire::Wire;
use crate::evidence::msgpack::Reader;

const TABLE: TableName = TableName::HostVolumes;
const CLAIMS: TableName = TableName::TaskGroupHostVolumeClaims;

impl Txn<'_> {
    pub(super) fn host_volume_register(&mut self, request: &HostVolumeRegister<'_>) -> ApplyResult {
        let Some(body) = &request.volume else { refuse!("the request has no volume") };
        if self.lacks_row(TableName::Namespaces, &body.namespace) {
            refuse!("host volume {} is in nonexistent namespace {:?}", body.id, body.namespace);
        }
        let key = TABLE.row_key(&body.namespace, &body.id);
        let mut volume = host_volume_of(body);
        match self.state.node(&volume.node_id) {
            Some(node) => {
                volume.node_pool = node.node_pool.clone();
                // The node may have reported the volume before the leader registered it.
                if volume.state != "deleted" && has_volume(node, &volume.name) {
                    volume.state = Word::new("ready");
                }
            }
            None if self.may_lack_rows => {}
            None => refuse!("host volume {key} is on node {}, which is missing", volume.node_id),
        }
        self.upsert_row(TABLE, &key, self.new_row(body.at, Detail::HostVolume(volume)));
        self.applied_to("host_volumes")
    }

    pub(super) fn host_volume_delete(&mut self, request: &HostVolumeDelete<'_>) -> ApplyResult {
        self.delete_host_volume(&TABLE.row_key(or_default(&request.namespace), &request.volume_id))?;
        self.applied_to("host_volumes")
    }

    /// Refuses while an allocation uses the volume, even one of another namespace or one that was told to stop.
    fn delete_host_volume(&mut self, key: &RowKey) -> TxnResult {
        let Some(volume) = self.state.row(TABLE, key).and_then(|row| row.host_volume()) else { return Ok(()) };
        let on_node =
            self.state.allocs().filter(|alloc| alloc.node_id == volume.node_id && !alloc.is_client_terminal());
        let users = on_node.filter(|alloc| self.uses_volume(alloc, &volume.name));
        if let Some(id) = users.map(|alloc| &alloc.id).min() {
            refuse!("could not delete volume {} in use by alloc {id}", key.id);
        }
        self.delete_row(TABLE, key);
        Ok(())
    }

    /// Returns true if an allocation requests the volume with this name. Rows keep only the sources of requests, so if
    /// the job cannot be read from the evidence, each label is assumed to equal its source.
    fn uses_volume(&self, alloc: &Alloc, name: &str) -> bool {
        if requests(alloc).is_empty() {
            return false;
        }
        self.job_names_volume(alloc, name)
            .unwrap_or_else(|| requests(alloc).iter().any(|request| *request.source == *name))
    }

    /// Reads an allocation's job from the evidence, and returns whether its group requests the volume with this name.
    /// Returns `None` if the job or the allocation cannot be read.
    fn job_names_volume(&self, alloc: &Alloc, name: &str) -> Option<bool> {
        let job_bytes = self.lookup.value(alloc.job.as_ref()?.origin)?;
        let job = JobBody::read(&mut Reader::new(&job_bytes)).ok()?;
        let requests = &job.groups.iter().find(|group| group.name == *alloc.task_group)?.host_volumes.0;
        let alloc_bytes = self.lookup.value(alloc.origin)?;
        let alloc_name = NamedBody::read(&mut Reader::new(&alloc_bytes)).ok()?.name;
        // With `per_alloc`, the allocation's number is appended to the source, as in `data[0]`.
        let alloc_number = alloc_name.rfind('[').map_or("", |at| &alloc_name[at..]);
        let by_label = requests.iter().any(|request| request.label == name);
        let by_source = requests.iter().any(|request| {
            let suffix = if request.per_alloc { alloc_number } else { "" };
            name.strip_prefix(&*request.source) == Some(suffix)
        });
        Some(self.switch(|rules| if rules.volume_in_use_by_source() { by_source } else { by_label }))
    }

    /// Updates the volumes of a registering node according to what it reports (docs/nomad/state-rows.md 6.9).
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
            self.bump_index("host_volumes");
        }
    }

    /// Notes whether a node has asked for its volumes to be deleted with it.
    pub(in crate::fsm) fn note_volume_gc(&mut self, node: &NodeBody<'_>) {
        if node.gc_volumes {
            self.state.nodes_with_volume_gc.insert(Id::new(&node.id));
        } else {
            self.state.nodes_with_volume_gc.remove(&Id::new(&node.id));
        }
    }

    /// Deletes the volumes of a deleted node, if the node has asked for that.
    pub(super) fn delete_host_volumes_of(&mut self, node: &Id) -> TxnResult {
        if !self.state.nodes_with_volume_gc.contains(node) || !self.switch(Rules::volumes_end_with_node) {
            return Ok(());
        }
        let is_on_node = |row: &TableRow| row.host_volume().is_some_and(|volume| volume.node_id == *node);
        let keys: Vec<RowKey> =
            self.state.rows(TABLE).filter(|(_, row)| is_on_node(row)).map(|(key, _)| key.clone()).collect();
        for key in &keys {
            self.delete_host_volume(key)?;
            self.bump_index("host_volumes");
        }
        Ok(())
    }

    /// Since 1.10, a new allocation claims the sticky volumes of its group. Before 1.11.3, it also claims those of the
    /// job's other groups.
    pub(super) fn claim_sticky_volumes(&mut self, alloc: &Alloc) -> TxnResult {
        for group in alloc.job.iter().flat_map(|job| &job.groups) {
            self.claim_for_group(alloc, group)?;
        }
        Ok(())
    }

    fn claim_for_group(&mut self, alloc: &Alloc, group: &TaskGroup) -> TxnResult {
        let mut sticky = group.host_volumes.iter().filter(|volume| volume.sticky).peekable();
        if sticky.peek().is_none() || alloc.is_terminal() || !self.switch(|rules| rules.sticky_volumes) {
            return Ok(());
        }
        if group.name != alloc.task_group && self.switch(Rules::sticky_claim_taken_over) {
            return Ok(());
        }
        let Some(node) = self.state.node(&alloc.node_id).cloned() else { return Ok(()) };
        for request in sticky {
            let Some((name, id)) = node.host_volumes.iter().find(|(name, _)| *name == request.source) else { continue };
            if id.is_empty() {
                refuse!("the sticky volume {name:?} cannot be claimed, because it is static and so has no ID");
            }
            self.claim_host_volume(alloc, group, name, id);
        }
        Ok(())
    }

    fn claim_host_volume(&mut self, alloc: &Alloc, group: &TaskGroup, name: &Arc<str>, volume_id: &Arc<str>) {
        let id = format!("{}/{}/{volume_id}", alloc.job_key.id, group.name);
        let key = RowKey::new(alloc.job_key.namespace.clone(), id);
        let claim = VolumeClaim {
            job_id: alloc.job_key.id.clone(),
            task_group: group.name.clone(),
            alloc_id: alloc.id.clone(),
            volume_id: volume_id.clone(),
            volume_name: name.clone(),
        };
        // In all releases, an allocation takes over a claim that an earlier allocation of the same plan has made.
        let can_change = |row: &TableRow| self.rules.sticky_claim_taken_over() || row.indexes.create == self.index;
        let is_written = match self.state.row(CLAIMS, &key) {
            Some(row) => row.volume_claim() != Some(&claim) && can_change(row),
            None => true,
        };
        if is_written {
            self.upsert_row(CLAIMS, &key, self.new_row(None, Detail::VolumeClaim(claim)));
            self.bump_index("task_volume");
        }
    }

    pub(super) fn delete_volume_claims_of(&mut self, job: &RowKey) {
        let is_of_job = |claim: &VolumeClaim| claim.job_id == job.id;
        self.delete_rows(CLAIMS, |key, row| {
            key.namespace == job.namespace && row.volume_claim().is_some_and(is_of_job)
        });
    }

    /// Applies the deletion of a claim. Each server gave the claim its own random ID, so a replay cannot know which
    /// claim is meant, and keeps all of them.
    pub(super) fn volume_claim_delete(&mut self, request: &VolumeClaimDelete<'_>) -> ApplyResult {
        let namespace = or_default(&request.namespace);
        let can_be_meant =
            |key: &RowKey| *key.namespace == *namespace || !self.switch(Rules::claim_delete_checks_namespace);
        if !self.may_lack_rows
            && !self.state.may_lack_claims
            && !self.state.rows(CLAIMS).any(|(key, _)| can_be_meant(key))
        {
            refuse!("Task group volume claim does not exist ({})", request.claim_id);
        }
        self.bump_index("task_volume");
        self.in_doubt(ReplayDoubt::DeletedClaim)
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

/// Returns a volume as it is after its node has registered, or `None` if Nomad does not write it.
fn as_reported(volume: &HostVolume, node: &Node) -> Option<HostVolume> {
    let state = match (has_volume(node, &volume.name), node.status.as_str()) {
        (false, _) if volume.state != "ready" => return None,
        (false, _) | (true, "down") => Word::new("unavailable"),
        (true, "ready") => Word::new("ready"),
        (true, _) => volume.state.clone(),
    };
    let updated = HostVolume { state, node_pool: node.node_pool.clone(), ..volume.clone() };
    if updated != *volume || node.status == "down" { Some(updated) } else { None }
}

fn has_volume(node: &Node, name: &str) -> bool {
    node.host_volumes.iter().any(|(volume_name, _)| **volume_name == *name)
}

fn requests(alloc: &Alloc) -> &[VolumeRequest] {
    alloc.group_with_volumes().map_or(&[], |group| &group.host_volumes)
}
