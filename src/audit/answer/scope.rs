//! Records what an audit has checked, and what it could not check.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::Serialize;

use super::json_log::JsonLogScope;
use super::reconstructed::ReconstructedRanges;
use super::tally::AuditedEntries;
use crate::audit::fault::Fault;
use crate::audit::report::AuditReport;
use crate::audit::verdict::AuditDoubt;
use crate::cluster::coverage::CoverageLimits;
use crate::fsm::row::{GroupSummary, Job};
use crate::query::filter::{Filter, JobFact};
use crate::replay::Replay;
use crate::types::{Index, JobKey};

/// What an audit has checked. The fields are keys in the JSON of `audit`. The default value adds nothing to a report.
#[derive(Clone, Debug, Default, Serialize)]
pub struct AuditScope {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) checked: Option<CheckedJobs>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub coverage: Option<CoverageLimits>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) entries: Option<AuditedEntries>,
    #[serde(skip_serializing_if = "ReconstructedRanges::is_empty")]
    pub reconstructed: ReconstructedRanges,
    /// The entries on which two copies of the log in a ledger disagreed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) disputed_entries: Vec<Index>,
    #[serde(flatten)]
    pub json_log: JsonLogScope,
    /// A clause for each further thing that the evidence cannot show.
    #[serde(skip)]
    pub omissions: Vec<String>,
    /// The doubts on which the verdict rests.
    #[serde(skip)]
    pub(crate) doubts: Vec<AuditDoubt>,
}

impl AuditScope {
    /// Records what a replay has checked. It must have reached the end of its range.
    pub(crate) fn add_replay(&mut self, replay: &Replay, report: &AuditReport, filter: &Filter) {
        let state = replay.state();
        let jobs = state.summaries().map(|(key, summary)| {
            let job = state.job(key).map(|job| &**job);
            let parent: &str = match job {
                Some(job) if job.parent_id.is_empty() => &key.id,
                Some(job) => &job.parent_id,
                None => "",
            };
            FinalSummary { key, parent, status: job.map(|job| job.status.as_str()), groups: &summary.groups, job }
        });
        self.checked = Some(CheckedJobs::select(jobs, report, filter));
        self.coverage = CoverageLimits::of_audit(state, filter.scope());
        self.entries = Some(AuditedEntries::of_replay(replay, report.evidence.entries));
        self.reconstructed = ReconstructedRanges::in_replay(replay);
    }
}

/// A job's summary at the end of the range.
pub(crate) struct FinalSummary<'s> {
    pub key: &'s JobKey,
    /// A job without a parent has its own ID here, because `parent=` also selects the counts of the parent itself.
    pub parent: &'s str,
    pub status: Option<&'s str>,
    pub groups: &'s [(Arc<str>, GroupSummary)],
    /// This is `None` for a ledger, which does not have the job's specification.
    pub job: Option<&'s Job>,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct CheckedJobs {
    /// The number of selected jobs that exist at the end of the range or have a fault.
    pub jobs: usize,
    /// The Queued counts above 0. The stale ones come first.
    pub unchecked_queued: Vec<QueuedCount>,
    /// The number of groups whose Queued a reconcile has set, which a replay cannot reproduce.
    #[serde(skip_serializing_if = "is_zero")]
    pub unknown_queued: usize,
    #[serde(skip)]
    pub is_filtered: bool,
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}

/// A Queued count above 0. The scheduler last reported that number, and the state has no rows to compare it with.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct QueuedCount {
    pub namespace: Arc<str>,
    pub job: Arc<str>,
    pub group: Arc<str>,
    pub queued: i64,
    /// True if the evidence shows that the job no longer has the group.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stale: bool,
}

impl CheckedJobs {
    pub fn select<'s>(
        summaries: impl Iterator<Item = FinalSummary<'s>>,
        report: &AuditReport,
        filter: &Filter,
    ) -> Self {
        let faulty: BTreeSet<_> = report.faults.iter().map(Fault::key).collect();
        let mut checked = CheckedJobs {
            jobs: faulty.len(),
            unchecked_queued: Vec::new(),
            unknown_queued: 0,
            is_filtered: !filter.is_empty(),
        };
        for FinalSummary { key, parent, status, groups, job } in summaries {
            let fact = JobFact { parent: Some(parent.into()), status: status.map(Into::into), ..JobFact::of(key) };
            if !filter.asks_for(&fact) {
                continue;
            }
            checked.jobs += usize::from(!faulty.contains(key));
            for (group, counts) in groups {
                checked.unknown_queued += usize::from(counts.queued.is_none());
                if let Some(queued @ 1..) = counts.queued {
                    checked.unchecked_queued.push(QueuedCount {
                        namespace: key.namespace.clone(),
                        job: key.id.clone(),
                        group: group.clone(),
                        queued,
                        stale: job.is_some_and(|job| has_lost_group(job, group)),
                    });
                }
            }
        }
        checked.unchecked_queued.sort_by_key(|count| (!count.stale, count.key(), count.group.clone()));
        checked
    }
}

impl QueuedCount {
    pub fn key(&self) -> JobKey {
        JobKey::new(self.namespace.clone(), self.job.clone())
    }
}

/// Returns true if the job no longer has this task group. A job from a cluster's list of jobs has no groups at all, and
/// so does not show which were removed.
pub(crate) fn has_lost_group(job: &Job, name: &str) -> bool {
    !job.groups.is_empty() && job.groups.iter().all(|group| *group.name != *name)
}
