//! Checks that the cost of an entry does not grow with the age or the number of faults, and that frequent commits store
//! the same rows as a single run.

use std::collections::BTreeSet;
use std::fs;

use allocation_counter::measure;
use raftscope::auditor::{AuditRequest, AuditSource, audit};
use raftscope::entry::message_type::MessageTypes;
use raftscope::filter::Filter;
use raftscope::replay::Purpose;
use rusqlite::Connection;
use serde_json::{Value, json};

use super::TestLedger;
use super::stepping::{HeardFindings, record_in_steps};
use crate::support::archives::unpack_into;
use crate::support::commands::{fixture, run_to};
use crate::support::synth::bolt::{Db, Transaction};
use crate::support::synth::put;
use crate::support::typed_log::{self, TypedLog};
use crate::support::{cases, recordings, sampling};

pub const RULES: &str = "1.11.3";

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Story {
    /// The parent is purged during its first run, so Pending goes below zero after each run.
    Purged,
    /// Each later child also arrives with this status, so each run adds a cause.
    Arriving(&'static str),
    /// Each run has its own parent, which is purged.
    ManyParents,
    /// The parent is purged during each run, which ends one fault and begins the next.
    ManyPurges,
}

fn register(mut job: Value) -> Value {
    job["Namespace"] = json!("default");
    job["Type"] = json!("batch");
    json!({"CommandType": "JobRegisterRequestType", "Body": {"Namespace": "default", "Job": job}})
}

fn purge(job: &str) -> Value {
    json!({"CommandType": "JobDeregisterRequestType", "Body": {"Namespace": "default", "JobID": job, "Purge": true}})
}

impl Story {
    pub(super) fn entries_of_run(self, run: usize) -> Vec<Value> {
        let id = if self == Story::ManyParents { format!("etl{run}") } else { "etl".to_owned() };
        let child = format!("{id}/dispatch-{}-0000000a", 1_800_000_000 + run);
        let parent = register(json!({"ID": id, "ParameterizedJob": {"Payload": "optional"}}));
        let launch = |status| register(json!({"ID": child, "ParentID": id, "Dispatched": true, "Status": status}));
        match self {
            Story::Purged if run > 0 => vec![launch(""), purge(&child)],
            Story::Arriving(status) if run > 0 => vec![launch(status), purge(&child)],
            _ => vec![parent.clone(), launch(""), purge(&id), parent, purge(&child)],
        }
    }

    /// Writes the log beside a ledger, and returns its path.
    pub(super) fn write(self, runs: usize, ledger: &TestLedger) -> String {
        let mut entries: Vec<_> = (0..runs).flat_map(|run| self.entries_of_run(run)).collect();
        for (entry, index) in entries.iter_mut().zip(1..) {
            entry["Index"] = json!(index);
            entry["Term"] = json!(2);
            entry["LogType"] = json!("LogCommand");
        }
        let path = ledger.dir.path().join("log.json");
        fs::write(&path, json!(entries).to_string()).unwrap();
        path.display().to_string()
    }

    fn bytes_to_record(self, runs: usize) -> u64 {
        let ledger = TestLedger::new();
        let mut replay = recordings::open(self.write(runs, &ledger).as_ref(), Purpose::History).unwrap();
        let everything = Filter::default();
        let types = MessageTypes::new();
        let mut request = AuditRequest::new(&everything, &types);
        request.options.db = Some(ledger.path.as_ref());
        let cost = measure(|| drop(audit(AuditSource::Replay(&mut replay), &request, ()).unwrap()));
        assert!(ledger.query("SELECT idx FROM v_negative").lines().count() >= runs, "{self:?}");
        cost.bytes_total
    }
}

fn assert_linear(story: Story, runs: usize) {
    let [young, old] = [runs, 4 * runs].map(|runs| story.bytes_to_record(runs));
    assert!(old < 5 * young, "{story:?}: {young} and {old} bytes");
}

#[test]
fn an_old_fault_costs_no_more_for_each_entry() {
    assert_linear(Story::Purged, 30);
}

#[test]
#[ignore = "runs in CI"]
fn many_causes_parents_and_healed_faults_cost_no_more_for_each_entry() {
    for story in [Story::Arriving("running"), Story::Arriving("dead"), Story::ManyParents, Story::ManyPurges] {
        assert_linear(story, 60);
    }
}

/// A run exits with 2 if it reads the malformed finding, so its exit code shows which rows it has read.
#[test]
fn earlier_findings_are_read_only_for_the_faults_that_an_answer_describes() {
    let [older, newer] =
        ["older", "newer"].map(|copy| fixture(&format!("reports/cause-from-older-copy-not-stored/{copy}.tar.xz")));
    let ledger = TestLedger::new();
    ledger.add(&[&older]);
    let conn = Connection::open(&ledger.path).unwrap();
    let malformed = "INSERT INTO finding (kind, severity, namespace, parent, counter, idx, term, until_idx, lasts)
                     VALUES ('negative', 'malformed', 'default', 'other', 'Pending', 33, 2, 34, 0)";
    conn.execute(malformed, []).unwrap();
    let run_audit =
        |code, options: &[&str]| run_to(code, &[&["audit", "--db", &ledger.path, &newer], options].concat());
    run_audit(1, &[]);

    assert_eq!(conn.execute("UPDATE finding SET parent = 'etl' WHERE parent = 'other'", []).unwrap(), 1);
    run_audit(1, &["--json"]);
    run_audit(0, &["--quiet", "--fail-on", "new", "--allow-incomplete"]);
    // A quiet run that fails does describe its faults.
    run_audit(2, &["--quiet"]);
}

/// A reconcile would count the new child for both parents, which only the trial at the end of the audit finds out.
#[test]
fn a_fault_that_is_older_than_the_log_gets_the_repair_that_was_tried() {
    let copy = |name: &str| fixture(&format!("reports/cause-from-older-copy-not-stored/{name}.tar.xz"));
    let ledger = TestLedger::new();
    unpack_into(copy("newer"), &ledger.dir);
    let newer = ledger.dir.path().join("raft");
    let mut namesakes = [typed_log::at(125, typed_log::parent("etl")), typed_log::launch("etl", 1)];
    for entry in &mut namesakes {
        entry["AppendedAt"] = json!("2027-01-02T20:02:00Z");
        entry["Body"]["Namespace"] = json!("prod");
        entry["Body"]["Job"]["Namespace"] = json!("prod");
    }
    let mut transaction = Transaction::default();
    for entry in TypedLog::new(namesakes).entries() {
        put(&mut transaction, &entry);
    }
    Db::open(&newer.join("raft.db")).unwrap().commit(transaction).unwrap();
    let newer = newer.to_str().unwrap();

    let remedy = &run_to(1, &["audit", "--json", newer]).json()["faults"][0]["remedy"];
    assert_eq!(remedy["checked"], "does_not_repair");
    let repair = |text: &str| text.lines().find_map(|line| Some(line.split_once("Repair: ")?.1.to_owned()));
    let without_ledger = repair(&run_to(1, &["audit", newer]).stdout).unwrap();
    ledger.add(&[&copy("older")]);
    assert_eq!(repair(&ledger.add(&[newer]).stdout), Some(without_ledger));
}

#[test]
fn the_text_folds_repeated_negative_counts() {
    let ledger = TestLedger::new();
    let text = run_to(1, &["audit", "--all", &Story::Purged.write(20, &ledger)]).stdout;
    assert!(text.contains("Again: Pending went negative 19 more times, from entry 7 to entry 43.\n"), "{text}");
}

#[test]
fn a_commit_leaves_the_unchanged_rows_alone() {
    let ledger = TestLedger::new();
    let log = Story::ManyParents.write(12, &ledger);
    ledger.add(&["--rules", RULES, "--until", "1", &log]);
    let conn = Connection::open(&ledger.path).unwrap();
    conn.execute_batch("CREATE TABLE written (name)").unwrap();
    for table in ["fault", "finding"] {
        for change in ["INSERT", "UPDATE", "DELETE"] {
            let note = format!("INSERT INTO written VALUES ('{change} {table}')");
            conn.execute_batch(&format!("CREATE TRIGGER {change}_{table} AFTER {change} ON {table} BEGIN {note}; END"))
                .unwrap();
        }
    }
    drop(conn);
    record_in_steps(&log, RULES, &ledger.path, 5);
    // A finding changes once, when enough entries follow it to make it committed.
    let committed = ledger.query("SELECT count(*) FROM finding WHERE committed != 'unknown'");
    assert_eq!(ledger.query("SELECT count(*) FROM written WHERE name = 'UPDATE finding'"), committed);
    let others = ledger.query("SELECT name, count(*) FROM written WHERE name != 'UPDATE finding' GROUP BY 1");
    assert_eq!(others, "INSERT fault|12\nINSERT finding|36\n");
}

fn assert_same_in_steps(log: &str, rules: &str, step: u64) -> HeardFindings {
    let at_once = TestLedger::new();
    at_once.add(&["--rules", rules, log]);
    let in_steps = TestLedger::new();
    let heard = record_in_steps(log, rules, &in_steps.path, step);
    let faults = "SELECT idx, namespace, job, until_idx, lasts, counters, groups, causes FROM fault ORDER BY 1, 2, 3";
    let findings =
        "SELECT json_array(idx, kind, namespace, parent, job, task_group, counter, severity, value, min_value,
                                      final_value, until_idx, lasts, detail, cause_idx, children)
                      FROM finding ORDER BY 1";
    // A stored problem keeps its start, even if a job that becomes a parent again turns out to have had an older fault.
    let problems =
        "SELECT namespace, object, text FROM problem WHERE check_name = 'wrong_count' AND lasts ORDER BY 1, 2";
    println!("{log} in steps of {step}");
    in_steps.assert_like(&at_once, &[faults, findings, problems]);
    let stored = at_once.query("SELECT idx, kind, coalesce(counter, '-') FROM finding");
    assert_eq!(heard.rows, stored.lines().map(str::to_owned).collect::<BTreeSet<_>>());
    heard
}

#[test]
#[ignore = "runs in CI"]
fn a_recorder_forgets_the_repeats_of_an_open_fault_and_stores_the_same() {
    let ledger = TestLedger::new();
    let heard = assert_same_in_steps(&Story::Arriving("dead").write(400, &ledger), RULES, 71);
    assert!(heard.most_at_once < heard.rows.len() / 2, "{} of {}", heard.most_at_once, heard.rows.len());
}

#[test]
#[ignore = "runs in CI"]
fn a_long_list_of_guilty_entries_stays_whole_and_out_of_the_row() {
    let ledger = TestLedger::new();
    let log = Story::Arriving("running").write(1200, &ledger);
    record_in_steps(&log, RULES, &ledger.path, 150);
    let listed = "SELECT json_array_length(causes, '$[1].entries'), causes ->> '$[1].times' FROM fault";
    assert_eq!(ledger.query(listed), "1000|1199\n");
    let [stored, replayed] =
        [&ledger.path, &log].map(|path| run_to(1, &["audit", "--jq", ".faults[].causes[].entries", path]));
    assert_eq!(stored.stdout, replayed.stdout);
}

#[test]
#[ignore = "slow"]
fn a_recorder_stores_the_same_faults_however_often_it_commits() {
    for (log, rules) in [("horizontal_hey", "1.0.4"), ("oracles/real-2.0.5/s1", "2.0.5")] {
        assert_same_in_steps(&fixture(log), rules, 7);
    }
    let histories = cases::random();
    let logs: BTreeSet<_> = recordings::logs(histories.path()).into_iter().collect();
    assert!(!logs.is_empty());
    for (log, step) in sampling::every_nth(10, logs).zip([1, 3, 20].into_iter().cycle()) {
        assert_same_in_steps(log.to_str().unwrap(), RULES, step);
    }
}
