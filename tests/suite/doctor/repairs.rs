//! Which problems get a repair, and when. `tests/live/repairs.rs` shows that the repairs work.

use std::collections::BTreeSet;
use std::fs::File;

use serde_json::{Value, json};

use super::{
    CHECKS_A, CHECKS_B, DOCKER, DRAIN, FLEET_OPERATIONS, HARMFUL, HARMFUL_END, LONG_NIGHT, NIGHT_1, NIGHT_2,
    VAULT_NIGHT, all_problems, lines_about, open_of, printed, problems, problems_at, sentences, still_open,
};
use crate::support::commands::{fixture, run};
use crate::support::sampling;
use crate::support::transcript::{snapshot, transcript};

const RETRIED: &str = "repairs/retried.tar.xz";
const CLOCKS: &str = "repairs/client-clock.tar.xz";

/// Returns the different repairs of an object that has an open problem.
#[track_caller]
fn repairs(object: &str, problems: Vec<Value>) -> Vec<String> {
    let own = open_of(object, problems);
    let commands = own.iter().filter_map(|problem| Some(problem["repair"]["command"].as_str()?.to_owned()));
    commands.into_iter().collect::<BTreeSet<_>>().into_iter().collect()
}

#[test]
#[ignore = "slow"]
fn a_bad_version_is_reverted_to_the_last_one_that_worked() {
    assert_eq!(repairs("checkout", all_problems(NIGHT_1)), ["nomad job revert -namespace=prod checkout 0"]);
    // Version 3 is itself a revert, to a version that no longer works.
    assert_eq!(repairs("refunds", all_problems(VAULT_NIGHT)), ["nomad job revert -namespace=payments refunds 2"]);
    assert_eq!(repairs("import-csv", all_problems(VAULT_NIGHT)), ["nomad job revert -namespace=data import-csv 0"]);
}

#[test]
#[ignore = "slow"]
fn no_repair_is_printed_without_evidence() {
    for (evidence, job, reason) in [
        (VAULT_NIGHT, "grafana", "another job took its port"),
        (VAULT_NIGHT, "encoder", "it has never worked"),
        (VAULT_NIGHT, "kafka-bridge", "its variable has not been written again"),
        (VAULT_NIGHT, "orders", "its service is still down"),
        (LONG_NIGHT, "log-shipper", "its version explains only an earlier stage"),
        ("incidents/night-3/server.tar.gz", "oneshot", "its allocation failed before it was collected"),
        ("incidents/night-2/backup.snap", "search", "the scheduler is paused"),
        (VAULT_NIGHT, "sentinel", "its last version only changed a count"),
        (CLOCKS, "web", "the node's disk is full"),
        (CLOCKS, "billing", "the registry refuses a login that has not changed"),
        ("incidents/docker-deploys/backup.snap", "sessions", "its version worked, and changed only its environment"),
        ("reports/drain-during-crash-loop/raft.tar.gz", "pay", "the old version would find no node"),
        ("reports/plans-rejected/raft.tar.gz", "encoder", "the leader found its node to be faulty"),
    ] {
        assert_eq!(repairs(job, all_problems(evidence)), [""; 0], "{job}: {reason}");
    }
}

#[test]
#[ignore = "slow"]
fn the_repair_follows_the_state() {
    let eligible = ["nomad node eligibility -enable 2ec0a0f8"];
    assert_eq!(repairs("orders-db", problems_at(DRAIN, 190)), [""; 0], "the node is still draining");
    assert_eq!(repairs("orders-db", problems_at(DRAIN, 265)), eligible);
    assert_eq!(repairs("cart", problems_at(DRAIN, 265)), [""; 0], "the database is still down");
    assert_eq!(
        repairs("cart", all_problems(DRAIN)),
        ["nomad job restart -reschedule -on-error=fail -namespace=shop cart"]
    );
    let all = all_problems(DRAIN);
    assert!(all.iter().all(|problem| problem["open"] == true || problem.get("repair").is_none()));
}

#[test]
#[ignore = "runs in CI"]
fn a_repair_is_printed_once_on_a_line_of_its_own() {
    snapshot!(lines_about(&["nomad node"], &printed("doctor --until 265", DRAIN)));
}

/// These repairs change with an entry that does not touch their job: a node, a service or the scheduler changes.
#[test]
#[ignore = "slow"]
fn a_ledger_has_the_repairs_of_its_log_at_every_entry() {
    for (evidence, entries) in [(DRAIN, 262..=292), (NIGHT_2, 494..=497), (HARMFUL, 286..=291)] {
        let log = fixture(evidence);
        let dir = tempfile::tempdir().unwrap();
        let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
        // A sample stops recording soon after the entries that it asks about.
        let soon_after = (entries.end() + 100).to_string();
        let range = sampling::size(vec!["--until", &soon_after], Vec::new());
        run(&[vec!["audit", "--db", &ledger, &log], range].concat());
        let mut answers = Vec::<Value>::new();
        for entry in entries {
            let until = entry.to_string();
            let jq = "[.problems[] | [.object, .repair, .hints]]";
            let kept = run(&["doctor", "--until", &until, "--jq", jq, &ledger]).json();
            // The second night has a wrong count, which a shared replay does not find.
            let open = if evidence == NIGHT_2 {
                problems(evidence, &["--until", &until])
            } else {
                still_open(problems_at(evidence, entry))
            };
            let expected: Value = open.iter().map(|one| json!([one["object"], one["repair"], one["hints"]])).collect();
            assert_eq!(kept, expected, "{evidence} at {entry}");
            answers.push(expected);
        }
        assert_ne!(answers.first(), answers.last(), "{evidence}");
    }
}

#[test]
#[ignore = "slow"]
fn a_revert_keeps_the_counts_and_says_what_it_undoes() {
    assert_eq!(repairs("api", problems_at(HARMFUL, 274)), [""; 0]);
    let repair = &open_of("feed", problems_at(HARMFUL, 274))[0]["repair"];
    let command = "nomad job inspect -version=0 -region=eu feed | \
                   nomad job run -json -preserve-counts -check-index=165 -region=eu -";
    let note = repair["note"].as_str().unwrap();
    assert_eq!(repair["command"], command);
    snapshot!(note);
    for output in [&["doctor", "-v"][..], &["doctor", "--format", "prometheus"], &["report", "--format", "markdown"]] {
        let text = run(&[output, &["--until", "274", "feed", &fixture(HARMFUL)]].concat()).stdout;
        assert!(text.contains(command) && text.contains(note.trim_end_matches('.')), "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn a_version_that_crashes_is_reverted_and_not_rolled_out() {
    for (job, entry) in [("checkout", 274), ("search", 274), ("basket", 274), ("basket", 399)] {
        assert_eq!(repairs(job, problems_at(HARMFUL, entry)), [format!("nomad job revert -region=eu {job} 0")]);
    }
    for job in ["checkout", "search", "basket"] {
        assert_eq!(repairs(job, problems_at(HARMFUL, 174)), [""; 0], "{job} is healthy, and about to crash");
    }
    let promotion = "nomad deployment promote -namespace=shop 80e059d1";
    assert_eq!(repairs("storefront", problems_at(DOCKER, 1067)), [promotion]);
}

#[test]
#[ignore = "slow"]
fn a_revert_outlasts_a_collected_deployment_and_dropped_versions() {
    for job in ["ledger", "many"] {
        assert_eq!(repairs(job, problems_at(HARMFUL, 555)), [format!("nomad job revert -region=eu {job} 0")]);
    }
}

#[test]
#[ignore = "slow"]
fn a_refused_login_is_reverted_if_the_version_changed_the_registry() {
    assert_eq!(repairs("billing", problems_at(DOCKER, 1067)), ["nomad job revert -namespace=shop billing 0"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_wrong_clock_changes_neither_the_repair_nor_the_next_attempt() {
    for job in ["mail-default", "mail-ahead", "mail-behind"] {
        let problem = &open_of(job, all_problems(CLOCKS))[0];
        assert_eq!(problem["repair"]["kind"], "replace_allocation", "{job}");
        let [failed, due] = [&problem["since"]["time"], &problem["next_attempt"]]
            .map(|time| time.as_str().unwrap().parse::<jiff::Timestamp>().unwrap());
        assert!((198..=252).contains(&due.duration_since(failed).as_secs()), "{problem}");
    }
}

#[test]
#[ignore = "slow"]
fn a_node_is_made_eligible_only_for_a_job_and_outside_a_wave() {
    snapshot!(sentences(&open_of("api", all_problems("servers/disasters/one-server-old.tar.xz"))[0]));
    assert_eq!(repairs("oak", all_problems("servers/disasters/one-server-old.tar.xz")), [""; 0]);
    let in_wave = still_open(problems_at(FLEET_OPERATIONS, 4500));
    assert!(in_wave.iter().any(|problem| problem["cause"]["operation"]["kind"] == "drains"));
    assert!(in_wave.iter().all(|problem| problem["repair"]["kind"] != "make_eligible"));
}

#[test]
#[ignore = "slow"]
fn no_attempt_is_promised_after_a_deployment_fails() {
    let mut text = String::new();
    for problems in [open_of("assets", all_problems(LONG_NIGHT)), open_of("web", problems_at(DOCKER, 1067))] {
        assert_eq!(problems[0]["next_attempt"], Value::Null);
        text += &sentences(&problems[0]);
    }
    snapshot!(text);
}

#[test]
fn a_delayed_attempt_counts_again_once_its_failed_deployment_is_collected() {
    let failed = &open_of("cart", problems(RETRIED, &["--until", "33"]))[0];
    assert!(failed["next_attempt"].is_null(), "{failed}");
    snapshot!(sentences(failed));
    // Nomad makes this attempt in entry 39.
    let collected = &open_of("cart", problems(RETRIED, &["--until", "37"]))[0];
    assert!(collected["next_attempt"].as_str().unwrap().contains("T00:25:3"), "{collected}");
    assert!(collected["hints"][0].is_null(), "{collected}");
}

#[test]
fn a_hint_says_if_nomad_has_given_up_only_some_allocations() {
    let shop = &open_of("shop", all_problems(RETRIED))[0];
    assert!(shop["next_attempt"].is_string(), "{shop}");
    snapshot!(sentences(shop));
}

#[test]
#[ignore = "slow"]
fn a_restart_delay_is_still_known_after_the_allocation_is_called_unhealthy() {
    let seed = &open_of("seed", problems_at(HARMFUL, HARMFUL_END))[0];
    assert!(seed["next_attempt"].as_str().unwrap().contains("T11:43:46"), "{seed}");
}

/// The answer must have no repair.
#[test]
fn a_step_that_stops_a_working_task_is_a_hint() {
    snapshot!(transcript(&["doctor db repairs/restart-delay.tar.xz"]));
}

#[test]
#[ignore = "runs in CI"]
fn a_repair_that_0_4_0_stored_is_advised_only_once_a_log_confirms_it() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    let packed = File::open(fixture("repairs/harmful-274.db.xz")).unwrap();
    std::io::copy(&mut lzma_rust2::XzReader::new(packed, true), &mut File::create(&ledger).unwrap()).unwrap();
    let advised = |path: &str, entry| {
        let jq = "[.problems[].repair.command | values] | unique";
        run(&["doctor", "--until", entry, "--jq", jq, path]).json()
    };
    let stored = || {
        let sql =
            "SELECT DISTINCT json ->> '$.repair.command' AS line FROM problem WHERE lasts AND line NOT NULL ORDER BY 1";
        let conn = rusqlite::Connection::open(&ledger).unwrap();
        let mut query = conn.prepare(sql).unwrap();
        query.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect::<Vec<String>>()
    };
    assert_eq!(advised(&ledger, "274"), json!([]));
    assert!(stored().contains(&"nomad job revert api 0".to_owned()));

    run(&["audit", "--last-index", "280", "--db", &ledger, &fixture(HARMFUL)]);
    assert_eq!(advised(&ledger, "280"), advised(&fixture(HARMFUL), "280"));
    assert_eq!(advised(&ledger, "280"), Value::from(stored()));
    assert!(stored().contains(&"nomad job revert -region=eu checkout 0".to_owned()));
}

#[test]
#[ignore = "slow"]
fn a_version_that_fits_nowhere_is_reverted_although_it_was_paused_or_scaled() {
    for (evidence, job) in [("repairs/paused.tar.xz", "notify-sync"), ("repairs/judged.tar.xz", "audit-api")] {
        for problem in open_of(job, all_problems(evidence)) {
            assert_eq!(problem["repair"]["kind"], "revert", "{problem}");
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn each_job_on_real_docker_gets_its_repair_or_none() {
    let all = problems("repairs/docker.tar.xz", &[]);
    let kinds = all.iter().filter_map(|one| Some((one["object"].as_str()?, one["repair"]["kind"].as_str()?)));
    let mut expected = BTreeSet::from([("mailer", "resume_deployment"), ("search", "promote_deployment")]);
    expected.extend(
        ["catalog", "ledger", "logship", "ranker", "report", "storefront", "thumbs"].map(|job| (job, "revert")),
    );
    assert_eq!(kinds.into_iter().collect::<BTreeSet<_>>(), expected);
    let catalog = all.iter().find(|problem| problem["object"] == "catalog").unwrap();
    snapshot!(sentences(catalog));
}

#[test]
fn a_prestart_task_does_not_withhold_a_revert() {
    let evidence = "reports/prestart-room/raft.tar.xz";
    snapshot!(printed("doctor --until 76 web", evidence) + &printed("doctor --until 37 big", evidence));
}

#[test]
#[ignore = "slow"]
fn a_stopped_job_that_is_the_cause_gets_a_hint_and_a_row_in_the_post_mortem() {
    let row = lines_about(&["| prod/postgres |"], &printed("report --format markdown", CHECKS_A));
    snapshot!(printed("doctor --until 666 orders", CHECKS_A) + &row);
}

/// The repair must be a revert, and the answer must not suggest `nomad job scale`.
#[test]
#[ignore = "slow"]
fn an_outage_of_the_registry_does_not_hide_the_bad_deploy_before_it() {
    snapshot!(transcript(&["doctor upload-gateway repairs/overlap.tar.xz"]));
}

/// The repair must be a revert, and the answer must not suggest `nomad job scale`.
#[test]
fn a_failed_deployment_quotes_the_crash_that_followed_an_outside_fault() {
    snapshot!(transcript(&["doctor web repairs/hidden-crash.tar.xz"]));
}

#[test]
#[ignore = "slow"]
fn a_repair_waits_for_the_registry_and_a_job_that_was_given_up_gets_one_afterwards() {
    assert_eq!(repairs("accounts", problems_at(CHECKS_B, 675)), [""; 0]);
    // These reverts keep the image, which the nodes already have.
    for job in ["api", "cleanup"] {
        let problem = open_of(job, problems_at(CHECKS_B, 675)).remove(0);
        assert_eq!(problem["repair"]["command"], format!("nomad job revert -namespace=prod {job} 0"));
    }
    let media = Value::from(open_of("media", problems_at(CHECKS_B, 675)));
    snapshot!(printed("doctor --until 675 accounts", CHECKS_B) + &sentences(&media[0]));
    assert!(!media.to_string().contains("job revert"), "{media}");
    let later = open_of("accounts", problems_at(CHECKS_B, 1321)).remove(0);
    let command = later["repair"]["command"].as_str().unwrap();
    assert!(command.starts_with("nomad job scale -detach -namespace=prod accounts"), "{command}");
}
