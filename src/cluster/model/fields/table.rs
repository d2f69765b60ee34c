//! The classes of every field of a job, a group and a task. The fields inside a block have the classes of that block.
//!
//! The rows have the order of `engine/src/types/shapes.txt`, and a test compares the two.

use super::FieldClass::{self, *};

pub(super) type FieldTable = &'static [(&'static str, &'static [FieldClass])];

pub(super) const JOB: FieldTable = &[
    ("Stop", &[Bookkeeping]),
    // A job with another region, namespace or ID is another job.
    ("Region", &[Harmless]),
    ("Namespace", &[Harmless]),
    ("ID", &[Harmless]),
    ("ParentID", &[Derived]),
    ("Name", &[Harmless]),
    ("Type", &[Placement]),
    ("Priority", &[Harmless]),
    ("AllAtOnce", &[Placement]),
    ("Datacenters", &[NodeChoice]),
    ("NodePool", &[NodeChoice]),
    ("Constraints", &[NodeChoice]),
    ("Affinities", &[Harmless]),
    ("Spreads", &[Harmless]),
    ("TaskGroups", &[Parts]),
    // Only the copy in each group decides about health.
    ("Update", &[Harmless]),
    ("Multiregion", &[Placement]),
    ("Periodic", &[Schedule]),
    ("ParameterizedJob", &[Execution]),
    ("Dispatched", &[Derived]),
    ("DispatchIdempotencyToken", &[Derived]),
    ("Payload", &[Derived]),
    ("Meta", &[Execution]),
    ("ConsulNamespace", &[Identity]),
    ("VaultNamespace", &[Identity]),
    ("NomadTokenID", &[Bookkeeping]),
    ("Status", &[Bookkeeping]),
    ("StatusDescription", &[Bookkeeping]),
    ("Stable", &[Bookkeeping]),
    ("Version", &[Bookkeeping]),
    ("SubmitTime", &[Bookkeeping]),
    ("CreateIndex", &[Bookkeeping]),
    ("ModifyIndex", &[Bookkeeping]),
    ("JobModifyIndex", &[Bookkeeping]),
    ("UI", &[Harmless]),
    ("VersionTag", &[Bookkeeping]),
];

/// The row of a job can have these fields too: the submitter's tokens in older releases, and what raftscope attaches.
pub(super) const JOB_EXTRAS: FieldTable = &[
    ("ConsulToken", &[Bookkeeping]),
    ("VaultToken", &[Bookkeeping]),
    (crate::entry::redact::CredentialVariables::FIELD, &[Bookkeeping]),
];

pub(super) const GROUP: FieldTable = &[
    ("Name", &[Parts]),
    ("Count", &[Count]),
    ("Update", &[Health]),
    ("Migrate", &[Harmless]),
    ("Constraints", &[NodeChoice]),
    ("Scaling", &[Harmless]),
    ("RestartPolicy", &[Harmless]),
    ("Disconnect", &[Harmless]),
    ("Tasks", &[Parts]),
    ("EphemeralDisk", &[Placement]),
    ("Meta", &[Execution]),
    ("ReschedulePolicy", &[Harmless]),
    ("Affinities", &[Harmless]),
    ("Spreads", &[Harmless]),
    ("Networks", &[NodeChoice, Network]),
    ("Consul", &[Identity]),
    ("Services", &[Discovery]),
    ("Volumes", &[NodeChoice, Start]),
    ("ShutdownDelay", &[Harmless]),
    ("MaxRunDuration", &[Execution]),
    ("StopAfterClientDisconnect", &[Harmless]),
    ("MaxClientDisconnect", &[Harmless]),
    ("PreventRescheduleOnLost", &[Harmless]),
];

pub(super) const TASK: FieldTable = &[
    ("Name", &[Parts]),
    ("Driver", &[NodeChoice, Start]),
    ("User", &[Launch]),
    ("Config", &[DriverConfig]),
    ("Env", &[Execution]),
    ("Services", &[Discovery]),
    ("Vault", &[Identity]),
    ("Secrets", &[Inputs]),
    ("Consul", &[Identity]),
    ("Templates", &[Inputs]),
    ("Constraints", &[NodeChoice]),
    ("Affinities", &[Harmless]),
    ("Resources", &[Placement, Start]),
    ("RestartPolicy", &[Harmless]),
    ("DispatchPayload", &[Start]),
    // Tasks that never run at the same time share their resources.
    ("Lifecycle", &[Placement, Start]),
    ("Meta", &[Execution]),
    ("KillTimeout", &[Harmless]),
    ("LogConfig", &[Harmless]),
    ("Artifacts", &[Download]),
    ("Leader", &[Execution]),
    ("ShutdownDelay", &[Harmless]),
    ("VolumeMounts", &[Start]),
    ("ScalingPolicies", &[Harmless]),
    // The constraint that Nomad derives from a signal bears on placement.
    ("KillSignal", &[Harmless]),
    ("Kind", &[Derived]),
    ("CSIPluginConfig", &[Start]),
    ("Identity", &[Identity]),
    ("Identities", &[Identity]),
    ("Actions", &[Harmless]),
    ("Schedule", &[Execution]),
];

/// These paths lead from a group to settings that can break more than the rest of their block.
pub(super) const INSIDE_GROUP: &[(&[&str], FieldClass)] = &[
    (&["Services", "Connect", "SidecarService", "Proxy", "Upstreams"], Execution),
    (&["Services", "Connect", "SidecarService", "Proxy", "TransparentProxy"], Execution),
    (&["Services", "Connect", "SidecarService", "Proxy", "Config"], Execution),
    (&["Services", "Connect", "Gateway"], Execution),
    (&["Services", "Identity"], Identity),
    (&["Tasks", "Services", "Identity"], Identity),
];
