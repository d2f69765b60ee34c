//! A server with a node of its own, and up to four clients that fail. Every agent has its own Consul.

use std::net::TcpListener;
use std::path::Path;

use super::situation::{Fault, Situation};
use crate::agent::{Agent, eventually};
use crate::consul::Consul;
use crate::doctor::cluster::{NETWORK, QUIET, SERVER, SERVER_NODE, VERSION};
use crate::process::{AgentProcess, Ports, Role, Settings};

/// Returns the node for the faulty groups. Situations share a client if the same things happen to it.
pub fn node_of(situation: &Situation) -> &'static str {
    match (situation.fault, situation.repair) {
        (Fault::SuspendedClient, Some(_)) => "alpha",
        (Fault::SuspendedClient, None) => "beta",
        (Fault::KilledClient, Some(_)) => "gamma",
        (Fault::KilledClient, None) => "delta",
        _ => SERVER_NODE,
    }
}

/// The ports that one node gives to its tasks. All nodes share one address, so their ranges must not overlap.
struct TaskPorts {
    /// Listening on the port before the range keeps other nodes and other runs from taking the range.
    claim: TcpListener,
}

impl TaskPorts {
    const COUNT: u16 = 200;

    /// The ranges lie above the ports that the kernel gives to connections.
    fn claim() -> Self {
        let mut starts = (61_000..u16::MAX - Self::COUNT).step_by(Self::COUNT.into());
        let claim = starts.find_map(|port| TcpListener::bind(("127.0.0.1", port)).ok());
        TaskPorts { claim: claim.expect("no range of ports is free") }
    }

    fn settings(&self) -> String {
        let start = self.claim.local_addr().unwrap().port();
        format!("{NETWORK}\nmin_dynamic_port = {}\nmax_dynamic_port = {}", start + 1, start + Self::COUNT - 1)
    }
}

struct Client {
    name: &'static str,
    fault: Fault,
    returns: bool,
    ports: Ports,
    process: Option<AgentProcess>,
    task_ports: TaskPorts,
    _consul: Consul,
}

impl Client {
    fn new(situation: &Situation, server: &Agent) -> Self {
        let name = node_of(situation);
        let ports = Ports::free();
        Client {
            name,
            fault: situation.fault,
            returns: situation.repair.is_some(),
            ports,
            process: None,
            task_ports: TaskPorts::claim(),
            _consul: Consul::start(ports.unused, &server.path(name)),
        }
    }

    fn start(&mut self, server: &Agent) {
        let ports = self.task_ports.settings();
        let rpc = server.ports.rpc;
        let more = &format!("{QUIET}\nclient {{\n{ports}\nservers = [\"127.0.0.1:{rpc}\"]\n}}");
        let settings = Settings { version: VERSION, name: self.name, role: Role::Client, ports: self.ports, more };
        self.process = Some(AgentProcess::spawn(&settings, Path::new(&server.path(self.name))));
    }
}

/// The fields are dropped in this order, so the processes end before their ports and their folder are released.
pub struct Cluster {
    clients: Vec<Client>,
    _consul: Consul,
    pub server: Agent,
    _task_ports: TaskPorts,
}

impl Cluster {
    /// Starts the nodes that the situations need, and returns when all are ready.
    pub fn start(situations: &[Situation]) -> Self {
        let task_ports = TaskPorts::claim();
        let server =
            Agent::start_with(VERSION, &format!("{SERVER}\n{QUIET}\nclient {{\n{}\n}}", task_ports.settings()));
        let consul = Consul::start(server.ports.unused, &server.path(SERVER_NODE));
        let mut clients: Vec<Client> = Vec::new();
        for situation in situations.iter().filter(|situation| situation.fault.hits_client()) {
            if clients.iter().all(|client| client.name != node_of(situation)) {
                let mut client = Client::new(situation, &server);
                client.start(&server);
                clients.push(client);
            }
        }
        let are_ready = || {
            let ready = server.get("nodes").as_array()?.iter().filter(|node| node["Status"] == "ready").count();
            (ready == clients.len() + 1).then_some(())
        };
        eventually(are_ready).expect("a client does not join");
        Cluster { clients, _consul: consul, server, _task_ports: task_ports }
    }

    pub fn fail_clients(&mut self) {
        for client in &mut self.clients {
            match &client.process {
                Some(process) if client.fault == Fault::SuspendedClient => process.signal("STOP"),
                _ => client.process = None,
            }
        }
    }

    pub fn bring_clients_back(&mut self) {
        for client in self.clients.iter_mut().filter(|client| client.returns) {
            match &client.process {
                Some(process) => process.signal("CONT"),
                None => client.start(&self.server),
            }
        }
    }
}
