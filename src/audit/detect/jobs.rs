//! Odd jobs: parents that are dead without having been stopped, summaries that lack what their job needs, children without a
//! parent, and what waits for an evaluation or a job that never comes.

use std::collections::{HashMap, VecDeque};

use foldhash::fast::RandomState;

use super::Detector;
use super::open::Lasting;
use crate::audit::finding::{Finding, FindingKind};
use crate::audit::list::FindingList;
use crate::fsm::id::Id;
use crate::fsm::row::{Job, Summary};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::replay::clock::EntryRef;
use crate::types::{Index, JobKey};

/// In entries. Less waiting is normal.
pub(crate) const PATIENCE: u64 = 200;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Waiting {
    Job(JobKey),
    Eval(Id),
}

#[derive(Default)]
pub(crate) struct JobDetector {
    lasting: Lasting<(JobKey, FindingKind)>,
    since: HashMap<Waiting, Index, RandomState>,
    /// In order of index. Some no longer wait.
    queue: VecDeque<(Waiting, EntryRef)>,
    overdue: Lasting<Waiting>,
}

impl JobDetector {
    /// A job together with its summary.
    fn judge(&mut self, key: &JobKey, state: &State, at: &EntryRef, findings: &mut FindingList) {
        let job = state.job(key);
        let summary = state.summary(key);
        let parent = job.filter(|job| job.status != "dead").and_then(|job| job.parent());
        let lost = parent.filter(|parent| state.job(parent).is_none());
        let orphaned = "the parent job no longer exists, so this child is not counted anywhere";
        let ended = job.filter(|job| job.is_parent() && !job.stop && job.status == "dead");
        let running = "a parent that is not stopped is running under every rule book, but this one is dead";
        let faults = [
            (FindingKind::StatusMismatch, ended.map(|_| running.into())),
            (FindingKind::SummaryShape, job.zip(summary).and_then(|(job, summary)| shape_fault(job, summary))),
            (FindingKind::Orphan, lost.as_ref().map(|_| orphaned.into())),
        ];
        for (kind, detail) in faults {
            let key_and_kind = || (key.clone(), kind);
            self.lasting.update(key_and_kind, detail.is_some(), at, findings, || {
                let finding = Finding { detail, ..Finding::new(kind, at.clone()) };
                match &lost {
                    Some(lost) if kind == FindingKind::Orphan => {
                        Finding { parent: Some(lost.id.clone()), ..finding.about_job(key) }
                    }
                    _ if job.is_some_and(|job| job.is_parent()) => finding.about_parent(key),
                    _ => finding.about_job(key),
                }
            });
        }
    }

    fn judge_wait(&mut self, key: &JobKey, state: &State, at: &EntryRef, findings: &mut FindingList) {
        let waits = state.job(key).is_some_and(|job| job.status == "pending") && state.evals_of(key).next().is_none();
        self.note(|| Waiting::Job(key.clone()), waits, at, findings);
    }

    fn judge_eval(&mut self, id: &Id, state: &State, at: &EntryRef, findings: &mut FindingList) {
        let waits = state.eval(id).is_some_and(|eval| {
            eval.status == "pending" && eval.triggered_by != "job-deregister" && state.job(&eval.job).is_none()
        });
        self.note(|| Waiting::Eval(id.clone()), waits, at, findings);
    }

    fn note(&mut self, what: impl Fn() -> Waiting, waits: bool, at: &EntryRef, findings: &mut FindingList) {
        if waits {
            self.since.entry(what()).or_insert_with(|| {
                self.queue.push_back((what(), at.clone()));
                at.index
            });
        } else if !self.since.is_empty() && self.since.remove(&what()).is_some() {
            self.overdue.update(what, false, at, findings, Finding::default);
        }
    }

    fn report_overdue(&mut self, now: Index, state: &State, findings: &mut FindingList) {
        let count = self.queue.iter().take_while(|(_, at)| at.index.0.saturating_add(PATIENCE) <= now.0).count();
        let mut due: Vec<_> = self.queue.drain(..count).collect();
        // The state lists its rows in no order, so those that began to wait at one entry were queued in any order.
        due.sort_by(|(a, a_since), (b, b_since)| (a_since.index, a).cmp(&(b_since.index, b)));
        for (what, at) in due {
            if self.since.get(&what) != Some(&at.index) {
                continue;
            }
            let (job, detail) = match &what {
                Waiting::Job(key) => {
                    (key.clone(), format!("the job is pending and has had no evaluation for {PATIENCE} entries"))
                }
                Waiting::Eval(id) => {
                    let Some(eval) = state.eval(id) else { continue };
                    let detail =
                        format!("evaluation {id} is pending, and its job has been gone for {PATIENCE} entries");
                    (eval.job.clone(), detail)
                }
            };
            let finding = Finding { detail: Some(detail), ..Finding::new(FindingKind::Orphan, at.clone()) };
            self.overdue.update(|| what, true, &at, findings, || finding.about_job(&job));
        }
    }
}

/// A reconcile leaves other jobs without children and parents without groups, which is normal.
fn shape_fault(job: &Job, summary: &Summary) -> Option<String> {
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
            // A parent or a job came or went.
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
