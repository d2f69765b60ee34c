//! What a replay cannot decide about an entry (docs/nomad/fsm.md 2.17).
//!
//! An entry with a doubt counts as applied, because nothing shows that Nomad refused it. The doubt says what the
//! replay has assumed.

use std::fmt;

use super::Txn;
use super::outcome::{Done, Outcome};
use super::state::State;
use super::table::TableName;
use crate::types::{Index, JobKey};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplayDoubt {
    /// The filter of an `eval delete` has a form that the parser lacks.
    UnknownFilter {
        limit: i64,
    },
    /// The filter of an `eval delete` matches fewer evaluations than the entry allows it to delete.
    FewerMatches {
        deleted: i64,
        limit: i64,
    },
    /// The filter of an `eval delete` matches more evaluations than the leader has counted.
    MoreMatches {
        limit: i64,
    },
    /// A request to set or remove a tag depends on a version that the replay has pruned.
    TagOfPrunedVersion {
        job: JobKey,
        version: u64,
    },
    StabilityOfPrunedVersion {
        job: JobKey,
        version: u64,
    },
    /// A snapshot shows that the server keeps more versions than the default, but not how many.
    VersionLimit {
        job: JobKey,
        version: u64,
        at_least: usize,
    },
    DeletedClaim,
}

impl ReplayDoubt {
    /// Returns true if the request itself may have failed. Otherwise only some of its effects are in doubt.
    pub fn concerns_outcome(&self) -> bool {
        matches!(self, Self::TagOfPrunedVersion { .. } | Self::StabilityOfPrunedVersion { .. } | Self::DeletedClaim)
    }

    /// Returns the table through which this doubt can lead to wrong statuses or counts.
    pub(crate) fn affects_counts_through(&self) -> Option<TableName> {
        match self {
            Self::UnknownFilter { .. } | Self::FewerMatches { .. } | Self::MoreMatches { .. } => Some(TableName::Evals),
            Self::StabilityOfPrunedVersion { .. } => Some(TableName::Jobs),
            Self::TagOfPrunedVersion { .. } | Self::VersionLimit { .. } | Self::DeletedClaim => None,
        }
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
            Self::VersionLimit { job, version, at_least } => write!(
                f,
                "the replay drops version {version} of {job}, but Nomad may have kept it; the snapshot shows only \
                 that job_tracked_versions is at least {at_least}"
            ),
            Self::DeletedClaim => f.write_str(
                "it is unknown which claim on a sticky volume Nomad deleted, if any, because each server gives \
                 claims random IDs; the replay keeps all claims",
            ),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct DoubtfulEntry {
    pub index: Index,
    pub doubt: ReplayDoubt,
    /// True once the replay has been compared with a later snapshot.
    pub is_settled: bool,
}

impl State {
    /// Returns the doubt about the entry at `index`, which must be the last one that was applied.
    pub(crate) fn doubt_about(&self, index: Index) -> Option<&ReplayDoubt> {
        self.doubts.last().filter(|entry| entry.index == index).map(|entry| &entry.doubt)
    }
}

impl Txn<'_> {
    /// Ends an entry whose effect the replay cannot decide.
    pub(super) fn in_doubt(&mut self, doubt: ReplayDoubt) -> Done<Outcome> {
        self.doubt = Some(doubt);
        Ok(Outcome::Applied)
    }
}
