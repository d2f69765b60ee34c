//! What each job's evaluations have shown: failed placements, failures of the scheduler, floods and long waits.

use std::collections::VecDeque;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::HealthRecord;
use super::Mark;
use super::jobs::TrackedJob;
use super::stored::StoredValues;
use super::thresholds::FLOOD_WINDOW;
use crate::cluster::acts::short;
use crate::cluster::model::statuses::{EvalStatus, HasStatus};
use crate::entry::body::details::EvalDetails;
use crate::entry::body::eval::EvalBody;
use crate::fsm::id::Id;
use crate::fsm::row::{Eval, Job};
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

/// This many evaluations of one job within [`FLOOD_WINDOW`] are a flood.
const FLOOD_SIZE: usize = 50;

/// Evaluations that the scheduler gave up, without a complete one after them.
#[derive(Debug, Serialize, Deserialize)]
pub struct FailedEvals {
    pub since: Mark,
    pub latest: Id,
    pub count: usize,
}

/// Evaluations that could not place everything, without a successful one between them.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Unplaced {
    pub since: Mark,
    pub last: Mark,
    pub latest: Id,
    /// The blocked evaluation, which outlives the complete ones.
    pub blocked: Id,
    /// A later evaluation reported no failure. It may not have tried, as after a failed deployment.
    pub is_superseded: bool,
    /// The entry of the last failed placement before `since`, if a later evaluation had superseded it.
    pub earlier_failure: Option<Index>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct EvalRate {
    /// When the evaluations of the last [`FLOOD_WINDOW`] were made. At most [`FLOOD_SIZE`] are kept.
    pub recent: VecDeque<Mark>,
    /// The nodes whose changes triggered the latest evaluations, the newest first.
    nodes: VecDeque<Id>,
    pub flood: Option<Flood>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Flood {
    pub since: Mark,
    pub count: usize,
    pub trigger: String,
}

/// An evaluation that keeps a job pending, although the job has stopped or finished. Ledgers store this type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusHold {
    pub evaluation: Id,
    pub trigger: String,
    /// The time for which the evaluation waits. A blocked one has none.
    pub until: Option<Timestamp>,
}

impl StatusHold {
    /// Returns `evaluation 9f6c1f16 (max-disconnect-timeout)`.
    pub fn name(&self) -> String {
        format!("evaluation {} ({})", short(&self.evaluation), self.trigger)
    }
}

impl TrackedJob {
    fn note_failed_placement(&mut self, id: Id, status: EvalStatus, at: Mark) {
        let earlier_failure =
            self.unplaced.take_if(|unplaced| unplaced.is_superseded).map(|earlier| earlier.last.index);
        let unplaced = self.unplaced.get_or_insert(Unplaced { since: at, earlier_failure, ..Unplaced::default() });
        if status == EvalStatus::Blocked {
            unplaced.blocked = id.clone();
        }
        unplaced.last = at;
        unplaced.latest = id;
    }

    fn note_outcome(&mut self, id: Id, status: EvalStatus, has_failed_groups: bool, at: Mark) {
        if status == EvalStatus::Complete {
            self.failed_evals = None;
        }
        match status {
            EvalStatus::Failed => self.note_failure(id, at),
            EvalStatus::Blocked | EvalStatus::Complete if has_failed_groups => {
                self.note_failed_placement(id, status, at);
            }
            EvalStatus::Complete => {
                if let Some(unplaced) = &mut self.unplaced {
                    unplaced.is_superseded = true;
                }
            }
            _ => {}
        }
    }

    fn note_failure(&mut self, id: Id, at: Mark) {
        let failed =
            self.failed_evals.get_or_insert_with(|| Box::new(FailedEvals { since: at, latest: Id::Empty, count: 0 }));
        failed.count += usize::from(failed.latest != id);
        failed.latest = id;
    }

    /// Counts a new evaluation towards a flood.
    pub(super) fn note_new_eval(&mut self, eval: &Eval, at: Mark) {
        // A large rollout or drain makes many evaluations, and so do many nodes that each change once.
        if eval.triggered_by == "deployment-watcher" || eval.triggered_by == "node-drain" {
            return;
        }
        let EvalRate { recent, nodes, flood } = &mut **self.evals.get_or_insert_default();
        if eval.triggered_by == "node-update" {
            let earlier_updates = nodes.iter().filter(|node| **node == eval.node_id).count();
            nodes.push_front(eval.node_id.clone());
            nodes.truncate(FLOOD_SIZE);
            if earlier_updates < 2 {
                return;
            }
        }
        recent.push_back(at);
        while recent.len() > FLOOD_SIZE || recent.front().is_some_and(|old| !at.is_within(FLOOD_WINDOW, *old)) {
            recent.pop_front();
        }
        let earlier_flood = flood.take();
        if recent.len() == FLOOD_SIZE
            && let Some(&since) = recent.front()
        {
            let trigger = eval.triggered_by.to_string();
            *flood = Some(match earlier_flood {
                Some(earlier) => Flood { count: earlier.count + 1, trigger, ..earlier },
                None => Flood { since, count: FLOOD_SIZE, trigger },
            });
        }
    }
}

impl HealthRecord {
    /// Returns the runs of a parent that an evaluation is most likely to keep pending: one that has finished without
    /// being dead, and the launch that keeps others from starting.
    pub fn runs_that_may_be_held(&self, parent: &JobKey) -> impl Iterator<Item = &JobKey> + use<'_> {
        let runs = self.job(parent).runs();
        runs.ended_early.first().into_iter().chain(&runs.live_launch)
    }

    pub(super) fn note_eval_update(&mut self, eval: &EvalBody<'_>) {
        let key = JobKey::canonical(&eval.namespace, &eval.job_id);
        let now = self.now;
        let is_refusal = eval.failed_groups.0 && matches!(eval.status(), EvalStatus::Blocked | EvalStatus::Complete);
        if self.jobs.contains_key(&key) || (is_refusal && self.tracks_job(&key)) {
            self.job_mut(&key).note_outcome(Id::new(&eval.id), eval.status(), eval.failed_groups.0, now);
        }
    }

    /// Reads a job's evaluations in a snapshot, and merges what they show with what the entries before it have shown.
    pub(super) fn load_evals(&mut self, job: &Job, state: &State, stored: &StoredValues<'_>) {
        let mut evals: Vec<_> =
            state.evals_of(&job.key).filter(|eval| eval.indexes.create >= job.indexes.create).collect();
        evals.sort_by_key(|eval| (eval.indexes.modify, &eval.id));
        let mut in_snapshot = TrackedJob::default();
        for eval in evals
            .iter()
            .filter(|eval| matches!(eval.status(), EvalStatus::Blocked | EvalStatus::Complete | EvalStatus::Failed))
        {
            let value = stored.value(eval.origin);
            let body: EvalBody<'_> = value.read();
            let at = if eval.status() == EvalStatus::Blocked {
                Mark::at(eval.indexes.create, value.read::<EvalDetails<'_>>().create_time)
            } else {
                Mark::at(eval.indexes.modify, body.modify_time)
            };
            in_snapshot.note_outcome(eval.id.clone(), eval.status(), body.failed_groups.0, at);
        }
        // Garbage collection may have removed earlier evaluations, unless the job's first one is still there.
        let is_partial = evals.iter().all(|eval| eval.indexes.create > job.indexes.create);
        let tracked = self.job_mut(&job.key);
        match in_snapshot.failed_evals {
            Some(mut failed) => {
                failed.since.or_earlier = is_partial;
                tracked.failed_evals.get_or_insert(failed);
            }
            None => tracked.failed_evals = None,
        }
        if let Some(mut unplaced) = in_snapshot.unplaced {
            // An evaluation that has failed may have been blocked before.
            let mut failed = evals.iter().filter(|eval| eval.status() == EvalStatus::Failed);
            unplaced.since.or_earlier = is_partial || failed.any(|eval| eval.indexes.create < unplaced.since.index);
            if let Some(in_log) = &tracked.unplaced
                && (job.indexes.create..=unplaced.since.index).contains(&in_log.since.index)
            {
                unplaced.since = in_log.since;
            }
            tracked.unplaced = Some(unplaced);
        }
        if evals.len() >= FLOOD_SIZE && job.parent_id.is_empty() {
            evals.sort_by_key(|eval| eval.indexes.create);
            for eval in evals {
                let at = Mark::at(eval.indexes.create, stored.value(eval.origin).read::<EvalDetails<'_>>().create_time);
                self.job_mut(&job.key).note_new_eval(eval, at);
            }
        }
    }
}
