//! Acts on nodes: drains and the like at any time, and a schedule that freezes clients and purges their nodes.

use std::time::Duration;

use serde_json::{Value, json};

use super::Operator;
use crate::agent::{Agent, text};
use crate::process::AgentProcess;

pub struct Client {
    process: AgentProcess,
    node: String,
}

impl Client {
    /// The host volumes of every second client are deleted with its node.
    pub(super) fn start(number: usize, operator: &mut Operator<'_>) -> Self {
        let settings = match number % 2 {
            0 => "node_pool = \"edge\"",
            _ if operator.has_host_volumes() => "gc_volumes_on_node_gc = true",
            _ => "",
        };
        let (process, node) = operator.agent.add_client(&format!("client-{number}"), settings);
        operator.create_host_volume(&node);
        Client { process, node }
    }

    /// `None` once the node is purged, which a garbage collection does to any that is down.
    fn status(&self, agent: &Agent) -> Option<String> {
        let nodes = agent.get("nodes");
        nodes.as_array()?.iter().find(|row| row["ID"] == self.node).map(|row| text(row, "Status").to_owned())
    }

    /// Within five rounds the client is frozen, thawed, frozen until it is down, and purged.
    pub(super) fn disturb(&self, round: usize, operator: &mut Operator<'_>) {
        // A node that has been purged or disconnected does not always follow, so no status is certain.
        let await_status = |agent, fits: fn(Option<&str>) -> bool| {
            for _ in (0..100).take_while(|_| !fits(self.status(agent).as_deref())) {
                std::thread::sleep(Duration::from_millis(100));
            }
        };
        match round {
            0 => {
                self.process.signal("STOP");
                // The allocations of a stopped job keep their services until the client reports their end.
                operator.send("stop", "DELETE", "job/logs", Value::Null);
                operator.save_backup();
            }
            1 => {
                self.process.signal("CONT");
                await_status(operator.agent, |status| status.is_none_or(|status| status == "ready"));
                operator.register("logs", "default");
            }
            3 => {
                self.process.signal("STOP");
                await_status(operator.agent, |status| status != Some("ready"));
            }
            4 => _ = operator.send("purge a node", "PUT", &format!("node/{}/purge", self.node), Value::Null),
            _ => {}
        }
    }
}

impl Operator<'_> {
    pub(super) fn node_act(&mut self) {
        let node = self.any("nodes", |_| true);
        let id = text(&node, "ID");
        let meta = self.pick(&[&json!({"message": "kernel update"}), &json!({}), &Value::Null]).clone();
        match self.dice.below(8) {
            0 | 1 => {
                let deadline = self.pick(&[-1_i64, 1_000_000_000, 600_000_000_000]);
                let spec = json!({"Deadline": deadline, "IgnoreSystemJobs": self.one_in(2)});
                let request = json!({"DrainSpec": spec, "Meta": meta});
                self.send("drain", "PUT", &format!("node/{id}/drain"), request);
            }
            2..=4 => {
                _ = self.send(
                    "end a drain",
                    "PUT",
                    &format!("node/{id}/drain"),
                    json!({"MarkEligible": true, "Meta": meta}),
                );
            }
            5 => {
                let request = json!({"Eligibility": self.pick(&["eligible", "eligible", "ineligible"])});
                self.send("eligibility", "PUT", &format!("node/{id}/eligibility"), request);
            }
            6 => {
                // Without a node's ID this goes to the server's own client, which is never frozen.
                let request = json!({"Meta": {"rack": self.dice.below(3).to_string()}});
                self.send("node meta", "POST", "client/metadata", request);
            }
            _ => _ = self.send("evaluate a node", "PUT", &format!("node/{id}/evaluate"), Value::Null),
        }
    }
}
