//! The node pool of one situation: its simulated clients, and the script that acts on them and on its job.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::plan::{Plan, Step};
use super::situation::Outage;
use super::world::failure_in;
use crate::agent::text;
use crate::fleet::clients::Client;
use crate::fleet::plan::{NodePlan, SECOND};
use crate::fleet::server::{Server, VERSION};

const DRAIN_DEADLINE: u64 = 8 * SECOND;
/// In megabytes.
const NEIGHBOUR_MEMORY: u32 = 1024;

pub struct Pool<'s> {
    pub server: &'s Server,
    pub plan: Plan,
    pub clients: Vec<Client>,
    /// The only node of the neighbour's pool.
    neighbour_client: Option<Client>,
    /// The IDs of the jobs that were submitted.
    pub jobs: BTreeSet<String>,
    /// The IDs of the nodes on which somebody is still working.
    pub maintenance: BTreeSet<String>,
    /// The seconds that the script has spent on its current step.
    waited: u32,
}

impl<'s> Pool<'s> {
    pub fn join(server: &'s Server, plan: Plan, first_node: usize) -> Self {
        let mut numbers = first_node..;
        let mut join = |pool: &str, memory| {
            let number = numbers.next().unwrap();
            let node = NodePlan {
                number,
                name: format!("host-{number:02}"),
                pool: pool.to_owned(),
                datacenter: "dc1".to_owned(),
                memory,
                attributes: BTreeMap::from([("nomad.version", VERSION.to_owned())]),
                meta: BTreeMap::new(),
                is_faulty: false,
                is_spare: false,
            };
            Client::join(node, server.ports).0
        };
        let clients = plan.node_memory.iter().map(|&memory| join(&plan.job.name, memory)).collect();
        let neighbour_client = plan.neighbour.as_ref().map(|job| join(&job.name, NEIGHBOUR_MEMORY));
        let (jobs, maintenance) = Default::default();
        let pool = Pool { server, plan, clients, neighbour_client, jobs, maintenance, waited: 0 };
        if let Some(neighbour) = &pool.plan.neighbour {
            pool.post("jobs", &json!({"Job": neighbour.spec})).unwrap();
        }
        pool
    }

    pub fn count_nodes(&self) -> usize {
        self.clients.len() + self.neighbour_client.iter().len()
    }

    /// Lets a second pass for the tasks. `rows` are the live allocations of the cluster, as the API lists them.
    pub fn advance_clients(&mut self, rows: &[Value]) {
        let plan = &self.plan;
        let server = self.server;
        let follow = |client: &mut Client, job| {
            for row in rows {
                if row["NodeID"] == client.id {
                    client.follow(row, job, server);
                }
            }
            client.report_changes();
        };
        for client in &mut self.clients {
            for allocation in client.allocations.values_mut() {
                let is_running = allocation.is_working();
                allocation.advance(|task| plan.world.failure_of(task, &client.id, is_running));
            }
            follow(client, &plan.job);
        }
        if let (Some(client), Some(neighbour)) = (&mut self.neighbour_client, &plan.neighbour) {
            for allocation in client.allocations.values_mut() {
                allocation.advance(|_| plan.world.overlap.as_ref());
            }
            follow(client, neighbour);
        }
    }

    /// Lets a second pass for the script.
    pub fn advance_script(&mut self) {
        self.waited += 1;
        while let Some(step) = self.plan.steps.pop_front() {
            if !self.perform(&step) {
                self.plan.steps.push_front(step);
                return;
            }
            self.waited = 0;
        }
    }

    pub fn get(&self, path: &str) -> Value {
        self.server.get(&format!("{path}?namespace={}", self.plan.job.namespace)).body
    }

    /// The deployment of the job's current version, or null.
    pub fn deployment(&self) -> Value {
        let job = format!("job/{}", self.plan.job.name);
        let deployment = self.get(&format!("{job}/deployment"));
        if deployment["JobVersion"] == self.get(&job)["Version"] { deployment } else { Value::Null }
    }

    /// Returns false if the step needs more time.
    fn perform(&mut self, step: &Step) -> bool {
        match step {
            Step::Wait(seconds) => return self.waited >= *seconds,
            Step::FinishDeployment => return self.finish_deployment(),
            Step::AwaitDrain { node } => return self.get(&self.node_path(*node))["DrainStrategy"].is_null(),
            Step::Pause => self.pause(),
            Step::Submit(spec) => self.submit(spec),
            Step::Scale { group, spec } => self.scale(*group, spec),
            Step::Drain { node, message } => {
                let request = json!({"DrainSpec": {"Deadline": DRAIN_DEADLINE}, "Meta": {"message": message}});
                self.post(&format!("{}/drain", self.node_path(*node)), &request).unwrap();
            }
            Step::BeginMaintenance { node } => {
                self.maintenance.insert(self.clients[*node].id.clone());
            }
            Step::SetEligible { node, is_eligible } => {
                let request = json!({"Eligibility": if *is_eligible { "eligible" } else { "ineligible" }});
                self.post(&format!("{}/eligibility", self.node_path(*node)), &request).unwrap();
            }
            Step::Begin { outage, restarts_task } => self.begin(*outage, *restarts_task),
            Step::BeginOverlap(outage) => {
                self.plan.world.overlap = Some(failure_in(*outage, &self.plan.job.repository));
                let client = self.neighbour_client.as_mut().unwrap();
                for allocation in client.allocations.values_mut() {
                    allocation.crash_once();
                }
            }
            Step::EndOverlap => self.plan.world.overlap = None,
        }
        true
    }

    fn node_path(&self, node: usize) -> String {
        format!("node/{}", self.clients[node].id)
    }

    fn post(&self, path: &str, body: &Value) -> Result<Value, String> {
        self.server.send(&self.plan.sender(), "POST", &format!("{path}?namespace={}", self.plan.job.namespace), body)
    }

    fn submit(&mut self, spec: &Value) {
        self.post("jobs", &json!({"Job": spec})).unwrap();
        self.jobs.insert(text(spec, "ID").to_owned());
    }

    fn scale(&mut self, group: usize, spec: &Value) {
        let group = &spec["TaskGroups"][group];
        let request = json!({"Count": group["Count"], "Target": {"Group": group["Name"]}});
        if let Err(refusal) = self.post(&format!("job/{}/scale", self.plan.job.name), &request) {
            assert!(refusal.contains("active deployment"), "{refusal}");
            self.submit(spec);
        }
    }

    fn finish_deployment(&self) -> bool {
        let deployment = self.deployment();
        let id = text(&deployment, "ID");
        assert_ne!(
            deployment["Status"], "failed",
            "{} missed its deadline; the machine is too busy",
            self.plan.job.name
        );
        let main = &deployment["TaskGroups"]["main"];
        if main["DesiredCanaries"] == 1 && main["HealthyAllocs"] == 1 && main["Promoted"] == false {
            self.post(&format!("deployment/promote/{id}"), &json!({"DeploymentID": id, "All": true})).unwrap();
        }
        deployment["Status"] == "successful"
    }

    fn pause(&self) {
        let deployment = self.deployment();
        let id = text(&deployment, "ID");
        if deployment["Status"] == "running"
            && let Err(refusal) =
                self.post(&format!("deployment/pause/{id}"), &json!({"DeploymentID": id, "Pause": true}))
        {
            assert!(refusal.contains("terminal"), "{refusal}");
        }
    }

    fn begin(&mut self, outage: Outage, restarts_task: bool) {
        let busiest = self.clients.iter_mut().max_by_key(|client| client.live_allocations().count()).unwrap();
        self.plan.world.begin(outage, &self.plan.job.repository, &busiest.id);
        let first = busiest.allocations.values_mut().find(|allocation| !allocation.is_ending()).unwrap();
        match outage {
            Outage::DependencyDown => {
                for client in &mut self.clients {
                    for allocation in client.allocations.values_mut() {
                        allocation.crash_in(2);
                    }
                }
            }
            // A restart does not render templates again, so the task fails when it renews its secret.
            Outage::VaultSealed if restarts_task => first.crash_in(1),
            _ if restarts_task => first.crash_once(),
            _ => {}
        }
    }
}
