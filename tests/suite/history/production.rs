//! `history` and `why` use every entry, and name a sender only on evidence.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use crate::history::command::{history, lines};
use crate::support::archives::unpack_into;
use crate::support::cases;
use crate::support::commands::{check_schema, fixture, run_to};
use crate::support::run::cost;

const NIGHT: &str = "night-1/server.tar.gz";
const RUN: &str = "servers/production/run-4.tar.xz";
const RESTORED: &str = "servers/production/after-restore.tar.xz";

/// The lines of `history ARGUMENTS CASE`.
fn of(arguments: &[&str], case: &str) -> Vec<String> {
    lines(&[arguments, &[&fixture(case)]].concat())
}

#[track_caller]
fn assert_has(lines: &[String], expected: &[&str]) {
    for line in expected {
        assert!(lines.iter().any(|found| found == line), "{line}: {lines:#?}");
    }
}

fn why(what: &str, case: &str) -> String {
    run_to(0, &["why", what, &fixture(case)]).stdout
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
    assert_eq!(
        of(&["web"], "servers/production/stopped-by-bob.snap"),
        [
            "11 | web | version 0 submitted, before the log begins | alice",
            "12 | web | version 1 created (g 1 → 0), before the log begins",
            "15 | web | version 2 stopped the job, before the log begins",
        ]
    );
}

#[test]
#[ignore = "runs in CI"]
fn entries_before_the_base_are_acts() {
    let acts = of(&["--since", "943", "--until", "1038"], RUN);
    assert_eq!(acts.len(), 30);
    // Only the older snapshot has tmp264.
    let by_deleted_token = "946 | job4 | updated: env M changed | tmp264";
    assert_has(&acts, &["1021 | job1 | purged | bob", "963 | namespace n382 deleted | tmp351", by_deleted_token]);
    assert_eq!(of(&["--since", "1021", "--until", "1022"], RUN), ["1021 | job1 | purged | bob"]);
    let entry = run_to(0, &["why", "1021", "--json", &fixture(RUN)]).json();
    check_schema("why", &entry);
    assert_eq!([&entry["what"][0], &entry["by"], &entry["outcome"]], ["job1 purged", "bob", "unknown"]);
    assert!(why("12a9ca22", RUN).contains("purged"));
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
    assert!(ran.stderr.contains("copy the snapshots"), "{}", ran.stderr);
}

#[test]
#[ignore = "runs in CI"]
fn a_restore_is_an_event_and_the_time_before_it_stays_readable() {
    let (before, after) = (of(&[], "servers/production/before-restore.tar.xz"), of(&[], RESTORED));
    let [restore, next] = after.strip_prefix(&before[..]).unwrap() else { panic!("{after:#?}") };
    assert!(restore.starts_with("92 | snapshot restored, with the state of entry 19; brought back job one;"));
    assert_eq!(next, "95 | after | registered: g ×1 | alice");
    assert_has(&of(&["one"], RESTORED), &["92 | one | brought back by a snapshot restore: version 0"]);
    assert_has(&of(&["late"], RESTORED), &["92 | late | removed by a snapshot restore"]);
    assert!(why("92", RESTORED).contains("snapshot restored"));
    assert!(!why("93", RESTORED).contains("elected"));
}

#[test]
fn a_restore_is_recognised_without_its_snapshot() {
    let dir = without_snapshots(RESTORED, "-92-");
    let events = run_to(3, &["history", "--since", "91", "--format", "ndjson", dir.path().to_str().unwrap()]).ndjson();
    assert_eq!(events.iter().map(|e| &e["kind"]).collect::<Vec<_>>(), ["purged", "restored", "gap", "registered"]);
}

#[test]
fn a_recovery_shows_its_servers() {
    let recovery = "17 | the log starts over, as after a peers.json recovery; the servers are 127.0.0.1:22031";
    assert_has(&of(&[], "reports/peers-recovery/recovered.tar.gz"), &[recovery]);
    assert!(!of(&[], RUN).concat().contains("recovery"));
}

#[test]
fn logins_and_workloads_are_told_apart() {
    let case = "reports/login-senders/raft.tar.gz";
    let kinds = |by| history(&["--by", by, &fixture(case)]).iter().map(|e| e["kind"].clone()).collect::<Vec<_>>();
    assert_eq!(kinds("a97b0600"), ["login", "registered"]);
    assert_eq!(kinds("E294A513"), ["login", "stopped"]);
    assert_eq!(kinds("JWT-corp").len(), 4);
    let scaled = "33 | web | scaled: g 1 → 2 | job scaler, task t, allocation f3990000";
    assert_eq!(of(&["--by", "job:scaler"], case), [scaled]);
    assert!(why("44", case).contains("sent by JWT-corp (e294a513)"));
}

#[test]
fn a_token_named_server_is_not_the_server() {
    assert_eq!(of(&["--by", "server"], RESTORED).len(), 2);
    assert_has(&of(&["--by", "token:server"], RESTORED), &["81 | server | registered: g ×1 | server"]);
}

#[test]
fn keys_are_rotated_and_removed() {
    let case = "reports/root-key-removed/raft.tar.gz";
    let removed = "root key 2ad3d22c removed; these variables can no longer be read: app/db, app/mail";
    let rotated = "11 | root key 5ff2fba1 activated by a key rotation | Bootstrap Token";
    assert_has(&of(&[], case), &[rotated, &format!("13 | {removed} | Bootstrap Token")]);
    assert!(why("2ad3d22c", case).contains(removed));
    assert!(why("13", case).contains("2026-12-25 00:39:41 UTC, entry 13"));
}

#[test]
#[ignore = "runs in CI"]
fn an_act_says_what_it_changed_and_no_more() {
    assert_has(
        &of(&[], NIGHT),
        &[
            "286 | trainer | updated: constraint \"${meta.gpu} = a100\" removed | oncall",
            "383 | node worker-b began draining | oncall",
            "413 | scheduler configuration changed: RejectJobRegistration false → true | oncall",
        ],
    );
    let failed = "217 | cart | 0 of 1 running for 2 s, during the deployment of version 1, which failed | server";
    assert_has(&of(&["cart"], NIGHT), &[failed]);
    assert!(why("271", NIGHT).contains("sent by client"));
    assert!(run_to(0, &["history", "contractor", &fixture(NIGHT)]).stdout.contains("data/etl"));
    assert_has(
        &of(&[], "history/acts/1.11.3.tar.xz"),
        &[
            // It enforces an index, as a scaling does.
            "65 | two | reverted to version 0: meta m changed | carol",
            "102 | variable x/y left unchanged by a request: it asks for index 0, stored is 100 | bob",
            "155 | ACL token short deleted after it expired | server",
        ],
    );
    // The evaluation of a dispatch has an entry of its own.
    assert!(!why("78", "history/acts/1.7.7.tar.xz").contains("submitted again"));
}

#[test]
#[ignore = "slow"]
fn any_object_can_be_looked_up() {
    let vendor = of(&["vendor"], NIGHT);
    assert!(
        vendor.len() == 3 && vendor[1].contains(r#"policy="read" }` → `namespace "*" { policy="write""#),
        "{vendor:#?}"
    );
    assert_eq!(of(&["policy:vendor"], NIGHT), vendor);
    assert_has(&of(&["nomad/jobs/mailer"], NIGHT), &["208 | variable nomad/jobs/mailer deleted | contractor"]);
    assert_eq!(of(&["data"], "history/acts/1.11.3.tar.xz"), ["117 | host volume data created | alice"]);
    assert_eq!(of(&["ops"], "night-1/backup.snap"), ["19 | ACL policy ops created, before the log begins"]);
    let replicated = "14 | ACL policy deployers deleted, by replication | server";
    assert_has(&of(&["deployers"], "reports/server-error-text/raft.tar.gz"), &[replicated]);
    let stale = "reports/stale-service/raft.tar.gz";
    let registered = "13 | web | service web-http registered at 127.0.0.1:22834 for allocation 00830975 | client";
    assert_eq!(of(&["web-http"], stale), [registered]);
    assert!(why("00830975", stale).contains("allocation 00830975 deleted by the purge of its job"));
    assert!(why("ABC8FF50", "reports/duplicate-index/raft.tar.gz").contains("as web.g[0]"));
    assert!(why("ea387bd3", "night-1/backup.snap").contains("task main: terminated, exit code 78"));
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
            assert!(why(line, &format!("replay/versions/{version}/raft.tar.xz")).contains("request refused"), "{line}");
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
    let mut runs = history(&["--all", &fixture("nomad_restart/unlabelled.tar.xz")]);
    runs.retain(|event| event["kind"] == "restarted");
    for (job, ending) in [("resume-failed", "; failed"), ("stop", "; ending unknown"), ("ours", "; complete")] {
        let run = runs.iter().find(|run| run["job"] == job).unwrap();
        assert!(run["by"] == "alice-least" && run["text"].as_str().unwrap().ends_with(ending), "{run}");
    }
}

#[test]
fn a_revert_to_a_dropped_version_does_not_name_its_author() {
    let reverted = "205 | web | version 6 created (meta mark changed), before the log begins";
    assert_has(&of(&["default/web"], "history/acts/reverted-by-workload.snap"), &[reverted]);
}

#[test]
fn a_follower_that_caught_up_by_a_snapshot_has_a_gap_and_no_restore() {
    assert_eq!(
        of(&["a"], "servers/three_servers/lagged.tar.xz"),
        [
            "10 | a | registered or updated: g ×1 | alice",
            "13 | a | evaluation 5d85554f complete; g not placed: no node is available | server",
            "66 | a | version 1 submitted (meta m changed), in a gap of the log | alice",
            "66 | a | evaluation c1beb201 made because of a request to schedule the job: complete; \
             g not placed: no node is available | server",
            "117 | entries 16 to 117 are not in this log",
        ]
    );
}

#[test]
fn a_restore_stays_an_event_after_the_server_deleted_its_snapshot() {
    let acts = of(&[], "servers/three_servers/restore-deleted.tar.xz");
    assert_has(&acts, &["127 | b | purged | alice", "133 | snapshot restored", "136 | e | registered: g ×1 | alice"]);
    assert!(!acts.concat().contains("elected"));
}

#[test]
fn the_front_page_of_an_empty_range_is_no_all_clear() {
    let page = run_to(3, &[&fixture("horizontal_hey"), "--since", "2030-01-01"]).stdout;
    assert!(page.contains("Nothing was checked"), "{page}");
}
