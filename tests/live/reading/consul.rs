//! `--live` against two federated Consul datacenters with ACLs. Consul's own list of passing instances is the judge.

use std::io::{BufRead, BufReader, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};

use super::cluster::{Reply, listen};
use crate::agent::{Agent, eventually, text};
use crate::consul::Consul;
use crate::http;
use crate::process::Ports;

const SECOND: u64 = 1_000_000_000;
const PASSES: &str = "Checks: it passes its health checks";
const CONSUL_ROOT: &str = "hush-consul-root";

/// Each of these jobs has a failing check that deployments ignore.
const IGNORING: [&str; 6] = ["plain", "named", "unnamed", "mixed", "twins", "ports"];

struct Lab {
    _consuls: [Consul; 2],
    agent: Agent,
    /// The address of Consul in the datacenter of the Nomad client.
    near: String,
    far: String,
    is_late_broken: Arc<AtomicBool>,
}

fn check(name: &str, path: &str) -> Value {
    let on_update = if path == "/ignored" { "ignore" } else { "require_healthy" };
    json!({"Name": name, "Type": "http", "Path": path, "Interval": SECOND, "Timeout": 20 * SECOND, "OnUpdate": on_update})
}

fn service(name: &str, checks: &[Value]) -> Value {
    json!({"Name": name, "PortLabel": "http", "Checks": checks})
}

impl Lab {
    fn start() -> Self {
        let agent = Agent::start("1.11.3");
        let Ports { http: far, rpc: near_wan, serf: far_wan, .. } = Ports::free();
        let near = agent.ports.unused;
        let consuls = [("near", near, near_wan), ("far", far, far_wan)].map(|(name, port, wan)| {
            Consul::start_with(port, &agent.path(name), |settings| {
                settings["datacenter"] = json!(name);
                settings["primary_datacenter"] = json!("near");
                settings["node_name"] = json!("oak");
                settings["ports"]["serf_wan"] = json!(wan);
                settings["retry_join_wan"] = json!([format!("127.0.0.1:{near_wan}")]);
                settings["connect"] = json!({"enabled": false});
                settings["acl"] =
                    json!({"enabled": true, "default_policy": "allow", "tokens": {"master": CONSUL_ROOT}});
            })
        });
        eventually(|| http::request(far, "", "GET", "health/state/any?dc=near", &Value::Null).ok()).unwrap();
        let [near, far] = [near, far].map(|port| format!("127.0.0.1:{port}"));
        Lab { _consuls: consuls, agent, near, far, is_late_broken: Arc::default() }
    }

    /// The test answers the job's checks: `/ok` always passes, and `/late` until it is broken.
    fn submit(&self, job: &str, services: &[Value]) {
        let is_broken = self.is_late_broken.clone();
        let port = listen(move |mut stream| {
            let head = BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
            let head: String = head.into_iter().collect();
            let passes =
                head.starts_with("GET /ok") || (head.starts_with("GET /late") && !is_broken.load(Ordering::SeqCst));
            let _ = write!(stream, "HTTP/1.0 {} X\r\nContent-Length: 0\r\n\r\n", if passes { 200 } else { 500 });
        });
        let closed = Ports::free().unused;
        let group = json!({
            "Name": "app", "Services": services, "Update": {"MinHealthyTime": SECOND},
            // This replaces the implicit constraint, which asks for a newer Consul.
            "Constraints": [{"LTarget": "${attr.consul.version}", "Operand": "is_not_set"}],
            "Networks": [{"ReservedPorts": [{"Label": "http", "Value": port}, {"Label": "closed", "Value": closed}]}],
            "Tasks": [{"Name": "app", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["9999"]},
                       "Resources": {"CPU": 20, "MemoryMB": 32}, "LogConfig": {"Disabled": true}}],
        });
        self.agent.send("POST", "jobs", &json!({"Job": {"ID": job, "TaskGroups": [group]}})).unwrap();
    }

    fn consul(&self, method: &str, path: &str, body: &Value) -> Value {
        let send = || http::request(self.agent.ports.unused, "", method, path, body).ok();
        eventually(send).unwrap_or_else(|| panic!("Consul refuses {path}")).body
    }

    /// Waits until Consul lists this many passing instances.
    fn await_passing(&self, service: &str, count: usize) {
        let list = || self.consul("GET", &format!("health/service/{service}?passing"), &Value::Null);
        eventually(|| (list().as_array()?.len() == count).then_some(()))
            .unwrap_or_else(|| panic!("{service}: {}", list()));
    }

    /// Fails unless `doctor` gives this exit code and these words. It may say that the job passes only if `words` do.
    #[track_caller]
    fn expect_with(&self, variables: &[(&str, &str)], operands: &str, code: i32, words: &str) {
        let nomad = format!("http://127.0.0.1:{}", self.agent.ports.http);
        let usual =
            [("NOMAD_ADDR", &*nomad), ("NOMAD_TOKEN", self.agent.root_secret()), ("CONSUL_HTTP_ADDR", &self.near)];
        let reply = Reply::of(&[&usual, variables].concat(), &format!("doctor --live {operands}"));
        assert!(
            reply.code == code && reply.stdout.contains(words) && reply.stdout.contains(PASSES) == (words == PASSES),
            "{operands} exits with {}: {}{}",
            reply.code,
            reply.stdout,
            reply.stderr
        );
    }

    #[track_caller]
    fn expect(&self, operands: &str, code: i32, words: &str) {
        self.expect_with(&[], operands, code, words);
    }
}

fn start_jobs(lab: &Lab) {
    let of_job = "${NOMAD_JOB_NAME}";
    lab.submit("fine", &[service("fine", &[check("up", "/ok")])]);
    lab.submit("bare", &[service(of_job, &[])]);
    lab.submit(
        "two",
        &[service("two-metrics", &[check("alive", "/ok")]), service("two-api", &[check("api", "/late")])],
    );
    lab.submit("plain", &[service("plain", &[check("plain-leader", "/ignored")])]);
    lab.submit("named", &[service("named", &[check("${NOMAD_JOB_NAME}-leader", "/ignored")])]);
    lab.submit("unnamed", &[service(of_job, &[check("", "/ignored")])]);
    lab.submit("mixed", &[service(of_job, &[check("alive", "/ok"), check("", "/ignored")])]);
    lab.submit("twins", &[service(of_job, &[check("", "/ok"), check("", "/ignored")])]);
    let of_ports = [("http", "/ok"), ("closed", "/ignored")].map(|(port, path)| {
        let mut check = check("", path);
        check["Type"] = json!("tcp");
        check["Path"] = json!("");
        check["PortLabel"] = json!(port);
        check
    });
    lab.submit("ports", &[service(of_job, &of_ports)]);
    for job in lab.agent.jobs() {
        let path = format!("job/{}/deployment", text(&job, "ID"));
        eventually(|| (lab.agent.get(&path)["Status"] == "successful").then_some(())).expect(&path);
    }
}

fn ignored_checks_only_warn(lab: &Lab) {
    std::thread::scope(|scope| {
        for job in IGNORING {
            scope.spawn(move || {
                lab.await_passing(job, 0);
                lab.expect(job, 0, "which deployments ignore");
                lab.expect(&format!("--wait 2m {job}"), 0, "which deployments ignore");
            });
        }
    });
}

/// A request to Consul's agent that takes `fine` off the list of passing instances.
struct Withdrawal {
    path: String,
    body: Value,
    undo: String,
    code: i32,
    words: &'static str,
}

impl Withdrawal {
    fn maintenance(path: &str, words: &'static str) -> Self {
        let [path, undo] = [true, false].map(|enable| format!("{path}?enable={enable}"));
        Withdrawal { path, body: Value::Null, undo, code: 1, words }
    }

    fn node_check(status: &str, code: i32) -> Self {
        Withdrawal {
            path: "agent/check/register".into(),
            body: json!({"Name": "disk", "TTL": "1h", "Status": status}),
            undo: "agent/check/deregister/disk".into(),
            code,
            words: "check \"disk\" of the Consul node oak",
        }
    }

    fn affects(&self, lab: &Lab, jobs: &[&str]) {
        lab.await_passing("fine", 1);
        lab.expect("fine", 0, PASSES);
        lab.consul("PUT", &self.path, &self.body);
        for job in jobs {
            lab.await_passing(job, 0);
            lab.expect(job, self.code, self.words);
            if self.code == 1 {
                lab.expect(&format!("--wait 0s {job}"), 1, "still waits for its health checks to pass");
            }
        }
        lab.consul("PUT", &self.undo, &Value::Null);
        lab.await_passing("fine", 1);
    }
}

fn maintenance_and_checks_of_the_node_count(lab: &Lab) {
    Withdrawal::maintenance("agent/maintenance", "the Consul node oak is in maintenance")
        .affects(lab, &["fine", "bare"]);
    Withdrawal::node_check("critical", 1).affects(lab, &["fine", "bare"]);
    Withdrawal::node_check("warning", 0).affects(lab, &["fine", "bare"]);
    let instances = lab.consul("GET", "catalog/service/fine", &Value::Null);
    let path = format!("agent/service/maintenance/{}", text(&instances[0], "ServiceID"));
    Withdrawal::maintenance(&path, "service fine is in maintenance").affects(lab, &["fine"]);
    lab.expect("bare", 0, "is healthy");
}

fn a_partial_view_is_not_taken_for_the_whole(lab: &Lab) {
    let from_afar = [("CONSUL_HTTP_ADDR", &*lab.far)];
    lab.await_passing("two-metrics", 1);
    lab.await_passing("two-api", 1);
    lab.expect_with(&from_afar, "two", 0, PASSES);
    lab.is_late_broken.store(true, Ordering::SeqCst);
    lab.await_passing("two-api", 0);
    lab.expect_with(&from_afar, "two", 1, "check \"api\" of service two-api has the status critical");

    let policy = json!({"Name": "narrow", "Rules": "service \"two-api\" { policy = \"deny\" }"});
    lab.consul("PUT", &format!("acl/policy?token={CONSUL_ROOT}"), &policy);
    let token =
        lab.consul("PUT", &format!("acl/token?token={CONSUL_ROOT}"), &json!({"Policies": [{"Name": "narrow"}]}));
    let narrow = [("CONSUL_HTTP_TOKEN", text(&token, "SecretID"))];
    lab.expect_with(&narrow, "two", 3, "its token may lack the right");
    lab.expect_with(&narrow, "--wait 0s two", 3, "Consul does not list all its health checks");
}

#[test]
#[ignore = "needs Nomad 1.11.3 and Consul"]
fn a_job_passes_only_if_consul_lists_its_instances_as_passing() {
    let lab = Lab::start();
    start_jobs(&lab);
    ignored_checks_only_warn(&lab);
    maintenance_and_checks_of_the_node_count(&lab);
    a_partial_view_is_not_taken_for_the_whole(&lab);
}
