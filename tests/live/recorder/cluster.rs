//! Three real servers on loopback, without clients.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use crate::agent::{eventually, has_active_key, text};

const NOMAD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/target/nomad-1.11.3/bin/nomad");

pub struct Cluster {
    /// The bootstrap token, as the API returned it.
    pub root: Value,
    servers: [Server; 3],
    dir: TempDir,
}

struct Server {
    http: u16,
    rpc: u16,
    serf: u16,
    unused: u16,
    process: Option<Child>,
}

pub struct Response {
    /// `X-Nomad-Index`.
    pub index: Option<u64>,
    pub body: Value,
}

impl Cluster {
    pub fn start() -> Self {
        assert!(Path::new(NOMAD).exists(), "{NOMAD} is missing; run .ci/tools");
        let listeners = [[(); 4]; 3].map(|ports| ports.map(|()| TcpListener::bind("127.0.0.1:0").unwrap()));
        let servers = listeners.map(|listeners| {
            let [http, rpc, serf, unused] = listeners.map(|listener| listener.local_addr().unwrap().port());
            Server { http, rpc, serf, unused, process: None }
        });
        let mut cluster = Cluster { root: Value::Null, servers, dir: tempfile::tempdir().unwrap() };
        (0..3).for_each(|n| cluster.spawn(n));
        cluster.root =
            eventually(|| cluster.request("", "POST", "acl/bootstrap", &Value::Null)).expect("no leader").body;
        let keys = || cluster.request(text(&cluster.root, "SecretID"), "GET", "operator/keyring/keys", &Value::Null);
        eventually(|| keys().filter(|keys| has_active_key(&keys.body))).expect("no keyring");
        cluster
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    fn config(&self, n: usize) -> String {
        let Server { http, rpc, serf, unused, .. } = self.servers[n];
        let peers = self.servers.each_ref().map(|server| format!("127.0.0.1:{}", server.serf));
        let settings = [
            ("HTTP_PORT", http.to_string()),
            ("RPC_PORT", rpc.to_string()),
            ("SERF_PORT", serf.to_string()),
            ("UNUSED_PORT", unused.to_string()),
            ("\"live\"", format!("\"s{n}\"")),
            ("client {\n  enabled           = true", "client {\n  enabled = false".to_owned()),
            (
                "bootstrap_expect        = 1",
                format!(
                    "bootstrap_expect = 3\nraft_multiplier = 3\nserver_join {{\nretry_join = {peers:?}\nretry_interval = \"1s\"\n}}"
                ),
            ),
        ];
        let config = settings.iter().fold(include_str!("../agent.hcl").to_owned(), |config, (old, new)| {
            assert!(config.contains(old), "agent.hcl lacks {old}");
            config.replace(old, new)
        });
        config + "autopilot {\n  cleanup_dead_servers = false\n}\n"
    }

    pub fn spawn(&mut self, n: usize) {
        let data = self.dir().join(format!("s{n}"));
        fs::write(data.with_extension("hcl"), self.config(n)).unwrap();
        let log = File::options().create(true).append(true).open(data.with_extension("log")).unwrap();
        let mut command = Command::new(NOMAD);
        command.args(["agent", "-config"]).arg(data.with_extension("hcl")).arg("-data-dir").arg(&data);
        command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin").stdin(Stdio::null());
        self.servers[n].process = Some(command.stderr(log.try_clone().unwrap()).stdout(log).spawn().unwrap());
        eventually(|| TcpStream::connect(("127.0.0.1", self.servers[n].http)).ok()).expect("the server does not start");
    }

    pub fn kill(&mut self, n: usize) {
        if let Some(mut process) = self.servers[n].process.take() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }

    pub fn leader(&self) -> usize {
        let leader = eventually(|| {
            let address = self.request("", "GET", "status/leader", &Value::Null)?.body;
            self.servers
                .iter()
                .position(|server| server.process.is_some() && address == format!("127.0.0.1:{}", server.rpc))
        });
        leader.expect("no leader")
    }

    /// `nomad LINE` with the bootstrap token.
    pub fn nomad(&self, line: &str) -> Command {
        let mut command = Command::new(NOMAD);
        command.env_clear().env("NOMAD_ADDR", format!("http://127.0.0.1:{}", self.servers[self.leader()].http));
        command.env("NOMAD_TOKEN", text(&self.root, "SecretID")).args(line.split(' ')).current_dir(self.dir());
        command
    }

    /// `None` unless it succeeds. Thousands of `curl` processes would take longer than the rest of the test.
    pub fn request(&self, secret: &str, method: &str, path: &str, body: &Value) -> Option<Response> {
        let server = self.servers.iter().find(|server| server.process.is_some())?;
        let mut stream = TcpStream::connect(("127.0.0.1", server.http)).ok()?;
        stream.set_read_timeout(Some(Duration::from_secs(60))).ok()?;
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let head = format!("{method} /v1/{path} HTTP/1.0\r\nX-Nomad-Token: {secret}\r\nContent-Length: {}", body.len());
        stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).ok()?;
        let mut response = String::new();
        stream.read_to_string(&mut response).ok()?;
        let (head, body) = response.split_once("\r\n\r\n")?;
        if !head.starts_with("HTTP/1.0 2") {
            return None;
        }
        let index = head.lines().find_map(|line| line.strip_prefix("X-Nomad-Index: ")?.parse().ok());
        Some(Response { index, body: serde_json::from_str(body).unwrap_or_default() })
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        (0..3).for_each(|n| self.kill(n));
        if std::thread::panicking() {
            self.dir.disable_cleanup(true);
            eprintln!("the logs and the ledger are in {}", self.dir().display());
        }
    }
}
