//! What one server answered. It is saved beside the log and the backups, so a run can be judged again.

use std::fs;
use std::path::Path;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// This folder has the log without snapshots, so a replay starts at the first entry.
pub const BARE_LOG: &str = "log";
/// This folder has the log as a user has it, with the server's last two snapshots.
pub const RAFT_DIRECTORY: &str = "raft";
const FILE: &str = "replies.json";

#[derive(Default, Deserialize, Serialize)]
pub struct Record {
    pub exchanges: Vec<Exchange>,
    pub backups: Vec<Backup>,
    /// The server keeps these rows only because of `job_tracked_versions`, which the log does not hold.
    pub surplus_rows: Vec<String>,
}

/// One write and its reply.
#[derive(Deserialize, Serialize)]
pub struct Exchange {
    pub act: String,
    /// The request's unique idempotency token, which Nomad copies into most entries.
    pub mark: String,
    pub request: String,
    pub body: Value,
    pub sent: Timestamp,
    pub answered: Timestamp,
    pub reply: Reply,
    /// The rows that may differ if the replay states a doubt about this write, each as `TABLE KEY`.
    pub rows_at_stake: Vec<String>,
}

#[derive(Debug, Deserialize, Serialize)]
pub enum Reply {
    Success(Value),
    /// A check-and-set or a lock did not hold.
    Conflict,
    Error(String),
    /// The connection failed or timed out, so the write may have had any outcome.
    Missing,
}

#[derive(Deserialize, Serialize)]
pub struct Backup {
    pub file: String,
    /// This file has the output of `nomad operator snapshot state`.
    pub printed_file: String,
    /// Backups lack sticky claims, so these come from the API. They are unknown if they changed during the backup.
    pub claims: Option<Value>,
}

impl Record {
    pub fn save(&self, dir: &Path) {
        fs::write(dir.join(FILE), serde_json::to_vec(self).unwrap()).unwrap();
    }

    pub fn load(dir: &Path) -> Self {
        serde_json::from_slice(&fs::read(dir.join(FILE)).unwrap()).unwrap()
    }
}
