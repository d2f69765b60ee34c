//! Finds the CSI volumes and plugins that a job needs, and says whether they can be used.
//!
//! A plugin has two *parts*, its controller and its node plugin. The *holder* of a claim on a volume is the allocation
//! that took it. After the holder has ended, Nomad releases the claim in several steps.

use std::collections::BTreeSet;

use super::job::{CheckedJob, csi_volumes};
use super::tracker::storage::TrackedClaim;
use super::view::ClusterView;
use crate::cluster::acts::storage::ClaimState;
use crate::cluster::acts::tasks::TaskFailure;
use crate::cluster::health::thresholds::{PLUGIN_START, WARN_AFTER};
use crate::cluster::model::dependencies::JobDependency;
use crate::entry::body::csi_details::VolumeReleases;
use crate::fsm::csi::{Plugin, Volume};
use crate::fsm::id::Id;
use crate::fsm::table::{RowKey, TableName, global};
use crate::types::JobKey;

/// A claim is stuck after this many entries that try to release it. A release that succeeds takes up to four.
const STUCK_AFTER_RELEASES: usize = 10;

/// What keeps a group from using a volume.
pub struct StorageFault {
    /// The table of volumes, or that of plugins.
    pub table: TableName,
    /// The key of the volume or the plugin.
    pub key: RowKey,
    /// The fault has lasted long enough to be an error of the volume or the plugin.
    pub is_lasting: bool,
}

/// Returns the part without which no volume of the plugin can be used, if it has no healthy instance.
pub fn missing_part(plugin: &Plugin) -> Option<JobDependency> {
    if plugin.controller_required && plugin.controllers.healthy == 0 {
        return Some(JobDependency::Controller(plugin.id.to_string()));
    }
    (plugin.nodes.healthy == 0).then(|| JobDependency::NodePlugin(plugin.id.to_string()))
}

pub fn parts_of(plugin: &str) -> [JobDependency; 2] {
    [JobDependency::Controller(plugin.to_owned()), JobDependency::NodePlugin(plugin.to_owned())]
}

impl<'e> ClusterView<'e> {
    pub fn csi_volume(&self, key: &RowKey) -> Option<&'e Volume> {
        self.state.row(TableName::CsiVolumes, key)?.volume()
    }

    pub fn plugin_of(&self, volume: &Volume) -> Option<&'e Plugin> {
        self.state.row(TableName::CsiPlugins, &global(&volume.plugin_id))?.plugin()
    }

    /// Returns the jobs whose current versions have this part of a plugin, even if they are stopped.
    pub fn jobs_providing(&self, part: JobDependency) -> BTreeSet<&'e JobKey> {
        self.providers(&part.into())
            .into_iter()
            .filter(|provider| provider.withdrawn.is_none())
            .map(|provider| &provider.job)
            .collect()
    }

    /// Returns true if the holder of a claim has ended, and the release has taken too many attempts or too long.
    pub fn is_stuck(&self, claim: &TrackedClaim) -> bool {
        claim.ended.is_some_and(|ended| claim.releases >= STUCK_AFTER_RELEASES || self.has_lasted(WARN_AFTER, ended))
    }

    /// Returns how far the release of a claim has come. Nomad's API does not show that.
    pub fn release_step(&self, volume: &RowKey, holder: &Id, claim: &TrackedClaim) -> Option<ClaimState> {
        if claim.releases > 0 {
            return Some(claim.detached.unwrap_or(ClaimState::Unpublishing));
        }
        let value = self.stored.value(self.state.row(TableName::CsiVolumes, volume)?.origin);
        let releases: VolumeReleases<'_> = value.read();
        let (_, release) = releases.claims.0.iter().find(|(id, _)| Id::new(id) == *holder)?;
        release.state.map(ClaimState::of)
    }

    /// Returns the claims of ended allocations that keep others from the volume, and the outage of its plugin.
    fn faults_of_volume(&self, key: RowKey) -> Vec<StorageFault> {
        let Some(volume) = self.csi_volume(&key) else { return Vec::new() };
        let storage = &self.tracker.storage;
        let mut faults = Vec::new();
        let is_shared = ["multi-node-multi-writer", "multi-node-reader-only"].contains(&&*volume.access_mode);
        for (_, claim) in storage.claims(&key).filter(|(_, claim)| claim.ended.is_some() && !is_shared) {
            faults.push(StorageFault {
                table: TableName::CsiVolumes,
                key: key.clone(),
                is_lasting: self.is_stuck(claim),
            });
        }
        if let Some((key, since)) = storage.unhealthy_plugins.get_key_value(&global(&volume.plugin_id))
            && self.plugin_of(volume).and_then(missing_part).is_some()
        {
            let is_lasting = self.has_lasted(PLUGIN_START, *since);
            faults.push(StorageFault { table: TableName::CsiPlugins, key: key.clone(), is_lasting });
        }
        faults
    }
}

impl CheckedJob<'_> {
    /// Returns the worst fault in the storage of a group that has nothing working, and has not got past its mounts.
    pub fn storage_fault(&self) -> Option<StorageFault> {
        // Most clusters have no CSI volume at all.
        self.cluster.state.untraced().rows(TableName::CsiVolumes).next()?;
        let mut faults = Vec::new();
        for group in self.row.groups.iter().filter(|group| group.count > 0 && self.counts(&group.name).running == 0) {
            let mut failing = self.failing_tasks().iter().filter(|failing| failing.alloc.row.task_group == group.name);
            let has_mounted = failing.any(|failing| {
                !failing.alloc.row.is_terminal()
                    && !matches!(&failing.run.failure, TaskFailure::Start { step, .. } if step != "driver failure")
            });
            if !has_mounted {
                faults.extend(
                    csi_volumes(self, &group.name).into_iter().flat_map(|key| self.cluster.faults_of_volume(key)),
                );
            }
        }
        faults.into_iter().min_by_key(|fault| !fault.is_lasting)
    }
}
