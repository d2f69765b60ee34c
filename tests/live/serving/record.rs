//! What a run writes down: its plan, how each allocation answered, and what Nomad's API showed.

use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::situation::Situation;

/// Times and durations are in nanoseconds, as in the API.
pub const SECOND: i64 = 1_000_000_000;

const FILE: &str = "samples.json";

#[derive(Serialize, Deserialize)]
pub struct Record {
    /// The steps that the test took. They help to debug a failed run, and the judge ignores them.
    pub acts: Vec<String>,
    /// The number of the first tick after the first deployments had succeeded.
    pub ready_tick: usize,
    pub ticks: Vec<Tick>,
    pub jobs: Vec<JobRecord>,
}

/// One round of sampling, in which the test read the API and asked every allocation.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Tick {
    pub from: i64,
    pub to: i64,
    /// The log entry that the test wrote at the end of the round.
    pub index: u64,
}

#[derive(Serialize, Deserialize)]
pub struct JobRecord {
    pub situation: Situation,
    pub allocations: Vec<Allocation>,
}

#[derive(Default, Serialize, Deserialize)]
pub struct Allocation {
    pub id: String,
    /// A replacement has the name of the allocation that it replaces.
    pub name: String,
    pub group: String,
    pub node: String,
    pub port: u16,
    pub first_tick: usize,
    /// One sample for each tick, beginning with `first_tick`.
    pub samples: Vec<Sample>,
    /// Every event of its task that the API ever showed, in the order of their times.
    pub events: Vec<Event>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Sample(pub Status, pub Reply);

/// The state of an allocation according to the API.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Status {
    /// Its task runs, and is meant to.
    Running,
    Disconnected,
    Lost,
    /// It is starting, restarting or stopping, or it has ended.
    Inactive,
}

/// The reply of an allocation to an HTTP request.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Reply {
    Ok,
    Unavailable,
    Silence,
}

#[derive(Serialize, Deserialize)]
pub struct Event {
    pub kind: String,
    pub message: String,
    /// The time on the client.
    pub time: i64,
    /// The number of the first tick in which the API showed the event.
    pub tick: usize,
}

impl Allocation {
    pub fn sample(&self, tick: usize) -> Option<Sample> {
        self.samples.get(tick.checked_sub(self.first_tick)?).copied()
    }
}

impl Record {
    pub fn write(&self, dir: &Path) {
        fs::write(dir.join(FILE), serde_json::to_vec(self).unwrap()).unwrap();
    }

    pub fn read(dir: &Path) -> Self {
        let path = dir.join(FILE);
        serde_json::from_slice(&fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))).unwrap()
    }
}
