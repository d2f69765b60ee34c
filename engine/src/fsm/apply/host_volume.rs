//! Dynamic host volumes, and the claims of task groups that always get the same one (docs/nomad/state-rows.md 8).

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
    pub(super) fn host_volume_register(&mut self, request: &HostVolumeRegister<'_>) -> Applied {
        let Some(body) = &request.volume else { refuse!("the request has no volume") };
        if self.lacks(TableName::Namespaces, &body.namespace) {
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
            None if self.blind => {}
            None => refuse!("host volume {key} is on node {}, which is missing", volume.node_id),
        }
        self.upsert_row(TABLE, &key, self.made(body.at, Detail::HostVolume(volume)));
        self.applied("host_volumes")
    }

    pub(super) fn host_volume_delete(&mut self, request: &HostVolumeDelete<'_>) -> Applied {
        self.delete_host_volume(&TABLE.row_key(or_default(&request.namespace), &request.volume_id))?;
        self.applied("host_volumes")
    }

    /// Refuses while an allocation uses the volume, even one of another namespace or one that was told to stop.
    fn delete_host_volume(&mut self, key: &RowKey) -> Done {
        let Some(volume) = self.state.row(TABLE, key).and_then(|row| row.host_volume()) else { return Ok(()) };
        let allocs = self.state.allocs().filter(|alloc| alloc.node_id == volume.node_id && !alloc.is_client_terminal());
        if let Some(id) = allocs.filter(|alloc| self.uses_volume(alloc, &volume.name)).map(|alloc| &alloc.id).min() {
            refuse!("could not delete volume {} in use by alloc {id}", key.id);
        }
        self.delete_row(TABLE, key);
        Ok(())
    }

    /// Rows keep only the sources of requests. Without the evidence, each label is taken to equal its source.
    fn uses_volume(&self, alloc: &Alloc, name: &str) -> bool {
        if requests(alloc).is_empty() {
            return false;
        }
        self.job_names_volume(alloc, name)
            .unwrap_or_else(|| requests(alloc).iter().any(|wanted| *wanted.source == *name))
    }

    fn job_names_volume(&self, alloc: &Alloc, name: &str) -> Option<bool> {
        let job = self.lookup.value(alloc.job.as_ref()?.origin)?;
        let job = JobBody::read(&mut Reader::new(&job)).ok()?;
        let wanted = &job.groups.iter().find(|group| group.name == *alloc.task_group)?.host_volumes.0;
        let body = self.lookup.value(alloc.origin)?;
        let alloc_name = NamedBody::read(&mut Reader::new(&body)).ok()?.name;
        let suffix = alloc_name.rfind('[').map_or("", |at| &alloc_name[at..]);
        let by_label = wanted.iter().any(|request| request.label == name);
        let by_source = wanted
            .iter()
            .any(|request| name.strip_prefix(&*request.source) == Some(if request.per_alloc { suffix } else { "" }));
        Some(self.switch(|r| if r.volume_in_use_by_source() { by_source } else { by_label }))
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
    pub(super) fn delete_host_volumes_of(&mut self, node: &Id) -> Done {
        if !self.state.nodes_with_volume_gc.contains(node) || !self.switch(Rules::volumes_end_with_node) {
            return Ok(());
        }
        let is_on_node = |row: &TableRow| row.host_volume().is_some_and(|volume| volume.node_id == *node);
        let keys: Vec<RowKey> =
            self.state.rows(TABLE).filter(|(_, row)| is_on_node(row)).map(|(key, _)| key.clone()).collect();
        for key in &keys {
            self.delete_host_volume(key)?;
            self.bump("host_volumes");
        }
        Ok(())
    }

    /// Since 1.10, a new allocation claims the sticky volumes of its group. Before 1.11.3, it also claims those of the
    /// job's other groups.
    pub(super) fn claim_sticky_volumes(&mut self, alloc: &Alloc) -> Done {
        for group in alloc.job.iter().flat_map(|job| &job.groups) {
            self.claim_for_group(alloc, group)?;
        }
        Ok(())
    }

    fn claim_for_group(&mut self, alloc: &Alloc, group: &TaskGroup) -> Done {
        let mut sticky = group.host_volumes.iter().filter(|volume| volume.sticky).peekable();
        if sticky.peek().is_none() || alloc.is_terminal() || !self.switch(|r| r.sticky_volumes) {
            return Ok(());
        }
        if group.name != alloc.task_group && self.switch(Rules::sticky_claim_taken_over) {
            return Ok(());
        }
        let Some(node) = self.state.node(&alloc.node_id).cloned() else { return Ok(()) };
        for wanted in sticky {
            let Some((name, id)) = node.host_volumes.iter().find(|(name, _)| *name == wanted.source) else { continue };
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
        // In every version, the last allocation of the plan that makes a claim gets it.
        let can_change = |row: &TableRow| self.rules.sticky_claim_taken_over() || row.indexes.create == self.index;
        if self.state.row(CLAIMS, &key).is_none_or(|row| row.volume_claim() != Some(&claim) && can_change(row)) {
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
        let namespace = or_default(&request.namespace);
        let can_be_meant =
            |key: &RowKey| *key.namespace == *namespace || !self.switch(Rules::claim_delete_checks_namespace);
        if !self.blind && !self.state.may_lack_claims && !self.state.rows(CLAIMS).any(|(key, _)| can_be_meant(key)) {
            refuse!("Task group volume claim does not exist ({})", request.claim_id);
        }
        self.bump("task_volume");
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
