//! A copy that is stale, damaged or less detailed than the ledger takes nothing away from it.

use serde_json::{Value, json};

use super::TestLedger;
use crate::support::commands::fixture;
use crate::support::parts::RecordedLog;
use crate::support::printed::assert_has;
use crate::support::shown::refusal;
use crate::support::transcript::snapshot;
use crate::support::typed_log::{RULES, TypedLog, at, barrier, cluster_id, launch, parent, register, undecodable};

/// Adds a log that begins with the cluster's ID, and returns the notes.
fn add(ledger: &TestLedger, entries: &[Value]) -> String {
    ledger.add(&[RULES, &TypedLog::new([&[cluster_id()], entries].concat()).path]).stderr
}

#[test]
fn after_a_return_to_an_older_store_the_later_entry_wins_in_either_order() {
    // The server has forgotten its term, and is elected in the same one again.
    let before = [parent("cron"), launch("cron", 3)];
    let after = [parent("cron"), json!({"LogType": "LogNoop", "AppendedAt": "2026-01-01T01:00:00Z"})];
    let ledger = TestLedger::new();
    add(&ledger, &before);
    assert_eq!(
        add(&ledger, &after),
        "warning: the cluster went back to an earlier state; the ledger keeps entry 3 as undone\n"
    );
    assert_eq!(ledger.query("SELECT idx, text FROM undone_event"), "3|launched periodic-3\n");

    let reversed = TestLedger::new();
    add(&reversed, &after);
    assert_eq!(
        add(&reversed, &before),
        "note: nothing was saved to the ledger: the cluster has overwritten this log from entry 3 on\n"
    );
    reversed.assert_like(&ledger, &["SELECT * FROM entry"]);
}

#[test]
fn overwritten_entries_after_a_hole_are_not_added() {
    let ledger = TestLedger::new();
    add(&ledger, &[parent("cron"), json!({"LogType": "LogNoop", "Term": 3})]);
    assert_has(
        &add(&ledger, &[at(3, launch("cron", 3)), launch("cron", 4)]),
        "nothing was saved to the ledger: the cluster has overwritten this log from entry 3 on",
    );
    assert_eq!(ledger.query("SELECT idx, term FROM entry"), "1|2\n2|2\n3|3\n");
}

#[test]
fn an_undecodable_entry_does_not_replace_the_intact_one() {
    let ledger = TestLedger::new();
    add(&ledger, &[parent("cron")]);
    assert_has(&add(&ledger, &[undecodable()]), "nothing was saved to the ledger: this log has lost entries");
    assert_eq!(ledger.query("SELECT outcome, job FROM entry JOIN job_row USING (idx)"), "applied|cron\n");
}

#[test]
fn json_that_fills_a_gap_does_not_hide_the_values_of_a_stored_specification() {
    let submit = |value: &str| at(3, register(json!({"ID": "web", "Meta": {"key": value}})));
    let ledger = TestLedger::new();
    add(&ledger, &[submit("original")]);
    add(&ledger, &[barrier(), submit("[Meta#1]")]);
    assert_eq!(ledger.answer(0, &["spec", "web"]).json()["Job"]["Meta"], json!({"key": "original"}));
}

#[test]
fn an_unknown_sender_is_no_reason_to_replace_a_replayed_act() {
    let submit = |secret: &str| {
        let mut entry = at(3, register(json!({"ID": "web"})));
        entry["Body"]["AuthToken"] = secret.into();
        entry
    };
    let ledger = TestLedger::new();
    add(&ledger, &[barrier(), submit("a0000001-0000-4000-8000-000000000000")]);
    add(&ledger, &[submit("[AuthToken#1]")]);
    assert_eq!(ledger.query("SELECT verb, sender_kind FROM event"), "registered|unknown_token\n");
}

#[test]
fn a_later_term_cannot_overwrite_the_entries_of_a_snapshot() {
    let mut log = RecordedLog::open("reports/parent-counts-skip-restore/raft.tar.xz");
    let ledger = TestLedger::new();
    ledger.add(&[log.part(|index| (18..=25).contains(&index), &[24]).path().to_str().unwrap()]);
    for entry in log.entries.iter_mut().filter(|entry| entry.index >= 23) {
        entry.term += 1;
    }
    let rival = log.part(|index| index <= 26, &[]);
    snapshot!(refusal(&["audit", "--db", &ledger.path, rival.path().to_str().unwrap()]));
    assert_eq!(ledger.query("SELECT max(idx), max(term) FROM entry"), "25|2\n");
}

#[test]
fn counts_that_were_reconstructed_under_other_rules_are_not_saved() {
    let log = RecordedLog::open("reports/parent-counts-skip-restore/raft.tar.xz");
    let ledger = TestLedger::new();
    for (rules, first) in [("--rules=1.11.3", 25), ("--rules=1.9.5", 14)] {
        ledger.add(&[rules, log.part(|index| (first..=25).contains(&index), &[24]).path().to_str().unwrap()]);
    }
    assert_eq!(ledger.query("SELECT idx, running FROM count_row WHERE parent = 'etl'"), "24|-1\n25|0\n");
}

#[test]
fn a_snapshot_from_before_a_rebuild_does_not_become_part_of_the_new_history() {
    let ledger = TestLedger::of_fixture(&fixture("servers/disasters/one-server-new.tar.xz"));
    let old = RecordedLog::open("servers/disasters/one-server-old.tar.xz");
    ledger.add(&[old.part(|index| !(4..49).contains(&index), &[49]).path().to_str().unwrap()]);
    assert_eq!(ledger.query("SELECT idx, role FROM snapshot"), "0|base\n50|restored\n");
    assert_eq!(
        ledger.query("SELECT idx, text FROM undone_event WHERE idx > 49"),
        "50|variable lost/a created\n51|variable lost/b created\n"
    );
}
