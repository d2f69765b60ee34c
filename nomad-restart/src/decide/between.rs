//! Decides what happens while no batch is under way: the next batch begins, something holds it back, or the restart
//! ends.
//!
//! A group's floor is the number of allocations that must stay up. The parent module explains the other terms.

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

/// Returns the longest time for which a requested restart in this group would stay invisible.
fn hidden_delay(group: &Group, reading: &Reading) -> Duration {
    reading.observations_of(&group.name).map(Observation::hidden_delay).max().unwrap_or_default()
}

impl Decider {
    /// Returns a reason to refuse a new restart before it begins.
    pub fn refusal(&self, reading: &Reading) -> Option<String> {
        let state = &reading.state;
        if self.record.next_group(state).is_none() {
            let is_down = !reading.unreplaced.is_empty() || self.record.owed.iter().any(|slot| slot.is_vacant(state));
            return is_down.then(|| self.nothing_runs(reading));
        }
        if let Rollout::Abandoned(versions) = &reading.rollout {
            return Some(versions.problem());
        }
        // Such a restart begins with an evaluation, which replaces the failed allocations.
        if self.record.settings.scope.requires_evaluation(&state.job) {
            return None;
        }
        state.job.task_groups.iter().find_map(|group| {
            let budget = self.budget(group, reading);
            match budget.next() {
                NextBatch::Restart(_) => None,
                _ => budget.why_impossible_without(unreplaced::count_in(&reading.unreplaced, group)),
            }
        })
    }

    /// Returns the message that no allocation is running. If the groups to restart are down, it says how many they
    /// should have.
    pub fn nothing_runs(&self, reading: &Reading) -> String {
        let wanted: usize =
            self.record.groups(&reading.state).map(|group| self.budget(group, reading).wanted_count).sum();
        let is_down = self.record.groups(&reading.state).all(|group| reading.state.live(&group.name).next().is_none());
        if wanted == 0 || !is_down {
            return "no allocation is running".into();
        }
        format!("no allocation is running in the groups to restart (0 of {wanted} run)")
    }

    pub(super) fn between_batches(&mut self, reading: &Reading, unsettled: &[UnsettledSlot]) -> Step {
        let state = &reading.state;
        let group = self.record.next_group(state);
        if group.is_some() && self.record.is_in_batch_wait(state.time) {
            return match self.record.settings.batch_wait {
                BatchWait::Fixed(wait) => Step::Wait(format!("waiting {wait} between batches")),
                BatchWait::Ask => Step::Confirm,
            };
        }
        if let Some(obstacle) = self.settled.obstacle(reading) {
            return self.wait_for(obstacle, reading);
        }
        let scope = &self.record.settings.scope;
        // An evaluation replaces the failed allocations of a system job. It also shows, before any allocation is
        // stopped, that the token may request the evaluation that fills its node again.
        if scope.requires_evaluation(&state.job) && !self.has_evaluated && matches!(reading.rollout, Rollout::Stable) {
            return Step::Evaluate;
        }
        let Some(group) = group else { return self.conclude(reading, unsettled) };
        self.record.batch_ended = None;
        if let Some(obstacle) = self.deployment_or_drain(group, reading) {
            return self.wait_for(obstacle, reading);
        }
        if let Rollout::Abandoned(versions) = &reading.rollout {
            return Step::Fail(versions.problem());
        }
        let budget = self.budget(group, reading);
        match budget.next() {
            NextBatch::Stop(why) => Step::Fail(why),
            NextBatch::Wait(why) => {
                if let Some(why) = budget.why_impossible_without(unreplaced::count_in(&reading.unreplaced, group)) {
                    return Step::Fail(why);
                }
                let obstacle = Obstacle {
                    why: format!("waiting: {why}"),
                    remedy: budget.remedy(),
                    reached: Milestone::AllocationsUp(budget.up()),
                    grace: group.shutdown_time().saturating_add(reading.longest_lag()),
                };
                self.wait_for(obstacle, reading)
            }
            NextBatch::Restart(_) if state.watched_for < time_to_watch(budget.floor(), group, reading) => {
                delay_first_batch(group, reading)
            }
            NextBatch::Restart(batch) => {
                let allocs = batch.iter().map(|observation| observation.alloc.clone()).collect();
                let slots: Vec<_> =
                    batch.iter().map(|observation| Slot::new(observation, state, self.record.excused())).collect();
                for slot in slots {
                    self.record.add_to_batch(slot);
                }
                self.record.note.clear();
                self.stall = None;
                Step::Disturb(allocs, disturbance(&self.record.settings.scope, &state.job))
            }
        }
    }

    /// Returns the deployment or the drain that the restart has to wait for. Both stop allocations without regard to
    /// the restart, so they go first.
    fn deployment_or_drain(&mut self, group: &Group, reading: &Reading) -> Option<Obstacle> {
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
                why: format!("waiting for Nomad to deploy version {}", reading.state.job.version),
                remedy: "let it finish, or revert the job",
                reached: Milestone::Outdated(outdated),
                grace: Duration::ZERO,
            });
        }
        let wait = self.drains.wait_for(reading, group, &self.record)?;
        Some(Obstacle {
            why: format!("waiting for {}", wait.subject(&group.name)),
            remedy: wait.remedy(),
            reached: Milestone::Migrations(self.drains.migrations()),
            grace: group.shutdown_time().saturating_add(NEXT_STOP),
        })
    }

    /// Waits, or fails the restart if the wait has made no progress for too long.
    fn wait_for(&mut self, Obstacle { why, remedy, reached, grace }: Obstacle, reading: &Reading) -> Step {
        let time = reading.state.time.instant;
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
        let has_live_alloc = || reading.state.allocs.iter().any(|alloc| alloc.is_live() && scope.covers(alloc));
        if !reading.unreplaced.is_empty() && !has_live_alloc() {
            return Step::Fail(self.nothing_runs(reading));
        }
        let skipped = self.record.skipped.iter().map(|slot| &slot.alloc);
        let skipped: BTreeSet<String> = skipped.chain(&self.passed_over).cloned().collect();
        if !skipped.is_empty() {
            return Step::FailForSkipped(skipped.into_iter().collect());
        }
        if let Some(failed) = unsettled.iter().find(|slot| slot.has_failed_for_good) {
            return Step::Fail(failed.text.clone());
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
        let state = &reading.state;
        let mut warnings: Vec<_> =
            self.record.groups(state).filter_map(|group| self.budget(group, reading).shortfall()).collect();
        for alloc in state.allocs.iter().filter(|alloc| state.is_displaced(alloc) && self.record.is_due(alloc)) {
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
    if scope.requires_evaluation(job) {
        Disturbance::StopAndEvaluate
    } else if scope.replace {
        Disturbance::Stop
    } else {
        Disturbance::Restart
    }
}

/// Delays the first batch, because a restart that somebody requested before this driver began could still be invisible.
fn delay_first_batch(group: &Group, reading: &Reading) -> Step {
    let delay = hidden_delay(group, reading);
    if delay.is_zero() {
        return Step::ReadAgain(REPORT_LAG.saturating_sub(reading.state.watched_for));
    }
    Step::Wait(format!(
        "waiting: {}: its shutdown_delay of {} could hide an earlier restart",
        group.name,
        Period(delay)
    ))
}
