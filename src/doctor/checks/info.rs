//! What is known of a check without running it.

use jiff::SignedDuration;

use crate::cluster::words::Tense;
use crate::doctor::cluster::acts::ActChange;

pub struct CheckInfo {
    /// The `check` of its problems, on which scripts rely.
    pub name: &'static str,
    pub role: CheckRole,
    pub rank: CheckRank,
    pub family: CheckFamily,
    pub hiding_time: HidingTime,
    /// The noun for its symptom, such as `failed placement`, unless the name of the check is one.
    pub noun: Option<&'static str>,
    /// Returns true for an act that is the symptom itself, as a missed heartbeat is for a dead node.
    pub is_restated_by: fn(&ActChange) -> bool,
    /// True if its reason says what to change, even if nobody is known to have caused the symptom.
    pub has_answer_in_reason: bool,
    pub plural: Option<PluralPhrase>,
    /// True if its problem also breaks whatever depends on the object. An outage always does.
    pub blocks_others: bool,
    /// True if a change of any node can change its facts.
    pub quotes_nodes: bool,
    /// The symptom of a node says something of the jobs on it, which can change while the node does not.
    pub quotes_jobs_on_node: bool,
    /// True if its symptom is mostly the first or last moment of one that says more.
    pub is_vague: bool,
    /// True if its symptom is a series of failures, which can pause although nothing has been repaired.
    pub is_series: bool,
    /// True if its problems are listed under the node's ID, because the node has no steady name.
    pub is_listed_by_id: bool,
}

/// The plural phrase for an incident's headline, such as "are crash-looping".
pub struct PluralPhrase {
    pub present: &'static str,
    pub past: &'static str,
}

/// The part that a check has in the outage of a job. The checks run in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CheckRole {
    /// The symptom says why the job lacks working allocations, so it is a stage of the job's outage.
    ExplainsShortfall,
    /// The symptom is a stage of the outage if the job is short when it appears, or else a problem of its own.
    MayExplainShortfall,
    /// The symptom is a failed deployment. It is a stage of the outage in which it failed, or else a problem of its own.
    Deployment,
    /// The check reports any shortfall that no other check explains.
    LastResort,
    Other,
}

/// How far a check's problems are from the fault. Those of a later rank join the incident of an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CheckRank {
    Fault,
    /// The problem can be a fault of its own, or a stage of another.
    Stage,
    /// The problem mostly results from a fault of the same object.
    Result,
    /// Whatever else is wrong with the object explains the problem.
    SideEffect,
}

/// Advice, pages and views treat the checks of one family alike.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum CheckFamily {
    /// Working allocations are only being replaced, so nothing needs a repair.
    Replacement,
    WaitingDeployment,
    FailedRuns,
    FailedEvaluations,
    Heartbeats,
    Maintenance,
    Other,
}

/// How long a snapshot can lack a symptom although its problem goes on.
#[derive(Clone, Copy)]
pub enum HidingTime {
    /// The check reads settings and live objects, which every snapshot has.
    Never,
    UpTo(SignedDuration),
    UntilNewVersion,
    /// If the symptom can be a stage of an outage, a steady run disproves it. Otherwise nothing does.
    Unknown,
}

impl CheckRole {
    pub fn is_about_allocations(self) -> bool {
        matches!(self, CheckRole::ExplainsShortfall | CheckRole::LastResort)
    }
}

impl CheckInfo {
    pub const fn new(name: &'static str) -> Self {
        CheckInfo {
            name,
            role: CheckRole::Other,
            rank: CheckRank::Fault,
            family: CheckFamily::Other,
            hiding_time: HidingTime::Unknown,
            noun: None,
            is_restated_by: |_| false,
            has_answer_in_reason: false,
            plural: None,
            blocks_others: false,
            quotes_nodes: false,
            quotes_jobs_on_node: false,
            is_vague: false,
            is_series: false,
            is_listed_by_id: false,
        }
    }

    /// Returns true if the symptom is about the allocations or the runs of a job.
    pub fn is_about_work(&self) -> bool {
        self.role != CheckRole::Other || self.family == CheckFamily::FailedRuns
    }

    pub fn plural_words(&self, tense: Tense) -> Option<&'static str> {
        self.plural.as_ref().map(|phrase| tense.pick(phrase.present, phrase.past))
    }
}
