//! Reconstructs job restarts from the log (docs/nomad/fsm.md 7).
//!
//! `nomad job restart` runs in the client and has no raft entry of its own. This module finds the traces that it
//! leaves:
//!
//! - A restart in place leaves task events in client updates, each timed by the client's clock (`rings.rs`).
//! - A restart with `-reschedule` leaves desired transitions, followed by plans and client updates (`stops.rs`).
//! - Builds with an early design of the command wrote a dedicated entry (`recorded.rs`).
//!
//! `nomad-restart` leaves the same traces, and also writes a variable (`driven.rs`). Its writes show which requests it
//! sent (`requests.rs`), who ran it (`runs.rs`) and how it ended (`ending.rs`).
//!
//! A [`Collector`] subscribes to a replay and gathers these traces. [`Collector::finish`] sorts them into batches and
//! restarts (`batches.rs`), and assesses how each restart went (`judge.rs`). The collector knows nothing about output
//! formats or audit findings. Times are in Unix nanoseconds.

use std::fmt;
use std::sync::Arc;

use serde::Serialize;

use crate::fsm::id::Id;
use crate::query::questions::timeline::namespace_and_job;
use crate::types::{Index, JobKey, Term};

mod batches;
mod clock;
pub mod collect;
pub(crate) mod counts;
mod driven;
mod ending;
#[doc(hidden)]
pub mod groups;
pub mod json;
mod judge;
pub(crate) mod labels;
#[doc(hidden)]
pub mod listing;
pub mod plan;
mod recorded;
mod requests;
mod rings;
pub(crate) mod runs;
mod senders;
mod stops;
pub mod story;
pub mod threshold;

pub use crate::compat::restarts::*;
pub use collect::Collector;
pub(crate) use driven::WriteLabel;
pub(crate) use judge::DEFAULT_MAX_WAIT;
pub(crate) use senders::RestartDrivers;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RestartKind {
    /// The tasks were started again where they are.
    InPlace,
    /// The allocations were stopped and replaced (`-reschedule`).
    Reschedule,
    /// The restart has entries of its own, as the early design of the command wrote them.
    Entry,
}

impl fmt::Display for RestartKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RestartStatus {
    Complete,
    /// The restart ended before every allocation was restarted.
    Cancelled,
    /// The restart waits for somebody to resume it. Only `nomad-restart` and the early design have this status.
    Paused,
    Running,
    /// An allocation did not come back.
    Failed,
    /// [`RestartStatus::unknown`], or another word in an entry of the early design.
    #[serde(untagged)]
    Other(Arc<str>),
}

impl fmt::Display for RestartStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl RestartStatus {
    /// Returns the status of a restart that no longer runs, if the log does not show how it ended.
    pub fn unknown() -> Self {
        RestartStatus::Other("unknown".into())
    }

    pub(crate) fn is_final(&self) -> bool {
        matches!(self, RestartStatus::Complete | RestartStatus::Cancelled)
    }

    pub(crate) fn of(word: &str) -> Self {
        match word {
            "complete" | "completed" => RestartStatus::Complete,
            "cancelled" | "canceled" => RestartStatus::Cancelled,
            "paused" => RestartStatus::Paused,
            "running" => RestartStatus::Running,
            "failed" => RestartStatus::Failed,
            other => RestartStatus::Other(other.into()),
        }
    }
}

/// When something happened, and the entry that shows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Moment {
    pub index: Index,
    #[serde(skip)]
    pub term: Term,
    /// The entry's message type. It is `None` for raft's own entries.
    #[serde(skip)]
    pub command: Option<u8>,
    /// The time in Unix nanoseconds, if the log shows it. A client's event has the client's time, corrected if that
    /// clock is known to be off. Anything else has the server's time.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "json::time")]
    pub time: Option<i64>,
}

/// One allocation of a batch, with the moments of its steps.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Member {
    pub alloc: Id,
    pub group: Arc<str>,
    /// True if the allocation was stopped and replaced, and false if it was restarted in place.
    pub is_stop: bool,
    /// When the restart or the stop was requested.
    pub asked: Moment,
    /// When a plan stopped and replaced the allocation.
    pub planned: Option<Moment>,
    /// When the allocation's tasks had ended.
    pub down: Option<Moment>,
    /// When the tasks, or the replacement, ran again.
    pub back: Option<Moment>,
    /// When the replacement was healthy, if a deployment checks that.
    pub healthy: Option<Moment>,
    /// The last allocation that replaced this one.
    pub replacement: Option<Id>,
    pub failed: bool,
}

/// The counts of allocations at the worst moment of a batch, in the groups that the restart touches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Worst {
    #[serde(rename = "min_running")]
    pub running: i64,
    /// The allocations that are placed, but not yet running.
    pub starting: i64,
    /// The part of [`Worst::count`] that is neither running nor starting.
    pub stopped: i64,
    /// The number of allocations that the groups want.
    pub count: i64,
    #[serde(rename = "min_running_index")]
    pub index: Index,
}

/// Allocations that were restarted together.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Batch {
    /// The first entry with a trace of the batch.
    #[serde(rename = "first_index")]
    pub first: Index,
    /// The last entry that shows a step of a member.
    #[serde(rename = "last_index")]
    pub last: Index,
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "json::time")]
    pub started: Option<i64>,
    /// When the command could continue. That is when the old tasks had ended after a restart in place, and otherwise
    /// when the replacements ran.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "json::time")]
    pub finished: Option<i64>,
    /// The worst moment before the next batch began.
    #[serde(flatten)]
    pub worst: Option<Worst>,
    /// The entry that shows all members running again.
    #[serde(rename = "running_index", skip_serializing_if = "Option::is_none")]
    pub running: Option<Index>,
    #[serde(rename = "next_index", skip_serializing_if = "Option::is_none")]
    pub next: Option<Index>,
    /// True if the next batch began before this one ran again. It is `None` for the last batch.
    #[serde(rename = "next_began_before_running", skip_serializing_if = "Option::is_none")]
    pub next_before_running: Option<bool>,
    /// True if the next batch began before this one was healthy. It is `None` if the log does not show that.
    #[serde(rename = "next_began_before_healthy", skip_serializing_if = "Option::is_none")]
    pub next_before_healthy: Option<bool>,
    /// The allocations, in the order of their requests.
    #[serde(rename = "steps")]
    pub members: Vec<Member>,
}

impl Batch {
    /// Creates a batch that ends with its last request, until it is judged. `done` returns when the command could
    /// continue after a member.
    fn new(members: Vec<Member>, done: impl Fn(&Member) -> Option<Moment>) -> Self {
        let first = members.iter().map(|m| m.asked.index).min().unwrap_or_default();
        let last = members.iter().map(|m| m.asked.index).max().unwrap_or_default();
        let started = members.iter().filter_map(|m| m.asked.time).min();
        // The batch has no end if a member is not done. A missing time (`None`) is less than any known one.
        let finished: Option<Vec<i64>> = members.iter().map(|m| done(m)?.time.max(m.asked.time)).collect();
        let finished = finished.and_then(|times| times.into_iter().max());
        Batch { first, last, started, finished, members, ..Batch::default() }
    }

    /// Returns true if the allocations were replaced, and not restarted in place.
    fn is_stop(&self) -> bool {
        self.members.iter().any(|member| member.is_stop)
    }

    /// Returns the nanoseconds from the end of this batch to the beginning of the next.
    fn wait(&self, next: &Batch) -> Option<i64> {
        Some(next.started?.saturating_sub(self.finished?))
    }
}

/// One entry of the early design.
#[derive(Clone, Debug, PartialEq)]
pub struct Recorded {
    /// The entry, with the time of its field UpdatedAt.
    pub at: Moment,
    /// The status as the entry spells it.
    pub status: Arc<str>,
    /// The allocations that were restarted by then.
    pub restarted: Vec<Id>,
}

/// How long a restart held its groups below a threshold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Below {
    pub threshold: i64,
    /// The number of allocations that the groups want.
    pub count: i64,
    pub lowest: i64,
    /// The longest time below the threshold in nanoseconds, or `None` if the log has no times.
    #[serde(rename = "longest_s", skip_serializing_if = "Option::is_none", serialize_with = "json::seconds")]
    pub longest: Option<i64>,
    /// The entry at which the count first fell below the threshold.
    #[serde(rename = "first_index", serialize_with = "json::index")]
    pub first: Moment,
    /// The entry at which the count last recovered, or `None` if it is still below the threshold.
    #[serde(rename = "until_index", serialize_with = "json::index_if_any")]
    pub until: Option<Moment>,
}

/// Says who ran `nomad-restart`. All fields are empty for other restarts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RestartDriver {
    /// For each batch, the write of the record that preceded it. These entries carry the sender's token.
    #[serde(skip)]
    pub entries: Vec<Index>,
    /// The ID that `nomad-restart` printed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run_id: Option<String>,
    /// The token that sent the first batch. The [`Collector`] knows no tokens, so its caller fills in `by`, `accessor`
    /// and `continued_by`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accessor: Option<String>,
    /// Other tokens, which sent later batches.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub continued_by: Vec<String>,
}

/// One restart of a job, or of a single allocation.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Restart {
    #[serde(flatten, serialize_with = "namespace_and_job")]
    pub job: JobKey,
    #[serde(flatten, serialize_with = "json::groups")]
    pub groups: Vec<Arc<str>>,
    pub kind: RestartKind,
    /// The variable in which `nomad-restart` kept its record.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub variable: Option<Arc<str>>,
    #[serde(flatten)]
    pub driver: RestartDriver,
    /// The ID in the entries of the early design, or else the job and the first index, as in `web@42`.
    pub id: String,
    pub status: RestartStatus,
    #[serde(rename = "first_index")]
    pub first: Index,
    #[serde(rename = "last_index")]
    pub last: Index,
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "json::time")]
    pub started: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "json::time")]
    pub finished: Option<i64>,
    #[serde(rename = "duration_s", skip_serializing_if = "Option::is_none", serialize_with = "json::seconds")]
    pub duration: Option<i64>,
    /// The size of a batch, as recorded in an entry, or else the largest size that was seen.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub batch_size: Option<u64>,
    /// The wait between batches in nanoseconds, as recorded in an entry, or else the median of the waits that were
    /// seen.
    #[serde(rename = "batch_wait_s", skip_serializing_if = "Option::is_none", serialize_with = "json::seconds")]
    pub batch_wait: Option<i64>,
    /// True if the log ends before the restart does.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub cut_off: bool,
    #[serde(serialize_with = "json::batches")]
    pub batches: Vec<Batch>,
    /// Allocations that could have been restarted and were not.
    #[serde(skip_serializing_if = "Vec::is_empty", serialize_with = "json::ids")]
    pub left_out: Vec<Id>,
    /// The time below a threshold, if one was asked for and it was crossed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub below: Option<Below>,
    /// The restart's own entries, which only the early design wrote.
    #[serde(rename = "entries", skip_serializing_if = "Vec::is_empty")]
    pub recorded: Vec<Recorded>,
    /// One sentence for each thing that makes this result uncertain.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}
