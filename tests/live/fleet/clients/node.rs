//! One simulated node and its allocations.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::allocation::Allocation;
use super::driver::Driver;
use super::link::Link;
use crate::agent::text;
use crate::fleet::plan::{JobPlan, NODE_DISK, NodePlan, Resource};
use crate::fleet::server::Server;
use crate::process::Ports;

pub struct Client {
    pub id: String,
    pub plan: NodePlan,
    /// Every allocation that the node has received, by ID.
    pub allocations: BTreeMap<String, Allocation>,
    is_connected: bool,
    /// True if the next report announces a reconnection.
    is_reconnecting: bool,
    description: Value,
    docker: Driver,
    link: Link,
}

fn describe(plan: &NodePlan, id: &str, secret: &str, ports: Ports) -> Value {
    // Nothing connects to this address. It only lets the scheduler assign ports.
    let address = format!("127.1.0.{}", plan.number + 1);
    let cidr = format!("{address}/32");
    let mut attributes = json!({
        "unique.hostname": plan.name, "kernel.name": "linux", "cpu.arch": "amd64", "os.name": "debian",
        "driver.docker": "1", "driver.docker.version": "27.5.1", "nomad.service_discovery": "true",
    });
    for (name, value) in &plan.attributes {
        attributes[name] = json!(value);
    }
    let mut meta = plan.meta.clone();
    meta.insert("rack".to_owned(), format!("r{}", plan.number % 4));
    let addresses = json!([{"Family": "ipv4", "Alias": "default", "Address": address}]);
    json!({
        "ID": id, "SecretID": secret, "Name": plan.name, "Datacenter": plan.datacenter, "NodePool": plan.pool,
        "HTTPAddr": format!("127.0.0.1:{}", ports.unused), "Status": "initializing",
        "Attributes": attributes, "Meta": meta,
        "ReservedResources": {},
        "NodeResources": {
            "Cpu": {"CpuShares": 48000, "TotalCpuCores": 16},
            "Memory": {"MemoryMB": plan.memory},
            "Disk": {"DiskMB": NODE_DISK},
            "MinDynamicPort": 20000, "MaxDynamicPort": 32000,
            "Networks": [{"Mode": "host", "Device": "lo", "IP": address, "CIDR": cidr, "MBits": 1000}],
            "NodeNetworks": [{"Mode": "host", "Device": "lo", "Speed": 1000, "Addresses": addresses}],
        },
    })
}

fn random_uuid() -> String {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).unwrap();
    let hex = format!("{:032x}", u128::from_be_bytes(bytes));
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}

impl Client {
    /// Returns the client, and the index of its registration.
    pub fn join(plan: NodePlan, ports: Ports) -> (Self, u64) {
        let id = random_uuid();
        let secret = random_uuid();
        let description = describe(&plan, &id, &secret, ports);
        let link = Link::open(ports.rpc, &id, &secret);
        let docker = Driver::healthy();
        let index = link.register(description.clone(), docker);
        let allocations = BTreeMap::new();
        (Client { id, plan, allocations, is_connected: true, is_reconnecting: false, description, docker, link }, index)
    }

    /// Restarts with a faulty version of Nomad, and returns the index of the registration. Its tasks keep running.
    pub fn upgrade(&mut self, version: &str) -> u64 {
        self.plan.is_faulty = true;
        self.description["Attributes"]["nomad.version"] = json!(version);
        self.register("initializing")
    }

    /// Returns the index of the registration.
    pub fn set_meta(&mut self, key: &str, value: &str) -> u64 {
        self.description["Meta"][key] = json!(value);
        self.register("ready")
    }

    /// Comes back with a newer kernel, and returns the index of the registration.
    pub fn boot_patched(&mut self) -> u64 {
        self.is_connected = true;
        self.description["Attributes"]["kernel.version"] = json!("6.1.0-31-cloud-amd64");
        self.register("initializing")
    }

    /// Restarts with half as much of the resource, and returns the index of the registration.
    pub fn shrink(&mut self, resource: Resource) -> u64 {
        let resources = &mut self.description["NodeResources"];
        match resource {
            Resource::Memory => resources["Memory"]["MemoryMB"] = json!(self.plan.memory / 2),
            Resource::Disk => resources["Disk"]["DiskMB"] = json!(NODE_DISK / 2),
        }
        self.register("initializing")
    }

    /// Returns the indexes of the node's event and of its registration.
    pub fn report_dead_driver(&mut self) -> [u64; 2] {
        self.docker = Driver::dead();
        [self.link.emit(self.docker.event()), self.register("ready")]
    }

    fn register(&mut self, status: &str) -> u64 {
        self.description["Status"] = json!(status);
        self.link.register(self.description.clone(), self.docker)
    }

    pub fn is_connected(&self) -> bool {
        self.is_connected
    }

    pub fn set_connected(&mut self, is_connected: bool) {
        self.is_connected = is_connected;
        self.link.set_connected(is_connected);
    }

    pub fn live_allocations(&self) -> impl Iterator<Item = &Allocation> {
        self.allocations.values().filter(|allocation| !allocation.is_ending())
    }

    /// Starts, updates or stops an allocation as its row in the API's list demands.
    pub fn follow(&mut self, row: &Value, job: &JobPlan, server: &Server) {
        let id = text(row, "ID");
        let fetch = || server.get(&format!("allocation/{id}?namespace={}", text(row, "Namespace"))).body;
        let allocation = self.allocations.entry(id.to_owned()).or_insert_with(|| Allocation::new(&fetch(), job));
        if row["DesiredStatus"] != "run" {
            allocation.stop();
            return;
        }
        if row["JobVersion"] != allocation.job_version {
            allocation.update_in_place(&fetch());
        }
        self.is_reconnecting |= allocation.follow_client_status(text(row, "ClientStatus"));
    }

    pub fn report_changes(&mut self) {
        if self.is_connected {
            for request in self.allocations.values_mut().flat_map(Allocation::take_service_requests) {
                self.link.change_service(request);
            }
        }
        let reports: Vec<_> = self.allocations.values_mut().filter_map(Allocation::take_report).collect();
        if !reports.is_empty() {
            self.link.report(reports);
        }
        // The node is ready at its first heartbeat after that report, which a real client sends within a second.
        if std::mem::take(&mut self.is_reconnecting) {
            self.link.hasten_heartbeat();
        }
    }
}
