//! What a job needs of a node, whatever room it takes, and when its allocations count as started.

mod checks;
mod networks;

use jiff::SignedDuration;

use super::constraints::{Constraint, DistinctProperty, is_glob_match};
use super::nodes::TrackedNode;
use super::thresholds::DEFAULT_HEALTHY_DEADLINE;
use crate::acts::node_changes::{DriverState, NodeChange, NodeField, NodeValue};
use crate::entry::body::details::{GroupDetails, JobDetails, RequestedVolume};
pub use checks::GroupChecks;
use networks::NetworkNeeds;

#[derive(Debug, Default)]
pub struct JobNeeds {
    groups: Vec<GroupNeeds>,
    /// Unix nanoseconds.
    pub submit_time: i64,
}

#[derive(Debug, Default)]
pub struct GroupNeeds {
    pub name: String,
    pub datacenters: Vec<String>,
    pub pool: String,
    constraints: Vec<Constraint>,
    pub distinct: Vec<DistinctProperty>,
    pub tasks: Vec<TaskNeeds>,
    networks: NetworkNeeds,
    /// Nomad judges a group without a network by the network of the group that it happened to place before.
    borrowed_networks: NetworkNeeds,
    pub host_volumes: Vec<VolumeNeed>,
    pub csi_volumes: Vec<VolumeNeed>,
    /// The names of the services that it registers.
    pub services: Vec<String>,
    /// Nanoseconds.
    pub min_healthy_time: i64,
    pub healthy_deadline: SignedDuration,
    pub has_manual_health: bool,
    pub checks: GroupChecks,
    /// A deployment waits for its checks, and not only for its tasks.
    pub is_judged_by_checks: bool,
    /// Devices and CSI volumes exclude nodes too, by rules that only Nomad knows.
    has_other_needs: bool,
}

#[derive(Debug)]
pub struct TaskNeeds {
    pub name: String,
    pub driver: String,
    pub stage: TaskStage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskStage {
    /// The main tasks start when it has finished.
    Prestart,
    /// Sidecars count as main tasks.
    Main,
    /// It runs once, beside the main tasks.
    Poststart,
    Poststop,
}

impl TaskStage {
    /// Returns true if an allocation does not work while a task of this stage waits or fails.
    pub fn is_essential(self) -> bool {
        matches!(self, TaskStage::Prestart | TaskStage::Main)
    }
}

#[derive(Debug)]
pub struct VolumeNeed {
    pub source: String,
    is_per_alloc: bool,
    is_read_only: bool,
}

/// One reason for which a node does not fit a group.
#[derive(Clone, Copy, Debug)]
pub enum Objection<'n> {
    Pool,
    Datacenter,
    Constraint(&'n Constraint),
    Driver(&'n str),
    HostVolume(&'n VolumeNeed),
    Network(&'n str),
}

impl JobNeeds {
    /// Returns true if the allocations of a group are known to work without this task.
    pub fn works_without(&self, group: &str, task: &str) -> bool {
        self.group(group).and_then(|group| group.stage(task)).is_some_and(|stage| !stage.is_essential())
    }

    /// The time within which a check stops a task that fails it from its start. `alloc` is a name such as `web.api[0]`.
    pub fn restart_window(&self, alloc: &str) -> Option<SignedDuration> {
        let (job_and_group, _) = alloc.rsplit_once('[')?;
        let is_own =
            |group: &&GroupNeeds| job_and_group.strip_suffix(&*group.name).is_some_and(|job| job.ends_with('.'));
        self.groups.iter().filter(is_own).max_by_key(|group| group.name.len())?.checks.restart_window
    }

    pub fn of(job: &JobDetails<'_>) -> Self {
        JobNeeds {
            groups: job.groups.iter().map(|group| GroupNeeds::of(job, group)).collect(),
            submit_time: job.submit_time,
        }
    }

    pub fn groups(&self) -> &[GroupNeeds] {
        &self.groups
    }

    pub fn group(&self, name: &str) -> Option<&GroupNeeds> {
        self.groups.iter().find(|group| group.name == name)
    }
}

impl VolumeNeed {
    pub fn is_met_by(&self, name: &str) -> bool {
        name.strip_prefix(&*self.source)
            .is_some_and(|rest| if self.is_per_alloc { rest.starts_with('[') } else { rest.is_empty() })
    }

    /// The name and ID of each host volume of the node that has the right name.
    pub fn offers<'s>(&'s self, node: &'s TrackedNode) -> impl Iterator<Item = (&'s str, &'s str)> {
        node.host_volumes.iter().map(|(name, id)| (&**name, &**id)).filter(|(name, _)| self.is_met_by(name))
    }

    pub fn is_met_on(&self, node: &TrackedNode) -> bool {
        self.offers(node).any(|(name, _)| self.is_read_only || !node.read_only_volumes.iter().any(|own| own == name))
    }
}

impl GroupNeeds {
    fn of(job: &JobDetails<'_>, group: &GroupDetails<'_>) -> Self {
        let of_tasks = group.tasks.iter().flat_map(|task| &task.constraints);
        let services = group.services.iter().chain(group.tasks.iter().flat_map(|task| &task.services));
        let tasks = group.tasks.iter().map(|task| TaskNeeds {
            name: task.name.to_string(),
            driver: task.driver.to_string(),
            stage: match &*task.lifecycle.hook {
                "prestart" if !task.lifecycle.is_sidecar => TaskStage::Prestart,
                "poststart" if !task.lifecycle.is_sidecar => TaskStage::Poststart,
                "poststop" => TaskStage::Poststop,
                _ => TaskStage::Main,
            },
        });
        let [host_volumes, csi_volumes] = [false, true].map(|is_csi| {
            let volumes =
                group.volumes.0.iter().map(|(_, volume)| volume).filter(|volume| (volume.kind == "csi") == is_csi);
            let need = |volume: &RequestedVolume<'_>| VolumeNeed {
                source: volume.source.to_string(),
                is_per_alloc: volume.is_per_alloc,
                is_read_only: volume.is_read_only,
            };
            let mut needs = Vec::from_iter(volumes.map(need));
            needs.sort_by(|a, b| a.source.cmp(&b.source));
            needs
        });
        let lenders = job.groups.iter().filter(|_| group.networks.is_empty());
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
            has_manual_health: group.update.health_check == "manual",
            has_other_needs: !csi_volumes.is_empty() || group.tasks.iter().any(|task| task.resources.devices.0),
            networks: NetworkNeeds::of(group.networks.iter()),
            borrowed_networks: NetworkNeeds::of(lenders.flat_map(|other| &other.networks)),
            host_volumes,
            csi_volumes,
        }
    }

    /// `None` for a task of another version.
    pub fn stage(&self, task: &str) -> Option<TaskStage> {
        self.tasks.iter().find(|own| own.name == task).map(|task| task.stage)
    }

    pub fn has_pool(&self, pool: &str) -> bool {
        pool.is_empty() || ["", "all", pool].contains(&&*self.pool)
    }

    pub fn has_datacenter(&self, datacenter: &str) -> bool {
        self.datacenters.iter().any(|pattern| is_glob_match(pattern, datacenter))
    }

    /// Whether the node is in the job's datacenters and pool.
    pub fn reaches(&self, node: &TrackedNode) -> bool {
        self.has_pool(&node.pool) && self.has_datacenter(&node.datacenter)
    }

    /// Those that are certain.
    pub fn objections<'s>(&'s self, node: &'s TrackedNode) -> impl Iterator<Item = Objection<'s>> {
        let pool = (!self.has_pool(&node.pool)).then_some(Objection::Pool);
        let datacenter = (!self.has_datacenter(&node.datacenter)).then_some(Objection::Datacenter);
        let constraints = self.constraints.iter().filter(|c| c.admits(|name| node.property(name)) == Some(false));
        let drivers = self.tasks.iter().map(|task| &*task.driver).filter(|driver| !node.can_run(driver));
        let volumes = self.host_volumes.iter().filter(|need| !need.is_met_on(node));
        (pool.into_iter().chain(datacenter).chain(constraints.map(Objection::Constraint)))
            .chain(drivers.map(Objection::Driver))
            .chain(volumes.map(Objection::HostVolume))
            .chain(self.networks.missing_on(node).map(Objection::Network))
    }

    /// Whether a node without objections certainly fits, as long as `distinct_property` has room.
    pub fn is_decidable(&self, node: &TrackedNode) -> bool {
        // Only a dynamic host volume has an ID. Whether it fits also depends on its state and its other users.
        let has_dynamic_volume =
            self.host_volumes.iter().flat_map(|need| need.offers(node)).any(|(_, id)| !id.is_empty());
        !self.has_other_needs
            && !has_dynamic_volume
            && self.borrowed_networks.missing_on(node).next().is_none()
            && self.has_known_constraints(node)
    }

    /// Returns true if the group has the constraint that the scheduler writes as `text`.
    pub fn has_constraint(&self, text: &str) -> bool {
        self.constraints.iter().any(|constraint| constraint.to_string() == text.trim())
    }

    /// False if only Nomad can judge one of them.
    pub fn has_known_constraints(&self, node: &TrackedNode) -> bool {
        self.constraints.iter().all(|c| c.admits(|name| node.property(name)).is_some())
    }

    /// Whether no objection is known.
    pub fn may_fit(&self, node: &TrackedNode) -> bool {
        self.objections(node).next().is_none()
    }

    /// The pool, datacenter or constraint that excludes the node.
    pub fn exclusion<'s>(&'s self, node: &'s TrackedNode) -> Option<Objection<'s>> {
        self.objections(node)
            .find(|objection| matches!(objection, Objection::Pool | Objection::Datacenter | Objection::Constraint(_)))
    }

    /// Whether the node did not fit before this change.
    pub fn was_unfit_before(&self, change: &NodeChange, node: &TrackedNode) -> bool {
        match change {
            NodeChange::Driver { name, .. } => self.tasks.iter().any(|task| task.driver == *name),
            NodeChange::HostVolume { name, is_added } => {
                *is_added && self.host_volumes.iter().any(|need| need.is_met_by(name))
            }
            NodeChange::Value { from: NodeValue::Hidden, .. } | NodeChange::Capacity { .. } => false,
            NodeChange::Value { field, from, .. } => {
                let (changed, old) =
                    (property_name(field), if let NodeValue::Text(text) = from { Some(&**text) } else { None });
                let property = |name: &str| if name == changed { old } else { node.property(name) };
                (*field == NodeField::Pool && !old.is_some_and(|pool| self.has_pool(pool)))
                    || (*field == NodeField::Datacenter && !old.is_some_and(|old| self.has_datacenter(old)))
                    || self.constraints.iter().any(|constraint| constraint.admits(property) == Some(false))
            }
        }
    }

    /// Whether this change of the node raised the objection.
    pub fn is_due_to(&self, objection: Objection<'_>, change: &NodeChange, node: &TrackedNode) -> bool {
        match (objection, change) {
            (Objection::Driver(needed), NodeChange::Driver { name, state }) => {
                needed == name && *state != DriverState::Healthy
            }
            (Objection::HostVolume(need), NodeChange::HostVolume { name, is_added }) => {
                !is_added && need.is_met_by(name)
            }
            (_, NodeChange::Value { field, from, .. }) => {
                let old = match from {
                    NodeValue::Text(text) => Some(&**text),
                    NodeValue::Unset => None,
                    NodeValue::Hidden => return false,
                };
                match (objection, field) {
                    (Objection::Pool, NodeField::Pool) => old.is_some_and(|pool| self.has_pool(pool)),
                    (Objection::Datacenter, NodeField::Datacenter) => old.is_some_and(|old| self.has_datacenter(old)),
                    (Objection::Constraint(constraint), _) => {
                        let changed = property_name(field);
                        constraint.admits(|name| if name == changed { old } else { node.property(name) }) == Some(true)
                    }
                    _ => false,
                }
            }
            _ => false,
        }
    }
}

/// As constraints and tasks write it.
pub fn property_name(field: &NodeField) -> String {
    match field {
        NodeField::Name => "node.unique.name".to_owned(),
        NodeField::Pool => "node.pool".to_owned(),
        NodeField::Class => "node.class".to_owned(),
        NodeField::Datacenter => "node.datacenter".to_owned(),
        NodeField::Meta(key) => format!("meta.{key}"),
        NodeField::Attribute(key) => format!("attr.{key}"),
    }
}
