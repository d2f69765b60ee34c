//! A driver's hold on the record. Others may change its status and its driver, nothing else.

use std::thread;
use std::time::{Duration, Instant};

use jiff::Timestamp;

use crate::api::{Api, Write};
use crate::http::Error;
use crate::record::{self, HEARTBEAT, Record, Status};
use crate::run::TICK;

/// How long to try to write the last state of the record.
const FAREWELL: Duration = Duration::from_secs(10);

pub struct Lease<'a> {
    api: &'a Api,
    index: u64,
    /// The last version that this driver wrote, and when.
    written: Option<(Record, Instant)>,
}

pub enum Hold {
    Kept,
    /// Somebody asks this driver to pause or cancel.
    Ordered(Status),
    /// Somebody ended the restart while this driver was silent.
    Ended(Status),
    /// With the name of the other driver.
    TakenOver(String),
    Deleted,
}

impl<'a> Lease<'a> {
    /// The first write replaces the version `index` of the variable, or fails.
    pub fn new(api: &'a Api, index: u64) -> Lease<'a> {
        Lease { api, index, written: None }
    }

    pub fn was_held(&self) -> bool {
        self.written.is_some()
    }

    /// Writes the record if it changed or a heartbeat is due, or else reads it.
    pub fn renew(&mut self, record: &Record) -> Result<Hold, Error> {
        let is_due =
            self.written.as_ref().is_none_or(|(written, time)| written != record || time.elapsed() >= HEARTBEAT);
        loop {
            if is_due && self.put(record)? {
                return Ok(Hold::Kept);
            }
            match self.read(record)? {
                Hold::Kept if is_due => {}
                hold => return Ok(hold),
            }
        }
    }

    /// Writes the record without its driver. A cancellation that came in between wins over a pause or a failure.
    pub fn release(&mut self, record: &mut Record) -> Result<(), Error> {
        let since = Instant::now();
        loop {
            let hold = match self.put(&Record { driver: String::new(), ..record.clone() }) {
                Ok(true) => return Ok(()),
                conflict => conflict.and_then(|_| self.read(record)),
            };
            match hold {
                Ok(Hold::Ordered(Status::Cancelled)) if !record.is_over() => record.status = Status::Cancelled,
                Ok(Hold::Kept | Hold::Ordered(_)) => {}
                // This was written already and the answer lost, or another driver goes on.
                Ok(_) => return Ok(()),
                Err(e) if e.is_transient() && since.elapsed() < FAREWELL => thread::sleep(TICK),
                Err(e) => return Err(e),
            }
        }
    }

    fn read(&mut self, ours: &Record) -> Result<Hold, Error> {
        let Some(variable) = self.api.variable(&record::path(&ours.job), None)? else { return Ok(Hold::Deleted) };
        let theirs = Record::read(&variable.items).map_err(Error::Other)?;
        if theirs.id == ours.id && theirs.driver.is_empty() {
            return Ok(Hold::Ended(theirs.status));
        }
        if (&theirs.id, &theirs.driver) != (&ours.id, &ours.driver) {
            return Ok(Hold::TakenOver(if theirs.driver.is_empty() { "somebody else".into() } else { theirs.driver }));
        }
        self.index = variable.index;
        Ok(if theirs.status == Status::Running { Hold::Kept } else { Hold::Ordered(theirs.status) })
    }

    fn put(&mut self, record: &Record) -> Result<bool, Error> {
        let asked = Instant::now();
        let stamped = Record { updated: Timestamp::now(), ..record.clone() };
        let Write::Done(index) = self.api.put_record(self.index, &stamped)? else { return Ok(false) };
        self.index = index;
        self.written = Some((record.clone(), asked));
        Ok(true)
    }
}
