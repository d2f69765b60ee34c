//! Joins the findings about counts into faults, which are what an audit shows to people.
//!
//! A finding is one symptom of one counter. A fault has all findings about one job whose periods overlap or touch.

pub(super) mod first_negatives;
pub(super) mod kept;
#[doc(hidden)]
pub mod negative;
pub(crate) mod origin;
pub(crate) mod rewind;
pub(crate) mod steps;
pub(crate) mod table;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::detect::groups::named_counts;
use super::finding::{Cause, Counter, Finding, FindingKind, Rule, Until};
use super::mechanism::Mechanism;
use super::remedy::Remedy;
use super::restore;
use crate::fsm::row::{Children, GroupSummary};
use crate::fsm::state::State;
use crate::replay::clock::{EntryRef, EntryTime};
use crate::replay::counts::ChildCounts;
use crate::types::{Index, JobKey};

/// One job and one unbroken range of entries in which its counts were wrong.
#[derive(Clone, Debug)]
pub struct Fault {
    pub namespace: Arc<str>,
    /// The ID of the parent job. If only task groups were counted wrong, this can be a job that is not a parent.
    pub parent: Arc<str>,
    pub wrong_now: bool,
    pub since: DatedEntry,
    pub until: Option<FaultEnd>,
    /// Every counter of children that was wrong, unless its last wrong value is unknown.
    pub counters: BTreeMap<&'static str, WrongCount>,
    /// The counters that were wrong in each task group, unless their last wrong values are unknown.
    pub groups: BTreeMap<Arc<str>, BTreeMap<&'static str, WrongCount>>,
    /// One cause for each mechanism, the oldest first. The list is empty for wrong group counts that no known bug
    /// explains.
    pub causes: Vec<FaultCause>,
    /// The last change of leader before the fault began.
    pub leader_change: Option<DatedEntry>,
    /// Only a fault that is wrong now has a remedy.
    pub remedy: Option<Remedy>,
    /// True if a baseline lists the fault or, with `--fail-on new`, if the ledger already had it.
    pub known: bool,
    pub findings: Vec<Finding>,
}

/// A counter that was wrong. In a healed fault, `now` and `should_be` are the last values before it healed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrongCount {
    pub now: i64,
    /// The right value. For Dead, this is only a lower bound, because Nomad goes on counting children that were purged.
    /// It is also a lower bound for a negative counter that could not be recounted.
    pub should_be: i64,
    /// The lowest value if the counter was too low, and otherwise the highest.
    pub worst: i64,
}

impl WrongCount {
    pub(super) fn new(now: i64, should_be: i64) -> Self {
        WrongCount { now, should_be, worst: now }
    }

    pub(super) fn becomes(&mut self, now: i64, should_be: i64) {
        let worst = if now < should_be { self.worst.min(now) } else { self.worst.max(now) };
        *self = WrongCount { now, should_be, worst };
    }
}

/// An entry with the time at which it was written, if that is known.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatedEntry {
    #[serde(flatten)]
    pub at: EntryRef,
    #[serde(flatten)]
    pub time: Option<EntryTime>,
}

impl From<&EntryRef> for DatedEntry {
    fn from(at: &EntryRef) -> Self {
        DatedEntry { at: at.clone(), time: at.time }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub enum FaultEnd {
    /// The first entry after which the counts were right again.
    Entry(DatedEntry),
    /// The fault ended among lost entries. The indexes are the last entry before them and the first snapshot after
    /// them.
    Between { between: (Index, Index) },
}

impl FaultEnd {
    pub fn index(&self) -> Index {
        match self {
            FaultEnd::Entry(entry) => entry.at.index,
            FaultEnd::Between { between } => between.1,
        }
    }
}

/// A mechanism that made the counts wrong.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FaultCause {
    /// The first entry that broke a count in this way. Its `detail` has been moved to `explanation`.
    #[serde(flatten)]
    pub first: Cause,
    #[serde(flatten)]
    pub time: Option<EntryTime>,
    /// The number of entries that did the same.
    pub times: usize,
    pub entries: BTreeSet<Index>,
    pub explanation: String,
}

/// Returns the job whose counts a finding is about, or `None` if it is not about a count.
pub(crate) fn job_of(finding: &Finding) -> Option<JobKey> {
    let name = match finding.kind {
        FindingKind::Negative if finding.group.is_some() => &finding.job,
        FindingKind::Negative | FindingKind::Drift => &finding.parent,
        FindingKind::GroupDrift => &finding.job,
        _ => return None,
    };
    Some(JobKey::new(finding.namespace.clone()?, name.clone()?))
}

/// The jobs at the end of an audit, as far as faults depend on them.
pub(super) trait FinalJobs {
    /// Returns false if nobody can see the finding's counter, because the job is gone or is no longer a parent.
    fn shows_counter(&self, job: &JobKey, finding: &Finding) -> bool;

    /// Returns the value of the finding's counter.
    fn counter(&self, job: &JobKey, finding: &Finding) -> Option<i64>;

    /// Returns false if the value of the finding's counter is unknown, even if the job exists.
    fn knows_counter(&self, _finding: &Finding) -> bool {
        true
    }
}

impl FinalJobs for State {
    fn shows_counter(&self, job: &JobKey, finding: &Finding) -> bool {
        self.job(job).is_some_and(|job| finding.kind == FindingKind::GroupDrift || job.is_parent())
    }

    fn counter(&self, job: &JobKey, finding: &Finding) -> Option<i64> {
        let summary = self.summary(job)?;
        counter_value(finding, summary.children, &summary.groups)
    }
}

/// The last state of a replay that started from nothing, or that a hole has ended. It lacks some parents, and its
/// children counts are not the cluster's.
pub(super) struct JobsWithoutState<'s>(pub &'s State);

impl FinalJobs for JobsWithoutState<'_> {
    fn shows_counter(&self, job: &JobKey, finding: &Finding) -> bool {
        finding.group.is_none() || self.0.shows_counter(job, finding)
    }

    fn counter(&self, job: &JobKey, finding: &Finding) -> Option<i64> {
        self.0.counter(job, finding)
    }

    fn knows_counter(&self, finding: &Finding) -> bool {
        finding.group.is_some()
    }
}

/// Returns the job whose counts a finding is about. Returns `None` if the finding is still open but nobody can see the
/// counts, because the job is gone or is no longer a parent. A count below zero is a fault even then.
fn counted_job(finding: &Finding, state: &dyn FinalJobs) -> Option<JobKey> {
    let key = job_of(finding)?;
    let is_negative = finding.count.is_some_and(|count| count.now < 0);
    let is_visible = finding.until != Some(Until::Never) || is_negative || state.shows_counter(&key, finding);
    is_visible.then_some(key)
}

/// The latest period in which a job's counts were wrong.
struct LatestPeriod {
    /// The position of the period among those of all jobs.
    position: usize,
    /// The first entry after the period, or `None` if it has not ended.
    end: Option<Index>,
}

/// Joins the findings of one job that overlap or touch. Returns the faults, and the findings that are not about counts.
/// The input and both results are in order of index. `state` has the jobs at the end of the replay.
pub(super) fn join(findings: Vec<Finding>, state: &dyn FinalJobs) -> (Vec<Fault>, Vec<Finding>) {
    let mut periods: Vec<(JobKey, Vec<Finding>)> = Vec::new();
    let mut others = Vec::new();
    let mut latest: BTreeMap<JobKey, LatestPeriod> = BTreeMap::new();
    for finding in findings {
        let Some(key) = counted_job(&finding, state) else {
            others.push(finding);
            continue;
        };
        match latest.get_mut(&key) {
            Some(period) if period.end.is_none_or(|end| finding.at.index <= end) => {
                period.end = match (period.end, finding.end()) {
                    (Some(period_end), Some(finding_end)) => Some(period_end.max(finding_end)),
                    _ => None,
                };
                if let Some((_, findings)) = periods.get_mut(period.position) {
                    findings.push(finding);
                }
            }
            _ => {
                latest.insert(key.clone(), LatestPeriod { position: periods.len(), end: finding.end() });
                periods.push((key, vec![finding]));
            }
        }
    }
    let faults = periods.into_iter().filter_map(|(key, findings)| Fault::new(key, findings, state)).collect();
    (faults, others)
}

/// Returns the finding whose end is that of its fault. Of several that end at the same entry, one with an unknown
/// result keeps the fault from ending there. Otherwise, one exact end makes the fault's end exact.
fn last_to_end(findings: &[Finding]) -> Option<&Finding> {
    let is_exact = |finding: &Finding| matches!(finding.ended, Some(FaultEnd::Entry(_)));
    findings.iter().max_by_key(|finding| (finding.end(), finding.has_unknown_result(), is_exact(finding)))
}

/// The values of [`Fault::counters`] and [`Fault::groups`].
struct LastCounts {
    counters: BTreeMap<&'static str, WrongCount>,
    groups: BTreeMap<Arc<str>, BTreeMap<&'static str, WrongCount>>,
}

/// Returns the last and the worst value of each counter that the findings of a fault are about.
fn last_counts(key: &JobKey, findings: &[Finding], wrong_now: bool, state: &dyn FinalJobs) -> LastCounts {
    let mut counters = BTreeMap::new();
    let mut groups = BTreeMap::<_, BTreeMap<_, _>>::new();
    // Of several findings about a counter, the last to end has its value.
    let mut by_end: Vec<&Finding> = findings.iter().collect();
    by_end.sort_by_key(|finding| (finding.end().unwrap_or(Index(u64::MAX)), finding.count.is_some()));
    for finding in by_end {
        let Some(counter) = finding.counter else { continue };
        // A counter that has healed while the fault goes on gets its present value, which is right.
        let has_healed_early = wrong_now && finding.until != Some(Until::Never);
        let is_known = !has_healed_early || state.knows_counter(finding);
        let count = if is_known { finding.count } else { None };
        let Some(mut count) = count else {
            counters.remove(counter);
            continue;
        };
        if has_healed_early {
            let stored = state.counter(key, finding).unwrap_or_default();
            count.now = stored;
            count.should_be = stored;
        }
        let slot = match &finding.group {
            Some(group) => groups.entry(group.clone()).or_default().entry(counter),
            None => counters.entry(counter),
        };
        slot.and_modify(|earlier: &mut WrongCount| {
            let is_earlier_worse = earlier.worst.abs_diff(count.should_be) > count.worst.abs_diff(count.should_be);
            let worst = if is_earlier_worse { earlier.worst } else { count.worst };
            *earlier = WrongCount { worst, ..count };
        })
        .or_insert(count);
    }
    LastCounts { counters, groups }
}

impl Fault {
    /// Returns `None` if there are no findings.
    fn new(key: JobKey, findings: Vec<Finding>, state: &dyn FinalJobs) -> Option<Self> {
        let first = findings.first()?;
        let wrong_now = findings.iter().any(|finding| finding.until == Some(Until::Never));
        let ended = last_to_end(&findings).and_then(|finding| finding.ended.as_ref());
        let LastCounts { counters, groups } = last_counts(&key, &findings, wrong_now, state);
        Some(Fault {
            namespace: key.namespace.clone(),
            parent: key.id.clone(),
            wrong_now,
            since: (&first.at).into(),
            until: if wrong_now { None } else { ended.cloned() },
            counters,
            groups,
            causes: causes(&findings),
            leader_change: first.leader_change.as_ref().map(DatedEntry::from),
            remedy: None,
            known: false,
            findings,
        })
    }

    /// Adds a cause from other evidence. If the fault already has a cause with that mechanism, their entries are
    /// merged.
    pub fn add_cause(&mut self, cause: FaultCause) {
        match self.causes.iter_mut().find(|existing| existing.first.mechanism() == cause.first.mechanism()) {
            Some(existing) => {
                existing.entries.extend(cause.entries);
                existing.times = existing.entries.len();
            }
            None => self.causes.push(cause),
        }
    }

    /// Returns true if nobody needs to act, because Dead only lacks the children that had ended before the job was
    /// removed and registered again. If the fault is still open, what has healed does not count.
    #[doc(hidden)]
    pub fn is_harmless(&self) -> bool {
        let is_current = |finding: &&Finding| !self.wrong_now || finding.until == Some(Until::Never);
        !self.findings.is_empty() && self.findings.iter().filter(is_current).all(Finding::is_harmless)
    }

    /// Returns the reconcile or the restore that replaced the wrong counts, if nothing shows that the new ones are
    /// right. Such a fault is not known to be wrong now, and is not known to have healed either.
    #[doc(hidden)]
    pub fn unknown_from(&self) -> Option<Index> {
        let last = last_to_end(&self.findings)?;
        if self.wrong_now || !last.has_unknown_result() { None } else { last.end() }
    }

    /// Returns the words for a fault that is not known to be wrong now.
    #[doc(hidden)]
    pub fn ending(&self) -> &'static str {
        if self.unknown_from().is_some() { "may have healed" } else { "healed" }
    }

    /// Returns true if `should_be` of this counter is only a lower bound.
    pub(crate) fn has_only_bound(&self, group: Option<&str>, counter: &str) -> bool {
        let of_counter = self
            .findings
            .iter()
            .filter(|finding| finding.counter == Some(counter) && finding.group.as_deref() == group);
        let mut counted = of_counter.filter(|finding| finding.count.is_some()).peekable();
        counter == Counter::Dead.name()
            || (counted.peek().is_some() && counted.all(|finding| finding.kind == FindingKind::Negative))
    }

    /// Returns true if the findings reach back to the entry with which the fault began, and the exact entry of
    /// `finding` is known. A ledger can know an earlier part of a fault than its findings show.
    pub(crate) fn has_seen_all_before(&self, finding: &Finding) -> bool {
        self.findings.first().is_some_and(|first| first.at.index == self.since.at.index)
            && !self.since.at.is_state()
            && !finding.at.is_state()
    }

    /// Returns the entries that play a part in the fault. A ledger can add some that the findings lack.
    pub(crate) fn entries(&self) -> BTreeSet<Index> {
        let dated = self.leader_change.iter().chain([&self.since]).map(|entry| entry.at.index);
        let causes = self.causes.iter().map(|cause| cause.first.at.index);
        self.findings.iter().flat_map(Finding::entries).chain(dated).chain(causes).collect()
    }

    pub fn key(&self) -> JobKey {
        JobKey::new(self.namespace.clone(), self.parent.clone())
    }
}

/// Picks the counter that a finding is about from the two parts of a summary.
pub(super) fn counter_value(
    finding: &Finding,
    children: Option<Children>,
    groups: &[(Arc<str>, GroupSummary)],
) -> Option<i64> {
    let counter = finding.counter?;
    let Some(group) = &finding.group else {
        return ChildCounts::from(children?)[finding.children_counter()?].exact();
    };
    let (_, group) = groups.iter().find(|(name, _)| name == group)?;
    named_counts(group).into_iter().find(|(name, _)| *name == counter).map(|(_, count)| count)
}

/// Returns the static name of a counter, as findings and faults store it, or `None` if no counter has this name.
pub(crate) fn counter_named(name: &str) -> Option<&'static str> {
    let of_groups = named_counts(&GroupSummary::default()).map(|(name, _)| name);
    Counter::ALL.iter().map(|counter| counter.name()).chain(of_groups).find(|counter| *counter == name)
}

/// The entries that have broken a count through one mechanism.
struct GuiltyEntries<'f> {
    earliest: &'f Cause,
    entries: BTreeSet<Index>,
}

/// Returns true if the cause only says that the count was already wrong in a snapshot, and not in a restored one.
fn is_inherited(cause: &Cause) -> bool {
    cause.rule == Rule::Base && !restore::is_at(&cause.at)
}

/// Groups the causes of a fault's findings by mechanism. An inherited cause comes first, and the others follow by
/// index.
pub(super) fn causes(findings: &[Finding]) -> Vec<FaultCause> {
    let Some(since) = findings.first().map(|finding| finding.at.index) else { return Vec::new() };
    // A snapshot in the middle of a fault only shows again what was wrong before, so it is not a further cause.
    let is_new = |cause: &Cause, seen_at: Index| !is_inherited(cause) || cause.at.index.min(seen_at) <= since;
    let mut by_mechanism: BTreeMap<Mechanism, GuiltyEntries<'_>> = BTreeMap::new();
    for finding in findings {
        let first = finding.cause.iter().filter(|cause| is_new(cause, finding.at.index));
        let first = first.map(|cause| (cause, vec![cause.at.index]));
        let later = finding.worsened.iter().filter(|(cause, _)| is_new(cause, cause.at.index));
        let later = later.map(|(cause, indexes)| (cause, indexes.clone()));
        for (cause, indexes) in first.chain(later) {
            let guilty = by_mechanism
                .entry(cause.mechanism())
                .or_insert_with(|| GuiltyEntries { earliest: cause, entries: BTreeSet::new() });
            if cause.at.index < guilty.earliest.at.index {
                guilty.earliest = cause;
            }
            guilty.entries.extend(indexes);
        }
    }
    let mut groups: Vec<_> = by_mechanism.into_values().collect();
    groups.sort_by_key(|guilty| (!is_inherited(guilty.earliest), guilty.earliest.at.index));
    let mut causes = Vec::new();
    for GuiltyEntries { earliest, entries } in groups {
        let mut first = earliest.clone();
        let explanation = std::mem::take(&mut first.detail);
        causes.push(FaultCause { time: first.at.time, first, times: entries.len(), entries, explanation });
    }
    causes
}
