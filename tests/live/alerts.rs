//! Real Nomad, Prometheus and Alertmanager with the files of `deploy/prometheus/`: one incident pages once.

mod gate;
mod monitoring;

use std::fs::File;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::agent::{eventually, stdout_of, text};
use crate::process::Ports;
use crate::recorder::cluster::Cluster;
use monitoring::{Monitoring, Running};

const BAD_SCRIPT: &str = "sleep 1; exit 42";

fn job_file() -> String {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/live/jobs/pay.hcl").display().to_string()
}

/// The first server has the recorder, and the others have `doctor --follow`.
fn follow(cluster: &Cluster, server: usize, port: u16) -> Running {
    let command = if server == 0 { "audit --db ledger.db" } else { "doctor" };
    let line = format!("{command} --follow --metrics-listen 127.0.0.1:{port} s{server}");
    let log =
        File::options().create(true).append(true).open(cluster.dir().join(format!("follower{server}.log"))).unwrap();
    let mut follower = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    follower.args(line.split(' ')).current_dir(cluster.dir()).stdout(log.try_clone().unwrap()).stderr(log);
    Running(follower.spawn().unwrap())
}

fn api(cluster: &Cluster, method: &str, path: &str, body: Value) -> Value {
    eventually(|| cluster.request(text(&cluster.root, "SecretID"), method, path, &body)).expect(path).body
}

/// `flags` has `-detach` unless the deployment is to succeed.
fn deploy(cluster: &Cluster, token: &Value, flags: &str, script: &str) {
    let mut run = cluster.nomad(format!("job run {flags}").trim());
    stdout_of(run.env("NOMAD_TOKEN", text(token, "SecretID")).args(["-var", &format!("script={script}"), &job_file()]));
}

/// Writes entries until every server has compacted the ones that it has now.
fn compact(cluster: &Cluster) {
    let variable = json!({ "Path": "filler", "Items": { "key": "value" } });
    for _ in 0..6 {
        (0..70).for_each(|_| _ = api(cluster, "PUT", "var/filler", variable.clone()));
        std::thread::sleep(std::time::Duration::from_secs(1));
    }
}

#[test]
#[ignore = "needs Nomad 1.11.3, Prometheus and Alertmanager"]
fn a_bad_deploy_pages_once_and_healthy_work_never() {
    let cluster = Cluster::start();
    let clients = ["ash", "birch"].map(|name| cluster.add_client(name));
    let ports = [(); 3].map(|()| Ports::free().http);
    let mut followers = [0, 1, 2].map(|server| Some(follow(&cluster, server, ports[server])));
    let monitoring = Monitoring::start(cluster.dir(), &ports);
    monitoring.wait_for("count(raftscope_last_index)", 3.0);
    let token = api(&cluster, "POST", "acl/token", json!({ "Name": "release-bot", "Type": "management" }));

    deploy(&cluster, &token, "", "sleep 3600");
    deploy(&cluster, &token, "", "sleep 3601");
    ["4", "2"].iter().for_each(|count| _ = stdout_of(&mut cluster.nomad(&format!("job scale pay {count}"))));
    let allocs = api(&cluster, "GET", "job/pay/allocations", Value::Null);
    let busy = allocs.as_array().unwrap().iter().find(|alloc| alloc["DesiredStatus"] == "run").unwrap();
    assert!(clients.iter().any(|(_, id)| busy["NodeID"] == **id));
    // Now and then, Nomad does not migrate the allocation before the deadline, which is an hour by default.
    stdout_of(&mut cluster.nomad(&format!("node drain -enable -yes -deadline 30s {}", text(busy, "NodeID"))));
    monitoring.wait_for("sum(raftscope_job_working_allocations{job_id=\"pay\"})", 6.0);
    monitoring.wait_for("count(raftscope_problem_start_timestamp_seconds{check=\"node_ineligible\"})", 3.0);

    deploy(&cluster, &token, "-detach", BAD_SCRIPT);
    let page = monitoring.notification(1);
    assert_eq!((text(&page, "status"), page["alerts"].as_array().unwrap().len()), ("firing", 1), "{page:#}");
    let (alert, words) = (&page["alerts"][0], page["commonAnnotations"].to_string());
    assert_eq!(alert["labels"]["alertname"], "NomadIncident");
    ["pay", "exit code 42", "release-bot"].iter().for_each(|word| assert!(words.contains(word), "{word}: {words}"));
    let incident = text(&alert["labels"], "incident");
    let on_servers = format!("count(raftscope_incident_open{{incident=\"{incident}\"}})");
    monitoring.wait_for(&on_servers, 3.0);
    ports.iter().for_each(|port| monitoring.check_metrics(*port, &["hush-", text(&token, "SecretID")]));

    // A follower that starts now no longer sees how the incident began. The recorder has that in its ledger.
    compact(&cluster);
    for server in [0, 1] {
        followers[server] = None;
        followers[server] = Some(follow(&cluster, server, ports[server]));
    }
    monitoring.wait_for(&format!("count(raftscope_first_index{{instance=\"127.0.0.1:{}\"}} > 200)", ports[1]), 1.0);
    monitoring.wait_for("count(raftscope_ledger_size_bytes) * count(raftscope_last_index)", 3.0);
    monitoring.wait_for(
        &format!(
            "count(raftscope_incident_open{{incident=\"{incident}\"}} and on (instance) raftscope_ledger_size_bytes)"
        ),
        1.0,
    );
    followers[2] = None;
    let silence = monitoring.notification(2);
    assert_eq!(silence["commonLabels"]["alertname"], "RaftscopeSilent", "{silence:#}");
    assert_eq!(silence["commonLabels"]["instance"], format!("127.0.0.1:{}", ports[2]));
    monitoring.wait_for(&format!("count(ALERTS{{incident=\"{incident}\", alertstate=\"firing\"}})"), 1.0);

    deploy(&cluster, &token, "", "sleep 3602");
    let end = monitoring.notification(3);
    assert_eq!((text(&end, "status"), text(&end["commonLabels"], "incident")), ("resolved", incident), "{end:#}");
    // Nothing else has fired, or is about to.
    monitoring
        .wait_for("count(count by (alertname, incident) (last_over_time(ALERTS{alertstate=\"firing\"}[1h])))", 2.0);
    monitoring.wait_for("count(ALERTS)", 1.0);
    assert_eq!(monitoring.notifications().len(), 3);
}

#[test]
#[ignore = "needs promtool and amtool"]
fn the_rules_pass_their_tests() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy/prometheus");
    let lines = [
        "promtool check config prometheus.yml",
        "promtool test rules raftscope.test.yml",
        "amtool check-config alertmanager.yml",
    ];
    for (tool, args) in lines.iter().filter_map(|line| line.split_once(' ')) {
        stdout_of(Command::new(monitoring::tool(tool)).args(args.split(' ')).current_dir(&folder));
    }
}

/// The metrics of a single run become the input of a rule test, as if each of three servers had reported them.
#[test]
#[ignore = "needs promtool"]
fn the_five_incidents_of_a_hundred_nodes_are_five_alerts() {
    let (root, dir) = (Path::new(env!("CARGO_MANIFEST_DIR")), tempfile::tempdir().unwrap());
    let mut doctor = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    let metrics =
        stdout_of(doctor.args(["doctor", "--format", "prometheus"]).arg(root.join("fixtures/fleet-100/raft.tar.zst")));
    monitoring::check_metrics(dir.path(), &metrics);
    let mut series = Vec::new();
    for line in String::from_utf8(metrics).unwrap().lines().filter(|line| !line.starts_with('#')) {
        let (name, value) = line.rsplit_once("} ").unwrap();
        // The recording is old by now, which is an alert of its own.
        let value = if name.starts_with("raftscope_last_entry_age") { "1" } else { value };
        let on =
            |server| json!({ "series": format!("{name},instance=\"{server}\"}}"), "values": format!("{value}x5") });
        series.extend(["a", "b", "c"].map(on));
    }
    let count = json!({ "expr": "count(ALERTS)", "eval_time": "3m", "exp_samples": [{ "labels": "{}", "value": 5 }] });
    let test = json!({
        "rule_files": [root.join("deploy/prometheus/raftscope.rules.yml")],
        "tests": [{ "interval": "1m", "input_series": series, "promql_expr_test": [count] }],
    });
    std::fs::write(dir.path().join("fleet.yml"), test.to_string()).unwrap();
    stdout_of(Command::new(monitoring::tool("promtool")).args(["test", "rules", "fleet.yml"]).current_dir(dir.path()));
}
