//! What people follow of a job: its status and its counts.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Serialize, Serializer};

use crate::fsm::id::Word;
use crate::fsm::row::{Children, GroupSummary, Job, Summary};
use crate::replay::Replayed;
use crate::replay::net::NetRow;
use crate::types::JobKey;

/// Two of these are compared before and after each entry.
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
    /// The view of a job and its summary; `None` where the job is not there.
    pub fn of(job: Option<&Job>, summary: Option<&Summary>) -> Option<Self> {
        Some(JobView {
            status: job?.status.clone(),
            children: summary.and_then(|s| s.children),
            groups: summary.map(|s| s.groups.clone()),
        })
    }
}

/// What an entry wrote of a job: its row, and its summary.
type WrittenRows<'n> = (Option<&'n NetRow<'n, JobKey, Job>>, Option<&'n NetRow<'n, JobKey, Summary>>);

/// The jobs that an entry changed, in order, each with its view after it; `None` where it is gone.
pub fn changed_jobs(entry: &Replayed<'_>) -> Vec<(JobKey, Option<JobView>)> {
    let mut touched: BTreeMap<&JobKey, WrittenRows<'_>> = BTreeMap::new();
    for row in &entry.net.jobs {
        touched.entry(row.key).or_default().0 = Some(row);
    }
    for row in &entry.net.summaries {
        touched.entry(row.key).or_default().1 = Some(row);
    }
    let changed = touched.into_iter().filter_map(|(key, (job_row, summary_row))| {
        let job = entry.state.job(key);
        let summary = entry.state.summary(key);
        let after = JobView::of(job.map(|j| &**j), summary.map(|s| &**s));
        let job = job_row.map_or(job, |row| row.before);
        let summary = summary_row.map_or(summary, |row| row.before);
        let before = JobView::of(job.map(|j| &**j), summary.map(|s| &**s));
        (before != after).then(|| (key.clone(), after))
    });
    changed.collect()
}
