//! One real Nomad agent, server and client, with ACLs.

use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;

/// Clients on one machine share their cgroups.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

pub struct Agent {
    pub version: String,
    /// The bootstrap token, as the API returned it.
    pub root: Value,
    program: PathBuf,
    address: String,
    process: Child,
    dir: TempDir,
    _turn: MutexGuard<'static, ()>,
}

/// Polls for up to two minutes.
pub fn eventually<T>(mut poll: impl FnMut() -> Option<T>) -> Option<T> {
    let start = Instant::now();
    loop {
        match poll() {
            None if start.elapsed() < Duration::from_secs(120) => std::thread::sleep(Duration::from_millis(200)),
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
        let turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
        let program = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("target/nomad-{version}/bin/nomad"));
        assert!(program.exists(), "{} is missing; run .ci/tools", program.display());
        let dir = tempfile::tempdir().unwrap();
        let listeners = [(); 4].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let ports = listeners.map(|listener| listener.local_addr().unwrap().port().to_string());
        let names = ["HTTP_PORT", "RPC_PORT", "SERF_PORT", "UNUSED_PORT"].iter().zip(&ports);
        let config = names.fold(include_str!("agent.hcl").to_owned(), |text, (name, port)| text.replace(name, port));
        fs::write(dir.path().join("agent.hcl"), config).unwrap();
        let log = File::create(dir.path().join("agent.log")).unwrap();
        let mut command = Command::new(&program);
        command.args(["agent", "-config", "agent.hcl", "-data-dir"]).arg(dir.path().join("data"));
        command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin").current_dir(dir.path());
        let process = command.stdin(Stdio::null()).stderr(log.try_clone().unwrap()).stdout(log).spawn().unwrap();
        let address = format!("http://127.0.0.1:{}", ports[0]);
        let mut agent =
            Agent { version: version.into(), root: Value::Null, program, address, process, dir, _turn: turn };
        agent.root = eventually(|| agent.request("POST", "acl/bootstrap")).expect("no leader");
        eventually(|| agent.request("GET", "nodes").filter(|nodes| nodes[0]["Status"] == "ready")).expect("no client");
        // The leader generates its first key in the background, and refuses variables until then.
        eventually(|| agent.request("GET", "operator/keyring/keys").filter(has_active_key)).expect("no keyring");
        agent
    }

    pub fn path(&self, name: &str) -> String {
        self.dir.path().join(name).to_str().unwrap().to_owned()
    }

    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.path(name), content).unwrap();
    }

    pub fn root_secret(&self) -> &str {
        text(&self.root, "SecretID")
    }

    /// `nomad LINE` with this token, and none of the user's own settings.
    pub fn nomad(&self, secret: &str, line: &str) -> Command {
        let mut command = Command::new(&self.program);
        command.env_clear().env("NOMAD_ADDR", &self.address).env("NOMAD_TOKEN", secret);
        command.args(line.split_whitespace()).current_dir(self.dir.path()).stdin(Stdio::null());
        command
    }

    fn request(&self, method: &str, path: &str) -> Option<Value> {
        let mut curl = Command::new("curl");
        curl.args(["-qsfg", "--noproxy", "*", "--max-time", "60", "-X", method]);
        curl.args(["-H", &format!("X-Nomad-Token: {}", self.root_secret()), &format!("{}/v1/{path}", self.address)]);
        serde_json::from_slice(&curl.output().expect("curl is missing").stdout).ok()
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
    /// Tasks outlive their agent, so they are stopped first.
    fn drop(&mut self) {
        let jobs = self.request("GET", "jobs?namespace=*").unwrap_or_default();
        for job in jobs.as_array().into_iter().flatten() {
            self.request("DELETE", &format!("job/{}?namespace={}", text(job, "ID"), text(job, "Namespace")));
        }
        eventually(|| {
            self.request("GET", "client/gc");
            (fs::read_dir(self.path("data/alloc")).map_or(0, Iterator::count) == 0).then_some(())
        });
        let _ = self.process.kill();
        let _ = self.process.wait();
        if std::thread::panicking() {
            self.dir.disable_cleanup(true);
            eprintln!("the agent's log and the copies are in {}", self.dir.path().display());
        }
    }
}
