//! The results of checks, as Consul's API gives them.

use serde::Deserialize;

/// The ID of a service that Nomad has registered begins with this prefix, which the ID of its allocation follows.
pub(super) const SERVICE_PREFIX: &str = "_nomad-task-";

const ALLOC_ID_LENGTH: usize = 36;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ConsulStatus {
    Passing,
    /// Consul's list of passing instances leaves the instance out, but its DNS does not.
    Warning,
    #[serde(alias = "maintenance")]
    Critical,
    #[serde(other)]
    Unknown,
}

impl ConsulStatus {
    pub fn name(self) -> &'static str {
        match self {
            ConsulStatus::Passing => "passing",
            ConsulStatus::Warning => "warning",
            ConsulStatus::Critical => "critical",
            ConsulStatus::Unknown => "unknown",
        }
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ConsulCheck {
    #[serde(rename = "CheckID")]
    pub id: String,
    pub name: String,
    pub node: String,
    /// The ID is empty for a check of the node.
    #[serde(rename = "ServiceID")]
    pub service_id: String,
    pub service_name: String,
    pub status: ConsulStatus,
    #[serde(rename = "Type", default)]
    pub(super) kind: String,
    /// The output can contain secrets.
    #[serde(default)]
    pub output: String,
    /// For maintenance, this is the reason that the operator gave.
    #[serde(default)]
    pub notes: String,
}

impl ConsulCheck {
    pub fn passes(&self) -> bool {
        self.status == ConsulStatus::Passing
    }

    pub fn is_maintenance(&self) -> bool {
        self.id == "_node_maintenance" || self.id.starts_with("_service_maintenance:")
    }

    pub(super) fn is_of_node(&self) -> bool {
        self.service_id.is_empty()
    }

    pub(super) fn shows_dead_agent(&self) -> bool {
        self.id == "serfHealth" && self.status == ConsulStatus::Critical
    }
}

/// The parts of the ID of a service that Nomad has registered.
pub(super) struct ServiceId<'i> {
    pub alloc: &'i str,
    /// The rest of the service's ID, after the ID of the allocation.
    pub end: &'i str,
}

impl<'i> ServiceId<'i> {
    pub fn parse(id: &'i str) -> Option<Self> {
        let (alloc, end) = id.strip_prefix(SERVICE_PREFIX)?.split_at_checked(ALLOC_ID_LENGTH)?;
        Some(ServiceId { alloc, end })
    }
}
