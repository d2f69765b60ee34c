//! The words of a row that decide health, as types. A row keeps them as text, because Nomad may add others.

use crate::fsm::row::{Alloc, Job};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientStatus {
    Pending,
    Running,
    Complete,
    Failed,
    Lost,
    /// Nomad calls this `unknown`.
    Disconnected,
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobType {
    Service,
    System,
    /// A batch job or a system batch job.
    Batch,
    Other,
}

impl ClientStatus {
    pub fn of(row: &Alloc) -> Self {
        match row.client_status.as_str() {
            "pending" => ClientStatus::Pending,
            "running" => ClientStatus::Running,
            "complete" => ClientStatus::Complete,
            "failed" => ClientStatus::Failed,
            "lost" => ClientStatus::Lost,
            "unknown" => ClientStatus::Disconnected,
            _ => ClientStatus::Other,
        }
    }

    /// Returns true if the servers have set the status, because the client was silent.
    pub fn is_out_of_contact(self) -> bool {
        matches!(self, ClientStatus::Lost | ClientStatus::Disconnected)
    }
}

impl JobType {
    pub fn of(job: &Job) -> Self {
        match job.kind.as_str() {
            "service" => JobType::Service,
            "system" => JobType::System,
            "batch" | "sysbatch" => JobType::Batch,
            _ => JobType::Other,
        }
    }
}
