//! `audit --follow` beside a log that grows: each finding once, as it comes, and the summary at Ctrl-C.

use crate::follow::program::Following;
use crate::follow::server;
use crate::support::commands::{fixture, run_to};
use crate::support::synth::bolt::{Db, Layout, Transaction};
use crate::support::synth::history::{Entry, History, LogType, Plot};
use crate::support::synth::server::Backend;
use crate::support::synth::{put, write_bolt, write_entries};
use crate::support::typed_log::{EMPTY_STATE, RULES, TypedLog, barrier, launch_as_running, parent};
use serde_json::{Value, json};

#[test]
fn each_group_that_one_entry_breaks_is_printed() {
    let log = fixture("reports/follow-drops-second-group/log.json");
    let findings = Following::with(&["audit", "--follow"], log.as_ref()).end();
    assert_eq!(findings.iter().filter_map(|finding| finding["group"].as_str()).collect::<Vec<_>>(), ["g", "h"]);
}

#[test]
fn the_text_has_a_group_that_breaks_while_its_job_has_a_fault() {
    let recorded = std::fs::read(fixture("reports/follow-drops-second-group/log.json")).unwrap();
    let mut entries: Vec<Value> = serde_json::from_slice(&recorded).unwrap();
    let mut later = entries[12].clone();
    later["Index"] = 14.into();
    entries[12]["Body"]["Allocs"].as_array_mut().unwrap().pop();
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("log.json");
    let write = |entries: &[Value]| {
        std::fs::write(dir.path().join("draft"), serde_json::to_vec(entries).unwrap()).unwrap();
        std::fs::rename(dir.path().join("draft"), &path).unwrap();
    };
    write(&entries);
    let following = Following::in_format("table", &["watch", "--interval", "10ms"], &path);
    following.prints("group g");
    entries.push(later);
    write(&entries);
    following.prints("group h, Running is 1, should be 0");
}

#[test]
fn a_tail_that_a_new_leader_replaced_by_one_as_long_is_looked_at() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("raft.db");
    let fault = Some("register_with_status@400".parse().unwrap());
    let mut history = History::new(Plot { seed: 1, fault, ..Plot::default() });
    let mut entries: Vec<Entry> = history.by_ref().take(500).collect();
    let planted = history.planted().unwrap().index;
    let at = entries.iter().position(|entry| entry.index == planted).unwrap();
    entries.truncate(at + 1);
    let term = entries[at].term;
    let mut before = entries.clone();
    before[at].kind = LogType::Noop;
    before[at].data = Vec::new();
    write_entries(&path, Layout::default(), &before, term).unwrap();
    let following = Following::with(&["audit", "--follow"], &path);
    let mut transaction = Transaction::default();
    entries[at].term += 1;
    put(&mut transaction, &entries[at]);
    Db::open(&path).unwrap().commit(transaction).unwrap();
    let finding = following.next();
    assert_eq!((finding["index"].as_u64(), finding["term"].as_u64()), (Some(planted), Some(term + 1)), "{finding}");
    assert!(following.end().iter().all(|finding| finding["term"] == term + 1));
}

#[test]
#[ignore = "runs in CI"]
fn a_finding_is_told_once_when_its_entry_comes_and_ctrl_c_ends_with_the_summary() {
    prints_each_new_finding_once(&["audit", "--follow"]);
}

#[test]
#[ignore = "runs in CI"]
fn watch_follows_a_growing_log() {
    prints_each_new_finding_once(&["watch", "--interval", "50ms"]);
}

fn prints_each_new_finding_once(command: &[&str]) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("raft.db");
    let fault = Some("register_with_status@400".parse().unwrap());
    let mut history = History::new(Plot { seed: 1, fault, ..Plot::default() });
    write_bolt(&path, Layout::default(), &mut history, 350).unwrap();

    let following = Following::with(command, &path);
    let append = |entries: &[Entry]| {
        let mut transaction = Transaction::default();
        for entry in entries {
            put(&mut transaction, entry);
        }
        Db::open(&path).unwrap().commit(transaction).unwrap();
    };
    append(&history.by_ref().take(200).collect::<Vec<_>>());
    let mut findings: Vec<Value> = vec![following.next()];

    // The last entry cannot be decoded, so its finding shows that the follower has read the whole log.
    let mut entries: Vec<_> = history.by_ref().take(200).collect();
    let last = entries.last_mut().unwrap();
    last.kind = LogType::Command;
    last.data = Vec::new();
    let last_index = last.index;
    append(&entries);
    while !findings.iter().any(|finding| finding["index"] == last_index) {
        findings.push(following.next());
    }
    findings.extend(following.end());
    let planted = history.planted().unwrap().index;
    assert!(planted > 350 && findings.iter().any(|f| f["index"] == planted), "{planted}: {findings:#?}");
    let mut places: Vec<String> = findings
        .iter()
        .map(|f| ["kind", "parent", "job", "counter", "index"].map(|k| f[k].to_string()).join(" "))
        .collect();
    let all = places.len();
    places.sort();
    places.dedup();
    assert_eq!(places.len(), all, "{findings:#?}");
}

#[test]
fn a_log_that_is_exchanged_for_another_one_is_told() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("raft.db");
    let new = dir.path().join("new");
    let grown = |entries| write_bolt(&new, Layout::default(), &mut History::new(Plot::default()), entries).unwrap();
    std::fs::copy(fixture("oracles/real-1.0.4/s2/raft.db"), &path).unwrap();
    let following = Following::with(&["audit", "--follow"], &path);
    grown(300);
    std::fs::rename(&new, &path).unwrap();
    following.waits_for("this is the log of another cluster now");
    grown(200);
    std::fs::rename(&new, &path).unwrap();
    following.waits_for("the log was replaced: it ended with entry 300 ");
    following.end();
}

#[test]
fn an_altered_log_is_audited_again_after_it_was_unreadable() {
    let entries = [parent("cron"), launch_as_running("cron", 2), launch_as_running("cron", 3)];
    let log = TypedLog::new(entries[..2].to_vec());
    let following = Following::with(&["watch", "--interval=10ms", "--skip=2", RULES], log.path.as_ref());
    std::fs::remove_file(&log.path).unwrap();
    following.waits_for("it is tried again");
    std::fs::rename(&TypedLog::new(entries).path, &log.path).unwrap();
    assert_eq!(following.take(2).iter().map(|finding| &finding["index"]).collect::<Vec<_>>(), [3, 3]);
    assert!(following.end().is_empty());
}

#[test]
fn a_follower_that_must_replay_each_time_refuses_a_ledger_and_standard_input() {
    let log = TypedLog::new([parent("cron")]);
    let ledger = format!("{}.db", log.path);
    for (options, error) in [
        (&["--db", &ledger, "--until=1"][..], "--follow --db records one server's log"),
        (&["-"], "--follow cannot watch standard input"),
    ] {
        let following = Following::start(&[&["audit", "--follow", &log.path], options].concat());
        following.waits_for(error);
        assert_eq!(following.finish_with(&[2]), "");
    }
}

#[test]
fn the_text_says_which_faults_the_baseline_has() {
    let log = TypedLog::new([parent("old"), launch_as_running("old", 2), parent("new"), launch_as_running("new", 4)]);
    let baseline = format!("{}.baseline", log.path);
    run_to(0, &["audit", "--exit-zero", RULES, "--until=2", "--write-baseline", &baseline, &log.path]);
    let following = Following::in_format("table", &["watch", RULES, "--baseline", &baseline], log.path.as_ref());
    following.prints("In the baseline: old");
    following.prints("New since the baseline: Running of new");
}

#[test]
fn the_first_entry_after_an_installed_snapshot_is_not_taken_for_the_election() {
    let after_gap = json!({"LogType": "LogBarrier", "Index": 10, "Term": 3});
    let entries =
        TypedLog::new([barrier(), barrier(), after_gap, parent("cron"), launch_as_running("cron", 1)]).entries();
    let (folder, mut server) = server(Backend::Bolt);
    server.append(&entries[..2]);
    let following = Following::with(&["watch", "--interval=10ms", RULES], folder.path());
    server.snapshot(9, 3, EMPTY_STATE);
    server.append(&entries[2..]);
    let drift = std::iter::repeat_with(|| following.next()).find(|finding| finding["kind"] == "drift").unwrap();
    assert_eq!((&drift["index"], &drift["leader_change"]), (&json!(12), &Value::Null));
}
