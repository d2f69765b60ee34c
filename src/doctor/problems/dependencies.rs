//! What a task needs from outside its job in order to start, and which of those things a problem shows to be broken.

use serde::{Deserialize, Serialize};

use super::facts::StageFacts;
use super::identity::short_hash;
use super::record::ProblemRecord;
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::job_name;

use crate::doctor::cluster::errors::{ClientError, ExternalSystem, FailedStep, FailureReason};
use crate::doctor::types::terms::{ProblemObject, ProblemSeverity};
use crate::types::JobKey;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Dependency {
    /// The host of a registry of images.
    Registry(String),
    /// The host from which an artifact is downloaded.
    FileServer(String),
    Vault,
    Consul,
    /// The job that provides a service.
    Job(JobKey),
    /// The CSI plugin with this ID.
    Plugin(String),
}

/// Identifies a dependency without its name, because a job can have taken a host from a secret. Ledgers store it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct DependencyId(String);

impl Dependency {
    pub fn id(&self) -> DependencyId {
        DependencyId(match self {
            Dependency::Registry(host) => short_hash(&["registry", host]),
            Dependency::FileServer(host) => short_hash(&["files", host]),
            Dependency::Vault => short_hash(&["vault"]),
            Dependency::Consul => short_hash(&["consul"]),
            Dependency::Job(key) => short_hash(&["job", &key.namespace, &key.id]),
            Dependency::Plugin(id) => short_hash(&["plugin", id]),
        })
    }

    /// Returns the system that gave this error, if the error says that the system itself fails.
    pub fn failing_in(error: &ClientError) -> Option<Self> {
        match (error.kind.step, error.kind.reason, error.kind.system()) {
            (FailedStep::Pull, FailureReason::Unreachable | FailureReason::Denied, _) => {
                error.server.clone().map(Dependency::Registry)
            }
            (FailedStep::Download, FailureReason::Unreachable, _) => error.server.clone().map(Dependency::FileServer),
            (_, FailureReason::Unreachable, Some(ExternalSystem::Vault)) => Some(Dependency::Vault),
            (_, FailureReason::Unreachable, Some(ExternalSystem::Consul)) => Some(Dependency::Consul),
            _ => None,
        }
    }

    /// Returns the words for the dependency at the start of a sentence.
    pub fn words(&self) -> String {
        match self {
            Dependency::Registry(host) => format!("The registry {host}"),
            Dependency::FileServer(host) => format!("The server {host}"),
            Dependency::Vault => "Vault".to_owned(),
            Dependency::Consul => "Consul".to_owned(),
            Dependency::Job(key) => format!("The job {}", job_name(key)),
            Dependency::Plugin(id) => format!("The CSI plugin {id}"),
        }
    }
}

impl ProblemRecord {
    /// Returns the jobs behind a problem of a plugin or a service. The answer about each of them includes the problem.
    pub(crate) fn providing_jobs(&self) -> &[JobKey] {
        let is_ended_warning = !self.open && self.severity != ProblemSeverity::Error;
        self.stage_facts().next().map_or(&[], |stage| stage.symptom.providing_jobs(is_ended_warning))
    }

    /// Returns true for a problem of a job, or of something that a job provides.
    pub(crate) fn is_of_job(&self) -> bool {
        self.object_kind == ProblemObject::Job || !self.providing_jobs().is_empty()
    }

    /// Returns true if the job's tasks have only exited with 1, which nearly every program does for any error.
    pub(crate) fn has_only_generic_exits(&self) -> bool {
        let mut failures = self.stage_facts().filter_map(|stage| stage.symptom.failure()).peekable();
        failures.peek().is_some() && failures.all(|failure| failure.issue == TaskIssue::Exit { code: 1, signal: 0 })
    }

    /// Returns the outside system that fails in this stage of the problem, unless an act explains the error. A job that
    /// has never worked may lack a login that it never had.
    pub(crate) fn failing_dependency(&self, stage: &StageFacts) -> Option<Dependency> {
        let kind = stage.details.error_kind.filter(|kind| kind.is_outside_fault())?;
        if stage.cause().is_some() || (self.never_worked && kind.reason == FailureReason::Denied) {
            return None;
        }
        Dependency::failing_in(&stage.client_error()?)
    }
}
