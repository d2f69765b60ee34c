//! When the checks run on a target.
//!
//! They run whenever an entry touches it, or a time that a check asked for has come. Examining a job takes as long as
//! it has allocations that do not work. If those are many, changes are collected until they are worth that time.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::cluster::health::{HealthRecord, Mark};
use crate::doctor::cluster::targets::CheckTarget;
use crate::types::JobKey;

/// A job that takes at most this many steps to examine is examined at once. A step is one allocation or one node.
const FEW_STEPS: usize = 100;
/// A larger job waits for one change for each so many steps.
const STEPS_PER_CHANGE: usize = 8;
/// No job waits for longer than this.
const LONGEST_WAIT: SignedDuration = SignedDuration::from_secs(5);

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Schedule {
    /// What to examine again when the log's time has passed this time.
    rechecks: BTreeSet<(Timestamp, CheckTarget)>,
    #[serde(with = "crate::cluster::acts::pairs")]
    postponed: BTreeMap<JobKey, Postponement>,
}

/// The changes of a job that have not been examined.
#[derive(Serialize, Deserialize)]
struct Postponement {
    since: Mark,
    changes: usize,
}

/// What to do after one entry.
#[derive(Default)]
pub(crate) struct Agenda {
    pub due: Vec<CheckTarget>,
    /// These jobs get their counts and their status updated, but no check runs on them now.
    pub postponed: Vec<JobKey>,
}

impl Agenda {
    /// Adds jobs that only need their counts and their status updated. Both lists must be in order, as
    /// [`Schedule::agenda`] returns them.
    pub fn also_count(&mut self, mut jobs: BTreeSet<JobKey>) {
        jobs.retain(|job| {
            self.postponed.binary_search(job).is_err()
                && self.due.binary_search(&CheckTarget::Job(job.clone())).is_err()
        });
        self.postponed.extend(jobs);
    }
}

fn has_come(time: Timestamp, now: Mark) -> bool {
    now.time.is_some_and(|now| time <= now)
}

impl Schedule {
    pub fn recheck(&mut self, time: Timestamp, target: &CheckTarget) {
        self.rechecks.insert((time, target.clone()));
    }

    pub fn recheck_soon(&mut self, target: &CheckTarget, now: Mark) {
        if let Some(time) = now.after(LONGEST_WAIT.unsigned_abs()).time {
            self.recheck(time, target);
        }
    }

    /// Returns the jobs that have changed since they were last examined, and what has become due since the last entry.
    pub fn outstanding(&self, now: Mark) -> BTreeSet<CheckTarget> {
        let due = self.rechecks.iter().take_while(|(time, _)| has_come(*time, now));
        due.map(|(_, target)| target.clone()).chain(self.postponed.keys().cloned().map(CheckTarget::Job)).collect()
    }

    pub fn all_examined(&mut self) {
        self.postponed.clear();
    }

    /// Decides which targets to examine now. `touched` has a job once for each change.
    pub fn agenda(&mut self, mut touched: Vec<CheckTarget>, health: &HealthRecord, now: Mark) -> Agenda {
        while self.rechecks.first().is_some_and(|(time, _)| has_come(*time, now))
            && let Some((_, target)) = self.rechecks.pop_first()
        {
            touched.push(target);
        }
        touched.sort();
        let mut agenda = Agenda::default();
        for changes in touched.chunk_by(|a, b| a == b) {
            match changes.first() {
                Some(CheckTarget::Job(key)) if self.postpones(key, changes.len(), health, now) => {
                    agenda.postponed.push(key.clone());
                }
                target => agenda.due.extend(target.cloned()),
            }
        }
        agenda
    }

    /// Notes the job's new changes, and returns true if its examination can wait.
    fn postpones(&mut self, key: &JobKey, changes: usize, health: &HealthRecord, now: Mark) -> bool {
        let job = health.job(key);
        let mut waiting = self.postponed.remove(key).unwrap_or(Postponement { since: now, changes: 0 });
        let lacking: usize = job.allocs.groups.iter().map(|group| group.lacking.len()).sum();
        let mut steps =
            job.allocs.unsettled.len() + job.allocs.misplaced.len() + job.allocs.restarting_often.len() + lacking;
        if job.unplaced.as_ref().is_some_and(|unplaced| !unplaced.is_superseded)
            && job.allocs.working_on.len() > FEW_STEPS
        {
            steps += health.nodes.len();
        }
        waiting.changes += changes;
        let is_due = steps <= FEW_STEPS
            || waiting.changes * STEPS_PER_CHANGE >= steps
            || job.submitted.index == now.index
            || job.timeline.group_outages_ended_at(now).next().is_some()
            || now.elapsed(waiting.since).is_some_and(|waited| waited >= LONGEST_WAIT);
        if !is_due {
            self.recheck_soon(&CheckTarget::Job(key.clone()), waiting.since);
            self.postponed.insert(key.clone(), waiting);
        }
        !is_due
    }
}
