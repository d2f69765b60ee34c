//! What a job needs of a node, whatever room it takes, and when its allocations count as started.

use super::constraints::{Constraint, is_glob_match};
use super::tracker::nodes::TrackedNode;
use crate::acts::node_changes::{DriverState, NodeChange, NodeField, NodeValue};
use crate::entry::body::details::{GroupDetails, JobDetails};
use crate::words::Tense;

#[derive(Debug, Default)]
pub(super) struct JobNeeds {
    groups: Vec<GroupNeeds>,
    /// Unix nanoseconds.
    pub submit_time: i64,
}

#[derive(Debug, Default)]
pub(super) struct GroupNeeds {
    pub name: String,
    pub datacenters: Vec<String>,
    pub pool: String,
    constraints: Vec<Constraint>,
    pub tasks: Vec<TaskNeeds>,
    /// The host networks and the modes that not every node has.
    networks: Vec<String>,
    pub host_volumes: Vec<VolumeNeed>,
    pub csi_volumes: Vec<VolumeNeed>,
    /// The names of the services that it registers.
    pub services: Vec<String>,
    /// Nanoseconds.
    pub min_healthy_time: i64,
    pub has_manual_health: bool,
    /// Devices and CSI volumes exclude nodes too, by rules that only Nomad knows.
    has_other_needs: bool,
}

#[derive(Debug)]
pub(super) struct TaskNeeds {
    pub name: String,
    pub driver: String,
    pub stage: TaskStage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TaskStage {
    /// The main tasks start when it has finished.
    Prestart,
    Main,
    Poststop,
}

#[derive(Debug)]
pub(super) struct VolumeNeed {
    pub source: String,
    is_per_alloc: bool,
}

/// One reason for which a node does not fit a group.
#[derive(Clone, Copy, Debug)]
pub(super) enum Objection<'n> {
    Pool,
    Datacenter,
    Constraint(&'n Constraint),
    Driver(&'n str),
    HostVolume(&'n VolumeNeed),
    Network(&'n str),
}

impl JobNeeds {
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

impl Objection<'_> {
    /// What follows the name of the node.
    pub fn words(self, node: &TrackedNode, tense: Tense) -> String {
        match self {
            Objection::Pool => format!("{} in node pool {}", tense.is(), node.pool),
            Objection::Datacenter => format!("{} in datacenter {}", tense.is(), node.datacenter),
            Objection::Constraint(constraint) => {
                format!("{} not meet the constraint {constraint}", tense.pick("does", "did"))
            }
            Objection::Driver(name) => format!("{} no working driver {name}", tense.has()),
            Objection::Network(name) => format!("{} no network {name}", tense.has()),
            Objection::HostVolume(need) => format!("{} no host volume {}", tense.has(), need.source),
        }
    }
}

impl VolumeNeed {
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
            stage: match &*task.lifecycle.hook {
                "prestart" if !task.lifecycle.is_sidecar => TaskStage::Prestart,
                "poststop" => TaskStage::Poststop,
                _ => TaskStage::Main,
            },
        });
        let [host_volumes, csi_volumes] = [false, true].map(|is_csi| {
            let volumes =
                group.volumes.0.iter().map(|(_, volume)| volume).filter(|volume| (volume.kind == "csi") == is_csi);
            let need = |source: &str, is_per_alloc| VolumeNeed { source: source.to_owned(), is_per_alloc };
            let mut needs = Vec::from_iter(volumes.map(|volume| need(&volume.source, volume.is_per_alloc)));
            needs.sort_by(|a, b| a.source.cmp(&b.source));
            needs
        });
        let ports = group.networks.iter().flat_map(|network| network.static_ports.iter().chain(&network.dynamic_ports));
        let names = group.networks.iter().map(|network| &network.mode).chain(ports.map(|port| &port.host_network));
        let names = names.filter(|name| !["", "host", "none", "default"].contains(&&***name)).map(ToString::to_string);
        let (interpolated, networks): (Vec<_>, _) = names.partition(|name| name.contains("${"));
        GroupNeeds {
            name: group.name.to_string(),
            datacenters: job.datacenters.iter().map(ToString::to_string).collect(),
            pool: job.pool.to_string(),
            constraints: job.constraints.iter().chain(&group.constraints).chain(of_tasks).map(Constraint::of).collect(),
            tasks: tasks.collect(),
            services: services.map(|service| service.name.to_string()).collect(),
            min_healthy_time: group.update.min_healthy_time,
            has_manual_health: group.update.health_check == "manual",
            has_other_needs: !csi_volumes.is_empty()
                || !interpolated.is_empty()
                || group.tasks.iter().any(|task| task.resources.devices.0),
            networks,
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
        let volumes =
            self.host_volumes.iter().filter(|need| !node.host_volumes.iter().any(|(name, _)| need.is_met_by(name)));
        (pool.into_iter().chain(datacenter).chain(constraints.map(Objection::Constraint)))
            .chain(drivers.map(Objection::Driver))
            .chain(volumes.map(Objection::HostVolume))
            .chain(
                self.networks.iter().filter(|name| !node.networks.contains(name)).map(|name| Objection::Network(name)),
            )
    }

    /// Whether a node without objections certainly fits.
    pub fn is_decidable(&self, node: &TrackedNode) -> bool {
        !self.has_other_needs && self.has_known_constraints(node)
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
            NodeChange::Value { from: NodeValue::Hidden, .. } => false,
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
pub(super) fn property_name(field: &NodeField) -> String {
    match field {
        NodeField::Name => "node.unique.name".to_owned(),
        NodeField::Pool => "node.pool".to_owned(),
        NodeField::Class => "node.class".to_owned(),
        NodeField::Datacenter => "node.datacenter".to_owned(),
        NodeField::Meta(key) => format!("meta.{key}"),
        NodeField::Attribute(key) => format!("attr.{key}"),
    }
}
