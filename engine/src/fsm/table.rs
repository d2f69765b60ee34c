//! The rows of the smaller tables of the state.
//!
//! Jobs, summaries, evaluations, allocations, deployments and nodes have maps of their own in the state, and their rows
//! are in [`row`](super::row). The rows of all other tables share one map and one kind of change.

use std::sync::Arc;

use super::csi::{Plugin, Volume};
use super::id::{Id, Word};
use super::row::{Indexes, Origin, Scaling};
use crate::entry::content::Digest;
use crate::entry::redact::{Owner, Secrecy};
use crate::evidence::time::GoTime;
pub use crate::types::table::{Printed, TableName};
use crate::types::{Index, JobKey};

/// The key of a row, which is its namespace and its ID or name. The namespace is empty in a table that has none.
pub type RowKey = JobKey;

/// Returns the key of a row in a table without namespaces.
pub fn global(id: &str) -> RowKey {
    RowKey::new(Arc::default(), id)
}

/// Returns the key of an ACL token or a one-time token.
#[doc(hidden)]
pub fn token_key(accessor: &str) -> RowKey {
    TableName::AclTokens.row_key("", accessor)
}

impl TableName {
    /// Returns the key under which Nomad finds a row. Some tables ignore the case of the ID.
    #[doc(hidden)]
    pub fn row_key(self, namespace: &str, id: &str) -> RowKey {
        match self {
            TableName::AclTokens | TableName::OneTimeTokens | TableName::HostVolumes | TableName::RootKeys => {
                RowKey::new(namespace, id.to_ascii_lowercase())
            }
            _ => RowKey::new(namespace, id),
        }
    }

    /// Returns the name of the field by which other tables refer to this table's `ID`, or an empty text if none does.
    pub fn id_elsewhere(self) -> &'static str {
        match self {
            TableName::Jobs | TableName::JobVersions | TableName::PeriodicLaunches => "JobID",
            TableName::Allocs => "AllocID",
            TableName::Evals => "EvalID",
            TableName::Deployments => "DeploymentID",
            TableName::Nodes => "NodeID",
            _ => "",
        }
    }

    /// Returns which fields of the table's rows are secret.
    pub fn secrecy(self) -> Secrecy {
        Secrecy::Fields(match self {
            TableName::SiTokenAccessors | TableName::VaultAccessors => Owner::Accessor,
            TableName::AclAuthMethods => Owner::AuthMethod,
            TableName::JobSubmissions => Owner::Submission,
            TableName::Variables => Owner::Variable,
            TableName::AclTokens | TableName::OneTimeTokens | TableName::RootKeys => Owner::Keyring,
            TableName::Indexes => return Secrecy::Open,
            _ => Owner::Any,
        })
    }
}

/// Declares [`Detail`], and a getter on [`TableRow`] for each of its variants. Each row is `Variant getter(Type)`.
macro_rules! details {
    ($($(#[$about:meta])* $variant:ident $get:ident($detail:ty),)*) => {
        /// What the state machine looks at in a row, apart from its indexes.
        #[derive(Clone, Debug, Default, PartialEq)]
        pub enum Detail {
            #[default]
            Nothing,
            $($(#[$about])* $variant($detail),)*
        }

        impl TableRow {
            $(
                pub fn $get(&self) -> Option<&$detail> {
                    match &self.detail {
                        Detail::$variant(detail) => Some(detail),
                        _ => None,
                    }
                }
            )*
        }
    };
}

details! {
    /// The name of an ACL role.
    Role role(Arc<str>),
    AuthMethod auth_method(AuthMethod),
    /// The time at which a one-time token expires.
    OneTimeToken one_time_token(GoTime),
    /// The cluster's ID.
    Cluster cluster(Arc<str>),
    /// True while the eval broker is paused, which lets operators delete evaluations (1.3.2 and newer).
    Scheduler pause_eval_broker(bool),
    /// The state of a root key: `active`, `inactive`, `rekeying`, `prepublished` or `deprecated`.
    RootKey root_key(Word),
    Variable variable(Variable),
    /// The total size of a namespace's variables, in bytes.
    Quota quota(i64),
    Service service(Service),
    /// A job's scaling events, sorted by group (docs/nomad/state-rows.md 6.1).
    ScalingEvents scaling_events(Vec<GroupEvents>),
    /// A scaling policy, which has indexes of its own.
    ScalingPolicy scaling_policy(Arc<Scaling>),
    Plugin plugin(Plugin),
    Volume volume(Volume),
    HostVolume host_volume(HostVolume),
    VolumeClaim volume_claim(VolumeClaim),
    Submissions submissions(Vec<Submission>),
    /// When a periodic job was last launched, or `None` if the server took the time from its own clock.
    Launch launch(Option<GoTime>),
}

/// A row of one of the tables that share one map.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TableRow {
    pub indexes: Indexes,
    /// The origin of the value that was last written, or `None` if the state machine made the row by itself.
    pub origin: Option<Origin>,
    /// The origin of the value that was first written. The row keeps that value's CreateTime and SecretID.
    pub first: Option<Origin>,
    /// A digest of the row's content. It is set only in the tables where writing the same content again has no effect.
    pub content: Digest,
    pub detail: Detail,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthMethod {
    /// `OIDC` or `JWT`.
    pub kind: Arc<str>,
    /// True for the method that a login uses if it names none.
    pub default: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variable {
    pub size: i64,
    /// The ID of the lock on the variable. It is empty if there is no lock.
    pub lock_id: Arc<str>,
    /// The origin of the variable body that has the current `Lock`, or `None` if there is no lock.
    pub lock: Option<Origin>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Service {
    pub node_id: Id,
    pub alloc_id: Id,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScalingEvent {
    pub origin: Origin,
    pub create_index: Index,
}

/// The name of a task group with its events, newest first.
pub type GroupEvents = (Arc<str>, Vec<ScalingEvent>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostVolume {
    /// The name by which nodes and jobs refer to the volume.
    pub name: Arc<str>,
    pub node_id: Id,
    pub node_pool: Arc<str>,
    /// `pending`, `ready` or `unavailable`.
    pub state: Word,
}

/// A task group's claim on a sticky host volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VolumeClaim {
    pub job_id: Arc<str>,
    pub task_group: Arc<str>,
    pub alloc_id: Id,
    pub volume_id: Arc<str>,
    pub volume_name: Arc<str>,
}

/// The submitted source of one version of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Submission {
    pub version: u64,
    pub job_modify_index: Index,
    pub origin: Origin,
}
