//! Says what a job needs of a node, apart from CPU, memory and disk, and when its allocations count as healthy.

use jiff::SignedDuration;

use super::LifecyclePhase;
use super::checks::GroupChecks;
use super::constraints::{Constraint, DistinctHosts, DistinctProperty, is_glob_match};
use super::devices::DeviceNeed;
use super::networks::{NetworkNeeds, PortNeeds};
use super::settings::DEFAULT_HEALTHY_DEADLINE;
use crate::entry::body::details::{GroupDetails, JobDetails, RequestedVolume};
use crate::entry::wire::Wire;
use crate::evidence::msgpack::Reader;

#[derive(Debug)]
pub struct JobNeeds {
    groups: Option<Vec<GroupNeeds>>,
    /// Unix nanoseconds, or 0 if the time is unknown.
    pub submit_time: i64,
}

#[derive(Debug)]
pub struct GroupNeeds {
    pub name: String,
    pub datacenters: Vec<String>,
    pub pool: String,
    pub constraints: Vec<Constraint>,
    pub distinct: Vec<DistinctProperty>,
    pub distinct_hosts: Option<DistinctHosts>,
    pub tasks: Vec<TaskNeeds>,
    pub devices: Vec<DeviceNeed>,
    pub ports: PortNeeds,
    pub networks: NetworkNeeds,
    /// Nomad judges a group without a network by the network of the group that it happened to place before.
    pub borrowed_networks: NetworkNeeds,
    pub host_volumes: Vec<VolumeNeed>,
    pub csi_volumes: Vec<VolumeNeed>,
    /// The names of the services that the group registers.
    pub services: Vec<String>,
    /// The time is in nanoseconds.
    pub min_healthy_time: i64,
    pub healthy_deadline: SignedDuration,
    /// True if each new version of a service job gets a deployment for this group.
    pub has_deployments: bool,
    pub has_manual_health: bool,
    pub checks: GroupChecks,
    /// True if a deployment waits for the group's checks, and not only for its tasks.
    pub is_judged_by_checks: bool,
}

#[derive(Debug)]
pub struct TaskNeeds {
    pub name: String,
    pub driver: String,
    pub lifecycle_phase: LifecyclePhase,
}

#[derive(Debug)]
pub struct VolumeNeed {
    pub source: String,
    pub is_per_alloc: bool,
    pub is_read_only: bool,
    pub is_sticky: bool,
    /// The modes are empty if the job does not give them.
    access_mode: String,
    attachment_mode: String,
}

impl JobNeeds {
    /// The needs of a job that cannot be read or decoded.
    pub const UNKNOWN: JobNeeds = JobNeeds { groups: None, submit_time: 0 };

    /// Returns true if the allocations of a group are known to work without this task.
    pub fn works_without(&self, group: &str, task: &str) -> bool {
        self.group(group)
            .and_then(|group| group.lifecycle_phase(task))
            .is_some_and(|lifecycle_phase| !lifecycle_phase.is_essential())
    }

    /// Returns the time within which a check stops a task that fails it from its start. `alloc` is a name such as
    /// `web.api[0]`.
    pub fn restart_window(&self, alloc: &str) -> Option<SignedDuration> {
        self.group_of_alloc(alloc)?.checks.restart_window
    }

    /// Returns the group of the allocation with this name. Names can contain dots, so the longest name that fits wins.
    pub fn group_of_alloc(&self, alloc: &str) -> Option<&GroupNeeds> {
        let (job_and_group, _) = alloc.rsplit_once('[')?;
        let is_named =
            |group: &&GroupNeeds| job_and_group.strip_suffix(&*group.name).is_some_and(|job| job.ends_with('.'));
        self.groups()?.iter().filter(is_named).max_by_key(|group| group.name.len())
    }

    pub fn decode(mut job: Reader<'_>) -> Self {
        let Ok(job) = JobDetails::read(&mut job) else { return JobNeeds::UNKNOWN };
        let groups: Vec<_> = job.groups.iter().map(|group| GroupNeeds::of(&job, group)).collect();
        // Nomad accepts no job without a group, so such a value is only a stub.
        JobNeeds { groups: (!groups.is_empty()).then_some(groups), submit_time: job.submit_time }
    }

    pub fn is_known(&self) -> bool {
        self.groups.is_some()
    }

    /// Returns `None` if the job is unknown.
    pub fn groups(&self) -> Option<&[GroupNeeds]> {
        self.groups.as_deref()
    }

    /// Returns `None` if the job lacks the group, or is unknown.
    pub fn group(&self, name: &str) -> Option<&GroupNeeds> {
        self.groups()?.iter().find(|group| group.name == name)
    }
}

impl VolumeNeed {
    fn of(volume: &RequestedVolume<'_>) -> Self {
        VolumeNeed {
            source: volume.source.to_string(),
            is_per_alloc: volume.is_per_alloc,
            is_read_only: volume.is_read_only,
            is_sticky: volume.is_sticky,
            access_mode: volume.access_mode.to_string(),
            attachment_mode: volume.attachment_mode.to_string(),
        }
    }

    /// Returns the name of the volume that the allocation with this number needs.
    pub fn name_for(&self, number: i64) -> String {
        if self.is_per_alloc { format!("{}[{number}]", self.source) } else { self.source.clone() }
    }

    /// Returns the access mode that a dynamic host volume must have.
    pub fn access_mode(&self) -> &str {
        match &*self.access_mode {
            "" if self.is_read_only => "single-node-reader-only",
            "" => "single-node-writer",
            mode => mode,
        }
    }

    pub fn attachment_mode(&self) -> &str {
        if self.attachment_mode.is_empty() { "file-system" } else { &self.attachment_mode }
    }

    /// Returns true if `read_only` rules out this access mode of a dynamic host volume, even if the block asks for it.
    /// The scheduler accepts the other modes for writers.
    pub fn rules_out(&self, access_mode: &str) -> bool {
        self.is_read_only && access_mode == "single-node-writer"
    }

    pub fn is_met_by(&self, name: &str) -> bool {
        name.strip_prefix(&*self.source)
            .is_some_and(|rest| if self.is_per_alloc { rest.starts_with('[') } else { rest.is_empty() })
    }
}

impl GroupNeeds {
    fn of(job: &JobDetails<'_>, group: &GroupDetails<'_>) -> Self {
        let of_tasks = group.tasks.iter().flat_map(|task| &task.constraints);
        let services = group.services.iter().chain(group.tasks.iter().flat_map(|task| &task.services));
        let tasks = group.tasks.iter().map(|task| TaskNeeds {
            name: task.name.to_string(),
            driver: task.driver.to_string(),
            lifecycle_phase: LifecyclePhase::of(&task.lifecycle.hook, task.lifecycle.is_sidecar),
        });
        let mut host_volumes = Vec::new();
        let mut csi_volumes = Vec::new();
        for (_, volume) in &group.volumes.0 {
            let volumes = if volume.kind == "csi" { &mut csi_volumes } else { &mut host_volumes };
            volumes.push(VolumeNeed::of(volume));
        }
        host_volumes.sort_by(|a, b| a.source.cmp(&b.source));
        csi_volumes.sort_by(|a, b| a.source.cmp(&b.source));
        let groups_to_borrow_from = if group.networks.is_empty() { &job.groups[..] } else { &[] };
        let for_job = job.constraints.iter().filter_map(|details| DistinctProperty::of(details, true));
        let for_group = group.constraints.iter().filter_map(|details| DistinctProperty::of(details, false));
        let checks = GroupChecks::of(services.clone());
        GroupNeeds {
            checks,
            is_judged_by_checks: checks.exist() && group.update.health_check == "checks",
            name: group.name.to_string(),
            datacenters: job.datacenters.iter().map(ToString::to_string).collect(),
            pool: job.pool.to_string(),
            constraints: job.constraints.iter().chain(&group.constraints).chain(of_tasks).map(Constraint::of).collect(),
            distinct: for_job.chain(for_group).collect(),
            tasks: tasks.collect(),
            services: services.map(|service| service.name.to_string()).collect(),
            min_healthy_time: group.update.min_healthy_time,
            healthy_deadline: match group.update.healthy_deadline {
                nanos @ 1.. => SignedDuration::from_nanos(nanos),
                _ => DEFAULT_HEALTHY_DEADLINE,
            },
            has_deployments: group.update.max_parallel > 0,
            has_manual_health: group.update.health_check == "manual",
            distinct_hosts: DistinctHosts::of(&job.constraints, &group.constraints),
            devices: group.tasks.iter().flat_map(|task| &task.resources.devices).map(DeviceNeed::of).collect(),
            ports: PortNeeds::of(group),
            networks: NetworkNeeds::of(group.networks.iter()),
            borrowed_networks: NetworkNeeds::of(groups_to_borrow_from.iter().flat_map(|other| &other.networks)),
            host_volumes,
            csi_volumes,
        }
    }

    /// Returns `None` if this version of the group has no such task.
    pub fn lifecycle_phase(&self, task: &str) -> Option<LifecyclePhase> {
        self.tasks.iter().find(|candidate| candidate.name == task).map(|task| task.lifecycle_phase)
    }

    /// Returns true if the group may run in this node pool. An empty name, on either side, matches any pool.
    pub fn has_pool(&self, pool: &str) -> bool {
        pool.is_empty() || ["", "all", pool].contains(&&*self.pool)
    }

    pub fn has_datacenter(&self, datacenter: &str) -> bool {
        self.datacenters.iter().any(|pattern| is_glob_match(pattern, datacenter))
    }

    /// Returns true if the group has the constraint that the scheduler writes as `text`.
    pub fn has_constraint(&self, text: &str) -> bool {
        self.constraints.iter().any(|constraint| constraint.to_string() == text.trim())
    }
}
