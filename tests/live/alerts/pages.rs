//! Six incidents send one page to each namespace that they hit, whatever happens to the three recorders.

use std::fs::File;
use std::process::Command;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::jobs::{self, SERVES};
use super::monitoring::{Monitoring, Running};
use crate::agent::{eventually, stdout_of, text};
use crate::process::Ports;
use crate::recorder::cluster::Cluster;

/// For each incident, a word of its page, and the job whose new allocation ends it.
const INCIDENTS: [(&str, &str); 6] = [
    ("pay", "pay"),
    ("ledger", "ledger"),
    ("nightly", "nightly"),
    ("migrate", "migrate"),
    ("backfill", "backfill"),
    ("birch", "search"),
];
/// The namespaces and IDs of the jobs that fit only the node `birch`.
const PINNED: [(&str, &str); 3] = [("dev", "cart"), ("default", "mail"), ("default", "search")];

/// Three servers, each with a recorder that Prometheus scrapes.
struct Site {
    recorders: [Option<Running>; 3],
    ports: [u16; 3],
    monitoring: Monitoring,
    token: Value,
    cluster: Cluster,
}

impl Site {
    fn start() -> Self {
        let cluster = Cluster::start();
        let ports = [(); 3].map(|()| Ports::free().http);
        let monitoring = Monitoring::start(cluster.dir(), &ports, Ports::free().http, "none");
        let mut site = Site { recorders: [None, None, None], ports, monitoring, token: cluster.root.clone(), cluster };
        site.token = site.api("POST", "acl/token", json!({ "Name": "release-bot", "Type": "management" }));
        for server in 0..3 {
            site.start_recorder(server);
        }
        site
    }

    fn raftscope(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
        command.args(line.split(' ')).current_dir(self.cluster.dir());
        command
    }

    /// Returns once Prometheus has a diagnosis of the new recorder.
    fn start_recorder(&mut self, server: usize) {
        let log = self.cluster.dir().join(format!("recorder{server}.log"));
        let log = File::options().create(true).append(true).open(log).unwrap();
        let port = self.ports[server];
        let mut command =
            self.raftscope(&format!("record --metrics-listen 127.0.0.1:{port} ledger{server}.db s{server}"));
        let started = Timestamp::now().as_second() + 1;
        self.recorders[server] = Some(Running(command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap()));
        let diagnosed = self.series("raftscope_diagnosis_timestamp_seconds", server);
        self.monitoring.wait_for(&format!("count({diagnosed} > {started})"), 1.0);
    }

    fn instance(&self, server: usize) -> String {
        format!("127.0.0.1:{}", self.ports[server])
    }

    fn series(&self, name: &str, server: usize) -> String {
        format!("{name}{{instance=\"{}\"}}", self.instance(server))
    }

    fn api(&self, method: &str, path: &str, body: Value) -> Value {
        eventually(|| self.cluster.request(text(&self.token, "SecretID"), method, path, &body)).expect(path).body
    }

    fn submit(&self, job: Value) {
        self.api("POST", "jobs", json!({ "Job": job }));
    }

    fn wait_for_deployment(&self, job: &str, version: u64, status: &str) {
        let deployment = || Some(self.api("GET", &format!("job/{job}/deployment"), Value::Null));
        eventually(|| deployment().filter(|last| last["JobVersion"] == version && last["Status"] == status))
            .expect(status);
    }

    fn drain(&self, node: &str) {
        // Now and then, Nomad does not migrate an allocation before the deadline, which is an hour by default.
        stdout_of(&mut self.cluster.nomad(&format!("node drain -enable -yes -deadline 15s {node}")));
    }

    fn make_eligible(&self, node: &str) {
        self.api("POST", &format!("node/{node}/eligibility"), json!({ "Eligibility": "eligible" }));
    }

    /// Returns once garbage collection has removed this job.
    fn collect(&self, job: &str) {
        let is_gone = || {
            self.api("PUT", "system/gc", Value::Null);
            std::thread::sleep(Duration::from_secs(1));
            self.api("GET", &format!("jobs?prefix={job}"), Value::Null).as_array()?.is_empty().then_some(())
        };
        eventually(is_gone).expect("the job is not collected");
    }

    /// Writes entries until every running server has compacted the ones that it has now.
    fn compact(&self) {
        let variable = json!({ "Path": "filler", "Items": { "key": "value" } });
        for _ in 0..6 {
            for _ in 0..70 {
                self.api("PUT", "var/filler", variable.clone());
            }
            std::thread::sleep(Duration::from_secs(1));
        }
    }

    /// The alerts of the notifications about incidents that have this status.
    fn pages(&self, status: &str) -> Vec<Value> {
        let mut alerts = self.monitoring.alerts("NomadIncident");
        alerts.retain(|alert| alert["status"] == status);
        alerts
    }

    /// Waits for a page of this namespace with this word in its summary.
    #[track_caller]
    fn page(&self, namespace: &str, word: &str) -> Value {
        let is_wanted = |alert: &Value| {
            alert["labels"]["namespace"] == namespace && text(&alert["annotations"], "summary").contains(word)
        };
        eventually(|| self.pages("firing").into_iter().find(is_wanted))
            .unwrap_or_else(|| panic!("no page for {word} in {namespace}:\n{}", self.monitoring.transcript()))
    }

    /// When the alert with exactly the labels of this page resolved.
    #[track_caller]
    fn end_of(&self, page: &Value) -> Timestamp {
        let resolved = self.pages("resolved").into_iter().find(|alert| alert["labels"] == page["labels"]);
        text(&resolved.expect("the page has not resolved"), "endsAt").parse().unwrap()
    }

    /// When Nomad placed the first allocation of this job, or of one of its runs, after a moment.
    fn first_placement(&self, job: &str, after: Timestamp) -> Option<Timestamp> {
        let allocs = self.api("GET", "allocations", Value::Null);
        let own = allocs.as_array()?.iter().filter(|alloc| text(alloc, "JobID").starts_with(job));
        let times = own.filter_map(|alloc| Timestamp::from_nanosecond(alloc["CreateTime"].as_i64()?.into()).ok());
        times.filter(|time| *time > after).min()
    }
}

fn do_healthy_work(site: &Site, ash: &str) {
    site.api("POST", "namespace/dev", json!({ "Name": "dev" }));
    for (namespace, job) in PINNED {
        // With two allocations, the outage after a drain is an error after 30 seconds.
        let mut job = jobs::on_node("birch", jobs::job(job, "service", SERVES));
        job["TaskGroups"][0]["Count"] = json!(2);
        job["TaskGroups"][0]["Migrate"] = json!({ "MaxParallel": 2, "HealthCheck": "task_states", "MinHealthyTime": 1_000_000_000, "HealthyDeadline": 300_000_000_000_u64 });
        site.submit(jobs::in_namespace(namespace, job));
    }
    for (version, script) in (0..).zip([SERVES, "sleep 3601"]) {
        site.submit(jobs::deployed("pay", script));
        site.wait_for_deployment("pay", version, "successful");
    }
    site.drain(ash);
    site.make_eligible(ash);
    site.monitoring.wait_for("sum(raftscope_job_working_allocations)", 24.0);
}

fn break_four_jobs(site: &Site) {
    site.submit(jobs::on_node("ash", jobs::deployed("pay", "sleep 1; exit 42")));
    site.submit(jobs::on_node("ash", jobs::job("ledger", "service", "sleep 5; exit 3")));
    site.submit(jobs::on_node("ash", jobs::periodic("nightly", "exit 9")));
    site.submit(jobs::on_node("ash", jobs::job("migrate", "batch", "exit 5")));
    let words = site.page("default", "pay")["annotations"].to_string();
    for word in &["exit code 42", "release-bot"] {
        assert!(words.contains(word), "{word}: {words}");
    }
    for job in &["ledger", "nightly", "migrate"] {
        site.page("default", job);
    }
    site.wait_for_deployment("pay", 2, "failed");
    for port in &site.ports {
        site.monitoring.check_metrics(*port, &["hush-", text(&site.token, "SecretID")]);
    }
}

fn restart_each_recorder(site: &mut Site) {
    site.collect("migrate");
    site.compact();
    for server in 0..3 {
        site.recorders[server] = None;
        site.start_recorder(server);
    }
    site.monitoring.wait_for("sum(raftscope_gaps)", 0.0);
}

/// The first recorder misses the start of one incident, and all evidence of another.
fn break_more_during_a_gap(site: &mut Site, birch: &str) {
    site.cluster.kill(0);
    site.submit(jobs::on_node("ash", jobs::job("backfill", "batch", "exit 6")));
    site.drain(birch);
    for word in &["backfill", "birch"] {
        site.page("default", word);
    }
    site.page("dev", "birch");
    site.collect("backfill");
    site.compact();
    site.cluster.spawn(0);
    site.monitoring.wait_for(&format!("count({} > 0)", site.series("raftscope_gaps", 0)), 1.0);
    site.monitoring.wait_for(&format!("count({} > 0)", site.series("raftscope_first_index", 0)), 1.0);
}

/// Leaves the recorder with the gap alone, and then none, each for longer than an alert needs to resolve.
/// Returns the time at which it stopped the only job of `dev`.
fn lose_the_recorders(site: &mut Site) -> Timestamp {
    site.recorders[1] = None;
    site.recorders[2] = None;
    site.monitoring.wait_for(&format!("count({})", site.series("cluster:raftscope_reference", 0)), 1.0);
    let stopped = Timestamp::now();
    site.api("DELETE", "job/cart?namespace=dev", Value::Null);
    for server in [2, 0] {
        let is_missed = |alert: &Value| alert["labels"]["instance"] == site.instance(server);
        eventually(|| site.monitoring.alerts("RaftscopeSilent").into_iter().find(is_missed)).expect("nobody notices");
        site.recorders[0] = None;
    }
    for server in 0..3 {
        site.start_recorder(server);
    }
    stopped
}

fn repair(site: &Site, birch: &str) {
    site.submit(jobs::deployed("pay", "sleep 3602"));
    site.submit(jobs::job("ledger", "service", SERVES));
    site.submit(jobs::periodic("nightly", "true"));
    for job in &["migrate", "backfill"] {
        site.submit(jobs::job(job, "batch", "true"));
    }
    site.make_eligible(birch);
}

#[test]
#[ignore = "needs Nomad 1.11.3, Prometheus and Alertmanager"]
fn each_incident_pages_once_and_resolves_after_its_end() {
    let mut site = Site::start();
    let [(_ash, ash), (_birch, birch)] = ["ash", "birch"].map(|name| site.cluster.add_client(name));
    do_healthy_work(&site, &ash);
    break_four_jobs(&site);
    restart_each_recorder(&mut site);
    break_more_during_a_gap(&mut site, &birch);
    let dev_stopped = lose_the_recorders(&mut site);
    site.monitoring.wait_for("absent(ALERTS{namespace=\"dev\"})", 1.0);
    let repaired = Timestamp::now();
    repair(&site, &birch);
    site.monitoring.wait_for("absent(ALERTS{alertname=\"NomadIncident\"})", 1.0);
    eventually(|| (site.pages("resolved").len() >= site.pages("firing").len()).then_some(()));

    let transcript = site.monitoring.transcript();
    println!("the repair began at {repaired}\n{transcript}");
    if let Some(dir) = std::env::var_os("RAFTSCOPE_KEEP") {
        stdout_of(Command::new("cp").arg("-r").arg(site.cluster.dir()).arg(std::path::Path::new(&dir).join("pages")));
    }
    let firing = site.pages("firing");
    let resolved = site.pages("resolved");
    assert_eq!((firing.len(), resolved.len()), (INCIDENTS.len() + 1, INCIDENTS.len() + 1), "{transcript}");
    assert_eq!(site.monitoring.receivers("default"), ["pager"; 2 * INCIDENTS.len()], "{transcript}");
    assert_eq!(site.monitoring.receivers("dev"), ["chat"; 2], "{transcript}");
    let dev = site.page("dev", "birch");
    assert_eq!(dev["labels"]["incident"], site.page("default", "birch")["labels"]["incident"], "{transcript}");
    assert!(site.end_of(&dev) > dev_stopped, "dev resolved too early:\n{transcript}");
    for (word, job) in INCIDENTS {
        let page = site.page("default", word);
        let id = text(&page["labels"], "incident");
        assert!(
            site.end_of(&page) > site.first_placement(job, repaired).expect(job),
            "{word} resolved too early:\n{transcript}"
        );
        for line in
            (0..3).flat_map(|server| ["doctor", "why"].map(|command| format!("{command} {id} ledger{server}.db")))
        {
            let output = site.raftscope(&line).output().unwrap();
            let answer = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            assert!(answer.contains(word) && matches!(output.status.code(), Some(0 | 3)), "{line}: {answer}");
        }
    }
}
