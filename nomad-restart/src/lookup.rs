//! Finds the job or the restart that the command line names.

use std::thread;
use std::time::{Duration, Instant};

use jiff::Timestamp;

use crate::api::Api;
use crate::http::Error;
use crate::model::JobName;
use crate::record::{self, DRIVER_TIMEOUT, FOLDER, REACTION_TIME, Record};
use crate::run::TICK;
use crate::source::Source;

/// A command tries for this long to read the record, so that it outlasts a leader election.
const RETRY_TIME: Duration = Duration::from_secs(30);

/// The record of a restart, with the metadata of its Nomad variable.
pub struct StoredRecord {
    pub record: Record,
    pub namespace: String,
    pub index: u64,
    age: Duration,
    written: Timestamp,
}

impl StoredRecord {
    /// Reads a record. With `newer_than`, Nomad waits a few seconds for a version after that index.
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

    /// Returns true if the record has a driver and was written recently. This compares clocks, so it is only a hint.
    pub fn looks_driven(&self) -> bool {
        !self.record.driver.is_empty() && self.age < DRIVER_TIMEOUT
    }

    /// Returns when the driver's token expired, unless that is still to come or the driver was already dead by then.
    pub fn fatal_expiry(&self) -> Option<Timestamp> {
        let dead_since = self.written.checked_add(DRIVER_TIMEOUT).ok()?;
        self.record.token_expires.filter(|time| *time <= dead_since.min(Timestamp::now()))
    }
}

/// Returns the record of a job's last restart.
pub fn record_of(api: &Api, job: &str) -> Result<Option<StoredRecord>, Error> {
    let since = Instant::now();
    loop {
        match StoredRecord::read(api, &record::path(job), None) {
            Err(Error::Refused { status: 500.., .. } | Error::TokenNotLoaded) if since.elapsed() < RETRY_TIME => {
                thread::sleep(TICK);
            }
            stored => return stored,
        }
    }
}

/// Returns the record of a job's last restart. If that restart has just been cancelled, this waits for its driver's
/// last write, which would conflict with the first write of the next run.
pub fn closed_record_of(api: &Api, job: &str) -> Result<Option<StoredRecord>, Error> {
    let since = Instant::now();
    loop {
        let stored = record_of(api, job)?;
        let is_closing = stored.as_ref().is_some_and(|stored| stored.record.is_over() && stored.looks_driven());
        if !is_closing || since.elapsed() >= REACTION_TIME {
            return Ok(stored);
        }
        thread::sleep(TICK);
    }
}

/// Returns the job with this ID, or the only job whose ID begins with it.
pub fn job(api: &Api, name: &str) -> Result<JobName, Error> {
    if !api.is_in_all_namespaces() && api.job(name)?.is_some() {
        return Ok(JobName { id: name.into(), namespace: api.namespace.clone() });
    }
    let not_found = format!("no job {name:?} in {} namespace", if api.is_in_all_namespaces() { "any" } else { "this" });
    let jobs = match api.jobs(name) {
        Err(e) if e.is_denied() && !api.is_in_all_namespaces() => {
            return Err(Error::Other(format!("{not_found}; a prefix needs the capability list-jobs")));
        }
        jobs => jobs?.into_iter().map(|job| job.name).collect::<Vec<_>>(),
    };
    let job = only_match(name, jobs, |job| job.id == name, |job| format!("{} in namespace {}", job.id, job.namespace))?;
    job.ok_or(Error::Other(not_found))
}

/// Returns the restart of the job with this ID, or the only restart whose own ID or job's ID begins with it.
pub fn restart(api: &Api, name: &str) -> Result<StoredRecord, Error> {
    let mut denial = None;
    if !api.is_in_all_namespaces() {
        match record_of(api, name) {
            Ok(Some(stored)) => return Ok(stored),
            Ok(None) => {}
            // A policy may allow only the records of certain jobs.
            Err(e) if e.is_denied() => denial = Some(e),
            Err(e) => return Err(e),
        }
    }
    // The whole ID of a job is never taken as a prefix, which could select the restart of another job.
    let may_be_prefix = !is_known_job(api, name)?;
    let is_exact = |stored: &StoredRecord| stored.record.job == name || stored.record.id == name;
    let has_prefix = |record: &Record| may_be_prefix && (record.id.starts_with(name) || record.job.starts_with(name));
    let mut matches = Vec::new();
    for variable in api.variables(FOLDER)? {
        match StoredRecord::read(&api.in_namespace(&variable.namespace), &variable.path, None) {
            Ok(Some(stored)) if is_exact(&stored) || has_prefix(&stored.record) => matches.push(stored),
            Ok(_) => {}
            Err(e) if e.is_transient() => return Err(e),
            // The variable is not a record, or this token may not read it.
            Err(_) => {}
        }
    }
    let describe = |StoredRecord { record, namespace, .. }: &StoredRecord| {
        format!("restart {} of {} in namespace {namespace}", record.id, record.job)
    };
    let stored = only_match(name, matches, is_exact, describe)?;
    stored.ok_or_else(|| denial.unwrap_or_else(|| Error::Other(format!("no restart of {name} is on record"))))
}

/// Returns true if a job has exactly this ID, and the token may see it.
fn is_known_job(api: &Api, name: &str) -> Result<bool, Error> {
    let exists = if api.is_in_all_namespaces() {
        api.jobs(name).map(|jobs| jobs.iter().any(|job| job.name.id == name))
    } else {
        api.job(name).map(|job| job.is_some())
    };
    match exists {
        Err(e) if e.is_denied() => Ok(false),
        exists => exists,
    }
}

/// Returns the only match, and fails if there are several. An exact match wins over prefixes.
fn only_match<T>(
    name: &str,
    mut matches: Vec<T>,
    is_exact: impl Fn(&T) -> bool,
    describe: impl Fn(&T) -> String,
) -> Result<Option<T>, Error> {
    if matches.iter().any(&is_exact) {
        matches.retain(is_exact);
    }
    if matches.len() > 1 {
        let all: Vec<_> = matches.iter().map(describe).collect();
        return Err(Error::Other(format!("{name:?} is ambiguous: {}", all.join(", "))));
    }
    Ok(matches.pop())
}
