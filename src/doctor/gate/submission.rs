//! Finds the deploy that the gate judges among the versions of a job.

use jiff::Timestamp;

use super::moment::{DeployMoment, VersionFacts, VersionOrigin};
use crate::fsm::id::Id;
use crate::types::Index;

/// What Nomad answered to a submission.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SubmissionReceipt {
    Indexes {
        /// The submitted version was current at this entry.
        job: Index,
        /// The entry of the evaluation. It is 0 for a periodic or parameterized job, which gets none.
        eval: Index,
    },
    /// The ID of the submission's evaluation.
    Eval(Id),
}

/// A submission or a scaling of a job. The submission of an unchanged file makes no new version.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JobSubmission {
    pub job_created: Index,
    pub version: u64,
    pub index: Index,
    pub time: Timestamp,
}

impl DeployMoment {
    /// Returns the last submission. An automatic rollback does not count, so this can be a version that has failed.
    pub(super) fn newest_submission(&self) -> JobSubmission {
        let requested = self.requests.iter().map(|request| request.index).max().unwrap_or_default();
        let is_submitted =
            |version: &&VersionFacts| version.origin != VersionOrigin::Rollback || version.index <= requested;
        match self.versions.iter().rfind(is_submitted) {
            Some(version) => self.submission_of(version, requested),
            // Nomad can be set to keep only the current version, which is then the rollback.
            None => JobSubmission {
                job_created: self.job_created,
                version: self.version.saturating_sub(1),
                index: requested,
                time: self.now,
            },
        }
    }

    /// Returns `None` if the receipt fits no version that Nomad keeps.
    pub(super) fn submission_with(&self, receipt: &SubmissionReceipt) -> Option<JobSubmission> {
        match receipt {
            SubmissionReceipt::Indexes { job, .. } if *job > self.job_changed => None,
            // A submission that makes a version writes it in the same entry as its evaluation.
            SubmissionReceipt::Indexes { job, eval } if job == eval && self.version_at(*job)?.index != *job => None,
            SubmissionReceipt::Indexes { job, eval } => Some(self.submission_of(self.version_at(*job)?, *eval)),
            SubmissionReceipt::Eval(id) => {
                let request = self.requests.iter().find(|request| request.eval == *id)?;
                Some(self.submission_of(self.version_at(request.index)?, request.index))
            }
        }
    }

    /// Returns the version that was current at an entry, or `None` if Nomad may no longer keep that version.
    fn version_at(&self, entry: Index) -> Option<&VersionFacts> {
        let version = self.versions.iter().rfind(|version| version.index <= entry)?;
        // Stable and tagged versions outlive those that follow them.
        let next = self.versions_after(version.number).next();
        (version.index == entry || next.is_none_or(|next| next.number - 1 == version.number)).then_some(version)
    }

    pub(super) fn versions_after(&self, number: u64) -> impl Iterator<Item = &VersionFacts> {
        self.versions.iter().filter(move |version| version.number > number)
    }

    fn submission_of(&self, version: &VersionFacts, requested: Index) -> JobSubmission {
        let index = requested.max(version.index);
        let time = match self.requests.iter().find(|request| request.index == index) {
            Some(request) => request.time,
            None if index == version.index => version.time,
            None => self.now,
        };
        JobSubmission { job_created: self.job_created, version: version.number, index, time }
    }
}
