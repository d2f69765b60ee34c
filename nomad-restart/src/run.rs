//! Defines the driver, which performs a restart batch after batch.
//!
//! Every tick first reads or writes the record. It acts only if the record still says that this driver is at work, so
//! a pause, a cancellation or a takeover from anywhere reaches it within a tick.
//!
//! This file has the loop of ticks, which carries out the steps that `decide` returns. `batch` begins and reports a
//! batch, `requests` sends its requests, and `ending` closes the record. They all print through `Reporter::report`, and
//! each write of the record includes those events for `--attach`.

use std::collections::HashMap;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use std::{process, thread};

use crate::api::Api;
use crate::decide::{Decider, Step};
use crate::event::EventKind;
use crate::http::Error;
use crate::lease::{Lease, LeaseState};
use crate::observe::Observer;
use crate::overlap::Bystanders;
use crate::reading::Reading;
use crate::record::Status;
use crate::reporter::{Reporter, prompt};
use crate::risk::Risk;
use crate::settings::BatchWait;

mod batch;
mod ending;
mod requests;

use requests::Requests;

pub const TICK: Duration = Duration::from_millis(500);

/// How a command has ended, which decides its exit code.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum End {
    Complete,
    Failed,
    Cancelled,
    Paused,
    /// Another driver goes on.
    TakenOver,
}

impl From<Status> for End {
    fn from(status: Status) -> End {
        match status {
            Status::Complete => End::Complete,
            Status::Failed => End::Failed,
            Status::Cancelled => End::Cancelled,
            Status::Running | Status::Paused => End::Paused,
        }
    }
}

pub struct Driver<'a> {
    api: &'a Api,
    observer: Observer<'a>,
    reporter: &'a Reporter,
    interrupts: Receiver<()>,
    lease: Lease<'a>,
    decider: Decider,
    requests: Requests,
    /// For each allocation, this has the last reason for waiting that was printed.
    printed_reasons: HashMap<String, PrintedReason>,
    /// The number of slots that were settled without a restart.
    gone: usize,
    bystanders: Option<Bystanders>,
    /// The risks of the plan that no batch has taken yet.
    risks: Vec<Risk>,
    /// The warnings that are repeated at the end.
    warnings: Vec<String>,
    has_repeated_warnings: bool,
    /// Until this time, a tick only renews the record.
    next_reading: Instant,
}

struct PrintedReason {
    why: String,
    time: Instant,
}

/// A series of ticks that have failed with transient errors.
struct Outage {
    since: Instant,
    /// The server that failed first, which is Nomad or Consul.
    server: &'static str,
}

/// Why the loop stops.
enum Halt {
    /// The record has its last status, and still has to be written.
    Closed,
    /// The record no longer belongs to this driver.
    Ended(End),
    Error(Error),
}

impl From<Error> for Halt {
    fn from(error: Error) -> Halt {
        Halt::Error(error)
    }
}

/// Catches Ctrl-C, and the signals that end a login or a service. Call this before the restart is announced, because a
/// script may send a signal as soon as it reads that line.
pub fn catch_interrupts() -> Result<Receiver<()>, Error> {
    let (sender, interrupts) = channel();
    ctrlc::set_handler(move || _ = sender.send(())).map_err(|e| Error::Other(e.to_string()))?;
    Ok(interrupts)
}

impl<'a> Driver<'a> {
    /// The decider's record must name this driver. Its first write replaces the version `index` of the variable, and if
    /// that fails, no allocation is restarted.
    pub fn new(
        api: &'a Api,
        observer: Observer<'a>,
        reporter: &'a Reporter,
        index: u64,
        decider: Decider,
        interrupts: Receiver<()>,
    ) -> Driver<'a> {
        Driver {
            lease: Lease::new(api, index),
            api,
            observer,
            reporter,
            interrupts,
            decider,
            requests: Requests::default(),
            printed_reasons: HashMap::new(),
            gone: 0,
            bystanders: None,
            risks: Vec::new(),
            warnings: Vec::new(),
            has_repeated_warnings: false,
            next_reading: Instant::now(),
        }
    }

    /// Restarts the allocations that need it, and says at the end how to go on and how to check what happened.
    pub fn drive(mut self, risks: Vec<Risk>) -> Result<End, Error> {
        self.risks = risks;
        let halt = self.run();
        self.end(halt)
    }

    fn run(&mut self) -> Halt {
        let mut outage: Option<Outage> = None;
        let carries_on =
            format!("process {} on this machine carries on, also after the terminal closes", process::id());
        loop {
            let began = Instant::now();
            match self.tick() {
                Ok(()) => {
                    if let Some(Outage { server, .. }) = outage.take() {
                        self.reporter.report(EventKind::Connected, &[], &format!("{server} answers again"));
                    }
                    // The record is written by now, so the ID works as soon as the launcher prints it.
                    if let Err(e) = self.reporter.release_launcher(&self.decider.record.id, &carries_on) {
                        return e.into();
                    }
                }
                Err(Halt::Error(e))
                    if e.is_transient()
                        && outage.as_ref().is_none_or(|outage| outage.since.elapsed() < self.deadline()) =>
                {
                    if outage.is_none() {
                        self.reporter.report(EventKind::Trouble, &[], &format!("{e}; trying again"));
                        let server = if matches!(e, Error::Consul(_)) { "Consul" } else { "Nomad" };
                        outage = Some(Outage { since: began, server });
                    }
                    self.decider.ignore_gap(began.elapsed() + TICK);
                }
                Err(halt) => return halt,
            }
            if let Err(halt) = self.sleep(TICK) {
                return halt;
            }
        }
    }

    /// Sleeps, and pauses the restart if an interrupt has arrived.
    fn sleep(&mut self, time: Duration) -> Result<(), Halt> {
        if self.interrupts.recv_timeout(time).is_err() {
            return Ok(());
        }
        self.reporter.report(EventKind::Interrupted, &[], "interrupted: leaving the record paused");
        let halt = self.close(Status::Paused, "interrupted");
        self.reporter.still_restarting(&self.decider.record.restarting);
        Err(halt)
    }

    fn deadline(&self) -> Duration {
        self.decider.record.settings.healthy_deadline.0
    }

    fn tick(&mut self) -> Result<(), Halt> {
        self.decider.withdraw_unsent();
        self.sync()?;
        if Instant::now() < self.next_reading {
            return Ok(());
        }
        self.requests.deliver_answers(&mut self.decider)?;
        // `--yes` has answered the question between batches.
        if self.reporter.yes && self.decider.record.settings.batch_wait == BatchWait::Ask {
            self.decider.record.batch_ended = None;
        }
        let state = self.observer.job(&self.decider.record.job)?.filter(|state| self.decider.record.is_of(&state.job));
        let Some(state) = state else { return Err(self.end_with_purge()) };
        let mut disrupted = self.disrupted(&state);
        let record = &self.decider.record;
        let reading = match &self.bystanders {
            Some(bystanders) if !disrupted.is_empty() => self.observer.read_group(state, record, &bystanders.group)?,
            _ => self.observer.read(state, record)?,
        };

        let decision = self.decider.decide(&reading);

        if let Step::SlotFailed(failure) = &decision.step {
            disrupted.retain(|id| *id != failure.culprit);
        }
        self.report_overlaps(&reading, &disrupted);
        for report in decision.reports {
            self.report_slot(report);
        }
        self.carry_out(decision.step, &reading)
    }

    fn carry_out(&mut self, step: Step, reading: &Reading) -> Result<(), Halt> {
        match step {
            Step::ReadAgain(after) => self.next_reading = Instant::now() + after,
            Step::Wait(why) => self.wait(why),
            Step::Confirm => self.confirm()?,
            Step::Disturb(batch, disturbance) => self.begin_batch(&reading.state, batch, disturbance)?,
            Step::Evaluate => self.evaluate()?,
            Step::SlotFailed(failure) => self.skip_or_stop(reading, &failure)?,
            Step::Fail(why) => return Err(self.fail(reading, &why)),
            Step::FailForSkipped(allocs) => {
                let ids = allocs.iter().map(|alloc| self.reporter.id(alloc)).collect::<Vec<_>>().join(", ");
                return Err(self.fail(reading, &format!("{ids} failed or did not come back")));
            }
            Step::Complete(warnings) => return Err(self.complete(reading, warnings)),
        }
        Ok(())
    }

    fn evaluate(&mut self) -> Result<(), Error> {
        match self.api.evaluate(&self.decider.record.job) {
            Err(e) if e.is_denied() => {
                Err(Error::Other("replacing the allocations of a system job needs the capability submit-job".into()))
            }
            Err(e) => Err(e),
            Ok(()) => {
                self.decider.evaluated();
                Ok(())
            }
        }
    }

    fn wait(&mut self, why: String) {
        if self.decider.record.note != why {
            self.reporter.report(EventKind::Waiting, &[], &why);
            self.decider.record.note = why;
        }
        // The next reading comes later than usual, because between batches it can need a request for each allocation.
        self.next_reading = Instant::now() + 2 * TICK;
    }

    fn confirm(&mut self) -> Result<(), Halt> {
        let answer = self.ask("Go on with the next batch? [Y/n/time to wait between batches]")?;
        match (&*answer, answer.parse()) {
            ("" | "y" | "yes", _) => self.decider.record.batch_ended = None,
            ("n" | "no", _) => {
                self.reporter.report(EventKind::Paused, &[], &format!("paused: {}", self.decider.record.progress()));
                return Err(self.close(Status::Paused, "the next batch was declined"));
            }
            (_, Ok(wait)) => self.decider.record.settings.batch_wait = wait,
            // The error quotes the answer, which could be a password for another window, so it is not recorded.
            (_, Err(e)) => self.reporter.report_locally(EventKind::Warning, &[], &e),
        }
        Ok(())
    }

    /// Writes or reads the record, and halts if somebody else has paused, cancelled, deleted or taken over the restart.
    fn sync(&mut self) -> Result<(), Halt> {
        self.decider.record.events.append(self.reporter.take_unrecorded());
        match self.lease.renew(&self.decider.record)? {
            LeaseState::Kept => Ok(()),
            LeaseState::Ordered(status) => {
                self.reporter.report(status.into(), &[], &format!("{} from elsewhere", status.name()));
                Err(self.close(status, ""))
            }
            LeaseState::Ended(status) => {
                self.reporter.report(status.into(), &[], status.name());
                Err(Halt::Ended(status.into()))
            }
            LeaseState::TakenOver(driver) => {
                let text = format!("{driver} restarts this job now; use --attach to follow it");
                if !self.lease.was_held() {
                    return Err(Error::Other(text).into());
                }
                self.reporter.report(EventKind::TakenOver, &[], &text);
                Err(Halt::Ended(End::TakenOver))
            }
            LeaseState::Deleted => {
                self.reporter.report(EventKind::Cancelled, &[], "somebody deleted the record");
                Err(Halt::Ended(End::Cancelled))
            }
        }
    }

    /// Asks the user a question. While it is open, the driver keeps renewing the record and obeys a pause or
    /// cancellation.
    fn ask(&mut self, question: &'static str) -> Result<String, Halt> {
        self.decider.record.note = "waiting for an answer at the driver's terminal".into();
        self.reporter.note_for_followers(&self.decider.record.note);
        let asked = Instant::now();
        let (sender, answers) = channel();
        thread::spawn(move || sender.send(prompt(question)));
        loop {
            if let Ok(answer) = answers.recv_timeout(TICK) {
                self.decider.record.note.clear();
                self.decider.ignore_gap(asked.elapsed());
                return Ok(answer);
            }
            match self.sync() {
                Err(Halt::Error(e)) if e.is_transient() => {}
                synced => synced?,
            }
            self.sleep(Duration::ZERO)?;
        }
    }
}
