//! One real Nomad agent, server and client, with ACLs.

use std::fs;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;

use crate::http;
use crate::process::{AgentProcess, Ports, RARE_GO_GC, Role, Settings, program};
use crate::sampling;

pub struct Agent {
    pub version: String,
    /// The bootstrap token, as the API returned it.
    pub root: Value,
    pub ports: Ports,
    process: AgentProcess,
    dir: TempDir,
}

/// Polls for up to two minutes.
pub fn eventually<T>(poll: impl FnMut() -> Option<T>) -> Option<T> {
    poll_with_pause(Duration::from_millis(200), poll)
}

/// Polls for up to two minutes. A long pause suits a costly question about a state that lasts.
pub fn poll_with_pause<T>(pause: Duration, mut poll: impl FnMut() -> Option<T>) -> Option<T> {
    let start = Instant::now();
    loop {
        match poll() {
            None if start.elapsed() < Duration::from_secs(120) => std::thread::sleep(pause),
            found => return found,
        }
    }
}

pub fn text<'v>(value: &'v Value, key: &str) -> &'v str {
    value[key].as_str().unwrap_or_default()
}

pub fn has_active_key(keys: &Value) -> bool {
    keys[0]["State"] == "active"
}

/// The standard output of a command that has to succeed.
#[track_caller]
pub fn stdout_of(command: &mut Command) -> Vec<u8> {
    let Output { status, stdout, stderr } = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(status.success(), "{command:?}\n{}", String::from_utf8_lossy(&[stdout, stderr].concat()));
    stdout
}

impl Agent {
    pub fn start(version: &str) -> Self {
        Agent::start_with(version, "")
    }

    /// `more` overrides `agent.hcl`.
    pub fn start_with(version: &str, more: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let ports = Ports::free();
        let settings = Settings { version, name: "live", role: Role::Both, ports, more };
        let process = AgentProcess::spawn(&settings, &dir.path().join("data"));
        let mut agent = Agent { version: version.into(), root: Value::Null, ports, process, dir };
        agent.root = eventually(|| agent.request("POST", "acl/bootstrap")).expect("no leader");
        eventually(|| agent.request("GET", "nodes").filter(|nodes| nodes[0]["Status"] == "ready")).expect("no client");
        // The leader generates its first key in the background, and refuses variables until then.
        eventually(|| agent.request("GET", "operator/keyring/keys").filter(has_active_key)).expect("no keyring");
        agent
    }

    /// Starts a further client, with `settings` in its `client` block, and returns it with the ID of its node.
    pub fn add_client(&self, name: &str, settings: &str) -> (AgentProcess, String) {
        let more = &format!("client {{\nservers = [\"127.0.0.1:{}\"]\n{settings}\n}}", self.ports.rpc);
        let settings = Settings { version: &self.version, name, role: Role::Client, ports: Ports::free(), more };
        let process = AgentProcess::spawn(&settings, &self.dir.path().join(name));
        let is_ready = |node: &&Value| node["Name"] == name && node["Status"] == "ready";
        let id = eventually(|| Some(text(self.get("nodes").as_array()?.iter().find(is_ready)?, "ID").to_owned()));
        (process, id.expect("the client does not join"))
    }

    /// Returns all cases in a full run. Otherwise the two versions of Nomad take alternate cases, and swap each turn.
    pub fn share_of<I: IntoIterator>(&self, cases: I, turn: usize) -> impl Iterator<Item = I::Item> {
        let first = (turn + usize::from(self.version == "1.7.7")) % 2;
        sampling::every_nth(2, cases.into_iter().skip(sampling::size(first, 0)))
    }

    pub fn path(&self, name: &str) -> String {
        self.dir.path().join(name).to_str().unwrap().to_owned()
    }

    /// Reads a file as the agent sees it: a task's secrets are on a mount of the agent's own namespace.
    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(format!("/proc/{}/root{}", self.process.id(), self.path(name))).unwrap()
    }

    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.path(name), content).unwrap();
    }

    pub fn root_secret(&self) -> &str {
        text(&self.root, "SecretID")
    }

    /// `nomad LINE` with this token, and none of the user's own settings.
    pub fn nomad(&self, secret: &str, line: &str) -> Command {
        let mut command = Command::new(program(&self.version));
        command
            .env_clear()
            .envs([RARE_GO_GC])
            .env("NOMAD_ADDR", format!("http://127.0.0.1:{}", self.ports.http))
            .env("NOMAD_TOKEN", secret);
        command.args(line.split_whitespace()).current_dir(self.dir.path()).stdin(Stdio::null());
        command
    }

    /// A line as an operator would paste it into a shell, with the bootstrap token. It is stopped after five minutes.
    pub fn shell(&self, line: &str) -> Command {
        let path = format!("{}:/usr/bin:/bin", program(&self.version).parent().unwrap().display());
        let mut command = Command::new("timeout");
        command.args(["300", "sh", "-c", line]).stdin(Stdio::null()).env_clear().env("PATH", path);
        command.env("NOMAD_ADDR", format!("http://127.0.0.1:{}", self.ports.http));
        command.env("NOMAD_TOKEN", self.root_secret());
        command
    }

    /// A request with the bootstrap token.
    pub fn send(&self, method: &str, path: &str, body: &Value) -> Result<Value, String> {
        http::request(self.ports.http, self.root_secret(), method, path, body).map(|response| response.body)
    }

    fn request(&self, method: &str, path: &str) -> Option<Value> {
        self.send(method, path, &Value::Null).ok()
    }

    #[track_caller]
    pub fn get(&self, path: &str) -> Value {
        eventually(|| self.request("GET", path)).unwrap_or_else(|| panic!("GET {path} fails"))
    }

    pub fn jobs(&self) -> Vec<Value> {
        serde_json::from_value(self.get("jobs?namespace=*")).unwrap()
    }

    pub fn last_index(&self) -> u64 {
        text(&self.get("agent/self")["stats"]["raft"], "last_log_index").parse().unwrap()
    }

    /// Saves a backup under this name, in place of an earlier one, and returns its path.
    pub fn save_backup(&self, name: &str) -> String {
        let path = self.path(name);
        // `nomad` refuses to overwrite a file.
        if fs::exists(&path).unwrap() {
            fs::remove_file(&path).unwrap();
        }
        stdout_of(self.nomad(self.root_secret(), "operator snapshot save").arg(&path));
        path
    }

    /// Copies the raft directory as it is at one moment.
    pub fn copy_raft(&self, name: &str) -> String {
        let pid = self.process.id();
        // Pausing the server while it writes or deletes a snapshot would copy half of one.
        let script = format!(
            "rm -rf {name}; kill -STOP {pid}; sleep 0.1; cp -r data/server/raft {name}; copied=$?; kill -CONT {pid}
             [ $copied = 0 ] && [ $(ls {name}/snapshots | wc -l) -le 2 ] && ! ls {name}/snapshots | grep -q tmp"
        );
        let copy = || Command::new("sh").args(["-c", &script]).current_dir(self.dir.path()).status().unwrap();
        eventually(|| copy().success().then(|| self.path(name))).expect("the raft directory cannot be copied")
    }
}

impl Drop for Agent {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.dir.disable_cleanup(true);
            eprintln!("the agent's log and the copies are in {}", self.dir.path().display());
        }
    }
}
