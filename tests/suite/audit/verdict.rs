//! The verdict says what was checked, and is about the cluster that the user meant.

use std::fs;
use std::path::Path;

use serde_json::json;

use super::production::report;
use crate::support::commands::{copy_tree, fixture, run_line, run_to};
use crate::support::run::raftscope_in;
use crate::support::synth::server::{Backend, StandInServer};
use crate::support::transcript::{snapshot, transcript_to};
use crate::support::typed_log::{TypedLog, parent, purge};

fn recorded(name: &str) -> String {
    fixture(&format!("reports/{name}/raft.tar.xz"))
}

fn write(folder: &Path, name: &str, content: &str) -> String {
    fs::write(folder.join(name), content).unwrap();
    folder.join(name).to_str().unwrap().to_owned()
}

/// Writes a parent and a child with as few keys as a person would type. With `enforces_index`, the child's
/// registration expects a job that does not exist, which the state machine refuses only since Nomad 2.0.1.
fn typed_log(folder: &Path, namespace: &str, status: &str, enforces_index: bool) -> String {
    let parent = json!({"ID": "hey", "Namespace": namespace, "Type": "batch", "Periodic": {"Enabled": true, "Spec": "* * * * *"}});
    let child =
        json!({"ID": "hey/periodic-1", "Namespace": namespace, "Type": "batch", "ParentID": "hey", "Status": status});
    let entry = |index, body| json!({"Index": index, "Term": 2, "CommandType": "JobRegisterRequestType", "Body": body});
    let launch = json!({"Job": child, "Eval": null, "EnforceIndex": enforces_index, "JobModifyIndex": 1});
    write(folder, "log.json", &json!([entry(1, json!({"Job": parent})), entry(2, launch)]).to_string())
}

/// No format may say that every count is right.
#[test]
fn every_format_calls_the_queued_of_a_removed_group_stale() {
    let log = recorded("queued-of-a-removed-group");
    let mut answers = run_to(0, &["audit", &log]).to_string();
    for format in ["ndjson", "csv"] {
        answers += &run_to(0, &["audit", "--format", format, &log]).messages().to_string();
    }
    for line in ["audit --jq .checked", "audit --format sarif --pretty", "audit --format junit", "audit shop"] {
        answers +=
            &run_line(0, &format!("{line} reports/queued-of-a-removed-group/raft.tar.xz")).grep("search").to_string();
    }
    snapshot!(answers);
}

#[test]
fn a_ledger_names_a_queued_without_calling_it_stale() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = write(folder.path(), "ledger.db", "");
    run_to(0, &["audit", "--db", &ledger, &recorded("queued-of-a-removed-group")]);
    let queued = json!([{"namespace": "default", "job": "shop", "group": "search", "queued": 3}]);
    assert_eq!(report(0, &[&ledger])["checked"]["unchecked_queued"], queued);
}

#[test]
fn a_log_of_refused_entries_gets_no_all_clear() {
    let folder = tempfile::tempdir().unwrap();
    let log = typed_log(folder.path(), "prod", "", false);
    let ledger = write(folder.path(), "ledger.db", "");
    snapshot!(run_to(3, &["audit", "--rules", "1.0.4", "--db", &ledger, &log]));
    run_to(3, &["audit", &ledger]);
    snapshot!(run_to(0, &["audit", "--rules", "1.0.4", "--quiet", "--allow-incomplete", &log]));
}

#[test]
fn a_refusal_is_no_doubt_if_another_job_has_existed() {
    let mut refused = parent("other");
    refused["Body"]["Job"]["Namespace"] = "unknown".into();
    TypedLog::new([parent("cron"), refused, purge("cron")]).run_line(0, "audit");
}

#[test]
fn no_option_excuses_an_empty_log_but_one_excuses_an_empty_range() {
    let folder = tempfile::tempdir().unwrap();
    StandInServer::new(folder.path(), Backend::Bolt);
    let empty = folder.path().to_str().unwrap();
    snapshot!(transcript_to(
        3,
        &[&format!("audit --quiet --allow-incomplete {empty}"), &format!("{empty} --quiet --allow-incomplete")]
    ));
    for command in [&["doctor"][..], &["state"], &["timeline"], &["history"], &["restarts"], &["find", "true"]] {
        run_to(3, &[command, &["--allow-incomplete", empty]].concat());
    }
    run_to(3, &["report", "-o", "-", "--allow-incomplete", empty]);
    let log = TypedLog::new([parent("cron")]);
    log.run_line(0, "timeline --since 2030-01-01T00:00:00Z");
    log.run_line(3, "audit --since 2030-01-01T00:00:00Z");
    log.run_line(0, "audit --since 2030-01-01T00:00:00Z --allow-incomplete");
}

#[test]
fn missing_keys_in_json_do_not_pass_for_an_old_version() {
    let folder = tempfile::tempdir().unwrap();
    snapshot!(run_to(1, &["audit", &typed_log(folder.path(), "default", "running", false)]));
    let log = typed_log(folder.path(), "default", "", true);
    snapshot!(run_to(3, &["audit", &log]));
    for version in ["1.11.3", "2.0.5"] {
        run_to(0, &["audit", "--rules", version, &log]);
    }
}

#[test]
fn a_baseline_accepts_its_counter_on_both_sides_of_zero_and_no_other() {
    let folder = tempfile::tempdir().unwrap();
    let log = recorded("baseline-goes-negative");
    run_to(0, &["audit", "--baseline", &fixture("reports/baseline-goes-negative/baseline.json"), &log]);
    for (counter, code) in [("Running", 0), ("Pending", 1)] {
        let line = json!({"kind": "negative", "namespace": "default", "parent": "etl", "counter": counter});
        let baseline = write(folder.path(), "b.json", &json!({"schema_version": 1, "findings": [line]}).to_string());
        // Only the line for Pending may be called stale.
        snapshot!(run_to(code, &["audit", "--baseline", &baseline, &log]).paragraphs(1));
    }
}

#[test]
fn the_log_in_use_wins_over_a_longer_one_of_another_cluster() {
    snapshot!(run_line(0, "audit --quiet --exit-zero reports/older-cluster-called-newest/data.tar.xz").paragraphs(2));
}

#[test]
fn the_latest_backup_wins_over_a_higher_index_of_another_cluster() {
    let folder = tempfile::tempdir().unwrap();
    fs::copy(fixture("compacted/purge/older.snap"), folder.path().join("old.snap")).unwrap();
    fs::copy(fixture("reports/count-dated-by-the-read/backup.snap"), folder.path().join("new.snap")).unwrap();
    snapshot!(run_to(1, &["audit", "--quiet", folder.path().to_str().unwrap()]).paragraphs(1));
}

#[test]
#[ignore = "runs in CI"]
fn a_limit_that_hides_the_log_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("many.tar");
    let mut archive = tar::Builder::new(fs::File::create(&path).unwrap());
    for number in 0..=20_000 {
        let mut header = tar::Header::new_gnu();
        header.set_size(0);
        archive.append_data(&mut header, number.to_string(), &[][..]).unwrap();
    }
    archive.finish().unwrap();
    snapshot!(raftscope_in(folder.path(), ["audit", "many.tar"]).expect_refusal());
}

#[test]
fn the_time_of_a_backup_is_only_a_bound() {
    snapshot!(run_line(1, "audit reports/count-dated-by-the-read/backup.snap").paragraphs(1));
}

/// The eight faults must have one explanation and one repair.
#[test]
fn faults_in_a_state_share_their_explanation_and_repair() {
    let folder = tempfile::tempdir().unwrap();
    let state = write(folder.path(), "state.json", &run_to(0, &["state", &recorded("counts-hard-to-follow")]).stdout);
    snapshot!(run_to(1, &["audit", &state]));
}

#[test]
fn a_queued_that_a_reconcile_has_set_is_not_called_right() {
    let log = fixture("oracles/real-1.0.4/s2");
    snapshot!(run_to(0, &["audit", &log]).last_paragraph());
    assert_eq!(report(0, &["web", &log])["checked"]["unknown_queued"], 1);
}

/// These snapshots are of two clusters with three servers each.
const OLD_SNAPSHOT: &str = "oracles/compacted_old_rules/snapshots/3-90-1610953454943";
const NEW_SNAPSHOT: &str = "oracles/timetable_snapshot/snapshots/2-30-1770090304114";

#[test]
fn the_latest_snapshot_in_a_folder_wins_and_few_others_are_named() {
    let folder = tempfile::tempdir().unwrap();
    copy_tree(fixture(NEW_SNAPSHOT).as_ref(), &folder.path().join("new"));
    for number in 0..7 {
        copy_tree(fixture(OLD_SNAPSHOT).as_ref(), &folder.path().join(format!("old{number}")));
    }
    snapshot!(run_to(0, &["audit", folder.path().to_str().unwrap()]));
}

#[test]
fn a_lagging_follower_is_not_taken_for_a_rebuilt_cluster() {
    let mut answers = String::new();
    for (delay_millis, chosen_index) in [(300, 40), (86_400_000, 30)] {
        let folder = tempfile::tempdir().unwrap();
        let [ahead, behind] = ["a/snapshot", "b/snapshot"].map(|name| folder.path().join(name));
        copy_tree(fixture(NEW_SNAPSHOT).as_ref(), &ahead);
        copy_tree(&ahead, &behind);
        let mut meta: serde_json::Value = serde_json::from_slice(&fs::read(ahead.join("meta.json")).unwrap()).unwrap();
        meta["Index"] = json!(40);
        meta["ID"] = json!(format!("2-40-{}", 1_770_090_304_114_u64 - delay_millis));
        write(&ahead, "meta.json", &meta.to_string());
        let path = folder.path().to_str().unwrap();
        assert_eq!(report(0, &[path])["evidence"]["base"]["index"], chosen_index);
        answers += &run_to(0, &["audit", path]).to_string();
    }
    // Only the second answer may speak of another cluster.
    snapshot!(answers);
}

#[test]
fn a_guess_names_the_versions_that_give_a_child_another_status() {
    let folder = tempfile::tempdir().unwrap();
    let log = typed_log(folder.path(), "default", "", false);
    let mut entries: Vec<serde_json::Value> = serde_json::from_slice(&fs::read(&log).unwrap()).unwrap();
    let stop = json!({"JobID": "hey/periodic-1", "Namespace": "default"});
    entries.push(json!({"Index": 3, "Term": 2, "CommandType": "JobDeregisterRequestType", "Body": stop}));
    fs::write(&log, json!(entries).to_string()).unwrap();
    run_to(0, &["audit", "--rules", "1.0.3", &log]);
    snapshot!(run_to(1, &["audit", &log]).last_paragraph());
    let writer = &run_to(0, &["info", "--json", &log]).json()["writer"];
    assert!(writer["at_least"] == "0.12.1" && writer["before"].is_null(), "{writer}");
}

#[test]
fn a_ledger_remembers_that_its_version_was_a_guess() {
    let folder = tempfile::tempdir().unwrap();
    let log = typed_log(folder.path(), "default", "", true);
    let answers = [("auto", 3), ("2.0.5", 0)].map(|(rules, code)| {
        let ledger = write(folder.path(), &format!("{rules}.db"), "");
        run_to(code, &["audit", "--rules", rules, "--db", &ledger, &log]);
        run_to(code, &["audit", &ledger]).to_string()
    });
    snapshot!(answers.concat());
}

#[test]
fn a_gap_without_bounds_is_listed_with_its_entry() {
    snapshot!(run_line(3, "audit --salvage post-mortem/torn.tar.xz"));
}
