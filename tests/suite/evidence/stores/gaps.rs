//! A gap is a restore only on evidence.

use std::fs;

use serde_json::{Value, json};

use super::{Migrating, WayBack, info, recording, unpacked};
use crate::support::commands::{run, run_to};
use crate::support::synth::history::LogType;
use crate::support::synth::msgpack::Encode;

#[test]
#[ignore = "runs in CI"]
fn no_command_takes_the_gap_of_an_outdated_store_for_a_restore() {
    let path = recording("invented-restore");
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    for args in [&["audit", "--db", &ledger][..], &["info"], &["history"], &["logs"]] {
        let ran = run_to(3, &[args, &[&path]].concat());
        let said = ran.stdout + &ran.stderr;
        assert!(said.contains("128 to 231") && !said.replace(&path, "").contains("restore"), "{args:?}: {said}");
    }
    assert_eq!(info(3, &ledger, "[.gaps[] | .first_index, .last_index]"), json!([128, 231]));
    assert!(!run(&["history", &ledger]).stdout.contains("restore"));
}

#[test]
#[ignore = "runs in CI"]
fn nor_once_its_snapshots_are_gone() {
    let dir = unpacked("invented-restore");
    for snapshot in ["3-172-1798226863179", "3-231-1798226870915"] {
        fs::remove_dir_all(dir.path().join("raft/snapshots").join(snapshot)).unwrap();
        assert_eq!(info(3, dir.path(), "[.gaps, .restores]"), json!([[{"first": 128, "last": 231}], null]));
    }
}

#[test]
fn nor_where_the_log_begins_with_the_repeated_term() {
    let mut server = Migrating::new();
    server.migrate();
    server.snapshot();
    server.go_back(WayBack { moves_wal: true, ..WayBack::OLD_DB });
    server.store().compact(2);
    assert_eq!(info(0, &server.raft, "[.first_index, .restores]"), json!([11, null]));
}

/// A server with entries 1 to 5 gets a snapshot at 9 whose last write is `last_write`, and then an empty entry.
fn after_snapshot(last_write: u64) -> Migrating {
    const INDEX_RECORD: u8 = 2;
    let mut server = Migrating::new();
    let mut state = vec![0x80, INDEX_RECORD];
    json!({"Key": "jobs", "Value": last_write}).encode(&mut state);
    state.extend(&server.log.state()[1..]);
    server.bolt.snapshot(9, 2, &state);
    server.log.index = 9;
    server.append_empty(LogType::Noop);
    server
}

#[test]
fn the_last_write_of_the_snapshot_tells_what_a_gap_is() {
    let gap = json!([{"first": 6, "last": 9}]);
    let both = "[.gaps, .restores]";
    assert_eq!(info(0, &after_snapshot(8).raft, both), json!([[], [9]]));
    assert_eq!(info(3, &after_snapshot(9).raft, both), json!([gap, null]));
    assert_eq!(info(3, &after_snapshot(4).raft, both), json!([gap, [9]]));
}

#[test]
fn a_follower_that_lagged_before_a_restore_has_a_gap_and_a_restore() {
    let server = after_snapshot(4);
    let raft = server.raft.to_str().unwrap();
    let ledger = server.dir.path().join("ledger.db");
    let lines = run(&["history", "--since", "6", "--format", "ndjson", raft]).ndjson();
    let brief: Vec<Value> = lines.iter().take(2).map(|line| json!([line["index"], line["kind"]])).collect();
    assert_eq!(brief, [json!([8, "gap"]), json!([9, "restored"])]);
    run(&["audit", "--db", ledger.to_str().unwrap(), raft]);
    assert_eq!(info(3, &ledger, "[.gaps[] | .first_index, .last_index]"), json!([6, 8]));
}
