//! Defines the parts of Nomad's answers that a restart needs, and what they mean.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use jiff::Timestamp;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use crate::consul::{CheckSpec, ConsulBlock, PlacedService, ServiceSpec};
use crate::secrets;
use crate::settings::Period;
use crate::versions::Definition;

/// Declares structs that are read from Nomad's JSON, in which every field can be missing.
macro_rules! answers {
    ($($(#[$attribute:meta])* $visibility:vis struct $name:ident { $($fields:tt)* })*) => {$(
        $(#[$attribute])*
        #[derive(Clone, Debug, Default, Deserialize)]
        #[serde(rename_all = "PascalCase", default)]
        $visibility struct $name { $($fields)* }
    )*};
}

answers! {
    pub struct Alloc {
        #[serde(rename = "ID")]
        pub id: String,
        pub name: String,
        #[serde(rename = "JobID")]
        pub job: String,
        pub task_group: String,
        #[serde(rename = "NodeID")]
        pub node_id: String,
        pub job_version: u64,
        pub node_name: String,
        pub client_status: String,
        pub desired_status: String,
        pub preempted_by_allocation: String,
        pub next_allocation: Option<String>,
        /// The delayed evaluation that will replace this failed allocation, if there is one.
        #[serde(rename = "FollowupEvalID")]
        pub followup_eval: String,
        pub reschedule_tracker: Option<RescheduleTracker>,
        pub create_index: u64,
        /// Nanoseconds since 1970.
        pub create_time: i64,
        /// Nanoseconds since 1970.
        pub modify_time: i64,
        pub deployment_status: Option<DeploymentStatus>,
        pub desired_transition: Option<DesiredTransition>,
        pub task_states: Option<BTreeMap<String, TaskState>>,
    }
    pub struct RescheduleTracker {
        events: Option<Vec<RescheduleEvent>>,
    }
    struct RescheduleEvent {
        /// Nanoseconds since 1970.
        reschedule_time: i64,
    }
    struct ReschedulePolicy {
        attempts: usize,
        /// Nanoseconds.
        interval: i64,
        unlimited: bool,
    }
    /// The answer for one allocation, of which only its version of the job is read.
    pub struct AllocJob {
        pub job: Option<Job>,
    }
    pub struct JobName {
        #[serde(rename = "ID")]
        pub id: String,
        pub namespace: String,
    }
    pub struct ListedJob {
        #[serde(flatten)]
        pub name: JobName,
        #[serde(rename = "ParentID")]
        pub parent: String,
        pub status: String,
        pub periodic: bool,
    }
    pub struct Node {
        #[serde(rename = "ID")]
        pub id: String,
        pub name: String,
        pub status: String,
        pub scheduling_eligibility: String,
        pub drain: bool,
        pub last_drain: Option<LastDrain>,
    }
    pub struct LastDrain {
        pub status: String,
        /// Nomad gives it in whole seconds.
        pub updated_at: Timestamp,
    }
    pub struct VariableName {
        pub path: String,
        pub namespace: String,
    }
    pub struct RegisteredService {
        #[serde(rename = "ID")]
        pub id: String,
    }
    pub struct DeploymentStatus {
        pub canary: bool,
        pub healthy: Option<bool>,
    }
    pub struct DesiredTransition {
        pub migrate: Option<bool>,
    }
    pub struct TaskState {
        pub state: String,
        pub failed: bool,
        pub started_at: Option<Timestamp>,
        pub events: Option<Vec<TaskEvent>>,
    }
    pub struct TaskEvent {
        #[serde(rename = "Type")]
        pub kind: String,
        pub display_message: String,
        pub restart_reason: String,
        /// Nanoseconds since 1970.
        pub time: i64,
        /// How long the task waits after an event of the kind `Restarting`, in nanoseconds.
        pub start_delay: i64,
    }
    /// The last result of a check that Nomad runs itself.
    pub struct Check {
        pub check: String,
        pub service: String,
        pub task: String,
        pub mode: String,
        pub output: String,
        pub status: String,
        /// Seconds since 1970.
        pub timestamp: i64,
    }
    pub struct Deployment {
        pub modify_index: u64,
        job_version: u64,
        job_create_index: u64,
        #[serde(rename = "ID")]
        pub id: String,
        pub status: String,
    }
    pub struct Evaluation {
        #[serde(rename = "ID")]
        pub id: String,
        #[serde(rename = "NodeID")]
        pub node_id: String,
        pub status: String,
        pub create_index: u64,
        #[serde(rename = "FailedTGAllocs")]
        pub failed_groups: Option<BTreeMap<String, Placement>>,
    }
    /// Why the scheduler could not place an allocation.
    pub struct Placement {
        pub constraint_filtered: Option<BTreeMap<String, u64>>,
        pub dimension_exhausted: Option<BTreeMap<String, u64>>,
    }
    pub struct Group {
        pub name: String,
        pub count: usize,
        #[serde(skip)]
        pub definition: Definition,
        reschedule_policy: Option<ReschedulePolicy>,
        pub migrate: Option<Migrate>,
        shutdown_delay: Option<u64>,
        services: Option<Vec<ServiceSpec>>,
        tasks: Vec<Task>,
        consul: Option<ConsulBlock>,
    }
    /// A client judges the replacement of a stopped allocation by these times, which are in nanoseconds.
    pub struct Migrate {
        min_healthy_time: u64,
        healthy_deadline: u64,
    }
    struct Task {
        name: String,
        env: Option<BTreeMap<String, String>>,
        kill_timeout: u64,
        shutdown_delay: u64,
        lifecycle: Option<Lifecycle>,
        services: Option<Vec<ServiceSpec>>,
        consul: Option<ConsulBlock>,
    }
    struct Lifecycle {
        hook: String,
        sidecar: bool,
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(remote = "Self", rename_all = "PascalCase", default)]
pub struct Job {
    #[serde(rename = "ID")]
    pub id: String,
    #[serde(rename = "Type")]
    pub kind: String,
    pub version: u64,
    pub create_index: u64,
    pub job_modify_index: u64,
    pub stop: bool,
    periodic: Option<IgnoredAny>,
    parameterized_job: Option<IgnoredAny>,
    dispatched: bool,
    pub task_groups: Vec<Group>,
}

/// `remote = "Self"` turns the derived code into the inherent function `Job::deserialize`. This calls it, and then
/// gives each group its definition.
impl<'de> Deserialize<'de> for Job {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Job, D::Error> {
        let json = Value::deserialize(deserializer)?;
        let mut job = Job::deserialize(&json).map_err(serde::de::Error::custom)?;
        for (group, definition) in job.task_groups.iter_mut().zip(Definition::of_groups(json)) {
            group.definition = definition;
        }
        Ok(job)
    }
}

#[derive(Clone, Copy, PartialEq)]
pub enum Provider {
    Nomad,
    Consul,
}

/// A check in a job, with the task that declares its service.
pub struct ServiceCheck<'g> {
    /// The task is `None` for a service of the group.
    pub task: Option<&'g str>,
    pub check: &'g CheckSpec,
}

impl Provider {
    fn of(service: &ServiceSpec) -> Provider {
        if service.provider == "nomad" { Provider::Nomad } else { Provider::Consul }
    }
}

impl TaskState {
    pub fn is_running(&self) -> bool {
        self.state == "running"
    }

    pub fn is_done(&self) -> bool {
        self.state == "dead" && !self.failed
    }
}

impl Alloc {
    /// Returns the first eight characters of the ID, as Nomad prints it.
    pub fn short(&self) -> &str {
        short(&self.id)
    }

    /// Returns true if the allocation runs or is about to, as far as the servers know.
    pub fn is_live(&self) -> bool {
        let is_over = ["complete", "failed", "lost"].contains(&&*self.client_status);
        self.desired_status == "run" && !is_over
    }

    /// Returns the ID of the allocation's replacement. An allocation that outlives a disconnect keeps that ID, and runs
    /// on.
    pub fn next(&self) -> Option<&str> {
        self.next_allocation.as_deref().filter(|id| !id.is_empty())
    }

    /// Returns true if somebody has stopped the allocation, or a drain is moving it.
    pub fn is_leaving(&self) -> bool {
        self.desired_status != "run" || self.is_migrating()
    }

    /// Returns true if the allocation is live, and nobody has told it to leave.
    pub fn stays(&self) -> bool {
        self.is_live() && !self.is_leaving()
    }

    pub fn is_unreachable(&self) -> bool {
        ["lost", "unknown"].contains(&&*self.client_status)
    }

    /// Returns true if the allocation's tasks have ended by themselves, without a failure.
    pub fn has_finished(&self) -> bool {
        self.client_status == "complete" && !self.is_leaving()
    }

    pub fn is_preempted(&self) -> bool {
        self.desired_status == "evict"
    }

    /// Returns the words that follow the ID of a preempted allocation in a message.
    pub fn preemption(&self) -> String {
        match short(&self.preempted_by_allocation) {
            "" => "was preempted".into(),
            preemptor => format!("was preempted by allocation {preemptor}"),
        }
    }

    pub fn is_migrating(&self) -> bool {
        self.desired_transition.as_ref().is_some_and(|transition| transition.migrate == Some(true))
    }

    pub fn tasks(&self) -> impl Iterator<Item = (&str, &TaskState)> {
        self.task_states.iter().flatten().map(|(name, task)| (&**name, task))
    }

    pub fn task(&self, name: &str) -> Option<&TaskState> {
        self.task_states.as_ref()?.get(name)
    }

    pub fn has_failed(&self) -> bool {
        self.client_status == "failed" || self.tasks().any(|(_, task)| task.failed)
    }

    /// Returns true if the allocation has failed, and the scheduler has neither stopped nor replaced it.
    pub fn awaits_replacement(&self) -> bool {
        self.client_status == "failed" && !self.is_leaving() && self.next().is_none()
    }

    pub fn is_canary(&self) -> bool {
        self.deployment_status.as_ref().is_some_and(|status| status.canary)
    }

    /// Returns whether the client found the allocation healthy when it was new, or `None` if it has not decided.
    pub fn client_verdict(&self) -> Option<bool> {
        self.deployment_status.as_ref()?.healthy
    }

    /// Returns the latest start of any task.
    pub fn started(&self) -> Option<Timestamp> {
        self.tasks().filter_map(|(_, task)| task.started_at).max()
    }

    /// Returns the last events of the tasks with their times, oldest first and without credentials.
    pub fn last_events(&self, group: &Group, limit: usize) -> Vec<(Timestamp, String)> {
        let mut events = Vec::new();
        for (name, task) in self.tasks() {
            for event in task.events.iter().flatten() {
                let Some(time) = event.timestamp() else { continue };
                let text = if event.display_message.is_empty() { &event.kind } else { &event.display_message };
                events.push((time, format!("{name}: {}", secrets::hide(text, group))));
            }
        }
        events.sort();
        events.split_off(events.len().saturating_sub(limit))
    }
}

impl Deployment {
    /// Returns true if the deployment is for this version of the job.
    pub fn is_of(&self, job: &Job) -> bool {
        self.job_version == job.version && self.job_create_index == job.create_index
    }

    /// Returns true if the deployment may still stop or start allocations.
    pub fn is_active(&self) -> bool {
        !["successful", "failed", "cancelled"].contains(&&*self.status)
    }
}

impl Node {
    pub fn is_ineligible(&self) -> bool {
        self.scheduling_eligibility == "ineligible"
    }

    /// Returns true if a drain was completed at or after `time`, and the node has not become eligible again.
    pub fn was_drained_since(&self, time: Timestamp) -> bool {
        let Some(drain) = &self.last_drain else { return false };
        self.is_ineligible() && drain.status == "complete" && drain.updated_at.as_second() >= time.as_second()
    }
}

impl Evaluation {
    pub fn is_blocked(&self) -> bool {
        self.status == "blocked"
    }

    /// Returns true if the evaluation is pending for the whole job. A delayed evaluation is only for the allocations
    /// that name it.
    pub fn is_imminent(&self, allocs: &[Alloc]) -> bool {
        self.status == "pending" && allocs.iter().all(|alloc| alloc.followup_eval != self.id)
    }

    /// Returns the reason if this evaluation could not place an allocation of the group.
    pub fn placement_failure(&self, group: &str) -> Option<String> {
        let placement = self.failed_groups.as_ref()?.get(group)?;
        let reasons = [&placement.dimension_exhausted, &placement.constraint_filtered];
        let reasons: Vec<_> = reasons.into_iter().flatten().flat_map(BTreeMap::keys).map(String::as_str).collect();
        let reasons = if reasons.is_empty() { vec!["none is eligible"] } else { reasons };
        Some(format!("no node can take the replacement: {}", reasons.join(", ")))
    }
}

impl Job {
    /// Returns true if the job only launches other jobs. A dispatched run keeps its parent's `parameterized` block.
    pub fn is_parent(&self) -> bool {
        self.periodic.is_some() || (self.parameterized_job.is_some() && !self.dispatched)
    }

    pub fn is_service(&self) -> bool {
        self.kind == "service"
    }

    /// Returns true if each allocation belongs to its node, and cannot move.
    pub fn is_per_node(&self) -> bool {
        ["system", "sysbatch"].contains(&&*self.kind)
    }

    pub fn is_system(&self) -> bool {
        self.kind == "system"
    }

    pub fn is_batch(&self) -> bool {
        ["batch", "sysbatch"].contains(&&*self.kind)
    }

    pub fn group(&self, name: &str) -> Option<&Group> {
        self.task_groups.iter().find(|group| group.name == name)
    }
}

impl Migrate {
    pub fn min_healthy_time(&self) -> Duration {
        Duration::from_nanos(self.min_healthy_time)
    }
}

impl fmt::Display for Migrate {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let healthy_time = Period(self.min_healthy_time());
        let deadline = Period(Duration::from_nanos(self.healthy_deadline));
        write!(f, "the migrate block, with a min_healthy_time of {healthy_time} and a healthy_deadline of {deadline}")
    }
}

impl Group {
    pub fn forbids_rescheduling(&self) -> bool {
        self.reschedule_policy.as_ref().is_some_and(|policy| !policy.unlimited && policy.attempts == 0)
    }

    /// Returns true if the group's policy has an attempt left for this failed allocation.
    pub fn may_reschedule(&self, alloc: &Alloc) -> bool {
        let Some(policy) = &self.reschedule_policy else { return false };
        let events = alloc.reschedule_tracker.iter().flat_map(|tracker| tracker.events.iter().flatten());
        let recent = events.filter(|event| alloc.modify_time.saturating_sub(event.reschedule_time) < policy.interval);
        policy.unlimited || recent.count() < policy.attempts
    }

    /// Returns the services that last as long as the allocation, each with its task if it has one.
    fn services(&self) -> impl Iterator<Item = (Option<&str>, &ServiceSpec)> {
        let tasks = self.tasks.iter().filter(|task| !self.is_ephemeral(&task.name));
        let of_tasks =
            tasks.flat_map(|task| task.services.iter().flatten().map(|service| (Some(&*task.name), service)));
        self.services.iter().flatten().map(|service| (None, service)).chain(of_tasks)
    }

    pub fn checks(&self, provider: Provider) -> impl Iterator<Item = ServiceCheck<'_>> {
        let services = self.services().filter(move |(_, service)| Provider::of(service) == provider);
        services.flat_map(|(task, service)| service.checks().iter().map(move |check| ServiceCheck { task, check }))
    }

    pub fn has_checks(&self, provider: Provider) -> bool {
        self.checks(provider).next().is_some()
    }

    /// Returns the longest [`CheckSpec::lag`] of the group's checks.
    pub fn check_lag(&self) -> Duration {
        self.services().flat_map(|(_, service)| service.checks().iter()).map(CheckSpec::lag).max().unwrap_or_default()
    }

    pub fn has_any_checks(&self) -> bool {
        self.has_checks(Provider::Nomad) || self.has_checks(Provider::Consul)
    }

    /// Returns true if the group itself, and not just one of its tasks, has a service in Nomad's catalog.
    pub fn has_nomad_group_service(&self) -> bool {
        self.services.iter().flatten().any(|service| Provider::of(service) == Provider::Nomad)
    }

    pub fn has_unchecked_service(&self) -> bool {
        self.services().any(|(_, service)| service.checks().is_empty())
    }

    pub fn consul_services(&self) -> Vec<PlacedService<'_>> {
        let mut placed = Vec::new();
        // `None` selects the services of the group itself.
        for task in [None].into_iter().chain(self.tasks.iter().map(Some)) {
            let services = task.map_or(&self.services, |task| &task.services).iter().flatten();
            placed.extend(services.filter(|spec| Provider::of(spec) == Provider::Consul).map(|spec| PlacedService {
                group: &self.name,
                task: task.map(|task| &*task.name),
                namespace: ConsulBlock::namespace(task.and_then(|task| task.consul.as_ref()), self.consul.as_ref()),
                is_lasting: task.is_none_or(|task| !self.is_ephemeral(&task.name)),
                ports: &[],
                spec,
            }));
        }
        placed
    }

    /// Returns the names and values in the `env` blocks of the group's tasks.
    pub fn environment(&self) -> impl Iterator<Item = (&String, &String)> {
        self.tasks.iter().flat_map(|task| task.env.iter().flatten())
    }

    pub fn has_task(&self, name: &str) -> bool {
        self.tasks.iter().any(|task| task.name == name)
    }

    pub fn main_tasks(&self) -> impl Iterator<Item = &str> {
        self.tasks.iter().filter(|task| task.lifecycle.is_none()).map(|task| &*task.name)
    }

    /// Returns the names of the main tasks and the sidecars.
    pub fn lasting_tasks(&self) -> impl Iterator<Item = &str> {
        self.tasks.iter().map(|task| &*task.name).filter(|name| !self.is_ephemeral(name))
    }

    fn lifecycle(&self, name: &str) -> Option<&Lifecycle> {
        self.tasks.iter().find(|task| task.name == name)?.lifecycle.as_ref()
    }

    /// Returns true if a task runs only at the start or the end of an allocation.
    pub fn is_ephemeral(&self, task: &str) -> bool {
        self.lifecycle(task).is_some_and(|lifecycle| !lifecycle.sidecar)
    }

    pub fn is_poststop(&self, task: &str) -> bool {
        self.lifecycle(task).is_some_and(|lifecycle| lifecycle.hook == "poststop")
    }

    /// Returns how long a client waits before it ends the tasks.
    pub fn shutdown_delay(&self) -> Duration {
        Duration::from_nanos(self.shutdown_delay.unwrap_or(0))
    }

    /// Returns the tasks that have a `shutdown_delay` of their own.
    pub fn delayed_tasks(&self) -> impl Iterator<Item = &str> {
        self.tasks.iter().filter(|task| task.shutdown_delay > 0).map(|task| &*task.name)
    }

    /// Returns how long the group's tasks may take to end, including all delays.
    pub fn shutdown_time(&self) -> Duration {
        let slowest_task = self.tasks.iter().map(|task| task.kill_timeout.saturating_add(task.shutdown_delay)).max();
        self.shutdown_delay().saturating_add(Duration::from_nanos(slowest_task.unwrap_or(0)))
    }
}

/// Returns the first eight characters of an ID.
pub fn short(id: &str) -> &str {
    id.get(..8).unwrap_or(id)
}
