//! Unusual requests have the outcome that a real server gave them, or a stated doubt.

use serde_json::{Value, json};

use crate::follow::recordings::Playback;
use crate::support::commands::{fixture, run, run_to};
use crate::support::shown::answer_in;
use crate::support::story::wire::Request;
use crate::support::transcript::snapshot;

/// A message type of Nomad Enterprise, with an empty map as its body.
const ENTERPRISE_ENTRY: [u8; 2] = [68, 0x80];

fn log(case: &str) -> String {
    fixture(&format!("replay/outcomes/{case}/raft.tar.xz"))
}

fn why(index: u64, path: &str) -> Value {
    run(&["why", &index.to_string(), "--json", path]).json()
}

/// Returns a log with its backup as the server's snapshot.
fn with_snapshot(case: &str) -> Playback {
    let [log, backup] = ["raft.tar.xz", "backup.snap"].map(|name| format!("replay/outcomes/{case}/{name}"));
    Playback::of(&[&log, &backup])
}

/// Adds a made-up entry at the end, and returns its index.
fn append(log: &mut Playback, data: Vec<u8>) -> u64 {
    let mut entry = log.entries[&log.last_index()].clone();
    entry.index += 1;
    entry.data = data;
    log.entries.insert(entry.index, entry);
    log.last_index()
}

#[test]
#[ignore = "runs in CI"]
fn an_entry_has_the_outcome_of_the_servers_reply() {
    for (case, index, outcome) in [
        ("host-volume-label", 19, "refused"),
        ("policy-for-namespace", 9, "refused"),
        ("policy-for-namespace", 10, "refused"),
        ("purge-with-volume-in-use", 17, "no_effect"),
        ("purge-with-volume-in-use", 20, "applied"),
        ("root-key-deleted-twice", 12, "no_effect"),
        ("sticky-static-volume", 67, "refused"),
        ("two-default-auth-methods", 22, "refused"),
        ("uuids-in-capitals", 22, "applied"),
        ("volume-detach", 23, "refused"),
    ] {
        let why = why(index, &log(case));
        assert_eq!((&why["outcome"], &why["doubt"]), (&json!(outcome), &Value::Null), "{case} {index}");
    }
}

#[test]
fn newer_versions_accept_what_older_ones_refuse() {
    for (case, index, older, newer) in
        [("host-volume-label", "19", "2.0.3", "2.0.4"), ("policy-for-namespace", "9", "1.10.1", "1.10.2")]
    {
        let outcome = |rules| run(&["why", index, "--json", "--rules", rules, &log(case)]).json()["outcome"].take();
        assert_eq!([outcome(older), outcome(newer)], ["refused", "applied"], "{case}");
    }
}

#[test]
fn since_1_9_a_missing_root_key_can_be_deleted() {
    let told = run_to(0, &["why", "12", "--json", "--rules", "1.9.7", &log("root-key-deleted-twice")]).json();
    assert_eq!(told["outcome"], "no_effect");
}

#[test]
fn the_replay_reaches_the_backup_without_a_doubt() {
    for case in ["eval-filter-forms", "eval-filter-slash", "purge-with-volume-in-use", "uuids-in-capitals"] {
        let backup = fixture(&format!("replay/outcomes/{case}/backup.snap"));
        let audit = run_to(0, &["audit", "--backup", &backup, &log(case)]);
        assert!(!audit.stderr.contains("warning"), "{case}: {}", audit.stderr);
    }
}

#[test]
fn an_empty_meta_keeps_the_message_of_a_drain() {
    let state = run_to(0, &["state", "--json", &log("drain-empty-meta")]).json();
    assert!(state["Nodes"][0]["LastDrain"]["Meta"]["message"].is_string());
}

#[test]
fn an_update_in_place_leaves_a_sticky_claim_alone() {
    let table = "TaskGroupHostVolumeClaims";
    let state = run_to(0, &["state", "--json", "--tables", table, &log("sticky-update-in-place")]).json();
    assert_eq!(state[table][0]["AllocID"], "70400d63-e8b8-772d-b170-7df357e147bf");
    assert_eq!(state[table][0]["ModifyIndex"], 14);
}

fn sticky_claims(case: &str, rules: &str) -> Value {
    let table = "TaskGroupHostVolumeClaims";
    run_to(0, &["state", "--json", "--tables", table, "--rules", rules, &log(case)]).json()[table].take()
}

#[test]
fn before_1_11_3_a_replacement_leaves_a_sticky_claim_alone() {
    for (rules, holder) in [("1.11.2", "5fcbadc6"), ("1.11.3", "3308a2cf")] {
        let claims = sticky_claims("sticky-replacement", rules);
        assert!(claims[0]["AllocID"].as_str().unwrap().starts_with(holder), "{rules}");
        let listed =
            run_to(0, &["state", "--claims", "--until", "25", "--rules", rules, &log("sticky-replacement")]).stdout;
        assert!(listed.contains(holder) && listed.contains("3308a2cf"), "{listed}");
    }
}

#[test]
fn before_1_11_3_an_allocation_claims_the_sticky_volumes_of_other_groups() {
    let claims = sticky_claims("sticky-other-groups", "1.11.2");
    assert_eq!([&claims[0]["TaskGroupName"], &claims[1]["TaskGroupName"]], ["cache", "db"]);
    assert_eq!(claims[0]["AllocID"], "0bcf6d2e-f5af-96b1-de13-31f059db51d4");
    assert_eq!(sticky_claims("sticky-other-groups", "1.11.3")[0], Value::Null);
}

#[test]
fn before_1_11_a_csi_claim_is_released_once_its_allocation_is_told_to_stop() {
    for (rules, state) in [("1.9.7", "unpublishing"), ("1.11.2", "taken")] {
        let line = ["state", "--claims", "--json", "--last-index", "22", "--rules", rules, &log("csi-told-to-stop")];
        let claims = run_to(0, &line).json();
        assert_eq!([&claims[0]["JobID"], &claims[0]["State"]], ["a", state]);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_doubt_is_stated_and_changes_no_exit_code() {
    for (case, index, words) in
        [("tag-of-old-version", 17, "job_tracked_versions"), ("deleted-sticky-claim", 18, "claim")]
    {
        let path = log(case);
        assert!(why(index, &path)["doubt"].as_str().unwrap().contains(words));
        for command in ["state", "audit", "history"] {
            let stderr = run_to(0, &[command, &path]).stderr;
            assert!(stderr.contains(&format!("warning: entry {index}: ")), "{command} {case}: {stderr}");
        }
        let earlier = run_to(0, &["state", "--until", &(index - 1).to_string(), &path]);
        assert!(!earlier.stderr.contains("warning"), "{}", earlier.stderr);
    }
    let history = run_to(0, &["history", &log("tag-of-old-version")]).stdout;
    assert!(history.contains("tagged golden (requested; the outcome is unknown)"), "{history}");
}

#[test]
fn a_snapshot_after_a_made_up_unknown_filter_is_no_finding() {
    let mut log = with_snapshot("eval-filter-slash");
    log.entries.get_mut(&12).unwrap().data =
        Request::EvalDelete.encode(&json!({"Filter": r"JobID matches `\pLispatch-`", "PerPage": 2}));
    let dir = log.compacted(log.snapshot_indexes()[0], u64::MAX, log.last_index());
    let audit = run_to(0, &["audit", "--all", "--json", dir.path().to_str().unwrap()]);
    snapshot!(audit.stderr);
    assert!(!audit.stdout.contains("snapshot_mismatch"), "{}", audit.stdout);

    // The doubt does not explain a job that the snapshot lacks.
    let job = json!({"Job": {"ID": "other", "Namespace": "default", "Type": "batch"}});
    log.entries.get_mut(&3).unwrap().data = Request::JobRegister.encode(&job);
    log.entries.get_mut(&3).unwrap().kind = log.entries[&12].kind;
    let dir = log.compacted(log.snapshot_indexes()[0], u64::MAX, log.last_index());
    let audit = run(&["audit", "--all", "--json", "--rules", "1.11.3", dir.path().to_str().unwrap()]);
    assert!(audit.stdout.contains("snapshot_mismatch"), "{}", audit.stdout);
}

#[test]
fn a_made_up_filter_reads_the_fields_that_only_the_snapshot_has() {
    let mut log = with_snapshot("eval-filter-forms");
    let base = log.snapshot_indexes()[0];
    let index = append(
        &mut log,
        Request::EvalDelete.encode(&json!({"Filter": "JobID == j08 and CreateTime != 0", "PerPage": 1})),
    );
    let dir = log.compacted(base, 0, index);
    let why = why(index, dir.path().to_str().unwrap());
    assert_eq!((why["changes"].as_array().unwrap().len(), &why["doubt"]), (1, &Value::Null));
}

#[test]
fn a_quota_is_accepted_if_a_made_up_later_entry_is_of_enterprise() {
    let mut log = with_snapshot("policy-for-namespace");
    let last = append(&mut log, ENTERPRISE_ENTRY.to_vec());
    let dir = log.compacted(0, 0, last);
    assert_eq!(why(10, dir.path().to_str().unwrap())["outcome"], "applied");
}

#[test]
fn a_refused_write_before_the_snapshot_creates_nothing() {
    let log = with_snapshot("policy-for-namespace");
    let dir = log.compacted(log.snapshot_indexes()[0], 5, log.last_index());
    let history = run_to(0, &["history", "--all", dir.path().to_str().unwrap()]).stdout;
    let line = history.lines().find(|line| line.contains("readers")).expect(&history);
    assert!(line.contains("unchanged"), "{history}");
}

#[test]
fn a_ledger_keeps_the_doubt() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db");
    let ledger = ledger.to_str().unwrap();
    run_to(0, &["audit", "--db", ledger, &log("tag-of-old-version")]);
    snapshot!(answer_in(&dir, 0, "why 17 ledger.db"));
}

#[test]
fn a_filter_finds_the_node_of_a_request_in_capitals() {
    for filter in ["node=node-a", "node=bff0d31a"] {
        let entries =
            run_to(0, &["logs", "--format", "ndjson", "--filter", filter, &log("uuids-in-capitals")]).ndjson();
        assert!(entries.iter().any(|entry| entry["Index"] == 28), "{filter}");
    }
}
