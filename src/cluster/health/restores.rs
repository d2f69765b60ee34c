//! Keeps what a restore has made Nomad forget about batch jobs. The rest of the [`HealthRecord`] begins anew then.
//!
//! A job is *revived* if it had ended or was gone before the restore, and the backup has it as unfinished.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::jobs::is_live;
use super::runs::RunEnd;
use super::{HealthRecord, Mark};
use crate::cluster::model::statuses::HasJobType;
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

/// The last restore that replaced the state of a cluster with jobs.
#[derive(Default, Serialize, Deserialize)]
pub struct LastRestore {
    pub at: Mark,
    /// The revived batch jobs, each with its end if that is known.
    #[serde(with = "crate::cluster::acts::pairs")]
    revived: BTreeMap<JobKey, Option<RunEnd>>,
    /// The revived runs of each parent that have not ended again.
    #[serde(with = "crate::cluster::acts::pairs")]
    unfinished: BTreeMap<JobKey, BTreeSet<JobKey>>,
    /// The parents that had a successful run before the restore.
    successful_parents: BTreeSet<JobKey>,
}

/// A batch job or a run that a restore has brought back as unfinished. Ledgers store this type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RevivedRun {
    pub id: String,
    pub restore: Mark,
    /// `None` if its allocations had been removed before the restore.
    pub end: Option<RunEnd>,
}

/// The runs of a parent that had ended, and that Nomad treats as unfinished since a restore. Ledgers store this type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RevivedChildren {
    pub example: RevivedRun,
    pub others: usize,
}

impl LastRestore {
    pub(super) fn note_end(&mut self, child: &Job) {
        if let Some(runs) = child.parent().and_then(|parent| self.unfinished.get_mut(&parent)) {
            runs.remove(&child.key);
        }
    }
}

impl HealthRecord {
    /// Compares the states before and after a restore. The record must not have loaded the new state yet, and the
    /// caller must set `at` in the result.
    pub fn compare_with_backup(&self, before: &State, after: &State) -> LastRestore {
        let mut restore = LastRestore::default();
        if before.cluster_id() != after.cluster_id() {
            return restore;
        }
        for job in after.jobs().filter(|job| job.job_type().is_batch() && is_live(job)) {
            let earlier = before.job(&job.key).filter(|earlier| earlier.indexes.create == job.indexes.create);
            if job.is_parent() {
                if let Some(earlier) = earlier
                    && self.has_successful_run(earlier)
                {
                    restore.successful_parents.insert(earlier.key.clone());
                }
                continue;
            }
            let end = match earlier {
                Some(earlier) if earlier.job_modify_index != job.job_modify_index && !earlier.stop => continue,
                Some(earlier) if self.has_ended(earlier, before) => self.run_end(earlier, before),
                Some(earlier) => {
                    // A job that had not ended is revived only if an earlier restore had revived it already.
                    let Some(revived) = self.revived(earlier) else { continue };
                    revived.end
                }
                None => None,
            };
            restore.revived.insert(job.key.clone(), end);
            if let Some(parent) = job.parent() {
                restore.unfinished.entry(parent).or_default().insert(job.key.clone());
            }
        }
        restore
    }

    /// Returns true if a run of this parent has succeeded, even if a restore has undone that.
    pub fn has_successful_run(&self, parent: &Job) -> bool {
        let restore = self.restore.as_ref().filter(|restore| parent.indexes.create < restore.at.index);
        self.job(&parent.key).runs().last_success > Index(0)
            || restore.is_some_and(|restore| restore.successful_parents.contains(&parent.key))
    }

    /// Returns `None` unless the last restore has brought this job back, and nobody has changed the job since.
    pub fn revived(&self, job: &Job) -> Option<RevivedRun> {
        let restore = self.restore.as_ref().filter(|restore| job.job_modify_index < restore.at.index)?;
        let end = restore.revived.get(&job.key)?.clone();
        Some(RevivedRun { id: job.key.id.to_string(), restore: restore.at, end })
    }

    pub fn revived_children(&self, parent: &JobKey, state: &State) -> Option<RevivedChildren> {
        let runs = self.restore.as_ref()?.unfinished.get(parent)?;
        let example = runs.iter().find_map(|key| self.revived(state.job(key)?))?;
        Some(RevivedChildren { example, others: runs.len() - 1 })
    }
}
