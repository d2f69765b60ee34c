//! Decides what happens while no batch is under way: the next batch begins, something holds it back, or the restart ends.

use std::collections::BTreeSet;
use std::time::Duration;

use super::stall::{Milestone, Obstacle, Stall};
use super::{Decider, Disturbance, Step, UnsettledSlot};
use crate::drain::NEXT_STOP;
use crate::health::Observation;
use crate::model::{Group, Job, short};
use crate::plan::NextBatch;
use crate::reading::Reading;
use crate::settings::{BatchWait, Period, Scope};
use crate::slot::Slot;
use crate::unreplaced;
use crate::versions::Rollout;

/// How long to watch a job before the first batch. This gives clients time to report restarts that began just before.
const REPORT_LAG: Duration = Duration::from_secs(2);

/// Returns how long a driver has to watch a job before it begins a batch in a group with this floor.
pub fn time_to_watch(floor: usize, group: &Group, reading: &Reading) -> Duration {
    if floor == 0 { Duration::ZERO } else { hidden_delay(group, reading).saturating_add(REPORT_LAG) }
}

fn hidden_delay(group: &Group, reading: &Reading) -> Duration {
    reading.observations_of(&group.name).map(Observation::hidden_delay).max().unwrap_or_default()
}

impl Decider {
    /// Returns why a new restart should not even begin.
    pub fn refusal(&self, reading: &Reading) -> Option<String> {
        let now = &reading.now;
        if self.record.next_group(now).is_none() {
            let is_down = !reading.unreplaced.is_empty() || self.record.owed.iter().any(|slot| slot.is_vacant(now));
            return is_down.then(|| self.nothing_runs(reading));
        }
        if let Rollout::Abandoned(versions) = &reading.rollout {
            return Some(versions.problem());
        }
        // Such a restart begins with an evaluation, which replaces the failed allocations.
        if self.record.settings.scope.evaluates(&now.job) {
            return None;
        }
        now.job.task_groups.iter().find_map(|group| {
            let budget = self.budget(group, reading);
            match budget.next() {
                NextBatch::Restart(_) => None,
                _ => budget.dead_end_without(unreplaced::count_in(&reading.unreplaced, group)),
            }
        })
    }

    /// Says that the groups to restart have no live allocation, and how many they should have.
    pub fn nothing_runs(&self, reading: &Reading) -> String {
        let wanted: usize = self.record.groups(&reading.now).map(|group| self.budget(group, reading).want).sum();
        let is_down = self.record.groups(&reading.now).all(|group| reading.now.live(&group.name).next().is_none());
        if wanted == 0 || !is_down {
            return "no allocation is running".into();
        }
        format!("no allocation is running in the groups to restart (0 of {wanted} run)")
    }

    pub(super) fn between_batches(&mut self, reading: &Reading, unsettled: &[UnsettledSlot]) -> Step {
        let now = &reading.now;
        let group = self.record.next_group(now);
        if group.is_some() && self.record.is_resting(now.time) {
            return match self.record.settings.batch_wait {
                BatchWait::Fixed(wait) => Step::Wait(format!("waiting {wait} between batches")),
                BatchWait::Ask => Step::Confirm,
            };
        }
        if let Some(obstacle) = self.settled.obstacle(reading) {
            return self.wait_for(obstacle, reading);
        }
        let scope = &self.record.settings.scope;
        // This replaces the failed allocations, and proves before any stop that the token can have a node filled again.
        if scope.evaluates(&now.job) && !self.has_evaluated && matches!(reading.rollout, Rollout::Settled) {
            return Step::Evaluate;
        }
        let Some(group) = group else { return self.conclude(reading, unsettled) };
        self.record.batch_ended = None;
        if let Some(obstacle) = self.other_work(group, reading) {
            return self.wait_for(obstacle, reading);
        }
        if let Rollout::Abandoned(versions) = &reading.rollout {
            return Step::Fail(versions.problem());
        }
        let budget = self.budget(group, reading);
        match budget.next() {
            NextBatch::Stop(why) => Step::Fail(why),
            NextBatch::Wait(why) => {
                if let Some(why) = budget.dead_end_without(unreplaced::count_in(&reading.unreplaced, group)) {
                    return Step::Fail(why);
                }
                let obstacle = Obstacle {
                    why: format!("waiting: {why}"),
                    remedy: budget.remedy(),
                    reached: Milestone::AllocationsUp(budget.up()),
                    grace: group.shutdown().saturating_add(reading.longest_lag()),
                };
                self.wait_for(obstacle, reading)
            }
            NextBatch::Restart(_) if now.watched_for < time_to_watch(budget.floor(), group, reading) => {
                watch_first(group, reading)
            }
            NextBatch::Restart(batch) => {
                let allocs = batch.iter().map(|seen| seen.alloc.clone()).collect();
                let slots: Vec<_> = batch.iter().map(|seen| Slot::new(seen, now, self.record.excused())).collect();
                for slot in slots {
                    self.record.add_to_batch(slot);
                }
                self.record.note.clear();
                self.stall = None;
                Step::Disturb(allocs, disturbance(&self.record.settings.scope, &now.job))
            }
        }
    }

    /// A deployment or a drain stops allocations without regard to the restart, so it goes first.
    fn other_work(&mut self, group: &Group, reading: &Reading) -> Option<Obstacle> {
        if let Some(deployment) = &reading.deployment {
            return Some(Obstacle {
                why: format!("waiting for deployment {}, which is {}", short(&deployment.id), deployment.status),
                remedy: "promote, resume or fail it",
                reached: Milestone::Deployment(deployment.modify_index),
                grace: Duration::ZERO,
            });
        }
        if let Rollout::UnderWay { outdated } = reading.rollout {
            return Some(Obstacle {
                why: format!("waiting for Nomad to deploy version {}", reading.now.job.version),
                remedy: "let it finish, or revert the job",
                reached: Milestone::Outdated(outdated),
                grace: Duration::ZERO,
            });
        }
        let wait = self.drains.look(reading, group, &self.record)?;
        Some(Obstacle {
            why: format!("waiting for {}", wait.subject(&group.name)),
            remedy: wait.remedy(),
            reached: Milestone::Migrations(self.drains.migrations()),
            grace: group.shutdown().saturating_add(NEXT_STOP),
        })
    }

    fn wait_for(&mut self, Obstacle { why, remedy, reached, grace }: Obstacle, reading: &Reading) -> Step {
        let time = reading.now.time.instant;
        let waited = self.stall.get_or_insert(Stall::new(time)).time_without_progress(reached, time);
        let settings = &self.record.settings;
        if waited <= grace.saturating_add(settings.healthy_deadline.0 + settings.min_healthy_time.0) {
            return Step::Wait(why);
        }
        Step::Fail(format!("gave up after {} s of {why}; {remedy}", waited.as_secs()))
    }

    /// Decides how a restart ends once no allocation is due.
    fn conclude(&mut self, reading: &Reading, unsettled: &[UnsettledSlot]) -> Step {
        let scope = &self.record.settings.scope;
        if !reading.unreplaced.is_empty()
            && !reading.now.allocs.iter().any(|alloc| alloc.is_live() && scope.covers(alloc))
        {
            return Step::Fail(self.nothing_runs(reading));
        }
        let skipped = self.record.skipped.iter().map(|slot| &slot.alloc);
        let skipped: BTreeSet<String> = skipped.chain(&self.passed_over).cloned().collect();
        if !skipped.is_empty() {
            return Step::FailForSkipped(skipped.into_iter().collect());
        }
        if let Some(hopeless) = unsettled.iter().find(|slot| slot.is_hopeless) {
            return Step::Fail(hopeless.text.clone());
        }
        if let Some(first) = unsettled.first() {
            let obstacle = Obstacle {
                why: format!("waiting: {}", first.text),
                remedy: "repair that, or give the slot up with --cancel",
                reached: Milestone::SlotsOwed(unsettled.len()),
                grace: reading.longest_lag(),
            };
            return self.wait_for(obstacle, reading);
        }
        Step::Complete(self.last_warnings(reading))
    }

    /// Describes what is wrong with slots that the restart does not owe.
    fn last_warnings(&self, reading: &Reading) -> Vec<String> {
        let now = &reading.now;
        let mut warnings: Vec<_> =
            self.record.groups(now).filter_map(|group| self.budget(group, reading).shortfall()).collect();
        for alloc in now.allocs.iter().filter(|alloc| now.is_displaced(alloc) && self.record.is_due(alloc)) {
            warnings.push(format!(
                "{} was replaced while node {} is disconnected; if the node returns, its old tasks may run on",
                alloc.short(),
                alloc.node_name
            ));
        }
        warnings
    }
}

fn disturbance(scope: &Scope, job: &Job) -> Disturbance {
    if scope.evaluates(job) {
        Disturbance::StopAndEvaluate
    } else if scope.replace {
        Disturbance::Stop
    } else {
        Disturbance::Restart
    }
}

/// A restart that somebody requested before this driver began could still be invisible.
fn watch_first(group: &Group, reading: &Reading) -> Step {
    let delay = hidden_delay(group, reading);
    if delay.is_zero() {
        return Step::ReadAgain(REPORT_LAG.saturating_sub(reading.now.watched_for));
    }
    Step::Wait(format!(
        "waiting: {}: its shutdown_delay of {} could hide an earlier restart",
        group.name,
        Period(delay)
    ))
}
