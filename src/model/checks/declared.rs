//! Reads the names of a job's checks from the JSON of Nomad's API, without building the row of the job.

use serde::Deserialize;

use super::ServiceRegistry;
use crate::model::statuses::JobType;

/// The checks that a version of a job declares.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct DeclaredChecks {
    #[serde(rename = "Type")]
    pub job_type: JobType,
    task_groups: Option<Vec<ServiceOwner>>,
}

/// A group or a task.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ServiceOwner {
    name: String,
    services: Option<Vec<ServiceSpec>>,
    tasks: Option<Vec<ServiceOwner>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ServiceSpec {
    pub name: String,
    #[serde(default)]
    provider: String,
    checks: Option<Vec<CheckSpec>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct CheckSpec {
    pub name: String,
    #[serde(default)]
    on_update: String,
}

/// A service that has checks. `task` is empty for a service of the group.
pub struct CheckedService<'d> {
    pub task: &'d str,
    pub spec: &'d ServiceSpec,
}

impl DeclaredChecks {
    pub fn services_of<'d>(&'d self, group: &'d str) -> impl Iterator<Item = CheckedService<'d>> {
        let groups = self.task_groups.iter().flatten().filter(move |own| own.name == group);
        let owners = groups.flat_map(|group| {
            [("", group)].into_iter().chain(group.tasks.iter().flatten().map(|task| (&*task.name, task)))
        });
        let services = owners
            .flat_map(|(task, owner)| owner.services.iter().flatten().map(move |spec| CheckedService { task, spec }));
        services.filter(|service| !service.spec.checks().is_empty())
    }
}

impl ServiceSpec {
    pub fn registry(&self) -> ServiceRegistry {
        ServiceRegistry::of(&self.provider)
    }

    pub fn checks(&self) -> &[CheckSpec] {
        self.checks.as_deref().unwrap_or_default()
    }
}

impl CheckSpec {
    /// Returns false if a deployment ignores the result of the check.
    pub fn is_required(&self) -> bool {
        self.on_update != "ignore"
    }
}
