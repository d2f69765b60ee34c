//! Keeps the driver's claim on the record of a restart. The driver is the process that performs the restart.
//!
//! Every write is a check-and-set. Other processes may change only the record's status and its driver, so a conflict
//! means that somebody has paused, cancelled or taken over the restart.

use std::thread;
use std::time::{Duration, Instant};

use jiff::Timestamp;

use crate::api::{Api, WriteOutcome};
use crate::http::Error;
use crate::record::{self, HEARTBEAT, Record, Status};
use crate::run::TICK;

/// The driver tries for this long to write the last state of the record.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(10);

pub struct Lease<'a> {
    api: &'a Api,
    /// The modify index that the variable must have for the next write to succeed.
    index: u64,
    last_write: Option<LastWrite>,
}

struct LastWrite {
    record: Record,
    time: Instant,
}

/// What the driver has learned by writing or reading the record.
pub enum LeaseState {
    Kept,
    /// Somebody asks this driver to pause or cancel.
    Ordered(Status),
    /// Somebody ended the restart while this driver was silent.
    Ended(Status),
    /// The driver with this name has taken over.
    TakenOver(String),
    Deleted,
}

impl<'a> Lease<'a> {
    /// The first write replaces the version `index` of the variable, or fails.
    pub fn new(api: &'a Api, index: u64) -> Lease<'a> {
        Lease { api, index, last_write: None }
    }

    pub fn was_held(&self) -> bool {
        self.last_write.is_some()
    }

    /// Writes the record if it has changed or a heartbeat is due, and otherwise reads it.
    pub fn renew(&mut self, record: &Record) -> Result<LeaseState, Error> {
        let is_due =
            self.last_write.as_ref().is_none_or(|last| last.record != *record || last.time.elapsed() >= HEARTBEAT);
        loop {
            if is_due && self.put(record)? {
                return Ok(LeaseState::Kept);
            }
            match self.read(record)? {
                // The write had a conflict, but the record still belongs to this driver, so it is written again.
                LeaseState::Kept if is_due => {}
                lease_state => return Ok(lease_state),
            }
        }
    }

    /// Writes the record without its driver. If somebody has cancelled the restart since the last write, that overrides
    /// a pause or a failure.
    pub fn release(&mut self, record: &mut Record) -> Result<(), Error> {
        let since = Instant::now();
        loop {
            let lease_state = match self.put(&Record { driver: String::new(), ..record.clone() }) {
                Ok(true) => return Ok(()),
                Ok(false) => self.read(record),
                Err(e) => Err(e),
            };
            match lease_state {
                Ok(LeaseState::Ordered(Status::Cancelled)) if !record.is_over() => record.status = Status::Cancelled,
                Ok(LeaseState::Kept | LeaseState::Ordered(_)) => {}
                // Either an earlier attempt has succeeded and its answer was lost, or another driver continues.
                Ok(_) => return Ok(()),
                Err(e) if e.is_transient() && since.elapsed() < RELEASE_TIMEOUT => thread::sleep(TICK),
                Err(e) => return Err(e),
            }
        }
    }

    fn read(&mut self, ours: &Record) -> Result<LeaseState, Error> {
        let Some(variable) = self.api.variable(&record::path(&ours.job), None)? else { return Ok(LeaseState::Deleted) };
        let theirs = Record::read(&variable.items).map_err(Error::Other)?;
        if theirs.id == ours.id && theirs.driver.is_empty() {
            return Ok(LeaseState::Ended(theirs.status));
        }
        if theirs.id != ours.id || theirs.driver != ours.driver {
            let driver = if theirs.driver.is_empty() { "somebody else".into() } else { theirs.driver };
            return Ok(LeaseState::TakenOver(driver));
        }
        self.index = variable.index;
        Ok(if theirs.status == Status::Running { LeaseState::Kept } else { LeaseState::Ordered(theirs.status) })
    }

    /// Writes the record, and returns false if somebody else has written it first.
    fn put(&mut self, record: &Record) -> Result<bool, Error> {
        let sent = Instant::now();
        let stamped = Record { updated: Timestamp::now(), ..record.clone() };
        let WriteOutcome::Done(index) = self.api.put_record(self.index, &stamped)? else { return Ok(false) };
        self.index = index;
        self.last_write = Some(LastWrite { record: record.clone(), time: sent });
        Ok(true)
    }
}
