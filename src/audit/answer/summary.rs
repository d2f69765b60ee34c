//! Explains each count in the summary of one job, which `nomad job status` shows.
//!
//! Some counts are current numbers. The others are totals, which stay the same when Nomad deletes what they counted.
//! `SummaryTracker` follows those deletions, so that a total can be split into what still exists and what is gone.

use std::collections::HashMap;
use std::sync::Arc;

use serde::Serialize;

use super::scope::has_lost_group;
use crate::cluster::coverage::topics::{CHILD_COUNTS, GROUP_COUNTS};
use crate::entry::message::Message;
use crate::fsm::row::{Alloc, Summary};
use crate::fsm::state::State;
use crate::replay::{Rebased, Replay, Replayed, Subscriber};
use crate::types::{Index, JobKey, Term};

#[derive(Debug, Serialize)]
pub struct ExplainedSummary {
    pub namespace: Arc<str>,
    pub job: Arc<str>,
    /// The last entry that was replayed.
    pub index: Index,
    /// The last reconcile, if the replay saw one. It set each total to what existed then.
    pub reconciled_at: Option<Index>,
    /// The snapshot that [`GoneCounts::before_snapshot`] refers to.
    pub snapshot_index: Option<Index>,
    pub counts: Vec<ExplainedCount>,
}

#[derive(Debug, Serialize)]
pub struct ExplainedCount {
    /// A count of children has no task group.
    pub group: Option<Arc<str>>,
    pub counter: &'static str,
    pub kind: CountKind,
    /// This is `None` for Queued after a reconcile, whose result a replay cannot know.
    pub value: Option<i64>,
    /// The number of allocations or children that have this status. Queued has none, since it counts unplaced ones.
    pub existing: Option<i64>,
    /// True for a Queued above 0 in a group that the job no longer has.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stale: bool,
    #[serde(flatten)]
    pub gone: GoneCounts,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CountKind {
    Current,
    Total,
}

/// The parts of a total that no longer exist.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct GoneCounts {
    pub collected: i64,
    pub purged: i64,
    pub before_snapshot: i64,
    /// The rest of the total. For example, an allocation that changes from failed to complete stays in Failed.
    pub unaccounted: i64,
}

impl ExplainedCount {
    /// Returns the amount by which a total exceeds what exists.
    fn surplus(&self) -> i64 {
        match (self.kind, self.value, self.existing) {
            (CountKind::Total, Some(value), Some(existing)) => value.saturating_sub(existing).max(0),
            _ => 0,
        }
    }

    fn key(&self) -> CountKey {
        CountKey { group: self.group.clone(), counter: self.counter }
    }
}

impl GoneCounts {
    /// Makes the parts add up to `surplus`. They can exceed it, because Nomad can delete something that a wrong total
    /// never counted.
    fn fitted_to(mut self, mut surplus: i64) -> Self {
        for part in [&mut self.before_snapshot, &mut self.purged, &mut self.collected] {
            *part = surplus.min(*part);
            surplus -= *part;
        }
        GoneCounts { unaccounted: surplus, ..self }
    }
}

#[derive(PartialEq, Eq, Hash)]
struct CountKey {
    group: Option<Arc<str>>,
    counter: &'static str,
}

/// Follows what a replay deletes from the totals of one job.
pub(crate) struct SummaryTracker {
    job: JobKey,
    gone: HashMap<CountKey, GoneCounts>,
    reconciled_at: Option<Index>,
    snapshot_index: Option<Index>,
}

impl SummaryTracker {
    pub fn new(job: JobKey) -> Self {
        SummaryTracker { job, gone: HashMap::new(), reconciled_at: None, snapshot_index: None }
    }

    /// Returns `None` if the job has no summary at the end of the replay, or the evidence lacks what it counts.
    pub fn finish(self, replay: &mut Replay) -> Option<ExplainedSummary> {
        let mut counts = counts_of(&self.job, replay.state())?;
        counts.retain(|count| count.counter != "Unknown" || replay.fsm().rules().unknown_client_status);
        for count in &mut counts {
            let gone = self.gone.get(&count.key()).copied().unwrap_or_default();
            count.gone = gone.fitted_to(count.surplus());
        }
        Some(ExplainedSummary {
            namespace: self.job.namespace.clone(),
            job: self.job.id.clone(),
            index: replay.reached.index,
            reconciled_at: self.reconciled_at,
            snapshot_index: self.snapshot_index,
            counts,
        })
    }

    fn reset(&mut self) {
        *self = SummaryTracker::new(self.job.clone());
    }

    fn note_deletion(&mut self, key: CountKey, entry: &Replayed<'_>) {
        let gone = self.gone.entry(key).or_default();
        match entry.message {
            Some(Ok(Message::EvalDelete(_) | Message::JobBatchDeregister(_))) => gone.collected += 1,
            _ => gone.purged += 1,
        }
    }
}

impl Subscriber for SummaryTracker {
    fn base(&mut self, state: &State, index: Index, _: Term) {
        self.reset();
        let Some(counts) = counts_of(&self.job, state) else { return };
        self.snapshot_index = Some(index);
        for count in counts {
            self.gone.insert(count.key(), GoneCounts { before_snapshot: count.surplus(), ..GoneCounts::default() });
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.base(rebased.state, rebased.index, rebased.term);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        let Some(summary) = entry.state.summary(&self.job) else { return self.reset() };
        if matches!(entry.message, Some(Ok(Message::ReconcileJobSummaries(_)))) {
            self.reset();
            self.reconciled_at = Some(entry.record.index);
        }
        for alloc in entry.net.allocs.iter().filter(|row| row.after.is_none()).filter_map(|row| row.before) {
            if alloc.job_key == self.job
                && let Some(counter) = counter_of(alloc, summary)
            {
                self.note_deletion(CountKey { group: Some(alloc.task_group.clone()), counter }, &entry);
            }
        }
        // A deleted child counts as dead, whatever its status was (docs/nomad/fsm.md 2.7).
        for child in entry.net.jobs.iter().filter(|row| row.after.is_none()).filter_map(|row| row.before) {
            if child.parent_id == self.job.id && child.key.namespace == self.job.namespace {
                self.note_deletion(CountKey { group: None, counter: "Dead" }, &entry);
            }
        }
    }
}

/// Returns the counter that counts an allocation. A summary ignores the allocations of an earlier job with the same ID.
fn counter_of(alloc: &Alloc, summary: &Summary) -> Option<&'static str> {
    if alloc.job.as_ref()?.create_index != summary.indexes.create {
        return None;
    }
    match alloc.client_status.as_str() {
        "pending" => Some("Starting"),
        "running" => Some("Running"),
        "failed" => Some("Failed"),
        "complete" => Some("Complete"),
        "lost" => Some("Lost"),
        "unknown" => Some("Unknown"),
        _ => None,
    }
}

/// Returns the counts of a job in the order of `nomad job status`, which shows only the children of a parent. Returns
/// `None` if the evidence lacks the job, its summary or the rows that the summary counts.
fn counts_of(job: &JobKey, state: &State) -> Option<Vec<ExplainedCount>> {
    let summary = state.summary(job)?;
    if state.job(job)?.is_parent() {
        CHILD_COUNTS.can_judge(job, state.coverage()).then(|| child_counts(job, summary, state))
    } else {
        GROUP_COUNTS.can_judge(job, state.coverage()).then(|| group_counts(job, summary, state))
    }
}

fn child_counts(job: &JobKey, summary: &Summary, state: &State) -> Vec<ExplainedCount> {
    let children = summary.children.unwrap_or_default();
    let count = |counter, status: &str, kind, value| ExplainedCount {
        group: None,
        counter,
        kind,
        value: Some(value),
        existing: Some(state.children(job).filter(|child| child.status.as_str() == status).count() as i64),
        stale: false,
        gone: GoneCounts::default(),
    };
    vec![
        count("Pending", "pending", CountKind::Current, children.pending),
        count("Running", "running", CountKind::Current, children.running),
        count("Dead", "dead", CountKind::Total, children.dead),
    ]
}

fn group_counts(job: &JobKey, summary: &Summary, state: &State) -> Vec<ExplainedCount> {
    let mut existing: HashMap<(&str, &str), i64> = HashMap::new();
    for alloc in state.allocs_of(job) {
        if let Some(counter) = counter_of(alloc, summary) {
            *existing.entry((&alloc.task_group, counter)).or_default() += 1;
        }
    }
    let mut counts = Vec::new();
    for (name, group) in &summary.groups {
        let count = |counter: &'static str, kind, value| ExplainedCount {
            group: Some(name.clone()),
            counter,
            kind,
            value: Some(value),
            existing: Some(existing.get(&(&**name, counter)).copied().unwrap_or_default()),
            stale: false,
            gone: GoneCounts::default(),
        };
        let stale = group.queued.is_some_and(|queued| queued > 0)
            && state.job(job).is_some_and(|job| has_lost_group(job, name));
        counts.extend([
            ExplainedCount { value: group.queued, existing: None, stale, ..count("Queued", CountKind::Current, 0) },
            count("Starting", CountKind::Current, group.starting),
            count("Running", CountKind::Current, group.running),
            count("Failed", CountKind::Total, group.failed),
            count("Complete", CountKind::Total, group.complete),
            count("Lost", CountKind::Total, group.lost),
            count("Unknown", CountKind::Current, group.unknown),
        ]);
    }
    counts
}
