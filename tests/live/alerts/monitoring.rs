//! Prometheus and Alertmanager on loopback, and a webhook that keeps their notifications.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::{Arc, Mutex};

use serde_json::Value;

use crate::agent::{eventually, stdout_of, text};
use crate::process::Ports;

/// Dropping it is a `kill -9`.
pub struct Running(pub Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub fn tool(name: &str) -> PathBuf {
    let program = Path::new(env!("CARGO_MANIFEST_DIR")).join("target/prometheus/usr/bin").join(name);
    assert!(program.exists(), "{} is missing; run .ci/tools", program.display());
    program
}

pub fn check_metrics(dir: &Path, metrics: &[u8]) {
    fs::write(dir.join("metrics.prom"), metrics).unwrap();
    let input = File::open(dir.join("metrics.prom")).unwrap();
    stdout_of(Command::new(tool("promtool")).args(["check", "metrics"]).stdin(input));
}

/// The body of the answer.
fn get(port: u16, path: &str) -> Option<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
    let mut response = String::new();
    write!(stream, "GET {path} HTTP/1.0\r\n\r\n").ok()?;
    stream.read_to_string(&mut response).ok()?;
    Some(response.split_once("\r\n\r\n")?.1.to_owned())
}

pub struct Monitoring {
    dir: PathBuf,
    prometheus_port: u16,
    manager_port: u16,
    notifications: Arc<Mutex<Vec<Value>>>,
    _programs: [Running; 2],
}

impl Monitoring {
    /// The files are the deployed ones, with this test's addresses and shorter intervals.
    pub fn start(dir: &Path, followers: &[u16; 3], timer: u16, cluster_id: &str) -> Self {
        let Ports { http: prometheus_port, rpc: manager_port, .. } = Ports::free();
        let (webhook_port, notifications) = webhook();
        let deployed = Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy/prometheus");
        let copy = |name: &str, changes: &[(&str, String)]| {
            let text = changes.iter().fold(fs::read_to_string(deployed.join(name)).unwrap(), |text, (old, new)| {
                assert!(text.contains(old), "{name} has no {old}");
                text.replace(old, new)
            });
            fs::write(dir.join(name), text).unwrap();
        };
        let local = |port: u16| format!("127.0.0.1:{port}");
        let [one, two, three] = followers.map(local);
        let targets = [
            ("server-1:9650", one),
            ("server-2:9650", two),
            ("server-3:9650", three),
            ("monitor:9100", local(timer)),
            ("CLUSTER_ID", cluster_id.to_owned()),
        ];
        let waits = [("for: 30s", "for: 10s"), ("for: 1m", "for: 15s"), ("> 90", "> 15")];
        copy("raftscope.rules.yml", &waits.map(|(old, new)| (old, new.to_owned())));
        copy(
            "prometheus.yml",
            &[&targets[..], &[("15s", "2s".into()), ("127.0.0.1:9093", local(manager_port))]].concat(),
        );
        copy("alertmanager.yml", &[("10s", "1s".into()), ("1m", "2s".into()), ("127.0.0.1:5001", local(webhook_port))]);
        let start = |command: &mut Command, name: &str| {
            let log = File::create(dir.join(format!("{name}.log"))).unwrap();
            command.arg(format!("--config.file={name}.yml")).env_clear().env("PATH", "/usr/bin:/bin").current_dir(dir);
            Running(command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap())
        };
        // Debian's build reads its templates from /usr/share, so it gets a view of its own of that folder.
        let mut manager = Command::new("unshare");
        manager.args([
            "--mount",
            "--propagation",
            "private",
            "sh",
            "-c",
            "mount --bind \"$0\" /usr/share && exec \"$@\"",
        ]);
        manager.arg(tool("../share")).arg(tool("prometheus-alertmanager"));
        manager.args(["--storage.path=alertmanager", "--cluster.listen-address="]);
        manager.arg(format!("--web.listen-address={}", local(manager_port)));
        let mut prometheus = Command::new(tool("prometheus"));
        prometheus
            .arg("--storage.tsdb.path=prometheus")
            .arg(format!("--web.listen-address={}", local(prometheus_port)));
        let _programs = [start(&mut manager, "alertmanager"), start(&mut prometheus, "prometheus")];
        eventually(|| get(manager_port, "/-/ready")).expect("Alertmanager does not start");
        Monitoring { dir: dir.to_owned(), prometheus_port, manager_port, notifications, _programs }
    }

    /// Waits until a query with one result has this value.
    #[track_caller]
    pub fn wait_for(&self, query: &str, expected: f64) {
        let path =
            format!("/api/v1/query?query={}", form_urlencoded::byte_serialize(query.as_bytes()).collect::<String>());
        let value = || {
            let answer: Value = serde_json::from_str(&get(self.prometheus_port, &path)?).ok()?;
            answer["data"]["result"][0]["value"][1].as_str()?.parse::<f64>().ok()
        };
        let is_reached = eventually(|| value().filter(|value| *value == expected)).is_some();
        assert!(is_reached, "{query} is {:?}, not {expected}\n{}", value(), self.transcript());
    }

    /// The alerts with this name in all notifications so far.
    pub fn alerts(&self, name: &str) -> Vec<Value> {
        let notifications = self.notifications.lock().unwrap();
        let alerts = notifications.iter().flat_map(|notification| notification["alerts"].as_array().unwrap());
        alerts.filter(|alert| alert["labels"]["alertname"] == name).cloned().collect()
    }

    /// The receiver of each notification about this namespace so far.
    pub fn receivers(&self, namespace: &str) -> Vec<String> {
        let notifications = self.notifications.lock().unwrap();
        let own = notifications.iter().filter(|notification| notification["groupLabels"]["namespace"] == namespace);
        own.map(|notification| text(notification, "receiver").to_owned()).collect()
    }

    /// Returns true once Alertmanager has an alert that another one inhibits.
    pub fn has_inhibited_alert(&self) -> bool {
        get(self.manager_port, "/api/v2/alerts?active=false&unprocessed=false")
            .is_some_and(|alerts| alerts.contains("suppressed"))
    }

    /// Returns the receiver and the namespace of each notification about an incident of this cluster, sorted.
    pub fn pages_of(&self, cluster_id: &str) -> Vec<String> {
        let notifications = self.notifications.lock().unwrap();
        let mut pages: Vec<_> = notifications
            .iter()
            .filter_map(|notification| {
                let labels = &notification["groupLabels"];
                (labels["alertname"] == "NomadIncident" && labels["cluster_id"] == cluster_id).then(|| {
                    format!("{} {}", text(notification, "receiver"), labels["namespace"].as_str().unwrap_or("-"))
                })
            })
            .collect();
        pages.sort();
        pages
    }

    /// One line for each notification about an incident.
    pub fn transcript(&self) -> String {
        let line = |alert: &Value| {
            let status = text(alert, "status");
            let id = text(&alert["labels"], "incident");
            let time = text(alert, if status == "firing" { "startsAt" } else { "endsAt" });
            let namespace = alert["labels"]["namespace"].as_str().unwrap_or("-");
            format!("{time} {status} {id} {namespace} {}\n", text(&alert["annotations"], "summary"))
        };
        self.alerts("NomadIncident").iter().map(line).collect()
    }

    /// Checks what a follower serves.
    pub fn check_metrics(&self, port: u16, secrets: &[&str]) {
        let metrics = get(port, "/metrics").expect("no metrics");
        check_metrics(&self.dir, metrics.as_bytes());
        for secret in secrets {
            assert!(!metrics.contains(secret), "{secret} is in\n{metrics}");
        }
    }
}

fn webhook() -> (u16, Arc<Mutex<Vec<Value>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let received = Arc::<Mutex<Vec<Value>>>::default();
    let port = listener.local_addr().unwrap().port();
    let kept = received.clone();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let mut reader = BufReader::new(&stream);
            let head: Vec<_> =
                reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
            let length = head.iter().find_map(|line| line.strip_prefix("Content-Length: ")?.parse().ok()).unwrap();
            kept.lock().unwrap().push(serde_json::from_reader(reader.take(length)).unwrap());
            (&stream).write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n").unwrap();
        }
    });
    (port, received)
}
