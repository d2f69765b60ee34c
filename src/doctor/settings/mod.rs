//! Names the setting of a job that explains what Nomad does.
//!
//! A check says which reaction of Nomad it has seen. The table in `rules.rs` then gives the settings that lead to that
//! reaction, if the job's values do. The rules come from what real servers did; `fixtures/settings/` has most of them.

mod rules;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use crate::cluster::model::settings::TaskSettings;
use crate::cluster::words::joined;
use rules::SettingRule;

/// Something that Nomad was seen to do, or not to do.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum NomadReaction {
    /// The client has restarted a task that exited with 0.
    RestartsAfterExitZero,
    /// The client has followed the restart policy with which the allocation started, and not its current one.
    KeepsRestartPolicy,
    /// The task has failed `failures` times in one allocation that is still live.
    Restarts {
        failures: i64,
        /// How long the longest of those runs lasted.
        longest_run: SignedDuration,
        /// The task is waiting out a restart delay.
        is_delayed: bool,
    },
    /// The allocation has failed after this many failures of its task, and will be replaced.
    FailsAllocation {
        failures: i64,
    },
    /// The replacement of a failed allocation is a long time away.
    DelaysReplacement {
        was_rescheduled: bool,
    },
    /// An allocation has failed, and gets no replacement.
    DoesNotReplace,
    FailsDeployment(FailedRollout),
    RollsBack,
    AwaitsPromotion,
    NeedsRoomForCanary,
    /// A deployment is late, and waits for an allocation to become healthy.
    AwaitsHealth,
    /// A deployment that is not late waits for an allocation that runs.
    WatchesNewAllocation,
    /// The client has called an allocation unhealthy at its deadline, although no task failed.
    CallsUnhealthy,
    /// An allocation that Nomad calls healthy fails a health check.
    OverlooksCheck,
    /// The client has stopped a task because a health check failed.
    RestartsForCheck,
    /// An update has stopped the last working allocation of the group.
    UpdatesAll,
    /// An update without a deployment has reached only some nodes, and the evaluation for the next ones is delayed.
    DelaysNextNodes,
    /// Drains of this many nodes have stopped this many allocations, and none is left working.
    Migrates {
        allocs: i64,
        nodes: usize,
    },
    /// A drain leaves an allocation on its node.
    HoldsUpDrain,
    /// An allocation's client is disconnected, and Nomad waits for it.
    AwaitsClient,
    /// An allocation is lost, and has no replacement.
    LeavesLost,
    /// An allocation that was told to stop still runs, within the time that its settings allow.
    AwaitsStop,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct FailedRollout {
    /// The deployment failed at its progress deadline, and not for an unhealthy allocation.
    pub is_at_deadline: bool,
    /// The job has an earlier version to which Nomad could roll back.
    pub has_stable_version: bool,
}

/// The settings that explain a symptom. Ledgers store this type, and JSON shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DecidingSetting {
    rule: SettingRule,
    values: Vec<NamedValue>,
    /// The group or the job that has the settings, if the symptom leaves that open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    within: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct NamedValue {
    name: String,
    value: String,
}

impl DecidingSetting {
    /// Applies the first rule that fits the reaction and the settings.
    pub fn of(reaction: NomadReaction, settings: &TaskSettings) -> Option<Self> {
        let rule = SettingRule::find(reaction, settings)?;
        let values: Vec<_> = rule
            .settings()
            .iter()
            .filter_map(|setting| Some(NamedValue { name: setting.name().to_owned(), value: settings.text(*setting)? }))
            .collect();
        (!values.is_empty()).then_some(DecidingSetting { rule, values, within: None })
    }

    /// Names the group or the job that has the settings.
    pub fn within(self, owner: Option<String>) -> Self {
        DecidingSetting { within: owner, ..self }
    }

    /// Returns true for the defaults by which Nomad retries every failing task and gives up every failing deployment.
    pub fn is_routine(&self) -> bool {
        let values: Vec<_> = self.values.iter().map(|setting| &*setting.value).collect();
        matches!(
            (self.rule, &values[..]),
            (SettingRule::GrowingRescheduleDelay, ["30s", "\"exponential\"", "1h"])
                | (SettingRule::AttemptsSpent, ["2" | "3", "\"fail\""])
                | (SettingRule::DeadlineWithoutProgress, ["10m"])
        )
    }

    /// Returns a key by which the setting that says most sorts first. That is the order of the table of rules.
    pub fn rank(&self) -> impl Ord + use<> {
        self.rule
    }

    /// Returns a clause such as `restart.attempts = 0, so Nomad replaces the allocation instead of restarting its
    /// task`.
    pub fn words(&self) -> String {
        let values: Vec<_> =
            self.values.iter().map(|setting| format!("{} = {}", setting.name, setting.value)).collect();
        let within = self.within.as_ref().map(|owner| format!(" in {owner}")).unwrap_or_default();
        format!("{}{within}, {}", joined(&values), self.rule.effect())
    }
}

#[cfg(test)]
mod tests;
