//! Reads a job's services and their checks from the JSON of Nomad's API, without building the row of the job.

use raftscope_client::consul::{ConsulBlock, PlacedService, ServiceSpec};
use serde::Deserialize;

use super::ServiceRegistry;
use crate::cluster::model::statuses::JobType;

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
    consul: Option<ConsulBlock>,
    lifecycle: Option<TaskLifecycle>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct TaskLifecycle {
    hook: String,
    sidecar: bool,
}

impl ServiceOwner {
    /// Returns true for a group, a main task or a sidecar, which keep running as long as their allocation does.
    fn is_lasting(&self) -> bool {
        self.lifecycle.as_ref().is_none_or(|lifecycle| lifecycle.sidecar && lifecycle.hook != "poststop")
    }

    /// Returns the services of one task of this group, or those of the group itself.
    fn services_of<'d>(&'d self, task: Option<&'d ServiceOwner>) -> impl Iterator<Item = PlacedService<'d>> {
        let owner = task.unwrap_or(self);
        owner.services.iter().flatten().map(move |spec| PlacedService {
            group: &self.name,
            task: task.map(|task| &*task.name),
            namespace: ConsulBlock::namespace(owner.consul.as_ref(), self.consul.as_ref()),
            is_lasting: owner.is_lasting(),
            ports: &[],
            spec,
        })
    }
}

impl DeclaredChecks {
    fn group(&self, name: &str) -> Option<&ServiceOwner> {
        self.task_groups.iter().flatten().find(|group| group.name == name)
    }

    pub fn services_in(&self, registry: ServiceRegistry, group: &str) -> impl Iterator<Item = PlacedService<'_>> {
        let services = self.group(group).into_iter().flat_map(|group| {
            let of_tasks = group.tasks.iter().flatten().flat_map(|task| group.services_of(Some(task)));
            group.services_of(None).chain(of_tasks)
        });
        services.filter(move |service| ServiceRegistry::of(&service.spec.provider) == registry)
    }

    /// Returns the names of the group's main tasks and sidecars.
    pub fn lasting_tasks(&self, group: &str) -> impl Iterator<Item = &str> {
        let tasks = self.group(group).into_iter().flat_map(|group| group.tasks.iter().flatten());
        tasks.filter(|task| task.is_lasting()).map(|task| &*task.name)
    }
}
