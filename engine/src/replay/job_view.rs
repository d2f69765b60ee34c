//! Extracts the parts of a job that people follow, which are its status and its counts.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Serialize, Serializer};

use crate::fsm::id::Word;
use crate::fsm::row::{Children, GroupSummary, Job, Summary};
use crate::replay::Replayed;
use crate::replay::net::NetRow;
use crate::types::JobKey;

/// A job's status and counts. An entry has changed a job if its views before and after the entry differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct JobView {
    pub status: Word,
    /// The summary's children; `None` without a summary, or where it has none.
    pub children: Option<Children>,
    /// The summary's groups by name; `None` without a summary.
    #[serde(serialize_with = "groups_by_name")]
    pub groups: Option<Vec<(Arc<str>, GroupSummary)>>,
}

fn groups_by_name<S: Serializer>(
    groups: &Option<Vec<(Arc<str>, GroupSummary)>>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let groups = groups.as_ref();
    groups
        .map(|groups| groups.iter().map(|(name, group)| (&**name, group)).collect::<BTreeMap<_, _>>())
        .serialize(serializer)
}

impl JobView {
    /// Returns the view of a job and its summary, or `None` if the job does not exist.
    pub fn of(job: Option<&Job>, summary: Option<&Summary>) -> Option<Self> {
        Some(JobView {
            status: job?.status.clone(),
            children: summary.and_then(|s| s.children),
            groups: summary.map(|s| s.groups.clone()),
        })
    }
}

/// The rows of one job that an entry wrote.
#[derive(Default)]
struct WrittenRows<'n> {
    job: Option<&'n NetRow<'n, JobKey, Job>>,
    summary: Option<&'n NetRow<'n, JobKey, Summary>>,
}

/// Returns the jobs that an entry changed, in order, each with its new view. A job that was removed has no view.
pub fn changed_jobs(entry: &Replayed<'_>) -> Vec<(JobKey, Option<JobView>)> {
    let mut touched: BTreeMap<&JobKey, WrittenRows<'_>> = BTreeMap::new();
    for row in &entry.net.jobs {
        touched.entry(row.key).or_default().job = Some(row);
    }
    for row in &entry.net.summaries {
        touched.entry(row.key).or_default().summary = Some(row);
    }
    let mut changed = Vec::new();
    for (key, written) in touched {
        let job = entry.state.job(key);
        let summary = entry.state.summary(key);
        let after = JobView::of(job.map(Arc::as_ref), summary.map(Arc::as_ref));
        let job_before = written.job.map_or(job, |row| row.before);
        let summary_before = written.summary.map_or(summary, |row| row.before);
        let before = JobView::of(job_before.map(Arc::as_ref), summary_before.map(Arc::as_ref));
        if before != after {
            changed.push((key.clone(), after));
        }
    }
    changed
}
