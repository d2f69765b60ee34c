//! Defines enums for the statuses of rows and the types of jobs. A row keeps them as text, because Nomad may add
//! others.
//!
//! The traits give each kind of row the type of its own status, so that it cannot be compared with that of another.

use serde::{Deserialize, Deserializer};

use crate::entry::body::alloc::AllocBody;
use crate::entry::body::eval::EvalBody;
use crate::entry::body::job::JobBody;
use crate::entry::body::task_events::TaskState;
use crate::fsm::row::{Alloc, Deployment, Eval, Job, Node};

/// Declares an enum for each set of Nomad's words.
macro_rules! words {
    ($($name:ident { $($variant:ident = $word:literal),+ $(,)? })*) => {$(
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $name {
            $($variant,)+
            /// The word is missing, or belongs to a release that raftscope does not know.
            Other,
        }

        impl $name {
            #[inline]
            pub fn named(word: &str) -> Self {
                match word {
                    $($word => $name::$variant,)+
                    _ => $name::Other,
                }
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                String::deserialize(deserializer).map(|word| $name::named(&word))
            }
        }
    )*};
}

words! {
    JobType {
        Service = "service",
        System = "system",
        Batch = "batch",
        Sysbatch = "sysbatch",
    }
    JobStatus { Pending = "pending", Running = "running", Dead = "dead" }
    ClientStatus {
        Pending = "pending",
        Running = "running",
        Complete = "complete",
        Failed = "failed",
        Lost = "lost",
        Disconnected = "unknown",
    }
    DesiredStatus { Run = "run", Stop = "stop", Evict = "evict" }
    TaskStatus { Pending = "pending", Running = "running", Dead = "dead" }
    EvalStatus {
        Pending = "pending",
        Blocked = "blocked",
        Complete = "complete",
        Failed = "failed",
        Canceled = "canceled",
    }
    DeploymentStatus {
        Initializing = "initializing",
        Pending = "pending",
        Running = "running",
        Paused = "paused",
        Blocked = "blocked",
        Unblocking = "unblocking",
        Successful = "successful",
        Failed = "failed",
        Cancelled = "cancelled",
    }
    NodeStatus {
        Initializing = "initializing",
        Ready = "ready",
        Disconnected = "disconnected",
        Down = "down",
    }
    HostVolumeState { Ready = "ready" }
    NodeEligibility { Eligible = "eligible", Ineligible = "ineligible" }
}

impl JobType {
    /// Returns true if the job's tasks should never end.
    pub fn is_long_running(self) -> bool {
        matches!(self, JobType::Service | JobType::System)
    }

    /// Returns true for a batch job and for a system batch job.
    pub fn is_batch(self) -> bool {
        matches!(self, JobType::Batch | JobType::Sysbatch)
    }

    pub fn is_on_every_node(self) -> bool {
        matches!(self, JobType::System | JobType::Sysbatch)
    }
}

impl ClientStatus {
    /// Returns true if the servers have set the status, because the client was silent.
    pub fn is_out_of_contact(self) -> bool {
        matches!(self, ClientStatus::Lost | ClientStatus::Disconnected)
    }

    /// Returns true if the client has reported that all tasks have ended.
    pub fn has_ended(self) -> bool {
        matches!(self, ClientStatus::Complete | ClientStatus::Failed)
    }
}

impl DeploymentStatus {
    pub fn has_ended(self) -> bool {
        matches!(self, DeploymentStatus::Successful | DeploymentStatus::Failed | DeploymentStatus::Cancelled)
    }
}

impl NodeStatus {
    /// Returns true if the node has missed its heartbeats.
    pub fn is_lost(self) -> bool {
        matches!(self, NodeStatus::Down | NodeStatus::Disconnected)
    }
}

impl NodeEligibility {
    pub fn of(node: &Node) -> Self {
        NodeEligibility::named(node.eligibility.as_str())
    }
}

pub trait HasStatus {
    type Status;

    fn status(&self) -> Self::Status;
}

pub trait HasAllocStatus {
    fn client_status(&self) -> ClientStatus;
    fn desired_status(&self) -> DesiredStatus;
}

pub trait HasJobType {
    fn job_type(&self) -> JobType;
}

impl HasStatus for Job {
    type Status = JobStatus;

    fn status(&self) -> JobStatus {
        JobStatus::named(self.status.as_str())
    }
}

impl HasStatus for Deployment {
    type Status = DeploymentStatus;

    fn status(&self) -> DeploymentStatus {
        DeploymentStatus::named(self.status.as_str())
    }
}

impl HasStatus for Node {
    type Status = NodeStatus;

    fn status(&self) -> NodeStatus {
        NodeStatus::named(self.status.as_str())
    }
}

impl HasStatus for Eval {
    type Status = EvalStatus;

    fn status(&self) -> EvalStatus {
        EvalStatus::named(self.status.as_str())
    }
}

impl HasStatus for EvalBody<'_> {
    type Status = EvalStatus;

    fn status(&self) -> EvalStatus {
        EvalStatus::named(&self.status)
    }
}

impl HasStatus for TaskState<'_> {
    type Status = TaskStatus;

    fn status(&self) -> TaskStatus {
        TaskStatus::named(&self.state)
    }
}

impl HasAllocStatus for Alloc {
    fn client_status(&self) -> ClientStatus {
        ClientStatus::named(self.client_status.as_str())
    }

    fn desired_status(&self) -> DesiredStatus {
        DesiredStatus::named(self.desired_status.as_str())
    }
}

impl HasAllocStatus for AllocBody<'_> {
    fn client_status(&self) -> ClientStatus {
        ClientStatus::named(&self.client_status)
    }

    fn desired_status(&self) -> DesiredStatus {
        DesiredStatus::named(&self.desired_status)
    }
}

impl HasJobType for Job {
    fn job_type(&self) -> JobType {
        JobType::named(self.kind.as_str())
    }
}

impl HasJobType for JobBody<'_> {
    fn job_type(&self) -> JobType {
        JobType::named(&self.kind)
    }
}
