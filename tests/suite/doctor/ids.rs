//! `doctor` and `why` accept the ID of a page, an incident or a problem.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{
    EARLY_NIGHT, NIGHT_1, POST_MORTEM, all_of, all_problems, doctor_text, names, open_of, problems, problems_at,
};
use crate::support::commands::{fixture, run, run_to};
use crate::support::transcript::snapshot;

/// Version 1 of `pay` crashes until its deployment fails. Entry 55 deploys the repair, and entry 59 ends the outage.
const REPAIR: &str = "reports/repair-after-failed-deployment/raft.tar.xz";

/// The ID of the only page of these metrics.
fn page(options: &[&str], evidence: &str) -> String {
    let metrics = doctor_text(0, &[&["--format", "prometheus"], options].concat(), evidence);
    metrics.split_once("page=\"").unwrap().1[..12].to_owned()
}

fn listed(command: &str, id: &str, path: &str) -> Vec<String> {
    names(run(&[command, "--json", id, path]).json()["problems"].as_array().unwrap())
}

fn ledger_of(evidence: &str, dir: &tempfile::TempDir) -> String {
    let ledger = dir.path().join("ledger.db").display().to_string();
    run_to(0, &["audit", "--exit-zero", "--db", &ledger, &fixture(evidence)]);
    ledger
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

#[test]
#[ignore = "runs in CI"]
fn deploying_the_repair_changes_no_id() {
    let ids = |until: &str| {
        let all = problems(REPAIR, &["--all", "--until", until]);
        all.iter().map(|problem| [problem["id"].clone(), problem["incident"].clone()]).collect::<Vec<_>>()
    };
    let before = ids("30");
    assert_eq!(before.len(), 1);
    for until in ["54", "55", "57", "64"] {
        assert_eq!(ids(until), before, "{until}");
    }
    assert_eq!(page(&["--until", "30"], REPAIR), page(&["--until", "57"], REPAIR));
}

#[test]
#[ignore = "slow"]
fn each_id_finds_an_incident_that_has_ended_in_a_log_and_a_ledger() {
    let dir = tempfile::tempdir().unwrap();
    let ended = &all_problems(REPAIR)[0];
    let page = page(&["--until", "54"], REPAIR);
    let mut answers = BTreeSet::new();
    for path in [fixture(REPAIR), ledger_of(REPAIR, &dir)] {
        for id in [&page, &page[..5].to_uppercase(), text(&ended["incident"]), text(&ended["id"])] {
            for command in ["doctor", "why"] {
                answers.insert(run_to(0, &[command, id, &path]).stdout);
            }
        }
    }
    // The snapshot has each different answer once.
    snapshot!(answers.into_iter().collect::<Vec<_>>().join("\n"));
}

#[test]
#[ignore = "slow"]
fn a_page_stands_for_the_whole_incident_also_in_a_backup() {
    let page = page(&["cache"], NIGHT_1);
    for path in [NIGHT_1, "night-1/backup.snap"].map(fixture) {
        assert_eq!(listed("doctor", &page, &path), ["unplaceable cache", "node_down worker-c"]);
        assert_eq!(listed("why", &page, &path), ["unplaceable cache", "node_down worker-c"]);
        run_to(1, &["doctor", &page, &path]);
    }
    let cache = &open_of("cache", all_problems(NIGHT_1))[0];
    assert_eq!(listed("doctor", text(&cache["id"]), &fixture(NIGHT_1)), ["unplaceable cache"]);
}

#[test]
#[ignore = "slow"]
fn a_page_stands_for_the_latest_incident_of_its_job_unless_all_are_wanted() {
    let page = page(&["--until", "140", "checkout"], POST_MORTEM);
    let starts = |options: &[&str]| {
        let own = problems(POST_MORTEM, options).into_iter().filter(|problem| problem["object"] == "checkout");
        own.map(|problem| problem["since"]["index"].as_u64().unwrap()).collect::<Vec<_>>()
    };
    assert_eq!(starts(&[&page]), [554]);
    let all = starts(&["--all", &page]);
    assert!([114, 173, 554].iter().all(|start| all.contains(start)), "{all:?}");
}

#[test]
#[ignore = "runs in CI"]
fn without_the_incident_a_page_gets_the_verdict_on_its_job() {
    let page = page(&["--until", "140", "checkout"], POST_MORTEM);
    snapshot!(run_to(0, &["doctor", &page, &fixture("post-mortem/before.snap")]));
}

#[test]
fn an_unknown_id_is_refused() {
    let page = page(&["--until", "54"], REPAIR);
    // `history` does not know the IDs of pages.
    let commands = [["doctor", "abcdefabcdef"], ["why", "abcdefabcdef"], ["history", &page]];
    snapshot!(commands.map(|[command, id]| run_to(2, &[command, id, &fixture(REPAIR)]).to_string()).concat());
}

#[test]
#[ignore = "slow"]
fn a_first_failure_and_its_crash_loop_have_one_id() {
    let first = open_of("ledger-sync", problems_at(EARLY_NIGHT, 540));
    assert_eq!(names(&first), ["task_failed ledger-sync"]);
    let all = all_of("ledger-sync", all_problems(EARLY_NIGHT));
    assert_eq!(names(&all), ["crash_loop ledger-sync"]);
    assert_eq!([&all[0]["id"], &all[0]["incident"]], [&first[0]["id"], &first[0]["incident"]]);
}
