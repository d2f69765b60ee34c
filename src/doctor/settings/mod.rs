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
    RestartsAfterExitZero,
    /// The client has followed the restart policy with which the allocation started, and not its current one.
    KeepsRestartPolicy,
    /// The task has failed so often in one allocation that is still live. The longest of those runs lasted so long.
    Restarts {
        failures: i64,
        longest_run: SignedDuration,
        is_delayed: bool,
    },
    /// The allocation has failed after so many failures of its task, and will be replaced.
    FailsAllocation {
        failures: i64,
    },
    /// The replacement of a failed allocation is a long time away.
    DelaysReplacement {
        was_rescheduled: bool,
    },
    DoesNotReplace,
    FailsDeployment(FailedRollout),
    RollsBack,
    AwaitsPromotion,
    NeedsRoomForCanary,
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
    /// Drains of so many nodes have stopped so many allocations, and none is left working.
    Migrates {
        allocs: i64,
        nodes: usize,
    },
    /// A drain leaves an allocation on its node.
    HoldsUpDrain,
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
        let values = rule.settings().iter().filter_map(|setting| {
            Some(NamedValue { name: setting.name().to_owned(), value: settings.text(*setting)? })
        });
        Some(DecidingSetting { rule, values: values.collect(), within: None }).filter(|own| !own.values.is_empty())
    }

    pub fn within(self, owner: Option<String>) -> Self {
        DecidingSetting { within: owner, ..self }
    }

    /// Returns true for the defaults by which Nomad retries every failing task and gives up every failing deployment.
    pub fn is_routine(&self) -> bool {
        let values: Vec<_> = self.values.iter().map(|one| &*one.value).collect();
        matches!(
            (self.rule, &values[..]),
            (SettingRule::GrowingRescheduleDelay, ["30s", "\"exponential\"", "1h"])
                | (SettingRule::AttemptsSpent, ["2" | "3", "\"fail\""])
                | (SettingRule::DeadlineWithoutProgress, ["10m"])
        )
    }

    /// Of several settings of one problem, the one whose rule comes first in the table says most.
    pub fn rank(&self) -> impl Ord + use<> {
        self.rule
    }

    /// `restart.attempts = 0, so Nomad replaces the allocation instead of restarting its task`.
    pub fn words(&self) -> String {
        let values: Vec<_> = self.values.iter().map(|one| format!("{} = {}", one.name, one.value)).collect();
        let within = self.within.as_ref().map(|owner| format!(" in {owner}")).unwrap_or_default();
        format!("{}{within}, {}", joined(&values), self.rule.effect())
    }
}

#[cfg(test)]
mod tests;
