//! Generates jobs as lists of wishes, so that the need which an answer names can be taken out again.

use serde_json::{Value, json};

use super::super::jobs::{any_constraint, constraint};
use super::super::nodes::pick;
use super::cluster::{VOLUMES, access_mode};
use crate::agent::text;
use crate::dice::Dice;

/// One thing that an author writes in a job file.
#[derive(Clone, Debug)]
pub enum Wish {
    Pool(&'static str),
    Datacenter(&'static str),
    Constraint(Value),
    GroupConstraint(Value),
    Service(&'static str),
    KillSignal(&'static str),
    Identity,
    Driver(&'static str),
    HostVolume { name: &'static str, is_read_only: bool, is_per_alloc: bool },
    CsiVolume { name: &'static str, is_read_only: bool, is_per_alloc: bool },
    NetworkMode(&'static str),
    HostNetwork { name: &'static str, port: u32 },
    Port(u32),
    TaskPort(u32),
    DynamicPorts(usize),
    Device { name: &'static str, count: usize, constraint: Option<Value> },
    Memory(usize),
    MemoryWithSecrets { memory: usize, secrets: usize },
    Cpu(usize),
    Cores(usize),
    Disk(usize),
}

#[derive(Clone, Debug)]
pub struct Job {
    pub id: String,
    pub count: usize,
    pub wishes: Vec<Wish>,
}

fn push(list: &mut Value, item: Value) {
    let mut items = list.as_array().cloned().unwrap_or_default();
    items.push(item);
    *list = items.into();
}

impl Wish {
    const KINDS: usize = 19;

    fn generate(kind: usize, dice: &mut Dice) -> Self {
        let is_read_only = dice.below(3) == 0;
        let is_per_alloc = dice.below(4) == 0;
        let port = [22, 53, 80, 80, 443, 443, 8080][dice.below(7)];
        match kind {
            0 => Wish::Pool(pick(dice, &["default", "default", "edge", "empty"])),
            1 => Wish::Datacenter(pick(dice, &["east-*", "*-1", "west-1", "dc1"])),
            2..=4 => Wish::Constraint(any_constraint(dice)),
            5 => Wish::Service(pick(dice, &["consul", "nomad"])),
            6 => Wish::KillSignal(pick(dice, &["SIGHUP", "SIGUSR1"])),
            7 => Wish::Identity,
            8 => Wish::Driver(pick(dice, &["docker", "docker", "java"])),
            9 => Wish::HostVolume { name: pick(dice, &["data", "logs", "disk"]), is_read_only, is_per_alloc },
            10 if is_per_alloc => Wish::CsiVolume { name: pick(dice, &["shard", "free"]), is_read_only, is_per_alloc },
            10 => Wish::CsiVolume { name: pick(dice, &VOLUMES), is_read_only, is_per_alloc },
            11 => Wish::NetworkMode(pick(dice, &["bridge", "cni/blue", "cni/green"])),
            12 => {
                Wish::HostNetwork { name: pick(dice, &["inner", "inner", "outer"]), port: 9000 + dice.below(3) as u32 }
            }
            13 if dice.below(3) == 0 => Wish::TaskPort(port),
            13 => Wish::Port(port),
            14 => Wish::DynamicPorts(2 + dice.below(3)),
            15 => {
                let constraints = [
                    constraint(
                        "${device.attr.memory}",
                        pick(dice, &[">=", ">", "="]),
                        pick(dice, &["16 GiB", "17GB", "20 GiB"]),
                    ),
                    constraint("${device.attr.clock}", "<", pick(dice, &["1400 MHz", "2 GHz"])),
                    constraint("${device.model}", pick(dice, &["=", "!=", "regexp"]), "T4"),
                ];
                let name = pick(dice, &["gpu", "nvidia/gpu", "nvidia/gpu/A100", "amd/gpu"]);
                Wish::Device { name, count: 1 + dice.below(2), constraint: constraints.get(dice.below(5)).cloned() }
            }
            16 => Wish::Memory(500 + dice.below(9000)),
            17 if dice.below(3) == 0 => Wish::Cores([1, 2, 5, 9][dice.below(4)]),
            17 => Wish::Cpu(1000 + dice.below(8000)),
            _ => Wish::Disk(2000 + dice.below(20_000)),
        }
    }

    fn write(&self, job: &mut Value, group: &mut Value, task: &mut Value, network: &mut Value) {
        match self {
            Wish::Pool(name) => job["NodePool"] = json!(name),
            Wish::Datacenter(name) => job["Datacenters"] = json!([name]),
            Wish::Constraint(rule) => push(&mut job["Constraints"], rule.clone()),
            Wish::GroupConstraint(rule) => push(&mut group["Constraints"], rule.clone()),
            Wish::Service(provider) => group["Services"] = json!([{"Name": "web", "Provider": provider}]),
            Wish::KillSignal(signal) => task["KillSignal"] = json!(signal),
            Wish::Identity => task["Identities"] = json!([{"Name": "own", "Audience": ["own"]}]),
            Wish::Driver(name) => task["Driver"] = json!(name),
            Wish::HostVolume { name, is_read_only, is_per_alloc } => {
                group["Volumes"][name] = json!({"Name": name, "Type": "host", "Source": name, "ReadOnly": is_read_only, "PerAlloc": is_per_alloc});
            }
            Wish::CsiVolume { name, is_read_only, is_per_alloc } => {
                let mode = if *name == "archive" && !is_read_only { "single-node-writer" } else { access_mode(name) };
                group["Volumes"][name] = json!({
                    "Name": name, "Type": "csi", "Source": name, "ReadOnly": is_read_only, "PerAlloc": is_per_alloc,
                    "AccessMode": mode, "AttachmentMode": "file-system",
                });
            }
            Wish::NetworkMode(mode) => network["Mode"] = json!(mode),
            Wish::HostNetwork { name, port } => {
                push(&mut network["ReservedPorts"], json!({"Label": name, "Value": port, "HostNetwork": name}));
            }
            Wish::Port(port) => push(&mut network["ReservedPorts"], json!({"Label": "fixed", "Value": port})),
            Wish::TaskPort(port) => {
                task["Resources"]["Networks"] = json!([{"ReservedPorts": [{"Label": "old", "Value": port}]}]);
            }
            Wish::DynamicPorts(count) => {
                network["DynamicPorts"] = (0..*count).map(|n| json!({"Label": format!("p{n}")})).collect();
            }
            Wish::Device { name, count, constraint } => {
                task["Resources"]["Devices"] =
                    json!([{"Name": name, "Count": count, "Constraints": constraint.as_slice()}]);
            }
            Wish::Memory(amount) => task["Resources"]["MemoryMB"] = json!(amount),
            Wish::MemoryWithSecrets { memory, secrets } => {
                task["Resources"]["MemoryMB"] = json!(memory);
                task["Resources"]["SecretsMB"] = json!(secrets);
            }
            Wish::Cpu(amount) => task["Resources"]["CPU"] = json!(amount),
            Wish::Cores(count) => (task["Resources"]["Cores"], task["Resources"]["CPU"]) = (json!(count), json!(0)),
            Wish::Disk(amount) => group["EphemeralDisk"]["SizeMB"] = json!(amount),
        }
    }

    /// Returns true if a need in the JSON of `doctor` points at this wish.
    pub fn is_named_by(&self, need: &Value) -> bool {
        match (self, text(need, "kind"), text(need, "name")) {
            (Wish::Constraint(rule), "constraint", _) => {
                let written = ["LTarget", "Operand", "RTarget"].map(|key| text(rule, key)).join(" ");
                written.split_whitespace().eq(text(need, "text").split_whitespace())
            }
            (Wish::Constraint(rule) | Wish::GroupConstraint(rule), kind, _) => rule["Operand"] == kind,
            (Wish::Port(port) | Wish::TaskPort(port) | Wish::HostNetwork { port, .. }, "port", _) => {
                need["number"] == *port
            }
            (Wish::Pool(_), "pool", _)
            | (Wish::Datacenter(_), "datacenter", _)
            | (Wish::Service("consul"), "feature", "consul_service")
            | (Wish::Service("nomad"), "feature", "nomad_service")
            | (Wish::KillSignal(_), "feature", "signal")
            | (Wish::Identity, "feature", "identity")
            | (Wish::Driver(_), "driver", _)
            | (Wish::HostVolume { .. }, "host_volume", _)
            | (Wish::CsiVolume { .. }, "csi_volume" | "csi_plugin" | "topology", _)
            | (Wish::NetworkMode(_), "network_mode", _)
            | (Wish::NetworkMode("bridge"), "feature", "bridge_network")
            | (Wish::HostNetwork { .. }, "host_network", _)
            | (Wish::DynamicPorts(_), "dynamic_ports", _)
            | (Wish::Device { .. }, "device", _)
            | (Wish::Memory(_) | Wish::MemoryWithSecrets { .. }, "resource", "memory")
            | (Wish::Cpu(_), "resource", "cpu")
            | (Wish::Cores(_), "resource", "cores")
            | (Wish::Disk(_), "resource", "disk") => true,
            _ => false,
        }
    }
}

impl Job {
    pub fn new(id: &str, wishes: Vec<Wish>) -> Self {
        Job { id: id.to_owned(), count: 1, wishes }
    }

    /// The number chooses one wish, so that a few jobs have every kind. About three more are left to chance.
    pub fn generate(number: usize, dice: &mut Dice) -> Self {
        let kinds: Vec<_> =
            (0..Wish::KINDS).filter(|kind| dice.below(7) == 0 || *kind == number % Wish::KINDS).collect();
        Job::new(&format!("job-{number}"), kinds.into_iter().map(|kind| Wish::generate(kind, dice)).collect())
    }

    /// Returns the job with a constraint that admits only this node.
    pub fn on(&self, node: &str) -> Self {
        let mut job = self.clone();
        job.wishes.push(Wish::Constraint(constraint("${node.unique.name}", "=", node)));
        job
    }

    pub fn with_only(&self, is_kept: impl Fn(&Wish) -> bool) -> Self {
        let mut job = self.clone();
        job.wishes.retain(is_kept);
        job
    }

    pub fn spec(&self) -> Value {
        let mut job = json!({"ID": self.id, "Type": "service", "Datacenters": ["*"], "NodePool": "all"});
        let mut group =
            json!({"Name": "app", "Count": self.count, "EphemeralDisk": {"SizeMB": 10}, "Update": {"MaxParallel": 0}});
        let mut task = json!({
            "Name": "main", "Driver": "raw_exec", "Resources": {"CPU": 1, "MemoryMB": 10},
            "LogConfig": {"Disabled": true, "MaxFiles": 1, "MaxFileSizeMB": 1},
        });
        let mut network = Value::Null;
        for wish in &self.wishes {
            wish.write(&mut job, &mut group, &mut task, &mut network);
        }
        if !network.is_null() {
            group["Networks"] = json!([network]);
        }
        group["Tasks"] = json!([task]);
        job["TaskGroups"] = json!([group]);
        job
    }
}
