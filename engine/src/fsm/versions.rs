//! Stores and prunes the versions of jobs (docs/nomad/fsm.md 2.6).
//!
//! The log does not hold a server's `job_tracked_versions`. The replay assumes the default, or as many versions as its
//! snapshot has of one job. It remembers what it has pruned, because the server may still have those versions.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use super::Txn;
use super::row::Job;
use super::rules::Rules;
use super::state::{State, fold};
use crate::types::JobKey;

const DEFAULT_LIMIT: usize = 6;

/// The numbers of a job's pruned versions, each with the tag that a later request has tried to give it.
type PrunedVersions = BTreeMap<u64, Option<Arc<str>>>;

/// What the replay knows about pruned versions. These facts are outside the journal, and matter only for a version that
/// the state lacks.
#[derive(Clone, Debug, Default)]
pub(super) struct VersionPruning {
    /// The highest number of untagged versions that one job has in the snapshot.
    most_in_snapshot: usize,
    pruned: HashMap<JobKey, PrunedVersions>,
}

impl VersionPruning {
    pub fn forget_pruned(&mut self) {
        self.pruned.clear();
    }

    pub fn forget_job(&mut self, job: &JobKey) {
        self.pruned.remove(job);
    }

    /// Notes a pruned version, with the tag that it would have if the server had kept it.
    pub fn note(&mut self, job: &JobKey, version: u64, tag: Option<Arc<str>>) {
        self.pruned.entry(job.clone()).or_default().insert(version, tag);
    }

    /// Returns the pruned version that would have this tag if the server had kept it.
    pub fn tagged(&self, job: &JobKey, name: &str) -> Option<u64> {
        self.pruned.get(job)?.iter().rfind(|(_, tag)| tag.as_deref() == Some(name)).map(|(version, _)| *version)
    }
}

impl State {
    /// Notes how many untagged versions one job has at most, in a state that was just restored from a snapshot.
    pub(super) fn learn_version_limit(&mut self) {
        let mut most = 0;
        for job in self.jobs().filter(|job| job.version >= DEFAULT_LIMIT as u64) {
            let versions = self.versions(&fold(&job.key)).iter();
            most = most.max(versions.filter(|row| row.key.id == job.key.id && row.tag.is_none()).count());
        }
        self.pruning.most_in_snapshot = most;
    }
}

impl Txn<'_> {
    /// Writes the row of a job's version, and deletes the oldest one beyond the limit.
    pub(super) fn put_version(&mut self, job: &Arc<Job>) {
        let folded = fold(&job.key);
        self.state.put_version(&folded, job.version, Some(job.clone()));
        self.bump_index("job_version");
        let keeps_tagged = self.switch(|rules| rules.version_tags);
        let newest_first = self.state.versions(&folded).iter().rev();
        let can_be_pruned = |row: &&Arc<Job>| row.key.id == job.key.id && !(keeps_tagged && row.tag.is_some());
        let mut rows: Vec<&Arc<Job>> = newest_first.filter(can_be_pruned).collect();
        let limit = self.version_limit();
        if rows.len() <= limit {
            return;
        }
        // If the newest stable version would be pruned, the next newer version is pruned instead.
        if rows.iter().position(|row| row.stable) == Some(limit) {
            rows.swap(limit - 1, limit);
        }
        let version = rows[limit].version;
        self.state.put_version(&folded, version, None);
        self.state.pruning.note(&job.key, version, None);
    }

    fn version_limit(&self) -> usize {
        let in_snapshot = self.state.pruning.most_in_snapshot;
        if in_snapshot > DEFAULT_LIMIT && self.switch(Rules::tracked_versions_configurable) {
            in_snapshot
        } else {
            DEFAULT_LIMIT
        }
    }

    /// Returns true if the replay has pruned a version that the server may have kept.
    pub(super) fn may_have_kept(&self, job: &JobKey, version: u64) -> bool {
        self.state.pruning.pruned.get(job).is_some_and(|pruned| pruned.contains_key(&version))
            && self.state.version(&fold(job), version).is_none()
            && self.switch(Rules::tracked_versions_configurable)
    }
}
