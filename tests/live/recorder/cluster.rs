//! Three real servers on loopback.

use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::agent::{eventually, has_active_key, text};
use crate::http::{self, Response};
use crate::process::{AgentProcess, Ports, Role, Settings, program};

const VERSION: &str = "1.11.3";

pub struct Cluster {
    /// The bootstrap token, as the API returned it.
    pub root: Value,
    servers: [Server; 3],
    dir: TempDir,
}

struct Server {
    ports: Ports,
    process: Option<AgentProcess>,
}

impl Cluster {
    pub fn start() -> Self {
        let servers = [(); 3].map(|()| Server { ports: Ports::free(), process: None });
        let mut cluster = Cluster { root: Value::Null, servers, dir: tempfile::tempdir().unwrap() };
        cluster.bootstrap();
        cluster
    }

    fn bootstrap(&mut self) {
        for n in 0..3 {
            self.spawn(n);
        }
        self.root = eventually(|| self.request("", "POST", "acl/bootstrap", &Value::Null)).expect("no leader").body;
        let keys = || self.request(text(&self.root, "SecretID"), "GET", "operator/keyring/keys", &Value::Null);
        eventually(|| keys().filter(|keys| has_active_key(&keys.body))).expect("no keyring");
    }

    /// Starts a new cluster in the place of this one.
    pub fn lose_all_servers(&mut self) {
        for n in 0..3 {
            self.kill(n);
        }
        for n in 0..3 {
            std::fs::remove_dir_all(self.dir().join(format!("s{n}"))).unwrap();
        }
        self.bootstrap();
    }

    pub fn term(&self) -> u64 {
        let agent = || self.request(text(&self.root, "SecretID"), "GET", "agent/self", &Value::Null);
        self.leader();
        text(&eventually(agent).expect("no answer").body["stats"]["raft"], "term").parse().unwrap()
    }

    /// Hands the leadership on until the term is at least `term`.
    pub fn elect_until(&self, term: u64) {
        let reached = eventually(|| {
            if self.term() >= term {
                return Some(());
            }
            let next = self.servers[(self.leader() + 1) % 3].ports.rpc;
            let path = format!("operator/raft/transfer-leadership?address=127.0.0.1:{next}");
            self.request(text(&self.root, "SecretID"), "PUT", &path, &Value::Null);
            None
        });
        reached.expect("the term does not grow");
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub fn spawn(&mut self, n: usize) {
        let peers = self.servers.each_ref().map(|server| format!("127.0.0.1:{}", server.ports.serf));
        let more = &format!(
            "server {{\nbootstrap_expect = 3\nraft_multiplier = 3\n\
             server_join {{\nretry_join = {peers:?}\nretry_interval = \"1s\"\n}}\n}}\n\
             autopilot {{\ncleanup_dead_servers = false\n}}\n"
        );
        let name = &format!("s{n}");
        let ports = self.servers[n].ports;
        let settings = Settings { version: VERSION, name, role: Role::Server, ports, more };
        self.servers[n].process = Some(AgentProcess::spawn(&settings, &self.dir().join(name)));
        eventually(|| TcpStream::connect(("127.0.0.1", ports.http)).ok()).expect("the server does not start");
    }

    /// Starts a client, and returns it with the ID of its node.
    pub fn add_client(&self, name: &str) -> (AgentProcess, String) {
        let servers = self.servers.each_ref().map(|server| format!("127.0.0.1:{}", server.ports.rpc));
        let more = &format!("client {{\nservers = {servers:?}\n}}");
        let settings = Settings { version: VERSION, name, role: Role::Client, ports: Ports::free(), more };
        let process = AgentProcess::spawn(&settings, &self.dir().join(name));
        let id = eventually(|| {
            let nodes = self.request(text(&self.root, "SecretID"), "GET", "nodes", &Value::Null)?.body;
            let node = nodes.as_array()?.iter().find(|node| node["Name"] == name && node["Status"] == "ready")?;
            Some(text(node, "ID").to_owned())
        });
        (process, id.expect("the client does not join"))
    }

    pub fn kill(&mut self, n: usize) {
        self.servers[n].process = None;
    }

    pub fn leader(&self) -> usize {
        let leader = eventually(|| {
            let address = self.request("", "GET", "status/leader", &Value::Null)?.body;
            self.servers
                .iter()
                .position(|server| server.process.is_some() && address == format!("127.0.0.1:{}", server.ports.rpc))
        });
        leader.expect("no leader")
    }

    /// `nomad LINE` with the bootstrap token.
    pub fn nomad(&self, line: &str) -> Command {
        let mut command = Command::new(program(VERSION));
        command.env_clear().env("NOMAD_ADDR", format!("http://127.0.0.1:{}", self.servers[self.leader()].ports.http));
        command.env("NOMAD_TOKEN", text(&self.root, "SecretID")).args(line.split(' ')).current_dir(self.dir());
        command
    }

    /// `None` unless it succeeds.
    pub fn request(&self, secret: &str, method: &str, path: &str, body: &Value) -> Option<Response> {
        let server = self.servers.iter().find(|server| server.process.is_some())?;
        http::request(server.ports.http, secret, method, path, body).ok()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.dir.disable_cleanup(true);
            eprintln!("the logs and the ledger are in {}", self.dir().display());
        }
    }
}
