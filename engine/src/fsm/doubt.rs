//! Describes the "doubts" of a replay: the rare entries whose effect the log does not show (docs/nomad/fsm.md 2.17).
//!
//! An entry with a doubt counts as applied, because nothing shows that Nomad refused it. The doubt says what the
//! replay has assumed.

use std::collections::HashSet;
use std::fmt;

use super::Txn;
use super::outcome::{Outcome, RowChange, TxnResult};
use super::state::State;
use crate::types::{Index, JobKey};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplayDoubt {
    /// The filter of an `eval delete` has a form that raftscope cannot parse.
    UnknownFilter { limit: i64 },
    /// The filter of an `eval delete` matches fewer evaluations than the entry allows it to delete.
    FewerMatches { deleted: i64, limit: i64 },
    /// The filter of an `eval delete` matches more evaluations than the leader has counted.
    MoreMatches { limit: i64 },
    /// A request to set or remove a tag depends on a version that the replay has pruned.
    TagOfPrunedVersion { job: JobKey, version: u64 },
    /// A request changes the stability of a version that the replay has pruned.
    StabilityOfPrunedVersion { job: JobKey, version: u64 },
    /// A request deletes a claim on a sticky volume by its ID, which the log does not show for any claim.
    DeletedClaim,
}

impl ReplayDoubt {
    /// Returns true if the request itself may have failed. Otherwise only some of its effects are in doubt.
    pub fn concerns_outcome(&self) -> bool {
        matches!(self, Self::TagOfPrunedVersion { .. } | Self::StabilityOfPrunedVersion { .. } | Self::DeletedClaim)
    }
}

impl fmt::Display for ReplayDoubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownFilter { limit } => write!(
                f,
                "raftscope cannot evaluate the filter, so the replay keeps all evaluations; Nomad deleted up to {limit}"
            ),
            Self::FewerMatches { deleted, limit } => {
                write!(
                    f,
                    "the filter deletes {deleted} of the replay's evaluations, but Nomad may have deleted up to {limit}"
                )
            }
            Self::MoreMatches { limit } => write!(
                f,
                "the filter matches more evaluations than the {limit} that Nomad counted; the replay deletes the \
                 oldest, but Nomad may have deleted others"
            ),
            Self::TagOfPrunedVersion { job, version } | Self::StabilityOfPrunedVersion { job, version } => write!(
                f,
                "it is unknown whether Nomad still had version {version} of {job}, because the log does not hold \
                 the setting job_tracked_versions; the replay assumes that it did not"
            ),
            Self::DeletedClaim => f.write_str(
                "it is unknown which claim on a sticky volume Nomad deleted, if any, because each server gives \
                 claims random IDs; the replay keeps all claims",
            ),
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct DoubtfulEntry {
    pub index: Index,
    pub doubt: ReplayDoubt,
    /// True once the replay has been compared with a later snapshot.
    pub is_settled: bool,
}

impl State {
    /// Returns the first entry so far that Nomad may have refused, although the replay has not.
    #[doc(hidden)]
    pub fn first_doubtful_outcome(&self) -> Option<Index> {
        self.doubts.iter().find(|entry| entry.doubt.concerns_outcome()).map(|entry| entry.index)
    }

    /// Removes those differences from the snapshot's state `saved` that the doubts since the previous snapshot can
    /// explain. A doubtful filter explains which evaluations exist. Those decide the status of their job, and so the
    /// counts of its parent.
    pub(super) fn remove_explained(&self, differences: &mut Vec<RowChange>, saved: &State) {
        let mut doubtful_jobs = HashSet::new();
        let mut has_doubtful_filter = false;
        for entry in self.doubts.iter().filter(|entry| !entry.is_settled) {
            match &entry.doubt {
                ReplayDoubt::StabilityOfPrunedVersion { job, .. } => {
                    doubtful_jobs.insert(job.clone());
                }
                ReplayDoubt::UnknownFilter { .. }
                | ReplayDoubt::FewerMatches { .. }
                | ReplayDoubt::MoreMatches { .. } => has_doubtful_filter = true,
                ReplayDoubt::TagOfPrunedVersion { .. } | ReplayDoubt::DeletedClaim => {}
            }
        }
        if has_doubtful_filter {
            // The filter explains an evaluation that exists in only one of the two states.
            let explained_eval = |difference: &RowChange| match difference {
                RowChange::Eval { id, .. } => self.eval(id).xor(saved.eval(id)),
                _ => None,
            };
            doubtful_jobs.extend(differences.iter().filter_map(explained_eval).map(|eval| eval.job.clone()));
            differences.retain(|difference| explained_eval(difference).is_none());
        }
        let parents: Vec<JobKey> = doubtful_jobs.iter().filter_map(|job| self.job(job)?.parent()).collect();
        doubtful_jobs.extend(parents);
        differences.retain(|difference| match difference {
            RowChange::Job { key, .. } | RowChange::Summary { key, .. } => !doubtful_jobs.contains(key),
            _ => true,
        });
    }

    /// Returns the doubt about the entry at `index`, which must be the last one that was applied.
    pub(crate) fn doubt_about(&self, index: Index) -> Option<&ReplayDoubt> {
        self.doubts.last().filter(|entry| entry.index == index).map(|entry| &entry.doubt)
    }
}

impl Txn<'_> {
    /// Ends an entry whose effect the replay cannot decide.
    pub(super) fn in_doubt(&mut self, doubt: ReplayDoubt) -> TxnResult<Outcome> {
        self.doubt = Some(doubt);
        Ok(Outcome::Applied)
    }
}
