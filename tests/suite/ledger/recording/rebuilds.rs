//! A cluster that was rebuilt from a backup, and a ledger of schema 9 that had recorded the old one.

use std::fs;

use serde_json::Value;

use super::TestLedger;
use crate::support::archives::unpack_into;
use crate::support::commands::{check_schema, fixture};
use crate::support::shown::{joined, refusal};
use crate::support::transcript::snapshot;

struct Rebuild {
    ledger: TestLedger,
    raft: String,
    /// The acts that succeeded, as their sender noted them.
    truth: Vec<Value>,
}

fn rebuild(name: &str) -> Rebuild {
    let ledger = TestLedger::new();
    unpack_into(fixture(&format!("servers/disasters/rebuild-{name}.tar.xz")), ledger.dir.path());
    let folder = ledger.dir.path().join(name);
    fs::write(&ledger.path, fs::read(folder.join("ledger.db")).unwrap()).unwrap();
    let lines = fs::read_to_string(folder.join("truth.ndjson")).unwrap();
    let truth = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()).filter(|act| act["ok"] == true);
    Rebuild { raft: folder.join("raft").to_str().unwrap().to_owned(), truth: truth.collect(), ledger }
}

#[test]
#[ignore = "slow"]
fn both_histories_stay_whether_the_new_term_is_higher_or_lower() {
    for (name, last) in [("deletes", 2387), ("records-nothing", 2548)] {
        let Rebuild { ledger, raft, truth } = rebuild(name);
        assert!(ledger.add(&[&raft]).stderr.contains("rebuilt from a backup"));
        let history = ledger.answer(0, &["history", "--json"]).json();
        check_schema("history", &history);
        for act in truth.iter().filter(|act| act["index"].as_u64().is_some_and(|index| index <= last)) {
            let is_undone = act["phase"].as_str().unwrap().ends_with("after-backup");
            let is_listed = |event: &&Value| {
                (&event["index"], &event["by"]) == (&act["index"], &act["by"])
                    && (event["standing"] == "undone") == is_undone
            };
            assert_eq!(history.as_array().unwrap().iter().filter(is_listed).count(), 1, "{name}: {act}");
        }
        // The released tables have one history.
        assert_eq!(ledger.query("SELECT max(idx) FROM entry"), format!("{last}\n"));
        let backwards =
            "SELECT count(*) FROM entry a JOIN entry b ON b.idx = a.idx + 1 WHERE b.appended_at < a.appended_at";
        assert_eq!(ledger.query(backwards), "0\n");
        ledger.add(&[&raft]);
        assert_eq!(ledger.answer(0, &["history", "--json"]).json(), history);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_time_can_fall_among_the_undone_acts() {
    let Rebuild { ledger, raft, .. } = rebuild("deletes");
    ledger.add(&[&raft]);
    snapshot!(joined([
        ledger.portable_answer(0, "history --since 2026-12-25T18:39:30Z --until 2026-12-25T18:39:35Z"),
        ledger.portable_answer(0, "history r1226"),
        ledger.portable_answer(0, "why 2362")
    ]));
}

#[test]
#[ignore = "slow"]
fn a_copy_from_before_the_backup_undoes_nothing() {
    let old = rebuild("deletes");
    let new = rebuild("records-nothing");
    new.ledger.add(&[&new.raft]);
    let current = "SELECT * FROM entry WHERE idx > 2387";
    let before = new.ledger.query(current);
    // This log is of the cluster that the second rebuild replaced, from before the backup.
    new.ledger.add(&[&old.raft]);
    assert_eq!(new.ledger.query(current), before);
    assert_eq!(new.ledger.query("SELECT count(*) FROM undone"), "1\n");
}

#[test]
#[ignore = "slow"]
fn a_log_that_no_longer_shows_the_restore_loses_no_act() {
    for name in ["deletes", "records-nothing"] {
        let Rebuild { ledger, raft, .. } = rebuild(name);
        let acts =
            |history: Value| history.as_array().unwrap().iter().map(|act| act["time"].clone()).collect::<Vec<_>>();
        let before = acts(ledger.answer(0, &["history", "--json"]).json());
        let snapshots = fs::read_dir(format!("{raft}/snapshots")).unwrap().map(|entry| entry.unwrap().path());
        fs::remove_dir_all(snapshots.min().unwrap()).unwrap();
        assert!(ledger.add(&[&raft]).stderr.contains("as undone"));
        let after = acts(ledger.answer(0, &["history", "--json"]).json());
        assert!(before.iter().all(|act| after.contains(act)) && after.last() != before.last(), "{name}");
    }
}

fn one_server(name: &str) -> String {
    fixture(&format!("servers/disasters/one-server-{name}.tar.xz"))
}

#[test]
#[ignore = "runs in CI"]
fn the_old_servers_disk_adds_the_acts_that_the_recorder_missed() {
    let ledger = TestLedger::new();
    ledger.add(&["--until", "50", &one_server("old")]);
    for name in ["new", "old", "new", "old"] {
        ledger.add(&[&one_server(name)]);
    }
    let history = ledger.answer(0, &["history", "--by", "dana"]).stdout;
    let last = history.lines().skip_while(|line| !line.contains("lost/a"));
    snapshot!(joined(last));
}

#[test]
fn a_cluster_that_runs_beside_the_recorded_one_is_refused() {
    let ledger = TestLedger::new();
    ledger.add(&[&one_server("old")]);
    ledger.query("UPDATE entry SET appended_at = '2027-01-01T00:00:00.000000000Z' WHERE idx = 51");
    snapshot!(refusal(&["audit", "--db", &ledger.path, &one_server("new")]));
}
