//! Lists the msgpack keys that each Nomad release added or removed, and the structs that hold them.

use crate::entry::message_type::numbers::*;
use crate::entry::record_type;
use crate::types::Version;

/// A struct within a request or a snapshot record. Nomad writes it with all its fields, even the empty ones.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    /// The body of a request with this message type.
    Request(u8),
    Job,
    Group,
    Task,
    Node,
    NodeResources,
    Processors,
    Topology,
    Alloc,
    NetworkStatus,
    Deployment,
    DeploymentUpdate,
    SchedulerConfig,
    Namespace,
    Token,
    Variable,
}

impl Part {
    /// Returns the struct under a key of this one. The key can also hold a list of such structs.
    pub fn child(self, key: &[u8]) -> Option<Part> {
        Some(match (self, key) {
            (Part::Request(_), b"Job") => Part::Job,
            (Part::Request(_), b"Node") => Part::Node,
            (Part::Request(_), b"Deployment") => Part::Deployment,
            (Part::Request(_), b"DeploymentUpdate" | b"DeploymentUpdates") => Part::DeploymentUpdate,
            (Part::Request(_), b"Namespaces") => Part::Namespace,
            (Part::Request(_), b"Token" | b"Tokens") => Part::Token,
            (Part::Request(_), b"Var") => Part::Variable,
            (Part::Request(SCHEDULER_CONFIG), b"Config") => Part::SchedulerConfig,
            (Part::Request(CLIENT_UPDATE), b"Alloc") => Part::Alloc,
            (Part::Alloc, b"NetworkStatus") => Part::NetworkStatus,
            (Part::Node, b"NodeResources") => Part::NodeResources,
            (Part::NodeResources, b"Processors") => Part::Processors,
            (Part::Processors, b"Topology") => Part::Topology,
            (Part::Job, b"TaskGroups") => Part::Group,
            (Part::Group, b"Tasks") => Part::Task,
            _ => return None,
        })
    }

    /// Returns some of the keys that every release writes, even if their values are empty.
    pub fn constant_keys(self) -> &'static [&'static str] {
        match self {
            Part::Request(JOB_REGISTER) => &["Region"],
            Part::Job => &["AllAtOnce", "Meta", "Periodic", "StatusDescription"],
            _ => &[],
        }
    }

    /// True for a struct that has to be read for its children, even if none of its own keys changed.
    pub fn is_read_for_children(self) -> bool {
        matches!(self, Part::Request(_) | Part::Alloc | Part::Processors)
    }

    /// Returns the struct that a type of snapshot record holds, if any of its keys has changed (docs/nomad/fsm.md 5).
    pub fn of_record(kind: u8) -> Option<Part> {
        Some(match kind {
            record_type::NODE => Part::Node,
            record_type::JOB => Part::Job,
            record_type::ACL_TOKEN => Part::Token,
            record_type::SCHEDULER_CONFIG => Part::SchedulerConfig,
            record_type::VARIABLE => Part::Variable,
            record_type::NAMESPACE => Part::Namespace,
            _ => return None,
        })
    }
}

/// The addition or removal of one key.
pub(super) struct KeyChange {
    pub part: Part,
    pub key: &'static str,
    /// For a removed key, a key that was added to the same struct later than it. If both keys are missing, the writer
    /// may be older than the removed key, so its absence proves nothing. This is `None` for an added key.
    pub removed_beside: Option<&'static str>,
    /// No older release has the change.
    pub earliest: Version,
    /// This release and all newer ones have the change.
    pub latest: Version,
}

const fn added(part: Part, key: &'static str, (major, minor, patch): (u16, u16, u16)) -> KeyChange {
    let version = Version::new(major, minor, patch);
    KeyChange { part, key, removed_beside: None, earliest: version, latest: version }
}

const fn removed(part: Part, key: &'static str, version: (u16, u16, u16), newer_key: &'static str) -> KeyChange {
    KeyChange { removed_beside: Some(newer_key), ..added(part, key, version) }
}

impl KeyChange {
    /// Sets `latest` for a change that was backported, or that happened somewhere between two recorded releases.
    const fn at_the_latest(self, major: u16, minor: u16, patch: u16) -> Self {
        KeyChange { latest: Version::new(major, minor, patch), ..self }
    }
}

/// The keys of a job registration that distinguish the release lines. They take precedence over the other keys, which
/// Nomad Enterprise may backport.
pub(super) const MAIN_KEYS: &[KeyChange] = &[
    added(Part::Request(JOB_REGISTER), "PreserveCounts", (0, 12, 0)),
    added(Part::Request(JOB_REGISTER), "Eval", (0, 12, 1)),
    added(Part::Job, "DispatchIdempotencyToken", (1, 1, 3)),
    added(Part::Request(JOB_REGISTER), "EvalPriority", (1, 2, 4)),
    added(Part::Job, "NodePool", (1, 6, 0)),
    added(Part::Job, "UI", (1, 8, 0)),
    added(Part::Job, "VersionTag", (1, 9, 0)),
    removed(Part::Job, "VaultToken", (1, 10, 0), "VersionTag"),
    added(Part::Request(JOB_REGISTER), "PreserveResources", (1, 11, 0)),
];

/// All other changes. They come from docs/nomad/fsm.md 3, and from the logs of real servers in `fixtures/`.
pub(super) const OTHER_KEYS: &[KeyChange] = &[
    added(Part::Job, "Namespace", (0, 7, 0)),
    added(Part::Group, "ReschedulePolicy", (0, 8, 0)),
    added(Part::Node, "SchedulingEligibility", (0, 8, 0)),
    added(Part::Node, "LastDrain", (1, 1, 0)),
    added(Part::Request(EVAL_UPDATE), "IdempotencyToken", (1, 1, 3)),
    added(Part::Request(JOB_DEREGISTER), "NoShutdownDelay", (1, 2, 4)),
    added(Part::Group, "MaxClientDisconnect", (1, 3, 0)),
    added(Part::Request(EVAL_DELETE), "UserInitiated", (1, 3, 2)),
    added(Part::SchedulerConfig, "PauseEvalBroker", (1, 3, 2)),
    added(Part::Request(JOB_REGISTER), "Deployment", (1, 3, 10)).at_the_latest(1, 4, 5),
    added(Part::Token, "Roles", (1, 4, 0)),
    added(Part::Request(EVAL_DELETE), "Filter", (1, 4, 3)),
    added(Part::Task, "Identity", (1, 4, 10)).at_the_latest(1, 5, 0),
    added(Part::Request(JOB_DEREGISTER), "SubmitTime", (1, 5, 11)).at_the_latest(1, 6, 4),
    added(Part::Node, "NodePool", (1, 6, 0)),
    added(Part::Namespace, "NodePoolConfiguration", (1, 6, 0)),
    added(Part::Namespace, "VaultConfiguration", (1, 6, 4)).at_the_latest(1, 7, 7),
    added(Part::Variable, "Lock", (1, 6, 4)).at_the_latest(1, 7, 7),
    added(Part::Task, "Actions", (1, 7, 0)),
    added(Part::NodeResources, "Processors", (1, 7, 0)),
    added(Part::Topology, "Nodes", (1, 7, 8)).at_the_latest(1, 9, 7),
    added(Part::NetworkStatus, "AddressIPv6", (1, 7, 8)).at_the_latest(1, 9, 7),
    added(Part::Deployment, "ModifyTime", (1, 9, 2)),
    added(Part::DeploymentUpdate, "UpdatedAt", (1, 9, 2)),
    added(Part::Node, "NodeMaxAllocs", (1, 10, 0)).at_the_latest(1, 10, 5),
    added(Part::Node, "IdentitySigningKeyID", (1, 11, 0)),
    added(Part::Request(NODE_STATUS), "IdentitySigningKeyID", (1, 11, 0)),
    added(Part::Task, "Secrets", (1, 11, 0)).at_the_latest(1, 11, 2),
    removed(Part::Request(PLAN), "NodePreemptions", (1, 11, 1), "AllocsStopped"),
    removed(Part::Request(CLIENT_UPDATE), "AllocsStopped", (1, 11, 1), "IdempotencyToken"),
    added(Part::Group, "MaxRunDuration", (2, 0, 0)).at_the_latest(2, 0, 5),
    added(Part::SchedulerConfig, "NodeLimitForFeasibilityChecks", (2, 0, 0)).at_the_latest(2, 0, 5),
    added(Part::Namespace, "RequiredExtraClaims", (2, 0, 0)).at_the_latest(2, 0, 5),
    added(Part::Request(VERSION_TAG), "Latest", (2, 0, 1)),
];

/// A set of changes. It has one bit for each item of [`MAIN_KEYS`], followed by one for each item of [`OTHER_KEYS`].
pub(super) type KeySet = u128;

const _: () = assert!(MAIN_KEYS.len() + OTHER_KEYS.len() <= KeySet::BITS as usize);

/// The set of all [`MAIN_KEYS`].
pub(super) const MAIN: KeySet = (1 << MAIN_KEYS.len()) - 1;

/// Returns the changes in a set, each with its bit.
pub(super) fn changes(set: KeySet) -> impl Iterator<Item = (KeySet, &'static KeyChange)> {
    let all = MAIN_KEYS.iter().chain(OTHER_KEYS).enumerate();
    all.map(|(position, change)| (1 << position, change)).filter(move |(bit, _)| set & bit != 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::shapes;

    /// The numbers count the fields of Nomad 2.0.5 that have no known release. They must not grow.
    #[test]
    fn a_new_field_of_a_job_has_its_release() {
        for (part, name, undated) in [(Part::Job, "Job", 31), (Part::Group, "TaskGroup", 20), (Part::Task, "Task", 28)]
        {
            let is_dated = |key| changes(KeySet::MAX).any(|(_, change)| change.part == part && change.key == key);
            let fields = shapes::named(name).unwrap().fields.iter().filter(|field| !is_dated(field.name));
            assert_eq!(fields.count(), undated, "OTHER_KEYS and shapes.txt must both have a new field of {name}");
        }
    }
}
