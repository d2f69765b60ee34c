//! No entry of a log in JSON is dropped without a word, and a message names the key and the line of a mistake.

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::commands::{Output, fixture, run_to};
use crate::support::shown::{answer_in, joined, messages_of};
use crate::support::transcript::snapshot;

pub(super) fn registration(index: u64, job: Value) -> Value {
    let namespace = job["Namespace"].as_str().unwrap_or("default").to_owned();
    json!({"Index": index, "CommandType": "JobRegisterRequestType", "Body": {"Namespace": namespace, "Job": job}})
}

pub(super) fn parent(index: u64) -> Value {
    registration(index, json!({"ID": "cron", "Type": "batch", "Periodic": {"Enabled": true}}))
}

pub(super) fn child(index: u64, status: &str) -> Value {
    let id = format!("cron/periodic-{index}");
    registration(index, json!({"ID": id, "ParentID": "cron", "Type": "batch", "Status": status}))
}

fn write_text(folder: &TempDir, text: &str) -> String {
    let path = folder.path().join("log.ndjson");
    std::fs::write(&path, text).unwrap();
    path.to_str().unwrap().to_owned()
}

pub(super) fn write_log(folder: &TempDir, entries: &[Value]) -> String {
    write_text(folder, &entries.iter().map(|entry| format!("{entry}\n")).collect::<String>())
}

fn audit(code: i32, entries: &[Value]) -> Output {
    let folder = TempDir::new().unwrap();
    write_log(&folder, entries);
    answer_in(&folder, code, "audit --all --rules 1.0.4 log.ndjson")
}

#[track_caller]
fn assert_says(ran: &Output, words: &str) {
    let text = ran.stdout.split_whitespace().chain(ran.stderr.split_whitespace()).collect::<Vec<_>>().join(" ");
    assert!(text.contains(words), "{words:?} is not in\n{}{}", ran.stdout, ran.stderr);
}

#[test]
fn index_0_is_refused_aloud() {
    assert_says(&audit(3, &[parent(0), child(1, "")]), "line 1: Index is 0");
}

#[test]
fn an_entry_with_mistyped_keys_is_not_dropped_without_a_word() {
    let mut noop = child(2, "running");
    noop["LogType"] = "LogNoop".into();
    for (entry, words) in [
        (noop, "line 2: the entry has a CommandType, so its LogType must be LogCommand"),
        (json!({"index": 2, "commandType": "JobRegisterRequestType"}), "line 2: the entry has no Index"),
        (json!({"Index": 2, "LogType": "LogCommand", "Commandtype": "x"}), "line 2: the entry is a LogCommand, but"),
    ] {
        assert_says(&audit(3, &[parent(1), entry]), words);
    }
    assert_says(&audit(3, &[parent(0), child(0, ""), child(1, "")]), "line 2: Index is 0");

    let folder = TempDir::new().unwrap();
    let quiet = run_to(0, &["audit", "--quiet", "--rules", "1.0.4", &write_log(&folder, &[child(1, "")])]);
    assert_says(&quiet, "that parent never appears");
}

#[test]
fn a_ledger_refuses_an_index_that_sqlite_cannot_hold() {
    let folder = TempDir::new().unwrap();
    let log = write_log(&folder, &[parent(1), child(1 << 63, "")]);
    let ledger = folder.path().join("ledger.db");
    assert_says(
        &run_to(2, &["audit", "--ignore-gaps", "--db", ledger.to_str().unwrap(), &log]),
        "too large for SQLite",
    );
}

#[test]
fn a_refused_entry_is_in_the_verdict_and_marked_in_the_table() {
    let folder = TempDir::new().unwrap();
    let log = write_log(&folder, &[parent(1), child(2, "Running")]);
    assert_says(&run_to(0, &["audit", "--rules", "1.0.4", &log]), "Every checked count is right.");
    assert_says(&run_to(0, &["audit", "--rules", "1.0.4", &log]), "Entry 2 was refused");
    assert_says(&run_to(0, &["state", "--rules", "1.0.4", &log]), "entry 2 was refused");
    assert_says(&run_to(0, &["logs", "--filter", "parent=cron", &log]), "\"Running\" (refused)");
}

#[test]
fn a_parent_that_never_appears_is_in_the_verdict() {
    assert_says(&audit(0, &[child(1, "running")]), "a child of cron, but that parent never appears");
}

#[test]
fn copies_are_one_entry_and_other_content_names_its_index() {
    let folder = TempDir::new().unwrap();
    let mut reordered = parent(1);
    reordered.sort_all_objects();
    write_text(&folder, &format!("{}\n{reordered:#}\n", parent(1)));
    let copies = answer_in(&folder, 0, "audit --rules 1.0.4 log.ndjson");
    snapshot!(joined([copies, audit(3, &[parent(1), child(2, ""), child(3, ""), child(2, "running")])]));
}

#[test]
fn a_mistake_names_its_key_and_its_line() {
    let with = |key: &str, value: Value| {
        let mut entry = child(2, "");
        entry[key] = value;
        entry
    };
    let groups = json!({"Job": {"TaskGroups": [{"Count": 1}, {"Count": "2"}]}});
    let entries = [
        with("Body", Value::Null),
        with("Body", json!({"Job": {"Periodic": true}})),
        with("Body", groups),
        with("CommandType", "Register".into()),
        with("Term", "2".into()),
    ];
    snapshot!(joined(entries.map(|entry| audit(3, &[parent(1), entry]))));
}

#[test]
fn an_entry_without_an_index_is_missed_although_no_index_is() {
    let unnumbered = json!({"CommandType": "JobRegisterRequestType", "Body": {}});
    assert_says(&audit(3, &[parent(1), unnumbered, child(2, "")]), "line 2: the entry has no Index");
}

#[test]
fn a_request_without_a_namespace_names_that_key() {
    let mut entry = child(2, "");
    entry["Body"]["Namespace"].take();
    assert_says(&audit(0, &[parent(1), entry]), "the key Body.Namespace is missing");
}

#[test]
fn a_typed_log_gets_no_needless_advice() {
    let folder = TempDir::new().unwrap();
    write_log(&folder, &[parent(1), child(2, "running")]);
    snapshot!(joined([
        answer_in(&folder, 1, "audit log.ndjson").to_string(),
        messages_of(answer_in(&folder, 1, "audit -v log.ndjson"))
    ]));
}

#[test]
fn an_array_without_its_end_is_incomplete() {
    let folder = TempDir::new().unwrap();
    for end in [",\n", "", "\r\n[truncated]"] {
        let log = write_text(&folder, &format!("[\n{},\n{}{end}", parent(1), child(2, "")));
        assert_says(&run_to(3, &["audit", "--rules", "1.0.4", &log]), "before its array is closed");
        run_to(3, &["audit", "--rules", "1.0.4", "--ignore-gaps", &log]);
        assert_says(&run_to(0, &["audit", "--rules", "1.0.4", "-q", "--allow-incomplete", &log]), "incomplete");
    }
}

#[test]
fn a_key_in_the_wrong_case_gets_a_warning() {
    let folder = TempDir::new().unwrap();
    let job =
        json!({"ID": "web", "status": "running", "priority": 5, "Meta": {"id": "x"}, "Periodic": {"enabled": true}});
    let body = json!({"Namespace": "default", "JobID": "web", "purge": true});
    let stop = json!({"Index": 2, "CommandType": "JobDeregisterRequestType", "Body": body});
    let log = write_log(&folder, &[registration(1, job), stop]);
    for line in [&["audit", "--quiet"][..], &["audit", "--json"], &["state"]] {
        let ran = run_to(0, &[line, &["--rules", "1.0.4", &log]].concat());
        for (index, key) in [(1, "Status"), (1, "Priority"), (1, "Enabled"), (2, "Purge")] {
            let written = key.to_lowercase();
            let warning = format!("entry {index}: the key {written:?} is ignored, because keys are case-sensitive");
            assert_says(&ran, &format!("{warning}; write {key:?}"));
        }
        assert_eq!(ran.stderr.matches("case-sensitive").count(), 4, "{}", ran.stderr);
    }
}

#[test]
fn a_key_that_the_replay_does_not_read_gets_that_warning_too() {
    let folder = TempDir::new().unwrap();
    let task = json!({"Name": "server", "driver": "exec", "Config": {"name": "x"}, "Resources": {"cpu": 100}});
    let job = json!({"ID": "web", "TaskGroups": [{"Name": "web", "Tasks": [task]}]});
    let ran = run_to(0, &["state", "--rules", "1.0.4", &write_log(&folder, &[registration(1, job)])]);
    assert_says(&ran, r#"write "Driver""#);
    assert_says(&ran, r#"write "CPU""#);
    assert_eq!(ran.stderr.matches("case-sensitive").count(), 2, "{}", ran.stderr);
}

#[test]
fn two_files_have_the_limits_of_both() {
    let older = TempDir::new().unwrap();
    let newer = TempDir::new().unwrap();
    let later = write_log(&newer, &[child(2, "Running"), child(3, ""), child(4, "")]);
    let mut earlier = vec![parent(1), child(2, "Running")];
    let audit =
        |code, earlier: &[Value]| run_to(code, &["audit", "--rules=1.0.4", &write_log(&older, earlier), &later]);
    let ran = audit(0, &earlier);
    assert_says(&ran, "Entry 2 was refused");
    assert!(!ran.stderr.contains("lacks entries"), "{}", ran.stderr);

    earlier.push(child(1, "running"));
    assert_says(&audit(3, &earlier), "index 1 already belongs to another entry");
}

#[test]
fn a_single_entry_is_no_range() {
    let ran = audit(3, &[parent(1), child(3, "")]);
    assert_says(&ran, "for entry 3, only the counts");
}

#[test]
fn snapshots_beside_the_log_are_suggested() {
    let folder = TempDir::new().unwrap();
    std::fs::create_dir(folder.path().join("snapshots")).unwrap();
    assert_says(&run_to(3, &["audit", &write_log(&folder, &[parent(5)])]), "to use the snapshots beside the log");
}

#[cfg(unix)]
#[test]
fn an_ignored_pipe_gets_a_note() {
    use std::process::{Command, Stdio};

    let notes = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
        let ran = command.args(arguments).current_dir(fixture("hand-written")).stdin(Stdio::piped()).output().unwrap();
        String::from_utf8(ran.stderr).unwrap()
    };
    assert!(notes(&["audit"]).contains("give `-` as PATH"));
    assert!(!notes(&["audit", "."]).contains("give `-` as PATH"));
}
