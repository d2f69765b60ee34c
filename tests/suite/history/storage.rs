//! Claims of volumes and CSI plugins in `history`, `why` and `state`.

use serde_json::json;

use crate::history::command::listing;
use crate::support::commands::{fixture, run_line, run_to};
use crate::support::transcript::{snapshot, transcript_to};

const STUCK: &str = "reports/csi-stuck-claim/raft.tar.gz";

#[test]
fn the_volume_and_its_holder_show_each_step_of_a_claim() {
    snapshot!(transcript_to(
        0,
        &[
            &format!("history orders-data {STUCK}"),
            &format!("history fb095db2 {STUCK} | grep orders-data"),
            &format!("why fb095db2 {STUCK} | grep orders-data")
        ]
    ));
}

#[test]
#[ignore = "runs in CI"]
fn a_plugin_has_a_history_in_a_log_and_in_a_ledger() {
    let (log, folder) = (fixture(STUCK), tempfile::tempdir().unwrap());
    let ledger = folder.path().join("ledger.db").display().to_string();
    run_to(0, &["audit", "--db", &ledger, &log]);
    snapshot!(listing(&format!("mockdisk {STUCK}")));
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
    snapshot!(run_line(0, &format!("state --format table {STUCK}")).grep("fb095db2"));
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
    snapshot!(listing("mockdisk reports/csi-stuck-claim/backup.snap"));
}
