//! What is known of a check without running it. Code outside the checks asks for these properties, and names no check.
//!
//! An *outage* is the one problem that a job has while it lacks working allocations. Each symptom in it is a *stage*.

use super::CheckId;
use crate::cluster::words::Tense;
use crate::doctor::cluster::acts::ActChange;

/// The name of a check, and the properties that few checks have. [`CheckInfo::new`] gives a check none of them.
pub struct CheckInfo {
    /// The `check` of its problems, on which scripts rely.
    pub name: &'static str,
    pub role: CheckRole,
    pub rank: CheckRank,
    pub family: CheckFamily,
    /// The noun for the symptom, such as `failed placement`, unless the name of the check is one.
    pub noun: Option<&'static str>,
    /// The words for several objects with the symptom. Without them, a headline calls the objects "affected".
    pub plural: Option<PluralPhrase>,
    /// Returns true for an act that is the symptom itself, as a missed heartbeat is for a dead node.
    pub is_restated_by: fn(&ActChange) -> bool,
    /// A problem of this other check says the same, so one that lasts at least as long makes this one redundant.
    pub covered_by: Option<CheckId>,
    /// True if the reason says what to change, even if nobody is known to have caused the symptom.
    pub has_answer_in_reason: bool,
    /// True if the problem also breaks whatever depends on the object. An outage always does.
    pub blocks_others: bool,
    /// True if the rows of the nodes can add a reason or a cause to the symptom of a job.
    pub needs_nodes: bool,
    /// True if a change of any node can change the facts of the symptom.
    pub quotes_nodes: bool,
    /// True if the symptom of a node says something of the jobs on it, which can change while the node does not.
    pub quotes_jobs_on_node: bool,
    /// True if the symptom is mostly the first or last moment of one that says more.
    pub is_vague: bool,
    /// True if the symptom only says that an outage has begun. Its stage is dropped once another check finds more.
    pub is_placeholder: bool,
    /// True if the symptom is a series of failures, which can pause although nothing has been repaired.
    pub is_series: bool,
    /// True if an allocation with the symptom can count as working although it does no work.
    pub hides_downtime: bool,
    /// True if the symptom is a broken driver, which a node reports only after tasks have failed because of it.
    pub is_reported_late: bool,
    /// True if the problems are listed under the node's ID, because the node has no steady name.
    pub is_listed_by_id: bool,
    /// True if the symptom is a drain. An incident that had only maintenance and a drain is routine once it has ended.
    pub is_drain: bool,
    /// True if the details say enough without the state, as "waits for a value" does without "it is blocked".
    pub is_clear_from_details: bool,
    /// True if the reason says what became of the job's tasks, so that a list of its allocations would add nothing.
    pub describes_tasks: bool,
    /// True if the job's history would only repeat the reason, so that the command for it is not worth printing.
    pub has_only_reason_in_history: bool,
    /// True if nothing is better when the problem ends, as when Nomad fails a stalled deployment. Unless the problem has
    /// an ending, a view then shows it as lasting until its incident ends.
    pub lasts_with_incident: bool,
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
    /// The symptom is always a problem of its own.
    Other,
}

/// How far a check's problems are from the fault. A problem of a later rank joins the incident of an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CheckRank {
    /// The problem is the fault itself.
    Fault,
    /// The problem can be a fault of its own, or a stage of another.
    Stage,
    /// The problem mostly results from a fault of the same object.
    Result,
    /// Whatever else is wrong with the object explains the problem.
    SideEffect,
}

/// What a symptom means. Incidents, advice and views treat the checks of one family alike.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum CheckFamily {
    /// Working allocations are only being replaced, so nothing needs a repair.
    Replacement,
    WaitingDeployment,
    /// Tasks fail again and again, and run in between.
    CrashLoop,
    /// The job waits for a node that can take it.
    FailedPlacement,
    /// Allocations were lost with their node.
    LostAllocations,
    /// The runs of a periodic or parameterized job fail. The problem is that of their parent.
    FailedRuns,
    FailedEvaluations,
    /// A node misses its heartbeats.
    Heartbeats(Silence),
    /// Somebody has taken a node out of service.
    Maintenance,
    Other,
}

/// The way in which a node misses its heartbeats.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Silence {
    Lasting,
    Repeated,
}

/// What an open problem of a job means for the deploy that `doctor --live --wait` judges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GateRole {
    /// The problem is about crashes, health checks or a deployment, which the gate judges from the allocations.
    JudgedByAllocations,
    /// The job lacks allocations, so the gate waits for the end of the problem.
    Shortfall,
    /// The problem fails the deploy of a parent, unless the runs are those of an older version.
    FailedRuns,
    /// The gate waits for the end of the problem if it is an error that began since the deploy. For a parent, it also
    /// waits for warnings and older problems, apart from those that concern the runs of an older version.
    OnlyNewErrors,
    /// The check looks at no job, and the gate ignores the problems of other objects.
    NotAboutJobs,
}

impl CheckRole {
    /// Returns true if the symptom always belongs to the outage of its job.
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
            noun: None,
            plural: None,
            is_restated_by: |_| false,
            covered_by: None,
            has_answer_in_reason: false,
            blocks_others: false,
            needs_nodes: false,
            quotes_nodes: false,
            quotes_jobs_on_node: false,
            is_vague: false,
            is_placeholder: false,
            is_series: false,
            hides_downtime: false,
            is_reported_late: false,
            is_listed_by_id: false,
            is_drain: false,
            is_clear_from_details: false,
            describes_tasks: false,
            has_only_reason_in_history: false,
            lasts_with_incident: false,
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
