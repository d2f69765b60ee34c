//! Remembers who holds each CSI volume, how far its release has come, and since when a plugin has been unhealthy.
//!
//! The *holder* of a claim is the allocation that took it. After the holder has ended, Nomad releases the claim in
//! steps: first the node plugin detaches the volume, and then the controller does.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use foldhash::HashMap;
use serde::{Deserialize, Serialize};

use super::Tracker;
use crate::cluster::acts::storage::ClaimState;
use crate::cluster::acts::{job_name, short};
use crate::cluster::health::Mark;
use crate::doctor::cluster::storage::missing_part;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::entry::body::volume::CsiVolumeClaim;
use crate::fsm::csi::Plugin;
use crate::fsm::id::Id;
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName};
use crate::types::{Index, JobKey};

#[derive(Default, Serialize, Deserialize)]
pub struct TrackedStorage {
    /// The claims on each volume, by their holders.
    #[serde(with = "crate::cluster::acts::pairs")]
    claims: HashMap<RowKey, BTreeMap<Id, TrackedClaim>>,
    /// The volumes of each holder.
    volumes_of: HashMap<Id, BTreeSet<RowKey>>,
    /// Since when each plugin has been unhealthy.
    #[serde(with = "crate::cluster::acts::pairs")]
    pub unhealthy_plugins: HashMap<RowKey, Mark>,
}

/// One claim on a volume. The holder's job and node are unknown if it was deleted before the evidence begins.
#[derive(Default, Serialize, Deserialize)]
pub struct TrackedClaim {
    pub taken: Mark,
    pub job: Option<JobKey>,
    pub node: Option<Id>,
    /// When the holder ended or was deleted.
    pub ended: Option<Mark>,
    /// The first entry that tried to release the claim.
    pub first_release: Option<Mark>,
    /// How many entries have tried to release it.
    pub releases: usize,
    /// The last part of the plugin that has detached the volume. Each new attempt begins before those steps again.
    pub detached: Option<ClaimState>,
}

/// An allocation that uses a volume. Its job and node are given by name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VolumeHolder {
    pub alloc: String,
    pub job: Option<String>,
    pub node: Option<String>,
    /// The entry at which it took the volume.
    pub since: Index,
    /// `since` is only an upper bound.
    pub or_earlier: bool,
}

/// Writes words such as `allocation fb095db2 of orders on birch since entry 53`.
impl fmt::Display for VolumeHolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let job = self.job.as_ref().map(|job| format!(" of {job}")).unwrap_or_default();
        let node = self.node.as_ref().map(|node| format!(" on {node}")).unwrap_or_default();
        let bound = if self.or_earlier { " or earlier" } else { "" };
        write!(f, "allocation {}{job}{node} since entry {}{bound}", self.alloc, self.since)
    }
}

impl TrackedClaim {
    pub(in crate::doctor) fn holder(&self, alloc: &Id, cluster: &ClusterView<'_>) -> VolumeHolder {
        VolumeHolder {
            alloc: short(alloc),
            job: self.job.as_ref().map(job_name),
            node: self.node.as_ref().map(|node| cluster.former_name(node)),
            since: self.taken.index,
            or_earlier: self.taken.or_earlier,
        }
    }
}

impl TrackedStorage {
    pub fn claims(&self, volume: &RowKey) -> impl Iterator<Item = (&Id, &TrackedClaim)> {
        self.claims.get(volume).into_iter().flatten()
    }
}

/// Returns true if an instance of the plugin is unhealthy, or if a part that it needs has no healthy instance.
fn is_unhealthy(plugin: &Plugin) -> bool {
    missing_part(plugin).is_some()
        || plugin.nodes.infos.values().chain(plugin.controllers.infos.values()).any(|info| !info.healthy)
}

impl Tracker {
    /// Makes the claims on a volume fit its row. `at` is the current entry, or an upper bound for a snapshot.
    pub(super) fn volume_changed(&mut self, key: &RowKey, state: &State, at: Mark) {
        let volume = state.row(TableName::CsiVolumes, key).and_then(|row| row.volume());
        let holders: BTreeSet<_> = volume
            .into_iter()
            .flat_map(|volume| volume.read_allocs.iter().chain(&volume.write_allocs).chain(&volume.past_claims))
            .collect();
        let mut old = self.storage.claims.remove(key).unwrap_or_default();
        let mut claims = BTreeMap::new();
        for id in holders {
            let alloc = state.alloc(id);
            let mut claim = old.remove(id).unwrap_or_else(|| TrackedClaim {
                taken: if at.or_earlier && alloc.is_some() {
                    self.health.alloc(id).changed.as_upper_bound()
                } else {
                    at
                },
                job: alloc.map(|alloc| alloc.job_key.clone()),
                node: alloc.map(|alloc| alloc.node_id.clone()),
                ..TrackedClaim::default()
            });
            // A holder that partial evidence lacks may still run.
            let has_allocs = state.coverage().is_none_or(|known| known.of(TableName::Allocs).covers(&key.namespace));
            if alloc.map_or(has_allocs, |alloc| alloc.is_client_terminal()) {
                let ended = if at.or_earlier { self.end_in_snapshot(id, key, state).unwrap_or(at) } else { at };
                claim.ended.get_or_insert(ended);
            }
            self.storage.volumes_of.entry(id.clone()).or_default().insert(key.clone());
            claims.insert(id.clone(), claim);
        }
        // The claims that are left in `old` have been released.
        for id in old.keys() {
            if self.storage.volumes_of.get_mut(id).is_some_and(|volumes| volumes.remove(key) && volumes.is_empty()) {
                self.storage.volumes_of.remove(id);
            }
        }
        if !claims.is_empty() {
            self.storage.claims.insert(key.clone(), claims);
        }
        self.touched.push(CheckTarget::Row(TableName::CsiVolumes, key.clone()));
    }

    /// Returns a bound for the end of a holder in a snapshot: its last change, or the volume's if the holder is gone.
    fn end_in_snapshot(&self, holder: &Id, volume: &RowKey, state: &State) -> Option<Mark> {
        let changed = if state.alloc(holder).is_some() {
            self.health.alloc(holder).changed
        } else {
            let row = state.row(TableName::CsiVolumes, volume)?;
            Mark::at(row.indexes.modify, row.volume()?.modify_time)
        };
        changed.time.is_some().then(|| changed.as_upper_bound())
    }

    /// Takes an allocation that has ended or was deleted.
    pub(super) fn holder_ended(&mut self, alloc: &Id, state: &State) {
        for volume in self.storage.volumes_of.get(alloc).cloned().unwrap_or_default() {
            self.volume_changed(&volume, state, self.health.now());
        }
    }

    /// Counts a request that tries to release a claim.
    pub(super) fn claim_requested(&mut self, request: &CsiVolumeClaim<'_>) {
        let volume = JobKey::canonical(&request.namespace, &request.volume_id);
        let alloc = Id::new(&request.allocation_id);
        let claim = self.storage.claims.get_mut(&volume).and_then(|claims| claims.get_mut(&alloc));
        let step = ClaimState::of(request.state);
        if let Some(claim) = claim
            && step != ClaimState::Taken
        {
            claim.first_release.get_or_insert(self.health.now());
            claim.releases += 1;
            if matches!(step, ClaimState::NodeDetached | ClaimState::ControllerDetached) {
                claim.detached = Some(step);
            }
        }
    }

    pub(super) fn plugin_changed(&mut self, key: &RowKey, state: &State, at: Mark) {
        if state.row(TableName::CsiPlugins, key).and_then(|row| row.plugin()).is_some_and(is_unhealthy) {
            self.storage.unhealthy_plugins.entry(key.clone()).or_insert(at);
        } else {
            self.storage.unhealthy_plugins.remove(key);
        }
        self.touched.push(CheckTarget::Row(TableName::CsiPlugins, key.clone()));
    }

    /// Makes the claims and the unhealthy plugins fit the state of a snapshot.
    pub(super) fn load_storage(&mut self, state: &State) {
        let at = self.health.now().as_upper_bound();
        let keys = |table| state.rows(table).map(|(key, _)| key);
        for key in keys(TableName::CsiVolumes).chain(self.storage.claims.keys()).cloned().collect::<Vec<_>>() {
            self.volume_changed(&key, state, at);
        }
        self.storage.unhealthy_plugins.retain(|key, _| state.row(TableName::CsiPlugins, key).is_some());
        for (key, row) in state.rows(TableName::CsiPlugins) {
            let written = row
                .plugin()
                .and_then(|plugin| plugin.times)
                .map(|(_, modified)| Mark::at(row.indexes.modify, modified));
            self.plugin_changed(key, state, written.filter(|at| at.time.is_some()).map_or(at, Mark::as_upper_bound));
        }
    }
}
