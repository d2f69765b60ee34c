//! What was done to the cluster, and by whom. An act is a fact; whether it caused anything is decided in `causes/`.
//!
//! Ledgers store these types, and JSON shows them, so their names must stay, and a new field needs a default.

use std::sync::Arc;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::view::ClusterView;
use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::node_changes::NodeChange;
use crate::cluster::acts::operations::Operation;
use crate::cluster::acts::senders::{Sender, sender_words};
use crate::cluster::health::Mark;
use crate::cluster::health::acts::{ActTarget, Intervention, RecentAct};
use crate::cluster::health::evals::StatusHold;
use crate::fsm::table::RowKey;
use crate::types::{Index, JobKey};

/// A request or an event that the evidence shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownAct {
    pub index: Index,
    pub time: Option<Timestamp>,
    /// The name of the sender, if a user or a workload sent the request.
    pub by: Option<String>,
    /// The accessor ID of the sender's token.
    pub accessor: Option<String>,
    /// The words to print in place of `by`, as when another token has the same name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    pub what: Arc<CauseAct>,
    /// The series of similar acts by one sender that this act is part of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<Arc<Operation>>,
}

/// What an act did, and to which object.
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
    /// The whole state, which a restore replaces.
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
    /// Somebody stopped the job's allocation with this short ID.
    AllocStopped {
        alloc: String,
    },
    /// The job failed for an unknown reason.
    Failed,
    /// The task was sent a signal.
    Signalled {
        task: String,
    },
    /// A template got a new text, and restarted its task.
    Reloaded {
        task: String,
    },
    /// Somebody dispatched a run of the job.
    Dispatched,
    /// The scheduler placed an allocation of the job, although nobody had just asked for one.
    Placed,
    /// This many runs of the job have allocations.
    RunsPlaced {
        count: usize,
    },
    /// This many runs of the job have lasted far longer than the longest of those that succeeded.
    RunsOverdue {
        count: usize,
        /// The name of the first of these runs, without that of its parent.
        first: String,
        /// The length of the longest run that succeeded.
        usual_nanos: i64,
    },
    /// Somebody paused the deployment.
    Paused,
    /// Somebody failed the deployment by hand.
    MarkedFailed,
    /// `restore` is the entry that brought the node back, if the node has not reconnected since.
    MissedHeartbeat {
        restore: Option<Index>,
    },
    /// The node was marked as down, and the evidence shows no missed heartbeat before that.
    MarkedDown,
    DrainStarted {
        message: Option<String>,
    },
    MadeIneligible {
        were_plans_rejected: bool,
    },
    /// The node registered again, with other properties.
    Reregistered {
        changes: Vec<NodeChange>,
    },
    /// The node has these versions, such as `kernel.version = 6.14`, and the nodes on which the job worked have others.
    Joined {
        versions: Vec<String>,
        /// The versions in which the node on which the job last worked differs from this one.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        instead_of: Vec<String>,
    },
    /// If `is_exact` is false, the setting may have been on before.
    SwitchedOn {
        setting: String,
        is_exact: bool,
    },
    Restored,
    /// Nomad made the evaluation that keeps this run pending after its end.
    HeldByEvaluation(StatusHold),
    /// A job that had been stopped was started again.
    Started,
    /// Somebody made Nomad go on with the job, or try it again, without changing it.
    Intervened {
        how: Intervention,
    },
    /// A node that had been down or disconnected sent a heartbeat.
    Returned,
    MadeEligible,
    DrainEnded,
    /// Somebody deleted a registration of this service of the job.
    Deregistered {
        service: String,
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

impl KnownAct {
    pub fn at(&self) -> Mark {
        Mark { index: self.index, time: self.time, or_earlier: false }
    }

    pub fn identity(&self) -> CauseIdentity {
        match &self.operation {
            Some(operation) => CauseIdentity::Operation(operation.id()),
            None => CauseIdentity::Act(self.index, Some(self.what.object.clone())),
        }
    }

    /// Sorts the changes of a node that has registered again. Those that `bears` accepts come first, because they bear
    /// on the symptom, and the rest follow in the order of their significance.
    pub fn leading_with(mut self, bears: impl Fn(&NodeChange) -> bool) -> Self {
        if let ActChange::Reregistered { changes } = &mut Arc::make_mut(&mut self.what).change {
            changes.sort_by_cached_key(|change| (!bears(change), change.significance()));
        }
        self
    }

    /// Returns true if both acts are the same entry's change of the same object.
    pub fn is_same(&self, other: &KnownAct) -> bool {
        self.index == other.index && self.what.object == other.what.object
    }
}

impl ClusterView<'_> {
    /// Returns an act. `by` is `None` if nobody is known to have done it.
    pub fn act(&self, at: Mark, by: Option<&Sender>, object: ChangedObject, change: ActChange) -> KnownAct {
        let name = by.map(Sender::to_string);
        let label =
            by.zip(name.as_ref()).map(|(by, name)| self.senders.namesakes.distinct(name, by.accessor()).clone());
        KnownAct {
            index: at.index,
            time: at.time,
            label: if label == name { None } else { label },
            by: name,
            accessor: by.map(Sender::accessor).filter(|accessor| !accessor.is_empty()).map(str::to_owned),
            what: Arc::new(CauseAct { object, change }),
            operation: self.tracker.operations.of(at.index).cloned().map(Arc::new),
        }
    }

    /// Returns the name of a sender, followed by its short accessor if another sender has the same name.
    pub fn name_of(&self, sender: &Sender) -> String {
        let name = sender.to_string();
        let distinct = self.senders.namesakes.distinct(&name, sender.accessor());
        // A token without a name keeps its whole accessor, which is shortened only when it is printed.
        if distinct == sender_words(&name) { name } else { distinct }
    }

    /// Returns something that happened without a request.
    pub fn event(&self, at: Mark, object: ChangedObject, change: ActChange) -> KnownAct {
        self.act(at, None, object, change)
    }

    /// Returns the act that deleted `target`, if the log has it.
    pub fn deletion(&self, target: &ActTarget, object: ChangedObject) -> Option<KnownAct> {
        self.health.acts.deletion(target).map(|act| self.act(act.at, act.by.as_ref(), object, ActChange::Deleted))
    }

    /// Returns the act that turned on a switch in the scheduler's configuration. `setting` is the name of the switch.
    pub fn switch(&self, switch: &RecentAct, setting: &str) -> KnownAct {
        let change = ActChange::SwitchedOn { setting: setting.to_owned(), is_exact: !switch.at.or_earlier };
        self.act(switch.at, switch.by.as_ref(), ChangedObject::SchedulerConfig, change)
    }
}
