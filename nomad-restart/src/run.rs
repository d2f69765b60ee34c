//! The driver: restarts batch after batch.
//!
//! Every tick first reads or writes the record. It acts only if the record still says that this driver is at work, so
//! a pause, a cancellation or a takeover from anywhere reaches it within a tick.
//!
//! This file has that loop, which carries out the steps that `decide` returns. `batch` begins and reports a batch,
//! `requests` sends its requests, and `ending` closes the record.
//! They report through `Say::fact`, and each write of the record includes those events for `--attach`.

use std::collections::HashMap;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use std::{process, thread};

use crate::api::Api;
use crate::decide::{Decider, Step};
use crate::event::EventKind;
use crate::http::Error;
use crate::lease::{Hold, Lease};
use crate::observe::Observer;
use crate::overlap::Bystanders;
use crate::reading::Reading;
use crate::record::Status;
use crate::reporter::{Say, prompt};
use crate::risk::Risk;
use crate::settings::BatchWait;

mod batch;
mod ending;
mod requests;

use requests::Requests;

pub const TICK: Duration = Duration::from_millis(500);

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
    say: &'a Say,
    interrupts: Receiver<()>,
    lease: Lease<'a>,
    decider: Decider,
    requests: Requests,
    /// The last reason printed for waiting on an allocation, and when.
    reasons: HashMap<String, (String, Instant)>,
    /// How many slots were settled without a restart.
    gone: usize,
    bystanders: Option<Bystanders>,
    /// The risks that no batch has taken yet.
    risks: Vec<Risk>,
    /// What the last lines repeat.
    warnings: Vec<String>,
    has_repeated_warnings: bool,
    next_look: Instant,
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
    /// The decider's record names this driver. It will replace the version `index` of the variable, or nobody gets restarted.
    pub fn new(
        api: &'a Api,
        observer: Observer<'a>,
        say: &'a Say,
        index: u64,
        decider: Decider,
        interrupts: Receiver<()>,
    ) -> Driver<'a> {
        Driver {
            lease: Lease::new(api, index),
            api,
            observer,
            say,
            interrupts,
            decider,
            requests: Requests::default(),
            reasons: HashMap::new(),
            gone: 0,
            bystanders: None,
            risks: Vec::new(),
            warnings: Vec::new(),
            has_repeated_warnings: false,
            next_look: Instant::now(),
        }
    }

    /// Restarts what is due, and says at the end how to go on and how to check what happened.
    pub fn drive(mut self, risks: Vec<Risk>) -> Result<End, Error> {
        self.risks = risks;
        let halt = self.run();
        self.end(halt)
    }

    fn run(&mut self) -> Halt {
        let mut trouble: Option<(Instant, &str)> = None;
        let carries_on =
            format!("process {} on this machine carries on, also after the terminal closes", process::id());
        loop {
            let began = Instant::now();
            match self.tick() {
                Ok(()) => {
                    if let Some((_, server)) = trouble.take() {
                        self.say.fact(EventKind::Connected, &[], &format!("{server} answers again"));
                    }
                    // The record is written by now, so the ID works as soon as the launcher prints it.
                    if let Err(e) = self.say.release_launcher(&self.decider.record.id, &carries_on) {
                        return e.into();
                    }
                }
                Err(Halt::Error(e))
                    if e.is_transient() && trouble.is_none_or(|(since, _)| since.elapsed() < self.deadline()) =>
                {
                    if trouble.is_none() {
                        self.say.fact(EventKind::Trouble, &[], &format!("{e}; trying again"));
                        trouble = Some((began, if matches!(e, Error::Consul(_)) { "Consul" } else { "Nomad" }));
                    }
                    self.decider.discount(began.elapsed() + TICK);
                }
                Err(halt) => return halt,
            }
            if let Err(halt) = self.sleep(TICK) {
                return halt;
            }
        }
    }

    fn sleep(&mut self, time: Duration) -> Result<(), Halt> {
        if self.interrupts.recv_timeout(time).is_err() {
            return Ok(());
        }
        self.say.fact(EventKind::Interrupted, &[], "interrupted: leaving the record paused");
        let halt = self.close(Status::Paused, "interrupted");
        self.say.still_restarting(&self.decider.record.restarting);
        Err(halt)
    }

    fn deadline(&self) -> Duration {
        self.decider.record.settings.healthy_deadline.0
    }

    fn tick(&mut self) -> Result<(), Halt> {
        self.decider.withdraw_unsent();
        self.sync()?;
        if Instant::now() < self.next_look {
            return Ok(());
        }
        self.requests.deliver_answers(&mut self.decider)?;
        // `--yes` has answered the question between batches.
        if self.say.yes && self.decider.record.settings.batch_wait == BatchWait::Ask {
            self.decider.record.batch_ended = None;
        }
        let now = self.observer.job(&self.decider.record.job)?.filter(|now| self.decider.record.is_of(&now.job));
        let Some(now) = now else { return Err(self.end_with_purge()) };
        let mut disrupted = self.disrupted(&now);
        let record = &self.decider.record;
        let reading = match &self.bystanders {
            Some(bystanders) if !disrupted.is_empty() => self.observer.read_group(now, record, &bystanders.group)?,
            _ => self.observer.read(now, record)?,
        };

        let decision = self.decider.decide(&reading);

        if let Step::SlotFailed(failure) = &decision.step {
            disrupted.retain(|id| *id != failure.culprit);
        }
        self.report_overlaps(&reading, &disrupted);
        for report in decision.reports {
            self.report(report);
        }
        self.carry_out(decision.step, &reading)
    }

    fn carry_out(&mut self, step: Step, reading: &Reading) -> Result<(), Halt> {
        match step {
            Step::ReadAgain(after) => self.next_look = Instant::now() + after,
            Step::Wait(why) => self.wait(why),
            Step::Confirm => self.confirm()?,
            Step::Disturb(batch, disturbance) => self.begin_batch(&reading.now, batch, disturbance)?,
            Step::Evaluate => self.evaluate()?,
            Step::SlotFailed(failure) => self.skip_or_stop(reading, &failure)?,
            Step::Fail(why) => return Err(self.fail(reading, &why)),
            Step::FailForSkipped(allocs) => {
                let ids = allocs.iter().map(|alloc| self.say.id(alloc)).collect::<Vec<_>>().join(", ");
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
            answer => answer.map(|()| self.decider.evaluated()),
        }
    }

    fn wait(&mut self, why: String) {
        if self.decider.record.note != why {
            self.say.fact(EventKind::Waiting, &[], &why);
            self.decider.record.note = why;
        }
        // Counting can mean a request for each allocation.
        self.next_look = Instant::now() + 2 * TICK;
    }

    fn confirm(&mut self) -> Result<(), Halt> {
        let answer = self.ask("Go on with the next batch? [Y/n/time to wait between batches]")?;
        match (&*answer, answer.parse()) {
            ("" | "y" | "yes", _) => self.decider.record.batch_ended = None,
            ("n" | "no", _) => {
                self.say.fact(EventKind::Paused, &[], &format!("paused: {}", self.decider.record.progress()));
                return Err(self.close(Status::Paused, "the next batch was declined"));
            }
            (_, Ok(wait)) => self.decider.record.settings.batch_wait = wait,
            // The error quotes the answer, which could be a password that was meant for another window.
            (_, Err(e)) => self.say.aside(EventKind::Warning, &[], &e),
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Halt> {
        self.decider.record.events.append(self.say.take_unrecorded());
        match self.lease.renew(&self.decider.record)? {
            Hold::Kept => Ok(()),
            Hold::Ordered(status) => {
                self.say.fact(status.into(), &[], &format!("{} from elsewhere", status.name()));
                Err(self.close(status, ""))
            }
            Hold::Ended(status) => {
                self.say.fact(status.into(), &[], status.name());
                Err(Halt::Ended(status.into()))
            }
            Hold::TakenOver(driver) => {
                let text = format!("{driver} restarts this job now; use --attach to follow it");
                if !self.lease.was_held() {
                    return Err(Error::Other(text).into());
                }
                self.say.fact(EventKind::TakenOver, &[], &text);
                Err(Halt::Ended(End::TakenOver))
            }
            Hold::Deleted => {
                self.say.fact(EventKind::Cancelled, &[], "somebody deleted the record");
                Err(Halt::Ended(End::Cancelled))
            }
        }
    }

    /// Keeps the record alive, and obeys it, while a person thinks.
    fn ask(&mut self, question: &'static str) -> Result<String, Halt> {
        self.decider.record.note = "waiting for an answer at the driver's terminal".into();
        self.say.note_for_followers(&self.decider.record.note);
        let asked = Instant::now();
        let (sender, answers) = channel();
        thread::spawn(move || sender.send(prompt(question)));
        loop {
            if let Ok(answer) = answers.recv_timeout(TICK) {
                self.decider.record.note.clear();
                self.decider.discount(asked.elapsed());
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
