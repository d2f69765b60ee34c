//! `history` and `why` use every entry, and name a sender only on evidence.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use crate::history::command::{history, lines, listing, listing_at, listing_where};
use crate::support::archives::unpack_into;
use crate::support::cases;
use crate::support::commands::{check_schema, fixture, run_line, run_to};
use crate::support::run::cost;
use crate::support::transcript::{snapshot, transcript_to};

const NIGHT: &str = "night-1/server.tar.gz";
const RUN: &str = "servers/production/run-4.tar.xz";
const RESTORED: &str = "servers/production/after-restore.tar.xz";

/// The lines of `history ARGUMENTS CASE`.
fn of(arguments: &[&str], case: &str) -> Vec<String> {
    lines(&[arguments, &[&fixture(case)]].concat())
}

/// A copy of a case without the snapshots whose names contain `part`.
fn without_snapshots(case: &str, part: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    unpack_into(fixture(case), &dir);
    for snapshot in fs::read_dir(dir.path().join("snapshots")).unwrap().map(Result::unwrap) {
        if snapshot.file_name().to_str().unwrap().contains(part) {
            fs::remove_dir_all(snapshot.path()).unwrap();
        }
    }
    dir
}

#[test]
fn every_act_of_the_night_has_its_own_sender_or_none() {
    let acts = cases::parse_ndjson(&fs::read_to_string(fixture("night-1/acts.ndjson")).unwrap());
    for (case, least) in [(NIGHT, 60), ("night-1/backup.snap", 30)] {
        let mut named = history(&[&fixture(case)]);
        named.retain(|event| event["accessor"] != "");
        for event in &named {
            let act = acts.iter().find(|act| act["index"] == event["index"]);
            assert_eq!(act.map(|act| &act["token"]), Some(&event["by"]), "{event}");
        }
        assert!(named.len() >= least, "{case}: {}", named.len());
    }
}

#[test]
fn a_version_that_inherits_its_token_names_nobody() {
    snapshot!(listing("web servers/production/stopped-by-bob.snap"));
}

#[test]
#[ignore = "runs in CI"]
fn entries_before_the_base_are_acts() {
    let acts = of(&["--since", "943", "--until", "1038"], RUN);
    assert_eq!(acts.len(), 30);
    assert_eq!(of(&["--since", "1021", "--until", "1022"], RUN).len(), 1);
    // Only the older snapshot has the token tmp264, which sent entry 946.
    snapshot!(listing_at(&[946, 963, 1021], &format!("--since 943 --until 1038 {RUN}")));
    let entry = run_to(0, &["why", "1021", "--json", &fixture(RUN)]).json();
    check_schema("why", &entry);
    assert_eq!([&entry["by"], &entry["outcome"]], ["bob", "unknown"]);
    snapshot!(transcript_to(0, &[&format!("why 1021 --jq .what {RUN}"), &format!("why 12a9ca22 {RUN}")]));
}

#[test]
#[ignore = "runs in CI"]
fn an_act_is_the_same_with_and_without_a_state() {
    let acts = |case| {
        let events = history(&["--since", "943", "--until", "1020", &fixture(case)]);
        let facts = |event: &Value| ["index", "time", "job", "object", "by", "accessor"].map(|key| event[key].clone());
        events.iter().map(facts).collect::<Vec<_>>()
    };
    assert_eq!(acts(RUN).len(), 24);
    assert_eq!(acts(RUN), acts("servers/production/run-3.tar.xz"));
}

#[test]
fn a_log_without_its_snapshots_is_read_and_called_incomplete() {
    let dir = without_snapshots(RUN, "");
    let ran = run_to(3, &["history", "job1", "--format", "ndjson", dir.path().to_str().unwrap()]);
    assert!(ran.ndjson().iter().any(|e| e["index"] == 1021 && e["kind"] == "purged" && e["by"] == "unknown token"));
    snapshot!(ran.messages());
}

#[test]
#[ignore = "runs in CI"]
fn a_restore_is_an_event_and_the_time_before_it_stays_readable() {
    let (before, after) = (of(&[], "servers/production/before-restore.tar.xz"), of(&[], RESTORED));
    let [restore, next] = after.strip_prefix(&before[..]).unwrap() else { panic!("{after:#?}") };
    let answers = [
        format!("{}\n{next}\n\n", raftscope::render::text::visible(restore)),
        listing_at(&[92], &format!("one {RESTORED}")),
        listing_at(&[92], &format!("late {RESTORED}")),
        // Entry 93 must not be called an election.
        transcript_to(0, &[&format!("why 92 {RESTORED} | head -3"), &format!("why 93 {RESTORED}")]),
    ];
    snapshot!(answers.concat());
}

#[test]
fn a_restore_is_recognised_without_its_snapshot() {
    let dir = without_snapshots(RESTORED, "-92-");
    let events = run_to(3, &["history", "--since", "91", "--format", "ndjson", dir.path().to_str().unwrap()]).ndjson();
    assert_eq!(events.iter().map(|e| &e["kind"]).collect::<Vec<_>>(), ["purged", "restored", "gap", "registered"]);
}

#[test]
fn a_recovery_shows_its_servers() {
    snapshot!(listing_at(&[17], "reports/peers-recovery/recovered.tar.gz"));
    assert!(!of(&[], RUN).concat().contains("peers.json"));
}

#[test]
fn logins_and_workloads_are_told_apart() {
    let case = "reports/login-senders/raft.tar.gz";
    let kinds = |by| history(&["--by", by, &fixture(case)]).iter().map(|e| e["kind"].clone()).collect::<Vec<_>>();
    assert_eq!(kinds("a97b0600"), ["login", "registered"]);
    assert_eq!(kinds("E294A513"), ["login", "stopped"]);
    assert_eq!(kinds("JWT-corp").len(), 4);
    snapshot!(
        listing(&format!("--by job:scaler {case}")) + &run_line(0, &format!("why 44 {case}")).paragraphs(1).to_string()
    );
}

#[test]
fn a_token_named_server_is_not_the_server() {
    assert_eq!(of(&["--by", "server"], RESTORED).len(), 2);
    snapshot!(listing(&format!("--by token:server {RESTORED}")));
}

#[test]
fn keys_are_rotated_and_removed() {
    let case = "reports/root-key-removed/raft.tar.gz";
    snapshot!(
        listing_at(&[11, 13], case) + &transcript_to(0, &[&format!("why 2ad3d22c {case}"), &format!("why 13 {case}")])
    );
}

#[test]
#[ignore = "runs in CI"]
fn an_act_says_what_it_changed_and_no_more() {
    let answers = [
        listing_at(&[286, 383, 413], NIGHT),
        listing_at(&[217], &format!("cart {NIGHT}")),
        run_line(0, &format!("why 271 {NIGHT}")).paragraphs(1).to_string(),
        run_line(0, &format!("history contractor {NIGHT}")).grep("data/etl").to_string(),
        // Entry 65 is a revert, although it enforces an index as a scaling does.
        listing_at(&[65, 102, 155], "history/acts/1.11.3.tar.xz"),
        // The evaluation of a dispatch has an entry of its own, which does not submit the job again.
        run_line(0, "why 78 history/acts/1.7.7.tar.xz").paragraphs(1).to_string(),
    ];
    snapshot!(answers.concat());
}

#[test]
#[ignore = "runs in CI"]
fn any_object_can_be_looked_up() {
    assert_eq!(of(&["policy:vendor"], NIGHT), of(&["vendor"], NIGHT));
    let listings = [
        "vendor night-1/server.tar.gz",
        "nomad/jobs/mailer night-1/server.tar.gz",
        "data history/acts/1.11.3.tar.xz",
        "ops night-1/backup.snap",
        "deployers reports/server-error-text/raft.tar.gz",
        "web-http reports/stale-service/raft.tar.gz",
    ];
    snapshot!(listings.map(listing).concat());
    snapshot!(transcript_to(
        0,
        &[
            "why 00830975 reports/stale-service/raft.tar.gz",
            "why ABC8FF50 reports/duplicate-index/raft.tar.gz",
            "why ea387bd3 night-1/backup.snap"
        ]
    ));
}

#[test]
fn an_error_is_found_as_the_server_logs_it() {
    let logged = r#"[ERROR] nomad.fsm: DeleteNamespaces failed: error="default namespace can not be deleted""#;
    for text in ["default namespace can not be deleted", logged] {
        let found = run_to(0, &["why", text, "--jq", "map(.index)", &fixture("reports/server-error-text/raft.tar.gz")]);
        assert_eq!(found.stdout, "[15,18]\n");
    }
}

#[test]
#[ignore = "runs in CI"]
fn every_error_that_real_servers_logged_is_found() {
    for version in ["1.3.14", "1.7.7", "1.11.3"] {
        let logged = fs::read_to_string(fixture(&format!("replay/versions/{version}/errors.log"))).unwrap();
        assert!(logged.lines().count() >= 3);
        for line in logged.lines() {
            let log = fixture(&format!("replay/versions/{version}/raft.tar.xz"));
            let events = run_to(0, &["why", line, "--format", "ndjson", &log]).ndjson();
            assert!(events.iter().any(|event| event["kind"] == "refused"), "{line}: {events:?}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn everything_is_in_order_and_listed_once() {
    for case in [NIGHT, RUN, RESTORED, "oracles/real-2.0.5/s1", "oracles/real-2.0.5/s2.tar.gz"] {
        let all = history(&["--all", &fixture(case)]);
        assert!(all.is_sorted_by_key(|event| event["index"].as_u64()), "{case}");
        assert_eq!(all.iter().map(Value::to_string).collect::<BTreeSet<_>>().len(), all.len(), "{case}");
        // The cluster's history also lists some acts of nodes and launches, which have a narrower scope.
        let listed = history(&[&fixture(case)]);
        let is_added =
            |event: &Value| ["node", "launched"].iter().any(|kind| event["kind"] == *kind) && listed.contains(event);
        let acts: Vec<Value> = all.into_iter().filter(|event| event["scope"] == "cluster" || is_added(event)).collect();
        assert_eq!(acts, listed, "{case}");
    }
}

#[test]
fn a_namespace_narrows_the_history() {
    let path = fixture("servers/production/small.tar.xz");
    let mut expected = history(&[&path]);
    expected.retain(|event| event["namespace"] == "prod");
    assert!(!expected.is_empty());
    assert_eq!(history(&["--namespace", "prod", &path]), expected);
}

#[test]
fn standard_input_is_read_like_a_file() {
    let path = fixture("servers/production/small.tar.xz");
    for command in [&["history"][..], &["spec", "one"], &["why", "18"]] {
        let piped = cost(&[command, &["-"]].concat(), Some(Path::new(&path))).output.expect_code(0);
        assert_eq!(piped.stdout, run_to(0, &[command, &[&path]].concat()).stdout);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_run_of_nomad_restart_has_its_sender_and_its_ending() {
    let is_chosen = |event: &Value| ["resume-failed", "stop", "ours"].iter().any(|job| event["job"] == *job);
    snapshot!(listing_where("--all nomad_restart/unlabelled.tar.xz", |event| event["kind"] == "restarted"
        && is_chosen(event)));
}

#[test]
fn a_revert_to_a_dropped_version_does_not_name_its_author() {
    snapshot!(listing_at(&[205], "default/web history/acts/reverted-by-workload.snap"));
}

#[test]
fn a_follower_that_caught_up_by_a_snapshot_has_a_gap_and_no_restore() {
    snapshot!(listing("a servers/three_servers/lagged.tar.xz"));
}

/// The restore at index 133 must not be taken for an election.
#[test]
fn a_restore_stays_an_event_after_the_server_deleted_its_snapshot() {
    snapshot!(listing_where("servers/three_servers/restore-deleted.tar.xz", |event| event["object"] != "f"));
}

#[test]
fn the_front_page_of_an_empty_range_is_no_all_clear() {
    snapshot!(run_line(3, "horizontal_hey --since 2030-01-01"));
}
