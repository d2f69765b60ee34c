//! Steps that change a node.

use jiff::Span;
use serde_json::{Value, json};

use super::wire::{Request, go_time, merge};
use super::{SECOND, Story, id_of, nanos};
use crate::support::synth::requests::node_register;

impl Story {
    /// Adds a node with 4096 MB of memory and the driver `raw_exec`.
    pub fn join(&mut self, node: &str) -> &mut Self {
        let mut request: Value = rmp_serde::from_slice(&node_register(&id_of(node), node)[1..]).unwrap();
        request["Node"]["NodeResources"] =
            json!({"Cpu": {"CpuShares": 4000}, "Memory": {"MemoryMB": 4096}, "Disk": {"DiskMB": 100_000}});
        self.nodes.insert(node.into(), request["Node"].take());
        self.names.extend([node.into(), self.short_id(node)]);
        self.report_driver(node, "raw_exec", json!({"Detected": true, "Healthy": true}));
        self.set_status(node, "ready", Value::Null)
    }

    pub fn short_id(&self, node: &str) -> String {
        self.nodes[node]["ID"].as_str().unwrap()[..8].to_owned()
    }

    /// The client registers again, with new values in these fields.
    pub fn change_node(&mut self, node: &str, fields: Value) -> &mut Self {
        let body = self.nodes.get_mut(node).unwrap();
        merge(body, fields);
        body["StatusUpdatedAt"] = json!(self.now / SECOND);
        self.write(Request::NodeRegister, json!({"Node": self.nodes[node], "CreateNodePool": true}))
    }

    pub fn report_driver(&mut self, node: &str, driver: &str, mut state: Value) -> &mut Self {
        state["UpdateTime"] = go_time(self.now);
        self.change_node_map(node, "Drivers", json!({driver: state}))
    }

    /// The client registers again, with these keys set in one of the node's maps.
    pub(super) fn change_node_map(&mut self, node: &str, field: &str, keys: Value) -> &mut Self {
        let mut map = self.nodes[node][field].clone();
        merge(&mut map, keys);
        self.change_node(node, json!({field: map}))
    }

    pub fn go_down(&mut self, node: &str) -> &mut Self {
        self.set_status(node, "down", self.node_event("Cluster", "Node heartbeat missed"))
    }

    pub fn come_back(&mut self, node: &str) -> &mut Self {
        self.set_status(node, "ready", self.node_event("Cluster", "Node reregistered by heartbeat"))
    }

    /// A node that stays disconnected gets this entry for each heartbeat that it misses.
    pub fn disconnect(&mut self, node: &str) -> &mut Self {
        self.set_status(node, "disconnected", self.node_event("Cluster", "Node heartbeat missed"))
    }

    /// Nomad writes no event when a disconnected node returns.
    pub fn reconnect(&mut self, node: &str) -> &mut Self {
        self.set_status(node, "initializing", Value::Null).set_status(node, "ready", Value::Null)
    }

    pub fn make_ineligible(&mut self, node: &str) -> &mut Self {
        self.set_eligibility(node, "ineligible")
    }

    pub fn make_eligible(&mut self, node: &str) -> &mut Self {
        self.set_eligibility(node, "eligible")
    }

    pub fn drain(&mut self, node: &str, deadline: Span) -> &mut Self {
        let deadline = nanos(deadline);
        let strategy = json!({"Deadline": deadline, "ForceDeadline": go_time(self.now + deadline), "StartedAt": go_time(self.now)});
        let event = self.node_event("Drain", "Node drain strategy set");
        self.update_node(Request::NodeDrain, node, json!({"DrainStrategy": strategy, "NodeEvent": event}))
    }

    pub fn finish_drain(&mut self, node: &str) -> &mut Self {
        let body = json!({
            "Updates": {id_of(node): {"DrainStrategy": null, "MarkEligible": false}},
            "NodeEvents": {id_of(node): self.node_event("Drain", "Node drain complete")},
            "UpdatedAt": self.now / SECOND,
        });
        self.write(Request::BatchNodeDrain, body)
    }

    fn set_eligibility(&mut self, node: &str, eligibility: &str) -> &mut Self {
        let event = self.node_event("Cluster", &format!("Node marked as {eligibility} for scheduling"));
        self.update_node(Request::NodeEligibility, node, json!({"Eligibility": eligibility, "NodeEvent": event}))
    }

    fn set_status(&mut self, node: &str, status: &str, event: Value) -> &mut Self {
        self.nodes.get_mut(node).unwrap()["Status"] = json!(status);
        self.update_node(Request::NodeStatus, node, json!({"Status": status, "NodeEvent": event}))
    }

    fn update_node(&mut self, request: Request, node: &str, mut body: Value) -> &mut Self {
        merge(&mut body, json!({"NodeID": self.nodes[node]["ID"], "UpdatedAt": self.now / SECOND}));
        self.write(request, body)
    }

    fn node_event(&self, subsystem: &str, message: &str) -> Value {
        json!({"Subsystem": subsystem, "Message": message, "Timestamp": go_time(self.now)})
    }
}
