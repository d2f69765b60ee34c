//! Finds the job or the restart that the command line names.

use std::thread;
use std::time::{Duration, Instant};

use jiff::Timestamp;

use crate::api::Api;
use crate::http::Error;
use crate::model::JobName;
use crate::record::{self, DEAD, FOLDER, REACTION, Record};
use crate::run::TICK;
use crate::source::Source;

/// How long a single command tries through an election.
const PATIENCE: Duration = Duration::from_secs(30);

/// A record as it is in the cluster.
pub struct StoredRecord {
    pub record: Record,
    pub namespace: String,
    pub index: u64,
    age: Duration,
    written: Timestamp,
}

impl StoredRecord {
    /// With `newer_than`, waits a few seconds for a newer version.
    pub fn read(api: &Api, path: &str, newer_than: Option<u64>) -> Result<Option<StoredRecord>, Error> {
        let Some(variable) = api.variable(path, newer_than)? else { return Ok(None) };
        let record = Record::read(&variable.items)
            .map_err(|e| Error::Other(format!("the record {path} cannot be read: {e}")))?;
        Ok(Some(StoredRecord {
            record,
            namespace: api.namespace.clone(),
            index: variable.index,
            age: variable.age,
            written: variable.written,
        }))
    }

    /// Only a hint, since it compares clocks.
    pub fn looks_driven(&self) -> bool {
        !self.record.driver.is_empty() && self.age < DEAD
    }

    /// Returns when the driver's token expired, unless that is still to come or the driver was already dead by then.
    pub fn fatal_expiry(&self) -> Option<Timestamp> {
        let dead_since = self.written.checked_add(DEAD).ok()?;
        self.record.token_expires.filter(|time| *time <= dead_since.min(Timestamp::now()))
    }
}

/// The record of a job's last restart.
pub fn record_of(api: &Api, job: &str) -> Result<Option<StoredRecord>, Error> {
    let since = Instant::now();
    loop {
        match StoredRecord::read(api, &record::path(job), None) {
            Err(Error::Refused { status: 500.., .. } | Error::TokenNotLoaded) if since.elapsed() < PATIENCE => {
                thread::sleep(TICK);
            }
            stored => return stored,
        }
    }
}

/// Like [`record_of`], but waits for a cancelled driver's last write, which would conflict with the next run's first.
pub fn closed_record_of(api: &Api, job: &str) -> Result<Option<StoredRecord>, Error> {
    let since = Instant::now();
    loop {
        let stored = record_of(api, job)?;
        let is_closing = stored.as_ref().is_some_and(|stored| stored.record.is_over() && stored.looks_driven());
        if !is_closing || since.elapsed() >= REACTION {
            return Ok(stored);
        }
        thread::sleep(TICK);
    }
}

/// The job with this ID, or the only one whose ID begins with it.
pub fn job(api: &Api, name: &str) -> Result<JobName, Error> {
    if !api.is_everywhere() && api.job(name)?.is_some() {
        return Ok(JobName { id: name.into(), namespace: api.namespace.clone() });
    }
    let none = format!("no job {name:?} in {} namespace", if api.is_everywhere() { "any" } else { "this" });
    let jobs = match api.jobs(name) {
        Err(e) if e.is_denied() && !api.is_everywhere() => {
            return Err(Error::Other(format!("{none}; a prefix needs the capability list-jobs")));
        }
        jobs => jobs?.into_iter().map(|job| job.name).collect::<Vec<_>>(),
    };
    only(name, jobs, |job| job.id == name, |job| format!("{} in namespace {}", job.id, job.namespace))?
        .ok_or(Error::Other(none))
}

/// The restart of the job with this ID, or the only one whose own ID or job begins with it.
pub fn restart(api: &Api, name: &str) -> Result<StoredRecord, Error> {
    let none = || Error::Other(format!("no restart of {name} is on record"));
    let mut denial = None;
    if !api.is_everywhere() {
        match record_of(api, name) {
            Ok(Some(stored)) => return Ok(stored),
            // A policy may allow only the records of certain jobs.
            Err(e) if e.is_denied() => denial = Some(e),
            other => drop(other?),
        }
    }
    // A job's whole name never stands for the restart of another job.
    let is_job = if api.is_everywhere() {
        api.jobs(name).map(|jobs| jobs.iter().any(|job| job.name.id == name))
    } else {
        api.job(name).map(|job| job.is_some())
    };
    let is_job = is_job.or_else(|e| if e.is_denied() { Ok(false) } else { Err(e) })?;
    let is_exact = |stored: &StoredRecord| stored.record.job == name || stored.record.id == name;
    let begins = |record: &Record| !is_job && (record.id.starts_with(name) || record.job.starts_with(name));
    let mut found = Vec::new();
    for variable in api.variables(FOLDER)? {
        match StoredRecord::read(&api.in_namespace(&variable.namespace), &variable.path, None) {
            Ok(stored) => found.extend(stored.filter(|stored| is_exact(stored) || begins(&stored.record))),
            Err(e) if e.is_transient() => return Err(e),
            // It is not a record, or not one for this token.
            Err(_) => {}
        }
    }
    let describe = |StoredRecord { record, namespace, .. }: &StoredRecord| {
        format!("restart {} of {} in namespace {namespace}", record.id, record.job)
    };
    only(name, found, is_exact, describe)?.ok_or_else(|| denial.unwrap_or_else(none))
}

/// An exact match wins over prefixes.
fn only<T>(
    name: &str,
    mut found: Vec<T>,
    is_exact: impl Fn(&T) -> bool,
    describe: impl Fn(&T) -> String,
) -> Result<Option<T>, Error> {
    if found.iter().any(&is_exact) {
        found.retain(is_exact);
    }
    if found.len() > 1 {
        let all: Vec<_> = found.iter().map(describe).collect();
        return Err(Error::Other(format!("{name:?} is ambiguous: {}", all.join(", "))));
    }
    Ok(found.pop())
}
