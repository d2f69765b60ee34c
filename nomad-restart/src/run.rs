//! The driver: restarts batch after batch.
//!
//! Every tick first reads or writes the record. It acts only if the record still says that this driver is at work, so
//! a pause, a cancellation or a takeover from anywhere reaches it within a tick.
//!
//! This file has that loop. `between` waits until a batch can begin, `batch` watches it, and `ending` closes the record.
//! They report through `Say::fact`, and each write of the record includes those events for `--attach`.

use std::collections::HashMap;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use std::{process, thread};

use crate::event::EventKind;
use crate::http::Error;
use crate::lease::{Hold, Lease};
use crate::member::{Member, Origin};
use crate::observe::Observer;
use crate::overlap::Bystanders;
use crate::record::{Record, Status};
use crate::risk::Risk;
use crate::say::{Say, prompt};
use crate::stall::Stall;

mod batch;
mod between;
mod ending;

pub use between::time_to_watch;

pub const TICK: Duration = Duration::from_millis(500);
const STOPPED: &str = "somebody stopped the job";
const PURGED: &str = "somebody purged the job";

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
    observer: Observer<'a>,
    say: &'a Say,
    interrupts: Receiver<()>,
    lease: Lease<'a>,
    record: Record,
    origin: Origin,
    members: Vec<Member>,
    /// How often the request for an allocation had no effect.
    attempts: HashMap<String, usize>,
    /// The last reason printed for waiting on an allocation, and when.
    reasons: HashMap<String, (String, Instant)>,
    /// How many members ended without coming back.
    gone: usize,
    bystanders: Option<Bystanders>,
    /// The risks that no batch has taken yet.
    risks: Vec<Risk>,
    /// What the last lines repeat.
    warnings: Vec<String>,
    has_repeated_warnings: bool,
    stall: Option<Stall>,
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

impl<'a> Driver<'a> {
    /// `record` names this driver. It will replace the version `index` of the variable, or nobody gets restarted.
    pub fn new(
        observer: Observer<'a>,
        say: &'a Say,
        index: u64,
        record: Record,
        origin: Origin,
    ) -> Result<Driver<'a>, Error> {
        // Ctrl-C, and the signals that end a login or a service.
        let (sender, interrupts) = channel();
        ctrlc::set_handler(move || _ = sender.send(())).map_err(|e| Error::Other(e.to_string()))?;
        Ok(Driver {
            lease: Lease::new(observer.api, index),
            members: record.restarting.iter().map(|intent| Member::new(intent.clone(), Origin::Inherited)).collect(),
            observer,
            say,
            interrupts,
            record,
            origin,
            attempts: HashMap::new(),
            reasons: HashMap::new(),
            gone: 0,
            bystanders: None,
            risks: Vec::new(),
            warnings: Vec::new(),
            has_repeated_warnings: false,
            stall: None,
            next_look: Instant::now(),
        })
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
                    if let Err(e) = self.say.release_launcher(&self.record.id, &carries_on) {
                        return e.into();
                    }
                }
                Err(Halt::Error(e))
                    if e.may_pass() && trouble.is_none_or(|(since, _)| since.elapsed() < self.deadline()) =>
                {
                    if trouble.is_none() {
                        self.say.fact(EventKind::Trouble, &[], &format!("{e}; trying again"));
                        trouble = Some((began, if matches!(e, Error::Consul(_)) { "Consul" } else { "Nomad" }));
                    }
                    self.members.iter_mut().for_each(|member| member.discount(began.elapsed() + TICK));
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
        self.say.still_restarting(&self.record.restarting);
        Err(halt)
    }

    fn deadline(&self) -> Duration {
        self.record.settings.healthy_deadline.0
    }

    fn tick(&mut self) -> Result<(), Halt> {
        self.sync()?;
        if Instant::now() < self.next_look {
            return Ok(());
        }
        let now = self.observer.job(&self.record.job)?.filter(|now| self.record.is_of(&now.job));
        let Some(now) = now else {
            self.drop_batch(PURGED);
            self.close(Status::Cancelled, PURGED);
            return Err(Error::Other(format!("{PURGED}; the restart has ended")).into());
        };
        if now.job.stop {
            self.drop_batch(STOPPED);
            return Err(self.fail(STOPPED));
        }
        if self.members.is_empty() { self.next_batch(&now) } else { self.watch_batch(&now) }
    }

    fn sync(&mut self) -> Result<(), Halt> {
        self.record.events.append(self.say.take_unrecorded());
        match self.lease.renew(&self.record)? {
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
        self.record.note = "waiting for an answer at the driver's terminal".into();
        self.say.note_for_followers(&self.record.note);
        let (sender, answers) = channel();
        thread::spawn(move || sender.send(prompt(question)));
        loop {
            if let Ok(answer) = answers.recv_timeout(TICK) {
                self.record.note.clear();
                return Ok(answer);
            }
            match self.sync() {
                Err(Halt::Error(e)) if e.may_pass() => {}
                synced => synced?,
            }
            self.sleep(Duration::ZERO)?;
        }
    }
}
