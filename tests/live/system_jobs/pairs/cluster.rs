//! Simulated nodes that differ in everything that a group can need, and the volumes and jobs that they hold.

use serde_json::{Value, json};

use super::super::nodes::{CLASSES, NAMES, ODD_RELEASES, RACKS, RELEASES, SIZES, TAGS, pick};
use super::groups::{Job, Wish};
use crate::agent::{eventually, text};
use crate::dice::Dice;
use crate::fleet::clients::rpc::Connection;
use crate::fleet::server::Server;

pub const VOLUMES: [&str; 8] = ["free", "south", "either", "archive", "taken", "shared", "foreign", "shard[0]"];
/// Every node has given out this port on its first address.
pub const HELD_PORT: u32 = 8443;
const MORE_NAMES: [&str; 3] = ["zeta", "eta", "theta"];

pub struct Node {
    pub name: &'static str,
    id: String,
    connection: Connection,
}

pub struct Cluster {
    pub server: Server,
    /// The first node has every driver, plugin and device. The last one is ineligible.
    pub nodes: Vec<Node>,
}

struct NodeGenerator<'d> {
    dice: &'d mut Dice,
    number: usize,
}

impl NodeGenerator<'_> {
    fn mostly(&mut self) -> bool {
        self.dice.below(4) > 0 || self.number == 0
    }

    /// Returns an object with most of these keys, and one of the values for each.
    fn most_of(&mut self, choices: &[(&str, &[&'static str])]) -> Value {
        let mut object = json!({});
        for (key, values) in choices {
            if self.mostly() {
                object[*key] = json!(pick(self.dice, values));
            }
        }
        object
    }

    fn attributes(&mut self) -> Value {
        let mut attributes = self.most_of(&[
            ("consul.version", &["1.6.2", "1.20.1", "1.8.0-rc1"]),
            ("nomad.service_discovery", &["true"]),
            ("os.signals", &["SIGHUP,SIGINT", "SIGHUP,SIGUSR1"]),
        ]);
        attributes["kernel.name"] = json!("linux");
        attributes["nomad.version"] = json!(pick(self.dice, &["1.6.5", "1.7.7", "1.7.7-dev"]));
        if self.mostly() {
            for plugin in ["bridge", "firewall", "host-local", "loopback", "portmap"] {
                attributes[format!("plugins.cni.version.{plugin}")] = json!("v1.5.1");
            }
        }
        attributes
    }

    fn device(&mut self, model: &str, memory: u32) -> Value {
        let instances: Vec<_> = (0..=self.dice.below(3)).map(|position| {
            json!({"ID": format!("{model}-{position}"), "Healthy": self.mostly(), "HealthDescription": "too hot"})
        }).collect();
        let attributes = json!({"memory": {"Int": memory, "Unit": "MiB"}, "clock": {"Float": 1.5, "Unit": "GHz"}});
        json!({"Vendor": "nvidia", "Type": "gpu", "Name": model, "Instances": instances, "Attributes": attributes})
    }

    /// Nothing connects to the addresses. They only let the scheduler assign ports.
    fn resources(&mut self) -> Value {
        let [own, inner, second] = [1, 2, 3].map(|network| format!("127.{network}.0.{}", self.number + 1));
        let mut addresses = vec![json!({"Family": "ipv4", "Alias": "default", "Address": own})];
        if self.mostly() {
            addresses.push(json!({"Family": "ipv4", "Alias": "inner", "Address": inner, "ReservedPorts": "9000"}));
        }
        let mut modes =
            vec![json!({"Mode": "host", "Device": "lo", "IP": own, "CIDR": format!("{own}/32"), "MBits": 1000})];
        let last_dynamic_port = if addresses.len() == 1 { 20_002 } else { 32_000 };
        // Every other node has two addresses in its default network, as a machine with IPv4 and IPv6 has.
        if self.number % 2 == 1 {
            addresses.push(json!({"Family": "ipv4", "Alias": "default", "Address": second}));
            modes.push(
                json!({"Mode": "host", "Device": "lo", "IP": second, "CIDR": format!("{second}/32"), "MBits": 1000}),
            );
        }
        for mode in ["bridge", "cni/blue"] {
            modes.extend(self.mostly().then(|| json!({"Mode": mode})));
        }
        let mut devices: Vec<_> = self.mostly().then(|| self.device("T4", 16_384)).into_iter().collect();
        devices.extend((self.dice.below(3) == 0).then(|| self.device("A100", 40_960)));
        let cores = 4 << self.dice.below(2);
        json!({
            "Cpu": {"CpuShares": 1000 * cores, "TotalCpuCores": cores, "ReservableCpuCores": (0..cores).collect::<Vec<_>>()},
            "Memory": {"MemoryMB": 2048 << self.dice.below(3)},
            "Disk": {"DiskMB": 10_000 << self.dice.below(2)},
            "MinDynamicPort": 20_000, "MaxDynamicPort": last_dynamic_port,
            "Networks": modes,
            "NodeNetworks": [{"Mode": "host", "Device": "lo", "Speed": 1000, "Addresses": addresses}],
            "Devices": devices,
        })
    }

    fn node(&mut self, name: &str) -> Value {
        let mut node = json!({
            "Name": name, "Status": "ready",
            "Datacenter": pick(self.dice, &["east-1", "east-2", "west-1"]),
            "NodePool": if self.mostly() { "default" } else { "edge" },
            "NodeClass": pick(self.dice, &CLASSES),
            "Attributes": self.attributes(),
            "Meta": self.most_of(&[("rack", &RACKS), ("size", &SIZES), ("release", &RELEASES), ("build", &ODD_RELEASES), ("tags", &TAGS)]),
            "NodeResources": self.resources(),
            "ReservedResources": {
                "Memory": {"MemoryMB": 256 * self.dice.below(2)},
                "Networks": {"ReservedHostPorts": pick(self.dice, &["", "22", "20-25,53"])},
            },
            "Drivers": {"raw_exec": {"Detected": true, "Healthy": true}},
        });
        // Nomad judges networks and drivers only once for all nodes with equal attributes and metadata.
        node["Meta"]["host"] = json!(name);
        let is_detected = self.mostly();
        node["Drivers"]["docker"] =
            json!({"Detected": is_detected, "Healthy": is_detected && self.mostly(), "HealthDescription": "no answer"});
        for volume in ["data", "logs", "disk[0]"] {
            if self.mostly() {
                node["HostVolumes"][volume] = json!({"Name": volume, "Path": "/srv", "ReadOnly": !self.mostly()});
            }
        }
        if self.mostly() {
            let topology = json!({"Segments": {"zone": pick(self.dice, &["north", "south", "west"])}});
            let limits = json!({"ID": name, "MaxVolumes": 2 + self.dice.below(2), "AccessibleTopology": topology});
            node["CSINodePlugins"]["disk"] = json!({"PluginID": "disk", "Healthy": self.mostly(), "NodeInfo": limits});
        }
        node
    }
}

impl Cluster {
    pub fn start(version: &'static str, dice: &mut Dice) -> Self {
        // The nodes send no heartbeats.
        let server = Server::of_version(version, 36_000);
        for pool in ["edge", "empty"] {
            server.configure(&format!("node/pool/{pool}"), &json!({"Name": pool}));
        }
        let mut nodes = Vec::new();
        for (number, name) in NAMES.into_iter().chain(MORE_NAMES).enumerate() {
            let [id, secret] = [1, 2].map(|part| format!("{number:08}-0000-0000-0000-{part:012}"));
            let mut node = NodeGenerator { dice, number }.node(name);
            node["ID"] = json!(id);
            node["SecretID"] = json!(secret);
            let mut connection = Connection::open(server.ports.rpc, &secret);
            connection.call("Node.Register", json!({"Node": node})).unwrap();
            connection.call("Node.UpdateStatus", json!({"NodeID": id, "Status": "ready"})).unwrap();
            nodes.push(Node { name, id, connection });
        }
        let mut cluster = Cluster { server, nodes };
        cluster.register_volumes();
        cluster.fill(dice);
        cluster.set_last_eligible(false);
        cluster
    }

    fn register_volumes(&self) {
        self.server.configure("namespace/other", &json!({"Name": "other"}));
        for name in VOLUMES {
            let namespace = if name == "foreign" { "other" } else { "default" };
            let zones = match name {
                "south" => &["south"][..],
                "either" => &["north", "west"],
                _ => &[],
            };
            let volume = json!({
                "ID": name, "Name": name, "ExternalID": name, "Namespace": namespace, "PluginID": "disk",
                "RequestedCapabilities": [{"AccessMode": access_mode(name), "AttachmentMode": "file-system"}],
                "RequestedTopologies": {"Required": zones.iter().map(|zone| json!({"Segments": {"zone": zone}})).collect::<Vec<_>>()},
            });
            self.server.configure(&format!("volume/csi/new?namespace={namespace}"), &json!({"Volumes": [volume]}));
        }
    }

    /// Places jobs that hold resources, ports and devices, and one that claims two volumes.
    fn fill(&mut self, dice: &mut Dice) {
        let claimed = ["taken", "shared"];
        let wishes = claimed.map(|name| Wish::CsiVolume { name, is_read_only: false, is_per_alloc: false });
        self.register(&Job::new("owner", wishes.into()).on(self.nodes[0].name));
        for node in &self.nodes {
            self.register(&Job::new(&format!("edge-{}", node.name), vec![Wish::Port(HELD_PORT)]).on(node.name));
            let ports = [Wish::Port(80), Wish::TaskPort(443), Wish::DynamicPorts(1)];
            let others = [
                Wish::Memory(1000),
                Wish::Cpu(1500),
                Wish::Disk(6000),
                Wish::Device { name: "gpu", count: 1, constraint: None },
            ];
            for (number, wish) in ports.into_iter().chain(others).enumerate() {
                let job = Job::new(&format!("filler-{}-{number}", node.name), vec![wish]).on(node.name);
                if dice.below(2) == 0 && self.would_place(&job) {
                    self.register(&job);
                }
            }
        }
        self.settle();
        let allocs = self.server.get("job/owner/allocations").body;
        let node = &mut self.nodes[0];
        for name in claimed {
            let claim = json!({
                "VolumeID": name, "AllocationID": text(&allocs[0], "ID"), "NodeID": node.id, "Namespace": "default",
                "Claim": 1, "AccessMode": access_mode(name), "AttachmentMode": "file-system",
            });
            node.connection.call("CSIVolume.Claim", claim).unwrap();
        }
    }

    pub fn set_last_eligible(&self, is_eligible: bool) {
        let eligibility = json!({"Eligibility": if is_eligible { "eligible" } else { "ineligible" }});
        self.server.configure(&format!("node/{}/eligibility", self.nodes.last().unwrap().id), &eligibility);
    }

    pub fn register(&self, job: &Job) {
        self.server.configure("jobs", &json!({"Job": job.spec()}));
    }

    /// Asks the scheduler for a plan, which changes nothing.
    pub fn would_place(&self, job: &Job) -> bool {
        let plan = self.server.configure(&format!("job/{}/plan", job.id), &json!({"Job": job.spec()}));
        plan["FailedTGAllocs"].is_null()
    }

    pub fn accepts(&self, job: &Job) -> bool {
        self.server.configure("validate/job", &json!({"Job": job.spec()}))["Error"] == ""
    }

    pub fn settle(&self) {
        let is_idle = || self.server.get("evaluations?status=pending").body.as_array().unwrap().is_empty();
        eventually(|| is_idle().then_some(())).expect("evaluations stay pending");
    }
}

pub fn access_mode(volume: &str) -> &'static str {
    match volume {
        "archive" => "single-node-reader-only",
        "shared" => "multi-node-multi-writer",
        _ => "single-node-writer",
    }
}
