//! Real agents on loopback, from `target/nomad-VERSION` and `target/consul-VERSION`.

use std::ffi::OsStr;
use std::net::TcpListener;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use serde_json::{Value, json};
use ureq::tls::{Certificate, ClientCert, PrivateKey, RootCerts, TlsConfig};

use crate::program::{PROGRAM, Running};

/// Ports for one agent: a few of its own, and the rest for its tasks.
const AGENT_PORTS: u16 = 250;
pub const CA: &str = "nomad-agent-ca.pem";
pub const CERT: &str = "global-cli-nomad.pem";
pub const KEY: &str = "global-cli-nomad-key.pem";
const MANAGEMENT_TOKEN: &str = "2b778dd9-f5f1-6f29-b4b4-9a5fa948757a";

pub struct Lab {
    directory: PathBuf,
    nomad: PathBuf,
    /// With the real python3 first. A version manager's wrapper costs every task a second on a busy machine.
    path: String,
    /// Holding the first port of a block keeps other tests out of it.
    ports: TcpListener,
    http: ureq::Agent,
    is_secure: bool,
    pub agents: Vec<Child>,
    sweeper: Child,
}

fn installed(program: &str, version: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../target/{program}-{version}/bin/{program}"));
    assert!(path.exists(), "{} is missing; see nomad-restart/README.md", path.display());
    path
}

/// Below the range of outgoing connections, so that a port stays free while its task restarts.
fn free_ports() -> TcpListener {
    let bind = |port| TcpListener::bind(("127.0.0.1", port)).ok();
    let block = |first: u16| {
        let listener = bind(first)?;
        let is_free = (1..2 * AGENT_PORTS).all(|i| bind(first + i).is_some());
        is_free.then_some(listener)
    };
    (10_000..20_000).step_by(usize::from(2 * AGENT_PORTS)).find_map(block).expect("no free ports")
}

fn path_for_tasks() -> String {
    let script = "import os, sys; print(os.path.dirname(sys.executable), os.environ['PATH'], sep=':', end='')";
    String::from_utf8(Command::new("python3").args(["-c", script]).output().expect("python3").stdout).unwrap()
}

/// Runs the words after it in a mount namespace without cgroups, where a client cannot disturb the tasks of another.
const WITHOUT_CGROUPS: [&str; 6] =
    ["unshare", "--mount", "sh", "-c", "umount --recursive /sys/fs/cgroup && exec \"$@\"", "sh"];

#[track_caller]
pub fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let since = Instant::now();
    while !is_so() {
        assert!(since.elapsed().as_secs() < 300, "never happened: {what}");
        thread::sleep(Duration::from_millis(300));
    }
}

pub fn job_file(name: &str) -> String {
    fs::read_to_string(format!("{}/tests/jobs/{name}.nomad.hcl", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

fn http_agent(tls: TlsConfig) -> ureq::Agent {
    let config = ureq::Agent::config_builder().proxy(None).timeout_global(Some(Duration::from_secs(60)));
    config.tls_config(tls).build().new_agent()
}

impl Lab {
    /// No agent runs yet.
    pub fn new(version: &str) -> Lab {
        let nomad = installed("nomad", version);
        let ports = free_ports();
        let directory = tempfile::Builder::new().prefix("restart-").tempdir().unwrap().keep();
        let mut sweeper = Command::new("python3");
        sweeper.args(["-c", include_str!("sweep.py")]).arg(&directory).stdin(Stdio::piped()).process_group(0);
        let sweeper = sweeper.spawn().expect("python3");
        let http = http_agent(TlsConfig::default());
        let lab = Lab {
            directory,
            nomad,
            path: path_for_tasks(),
            ports,
            http,
            is_secure: false,
            agents: Vec::new(),
            sweeper,
        };
        lab.write("agent.hcl", &include_str!("agent.hcl").replace("CONSUL_ADDRESS", &lab.consul_address()));
        lab
    }

    /// Turns on mTLS and ACLs.
    pub fn secure(mut self) -> Lab {
        for args in ["tls ca create", "tls cert create -server", "tls cert create -cli"] {
            self.nomad(args);
        }
        self.write("tls-acl.hcl", include_str!("tls-acl.hcl"));
        let read = |file| fs::read(self.directory.join(file)).unwrap();
        let certificates = |file| [Certificate::from_pem(&read(file)).unwrap()];
        let client = ClientCert::new_with_certs(&certificates(CERT), PrivateKey::from_pem(&read(KEY)).unwrap());
        let tls =
            TlsConfig::builder().root_certs(RootCerts::new_with_certs(&certificates(CA))).client_cert(Some(client));
        #[allow(deprecated)]
        let tls = tls.unversioned_rustls_crypto_provider(Arc::new(rustls::crypto::ring::default_provider()));
        self.http = http_agent(tls.build());
        self.is_secure = true;
        self
    }

    fn port(&self, offset: u16) -> u16 {
        self.ports.local_addr().unwrap().port() + offset
    }

    fn address(&self) -> String {
        format!("http{}://127.0.0.1:{}", if self.is_secure { "s" } else { "" }, self.port(1))
    }

    pub fn consul_address(&self) -> String {
        format!("127.0.0.1:{}", self.port(4))
    }

    /// A port of this cluster on which nothing listens.
    pub fn dead_address(&self) -> String {
        format!("http://127.0.0.1:{}", self.port(7))
    }

    fn write(&self, file: &str, text: &str) {
        fs::write(self.directory.join(file), text).unwrap();
    }

    pub fn command(&self, program: impl AsRef<OsStr>, args: &str) -> Command {
        let mut command = Command::new(program);
        command.args(args.split_whitespace()).current_dir(&self.directory).env_clear();
        command.env("PATH", &self.path).env("TMPDIR", &self.directory).env("NOMAD_ADDR", self.address());
        command
    }

    fn spawn(&mut self, mut command: Command) {
        let log = fs::File::options().create(true).append(true).open(self.directory.join("log")).unwrap();
        self.agents.push(command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap());
    }

    pub fn start_consul(&mut self) {
        let config = json!({
            "bind_addr": "127.0.0.1", "client_addr": "127.0.0.1", "disable_update_check": true, "log_level": "warn",
            "ports": {
                "http": self.port(4), "server": self.port(5), "serf_lan": self.port(6),
                "serf_wan": -1, "dns": -1, "grpc": -1,
            },
        });
        self.write("consul.json", &config.to_string());
        self.spawn(self.command(installed("consul", "1.7.3"), "agent -dev -config-file consul.json"));
        let url = format!("http://{}/v1/health/state/any", self.consul_address());
        until("Consul answers", || self.http.get(&url).call().is_ok());
    }

    /// Starts the server. It gives up on a client that is silent for `grace`.
    pub fn start_server(&mut self, grace: &str) {
        let config = json!({
            "ports": { "http": self.port(1), "rpc": self.port(2), "serf": self.port(3) },
            "server": { "enabled": true, "bootstrap_expect": 1, "heartbeat_grace": grace, "min_heartbeat_ttl": "2s" },
        });
        // The leader generates its first key in the background. Until then it refuses variables, and a client that
        // registers too early waits up to 30 s before it tries again.
        self.start_agent("server", config, |lab| {
            if lab.is_secure {
                // Only the first one succeeds.
                let _ = lab.request("PUT", "acl/bootstrap", &json!({ "BootstrapSecret": MANAGEMENT_TOKEN }));
            }
            lab.get("operator/keyring/keys")[0]["State"] == "active"
        });
    }

    /// Starts the client `b1` or `b2`.
    pub fn start_client(&mut self, number: u16) {
        let name = format!("b{number}");
        let first = self.port((number - 1) * AGENT_PORTS);
        let config = json!({
            "ports": { "http": first + 8 },
            "client": {
                "enabled": true, "servers": [format!("127.0.0.1:{}", self.port(2))],
                "min_dynamic_port": first + 10, "max_dynamic_port": first + AGENT_PORTS - 1,
            },
        });
        let is_ready = |node: &Value| node["Name"] == name && node["Status"] == "ready";
        self.start_agent(&name, config, |lab| lab.list("nodes").iter().any(is_ready));
    }

    fn start_agent(&mut self, name: &str, mut config: Value, is_ready: impl Fn(&Lab) -> bool) {
        config["name"] = json!(name);
        config["data_dir"] = json!(self.directory.join(name));
        self.write(&format!("{name}.json"), &config.to_string());
        let mut agent = self.command("env", "");
        // Whoever may not create a mount namespace can hardly write to the cgroups either.
        if self.command("env", "").args(WITHOUT_CGROUPS).arg("true").output().unwrap().status.success() {
            agent.args(WITHOUT_CGROUPS);
        }
        let secure = if self.is_secure { "-config tls-acl.hcl" } else { "" };
        agent.arg(&self.nomad).args(format!("agent -config {name}.json {secure} -config agent.hcl").split_whitespace());
        self.spawn(agent);
        until(&format!("{name} is ready"), || {
            assert_eq!(self.agents.last_mut().unwrap().try_wait().unwrap(), None, "the agent ended");
            is_ready(self)
        });
    }

    pub fn request(&self, method: &str, path: &str, body: &Value) -> Result<Value, ureq::Error> {
        let request = ureq::http::Request::builder().method(method).uri(format!("{}/v1/{path}", self.address()));
        let request = if self.is_secure { request.header("X-Nomad-Token", MANAGEMENT_TOKEN) } else { request };
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let text = self.http.run(request.body(body)?)?.body_mut().read_to_string()?;
        Ok(serde_json::from_str(&text).unwrap_or_default())
    }

    /// `null` while the server does not answer.
    pub fn get(&self, path: &str) -> Value {
        self.request("GET", path, &Value::Null).unwrap_or_default()
    }

    pub fn list(&self, path: &str) -> Vec<Value> {
        serde_json::from_value(self.get(path)).unwrap_or_default()
    }

    #[track_caller]
    pub fn put(&self, path: &str, body: &Value) -> Value {
        self.request("PUT", path, body).unwrap()
    }

    pub fn nomad(&self, args: &str) {
        Running::new(self.command(&self.nomad, args)).exits(0);
    }

    /// Registers a job, and returns it.
    pub fn submit(&self, file: &str) -> Value {
        let job = self.put("jobs/parse", &json!({ "JobHCL": file, "Canonicalize": true }));
        self.put("jobs", &json!({ "Job": job }));
        job
    }

    /// Registers a job and waits for its deployment. Returns its ID.
    pub fn deploy(&self, file: &str) -> String {
        let job = self.submit(file);
        let [id, namespace] = ["ID", "Namespace"].map(|key| job[key].as_str().unwrap());
        let path = format!("job/{}/deployment?namespace={namespace}", id.replace('/', "%2F"));
        until("the deployment", || self.get(&path)["Status"] == "successful");
        id.into()
    }

    /// Runs the program without questions, and with a short `--min-healthy-time` unless `args` has one.
    pub fn restart(&self, args: &str) -> Running {
        Running::new(self.command(PROGRAM, &format!("-yes -min-healthy-time=1s {args}")))
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        if thread::panicking() {
            let log = fs::read_to_string(self.directory.join("log")).unwrap_or_default();
            for line in log.lines().filter(|line| !line.contains("[INFO]")) {
                eprintln!("{line}");
            }
        }
        drop(self.sweeper.stdin.take());
        let _ = self.sweeper.wait();
        for agent in &mut self.agents {
            let _ = agent.kill();
            let _ = agent.wait();
        }
    }
}
