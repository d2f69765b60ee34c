//! Real Nomad, Prometheus and Alertmanager with the files of `deploy/prometheus/`: one incident pages once.

mod gate;
mod jobs;
mod monitoring;
mod pages;

use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::agent::stdout_of;

const BAD_SCRIPT: &str = "sleep 1; exit 42";

fn job_file() -> String {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/live/jobs/pay.hcl").display().to_string()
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
fn the_five_incidents_of_a_hundred_nodes_are_five_alerts_also_under_the_released_rules() {
    let (root, dir) = (Path::new(env!("CARGO_MANIFEST_DIR")), tempfile::tempdir().unwrap());
    let mut doctor = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    let metrics = stdout_of(
        doctor.args(["doctor", "--format", "prometheus"]).arg(root.join("fixtures/incidents/fleet-100/raft.tar.zst")),
    );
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
    // Since 0.4.0, alerts have the IDs of pages, and those of 0.3.0 have the IDs of incidents.
    let pages = r#"label_replace(raftscope_error_start_index, "incident", "$1", "page", "(.+)")"#;
    for (rules, ids) in [
        ("deploy/prometheus/raftscope.rules.yml", pages),
        ("fixtures/released/174e3611.rules.yml", pages),
        ("fixtures/released/3885597.rules.yml", "raftscope_incident_info"),
    ] {
        let counts =
            ["count(ALERTS)".to_owned(), format!("count(ALERTS{{alertstate=\"firing\"}} and on (incident) {ids})")];
        let counts = counts
            .map(|expr| json!({ "expr": expr, "eval_time": "3m", "exp_samples": [{ "labels": "{}", "value": 5 }] }));
        let test = json!({
            "rule_files": [root.join(rules)],
            "tests": [{ "interval": "1m", "input_series": series, "promql_expr_test": counts }],
        });
        std::fs::write(dir.path().join("fleet.yml"), test.to_string()).unwrap();
        stdout_of(
            Command::new(monitoring::tool("promtool")).args(["test", "rules", "fleet.yml"]).current_dir(dir.path()),
        );
    }
}
