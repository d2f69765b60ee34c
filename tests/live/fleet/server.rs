//! A real server without a client of its own, and the tokens that act on it.

use std::collections::HashMap;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::agent::{eventually, has_active_key, stdout_of, text};
use crate::http::{self, Response};
use crate::process::{AgentProcess, Ports, Role, Settings, program};

pub const VERSION: &str = "1.11.3";

const POLICY: &str = r#"
namespace "*" {
  policy = "write"
  variables {
    path "*" { capabilities = ["write", "read", "list"] }
  }
}
node { policy = "write" }
"#;

/// No run has this many entries, so a server that keeps them has its whole log.
const WHOLE_LOG: u64 = 100_000;

/// All clients share one address.
fn settings(heartbeat_grace: u32, trailing_logs: u64) -> String {
    format!(
        r#"log_level = "warn"
limits {{
  rpc_max_conns_per_client = 0
}}
server {{
  num_schedulers          = 1
  raft_snapshot_threshold = {WHOLE_LOG}
  raft_trailing_logs      = {trailing_logs}
  min_heartbeat_ttl       = "2s"
  heartbeat_grace         = "{heartbeat_grace}s"
}}"#
    )
}

fn spawn(version: &str, ports: Ports, more: &str, dir: &Path) -> AgentProcess {
    let settings = Settings { version, name: "fleet", role: Role::Server, ports, more };
    AgentProcess::spawn(&settings, &dir.join("data"))
}

pub struct Server {
    pub ports: Ports,
    version: &'static str,
    heartbeat_grace: u32,
    root: String,
    /// The secrets of the tokens, by name.
    tokens: HashMap<String, String>,
    process: AgentProcess,
    dir: TempDir,
}

impl Server {
    /// A node is down after it has been silent for a little more than `heartbeat_grace` seconds.
    pub fn start(heartbeat_grace: u32) -> Self {
        Server::of_version(VERSION, heartbeat_grace)
    }

    pub fn of_version(version: &'static str, heartbeat_grace: u32) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let ports = Ports::free();
        let process = spawn(version, ports, &settings(heartbeat_grace, WHOLE_LOG), dir.path());
        let root = eventually(|| http::request(ports.http, "", "POST", "acl/bootstrap", &Value::Null).ok());
        let root = text(&root.expect("no leader").body, "SecretID").to_owned();
        let server = Server { ports, version, heartbeat_grace, root, tokens: HashMap::new(), process, dir };
        eventually(|| has_active_key(&server.get("operator/keyring/keys").body).then_some(())).expect("no keyring");
        server.configure("acl/policy/operate", &json!({"Name": "operate", "Rules": POLICY}));
        server.configure_scheduler(false);
        server
    }

    /// Services and system jobs may always preempt.
    pub fn configure_scheduler(&self, batch_jobs_preempt: bool) {
        let preemption = json!({
            "SystemSchedulerEnabled": true, "ServiceSchedulerEnabled": true,
            "BatchSchedulerEnabled": batch_jobs_preempt,
        });
        let scheduler = json!({"SchedulerAlgorithm": "spread", "PreemptionConfig": preemption});
        self.configure("operator/scheduler/configuration", &scheduler);
    }

    /// After the restart, each snapshot trims the log to `trailing_logs` entries.
    pub fn restart(mut self, trailing_logs: u64) -> Self {
        drop(self.process);
        self.process = spawn(self.version, self.ports, &settings(self.heartbeat_grace, trailing_logs), self.dir.path());
        self
    }

    pub fn last_index(&self) -> u64 {
        text(&self.get("agent/self").body["stats"]["raft"], "last_log_index").parse().unwrap()
    }

    pub fn request_garbage_collection(&self) {
        eventually(|| http::request(self.ports.http, &self.root, "PUT", "system/gc", &Value::Null).ok())
            .expect("the server refuses to collect garbage");
    }

    /// Nomad collects in the background, and removes old deployments after jobs, evaluations and allocations.
    pub fn collect_garbage(&self) {
        let deployments = || self.get("deployments?namespace=*").body.as_array().unwrap().len();
        let before = deployments();
        self.request_garbage_collection();
        eventually(|| (deployments() < before).then_some(())).expect("the server collects no garbage");
    }

    pub fn save_backup(&self, file: &Path) {
        stdout_of(self.shell("nomad operator snapshot save \"$FILE\"").env("FILE", file));
    }

    pub fn add_token(&mut self, name: &str) {
        let token = self.configure("acl/token", &json!({"Name": name, "Type": "client", "Policies": ["operate"]}));
        self.tokens.insert(name.to_owned(), text(&token, "SecretID").to_owned());
    }

    /// Writes with the bootstrap token.
    pub fn configure(&self, path: &str, body: &Value) -> Value {
        let response = http::request(self.ports.http, &self.root, "PUT", path, body);
        response.unwrap_or_else(|error| panic!("PUT {path}: {error}")).body
    }

    pub fn get(&self, path: &str) -> Response {
        let request = || http::request(self.ports.http, &self.root, "GET", path, &Value::Null).ok();
        eventually(request).unwrap_or_else(|| panic!("GET {path} fails"))
    }

    pub fn send(&self, sender: &str, method: &str, path: &str, body: &Value) -> Result<Value, String> {
        http::request(self.ports.http, &self.tokens[sender], method, path, body).map(|response| response.body)
    }

    /// A shell that runs `line`. Its `nomad` talks to this server with the bootstrap token.
    pub fn shell(&self, line: &str) -> Command {
        let path = format!("{}:/usr/bin:/bin", program(self.version).parent().unwrap().display());
        let mut shell = Command::new("sh");
        shell.args(["-c", line]).stdin(Stdio::null()).env_clear().env("PATH", path);
        shell.env("NOMAD_ADDR", format!("http://127.0.0.1:{}", self.ports.http)).env("NOMAD_TOKEN", &self.root);
        shell
    }

    /// Freezes the server while its raft directory is copied to `copy`.
    pub fn copy_log(&self, copy: &Path) {
        self.process.signal("STOP");
        stdout_of(Command::new("cp").arg("-r").arg(self.dir.path().join("data/server/raft")).arg(copy));
        self.process.signal("CONT");
    }

    /// Ends the server, and copies its raft directory into `dir`.
    pub fn save_log(self, dir: &Path) {
        drop(self.process);
        stdout_of(Command::new("cp").arg("-r").arg(self.dir.path().join("data/server/raft")).arg(dir));
    }
}
