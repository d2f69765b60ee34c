//! A raft directory with both `raft.db` and `wal/`.

use std::fs;

use serde_json::json;

use super::{Migrating, WayBack, info, recording, unpacked};
use crate::support::commands::{copy_tree, fixture, run_to};
use crate::support::synth::bolt::Layout;
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::write_entries;
use crate::support::transcript::snapshot;

const EXTENT: &str = "[.store, .first_index, .last_index, .gaps, .restores]";

#[test]
#[ignore = "runs in CI"]
fn a_server_that_went_back_uses_raft_db_and_the_write_ahead_log_fills_its_gap() {
    let path = recording("back-to-bolt-rename-early");
    let ran = run_to(3, &["info", "--jq", EXTENT, &path]);
    assert_eq!(ran.json(), json!(["boltdb", 24, 289, [{"first": 128, "last": 132}], null]));
    snapshot!(ran.stderr);
    // From the snapshot at 228, past the one at 232.
    let audit = run_to(0, &["audit", "--jq", "[.evidence.entries, .restores]", &path]);
    assert_eq!(audit.json(), json!([61, null]));
}

#[test]
#[ignore = "runs in CI"]
fn terms_do_not_decide() {
    for way in [WayBack::OLD_DB, WayBack::NEW_DB] {
        let mut server = Migrating::new();
        server.migrate();
        server.snapshot();
        // The way back undoes these, and the write-ahead log stays the longer one.
        server.dispatch(9);
        server.go_back(way);
        assert_eq!(info(0, &server.raft, ".store"), "boltdb");
        let last = info(0, &server.raft, ".terms[-1] | [.term, .last_index]");
        assert_eq!(last, json!([way.term(), 12]));
        assert_eq!(info(0, &server.raft, "[.gaps, .restores]"), json!([[], null]));
        let named = run_to(0, &["info", server.raft.join("wal").to_str().unwrap()]);
        assert!(named.stdout.contains("to 19") && named.stderr.contains("the server uses"), "{}", named.stderr);
    }
}

#[test]
fn a_raft_db_that_is_only_the_beginning_supplies_what_the_write_ahead_log_has_compacted() {
    for (trailing, first) in [(7, 1), (2, 9)] {
        let mut server = Migrating::new();
        server.migrate();
        server.snapshot();
        server.store().compact(trailing);
        fs::rename(server.raft.join("raft.db.migrated"), server.raft.join("raft.db")).unwrap();
        assert_eq!(info(0, &server.raft, EXTENT), json!(["wal", first, 10, [], null]));
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_new_raft_db_gets_its_past_only_from_the_log_of_its_own_cluster() {
    let dir = unpacked("back-to-bolt-rename-early");
    let raft = dir.path().join("raft");
    let db = raft.join("raft.db");
    fs::remove_file(&db).unwrap();
    let kind = LogType::Noop;
    let appended_at = Some(1_798_226_543_000_000_000);
    let election = Entry { index: 233, term: 1, kind, data: Vec::new(), appended_at };
    write_entries(&db, Layout::default(), &[election], 1).unwrap();
    assert_eq!(info(0, &raft, "[.first_index, .last_index, [.terms[].term]]"), json!([133, 233, [3, 1]]));

    let mut other = Migrating::new();
    other.migrate();
    other.dispatch(222);
    fs::remove_dir_all(raft.join("wal")).unwrap();
    copy_tree(&other.raft.join("wal"), &raft.join("wal"));
    assert_eq!(info(0, &raft, EXTENT), json!(["boltdb", 233, 233, [], null]));
}

#[test]
#[ignore = "runs in CI"]
fn the_log_of_another_cluster_fills_no_gap() {
    let dir = unpacked("invented-restore");
    let raft = dir.path().join("raft");
    let mut other = Migrating::new();
    other.migrate();
    other.dispatch(221);
    for trailing in [231, 100] {
        other.store().compact(trailing);
        copy_tree(&other.raft.join("wal"), &raft.join("wal"));
        assert_eq!(info(3, &raft, EXTENT), json!(["boltdb", 1, 288, [{"first": 128, "last": 231}], null]));
    }
}

#[test]
fn a_damaged_raft_db_is_not_passed_over() {
    let dir = tempfile::tempdir().unwrap();
    copy_tree(fixture("oracles/wal_and_stale_db").as_ref(), dir.path());
    let db = dir.path().join("raft.db");
    let whole = fs::read(&db).unwrap();
    let newest = if whole[64] > whole[4096 + 64] { 0 } else { 4096 };
    for zeroed in [newest..newest + 4096, 0..8192] {
        let mut bytes = whole.clone();
        bytes[zeroed].fill(0);
        fs::write(&db, bytes).unwrap();
        assert!(info(3, dir.path(), ".damage").to_string().contains("the server may be using raft.db"));
    }
    fs::write(&db, "").unwrap();
    assert_eq!(info(0, dir.path(), EXTENT), json!(["wal", 1, 45, [], null]));
}
