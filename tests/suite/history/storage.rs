//! Claims of volumes and CSI plugins in `history`, `why` and `state`.

use serde_json::json;

use crate::support::commands::{fixture, run_to};

const STUCK: &str = "reports/csi-stuck-claim/raft.tar.gz";

#[track_caller]
fn has_line(text: &str, parts: &[&str]) {
    assert!(text.lines().any(|line| parts.iter().all(|part| line.contains(part))), "no {parts:?} in:\n{text}");
}

#[test]
fn the_volume_and_its_holder_show_each_step_of_a_claim() {
    let log = fixture(STUCK);
    for [command, name] in [["history", "orders-data"], ["history", "fb095db2"], ["why", "fb095db2"]] {
        let text = run_to(0, &[command, name, &log]).stdout;
        has_line(&text, &[" 53 ", "claimed for allocation fb095db2 on birch"]);
        has_line(&text, &[" 58 ", "the node has detached it", " times in "]);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_plugin_has_a_history_in_a_log_and_in_a_ledger() {
    let (log, folder) = (fixture(STUCK), tempfile::tempdir().unwrap());
    let ledger = folder.path().join("ledger.db").display().to_string();
    run_to(0, &["audit", "--db", &ledger, &log]);
    let text = run_to(0, &["history", "mockdisk", &log]).stdout;
    has_line(&text, &[" 16 ", "CSI plugin mockdisk created"]);
    has_line(&text, &[" 40 ", "mockdisk healthy as a node plugin on birch"]);
    for name in ["plugin:mockdisk", "orders-data"] {
        let [of_log, of_ledger] = [&log, &ledger].map(|path| run_to(0, &["history", name, "--json", path]).json());
        assert_eq!(of_log, of_ledger);
    }
}

#[test]
fn a_state_shows_who_holds_a_volume() {
    let claims = |last: &str| {
        let fields = "map([.VolumeID, .AllocID[:8], .AllocStatus, .NodeName, .Mode, .State])";
        run_to(0, &["state", "--claims", "--until", last, "--jq", fields, &fixture(STUCK)]).json()
    };
    assert_eq!(claims("52"), json!([]));
    assert_eq!(claims("55"), json!([["orders-data", "fb095db2", "running", "birch", "write", "taken"]]));
    // The last entry has a snapshot.
    for last in ["78", "97"] {
        assert_eq!(claims(last), json!([["orders-data", "fb095db2", "deleted", "birch", "write", "node_detached"]]));
    }
    has_line(&run_to(0, &["state", "--format", "table", &fixture(STUCK)]).stdout, &["fb095db2", "node_detached"]);
}

#[test]
fn a_host_volume_is_held_by_the_live_allocations_that_ask_for_it() {
    let log = fixture("incidents/night-2/claim/server.tar.gz");
    let held =
        |last| run_to(0, &["state", "--claims", "--until", last, "--jq", "map(.VolumeName) | sort", &log]).json();
    assert_eq!(held("28"), json!(["minio-data", "postgres-data"]));
    assert_eq!(held("33"), json!(["minio-data"]));
}

#[test]
fn a_backup_shows_the_last_health_of_a_plugin() {
    let text = run_to(0, &["history", "mockdisk", &fixture("reports/csi-stuck-claim/backup.snap")]).stdout;
    has_line(&text, &["healthy as a controller on cedar"]);
}
