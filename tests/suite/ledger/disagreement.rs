//! Two copies that give one entry different effects are reported, while a log and its own JSON agree.

use std::fs;

use rusqlite::Connection;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::ledger::queries::query;
use crate::support::commands::{Output, check_schema, fixture, run_to};
use crate::support::parts::RecordedLog;
use crate::support::shown::{answer_in, joined, refusal};
use crate::support::transcript::snapshot;
use crate::support::typed_log::{purge, register};

const CLUSTER: &str = "0ebc9057-9fba-aa82-a700-b98c7dacddfd";
const CHILD: &str = "etl/dispatch-1800000000-0000000a";

/// The purge of the parent in [`story`].
const PURGE: usize = 4;

struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        Folder(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    fn write(&self, name: &str, entries: &[Value]) -> String {
        fs::write(self.path(name), json!(entries).to_string()).unwrap();
        self.path(name)
    }

    /// Adds a copy to the ledger, and returns the warnings of a quiet run.
    fn add(&self, args: &[&str]) -> String {
        run_to(0, &[&["audit", "--quiet", "--exit-zero", "--db", &self.path("ledger.db")], args].concat()).stderr
    }

    /// Audits the ledger alone.
    fn audit(&self, code: i32, options: &str) -> Output {
        answer_in(&self.0, code, &format!("audit {options} ledger.db"))
    }

    fn query(&self, sql: &str) -> String {
        query(self.path("ledger.db"), sql)
    }

    fn disputed(&self) -> Value {
        let answer = run_to(0, &["audit", "--exit-zero", "--json", &self.path("ledger.db")]).json();
        check_schema("audit", &answer);
        answer["disputed_entries"].clone()
    }
}

/// A parent is purged while it has a child, which leaves Pending at -1. The entries are an hour apart.
fn story() -> Vec<Value> {
    let parent = register(json!({"ID": "etl", "ParameterizedJob": {"Payload": "optional"}}));
    let mut entries = vec![
        parent.clone(),
        json!({"CommandType": "ClusterMetadataRequestType", "Body": {"ClusterID": CLUSTER}}),
        register(json!({"ID": CHILD, "ParentID": "etl", "Dispatched": true})),
        purge("etl"),
        parent,
        purge(CHILD),
    ];
    for (entry, index) in entries.iter_mut().zip(1..) {
        entry["Index"] = json!(index);
        entry["Term"] = json!(2);
        entry["AppendedAt"] = json!(format!("2025-01-01T0{index}:00:00Z"));
    }
    entries
}

fn story_without_purge() -> Vec<Value> {
    let mut entries = story();
    entries[PURGE - 1]["Body"]["Purge"] = json!(false);
    entries
}

fn without_times(mut entries: Vec<Value>) -> Vec<Value> {
    for entry in &mut entries {
        entry.as_object_mut().unwrap().remove("AppendedAt");
    }
    entries
}

#[test]
fn a_changed_entry_wins_and_is_named_now_and_later() {
    let folder = Folder::new();
    let ledger = folder.path("ledger.db");
    folder.add(&[&folder.write("intact.json", &story())]);
    run_to(1, &["audit", &ledger]);
    let changed = folder.write("changed.json", &without_times(story_without_purge()));
    snapshot!("warnings_about_a_changed_entry", folder.add(&[&changed]));
    snapshot!("audits_of_a_disputed_ledger", joined([folder.audit(0, ""), folder.audit(0, "--until 3")]));
    assert_eq!(folder.disputed(), json!([PURGE]));
    assert_eq!(
        folder.query("SELECT idx FROM entry WHERE appended_at IS NULL UNION SELECT idx FROM event WHERE time IS NULL"),
        ""
    );
    assert_eq!(folder.add(&[&changed]), "");
    let intact = run_to(0, &["timeline", "--quiet", "--db", &ledger, &folder.path("intact.json")]);
    snapshot!("warnings_about_the_intact_copy", intact.stderr);
    run_to(1, &["audit", &ledger]);
}

#[test]
fn other_bytes_are_named_at_the_entry_where_their_effect_shows() {
    let folder = Folder::new();
    let mut entries = story();
    entries[2]["Body"]["Job"]["Priority"] = json!(70);
    folder.add(&[&folder.write("first.json", &story())]);
    assert_eq!(folder.add(&[&folder.write("harmless.json", &entries)]), "");
    assert_eq!(folder.disputed(), Value::Null);
    entries[5]["Body"]["JobID"] = json!("nobody");
    snapshot!(folder.add(&[&folder.write("harmful.json", &entries)]));
}

#[test]
fn the_same_bytes_after_another_snapshot_are_named_too() {
    let log = RecordedLog::open("compacted/parts/busy.tar.xz");
    let folder = Folder::new();
    let earlier = log.part(|index| (900..=1050).contains(&index), &[915]);
    folder.add(&[earlier.path().to_str().unwrap()]);
    // A damaged entry before the next snapshot would have left such rows.
    let change = "UPDATE job_row SET dead = dead + 7 WHERE job = 'twice' AND idx > 1000";
    Connection::open(folder.path("ledger.db")).unwrap().execute(change, []).unwrap();
    let later = log.part(|index| (1033..=1050).contains(&index), &[1033]);
    snapshot!(folder.add(&[later.path().to_str().unwrap()]));
}

#[test]
fn a_refuted_cause_does_not_explain_the_rest_of_its_fault() {
    let folder = Folder::new();
    folder.add(&[&folder.write("long.json", &story())]);
    folder.add(&[&folder.write("short.json", &story_without_purge()[..=PURGE])]);
    let rules = "[.faults[] | .causes[].rule, .findings[].cause.rule] | unique";
    assert_eq!(run_to(1, &["audit", "--jq", rules, &folder.path("ledger.db")]).json(), json!(["base"]));
}

#[test]
fn a_changed_entry_before_the_cluster_id_is_named_too() {
    let folder = Folder::new();
    let mut entries = story();
    entries[0]["Body"]["Job"]["ID"] = json!("etm");
    folder.add(&[&folder.write("first.json", &story())]);
    snapshot!(folder.add(&[&folder.write("second.json", &entries)]));
}

#[test]
fn a_dispute_ends_with_its_entry() {
    let mut overwritten = story();
    for entry in &mut overwritten[PURGE - 1..] {
        entry["Term"] = json!(3);
    }
    for (entries, options) in [(overwritten, &[][..]), (story_without_purge(), &["--retention", "90min"])] {
        let folder = Folder::new();
        folder.add(&[&folder.write("intact.json", &story())]);
        folder.add(&[&folder.write("changed.json", &story_without_purge())]);
        let last = folder.write("last.json", &entries);
        assert!(!folder.add(&[options, &[&last]].concat()).contains("disagree"));
        assert_eq!(folder.disputed(), Value::Null, "{options:?}");
    }
}

#[test]
fn another_cluster_is_refused_with_or_without_an_id() {
    let mut other_id = story();
    other_id[1]["Body"]["ClusterID"] = json!(CLUSTER.replace('0', "1"));
    let without_id = |mut entries: Vec<Value>| {
        entries[1] = json!({"LogType": "LogBarrier", "Index": 2, "Term": 2});
        entries
    };
    let mut refusals = Vec::new();
    for (ours, theirs) in [(story(), other_id), (without_id(story()), without_id(story_without_purge()))] {
        let folder = Folder::new();
        folder.add(&[&folder.write("ours.json", &ours)]);
        let before = fs::read(folder.path("ledger.db")).unwrap();
        let theirs = folder.write("theirs.json", &theirs);
        refusals.push(refusal(&["audit", "--rules", "2.0.5", "--db", &folder.path("ledger.db"), &theirs]));
        assert!(fs::read(folder.path("ledger.db")).unwrap() == before);
    }
    snapshot!(joined(refusals));
}

#[test]
fn a_sender_that_a_later_copy_hides_is_kept() {
    let token = json!({"AccessorID": CLUSTER, "SecretID": CLUSTER.replace('0', "2"), "Name": "ci", "Type": "client"});
    let sent_with = |mut entries: Vec<Value>, secret: &Value| {
        entries[0] =
            json!({"Index": 1, "Term": 2, "CommandType": "ACLTokenUpsertRequestType", "Body": {"Tokens": [token]}});
        entries[4]["Body"]["AuthToken"] = secret.clone();
        entries
    };
    let folder = Folder::new();
    folder.add(&[&folder.write("shown.json", &sent_with(story(), &token["SecretID"]))]);
    let mut hidden = sent_with(story(), &json!("[AuthToken#1]"));
    hidden[2]["Body"]["Job"]["ID"] = json!("other");
    snapshot!(folder.add(&[&folder.write("hidden.json", &hidden)]));
    assert_eq!(folder.query("SELECT done_by FROM event WHERE idx = 5").trim(), "ci");
}

#[test]
fn json_that_suggests_another_version_than_its_log_is_no_disagreement() {
    let log = fixture("oracles/compacted_old_rules");
    let folder = Folder::new();
    folder.add(&[&log]);
    let faults = folder.query("SELECT job, idx FROM fault");
    let printed = folder.write("log.json", run_to(0, &["logs", "--json", &log]).json().as_array().unwrap());
    assert!(!folder.add(&[&printed]).contains("disagrees with the ledger"));
    assert!(!faults.is_empty() && folder.query("SELECT job, idx FROM fault") == faults);
}

/// Adds a log and its JSON in both orders, with and without the times that `nomad operator raft logs` leaves out.
fn assert_agrees_with_its_json(log: &str) {
    let expected = Folder::new();
    expected.add(&["--keep-specs", log]);
    let printed = run_to(0, &["logs", "--json", log]).json().as_array().unwrap().clone();
    let undated = expected.write("undated.json", &without_times(printed.clone()));
    let dated = expected.write("dated.json", &printed);
    for copies in [[log, &undated], [&undated, log], [log, &dated], [&dated, log]] {
        let folder = Folder::new();
        for copy in copies {
            assert!(!folder.add(&["--keep-specs", copy]).contains("disagree"), "{copies:?}");
        }
        for sql in [
            "SELECT * FROM entry WHERE idx > 1",
            "SELECT idx, time, done_by, text, facts FROM event ORDER BY idx, text",
            "SELECT * FROM v_timeline ORDER BY idx, namespace, job",
            "SELECT * FROM spec",
        ] {
            assert_eq!(folder.query(sql), expected.query(sql), "{copies:?}: {sql}");
        }
    }
}

#[test]
fn a_log_and_its_json_agree_and_the_ledger_keeps_the_details_of_the_log() {
    assert_agrees_with_its_json(&fixture("oracles/waiting_child_stopped"));
}

#[test]
#[ignore = "slow"]
fn a_real_log_and_its_json_agree() {
    assert_agrees_with_its_json(&fixture("oracles/real-2.0.5/s1"));
}

#[test]
#[ignore = "slow"]
fn a_compacted_log_names_the_senders_that_its_json_has_hidden() {
    let recorded = RecordedLog::open("servers/production/run-3.tar.xz");
    let log = recorded.path.to_str().unwrap();
    let expected = Folder::new();
    let folder = Folder::new();
    expected.add(&[log]);
    let printed = folder.write("log.json", run_to(0, &["logs", "--json", log]).json().as_array().unwrap());
    folder.add(&[&printed, "--backup", &format!("{log}/snapshots")]);
    assert!(!folder.add(&[log]).contains("disagrees with the ledger"));
    let senders = "SELECT idx, done_by, accessor FROM event ORDER BY idx, done_by";
    assert_eq!(folder.query(senders), expected.query(senders));
}
