//! Parents' counters below zero, and counters that differ from the children there are.
//!
//! A counter's offset is the stored count minus our own. Each entry that moves an offset is a cause. A counter can only be
//! negative while its offset is, so the entry that took the offset below zero made the negative count inevitable, however
//! much later it shows.

use std::collections::HashMap;
use std::sync::Arc;

use foldhash::fast::RandomState;

use super::cause::{self, Contribution, Suspect};
use super::finding::{Cause, Counter, Finding, FindingKind};
use super::removal::ParentRemoval;
use super::{Detector, FindingList, Lasting, clues};
use crate::fsm::row::{Job, Summary};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::replay::clock::EntryRef;
use crate::types::JobKey;

/// `[pending, running, dead]`.
type Counts = [i64; 3];

#[derive(Default)]
pub(super) struct ChildrenDetector {
    parents: HashMap<JobKey, Parent, RandomState>,
    lasting: Lasting<(JobKey, Counter, FindingKind)>,
}

/// A parent after the last entry that concerned it.
#[derive(Default)]
struct Parent {
    /// `None` without a summary or without children in it.
    stored: Option<Counts>,
    recount: Counts,
    removal: Option<ParentRemoval>,
    offsets: Counts,
    /// What took each offset below zero, while it is there.
    below_zero: [Option<Arc<Cause>>; 3],
}

/// The position of a status in [`Counts`].
pub(super) fn slot(status: &str) -> Option<usize> {
    ["pending", "running", "dead"].iter().position(|known| *known == status)
}

pub(super) fn is_child_of(job: &Job, parent: &JobKey) -> bool {
    job.parent_id == parent.id && job.key.namespace == parent.namespace
}

impl Detector for ChildrenDetector {
    fn base(&mut self, state: &State, at: &EntryRef, findings: &mut FindingList) {
        for job in state.jobs() {
            if let (Some(parent), Some(slot)) = (job.parent(), slot(job.status.as_str())) {
                self.parents.entry(parent).or_default().recount[slot] += 1;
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
            self.judge(&key, [0, 1, 2].map(|_| Some(cause.clone())), at, findings);
        }
    }

    fn entry(&mut self, entry: &Replayed<'_>, at: &EntryRef, findings: &mut FindingList) {
        for (key, moved) in concerned(entry) {
            self.update(&key, moved, entry, at, findings);
        }
    }
}

/// The parents whose stored or counted children the entry changed, in order, each with the change of our own count.
fn concerned(entry: &Replayed<'_>) -> Vec<(JobKey, Counts)> {
    fn children(summary: Option<&Arc<Summary>>) -> Option<Counts> {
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
    fn update(&mut self, key: &JobKey, moved: Counts, entry: &Replayed<'_>, at: &EntryRef, findings: &mut FindingList) {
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
        let mut causes = explain(key, parent, before, entry, at);
        // Only the entry at hand can still be asked for its sender.
        for cause in causes.iter_mut().flatten().filter(|cause| cause.at == *at) {
            findings.senders.of(entry).flatten().into_iter().for_each(|owner| cause.sent_by(owner));
        }
        self.judge(key, causes.map(|cause| cause.map(Arc::new)), at, findings);
        let Some(parent) = self.parents.get_mut(key) else { return };
        if parent.stored.is_some() || parent.recount == [0; 3] {
            parent.removal = None;
        }
        if parent.stored.unwrap_or_default() == [0; 3] && parent.recount == [0; 3] {
            self.parents.remove(key);
        }
    }

    /// Opens, updates and closes the findings of one parent. `causes` are those of offsets that moved.
    fn judge(&mut self, key: &JobKey, causes: [Option<Arc<Cause>>; 3], at: &EntryRef, findings: &mut FindingList) {
        let Some(parent) = self.parents.get_mut(key) else { return };
        let offsets = parent.new_offsets();
        for ((i, counter), cause) in Counter::ALL.iter().enumerate().zip(causes) {
            let (stored, recount, offset) = (parent.stored.map_or(0, |s| s[i]), parent.recount[i], offsets[i]);
            if offset >= 0 {
                parent.below_zero[i] = None;
            } else if parent.offsets[i] >= 0 {
                parent.below_zero[i].clone_from(&cause);
            }
            let finding = |kind, cause: &Option<Arc<Cause>>| Finding {
                cause: Some(cause.as_deref().cloned().unwrap_or_else(|| cause::unexplained(at))),
                ..Finding::of_count(kind, at, counter.name(), stored, recount).about_parent(key)
            };
            // Dead is cumulative: more than counted is normal (docs/nomad/fsm.md 2.7).
            let drifts = if *counter == Counter::Dead { offset < 0 } else { offset != 0 };
            let lasting = || (key.clone(), *counter, FindingKind::Drift);
            let drift = || finding(FindingKind::Drift, &cause);
            if let Some(finding) = self.lasting.update(lasting, drifts, at, findings, drift) {
                finding.recounted(stored, recount, drifts);
                if let Some(cause) = cause.as_deref().filter(|_| drifts && offset.abs() > parent.offsets[i].abs()) {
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
    fn new_offsets(&self) -> Counts {
        self.stored.map_or([0; 3], |stored| [0, 1, 2].map(|i| stored[i] - self.recount[i]))
    }
}

/// For each offset that the entry moved, the part of the entry that moved it that way. `before` is our own count before
/// the entry.
fn explain(key: &JobKey, parent: &Parent, before: Counts, entry: &Replayed<'_>, at: &EntryRef) -> [Option<Cause>; 3] {
    let now = parent.new_offsets();
    let moved = [0, 1, 2].map(|i| now[i] - parent.offsets[i]);
    // More dead than there are is normal: purged children stay counted.
    if parent.stored.is_none() || (moved[0] == 0 && moved[1] == 0 && (moved[2] >= 0 || now[2] >= 0)) {
        return [None, None, None];
    }
    let contributions = Suspect { parent: key, entry, at }.contributions(parent.removal.as_ref(), before, now);
    [0, 1, 2].map(|i| {
        let fits = |c: &&Contribution| c.delta[i].signum() == moved[i].signum();
        let cause = || contributions.iter().find(fits).map_or_else(|| cause::unexplained(at), |c| c.cause.clone());
        (moved[i] != 0).then(cause)
    })
}
