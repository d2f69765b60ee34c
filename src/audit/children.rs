//! Parents' counters below zero, and counters that differ from the children there are.
//!
//! A counter's offset is the stored count minus our own. Each entry that moves an offset is a cause. A counter can only be
//! negative while its offset is, so the entry that took the offset below zero made the negative count inevitable, however
//! much later it shows.

use std::collections::HashMap;
use std::sync::Arc;

use foldhash::fast::RandomState;

use super::cause::{self, Contribution, Suspect};
use super::finding::{Cause, Counter, Finding, FindingKind, Severity};
use super::removal::ParentRemoval;
use super::{Detector, FindingList, Lasting, clues, negative, removal};
use crate::fsm::row::{Job, Summary};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::replay::clock::EntryRef;
use crate::types::JobKey;

/// `[pending, running, dead]`.
pub(super) type ChildTally = [i64; 3];

#[derive(Default)]
pub(super) struct ChildrenDetector {
    parents: HashMap<JobKey, Parent, RandomState>,
    lasting: Lasting<(JobKey, Counter, FindingKind)>,
}

/// A parent after the last entry that concerned it.
#[derive(Default)]
struct Parent {
    /// `None` without a summary or without children in it.
    stored: Option<ChildTally>,
    recount: ChildTally,
    removal: Option<ParentRemoval>,
    offsets: ChildTally,
    /// The number of dead children that are older than the summary, which need never have counted them.
    older_dead: i64,
    /// What took each offset below zero, while it is there.
    below_zero: [Option<Arc<Cause>>; 3],
}

/// The position of a status in [`ChildTally`].
pub(super) fn slot(status: &str) -> Option<usize> {
    Counter::ALL.iter().position(|counter| counter.status() == status)
}

pub(super) fn is_child_of(job: &Job, parent: &JobKey) -> bool {
    job.parent_id == parent.id && job.key.namespace == parent.namespace
}

impl Detector for ChildrenDetector {
    fn base(&mut self, state: &State, at: &EntryRef, findings: &mut FindingList) {
        for job in state.jobs() {
            if let (Some(parent), Some(slot)) = (job.parent(), slot(job.status.as_str())) {
                let is_older = state.job(&parent).is_some_and(|parent| job.indexes.create < parent.indexes.create);
                let parent = self.parents.entry(parent).or_default();
                parent.recount[slot] += 1;
                parent.older_dead += i64::from(is_older && job.status == "dead");
            }
        }
        for (key, summary) in state.summaries() {
            if let Some(children) = summary.children.map(|children| children.as_array()) {
                self.parents.entry(key.clone()).or_default().stored = Some(children);
            }
        }
        let was_right = findings.has_mismatch(at);
        let keys: Vec<JobKey> = self.parents.keys().cloned().collect();
        for key in keys {
            let Some(parent) = self.parents.get_mut(&key) else { continue };
            if state.job(&key).is_none() && parent.recount != [0; 3] {
                parent.removal = Some(ParentRemoval::BeforeSnapshot(at.clone()));
            }
            let mut cause = cause::base(at, was_right, state);
            if !was_right {
                for clue in clues::of_parent(&key, parent.new_offsets(), state) {
                    cause.detail += &format!(" {clue}");
                }
            }
            let cause = Arc::new(cause);
            self.judge(&key, [0, 1, 2].map(|_| Some(cause.clone())), at, findings, |_, _| None);
        }
    }

    fn entry(&mut self, entry: &Replayed<'_>, at: &EntryRef, findings: &mut FindingList) {
        for (key, moved) in concerned(entry) {
            self.update(&key, moved, entry, at, findings);
        }
    }
}

/// The parents whose stored or counted children the entry changed, in order, each with the change of our own count.
fn concerned(entry: &Replayed<'_>) -> Vec<(JobKey, ChildTally)> {
    fn children(summary: Option<&Arc<Summary>>) -> Option<ChildTally> {
        summary?.children.map(|children| children.as_array())
    }
    fn counted(job: Option<&Arc<Job>>) -> Option<(&str, &str)> {
        job.map(|job| (&*job.parent_id, job.status.as_str()))
    }
    let mut moves = Vec::new();
    for row in entry.net.summaries.iter().filter(|row| children(row.before) != children(row.after)) {
        moves.push((row.key.clone(), [0; 3]));
    }
    for row in entry.net.jobs.iter().filter(|row| counted(row.before) != counted(row.after)) {
        for (job, step) in [(row.before, -1), (row.after, 1)] {
            let Some((job, parent)) = job.and_then(|job| Some((job, job.parent()?))) else { continue };
            let at = slot(job.status.as_str());
            moves.push((parent, [0, 1, 2].map(|i| if at == Some(i) { step } else { 0 })));
        }
    }
    moves.sort_by(|(a, _), (b, _)| a.cmp(b));
    moves.dedup_by(|(next, more), (key, counts)| {
        let same = next == key;
        (0..3).filter(|_| same).for_each(|i| counts[i] += more[i]);
        same
    });
    moves
}

impl ChildrenDetector {
    fn update(
        &mut self,
        key: &JobKey,
        moved: ChildTally,
        entry: &Replayed<'_>,
        at: &EntryRef,
        findings: &mut FindingList,
    ) {
        let parent = self.parents.entry(key.clone()).or_default();
        let before = parent.recount;
        parent.recount = [0, 1, 2].map(|i| before[i] + moved[i]);
        parent.stored = entry.state.summary(key).and_then(|s| s.children).map(|c| c.as_array());
        if let Some(row) = entry.net.jobs.iter().find(|row| row.key == key) {
            match (row.before, row.after) {
                (Some(job), None) if parent.recount != [0; 3] => {
                    parent.removal = Some(ParentRemoval::of(job, entry, at, &findings.senders));
                }
                (Some(_), Some(_)) => parent.removal = None,
                _ => {}
            }
        }
        let is_recreated = parent.removal.is_some() && parent.stored.is_some();
        let mut registrant = None;
        if is_recreated {
            parent.older_dead = before[2];
            registrant = findings.senders.of(entry).flatten();
        }
        let registration = is_recreated.then(|| removal::registration_clause(at.index, registrant));
        let mut causes = explain(&Suspect { parent: key, entry, at, registrant }, parent, before);
        // Only the entry at hand can still be asked for its sender.
        for cause in causes.iter_mut().flatten().filter(|cause| cause.at == *at) {
            findings.senders.of(entry).flatten().into_iter().for_each(|owner| cause.sent_by(owner));
        }
        let detail = |counter, finding: &Finding| match finding.kind {
            FindingKind::Negative => negative::clause(key, counter, finding.value?, entry),
            _ => registration.clone(),
        };
        self.judge(key, causes.map(|cause| cause.map(Arc::new)), at, findings, detail);
        let Some(parent) = self.parents.get_mut(key) else { return };
        if parent.stored.is_some() || parent.recount == [0; 3] {
            parent.removal = None;
        }
        if parent.stored.unwrap_or_default() == [0; 3] && parent.recount == [0; 3] {
            self.parents.remove(key);
        }
    }

    /// Opens, updates and closes the findings of one parent. `causes` are those of offsets that moved, and `detail`
    /// says what the entry did to open a finding.
    fn judge(
        &mut self,
        key: &JobKey,
        causes: [Option<Arc<Cause>>; 3],
        at: &EntryRef,
        findings: &mut FindingList,
        detail: impl Fn(Counter, &Finding) -> Option<String>,
    ) {
        let Some(parent) = self.parents.get_mut(key) else { return };
        let offsets = parent.new_offsets();
        let severity = severity(parent.stored.unwrap_or_default(), offsets, parent.older_dead);
        for ((i, counter), cause) in Counter::ALL.iter().enumerate().zip(causes) {
            let (stored, recount, offset) = (parent.stored.map_or(0, |s| s[i]), parent.recount[i], offsets[i]);
            if offset >= 0 {
                parent.below_zero[i] = None;
            } else if parent.offsets[i] >= 0 {
                parent.below_zero[i].clone_from(&cause);
            }
            let finding = |kind, cause: &Option<Arc<Cause>>| {
                let cause = Some(cause.as_deref().cloned().unwrap_or_else(|| cause::unexplained(at)));
                let finding = Finding::of_count(kind, at, counter.name(), stored, recount).about_parent(key);
                Finding { cause, severity, detail: detail(*counter, &finding), ..finding }
            };
            // Dead is cumulative: more than counted is normal (docs/nomad/fsm.md 2.7).
            let drifts = if *counter == Counter::Dead { offset < 0 } else { offset != 0 };
            let lasting = || (key.clone(), *counter, FindingKind::Drift);
            let drift = || finding(FindingKind::Drift, &cause);
            if let Some(finding) = self.lasting.update(lasting, drifts, at, findings, drift) {
                finding.recounted(stored, recount, drifts);
                if drifts {
                    finding.severity = severity;
                }
                if drifts
                    && offset.unsigned_abs() > parent.offsets[i].unsigned_abs()
                    && let Some(cause) = &cause
                {
                    finding.worsen(cause, at.index);
                }
            }
            let lasting = || (key.clone(), *counter, FindingKind::Negative);
            let negative = || finding(FindingKind::Negative, &parent.below_zero[i]);
            if let Some(finding) = self.lasting.update(lasting, stored < 0, at, findings, negative) {
                finding.recounted(stored, recount, stored < 0);
            }
        }
        parent.offsets = offsets;
    }
}

impl Parent {
    /// Stored minus counted; no offset where nothing is stored.
    fn new_offsets(&self) -> ChildTally {
        self.stored.map_or([0; 3], |stored| [0, 1, 2].map(|i| stored[i].saturating_sub(self.recount[i])))
    }
}

/// Returns a warning if the only error is that Dead lacks children from before the parent's removal. That is harmless,
/// because Nomad subtracts nothing when it collects a dead child.
pub(super) fn severity([.., stored_dead]: ChildTally, offsets: ChildTally, older_dead: i64) -> Severity {
    let [pending, running, dead] = offsets;
    let is_harmless = pending == 0 && running == 0 && dead >= -older_dead && stored_dead >= 0;
    if is_harmless { Severity::Warning } else { Severity::Error }
}

/// For each offset that the entry moved, the part of the entry that moved it that way. `before` is our own count before
/// the entry.
fn explain(suspect: &Suspect<'_>, parent: &Parent, before: ChildTally) -> [Option<Cause>; 3] {
    let now = parent.new_offsets();
    let moved = [0, 1, 2].map(|i| now[i].saturating_sub(parent.offsets[i]));
    // More dead than there are is normal: purged children stay counted.
    if parent.stored.is_none() || (moved[0] == 0 && moved[1] == 0 && (moved[2] >= 0 || now[2] >= 0)) {
        return [None, None, None];
    }
    let contributions = suspect.contributions(parent.removal.as_ref(), before, now);
    [0, 1, 2].map(|i| {
        let fits = |c: &&Contribution| c.delta[i].signum() == moved[i].signum();
        let cause =
            || contributions.iter().find(fits).map_or_else(|| cause::unexplained(suspect.at), |c| c.cause.clone());
        (moved[i] != 0).then(cause)
    })
}
