//! Reads the versions that Nomad keeps of a job, and what made each of them.
//!
//! Acts, causes, repairs and status summaries all read a job's versions through [`JobHistory`]. It builds the row of a
//! version only when somebody asks for it.

use std::cell::OnceCell;
use std::rc::Rc;
use std::sync::Arc;

use super::VersionSource;
use super::job_changes::{self, JobChange};
use super::revealed_values::SecretValues;
use crate::cluster::model::JobModel;
use crate::entry::redact::CredentialVariables;
use crate::fsm::row::Job;
use crate::rows::{Bodies, Row, StateRow};
use crate::types::{Index, JobKey};

/// Builds the row of a version. It returns `None` if the version cannot be read.
pub(crate) trait VersionRows: Copy {
    fn row_of(self, job: &Arc<Job>) -> Option<Rc<Row>>;
}

/// Builds each row anew, for a reader that looks at a job only once.
#[derive(Clone, Copy)]
pub(crate) struct UncachedRows<'r> {
    pub bodies: &'r dyn Bodies,
    pub variables: &'r CredentialVariables,
}

impl VersionRows for UncachedRows<'_> {
    fn row_of(self, job: &Arc<Job>) -> Option<Rc<Row>> {
        Some(Rc::new(self.variables.attach(StateRow::Job(job.clone()).build(self.bodies).ok()?)))
    }
}

pub(crate) struct JobHistory<'s, R> {
    rows: R,
    /// The oldest version is first.
    kept: Vec<KeptVersion<'s>>,
}

struct KeptVersion<'s> {
    job: &'s Arc<Job>,
    row: OnceCell<Option<Rc<Row>>>,
}

/// One version in the history of its job.
#[derive(Clone, Copy)]
pub(crate) struct HistoryVersion<'h, R> {
    pub rows: R,
    kept: &'h KeptVersion<'h>,
    older: &'h [KeptVersion<'h>],
    /// A deployment of this version succeeded, or one of a later version that did not change the same fields.
    pub was_stable: bool,
}

impl<'s, R: VersionRows> JobHistory<'s, R> {
    /// `versions` are those that the state has under the job's key in lower case. Other jobs can share that key, so
    /// their versions are left out.
    pub fn new(key: &JobKey, versions: &'s [Arc<Job>], rows: R) -> Self {
        let of_job = versions.iter().filter(|version| version.key == *key);
        JobHistory { rows, kept: of_job.map(|job| KeptVersion { job, row: OnceCell::new() }).collect() }
    }

    /// Returns the state's record of each version, the oldest first.
    pub fn jobs(&self) -> impl DoubleEndedIterator<Item = &'s Arc<Job>> + Clone {
        self.kept.iter().map(|kept| kept.job)
    }

    /// Returns the versions that can be read, the oldest first.
    pub fn versions(&self) -> impl DoubleEndedIterator<Item = HistoryVersion<'_, R>> {
        (0..self.kept.len()).filter_map(|position| HistoryVersion::last_of(self.kept.get(..=position)?, self.rows))
    }

    pub fn numbered(&self, number: u64) -> Option<HistoryVersion<'_, R>> {
        let position = self.kept.iter().position(|kept| kept.job.version == number)?;
        HistoryVersion::last_of(self.kept.get(..=position)?, self.rows)
    }

    /// Returns the versions up to an entry, the newest first. They end with the last one whose changes are known.
    pub fn until(&self, by: Index) -> impl Iterator<Item = HistoryVersion<'_, R>> {
        let (earlier, _) = self.split_at(by);
        let newest = HistoryVersion::last_of(earlier, self.rows);
        std::iter::successors(newest, |version| version.before())
            .take_while(|version| version.number() == 0 || version.before().is_some())
    }

    /// Returns the version that the job had at an entry.
    pub fn current_at(&self, entry: Index) -> Option<HistoryVersion<'_, R>> {
        let (earlier, later) = self.split_at(entry);
        let version = HistoryVersion::last_of(earlier, self.rows)?;
        // If the next version is gone, it may have been the current one. Such gaps exist because tagged versions
        // outlive their neighbours.
        let is_certain = later.first().is_none_or(|next| next.job.version.checked_sub(1) == Some(version.number()));
        is_certain.then_some(version)
    }

    /// Splits the versions into those that were made up to the entry, and those that were made later.
    fn split_at(&self, entry: Index) -> (&[KeptVersion<'s>], &[KeptVersion<'s>]) {
        self.kept.split_at(self.kept.partition_point(|kept| kept.job.job_modify_index <= entry))
    }
}

impl KeptVersion<'_> {
    fn row(&self, rows: impl VersionRows) -> Option<&Row> {
        self.row.get_or_init(|| rows.row_of(self.job)).as_deref()
    }
}

impl<'h, R: VersionRows> HistoryVersion<'h, R> {
    /// Returns the last of these versions, or `None` if it cannot be read.
    fn last_of(versions: &'h [KeptVersion<'h>], rows: R) -> Option<Self> {
        let (kept, older) = versions.split_last()?;
        kept.row(rows)?;
        Some(HistoryVersion { rows, kept, older, was_stable: kept.job.stable })
    }

    pub fn job(self) -> &'h Arc<Job> {
        self.kept.job
    }

    pub fn number(self) -> u64 {
        self.kept.job.version
    }

    pub fn row(self) -> &'h Row {
        self.kept.row(self.rows).unwrap_or(&Row::Null)
    }

    pub fn model(self) -> JobModel<'h> {
        JobModel::of(self.row())
    }

    /// Returns the version that this one replaced, if Nomad still keeps it.
    pub fn before(self) -> Option<Self> {
        let is_next = self.older.last()?.job.version.checked_add(1) == Some(self.number());
        if is_next { HistoryVersion::last_of(self.older, self.rows) } else { None }
    }

    /// Returns the row of the version that this one replaced.
    pub fn previous(self) -> Option<&'h Row> {
        self.before().map(HistoryVersion::row)
    }

    fn older_models(self) -> impl Iterator<Item = JobModel<'h>> {
        self.older.iter().filter_map(move |older| older.row(self.rows)).map(JobModel::of)
    }

    /// Returns the changes from the previous version. It returns `None` for a stop, and if the previous version is
    /// gone.
    pub fn changes(self, secret_values: SecretValues) -> Option<Vec<JobChange>> {
        if self.job().stop {
            return None;
        }
        Some(job_changes::changes_with(self.previous()?, self.row(), secret_values))
    }

    /// Returns the time of the version in Unix nanoseconds, or `None` if it can have inherited its time.
    pub fn time(self) -> Option<i64> {
        let time = self.model().submit_time();
        self.older_models().all(|older| older.submit_time() < time).then_some(time)
    }

    /// Returns the accessor of the token that submitted the version, if that is certain.
    pub fn submitter(self) -> Option<&'h str> {
        let accessor = self.model().token_accessor()?;
        (self.source() == VersionSource::Submission).then_some(accessor)
    }

    /// Returns what made this version. Stops, scalings, reverts and children copy a version together with its
    /// `NomadTokenID`, so a version counts as a submission only if it cannot be such a copy.
    pub fn source(self) -> VersionSource {
        let job = self.job();
        if job.stop && self.before().is_some_and(|previous| !previous.job().stop) {
            return VersionSource::Stop;
        }
        // If Nomad has dropped an older version, a revert can have copied that one, and nothing would show it.
        if job.stop || !job.parent_id.is_empty() || self.older_models().count() as u64 != job.version {
            return VersionSource::Unknown;
        }
        let unscaled = self.model().unscaled();
        let is_original = |older: JobModel<'_>| {
            older.token_accessor() == self.model().token_accessor()
                && job_changes::changes(&older.unscaled(), &unscaled).is_empty()
        };
        if self.older_models().any(is_original) { VersionSource::Unknown } else { VersionSource::Submission }
    }
}
