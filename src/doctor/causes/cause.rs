//! A cause as data: an act, the links from it to a symptom, and how far the log proves them.
//!
//! Ledgers store these types, and JSON shows them, so their names must stay, and a new field needs a default.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::acts::job_changes::JobChange;
use crate::acts::node_changes::NodeChange;
use crate::acts::operations::Operation;
use crate::fsm::table::RowKey;
use crate::health::Mark;
use crate::health::resources::Resource;
use crate::types::{Index, JobKey};

/// The act or event that led to a problem, or that may have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ProblemCause {
    pub index: Index,
    pub time: Option<Timestamp>,
    /// The name of a token or a workload, if the evidence has it.
    pub by: Option<String>,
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
    /// `None` for a wrong count, and for a cause that an older release stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) act: Option<Arc<CauseAct>>,
    /// The steps from the act to the symptom, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) links: Vec<CauseLink>,
    /// The operation that the act is part of, as far as it had come when the doctor last saw the problem open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) operation: Option<Arc<Operation>>,
    /// A second suspect. It takes the place of an update if the problems of other jobs show that to be innocent.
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

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CauseAct {
    pub object: ChangedObject,
    pub change: ActChange,
}

/// The object that the act of a cause changed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum ChangedObject {
    Job(JobKey),
    Deployment {
        id: String,
    },
    Node {
        id: String,
        name: String,
    },
    Variable(RowKey),
    Policy {
        name: String,
    },
    /// A host volume or a CSI volume, by the name that jobs ask for.
    Volume {
        namespace: String,
        name: String,
        is_csi: bool,
    },
    RootKey {
        id: String,
    },
    SchedulerConfig,
    Cluster,
}

/// What the act of a cause did to its object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum ActChange {
    Created,
    Changed,
    /// A job or a node was purged, a root key was removed, or another object was deleted.
    Deleted,
    /// The changes are empty if the version before is no longer known.
    Updated {
        version: u64,
        changes: Vec<JobChange>,
    },
    Reverted {
        to: u64,
        changes: Vec<JobChange>,
    },
    Scaled {
        changes: Vec<JobChange>,
    },
    Stopped,
    /// The job failed for an unknown reason.
    Failed,
    Signalled {
        task: String,
    },
    /// Somebody dispatched a run of the job.
    Dispatched,
    /// The scheduler placed an allocation of the job, although nobody had just asked for one.
    Placed,
    /// So many runs of the job have allocations.
    RunsPlaced {
        count: usize,
    },
    /// So many runs of the job have lasted far longer than the longest of those that succeeded.
    RunsOverdue {
        count: usize,
        first: String,
        usual_nanos: i64,
    },
    Paused,
    MarkedFailed,
    /// `restore` is the entry that brought the node back, if the node has not reconnected since.
    MissedHeartbeat {
        restore: Option<Index>,
    },
    MarkedDown,
    DrainStarted {
        message: Option<String>,
    },
    MadeIneligible {
        were_plans_rejected: bool,
    },
    Reregistered {
        changes: Vec<NodeChange>,
    },
    /// The node has these versions, such as `kernel.version = 6.14`, and the nodes on which the job worked have others.
    Joined {
        versions: Vec<String>,
    },
    /// If `is_exact` is false, the setting may have been on before.
    SwitchedOn {
        setting: String,
        is_exact: bool,
    },
    Restored,
}

/// One step from the act of a cause to the symptom.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum CauseLink {
    /// The error or the scheduler's reason names what the act changed.
    NamedInError,
    /// The allocations of the new version fail while those of the old version work beside them.
    OldVersionWorks,
    /// The new version worked at first, and failed this long after the act.
    FailedSoonAfter {
        nanos: i64,
    },
    /// The job has not worked on any node that has the versions of this one.
    NewOnNode,
    /// The write made a template restart the task.
    TemplateRestart,
    /// The ACL policy was bound to the job's workload identity.
    WorkloadPolicy {
        job: String,
    },
    ServiceDown {
        service: String,
        reader: String,
    },
    /// So many nodes fitted the job, and this one was the last to leave.
    LastFittingNode {
        of: usize,
    },
    /// The host volumes that the job asks for are on the node.
    VolumesOnNode {
        volumes: Vec<String>,
    },
    /// So many other nodes that fit the job went down at the same time.
    NodesLostTogether {
        others: usize,
    },
    /// The act took away nodes that fit the job.
    CapacityLost {
        resource: Resource,
    },
    /// The act placed allocations on the nodes that fit the job.
    CapacityUsed {
        resource: Resource,
    },
    PortHeld {
        port: i64,
        node: String,
    },
    Preemption {
        by: String,
    },
}

/// Two causes with the same identity are one act, or parts of one operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum CauseIdentity {
    /// An operation is known by its first entry.
    Operation(Index),
    /// One entry can change several objects.
    Act(Index, Option<ChangedObject>),
}

impl ChangedObject {
    pub(crate) fn host_volume(namespace: &str, name: &str) -> Self {
        ChangedObject::Volume { namespace: namespace.to_owned(), name: name.to_owned(), is_csi: false }
    }
}

impl CauseLink {
    /// Returns how long after its act a version that worked at first began to fail.
    pub fn time_to_failure(&self) -> Option<SignedDuration> {
        let CauseLink::FailedSoonAfter { nanos } = self else { return None };
        Some(SignedDuration::from_nanos(*nanos))
    }

    /// Whether the link is one from the whole operation, rather than from the one act.
    pub fn is_from_operation(&self) -> bool {
        matches!(self, CauseLink::CapacityLost { .. } | CauseLink::CapacityUsed { .. } | CauseLink::NewOnNode)
    }
}

impl ProblemCause {
    pub fn at(&self) -> Mark {
        Mark { index: self.index, time: self.time, or_earlier: false }
    }

    pub fn is_proven(&self) -> bool {
        self.basis == CauseBasis::Proven
    }

    /// A cause without typed facts, such as the audit's explanation of a wrong count.
    pub(crate) fn of_text(at: Mark, text: String, basis: CauseBasis) -> Self {
        ProblemCause {
            index: at.index,
            time: at.time,
            by: None,
            accessor: None,
            text,
            basis,
            version: None,
            through: None,
            act: None,
            links: Vec::new(),
            operation: None,
            alternative: None,
        }
    }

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

    /// Makes the cause proven if the condition holds, and a suspect if it does not.
    pub(crate) fn proven_if(self, is_proven: bool) -> Self {
        ProblemCause { basis: if is_proven { CauseBasis::Proven } else { CauseBasis::Suspected }, ..self }
    }

    pub(crate) fn proven(self) -> Self {
        self.proven_if(true)
    }

    pub(crate) fn suspected(self) -> Self {
        self.proven_if(false)
    }

    /// Names the sender of an operation as the sender of this cause.
    pub(crate) fn with_sender_of(self, operation: &Operation) -> Self {
        let sender = operation.sender.as_ref();
        let accessor = sender.and_then(|sender| sender.accessor.clone());
        ProblemCause { by: sender.map(|sender| sender.name.clone()), accessor, ..self }
    }

    /// Adds the next step towards the symptom.
    pub(crate) fn linked(mut self, link: CauseLink) -> Self {
        self.text += &link.words();
        self.links.push(link);
        self.word_as_operation();
        self
    }

    /// Takes what is now known of the operation that the act is part of.
    pub(crate) fn set_operation(&mut self, operation: Arc<Operation>) {
        self.operation = Some(operation);
        self.word_as_operation();
    }

    fn word_as_operation(&mut self) {
        if let Some(operation) = self.operation.as_ref().filter(|_| self.links.iter().any(CauseLink::is_from_operation))
        {
            self.text = operation.words() + &String::from_iter(self.links.iter().map(CauseLink::words));
        }
    }

    /// The changes to a job that the act made.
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
