//! Each attempt that `doctor` predicts takes place, unless something happens afterwards that prevents it.
//!
//! This needs no labels, so `RAFTSCOPE_RECORDINGS=DIR` can try it on any recordings.

use std::collections::BTreeMap;
use std::path::Path;

use jiff::{SignedDuration, Timestamp};
use raftscope::doctor::Doctor;
use raftscope::entry::message::Message;
use raftscope::fsm::id::Id;
use raftscope::fsm::state::State;
use raftscope::replay::{Purpose, Rebased, Replayed, Subscriber};
use raftscope::rows::LogBodies;
use raftscope::types::{Index, JobKey, Term};

use crate::laws::support::selection::sampled_logs;
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::support::recordings::open;

const KEPT: Rule = Rule { text: "a predicted attempt takes place", minimum: 1 };

const SAMPLE: [&str; 2] = ["incidents/docker-deploys", "repairs"];

/// The doctor is asked once in so many entries.
const STEP: u64 = 10;
/// The scheduler handles attempts together if they are due within a few seconds of each other.
const EARLY: SignedDuration = SignedDuration::from_secs(5);
/// A client reports an attempt once the task has started or failed again.
const LATE: SignedDuration = SignedDuration::from_secs(15);

struct Prediction {
    made_at: Index,
    allocs: Vec<Id>,
    evals: Vec<Id>,
}

impl Prediction {
    /// Returns true if the entry replaces an allocation, finds no room for that, or has news of a waiting task.
    fn is_attempted_in(&self, job: &JobKey, entry: &Replayed<'_>) -> bool {
        let mut evals = entry.net.evals.iter().filter_map(|row| row.after);
        evals.any(|eval| eval.job == *job && eval.status == "blocked")
            || entry.net.allocs.iter().any(|row| match (row.before, row.after) {
                (None, Some(new)) => new.job_key == *job,
                (Some(old), Some(new)) => {
                    self.allocs.contains(&new.id) && !old.is_terminal() && old.task_states != new.task_states
                }
                _ => false,
            })
    }

    /// Returns true while a busy scheduler has yet to process the evaluation that makes the attempt.
    fn is_queued(&self, state: &State) -> bool {
        self.evals.iter().filter_map(|id| state.eval(id)).any(|eval| eval.status == "pending")
    }

    /// Returns true for a person's act on the job, and for the loss of a node. A deadline could have been foreseen.
    fn is_prevented_by(&self, job: &JobKey, entry: &Replayed<'_>) -> bool {
        let mut deployments = entry.net.deployments.iter().filter_map(|row| row.after).filter(|one| one.job == *job);
        let mut allocs = self.allocs.iter().filter_map(|id| entry.state.alloc(id));
        let is_rollback = matches!(entry.message, Some(Ok(Message::DeploymentStatusUpdate(_))));
        let is_changed = entry.state.job(job).is_none_or(|row| row.job_modify_index == entry.record.index);
        (is_changed && !is_rollback)
            || matches!(entry.message, Some(Ok(Message::SchedulerConfig(_))))
            || deployments.any(|one| one.status == "paused" || one.description.starts_with("Deployment marked"))
            || allocs.any(|alloc| {
                alloc.transition.migrate == Some(true)
                    || alloc.transition.force_reschedule == Some(true)
                    || !alloc.preempted_by.is_empty()
                    || entry.state.node(&alloc.node_id).is_none_or(|node| node.status != "ready")
            })
    }
}

struct Judge<'j> {
    path: &'j Path,
    doctor: Doctor<'j>,
    open: BTreeMap<(JobKey, Timestamp), Prediction>,
    tally: &'j mut Tally,
}

impl Subscriber for Judge<'_> {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.doctor.base(state, index, term);
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.doctor.rebase(rebased);
        self.open.clear();
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.doctor.entry(entry);
        let Some(now) = self.doctor.now().time else { return };
        self.open.retain(|(job, due), prediction| {
            let is_overdue = now > *due + LATE && !prediction.is_queued(entry.state);
            if is_overdue || (now >= *due - EARLY && prediction.is_attempted_in(job, &entry)) {
                self.tally.check(KEPT, !is_overdue, || {
                    format!("{}: {job} at {due}, predicted at entry {}", self.path.display(), prediction.made_at)
                });
                return false;
            }
            !prediction.is_prevented_by(job, &entry)
        });
        if !entry.record.index.0.is_multiple_of(STEP) {
            return;
        }
        self.doctor.forget_resolved();
        for problem in self.doctor.problems(entry.state) {
            let Some(due) = problem.next_attempt.filter(|due| now < *due - EARLY) else { continue };
            assert!(!problem.hints.iter().any(|hint| hint.contains("not try again")), "{}", problem.text);
            let id = problem.evidence.jobs.first().unwrap_or(&problem.object);
            let job = JobKey::new(problem.namespace.as_deref().unwrap(), &**id);
            let allocs: Vec<_> = problem.evidence.allocations.iter().map(|id| Id::new(id)).collect();
            let evals = allocs.iter().filter_map(|id| Some(entry.state.alloc(id)?.followup_eval.clone())).collect();
            self.open.entry((job, due)).or_insert(Prediction { made_at: entry.record.index, allocs, evals });
        }
    }
}

fn check(path: &Path, tally: &mut Tally) {
    let Some(mut replay) = open(path, Purpose::History) else { return };
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let doctor = Doctor::new(&replay, &bodies);
    replay.run(&mut [&mut Judge { path, doctor, open: BTreeMap::new(), tally }]).unwrap();
}

#[test]
#[ignore = "slow"]
fn each_predicted_attempt_takes_place() {
    try_law(&[KEPT], &sampled_logs(&SAMPLE), |path, tally| check(path, tally));
}
