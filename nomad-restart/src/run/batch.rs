//! This part of the driver begins a batch. It reports what becomes of each allocation in the batch, and any other
//! allocation that goes down at the same time.

use std::time::{Duration, Instant, SystemTime};

use jiff::Timestamp;

use super::{Driver, Halt, PrintedReason};
use crate::decide::{Disturbance, Progress, Settlement, SlotFailure, SlotReport};
use crate::delay::RestartDelay;
use crate::event::EventKind;
use crate::health::up_word;
use crate::model::{Alloc, short};
use crate::overlap::{self, Bystanders};
use crate::reading::{JobState, Reading};
use crate::record::HEARTBEAT;
use crate::reporter::is_yes;
use crate::risk::RiskKind;
use crate::settings::OnError;
use crate::source::Source;

/// Two lines about the wait for one allocation are at least this far apart.
const MIN_REASON_INTERVAL: Duration = Duration::from_secs(5);
/// A batch is safe only for the reading that chose it. So a request that gets no connection within this time is left to
/// a later batch.
const SEND_TIMEOUT: Duration = Duration::from_secs(3);

impl Driver<'_> {
    pub(super) fn begin_batch(
        &mut self,
        state: &JobState,
        batch: Vec<Alloc>,
        disturbance: Disturbance,
    ) -> Result<(), Halt> {
        // Unlike `Instant`, this clock goes on while a laptop is suspended.
        let planned = SystemTime::now();
        // The batch must be in the stored record before its first request is sent.
        self.sync()?;
        self.sleep(Duration::ZERO)?;
        if !planned.elapsed().is_ok_and(|age| age < HEARTBEAT) {
            let ids: Vec<_> = batch.iter().map(|alloc| &*alloc.id).collect();
            self.reporter.report(EventKind::Repeated, &ids, "did not restart (the plan is out of date); trying again");
            return Ok(());
        }
        self.bystanders = Bystanders::new(state, &self.decider.record);
        self.take_risks(state, &batch);
        let deadline = Instant::now() + SEND_TIMEOUT;
        for alloc in batch {
            if !self.requests.wait_for_room(&self.decider.record.settings.scope, deadline) {
                break;
            }
            self.decider.sent(&alloc.id, Instant::now());
            let scope = &self.decider.record.settings.scope;
            let id = alloc.id.clone();
            self.requests.send(self.api, scope, disturbance, alloc);
            let text = if scope.replace { "stopping, to be replaced" } else { "restarting" };
            self.reporter.report(EventKind::Restarting, &[&id], text);
        }
        Ok(())
    }

    /// Turns the risks that this batch takes into warnings for the end. A missing floor is a risk from a group's first
    /// batch on. Missing checks are one only in its last batch, because untouched allocations keep serving until then.
    fn take_risks(&mut self, state: &JobState, batch: &[Alloc]) {
        let Some(group) = batch.first().map(|alloc| &alloc.task_group) else { return };
        let is_last = self.decider.record.remaining_allocs(state, group).next().is_none();
        let risks = self
            .risks
            .extract_if(.., |risk| risk.group == *group && (is_last || matches!(risk.kind, RiskKind::NoFloor)));
        self.warnings.extend(risks.map(|risk| risk.at_end()));
    }

    /// Returns the IDs of the allocations outside the batch that have gone down since the last reading.
    pub(super) fn disrupted(&mut self, state: &JobState) -> Vec<String> {
        let record = &self.decider.record;
        if record.restarting.is_empty() || state.job.stop {
            return Vec::new();
        }
        if self.bystanders.is_none() {
            self.bystanders = Bystanders::new(state, record);
        }
        self.bystanders.as_ref().map(|bystanders| bystanders.disrupted(state)).unwrap_or_default()
    }

    pub(super) fn report_overlaps(&mut self, reading: &Reading, disrupted: &[String]) {
        let Some(bystanders) = &mut self.bystanders else { return };
        bystanders.remember(&reading.state, &self.decider.record);
        let Some(group) = reading.state.job.group(&bystanders.group).filter(|group| group.count > 0) else { return };
        for id in disrupted {
            let cause = overlap::cause(reading.state.alloc(id), reading.deployment.as_ref());
            let text = format!("{cause} during a batch; {}", self.decider.budget(group, reading).balance());
            self.reporter.report(EventKind::Overlap, &[id], &text);
            let warning = format!("{} {text}", self.reporter.id(id));
            // A task in a crash loop goes down again and again.
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
    }

    pub(super) fn report_slot(&mut self, SlotReport { alloc: id, progress, took, restarted }: SlotReport) {
        let count = format!("({restarted} of {} restarted)", self.decider.record.total);
        match progress {
            Progress::Waiting(why) => self.report_wait(&id, why, took),
            Progress::Untouched(why) => {
                self.reporter.report(EventKind::Repeated, &[&id], &format!("did not restart ({why}); trying again"));
            }
            // `Step::SlotFailed` reports a failure.
            Progress::Failed { .. } => {}
            Progress::Settled(Settlement::Proven { holder, is_checked }) => {
                let subject = match holder {
                    Some(holder) if holder == id => String::new(),
                    Some(holder) => format!("replaced by {}, ", self.reporter.id(&holder)),
                    None => "has ended, and all its possible replacements are ".into(),
                };
                let text = format!("{subject}{} after {} s {count}", up_word(is_checked), took.as_secs());
                self.reporter.report(EventKind::up(is_checked), &[&id], &text);
            }
            Progress::Settled(Settlement::Finished) => {
                self.reporter.report(EventKind::Running, &[&id], &format!("ran to its end {count}"));
            }
            Progress::Settled(Settlement::Displaced) => {
                self.report_gone(&id, "it was replaced while its node is disconnected");
            }
            Progress::Settled(Settlement::Unwanted(why)) => self.report_gone(&id, &why),
        }
    }

    /// Says why the restart waits for an allocation. The reason changes quickly during a start, so only `--verbose`
    /// prints every change.
    fn report_wait(&mut self, id: &str, why: String, took: Duration) {
        let last = self.printed_reasons.get(id);
        let since_last_line = last.map_or(took, |last| last.time.elapsed());
        let is_new = last.is_none_or(|last| last.why != why);
        if is_new && (self.reporter.verbose || since_last_line >= MIN_REASON_INTERVAL) {
            self.reporter.report(EventKind::Waiting, &[id], &format!("waiting: {why}"));
            self.decider.record.note = format!("{} waiting: {why}", short(id));
            self.printed_reasons.insert(id.to_owned(), PrintedReason { why, time: Instant::now() });
        }
    }

    pub(super) fn report_gone(&mut self, id: &str, why: &str) {
        self.reporter.report(EventKind::Gone, &[id], &format!("needs no restart: {why} (gone)"));
        self.gone += 1;
    }

    /// Reports a failure with the last task events. The restart then stops, unless the user chooses to go on.
    pub(super) fn skip_or_stop(&mut self, reading: &Reading, failure: &SlotFailure) -> Result<(), Halt> {
        let state = &reading.state;
        let id = &*failure.culprit;
        self.reporter.report(EventKind::Failed, &[id], &failure.why);
        let culprit = state.alloc(id);
        if let Some(alloc) = culprit {
            // Without the allocation's own version of the job, the latest one has to show which values are secret.
            let latest = state.job.group(&alloc.task_group).cloned().unwrap_or_default();
            let group = self.observer.group_of(&state.job, alloc).unwrap_or(latest);
            for (time, text) in alloc.last_events(&group, 4) {
                self.reporter.report(EventKind::TaskEvent, &[id], &format!("{} {text}", time.strftime("%H:%M:%S")));
            }
        }
        if self.decider.record.settings.on_error == OnError::Ask
            && (self.reporter.yes || is_yes(&self.ask("Go on with the others? [y/N]")?))
        {
            self.reporter.report(EventKind::Skipped, &[id], "left as it is; going on as far as --min-running allows");
            self.decider.skip(&failure.alloc, self.api.time());
            return Ok(());
        }
        let halt = self.stop(reading, &format!("{} {}", short(id), failure.why));
        if let Some(delay) = culprit.and_then(|alloc| RestartDelay::of(alloc, Timestamp::now())) {
            let text = format!("The {delay}. After the repair, a new restart with --replace starts it at once.");
            self.reporter.report(EventKind::Advice, &[id], &text);
        } else if culprit.is_some_and(|alloc| alloc.is_live() && !alloc.has_failed()) {
            let command = format!("nomad alloc restart {}{}", self.reporter.location_options(), short(id));
            self.reporter.report(
                EventKind::Advice,
                &[id],
                &format!("If it needs another start after the repair: {command}"),
            );
        }
        Err(halt)
    }
}
