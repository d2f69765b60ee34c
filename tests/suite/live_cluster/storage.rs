//! CSI plugins, volumes and claims, and the other tables that explain a placement.

use serde_json::{Value, json};

use super::server::{PlayedCluster, Token};
use super::{diagnosis, problem, reproducible, text};
use crate::support::commands::{fixture, run_to};
use crate::support::shown::joined;
use crate::support::transcript::snapshot;

fn backup() -> String {
    fixture("servers/live-csi/backup.snap")
}

/// Returns the paths, without their queries, that a command line asks for.
fn paths_for(line: &str) -> Vec<String> {
    let cluster = PlayedCluster::new(Token::OfCsiCluster);
    diagnosis(&cluster.run_with(&[], line));
    cluster.requests().iter().map(|request| request.split('?').next().unwrap().replace("GET /v1/", "")).collect()
}

fn refusing(start: &'static str, status: u16) -> PlayedCluster {
    PlayedCluster::changed(Token::OfCsiCluster, move |path, answer| {
        if path.starts_with(start) {
            answer.set(status, "refused");
        }
    })
}

#[test]
fn an_unhealthy_plugin_and_a_stuck_claim_are_found_as_in_the_backup() {
    let live = diagnosis(&PlayedCluster::new(Token::OfCsiCluster).run_line(1, "doctor --json"));
    let whole = run_to(1, &["doctor", "--json", &backup()]).json();
    snapshot!(text(&problem(&whole, "orders-data")["text"]));
    for (object, check) in [("nfs", "plugin_unhealthy"), ("orders-data", "claim_stuck"), ("orders", "unplaceable")] {
        assert_eq!(problem(&live, object)["check"], check);
        for field in ["text", "severity"] {
            assert_eq!(problem(&live, object)[field], problem(&whole, object)[field]);
        }
    }
    assert!(problem(&live, "disk").is_null() && problem(&live, "ledger-data").is_null());
    assert_eq!(live["coverage"]["unchecked"], json!([]));
}

#[test]
#[ignore = "runs in CI"]
fn the_tables_equal_those_of_the_backup_and_hide_their_secrets() {
    let cluster = PlayedCluster::new(Token::OfCsiCluster);
    assert!(!cluster.run_line(0, "state").stdout.contains("hush-volume"));
    let shown = cluster.run_line(0, "state --unsafe-show-secrets");
    assert!(shown.stdout.contains("hush-volume-parameter"));
    let live = shown.json();
    let whole = run_to(0, &["state", "--unsafe-show-secrets", &backup()]).json();
    assert_eq!(live["CSIPlugins"], whole["CSIPlugins"]);
    for field in ["ID", "PluginID", "AccessMode", "RequestedCapabilities", "ReadAllocs", "WriteAllocs"] {
        let values = |state: &Value| [0, 1, 2].map(|position| state["CSIVolumes"][position][field].clone());
        assert_eq!(values(&live), values(&whole), "{field}");
    }
    let claims = cluster.run_line(0, "state --claims --format csv").stdout;
    assert!(claims.lines().any(|line| line.contains("orders-data") && line.ends_with("unpublishing")), "{claims}");
}

#[test]
fn a_named_job_gets_the_plugins_and_its_own_volumes() {
    let paths = paths_for("doctor --json ledger");
    let volumes: Vec<_> = paths.iter().filter(|path| path.starts_with("volume/")).collect();
    assert_eq!(volumes, ["volume/csi/ledger-data"]);
    assert!(paths.contains(&"plugin/csi/disk".into()));
    assert!(paths_for("doctor --json nfs-nodes").contains(&"plugin/csi/nfs".into()));

    let without_csi = PlayedCluster::new(Token::Recommended);
    assert!(!without_csi.run_line(0, "doctor web").stdout.contains("CSI"));
    assert!(!without_csi.requests().iter().any(|request| request.contains("csi")));
}

#[test]
#[ignore = "runs in CI"]
fn a_job_without_a_node_gets_every_table_that_can_explain_it() {
    for job in ["orders", "shipper", "patch"] {
        let line = format!("doctor --json {job}");
        let report = diagnosis(&PlayedCluster::new(Token::OfCsiCluster).run_with(&[], &line));
        assert_eq!(report["coverage"]["tables"], json!([]), "{job}");
        let paths = paths_for(&line);
        for path in ["nodes", "plugin/csi/disk", "volume/csi/orders-data"] {
            assert!(paths.contains(&path.into()), "{job} lacks {path}");
        }
    }
}

#[test]
fn a_table_that_is_refused_in_whole_or_in_part_is_unknown() {
    for line in ["doctor --json", "doctor --json wiki"] {
        let report = diagnosis(&refusing("plugin/csi/", 403).run_with(&[], line));
        assert_eq!(report["coverage"]["missing_rights"], json!(["plugin read"]), "{line}");
        assert_eq!(report["coverage"]["unchecked"], json!(["csi_plugins"]), "{line}");
    }
    let report = diagnosis(&refusing("volume/csi/ledger-data", 500).run_line(1, "doctor --json"));
    snapshot!(reproducible([text(&report["coverage"]["text"])]));
    assert_eq!(problem(&report, "orders-data")["check"], "claim_stuck");
}

#[test]
fn the_claim_of_an_allocation_that_is_newer_than_the_list_is_not_stuck() {
    let cluster = PlayedCluster::changed(Token::OfCsiCluster, |path, answer| {
        if path.starts_with("volume/csi/ledger-data") {
            answer.edit(|volume| {
                let newer = "11111111-2222-3333-4444-555555555555";
                volume["Allocations"][0]["ID"] = json!(newer);
                volume["WriteAllocs"] = json!({newer: null});
            });
        }
    });
    let report = diagnosis(&cluster.run_line(1, "doctor --json"));
    assert!(problem(&report, "ledger-data").is_null() && problem(&report, "orders-data").is_object());
}

#[test]
fn a_plugin_is_unhealthy_even_if_some_volumes_are_unseen() {
    let mut shown = Vec::new();
    for (path, status) in [("volumes?type=csi", 403), ("volume/csi/ledger-data", 500)] {
        let report = diagnosis(&refusing(path, status).run_with(&[], "doctor --json"));
        shown.push(format!("Without {path}: {}", text(&problem(&report, "nfs")["text"])));
    }
    snapshot!(joined(shown));
}
