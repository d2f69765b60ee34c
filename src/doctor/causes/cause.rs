//! A cause as data: an act, the links from it to a symptom, and how far the log proves them.
//!
//! An *operation* is a series of similar acts by one sender, such as the drains of a rolling upgrade. A *provider* is a
//! job that offers a service or a CSI plugin to other jobs.
//!
//! Ledgers store these types, and JSON shows them, so their names must stay, and a new field needs a default.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::operations::Operation;
use crate::cluster::health::Mark;
use crate::cluster::model::resources::Resource;
use crate::doctor::cluster::acts::{ActChange, CauseAct, CauseIdentity};
use crate::types::Index;

/// The act or event that led to a problem, or that may have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ProblemCause {
    pub index: Index,
    pub time: Option<Timestamp>,
    /// The name of a token or a workload, if the evidence has it.
    pub by: Option<String>,
    /// The accessor ID of the sender's token.
    pub accessor: Option<String>,
    /// A clause that includes the sender: `ci updated prod/web to version 3`.
    pub text: String,
    /// Only a proven cause may be called the cause. One that an older release stored is suspected.
    #[serde(default)]
    pub basis: CauseBasis,
    /// The job version that the act made, if it did no more than submit the job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// The job whose outage passed the effect on, as `prod/db`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub through: Option<String>,
    /// What was done to which object. It is `None` for a wrong count, and for a cause that an older release stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) act: Option<Arc<CauseAct>>,
    /// The steps from the act to the symptom, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) links: Vec<CauseLink>,
    /// The operation that the act is part of, as far as it had come when the doctor last saw the problem open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) operation: Option<Arc<Operation>>,
    /// A second suspect, or a second proven cause that took another allocation of the same outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) alternative: Option<Arc<ProblemCause>>,
}

/// How well the evidence supports a cause. The better basis sorts last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum CauseBasis {
    /// The act changed something that bears on the symptom, after the job last worked.
    #[default]
    Suspected,
    /// The log links the act to the symptom.
    Proven,
}

/// One step from the act of a cause to the symptom.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum CauseLink {
    /// The error or the scheduler's reason names what the act changed.
    NamedInError,
    /// The new version keeps failing, although a task of the old version has started since and works.
    OldVersionWorks,
    /// The new version worked at first, and failed this long after the act.
    FailedSoonAfter {
        nanos: i64,
        /// The evidence does not show whether the version worked, so it may have failed earlier.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_bound: bool,
    },
    /// The job has not worked on any node that has the versions of this one.
    NewOnNode,
    /// The write made a template restart the task.
    TemplateRestart,
    /// The task reads a variable whose last write came after the symptom, and whose earlier writes are not in the
    /// evidence.
    UnseenWrites { variable: String },
    /// The node may have died before the symptom, although Nomad marked it as down only afterwards.
    NoticedLate,
    /// The ACL policy was bound to the job's workload identity.
    WorkloadPolicy { job: String },
    /// The act took down a service that the job `reader` reads.
    ServiceDown {
        service: String,
        reader: String,
        /// The job that provides the service, unless the service or the previous step has its name.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        provider: Option<String>,
    },
    /// The act updated a job that provides the service, and that is not known to have failed.
    ProviderUpdated { service: String, reader: String },
    /// The act took down a CSI plugin that `user` needs, which names a job or a volume.
    PluginDown { plugin: String, user: String },
    /// This node was the last to leave, `of` all those that fitted the job.
    LastFittingNode { of: usize },
    /// The host volumes that the job asks for are on the node.
    VolumesOnNode { volumes: Vec<String> },
    /// This many other nodes that fit the job went down, or lost capacity, at the same time.
    NodesLostTogether { others: usize },
    /// The act took away nodes that fit the job.
    CapacityLost { resource: Resource },
    /// The act placed allocations on the nodes that fit the job.
    CapacityUsed { resource: Resource },
    /// The act placed an allocation that holds the port which the job needs.
    PortHeld { port: i64, node: String },
    /// The act made the job `by` preempt other allocations.
    Preemption { by: String },
}

impl CauseLink {
    /// Returns how long after its act a version that worked at first began to fail.
    pub fn time_to_failure(&self) -> Option<SignedDuration> {
        let CauseLink::FailedSoonAfter { nanos, .. } = self else { return None };
        Some(SignedDuration::from_nanos(*nanos))
    }

    /// Returns true if the link leads from one job to another that needs it.
    pub fn is_dependency(&self) -> bool {
        matches!(self, CauseLink::ServiceDown { .. } | CauseLink::ProviderUpdated { .. } | CauseLink::PluginDown { .. })
    }

    /// Returns true if the link leads from the act's whole operation, rather than from the one act.
    pub fn is_from_operation(&self) -> bool {
        matches!(self, CauseLink::CapacityLost { .. } | CauseLink::CapacityUsed { .. } | CauseLink::NewOnNode)
    }
}

impl ProblemCause {
    pub fn at(&self) -> Mark {
        Mark { index: self.index, time: self.time, or_earlier: false }
    }

    /// Returns the moment for people to read, which is only a bound if the entry merely noticed the cause.
    pub(crate) fn shown_at(&self) -> Mark {
        Mark { or_earlier: self.is_missed_heartbeat(), ..self.at() }
    }

    pub fn is_proven(&self) -> bool {
        self.basis == CauseBasis::Proven
    }

    /// Returns true if the cause is the silence of a node, which Nomad notices only after a delay.
    pub(crate) fn is_missed_heartbeat(&self) -> bool {
        self.act.as_ref().is_some_and(|act| matches!(act.change, ActChange::MissedHeartbeat { restore: None }))
    }

    /// Returns true if the job that passed the effect on was down, and had not merely been updated.
    pub(crate) fn is_outage_of_provider(&self) -> bool {
        self.through.is_some() && !matches!(self.links.last(), Some(CauseLink::ProviderUpdated { .. }))
    }

    /// Returns a suspect without typed facts, such as the audit's explanation of a wrong count.
    pub(crate) fn of_text(at: Mark, text: String) -> Self {
        ProblemCause {
            index: at.index,
            time: at.time,
            by: None,
            accessor: None,
            text,
            basis: CauseBasis::default(),
            version: None,
            through: None,
            act: None,
            links: Vec::new(),
            operation: None,
            alternative: None,
        }
    }

    /// Identifies the act's operation, or the act itself if it is not part of one.
    pub(crate) fn identity(&self) -> CauseIdentity {
        match &self.operation {
            Some(operation) => CauseIdentity::Operation(operation.first.index),
            None => self.identity_of_act(),
        }
    }

    /// Identifies the one act, even if it is part of an operation.
    pub(crate) fn identity_of_act(&self) -> CauseIdentity {
        CauseIdentity::Act(self.index, self.act.as_ref().map(|act| act.object.clone()))
    }

    /// Names the sender of an operation as the sender of this cause.
    pub(crate) fn with_sender_of(self, operation: &Operation) -> Self {
        let sender = operation.sender.as_ref();
        let accessor = sender.and_then(|sender| sender.accessor.clone());
        ProblemCause { by: sender.map(|sender| sender.name.clone()), accessor, ..self }
    }

    /// Returns the changes to a job that the act made.
    pub(crate) fn job_changes(&self) -> &[JobChange] {
        match self.act.as_ref().map(|act| &act.change) {
            Some(
                ActChange::Updated { changes, .. }
                | ActChange::Reverted { changes, .. }
                | ActChange::Scaled { changes },
            ) => changes,
            _ => &[],
        }
    }
}
