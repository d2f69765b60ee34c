//! Between two batches, the driver waits for whatever holds the next one back, and then begins it.

use std::time::{Duration, Instant};

use super::{Driver, Halt, TICK};
use crate::drain::NEXT_STOP;
use crate::event::EventKind;
use crate::health::Observation;
use crate::member::Member;
use crate::model::{Alloc, Deployment, Group, elapsed, short};
use crate::observe::JobNow;
use crate::plan::{GroupNow, Step};
use crate::record::{Intent, Status};
use crate::risk::RiskKind;
use crate::settings::{BatchWait, Period};
use crate::source::Source;
use crate::stall::{Milestone, Stall};
use crate::unreplaced::{self, NOTHING_RUNS};

/// How long to watch a job before the first batch. This gives clients time to report restarts that began just before.
const REPORT_LAG: Duration = Duration::from_secs(2);

/// Returns how long a driver has to watch a job before it begins a batch in a group with this floor.
pub fn time_to_watch(floor: usize, seen: &[Observation]) -> Duration {
    if floor == 0 { Duration::ZERO } else { hidden_delay(seen).saturating_add(REPORT_LAG) }
}

fn hidden_delay(seen: &[Observation]) -> Duration {
    seen.iter().map(Observation::hidden_delay).max().unwrap_or_default()
}

impl Driver<'_> {
    pub(super) fn next_batch(&mut self, now: &JobNow) -> Result<(), Halt> {
        let has_due =
            |group: &&Group| now.want(group) > 0 && now.live(&group.name).any(|alloc| self.record.is_due(alloc));
        let Some(group) = now.job.task_groups.iter().find(has_due) else {
            let scope = &self.record.settings.scope;
            let unreplaced = unreplaced::find(self.observer.api, now, scope)?;
            let is_down =
                !unreplaced.is_empty() && !now.allocs.iter().any(|alloc| alloc.is_live() && scope.covers(alloc));
            self.warn_of(&unreplaced);
            return Err(if is_down { self.fail(NOTHING_RUNS) } else { self.complete() });
        };
        if self.rests()? {
            return Ok(());
        }
        if let Some(deployment) = self.observer.api.deployment(&self.record.job)?.filter(Deployment::is_active) {
            let text = format!("waiting for deployment {}, which is {}", short(&deployment.id), deployment.status);
            let reached = Milestone::Deployment(deployment.modify_index);
            return self.stall(&text, "promote, resume or fail it", reached, Duration::ZERO);
        }
        if let Some(wait) = self.observer.drains.look(self.observer.api, now, group, &self.record)? {
            let text = format!("waiting for {}", wait.subject(&group.name));
            let reached = Milestone::Migrations(self.observer.drains.migrations());
            return self.stall(&text, wait.remedy(), reached, group.shutdown().saturating_add(NEXT_STOP));
        }
        let seen = self.observer.group(now, group)?;
        self.record.expect_readiness(&seen);
        let survey = GroupNow::new(&group.name, now.want(group), &seen, &self.record.settings, self.record.excused());
        match survey.next(|alloc| self.record.is_due(alloc)) {
            Step::Wait(why) => {
                let unreplaced = unreplaced::find(self.observer.api, now, &self.record.settings.scope)?;
                let failed = unreplaced::count_in(&unreplaced, group);
                if let Some(why) = survey.dead_end_without(failed, |alloc| self.record.is_due(alloc)) {
                    self.warn_of(&unreplaced);
                    return Err(self.fail(&why));
                }
                let remedy = "repair that, or resume with a lower --min-running";
                self.stall(&format!("waiting: {why}"), remedy, Milestone::AllocationsUp(survey.up()), group.shutdown())
            }
            Step::Stop(why) => {
                Err(self.fail(&format!("{why}; scale the group up, or resume with a lower --min-running")))
            }
            Step::Restart(batch) => {
                let intents = batch.into_iter().map(|seen| Intent::new(seen, self.record.excused())).collect();
                if self.watches_first(now, group, &seen) {
                    return Ok(());
                }
                self.record.restarting = intents;
                self.members =
                    self.record.restarting.iter().map(|intent| Member::new(intent.clone(), self.origin)).collect();
                self.record.note.clear();
                self.stall = None;
                self.bystanders = None;
                // Without checks, a group keeps serving for as long as some of its allocations are untouched.
                let is_in_batch = |alloc: &Alloc| self.record.restarting.iter().any(|intent| intent.alloc == alloc.id);
                let is_last = now.live(&group.name).all(|alloc| is_in_batch(alloc) || !self.record.is_due(alloc));
                let risks = self.risks.extract_if(.., |risk| {
                    risk.group == group.name && (is_last || matches!(risk.kind, RiskKind::NoFloor))
                });
                self.warnings.extend(risks.map(|risk| risk.at_end()));
                // The intents are in the cluster before the first call.
                self.sync()?;
                self.sleep(Duration::ZERO)?;
                self.watch_batch(now)
            }
        }
    }

    /// Whether a restart that somebody requested before this driver began could still be invisible.
    fn watches_first(&mut self, now: &JobNow, group: &Group, seen: &[Observation]) -> bool {
        if now.watched_for >= time_to_watch(self.record.settings.floor(now.want(group)), seen) {
            return false;
        }
        let delay = hidden_delay(seen);
        if delay.is_zero() {
            self.next_look = Instant::now() + REPORT_LAG.saturating_sub(now.watched_for);
        } else {
            let (name, delay) = (&group.name, Period(delay));
            self.wait(&format!("waiting: {name}: its shutdown_delay of {delay} could hide an earlier restart"));
        }
        true
    }

    /// Whether this tick goes to `--batch-wait`.
    fn rests(&mut self) -> Result<bool, Halt> {
        let Some(ended) = self.record.batch_ended else { return Ok(false) };
        match self.record.settings.batch_wait {
            BatchWait::Fixed(wait) if elapsed(ended) < wait.0 => self.wait(&format!("waiting {wait} between batches")),
            BatchWait::Ask if !self.say.yes => {
                let answer = self.ask("Go on with the next batch? [Y/n/time to wait between batches]")?;
                match (&*answer, answer.parse()) {
                    ("" | "y" | "yes", _) => self.record.batch_ended = None,
                    ("n" | "no", _) => {
                        self.say.fact(EventKind::Paused, &[], &format!("paused: {}", self.record.progress()));
                        return Err(self.close(Status::Paused, "the next batch was declined"));
                    }
                    (_, Ok(wait)) => self.record.settings.batch_wait = wait,
                    // The error quotes the answer, which could be a password that was meant for another window.
                    (_, Err(e)) => self.say.aside(EventKind::Warning, &[], &e),
                }
            }
            _ => {
                self.record.batch_ended = None;
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn wait(&mut self, why: &str) {
        if self.record.note != why {
            self.say.fact(EventKind::Waiting, &[], why);
            why.clone_into(&mut self.record.note);
        }
        // Counting can mean a request for each allocation.
        self.next_look = Instant::now() + 2 * TICK;
    }

    /// Waits, or fails with `remedy` if the wait has made no progress for too long. `grace` extends the limit.
    fn stall(&mut self, why: &str, remedy: &str, reached: Milestone, grace: Duration) -> Result<(), Halt> {
        let waited = self.stall.get_or_insert_with(Stall::new).time_without_progress(reached);
        if waited <= self.deadline() + self.record.settings.min_healthy_time.0 + grace {
            self.wait(why);
            return Ok(());
        }
        Err(self.fail(&format!("gave up after {} s of {why}; {remedy}", waited.as_secs())))
    }
}
