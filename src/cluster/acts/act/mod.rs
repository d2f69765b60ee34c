//! An act: what happened, to which object, by which sender. Ledgers store these types, so the names of
//! their variants and fields must stay, and a new field needs a default.

mod alloc;
mod cluster;
mod job;
mod node;
mod object;

use serde::{Deserialize, Serialize};

use crate::cluster::acts::hidden_values::RepeatedValue;
use crate::cluster::acts::node_changes::NodeSignificance;
use crate::cluster::acts::node_facts::NodeFacts;
use crate::cluster::acts::object::{ClusterObject, ObjectKind};
use crate::cluster::acts::released::ReleasedEvent;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::tasks::RestartReason;
use crate::cluster::acts::{ActSummary, ObjectRef};
use crate::cluster::model::statuses::{EvalStatus, NodeStatus};
use crate::replay::clock::EntryTime;
use crate::types::{Index, JobKey, Term};
pub(crate) use alloc::*;
pub(crate) use cluster::*;
pub(crate) use job::*;
pub(crate) use node::*;
pub(crate) use object::*;

#[derive(Clone, Debug, PartialEq)]
pub struct Act {
    pub(crate) at: Stamp,
    pub(crate) sender: Sender,
    pub(crate) action: Action,
    pub(crate) effect: Effect,
    pub(crate) validity: ActValidity,
    /// The other objects whose histories include this act.
    pub(crate) related: Vec<ObjectRef>,
    /// The facts about the node, if the act is a request about a node that the evidence has.
    pub(crate) node: Option<Box<NodeFacts>>,
    /// The hidden values that this update of a job has in common with earlier updates.
    pub(crate) repeated_values: Vec<RepeatedValue>,
}

/// The broadest history that shows an act.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    /// The history of the cluster shows what a person or a tool did, and changes of the servers.
    #[default]
    Cluster,
    /// The history of one job also shows such acts as a launch or the end of a deployment.
    Job,
    /// The history of one allocation, evaluation, deployment or node shows every act on that object.
    Object,
}

/// Whether an act is part of the cluster's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ActValidity {
    Current,
    /// A later leader may have overwritten the act's entry.
    Unproven,
    /// The cluster was rebuilt from an earlier backup, and reused the index.
    Undone,
    /// The cluster reused the index for an unknown reason.
    Replaced,
}

/// When an act happened.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Stamp {
    pub index: Index,
    /// The term is 0 if the entry is not in the log.
    pub term: Term,
    pub time: Option<EntryTime>,
}

/// What the evidence says about the outcome of an act.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Effect {
    Applied,
    /// The request changed nothing.
    Nothing,
    /// The outcome depends on a state that is not in the evidence.
    Unknown,
    /// Only a snapshot shows the act; its entry is older than the log.
    BeforeLog,
    /// Only a snapshot shows the act; its entry is in a gap of the log.
    InGap,
    /// Only a state shows the act, and its source has no log: a printed state or a running cluster.
    WithoutLog,
}

impl Effect {
    /// Returns false if only a state shows the act.
    pub fn has_entry(self) -> bool {
        matches!(self, Effect::Applied | Effect::Nothing | Effect::Unknown)
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Action {
    Cluster(ClusterAction),
    Job(JobTarget, JobAction),
    Alloc(JobPart, AllocAction),
    Eval(JobPart, EvalAction),
    Deployment(JobPart, DeploymentAction),
    Node(NodeTarget, NodeAction),
    Object(ClusterObject, ObjectAction),
    Refused(RefusedRequest),
    Summary(JobKey, ActSummary),
    /// The act sums up several entries, such as those of a job restart.
    /// Only the sentence of the act is known, as in the ledger of an earlier release.
    Released(ReleasedEvent),
}

/// A request that the state machine refused.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RefusedRequest {
    pub error: String,
    pub job: Option<JobKey>,
    pub object: Option<ClusterObject>,
    pub is_by_user: bool,
    /// The request was a scaling that carried an outdated copy of its job.
    pub is_stale_scaling: bool,
}

/// What an update changed. It is `None` if the earlier version is not in the evidence.
pub(crate) type Changes<C> = Option<Vec<C>>;

impl Act {
    pub(crate) fn new(at: Stamp, sender: Sender, action: Action) -> Self {
        Act {
            at,
            sender,
            action,
            effect: Effect::Applied,
            validity: ActValidity::Current,
            related: Vec::new(),
            node: None,
            repeated_values: Vec::new(),
        }
    }

    pub fn index(&self) -> Index {
        self.at.index
    }

    pub fn validity(&self) -> ActValidity {
        self.validity
    }

    /// Returns the namespace of the act's object, which is empty if the object has none.
    pub fn namespace(&self) -> String {
        self.target().namespace
    }

    /// Returns the broadest history that shows the act. The ID of a streamed act depends on its scope, so an act keeps
    /// its scope from release to release.
    pub fn scope(&self) -> Scope {
        use {AllocAction as A, DeploymentAction as D, JobAction as J, NodeAction as N, ObjectAction as O};
        match &self.action {
            // The blocked evaluation repeats the reasons of the completed one, but outlives it in a snapshot.
            Action::Eval(_, eval)
                if !eval.unplaced.is_empty()
                    && (EvalStatus::named(eval.status.as_str()) == EvalStatus::Complete
                        || matches!(self.effect, Effect::BeforeLog | Effect::WithoutLog)) =>
            {
                Scope::Job
            }
            Action::Eval(_, eval) if eval.answer.is_some() => Scope::Job,
            Action::Released(event) => event.scope,
            Action::Summary(_, ActSummary::Restarted(_)) => Scope::Cluster,
            // A scaling event without a message or an error adds nothing to the scaling before it.
            Action::Job(_, J::ScalingEvent(ScalingReport { message: None, is_error: false, .. })) => Scope::Object,
            // The request to restart has an act of its own.
            Action::Alloc(_, A::TaskRestart(TaskRestart { reason: Some(RestartReason::Request), .. })) => Scope::Object,
            Action::Summary(_, ActSummary::Shortfall(_))
            | Action::Job(
                _,
                J::LaunchedLate { .. }
                | J::LaunchedAgain
                | J::Revived
                | J::Launched
                | J::LaunchForced
                | J::RunEnded { .. }
                | J::ScalingEvent(_)
                | J::Collected
                | J::Restored { .. }
                | J::LostAllocs { .. }
                | J::BackOnNode { .. },
            )
            | Action::Alloc(_, A::TaskIssue(_) | A::TimedOut | A::Ended { .. } | A::TaskRestart(_) | A::Unhealthy(_))
            | Action::Deployment(_, D::Ended { .. } | D::AutoPromoted)
            | Action::Node(_, N::Restored(_))
            | Action::Object(_, O::Restored(_)) => Scope::Job,
            Action::Deployment(_, D::Started { .. } | D::Restored(_) | D::Removed(_))
            | Action::Object(_, O::Serving { .. } | O::Superseded { .. } | O::Claimed { .. } | O::Releasing { .. }) => {
                Scope::Object
            }
            Action::Object(object, action) if self.is_housekeeping(object.kind, action) => Scope::Object,
            Action::Cluster(_)
            | Action::Job(..)
            | Action::Deployment(..)
            | Action::Object(..)
            | Action::Alloc(_, A::Stopped | A::Rescheduled | A::Restarted)
            | Action::Node(
                _,
                N::DrainStarted { .. } | N::DrainDisabled { .. } | N::Eligibility(_) | N::PlansRejected | N::Purged,
            )
            | Action::Refused(RefusedRequest { is_by_user: true, .. }) => Scope::Cluster,
            Action::Alloc(..) | Action::Eval(..) | Action::Node(..) | Action::Refused(_) => Scope::Object,
        }
    }

    /// Returns the broadest history that lists the act. That is its scope, except for a few acts that are listed more
    /// widely although their scope must stay.
    pub(crate) fn listed_in(&self) -> Scope {
        match &self.action {
            Action::Node(_, NodeAction::Status(status)) if NodeStatus::named(status.as_str()).is_lost() => {
                Scope::Cluster
            }
            Action::Node(_, NodeAction::Rejoined { changes, .. })
                if changes.iter().any(|change| change.significance() == NodeSignificance::Major) =>
            {
                Scope::Cluster
            }
            Action::Node(
                _,
                NodeAction::Back | NodeAction::Rejoined { is_back: true, .. } | NodeAction::RejoinedUncompared,
            )
            | Action::Job(_, JobAction::LaunchForced) => Scope::Cluster,
            Action::Eval(_, eval) if EvalStatus::named(eval.status.as_str()) == EvalStatus::Failed => Scope::Job,
            _ => self.scope(),
        }
    }

    /// Returns true if the act marks a gap in the evidence, in which anything can have happened.
    pub fn is_gap(&self) -> bool {
        match &self.action {
            Action::Cluster(ClusterAction::Missing { .. } | ClusterAction::RestoreUnexplained) => true,
            Action::Released(event) => event.kind == "gap",
            _ => false,
        }
    }

    /// Returns true for routine upkeep: servers write the first settings and look after the keyring, and clients keep
    /// services and plugins up to date.
    fn is_housekeeping(&self, kind: ObjectKind, action: &ObjectAction) -> bool {
        let is_server = self.sender == Sender::Server;
        match kind {
            ObjectKind::SchedulerConfig | ObjectKind::AutopilotConfig => is_server,
            ObjectKind::RootKey => {
                is_server && !matches!(action, ObjectAction::Rotated { .. } | ObjectAction::KeyRemoved { .. })
            }
            ObjectKind::CsiPlugin => true,
            ObjectKind::Service => !self.sender.is_user(),
            _ => false,
        }
    }
}
