//! Faults: what people see of the findings about counts.

pub(super) mod first_negatives;
pub(super) mod kept;
#[doc(hidden)]
pub mod negative;
pub(crate) mod origin;
pub(crate) mod rewind;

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
    /// Any other job, if only its task groups were counted wrong.
    pub parent: Arc<str>,
    pub wrong_now: bool,
    pub since: DatedEntry,
    pub until: Option<FaultEnd>,
    /// Every children counter that was wrong, unless its last wrong value is unknown.
    pub counters: BTreeMap<&'static str, WrongCount>,
    /// The counters that were wrong in each task group, unless their last wrong values are unknown.
    pub groups: BTreeMap<Arc<str>, BTreeMap<&'static str, WrongCount>>,
    /// One for each mechanism, the oldest first. Empty for wrong group counts that no known bug explains.
    pub causes: Vec<FaultCause>,
    /// The last one before it.
    pub leader_change: Option<DatedEntry>,
    /// Only for what is wrong now.
    pub remedy: Option<Remedy>,
    /// A baseline lists it or, with `--fail-on new`, the ledger knew it before.
    pub known: bool,
    pub findings: Vec<Finding>,
}

/// A counter that was wrong. In a healed fault, `now` and `should_be` are the last values before it healed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrongCount {
    pub now: i64,
    /// For Dead the least that is right: Nomad goes on counting children that were purged. It is also only the
    /// least for a negative counter that could not be recounted.
    pub should_be: i64,
    /// The lowest value if it was too low, else the highest.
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
    /// The first entry without it.
    Entry(DatedEntry),
    /// It ended among lost entries: the last one before them, and the first snapshot after them.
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
    /// The first entry at which it struck. Its `detail` is in `explanation`.
    #[serde(flatten)]
    pub first: Cause,
    #[serde(flatten)]
    pub time: Option<EntryTime>,
    /// The number of entries that did the same.
    pub times: usize,
    pub entries: BTreeSet<Index>,
    pub explanation: String,
}

/// The job whose counts a finding is about; `None` if it is about anything else.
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

/// The last state of a replay that started from nothing, or that a hole has ended. It lacks some parents, and its children
/// counts are not the cluster's.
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

/// The job whose counts a finding is about. Also returns `None` if the finding is still open but nobody can see the
/// counts, because the job is gone or is no longer a parent. A count below zero is a fault even then.
fn counted_job(finding: &Finding, state: &dyn FinalJobs) -> Option<JobKey> {
    let key = job_of(finding)?;
    let is_negative = finding.count.is_some_and(|count| count.now < 0);
    (finding.until != Some(Until::Never) || is_negative || state.shows_counter(&key, finding)).then_some(key)
}

/// Joins findings of one job that overlap or touch. Those that are not about counts are left over. Both are in order of
/// index; `state` is that at the end of the replay.
pub(super) fn join(findings: Vec<Finding>, state: &dyn FinalJobs) -> (Vec<Fault>, Vec<Finding>) {
    let mut periods: Vec<(JobKey, Vec<Finding>)> = Vec::new();
    let mut others = Vec::new();
    // For each job its last range, and the first entry after it; `None` if it lasts.
    let mut last: BTreeMap<JobKey, (usize, Option<Index>)> = BTreeMap::new();
    for finding in findings {
        let Some(key) = counted_job(&finding, state) else {
            others.push(finding);
            continue;
        };
        let end = finding.end();
        match last.get_mut(&key) {
            Some((position, known)) if known.is_none_or(|known| finding.at.index <= known) => {
                *known = known.zip(end).map(|(known, end)| known.max(end));
                if let Some((_, findings)) = periods.get_mut(*position) {
                    findings.push(finding);
                }
            }
            _ => {
                last.insert(key.clone(), (periods.len(), end));
                periods.push((key, vec![finding]));
            }
        }
    }
    (periods.into_iter().filter_map(|(key, findings)| Fault::new(key, findings, state)).collect(), others)
}

/// Returns the finding whose end is that of its fault. Of several that end at the same entry, one with an unknown result
/// keeps the fault from ending there. Otherwise, one exact end makes the fault's end exact.
fn last_to_end(findings: &[Finding]) -> Option<&Finding> {
    let is_exact = |finding: &Finding| matches!(finding.ended, Some(FaultEnd::Entry(_)));
    findings.iter().max_by_key(|finding| (finding.end(), finding.has_unknown_result(), is_exact(finding)))
}

impl Fault {
    /// `None` without findings.
    fn new(key: JobKey, findings: Vec<Finding>, state: &dyn FinalJobs) -> Option<Self> {
        let first = findings.first()?;
        let wrong_now = findings.iter().any(|finding| finding.until == Some(Until::Never));
        let ended = last_to_end(&findings).and_then(|finding| finding.ended.as_ref());
        let mut counters = BTreeMap::new();
        let mut groups = BTreeMap::<_, BTreeMap<_, _>>::new();
        // Of several findings about a counter, the last to end has its value.
        let mut by_end: Vec<&Finding> = findings.iter().collect();
        by_end.sort_by_key(|finding| (finding.end().unwrap_or(Index(u64::MAX)), finding.count.is_some()));
        for finding in by_end {
            let Some(counter) = finding.counter else { continue };
            let has_healed_early = wrong_now && finding.until != Some(Until::Never);
            let is_known = !has_healed_early || state.knows_counter(finding);
            let (Some(mut count), true) = (finding.count, is_known) else {
                counters.remove(counter);
                continue;
            };
            if has_healed_early {
                let stored = state.counter(&key, finding).unwrap_or_default();
                count.now = stored;
                count.should_be = stored;
            }
            let known = match &finding.group {
                Some(group) => groups.entry(group.clone()).or_default().entry(counter),
                None => counters.entry(counter),
            };
            known
                .and_modify(|known: &mut WrongCount| {
                    let worst =
                        [known.worst, count.worst].into_iter().max_by_key(|worst| worst.abs_diff(count.should_be));
                    *known = WrongCount { worst: worst.unwrap_or_default(), ..count };
                })
                .or_insert(count);
        }
        Some(Fault {
            namespace: key.namespace.clone(),
            parent: key.id.clone(),
            wrong_now,
            since: (&first.at).into(),
            until: ended.filter(|_| !wrong_now).cloned(),
            counters,
            groups,
            causes: causes(&findings),
            leader_change: first.leader_change.as_ref().map(DatedEntry::from),
            remedy: None,
            known: false,
            findings,
        })
    }

    /// Adds what is known of a cause from elsewhere.
    pub fn add_cause(&mut self, cause: FaultCause) {
        match self.causes.iter_mut().find(|known| known.first.mechanism() == cause.first.mechanism()) {
            Some(known) => {
                known.entries.extend(cause.entries);
                known.times = known.entries.len();
            }
            None => self.causes.push(cause),
        }
    }

    /// Returns true if nobody needs to act, because Dead only lacks the children that had ended before the job was removed
    /// and registered again. If the fault is still open, what has healed does not count.
    #[doc(hidden)]
    pub fn is_harmless(&self) -> bool {
        let is_current = |finding: &&Finding| !self.wrong_now || finding.until == Some(Until::Never);
        !self.findings.is_empty() && self.findings.iter().filter(is_current).all(Finding::is_harmless)
    }

    /// Returns the reconcile or the restore that replaced the wrong counts, if nothing shows that the new ones are right.
    /// Such a fault is not known to be wrong now, and is not known to have healed either.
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
        let own = self.findings.iter().filter(|f| f.counter == Some(counter) && f.group.as_deref() == group);
        let mut counted = own.filter(|finding| finding.count.is_some()).peekable();
        counter == Counter::Dead.name()
            || (counted.peek().is_some() && counted.all(|finding| finding.kind == FindingKind::Negative))
    }

    /// Returns true if the findings reach back to the entry with which the fault began, and this one has its own entry.
    /// A ledger can know an earlier part of a fault than its findings show.
    pub(crate) fn has_seen_all_before(&self, finding: &Finding) -> bool {
        self.findings.first().is_some_and(|first| first.at.index == self.since.at.index)
            && !self.since.at.is_state()
            && !finding.at.is_state()
    }

    /// The entries that play a part in it. A ledger can add some that its findings lack.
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

/// Returns the name of a counter in the form that findings and faults have.
pub(crate) fn counter_named(name: &str) -> Option<&'static str> {
    let of_groups = named_counts(&GroupSummary::default()).map(|(name, _)| name);
    Counter::ALL.iter().map(|counter| counter.name()).chain(of_groups).find(|known| *known == name)
}

pub(super) fn causes(findings: &[Finding]) -> Vec<FaultCause> {
    let mut by_mechanism: BTreeMap<Mechanism, (&Cause, BTreeSet<Index>)> = BTreeMap::new();
    let since = findings.first().map(|finding| finding.at.index);
    // A snapshot in the middle of the range found wrong what had been wrong before.
    let is_inherited = |cause: &Cause| cause.rule == Rule::Base && !restore::is_at(&cause.at);
    let is_news = |cause: &Cause, seen_at: Index| !is_inherited(cause) || Some(cause.at.index.min(seen_at)) <= since;
    for finding in findings {
        let first = finding.cause.iter().filter(|cause| is_news(cause, finding.at.index));
        let first = first.map(|cause| (cause, vec![cause.at.index]));
        let later = finding.worsened.iter().filter(|(cause, _)| is_news(cause, cause.at.index));
        let later = later.map(|(cause, indexes)| (cause, indexes.clone()));
        for (cause, indexes) in first.chain(later) {
            let known = by_mechanism.entry(cause.mechanism()).or_insert_with(|| (cause, BTreeSet::new()));
            if cause.at.index < known.0.at.index {
                known.0 = cause;
            }
            known.1.extend(indexes);
        }
    }
    let mut causes: Vec<(&Cause, BTreeSet<Index>)> = by_mechanism.into_values().collect();
    causes.sort_by_key(|(cause, _)| (!is_inherited(cause), cause.at.index));
    let shown = |(cause, entries): (&Cause, BTreeSet<Index>)| {
        let mut first = cause.clone();
        let explanation = std::mem::take(&mut first.detail);
        FaultCause { time: first.at.time, first, times: entries.len(), entries, explanation }
    };
    causes.into_iter().map(shown).collect()
}
