//! Generates the log of a cluster on a bad day, to show how a command's cost grows with the size of the cluster.
//!
//! The nodes join and the services are deployed. Then jobs become blocked, and stay blocked while the job `large` is
//! deployed again, children run, nodes change and die, and jobs crash. The log grows linearly with each field of
//! [`ClusterSize`], and the same size always gives the same log. `ageing.rs` can give the cluster a long past.

mod ageing;
mod clients;
mod scheduler;
mod specs;

use std::io::Result;
use std::path::Path;

use serde_json::{Value, json};

use super::bolt::Layout;
use super::dice::Dice;
use super::history::{Entry, LogType};
use super::requests::configuration;
use super::wire::{Request, merge};
use super::write_entries;
use clients::Node;
use scheduler::{Alloc, Job};

const SECOND: i64 = 1_000_000_000;
/// The log begins at 2026-01-01T00:00:00Z.
const START: i64 = 1_767_225_600 * SECOND;
const TIME_PER_ENTRY: i64 = SECOND / 500;
const TERM: u64 = 1;
/// Every plan carries its whole job, so a plan for each group would make the log grow quadratically.
const MAX_PLANS_OF_ROLLOUT: usize = 20;
const CHILDREN_AT_ONCE: usize = 10;
const DEAD_NODES_OF_JOB: usize = 5;
const BLOCKED_JOBS_PER_CHORE: usize = 5;

/// Every field except `nodes` may be zero, which leaves out that part of the log.
#[derive(Clone, Copy, Debug)]
pub struct ClusterSize {
    /// The nodes `node-N` stay up. Each registers again once while the jobs are blocked.
    pub nodes: usize,
    /// The services `service-N` are healthy, and have two allocations each.
    pub jobs: usize,
    /// The service `wide` has this many groups, with two allocations each.
    pub groups_of_job: usize,
    /// The service `large` has this many allocations, and a second version replaces them all.
    pub allocs_of_job: usize,
    /// The job `parent` is dispatched this many times.
    pub children_of_parent: usize,
    /// The services `blocked-N` lack memory if N is even, and otherwise have a constraint that no node meets. Each adds
    /// a later update of a node, and every fifth adds a short batch job.
    pub blocked_jobs: usize,
    /// The services `crashing-N` use up their restarts, are rescheduled, and crash again.
    pub crashing_jobs: usize,
    /// The further nodes `dead-N` go down. Each loses an allocation of a service `displaced-N`.
    pub dead_nodes: usize,
    /// The parent `purged` is purged during its first run, so its count of running children is wrong from then on. It
    /// is dispatched this many times, once a minute.
    pub runs_with_fault: usize,
    /// Every hour, the service `spot` loses its node for good. That happens this many times.
    pub node_losses: usize,
    /// Every half hour, somebody restarts both allocations of the service `restarted`. That happens this many times.
    pub job_restarts: usize,
}

impl ClusterSize {
    /// This cluster has one node and no jobs.
    pub const IDLE: Self = ClusterSize {
        nodes: 1,
        jobs: 0,
        groups_of_job: 0,
        allocs_of_job: 0,
        children_of_parent: 0,
        blocked_jobs: 0,
        crashing_jobs: 0,
        dead_nodes: 0,
        runs_with_fault: 0,
        node_losses: 0,
        job_restarts: 0,
    };

    /// This cluster is young, and has a little of everything else.
    pub const SMALL: Self = ClusterSize {
        nodes: 10,
        jobs: 5,
        groups_of_job: 2,
        allocs_of_job: 5,
        children_of_parent: 5,
        blocked_jobs: 2,
        crashing_jobs: 2,
        dead_nodes: 2,
        ..Self::IDLE
    };
}

/// Writes the cluster's log as a new `raft.db`.
pub fn write_cluster(path: &Path, size: ClusterSize) -> Result<()> {
    write_entries(path, Layout::default(), &cluster_entries(size), TERM)
}

pub fn cluster_entries(size: ClusterSize) -> Vec<Entry> {
    let mut cluster = Cluster::new(size.nodes);
    for number in 0..size.jobs {
        cluster.run_service(specs::service(&format!("service-{number}"), 1, 2));
    }
    if size.groups_of_job > 0 {
        cluster.run_service(specs::service("wide", size.groups_of_job, 2));
    }
    let large = (size.allocs_of_job > 0).then(|| cluster.run_service(specs::service("large", 1, size.allocs_of_job)));
    let mut crashing = Vec::new();
    for number in 0..size.crashing_jobs {
        crashing.push(cluster.run_service(specs::service(&format!("crashing-{number}"), 1, 1)));
    }
    let mut displaced = cluster.fill_doomed_nodes(size.dead_nodes);
    cluster.run_with_fault(size.runs_with_fault);
    cluster.lose_node_hourly(size.node_losses);
    cluster.restart_job(size.job_restarts);
    cluster.wait(3600);

    cluster.block_jobs(size.blocked_jobs);
    cluster.wait(300);
    if let Some(service) = large {
        cluster.roll_out(service);
    }
    cluster.run_children(size.children_of_parent);
    for number in 0..size.nodes + size.blocked_jobs {
        cluster.update_node(number % size.nodes);
    }
    for number in 0..size.blocked_jobs.div_ceil(BLOCKED_JOBS_PER_CHORE) {
        let mut alloc = cluster.start_batch(specs::batch(&format!("chore-{number}")));
        cluster.succeed(&mut alloc);
    }
    cluster.lose_nodes(&mut displaced);
    cluster.wait(300);
    cluster.crash_services(&mut crashing);
    cluster.entries
}

struct Cluster {
    entries: Vec<Entry>,
    /// The time of the next entry, in nanoseconds since 1970.
    now: i64,
    dice: Dice,
    /// The nodes that stay up.
    nodes: Vec<Node>,
}

struct Service {
    job: Job,
    allocs: Vec<Alloc>,
}

impl Cluster {
    fn new(nodes: usize) -> Self {
        assert!(nodes > 0, "a cluster needs a node that stays up");
        let mut cluster = Cluster { entries: Vec::new(), now: START, dice: Dice(1), nodes: Vec::new() };
        let servers = configuration(&[
            ("192.0.2.1:4647", &cluster.dice.id()),
            ("192.0.2.2:4647", &cluster.dice.id()),
            ("192.0.2.3:4647", &cluster.dice.id()),
        ]);
        cluster.append(LogType::Configuration, servers);
        cluster.append(LogType::Noop, Vec::new());
        for number in 0..nodes {
            let node = cluster.join("node", number);
            cluster.nodes.push(node);
        }
        cluster
    }

    fn run_service(&mut self, spec: Value) -> Service {
        let job = self.submit(spec);
        let allocs = self.new_allocs(&job);
        self.deploy(job, allocs)
    }

    fn deploy(&mut self, mut job: Job, mut allocs: Vec<Alloc>) -> Service {
        let deployment = self.new_deployment(&mut job);
        self.place(&job, &allocs, json!({"Deployment": deployment}));
        self.start_healthy(&job, &mut allocs);
        self.finish_deployment(&mut job);
        Service { job, allocs }
    }

    /// Submits a second version of the service, which replaces its allocations in waves.
    fn roll_out(&mut self, Service { mut job, mut allocs }: Service) {
        let wave_size = allocs.len().div_ceil(MAX_PLANS_OF_ROLLOUT);
        job.spec["Version"] = json!(1);
        job.spec["TaskGroups"][0]["Update"]["MaxParallel"] = json!(wave_size);
        job.spec["TaskGroups"][0]["Tasks"][0]["Env"]["RELEASE"] = json!("2");
        let mut job = self.submit(job.spec);
        let mut deployment = Some(self.new_deployment(&mut job));
        for wave in allocs.chunks_mut(wave_size) {
            if deployment.is_none() {
                self.evaluate(&mut job, "deployment-watcher");
            }
            let reason = "alloc is being updated due to job update";
            let stopped: Vec<_> = wave.iter().map(|old| self.stopped(old, reason)).collect();
            let mut successors: Vec<_> = wave.iter().map(|old| self.successor(old)).collect();
            self.place(&job, &successors, json!({"Deployment": deployment.take(), "AllocsStopped": stopped}));
            for old in wave {
                self.shut_down(old);
            }
            self.start_healthy(&job, &mut successors);
        }
        self.finish_deployment(&mut job);
    }

    fn block_jobs(&mut self, count: usize) {
        let nodes = self.nodes.len();
        for number in 0..count {
            let mut spec = specs::service(&format!("blocked-{number}"), 1, 1);
            let metrics = if number % 2 == 0 {
                spec["TaskGroups"][0]["Tasks"][0]["Resources"]["MemoryMB"] = json!(clients::MEMORY_MB + 1 + number);
                json!({"NodesExhausted": nodes, "DimensionExhausted": {"memory": nodes}})
            } else {
                let rack = format!("planned-{number}");
                spec["Constraints"] = json!([{"LTarget": "${meta.rack}", "Operand": "=", "RTarget": rack}]);
                json!({"NodesFiltered": nodes, "ConstraintFiltered": {format!("${{meta.rack}} = {rack}"): nodes}})
            };
            let job = self.submit(spec);
            self.block(job, metrics);
        }
    }

    fn run_children(&mut self, count: usize) {
        if count == 0 {
            return;
        }
        let mut parent = specs::parameterized("parent");
        parent["SubmitTime"] = json!(self.now);
        self.register(&parent, None);
        for first in (0..count).step_by(CHILDREN_AT_ONCE) {
            let mut running = Vec::new();
            for _ in first..count.min(first + CHILDREN_AT_ONCE) {
                let child = self.child_of(&parent);
                running.push(self.start_batch(child));
            }
            self.wait(2);
            for alloc in &mut running {
                self.succeed(alloc);
            }
        }
    }

    fn child_of(&mut self, parent: &Value) -> Value {
        let name =
            format!("{}/dispatch-{}-{}", parent["ID"].as_str().unwrap(), self.now / SECOND, &self.dice.id()[..8]);
        let mut child = parent.clone();
        merge(&mut child, json!({"ID": name, "Name": name, "ParentID": parent["ID"], "Dispatched": true}));
        child
    }

    fn start_batch(&mut self, spec: Value) -> Alloc {
        let job = self.submit(spec);
        let mut allocs = self.new_allocs(&job);
        self.place(&job, &allocs, json!({}));
        self.start(&mut allocs[0]);
        allocs.remove(0)
    }

    /// Adds the nodes that will die, and returns the services that run on them.
    fn fill_doomed_nodes(&mut self, count: usize) -> Vec<Service> {
        let doomed: Vec<_> = (0..count).map(|number| self.join("dead", number)).collect();
        let mut services = Vec::new();
        for (number, nodes) in doomed.chunks(DEAD_NODES_OF_JOB).enumerate() {
            let job = self.submit(specs::service(&format!("displaced-{number}"), 1, nodes.len()));
            let mut allocs = self.new_allocs(&job);
            for (alloc, node) in allocs.iter_mut().zip(nodes) {
                alloc.node = node.clone();
            }
            services.push(self.deploy(job, allocs));
        }
        services
    }

    /// Takes down every node of these services, and replaces the lost allocations.
    fn lose_nodes(&mut self, services: &mut [Service]) {
        for Service { job, allocs } in services {
            for old in allocs {
                let plan = self.lose_node(job, old);
                self.replace(job, old, plan);
            }
        }
    }

    /// Takes down the allocation's node, and returns the plan that marks the allocation as lost.
    fn lose_node(&mut self, job: &mut Job, alloc: &Alloc) -> Value {
        self.go_down(&alloc.node);
        self.evaluate(job, "node-update");
        let mut lost = self.stopped(alloc, "alloc is lost since its node is down");
        lost["ClientStatus"] = json!("lost");
        json!({"AllocsStopped": [lost]})
    }

    /// Crashes all the services at the same time, so that all are still crashing at the end of the log.
    fn crash_services(&mut self, services: &mut [Service]) {
        self.use_up_restarts(services);
        for service in services.iter_mut() {
            self.fail(&mut service.allocs[0]);
        }
        self.wait(5);
        for Service { job, allocs } in services.iter_mut() {
            self.evaluate(job, "alloc-failure");
            let stopped = self.stopped(&allocs[0], "alloc was rescheduled because it failed");
            self.replace(job, &mut allocs[0], json!({"AllocsStopped": [stopped]}));
        }
        self.wait(2);
        self.use_up_restarts(services);
    }

    fn use_up_restarts(&mut self, services: &mut [Service]) {
        for _ in 0..specs::RESTART_ATTEMPTS {
            for service in services.iter_mut() {
                self.crash(&mut service.allocs[0]);
            }
            self.wait(specs::RESTART_SECONDS);
            for service in services.iter_mut() {
                self.start(&mut service.allocs[0]);
            }
            self.wait(2);
        }
    }

    fn replace(&mut self, job: &Job, alloc: &mut Alloc, plan: Value) {
        *alloc = self.successor(alloc);
        self.place(job, std::slice::from_ref(alloc), plan);
        self.start(alloc);
        self.register_service(job, alloc);
    }

    /// Lets time pass. It writes an entry that changes nothing, because a log shows no time after its last entry.
    fn wait(&mut self, seconds: i64) {
        self.now += seconds * SECOND;
        self.append(LogType::Barrier, Vec::new());
    }

    fn next_index(&self) -> u64 {
        self.entries.len() as u64 + 1
    }

    fn write(&mut self, request: Request, mut body: Value) {
        merge(&mut body, json!({"Namespace": "default", "Region": "global"}));
        self.append(LogType::Command, request.encode(&body));
    }

    fn append(&mut self, kind: LogType, data: Vec<u8>) {
        self.entries.push(Entry { index: self.next_index(), term: TERM, kind, data, appended_at: Some(self.now) });
        self.now += TIME_PER_ENTRY;
    }
}
