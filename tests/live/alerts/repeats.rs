//! Neither a dead node nor `doctor --live` on a timer repeats a page.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::json;

use super::jobs::{self, SERVES};
use super::monitoring::Monitoring;
use crate::agent::{Agent, eventually, poll_with_pause, stdout_of};

const DEAD_NODE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/reports/node-stays-dead/raft.tar.xz");

/// Serves a text, as the node exporter serves a file of metrics.
struct TextTarget {
    port: u16,
    text: Arc<Mutex<String>>,
}

impl TextTarget {
    fn serving(text: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let target =
            TextTarget { port: listener.local_addr().unwrap().port(), text: Arc::new(Mutex::new(text.to_owned())) };
        let text = target.text.clone();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
                let _ = write!(stream, "HTTP/1.0 200 OK\r\n\r\n{}", text.lock().unwrap());
            }
        });
        target
    }

    fn replace(&self, text: String) {
        *self.text.lock().unwrap() = text;
    }
}

fn metrics(agent: &Agent, args: &[&str]) -> String {
    let mut doctor = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    doctor.env_clear().env("NOMAD_ADDR", format!("http://127.0.0.1:{}", agent.ports.http));
    doctor.env("NOMAD_TOKEN", agent.root_secret()).args(["doctor", "-q", "--format", "prometheus"]).args(args);
    String::from_utf8(stdout_of(&mut doctor)).unwrap()
}

fn cluster_id(metrics: &str) -> &str {
    metrics.split_once("cluster_id=\"").unwrap().1.split_once('"').unwrap().0
}

fn errors(metrics: &str) -> usize {
    metrics.matches("raftscope_error_start_index{").count()
}

/// The log shows that `crashed` has failed. Only the cluster shows that nothing listens for the check of `web/deaf`.
fn break_two_jobs(agent: &Agent) {
    agent.send("POST", "namespace/web", &json!({ "Name": "web" })).unwrap();
    let mut deaf = jobs::in_namespace("web", jobs::deployed("deaf", SERVES));
    let check = json!({ "Type": "tcp", "Interval": 1_000_000_000, "Timeout": 1_000_000_000 });
    let group = &mut deaf["TaskGroups"][0];
    group["Count"] = 1.into();
    group["Update"] = json!({ "HealthCheck": "task_states", "MinHealthyTime": 1_000_000_000 });
    group["Networks"] = json!([{ "DynamicPorts": [{ "Label": "http" }] }]);
    group["Services"] = json!([{ "Name": "deaf", "Provider": "nomad", "PortLabel": "http", "Checks": [check] }]);
    for job in [deaf, jobs::job("crashed", "service", "exit 3")] {
        agent.send("POST", "jobs", &json!({ "Job": job })).unwrap();
    }
}

/// One Prometheus watches three clusters: a running one, and two with a dead node, whose jobs are in `shop` and `dev`.
#[test]
#[ignore = "needs Nomad 1.11.3, Prometheus and Alertmanager"]
fn a_dead_node_and_the_timer_repeat_no_page() {
    let agent = Agent::start("1.11.3");
    break_two_jobs(&agent);
    let pause = Duration::from_secs(2);
    let live = poll_with_pause(pause, || Some(metrics(&agent, &["--live"])).filter(|live| errors(live) == 2))
        .expect("no errors");
    let logged = poll_with_pause(pause, || {
        Some(metrics(&agent, &[&agent.copy_raft("copy")])).filter(|logged| errors(logged) == 1)
    })
    .expect("the log shows no error");
    let early = metrics(&agent, &["--until", "2026-12-30T09:43:30Z", DEAD_NODE]);
    let late = metrics(&agent, &[DEAD_NODE]);
    assert_eq!([errors(&early), errors(&late)], [1, 2], "the node's error comes after the job's");
    let in_dev = |metrics: &str| metrics.replace("\"shop\"", "\"dev\"").replace(cluster_id(metrics), "other");
    let [recorder, shop, dev, timer] = [&*logged, &early, &in_dev(&early), ""].map(TextTarget::serving);
    let dir = tempfile::tempdir().unwrap();
    let monitoring =
        Monitoring::start(dir.path(), &[recorder.port, shop.port, dev.port], timer.port, cluster_id(&logged));
    let pages = || [cluster_id(&logged), cluster_id(&late), "other"].map(|id| monitoring.pages_of(id).join(", "));
    let expect = |wanted: [&str; 3]| {
        eventually(|| (pages() == wanted).then_some(()));
        assert_eq!(pages(), wanted, "{}", monitoring.transcript());
    };
    expect(["pager default", "pager shop", "chat dev"]);

    timer.replace(live);
    shop.replace(late.clone());
    dev.replace(in_dev(&late));
    eventually(|| monitoring.has_inhibited_alert().then_some(())).expect("the node's alert is not inhibited");
    expect(["pager default, pager web", "pager shop", "chat dev, pager -"]);
    monitoring.wait_for("count(ALERTS{alertname=\"NomadIncident\"})", 6.0);
    assert_eq!(pages(), ["pager default, pager web", "pager shop", "chat dev, pager -"]);
}
