//! Defines the rows of a timeline, which lists every index at which a job's status or summary changed.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Serialize, Serializer};

use crate::fsm::state::State;
use crate::replay::clock::EntryTime;
pub use crate::replay::job_view::{JobView, changed_jobs};
use crate::types::{ChildId, Index, JobKey, Term};

/// The status and counts of a job after one entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TimelineRow {
    pub index: Index,
    pub term: Term,
    #[serde(flatten)]
    pub time: Option<EntryTime>,
    /// The message type's name, or `snapshot` for the state that a replay starts from.
    pub entry: String,
    #[serde(flatten, serialize_with = "namespace_and_job")]
    pub job: JobKey,
    /// This is `None` for a job that was deleted.
    #[serde(flatten, serialize_with = "view_or_deleted")]
    pub view: Option<JobView>,
}

impl TimelineRow {
    /// Creates a row without a time and a message type.
    pub fn new(index: Index, term: Term, (job, view): (JobKey, Option<JobView>)) -> Self {
        TimelineRow { index, term, time: None, entry: String::new(), job, view }
    }
}

/// What a ledger has stored of a job at one index.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct StoredJob {
    pub parent: Option<Arc<str>>,
    pub view: JobView,
}

/// A job before and after an entry or a snapshot. It is `None` where the job does not exist.
pub(crate) struct StoredJobChange {
    pub index: Index,
    pub is_from_snapshot: bool,
    pub job: JobKey,
    pub before: Option<StoredJob>,
    pub after: Option<StoredJob>,
}

impl StoredJobChange {
    /// Returns the ParentID, also if the job was deleted. It is empty for a job without a parent.
    pub fn parent(&self) -> &str {
        match self.after.as_ref().or(self.before.as_ref()) {
            Some(job) => job.parent.as_deref().unwrap_or_default(),
            // A child that is older than the log can have no row but that of its removal.
            None => ChildId::parent_of(&self.job.id).unwrap_or_default(),
        }
    }
}

pub(crate) fn namespace_and_job<S: Serializer>(job: &JobKey, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map([("namespace", &*job.namespace), ("job", &*job.id)])
}

fn view_or_deleted<S: Serializer>(view: &Option<JobView>, serializer: S) -> Result<S::Ok, S::Error> {
    match view {
        Some(view) => view.serialize(serializer),
        None => serializer.collect_map([("deleted", true)]),
    }
}

/// Every job of a state, in order of namespace and job, with its view.
pub fn all_jobs(state: &State) -> BTreeMap<JobKey, Option<JobView>> {
    let summary = |key| state.summary(key).map(|summary| &**summary);
    state.jobs().map(|job| (job.key.clone(), JobView::of(Some(job), summary(&job.key)))).collect()
}

/// Returns the jobs on which two states disagree, each with its view in the second state, or `None` if that lacks it.
pub fn differing_jobs(before: &State, after: &State) -> BTreeMap<JobKey, Option<JobView>> {
    let mut jobs = all_jobs(after);
    for (key, view) in all_jobs(before) {
        if jobs.get(&key) == Some(&view) {
            jobs.remove(&key);
        } else {
            jobs.entry(key).or_insert(None);
        }
    }
    jobs
}
