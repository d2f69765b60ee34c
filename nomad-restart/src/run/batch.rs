//! The driver begins a batch, and reports what becomes of each slot and what else goes down.

use std::time::{Duration, Instant, SystemTime};

use jiff::Timestamp;

use super::{Driver, Halt};
use crate::decide::{Disturbance, Progress, Settlement, SlotFailure, SlotReport};
use crate::delay::RestartDelay;
use crate::event::EventKind;
use crate::health::up_word;
use crate::model::{Alloc, short};
use crate::overlap::{self, Bystanders};
use crate::reading::{JobNow, Reading};
use crate::record::HEARTBEAT;
use crate::reporter::is_yes;
use crate::risk::RiskKind;
use crate::settings::OnError;
use crate::source::Source;

/// The least time between two lines on the wait for one allocation.
const QUIET: Duration = Duration::from_secs(5);
/// A batch is safe only for the reading that chose it. A request that has no room within this time is left to a later batch.
const SENDING: Duration = Duration::from_secs(3);

impl Driver<'_> {
    pub(super) fn begin_batch(
        &mut self,
        now: &JobNow,
        batch: Vec<Alloc>,
        disturbance: Disturbance,
    ) -> Result<(), Halt> {
        // Unlike `Instant`, this clock goes on while a laptop is suspended.
        let planned = SystemTime::now();
        // The slots are in the cluster's record before the first request.
        self.sync()?;
        self.sleep(Duration::ZERO)?;
        if !planned.elapsed().is_ok_and(|age| age < HEARTBEAT) {
            let ids: Vec<_> = batch.iter().map(|alloc| &*alloc.id).collect();
            self.say.fact(EventKind::Repeated, &ids, "did not restart (the plan is out of date); trying again");
            return Ok(());
        }
        self.bystanders = Bystanders::new(now, &self.decider.record);
        self.take_risks(now, &batch);
        let deadline = Instant::now() + SENDING;
        for alloc in batch {
            if !self.requests.wait_for_room(&self.decider.record.settings.scope, deadline) {
                break;
            }
            self.decider.sent(&alloc.id, Instant::now());
            let scope = &self.decider.record.settings.scope;
            let id = alloc.id.clone();
            self.requests.send(self.api, scope, disturbance, alloc);
            let text = if scope.replace { "stopping, to be replaced" } else { "restarting" };
            self.say.fact(EventKind::Restarting, &[&id], text);
        }
        Ok(())
    }

    /// Without checks, a group keeps serving for as long as some of its allocations are untouched.
    fn take_risks(&mut self, now: &JobNow, batch: &[Alloc]) {
        let Some(group) = batch.first().map(|alloc| &alloc.task_group) else { return };
        let is_last = self.decider.record.still_ahead(now, group).next().is_none();
        let risks = self
            .risks
            .extract_if(.., |risk| risk.group == *group && (is_last || matches!(risk.kind, RiskKind::NoFloor)));
        self.warnings.extend(risks.map(|risk| risk.at_end()));
    }

    /// Returns the IDs of the allocations outside the batch that have gone down since the last reading.
    pub(super) fn disrupted(&mut self, now: &JobNow) -> Vec<String> {
        let record = &self.decider.record;
        if record.restarting.is_empty() || now.job.stop {
            return Vec::new();
        }
        if self.bystanders.is_none() {
            self.bystanders = Bystanders::new(now, record);
        }
        self.bystanders.iter().flat_map(|bystanders| bystanders.disrupted(now)).collect()
    }

    pub(super) fn report_overlaps(&mut self, reading: &Reading, disrupted: &[String]) {
        let Some(bystanders) = &mut self.bystanders else { return };
        bystanders.remember(&reading.now, &self.decider.record);
        let Some(group) = reading.now.job.group(&bystanders.group).filter(|group| group.count > 0) else { return };
        for id in disrupted {
            let cause = overlap::cause(reading.now.alloc(id), reading.deployment.as_ref());
            let text = format!("{cause} during a batch; {}", self.decider.budget(group, reading).balance());
            self.say.fact(EventKind::Overlap, &[id], &text);
            let warning = format!("{} {text}", self.say.id(id));
            // A task in a crash loop goes down again and again.
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
    }

    pub(super) fn report(&mut self, SlotReport { alloc: id, progress, took, restarted }: SlotReport) {
        let count = format!("({restarted} of {} restarted)", self.decider.record.total);
        match progress {
            Progress::Waiting(why) => self.explain(&id, why, took),
            Progress::Untouched(why) => {
                self.say.fact(EventKind::Repeated, &[&id], &format!("did not restart ({why}); trying again"));
            }
            // A failure is a step of its own.
            Progress::Failed { .. } => {}
            Progress::Settled(Settlement::Proven { holder, is_checked }) => {
                let who = match holder {
                    Some(holder) if holder == id => String::new(),
                    Some(holder) => format!("replaced by {}, ", self.say.id(&holder)),
                    None => "has ended, and all its possible replacements are ".into(),
                };
                let text = format!("{who}{} after {} s {count}", up_word(is_checked), took.as_secs());
                self.say.fact(EventKind::up(is_checked), &[&id], &text);
            }
            Progress::Settled(Settlement::Finished) => {
                self.say.fact(EventKind::Running, &[&id], &format!("ran to its end {count}"));
            }
            Progress::Settled(Settlement::Displaced) => {
                self.report_gone(&id, "it was replaced while its node is disconnected");
            }
            Progress::Settled(Settlement::Unwanted(why)) => self.report_gone(&id, &why),
        }
    }

    /// Says why an allocation takes its time. Reasons change quickly during a start, so only `--verbose` prints them all.
    fn explain(&mut self, id: &str, why: String, took: Duration) {
        let last = self.reasons.get(id);
        let quiet = last.map_or(took, |(_, time)| time.elapsed());
        if last.is_none_or(|(said, _)| *said != why) && (self.say.verbose || quiet >= QUIET) {
            self.say.fact(EventKind::Waiting, &[id], &format!("waiting: {why}"));
            self.decider.record.note = format!("{} waiting: {why}", short(id));
            self.reasons.insert(id.to_owned(), (why, Instant::now()));
        }
    }

    pub(super) fn report_gone(&mut self, id: &str, why: &str) {
        self.say.fact(EventKind::Gone, &[id], &format!("needs no restart: {why} (gone)"));
        self.gone += 1;
    }

    pub(super) fn skip_or_stop(&mut self, reading: &Reading, failure: &SlotFailure) -> Result<(), Halt> {
        let now = &reading.now;
        let id = &*failure.culprit;
        self.say.fact(EventKind::Failed, &[id], &failure.why);
        let culprit = now.alloc(id);
        if let Some(alloc) = culprit {
            // Without the allocation's own version of the job, the latest one has to show which values are secret.
            let latest = now.job.group(&alloc.task_group).cloned().unwrap_or_default();
            let group = self.observer.own_group(&now.job, alloc).unwrap_or(latest);
            for (time, text) in alloc.last_events(&group, 4) {
                self.say.fact(EventKind::TaskEvent, &[id], &format!("{} {text}", time.strftime("%H:%M:%S")));
            }
        }
        if self.decider.record.settings.on_error == OnError::Ask
            && (self.say.yes || is_yes(&self.ask("Go on with the others? [y/N]")?))
        {
            self.say.fact(EventKind::Skipped, &[id], "left as it is; going on as far as --min-running allows");
            self.decider.skip(&failure.alloc, self.api.time());
            return Ok(());
        }
        let halt = self.stop(reading, &format!("{} {}", short(id), failure.why));
        if let Some(delay) = culprit.and_then(|alloc| RestartDelay::of(alloc, Timestamp::now())) {
            let text = format!("The {delay}. After the repair, a new restart with --replace starts it at once.");
            self.say.fact(EventKind::Advice, &[id], &text);
        } else if culprit.is_some_and(|alloc| alloc.is_live() && !alloc.has_failed()) {
            let command = format!("nomad alloc restart {}{}", self.say.location_options(), short(id));
            self.say.fact(EventKind::Advice, &[id], &format!("If it needs another start after the repair: {command}"));
        }
        Err(halt)
    }
}
