//! Finds jobs in a state that Nomad should not produce:
//!
//! - a parent that is dead, but was not stopped;
//! - a summary that lacks its job's children or one of its groups;
//! - a child without a parent;
//! - a pending job without an evaluation, or a pending evaluation without a job, that waits for too long.

use std::collections::{HashMap, VecDeque};

use foldhash::fast::RandomState;

use super::Detector;
use super::open::OpenFindings;
use crate::audit::finding::{Finding, FindingKind};
use crate::audit::list::FindingList;
use crate::fsm::id::Id;
use crate::fsm::row::{Job, Summary};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::replay::clock::EntryRef;
use crate::types::{Index, JobKey};

/// A job or an evaluation is reported once it has waited for this many entries. A shorter wait is normal.
pub(crate) const MAX_WAIT_ENTRIES: u64 = 200;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Waiting {
    Job(JobKey),
    Eval(Id),
}

#[derive(Default)]
pub(crate) struct JobDetector {
    open: OpenFindings<(JobKey, FindingKind)>,
    /// The entry at which each present wait began.
    waiting_since: HashMap<Waiting, Index, RandomState>,
    /// The waits that have not been reported, in the order in which they began. Some of them have ended since.
    queue: VecDeque<(Waiting, EntryRef)>,
    overdue: OpenFindings<Waiting>,
}

impl JobDetector {
    /// Checks a job's status, its summary and its parent.
    fn judge(&mut self, key: &JobKey, state: &State, at: &EntryRef, findings: &mut FindingList) {
        let job = state.job(key);
        let summary = state.summary(key);
        let parent = job.filter(|job| job.status != "dead").and_then(|job| job.parent());
        let missing_parent = parent.filter(|parent| state.job(parent).is_none());
        let orphan_detail = "the parent job no longer exists, so this child is not counted anywhere";
        let is_dead_parent = job.is_some_and(|job| job.is_parent() && !job.stop && job.status == "dead");
        let dead_detail = "a parent that is not stopped is running under every rule book, but this one is dead";
        // Each kind of finding has a detail if the job has that defect.
        let faults = [
            (FindingKind::StatusMismatch, is_dead_parent.then(|| dead_detail.into())),
            (FindingKind::SummaryShape, job.zip(summary).and_then(|(job, summary)| summary_defect(job, summary))),
            (FindingKind::Orphan, missing_parent.is_some().then(|| orphan_detail.into())),
        ];
        for (kind, detail) in faults {
            let key_and_kind = || (key.clone(), kind);
            self.open.update(key_and_kind, detail.is_some(), at, findings, || {
                let finding = Finding { detail, ..Finding::new(kind, at.clone()) };
                match &missing_parent {
                    Some(missing_parent) if kind == FindingKind::Orphan => {
                        Finding { parent: Some(missing_parent.id.clone()), ..finding.about_job(key) }
                    }
                    _ if job.is_some_and(|job| job.is_parent()) => finding.about_parent(key),
                    _ => finding.about_job(key),
                }
            });
        }
    }

    fn judge_wait(&mut self, key: &JobKey, state: &State, at: &EntryRef, findings: &mut FindingList) {
        let waits = state.job(key).is_some_and(|job| job.status == "pending") && state.evals_of(key).next().is_none();
        self.note_wait(|| Waiting::Job(key.clone()), waits, at, findings);
    }

    fn judge_eval(&mut self, id: &Id, state: &State, at: &EntryRef, findings: &mut FindingList) {
        let waits = state.eval(id).is_some_and(|eval| {
            eval.status == "pending" && eval.triggered_by != "job-deregister" && state.job(&eval.job).is_none()
        });
        self.note_wait(|| Waiting::Eval(id.clone()), waits, at, findings);
    }

    /// Starts or ends a wait. `waiter` is a closure so that a key is only cloned when it is needed.
    fn note_wait(&mut self, waiter: impl Fn() -> Waiting, waits: bool, at: &EntryRef, findings: &mut FindingList) {
        if waits {
            self.waiting_since.entry(waiter()).or_insert_with(|| {
                self.queue.push_back((waiter(), at.clone()));
                at.index
            });
        } else if !self.waiting_since.is_empty() && self.waiting_since.remove(&waiter()).is_some() {
            self.overdue.update(waiter, false, at, findings, Finding::default);
        }
    }

    fn report_overdue(&mut self, now: Index, state: &State, findings: &mut FindingList) {
        let count =
            self.queue.iter().take_while(|(_, at)| at.index.0.saturating_add(MAX_WAIT_ENTRIES) <= now.0).count();
        let mut due: Vec<_> = self.queue.drain(..count).collect();
        // The state lists its rows in no order, so those that began to wait at one entry were queued in any order.
        due.sort_by(|(a, a_since), (b, b_since)| (a_since.index, a).cmp(&(b_since.index, b)));
        for (waiter, at) in due {
            if self.waiting_since.get(&waiter) != Some(&at.index) {
                continue;
            }
            let (job, detail) = match &waiter {
                Waiting::Job(key) => (
                    key.clone(),
                    format!("the job is pending and has had no evaluation for {MAX_WAIT_ENTRIES} entries"),
                ),
                Waiting::Eval(id) => {
                    let Some(eval) = state.eval(id) else { continue };
                    let detail =
                        format!("evaluation {id} is pending, and its job has been gone for {MAX_WAIT_ENTRIES} entries");
                    (eval.job.clone(), detail)
                }
            };
            let finding = Finding { detail: Some(detail), ..Finding::new(FindingKind::Orphan, at.clone()) };
            self.overdue.update(|| waiter, true, &at, findings, || finding.about_job(&job));
        }
    }
}

/// Says what a summary lacks. A reconcile leaves a parent's summary without groups, and any other summary without
/// children, so neither is a defect.
fn summary_defect(job: &Job, summary: &Summary) -> Option<String> {
    if job.is_parent() {
        return summary.children.is_none().then(|| "the parent's summary has no Children".into());
    }
    let missing = job.groups.iter().find(|group| summary.group(&group.name).is_none())?;
    Some(format!("the summary lacks the job's group {:?}, so plans for it are refused", missing.name))
}

impl Detector for JobDetector {
    fn base(&mut self, state: &State, at: &EntryRef, findings: &mut FindingList) {
        for job in state.jobs() {
            self.judge(&job.key, state, at, findings);
            self.judge_wait(&job.key, state, at, findings);
        }
        for eval in state.evals() {
            self.judge_eval(&eval.id, state, at, findings);
        }
    }

    fn entry(&mut self, entry: &Replayed<'_>, at: &EntryRef, findings: &mut FindingList) {
        let state = entry.state;
        for row in &entry.net.summaries {
            self.judge(row.key, state, at, findings);
        }
        for row in &entry.net.jobs {
            self.judge(row.key, state, at, findings);
            self.judge_wait(row.key, state, at, findings);
            // A job that was created or deleted affects its children and its evaluations.
            if row.before.is_none() != row.after.is_none() {
                for child in state.children(row.key) {
                    self.judge(&child.key, state, at, findings);
                }
                for eval in state.evals_of(row.key) {
                    self.judge_eval(&eval.id, state, at, findings);
                }
            }
        }
        for row in &entry.net.evals {
            self.judge_eval(row.key, state, at, findings);
            for eval in [row.before, row.after].into_iter().flatten() {
                self.judge_wait(&eval.job, state, at, findings);
            }
        }
        // An excerpt can lack the evaluation or the job that ended the wait.
        if !findings.is_excerpt {
            self.report_overdue(at.index, state, findings);
        }
    }
}
