//! Real Nomad, Prometheus and Alertmanager with the files of `deploy/prometheus/`: one incident pages once.

mod jobs;
mod monitoring;
mod pages;
mod repeats;

use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::agent::stdout_of;
use crate::process::RARE_GO_GC;

#[test]
#[ignore = "needs promtool and amtool"]
fn the_rules_pass_their_tests() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy/prometheus");
    let lines = [
        "promtool check config prometheus.yml",
        "promtool test rules raftscope.test.yml",
        "promtool test rules namespaces.test.yml",
        "amtool check-config alertmanager.yml",
    ];
    for (tool, args) in lines.iter().filter_map(|line| line.split_once(' ')) {
        stdout_of(Command::new(monitoring::tool(tool)).envs([RARE_GO_GC]).args(args.split(' ')).current_dir(&folder));
    }
}

#[test]
#[ignore = "needs amtool"]
fn the_documented_route_keeps_only_dev_from_the_pager() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let config = root.join("deploy/prometheus/alertmanager.yml");
    for (labels, receiver) in [
        ("alertname=NomadIncident namespace=dev", "chat"),
        ("alertname=NomadIncident namespace=devices", "pager"),
        ("alertname=NomadIncident", "pager"),
        ("alertname=NomadServerBehind namespace=dev", "pager"),
    ] {
        let mut amtool = Command::new(monitoring::tool("amtool"));
        amtool.args(["config", "routes", "test", "--config.file"]).arg(&config).args(labels.split(' '));
        assert_eq!(String::from_utf8(stdout_of(&mut amtool)).unwrap().trim(), receiver, "{labels}");
    }
}

/// The metrics of a single run become the input of a rule test, as if each of three servers had reported them.
#[test]
#[ignore = "runs in CI; needs promtool"]
fn the_three_harmful_incidents_of_a_hundred_nodes_are_three_pages_also_under_the_released_rules() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let dir = tempfile::tempdir().unwrap();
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
    for (rules, ids, labels) in [
        ("deploy/prometheus/raftscope.rules.yml", pages, "incident, namespace"),
        ("fixtures/released/0.11.0.rules.yml", pages, "incident, namespace"),
        ("fixtures/released/58ecb226.rules.yml", pages, "incident, namespace"),
        ("fixtures/released/11beb42a.rules.yml", pages, "incident, namespace"),
        ("fixtures/released/174e3611.rules.yml", pages, "incident"),
        (
            "fixtures/released/3885597.rules.yml",
            "raftscope_incident_info and on (incident) raftscope_error_start_index",
            "incident",
        ),
    ] {
        let expected = format!("group by ({labels}) ({ids})");
        let counts = [
            ("count(group by (incident) (ALERTS))".to_owned(), 3),
            (format!("count(ALERTS) - count({expected})"), 0),
            (
                format!(
                    "count(ALERTS) - count({expected} and on (incident, namespace) ALERTS{{alertstate=\"firing\"}})"
                ),
                0,
            ),
        ];
        let counts = counts.map(|(expr, count)| {
            json!({ "expr": expr, "eval_time": "3m", "exp_samples": [{ "labels": "{}", "value": count }] })
        });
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
