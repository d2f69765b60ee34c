//! A count that changes with every entry is stored without a new description of its problem, and stays exact.

use rusqlite::Connection;
use serde_json::Value;

use super::TestLedger;
use crate::ledger::file::released;
use crate::support::commands::{fixture, run};
use crate::support::suggestions::comparable;

const BACKLOG: &str = "incidents/night-2/backlog/server.tar.xz";

/// Returns the entries whose revisions have this count and no description.
fn recounted_entries(ledger: &TestLedger, count: &str) -> Vec<u64> {
    let conn = Connection::open(&ledger.path).unwrap();
    let mut query = conn.prepare("SELECT block FROM problem_revision ORDER BY idx").unwrap();
    let blocks = query.query_map([], |row| row.get::<_, Vec<u8>>(0)).unwrap();
    let texts = blocks.map(|block| zstd::decode_all(&*block.unwrap()).unwrap());
    let revisions = texts.flat_map(|text| serde_json::from_slice::<Vec<Value>>(&text).unwrap());
    let recounts = revisions.filter(|revision| revision["problem"].is_null() && revision["counts"][count].is_u64());
    recounts.map(|revision| revision["at"].as_u64().unwrap()).collect()
}

fn problems_at(entry: u64, path: &str) -> Value {
    let answer = run(&["doctor", "--all", "--json", "--until", &entry.to_string(), path]);
    serde_json::from_str::<Value>(&comparable(&answer.stdout, path)).unwrap()["problems"].take()
}

fn assert_recounts_are_exact(log: &str, count: &str) {
    let log = fixture(log);
    let ledger = TestLedger::of_fixture(&log);
    let entries = recounted_entries(&ledger, count);
    assert!(entries.len() >= 5, "{entries:?}");
    for entry in [entries[0] - 1, entries[0], entries[entries.len() / 2], entries[entries.len() - 1]] {
        assert_eq!(problems_at(entry, &ledger.path), problems_at(entry, &log), "at {entry}");
    }
}

#[test]
#[ignore = "slow"]
fn the_backlog_of_evaluations_is_exact() {
    assert_recounts_are_exact(BACKLOG, "backlog");
}

#[test]
#[ignore = "slow"]
fn the_number_of_other_runs_is_exact() {
    assert_recounts_are_exact(BACKLOG, "others");
}

#[test]
#[ignore = "runs in CI"]
fn the_whole_descriptions_of_schema_11_are_read_before_and_after_a_migration() {
    let (dir, path) = released(11, "backlog");
    let ledger = TestLedger { dir, path };
    let has_backlog = || problems_at(1015, &ledger.path).to_string().contains("a flood of 1003 pending evaluations");
    assert!(has_backlog());
    ledger.add(&[&fixture(BACKLOG)]);
    assert_ne!(ledger.query("PRAGMA user_version"), "11\n");
    assert!(has_backlog());
}
