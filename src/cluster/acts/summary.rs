//! Acts that sum up several entries: a job restart, and a shortfall, which is a period in which too few allocations of
//! a job ran. Ledgers store these types.

use serde::{Deserialize, Serialize};

use super::NodeTarget;
use crate::fsm::id::Id;
use crate::types::Index;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ActSummary {
    Restarted(RestartSummary),
    Shortfall(ShortfallSummary),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RestartSummary {
    pub id: String,
    /// The number of allocations that were replaced. It is `None` for a restart in place.
    pub replaced: Option<usize>,
    pub batch_size: Option<u64>,
    /// The lowest count of running allocations during the whole restart.
    pub least: Option<RunningCount>,
    /// The lowest count in the parts that replays have seen. It takes the place of `least` if none saw the whole
    /// restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub least_in_parts: Option<RunningCount>,
    /// How long the restart took. It is set only once the restart has finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nanos: Option<i64>,
    /// The group that has the lowest count, if the restart touched several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The status, as `restarts` prints it. It is `None` if nothing shows how the restart ended.
    pub status: Option<String>,
    /// The restart was run by `nomad-restart`.
    pub is_driven: bool,
    /// The stops and restarts of allocations that this summary replaces in a history.
    pub steps: Vec<RestartedStep>,
    /// The writes of the variable in which `nomad-restart` records the run. This summary replaces them too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub record: Option<RecordWrites>,
    /// The changes of the run's status, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<RunChange>,
}

/// The path of the variable in which `nomad-restart` records a run, and the entries that wrote it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RecordWrites {
    pub path: String,
    pub entries: Vec<Index>,
}

/// A run of `nomad-restart` got another status, or another process took it over.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RunChange {
    #[serde(rename = "change")]
    pub verb: RunVerb,
    /// The name of the sender. It is empty if the entry has no token.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub by: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub accessor: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RunVerb {
    Started,
    Paused,
    Resumed,
    TakenOver,
    Cancelled,
    Failed,
    Completed,
}

impl RunVerb {
    pub fn is_interruption(self) -> bool {
        matches!(self, RunVerb::Paused | RunVerb::Cancelled)
    }
}

/// Identifies the act that stopped or restarted one allocation during a job restart.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct RestartedStep {
    pub index: Index,
    /// The object of the act.
    pub object: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RunningCount {
    pub running: i64,
    pub wanted: i64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ShortfallSummary {
    /// The group that had too few allocations, if the job has several groups.
    pub group: Option<String>,
    pub least: RunningCount,
    /// The number of further allocations that may have worked.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unknown: i64,
    /// `least` leaves out allocations that Nomad called running, because some of their tasks did not run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub counts_working: bool,
    /// For a part of the time, more than `least` ran, or the job wanted another number.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_varied: bool,
    /// The shortfall can have begun earlier than the log shows.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_partial: bool,
    /// The number of shortfalls in a row that this summary covers.
    pub times: usize,
    #[serde(rename = "course")]
    pub outcome: ShortfallOutcome,
    pub cause: Option<ShortfallCause>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ShortfallOutcome {
    /// The shortfall lasted this long in all. The length is `None` if the log has no times.
    Lasted {
        nanos: Option<i64>,
    },
    /// The shortfall had not ended by this horizon.
    Open(Horizon),
    /// A stream of acts reports the beginning and the end of a shortfall separately.
    Began,
    Ended {
        nanos: Option<i64>,
    },
}

/// The point up to which a shortfall was observed.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Horizon {
    /// The end of the log.
    Log,
    /// The end of the range that was asked for.
    Range,
    /// The evidence goes on, but no replay saw both this entry and the next.
    Entry(Index),
}

/// What caused a shortfall. Each ID is that of an allocation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ShortfallCause {
    Drain(NodeTarget),
    LostNode(NodeTarget),
    Deployment { version: u64, has_failed: bool },
    StoppedByScheduler(Id),
    Preemption(Id),
    Request(Id),
    Failure(Id),
    Restart(Id),
    End(Id),
    FailedChecks(Id),
}

pub(crate) fn is_zero(number: &i64) -> bool {
    *number == 0
}
