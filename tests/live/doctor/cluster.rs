//! A server with a node of its own, which stays healthy, and three clients that suffer the faults.

use std::net::TcpListener;
use std::path::Path;

use serde_json::{Value, json};

use crate::agent::{Agent, eventually, text};
use crate::process::{AgentProcess, Ports, Role, Settings};

pub const VERSION: &str = "1.11.3";

/// The name that [`Agent`] gives to its node.
pub const SERVER_NODE: &str = "live";
pub const SERVER_CLASS: &str = "core";

/// The log stays whole, so that `--until` reaches every moment. A silent client is down within 20 seconds.
pub const SERVER: &str = r#"server {
  raft_snapshot_threshold = 100000
  raft_trailing_logs      = 100000
  min_heartbeat_ttl       = "4s"
  heartbeat_grace         = "12s"
}"#;

/// Measuring tasks every second would cost more CPU than running them.
pub const QUIET: &str = "telemetry {\ncollection_interval = \"10m\"\n}";

/// The default network has an IPv6 address too, so two allocations could hold the same port.
pub const NETWORK: &str = "host_network \"ipv4\" {\ncidr = \"127.0.0.1/32\"\n}";

/// By default, a client cuts every `kill_timeout` to 30 seconds.
const PATIENCE: &str = "max_kill_timeout = \"10m\"";

pub struct ClientSpec {
    name: &'static str,
    datacenter: &'static str,
    class: &'static str,
    pool: &'static str,
    rack: &'static str,
    disk: &'static str,
}

pub const CLIENTS: [ClientSpec; 3] = [
    ClientSpec { name: "alpha", datacenter: "dc1", class: "general", pool: "default", rack: "r1", disk: "ssd" },
    ClientSpec { name: "beta", datacenter: "dc2", class: "general", pool: "default", rack: "r2", disk: "hdd" },
    ClientSpec { name: "gamma", datacenter: "dc2", class: "small", pool: "edge", rack: "r2", disk: "ssd" },
];

pub struct Client {
    spec: &'static ClientSpec,
    pub node: String,
    ports: Ports,
    process: Option<AgentProcess>,
    is_frozen: bool,
}

impl Client {
    pub fn start(&mut self, server: &Agent) {
        let ClientSpec { name, datacenter, class, pool, rack, disk } = self.spec;
        let more = &format!(
            "datacenter = \"{datacenter}\"\n{QUIET}\nclient {{\n{NETWORK}\n{PATIENCE}\nservers = [\"127.0.0.1:{}\"]\n\
             node_class = \"{class}\"\nnode_pool = \"{pool}\"\nmeta {{\nrack = \"{rack}\"\ndisk = \"{disk}\"\n}}\n}}",
            server.ports.rpc
        );
        let settings = Settings { version: VERSION, name, role: Role::Client, ports: self.ports, more };
        self.process = Some(AgentProcess::spawn(&settings, Path::new(&server.path(name))));
    }

    /// Ends its tasks too, as a power failure would.
    pub fn kill(&mut self) {
        self.process = None;
    }

    pub fn set_frozen(&mut self, is_frozen: bool) {
        self.is_frozen = is_frozen;
        self.process.as_ref().expect("the client was killed").signal(if is_frozen { "STOP" } else { "CONT" });
    }

    /// A request to any other client would hang.
    pub fn answers(&self) -> bool {
        self.process.is_some() && !self.is_frozen
    }

    pub fn meta(&self) -> Value {
        json!({"rack": self.spec.rack, "disk": self.spec.disk})
    }
}

pub fn start_server() -> Agent {
    let client = format!("client {{\n{NETWORK}\n{PATIENCE}\nnode_class = \"{SERVER_CLASS}\"\n}}");
    Agent::start_with(VERSION, &format!("{SERVER}\n{QUIET}\n{client}"))
}

/// Returns when all are ready, in the order of [`CLIENTS`].
pub fn start_clients(server: &Agent) -> Vec<Client> {
    let new = |spec| Client { spec, node: String::new(), ports: Ports::free(), process: None, is_frozen: false };
    let mut clients: Vec<Client> = CLIENTS.iter().map(new).collect();
    for client in &mut clients {
        client.start(server);
    }
    for client in &mut clients {
        let is_ready = |node: &&Value| node["Name"] == client.spec.name && node["Status"] == "ready";
        let id = eventually(|| Some(text(server.get("nodes").as_array()?.iter().find(is_ready)?, "ID").to_owned()));
        client.node = id.expect("the client does not join");
    }
    clients
}

/// A port for health checks. It accepts connections and closes them, so a TCP check passes and an HTTP check fails.
pub fn open_check_port() -> u16 {
    let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for connection in listener.incoming() {
            drop(connection);
        }
    });
    port
}
