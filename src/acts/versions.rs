//! What the versions that Nomad keeps of a job show of how each came about.

use std::sync::Arc;

use super::VersionSource;
pub(crate) use super::job_changes::is_same;
use super::job_changes::{self, JobChange};
use crate::entry::redact::CredentialVariables;
use crate::fsm::row::Job;
use crate::fsm::state::{State, fold};
use crate::rows::{Bodies, Row, StateRow};
use crate::types::JobKey;

pub(crate) struct KeptVersion {
    pub job: Arc<Job>,
    pub row: Row,
    /// The row with all counts 0, which a scaling leaves the same.
    unscaled: Row,
}

/// In the methods, `older` are the kept versions before this one, in order.
impl KeptVersion {
    /// The oldest first, without those that cannot be read.
    pub fn all(key: &JobKey, state: &State, bodies: &dyn Bodies, variables: &CredentialVariables) -> Vec<Self> {
        let versions = state.versions(&fold(key)).iter().filter(|version| version.key == *key);
        versions.filter_map(|job| Self::read(job, bodies, variables)).collect()
    }

    fn read(job: &Arc<Job>, bodies: &dyn Bodies, variables: &CredentialVariables) -> Option<Self> {
        let row = variables.attach(StateRow::Job(job.clone()).build(bodies).ok()?);
        let mut unscaled = row.clone();
        for group in unscaled.list_mut("TaskGroups") {
            group.set("Count", 0);
            // Stops and starts switch the policy off and on.
            group.set("Scaling", Row::Null);
        }
        Some(KeptVersion { job: job.clone(), row, unscaled })
    }

    pub fn previous<'v>(&self, older: &'v [KeptVersion]) -> Option<&'v KeptVersion> {
        older.last().filter(|previous| previous.job.version + 1 == self.job.version)
    }

    /// `None` if the previous version is gone.
    pub fn changes(&self, older: &[KeptVersion]) -> Option<Vec<JobChange>> {
        self.previous(older).filter(|_| !self.job.stop).map(|previous| job_changes::changes(&previous.row, &self.row))
    }

    /// Unix nanoseconds; `None` if the version can have inherited its time.
    pub fn time(&self, older: &[KeptVersion]) -> Option<i64> {
        let time = self.row.int("SubmitTime");
        older.iter().all(|older| older.row.int("SubmitTime") < time).then_some(time)
    }

    /// The accessor of the token that submitted it, if that is certain.
    pub fn submitter(&self, older: &[KeptVersion]) -> Option<&str> {
        let accessor = self.row.text("NomadTokenID");
        (!accessor.is_empty() && self.source(older) == VersionSource::Submission).then_some(accessor)
    }

    /// Stops, scalings, reverts and children copy a version together with its `NomadTokenID`. That field names the
    /// sender only if this version cannot be such a copy.
    pub(crate) fn source(&self, older: &[KeptVersion]) -> VersionSource {
        let is_original = |other: &KeptVersion| {
            other.row["NomadTokenID"] == self.row["NomadTokenID"]
                && job_changes::changes(&other.unscaled, &self.unscaled).is_empty()
        };
        // A revert can have copied a version that Nomad has dropped since, file and all.
        let knows_all_older = older.len() as u64 == self.job.version;
        match self.job.stop {
            true if self.previous(older).is_some_and(|previous| !previous.job.stop) => VersionSource::Stop,
            _ if self.job.stop || !self.job.parent_id.is_empty() || older.iter().any(is_original) => {
                VersionSource::Unknown
            }
            _ if knows_all_older => VersionSource::Submission,
            _ => VersionSource::Unknown,
        }
    }
}
