//! Finds the counters of task groups that differ from the allocations that exist.
//!
//! Nomad keeps group counters from going below zero (nomad#4949), so it mostly takes a recount to find a wrong one. A
//! counter that is below zero anyway needs none. A counter's *error* is the stored count minus the recount.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use foldhash::fast::RandomState;

use super::cause::BaseReason;
use super::open::OpenFindings;
use super::survivors::{self, Survivors};
use super::{Detector, cause};
use crate::audit::finding::FindingKind::{GroupDrift, Negative};
use crate::audit::finding::{Cause, Finding, FindingKind};
use crate::audit::list::FindingList;
use crate::entry::message::Message;
use crate::fsm::row::{Alloc, GroupSummary};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::replay::clock::EntryRef;
use crate::types::{Index, JobKey};

/// The counters that follow allocations both up and down. The others only grow.
#[derive(Clone, Copy, Default, PartialEq)]
struct LiveCounts {
    running: i64,
    starting: i64,
    unknown: i64,
}

impl LiveCounts {
    /// Adds `step` to the counter that counts this allocation, if there is one.
    fn plus(mut self, alloc: &Alloc, step: i64) -> Self {
        match alloc.client_status.as_str() {
            "running" => self.running += step,
            "pending" => self.starting += step,
            "unknown" => self.unknown += step,
            _ => {}
        }
        self
    }

    fn named(self, counter: &str) -> Option<i64> {
        match counter {
            "Running" => Some(self.running),
            "Starting" => Some(self.starting),
            "Unknown" => Some(self.unknown),
            _ => None,
        }
    }
}

/// One way in which a counter of a job can be wrong.
#[derive(PartialEq, Eq, Hash)]
struct GroupSymptom {
    kind: FindingKind,
    group: Arc<str>,
    counter: &'static str,
}

#[derive(Default)]
pub(crate) struct GroupDetector {
    /// The recounted allocations, by job, task group and CreateIndex of the job. The summary with the same CreateIndex
    /// should have these counts. A key whose counts are all zero is removed.
    recounts: HashMap<(JobKey, Arc<str>, Index), LiveCounts, RandomState>,
    open: HashMap<JobKey, OpenFindings<GroupSymptom>, RandomState>,
    survivors: Survivors,
}

/// Returns every counter of a group with its name. An unknown Queued counts as zero.
pub(crate) fn named_counts(group: &GroupSummary) -> [(&'static str, i64); 7] {
    [
        ("Queued", group.queued.unwrap_or_default()),
        ("Starting", group.starting),
        ("Running", group.running),
        ("Failed", group.failed),
        ("Complete", group.complete),
        ("Lost", group.lost),
        ("Unknown", group.unknown),
    ]
}

/// One counter of a task group.
pub(crate) struct GroupCounter<'c> {
    pub(crate) job: &'c JobKey,
    pub(crate) group: &'c str,
    pub(crate) name: &'static str,
}

impl GroupCounter<'_> {
    pub(crate) fn is_right(&self, state: &State) -> bool {
        let Some(group) = state.summary(self.job).and_then(|summary| summary.group(self.group)) else { return true };
        let recount = state.allocs_of(self.job).filter(|alloc| self.counts(alloc, state)).count() as i64;
        named_counts(group).contains(&(self.name, recount))
    }

    /// Returns true if the allocation has this counter's job ID, task group and client status, even if its job was
    /// purged.
    pub(crate) fn fits(&self, alloc: &Alloc) -> bool {
        alloc.job_key == *self.job
            && *alloc.task_group == *self.group
            && LiveCounts::default().plus(alloc, 1).named(self.name) == Some(1)
    }

    /// Returns true if this counter should count the allocation.
    fn counts(&self, alloc: &Alloc, state: &State) -> bool {
        self.fits(alloc)
            && alloc.job.as_ref().map(|job| job.create_index) == state.summary(self.job).map(|row| row.indexes.create)
    }

    /// Returns the cause if the entry garbage-collected allocations that this counter counts.
    fn collected(&self, entry: &Replayed<'_>, at: &EntryRef) -> Option<Cause> {
        let Some(Ok(Message::EvalDelete(_))) = entry.message else { return None };
        let deleted = entry.net.allocs.iter().filter(|row| row.after.is_none()).filter_map(|row| row.before);
        cause::collected(at, self.name, &deleted.filter(|alloc| self.counts(alloc, entry.state)).collect::<Vec<_>>())
    }
}

impl GroupDetector {
    fn count(&mut self, alloc: &Alloc, step: i64) {
        let Some(job) = &alloc.job else { return };
        // Most allocations have ended, and no counter counts those.
        if LiveCounts::default().plus(alloc, step) == LiveCounts::default() {
            return;
        }
        let key = (alloc.job_key.clone(), alloc.task_group.clone(), job.create_index);
        let counts = self.recounts.remove(&key).unwrap_or_default().plus(alloc, step);
        if counts != LiveCounts::default() {
            self.recounts.insert(key, counts);
        }
    }

    /// Compares each group counter of a job with its recount, and opens, updates or closes the findings.
    ///
    /// `has_unknown` is false for Nomad versions without the client status `unknown`. `explain` gets a counter and the
    /// amount by which its error has changed, and returns the cause if it knows one.
    fn judge(
        &mut self,
        key: &JobKey,
        state: &State,
        has_unknown: bool,
        at: &EntryRef,
        findings: &mut FindingList,
        explain: impl Fn(&GroupCounter<'_>, i64) -> Option<Cause>,
    ) {
        let summary = state.summary(key);
        let groups = summary.map(|summary| summary.groups.as_slice()).unwrap_or_default();
        let create = summary.map_or(Index(0), |summary| summary.indexes.create);
        let mut open = self.open.remove(key).unwrap_or_default();
        for (name, group) in groups {
            let recounts = self.recounts.get(&(key.clone(), name.clone(), create)).copied().unwrap_or_default();
            for (counter, stored) in named_counts(group) {
                let recount = recounts.named(counter).unwrap_or_default();
                let cause = |change| explain(&GroupCounter { job: key, group: name, name: counter }, change);
                let symptom = |kind| GroupSymptom { kind, group: name.clone(), counter };
                let begin = |kind, change| Finding {
                    cause: cause(change),
                    group: Some(name.clone()),
                    ..Finding::of_count(kind, at, counter, stored, recount).about_job(key)
                };
                if let Some(finding) =
                    open.update(|| symptom(Negative), stored < 0, at, findings, || begin(Negative, 0))
                {
                    finding.recounted(stored, recount, stored < 0);
                }
                if recounts.named(counter).is_none() || (counter == "Unknown" && !has_unknown) {
                    continue;
                }
                let error = stored.saturating_sub(recount);
                let drifts = error != 0;
                if let Some(finding) =
                    open.update(|| symptom(GroupDrift), drifts, at, findings, || begin(GroupDrift, error))
                {
                    let change = error.saturating_sub(finding.final_value.unwrap_or_default());
                    finding.recounted(stored, recount, drifts);
                    // A change in the direction of the error has made the count worse.
                    if drifts
                        && change.signum() == error.signum()
                        && let Some(cause) = cause(change)
                    {
                        finding.worsen(&cause, cause.at.index);
                    }
                }
            }
        }
        // A group that left the summary cannot be wrong any more.
        open.close(at, findings, |symptom| groups.iter().all(|(name, _)| *name != symptom.group));
        if !open.is_empty() {
            self.open.insert(key.clone(), open);
        }
    }
}

impl Detector for GroupDetector {
    fn base(&mut self, state: &State, at: &EntryRef, findings: &mut FindingList) {
        for alloc in state.allocs() {
            self.count(alloc, 1);
        }
        let reason = findings.base_reason(at, state);
        let was_right = matches!(reason, BaseReason::ReplayDisagrees);
        let cause = cause::base(at, reason);
        let explain = |counter: &GroupCounter<'_>, error: i64| {
            let likely_cause =
                if was_right { None } else { survivors::suspect(counter, error.saturating_neg(), state, &cause) };
            Some(likely_cause.unwrap_or_else(|| cause.clone()))
        };
        // Snapshots from before 1.3 have no Unknown and no such allocation either.
        for (key, _) in state.summaries() {
            self.judge(key, state, true, at, findings, explain);
        }
    }

    fn entry(&mut self, entry: &Replayed<'_>, at: &EntryRef, findings: &mut FindingList) {
        /// Returns the fields that decide which counter counts an allocation.
        fn counted(alloc: Option<&Arc<Alloc>>) -> Option<(&str, Option<Index>)> {
            alloc.map(|alloc| (alloc.client_status.as_str(), alloc.job.as_ref().map(|job| job.create_index)))
        }
        // Only the jobs whose allocations or group counters have changed are judged.
        let mut jobs: BTreeSet<&JobKey> = BTreeSet::new();
        for row in entry.net.allocs.iter().filter(|row| counted(row.before) != counted(row.after)) {
            for (alloc, step) in [(row.before, -1), (row.after, 1)] {
                if let Some(alloc) = alloc {
                    self.count(alloc, step);
                    jobs.insert(&alloc.job_key);
                }
            }
        }
        let summaries = entry.net.summaries.iter().filter(|row| match (row.before, row.after) {
            (Some(before), Some(after)) => {
                before.indexes.create != after.indexes.create || before.groups != after.groups
            }
            (before, after) => before.is_some() != after.is_some(),
        });
        jobs.extend(summaries.map(|row| row.key));
        let mut survivors = std::mem::take(&mut self.survivors);
        for key in jobs {
            self.judge(key, entry.state, entry.rules.unknown_client_status, at, findings, |counter, change| {
                counter.collected(entry, at).or_else(|| survivors.explain(counter, change.saturating_neg(), entry, at))
            });
        }
        survivors.entry(entry, at, &findings.senders);
        self.survivors = survivors;
    }
}
