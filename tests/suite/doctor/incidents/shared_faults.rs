//! Problems are grouped by what they share.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::doctor::{
    DEPENDENCIES, DRAIN, FLEET_60, NIGHT_1, NIGHT_2, exit_code, list, printed, problems_at, report, report_at,
    sentences, still_open, texts, truth,
};
use crate::support::commands::{fixture, run_to};
use crate::support::transcript::snapshot;

/// The incident whose open problems are those of exactly these objects.
#[track_caller]
fn incident<'r>(report: &'r Value, objects: &BTreeSet<&str>) -> &'r Value {
    let objects_of = |incident: &Value| {
        let own = list(&report["problems"]).iter().filter(|problem| problem["incident"] == incident["id"]);
        own.map(|problem| problem["object"].as_str().unwrap()).collect::<BTreeSet<_>>()
    };
    let found = list(&report["incidents"]).iter().find(|incident| objects_of(incident) == *objects);
    found.unwrap_or_else(|| panic!("no incident of {objects:?} in {}", report["incidents"]))
}

#[test]
#[ignore = "slow"]
fn a_hundred_nodes_have_five_incidents() {
    let truth = truth("incidents/fleet-100");
    let report = report("incidents/fleet-100/raft.tar.zst", &[]);
    assert_eq!(list(&report["incidents"]).len(), 5);
    let vault = incident(&report, &texts(&truth["vault_sealed"]));
    assert_eq!(vault, &report["incidents"][0]);
    let faults = ["vault_sealed", "rack_r7_down", "docker_unhealthy"];
    snapshot!(faults.map(|fault| sentences(incident(&report, &texts(&truth[fault])))).concat());
    for deploy in [&truth["bad_image"], &truth["out_of_memory"]] {
        assert_eq!(incident(&report, &[deploy["job"].as_str().unwrap()].into())["cause"]["by"], deploy["by"]);
    }
}

#[test]
#[ignore = "slow"]
fn sixty_nodes_have_six() {
    let truth = truth("incidents/fleet-60");
    let report = report(FLEET_60, &[]);
    // Nodes on which only tasks fail have no problem of their own. That holds for the second and the last label.
    let nodes_have_problems = [true, false, true, true, true, false];
    assert_eq!(list(&report["incidents"]).len(), nodes_have_problems.len());
    let mut text = String::new();
    for (label, has_nodes) in list(&truth["open_incidents"]).iter().zip(nodes_have_problems) {
        let mut objects = texts(&label["jobs"]);
        if has_nodes {
            objects.extend(texts(&label["nodes"]));
        }
        let found = incident(&report, &objects);
        assert_eq!(found["cause"]["by"], label["sender"]);
        text += &sentences(found);
    }
    snapshot!(text);
}

#[test]
#[ignore = "runs in CI"]
fn unrelated_faults_on_one_node_stay_apart() {
    let truth = truth("incidents/dependencies");
    let report = report(DEPENDENCIES, &[]);
    assert_eq!(list(&report["incidents"]).len(), list(&truth["open_incidents"]).len());
    for label in list(&truth["open_incidents"]) {
        // The labels of two jobs name the sender of their first registration, which is never a cause.
        let sender = if ["plain", "pg-copy"].iter().any(|job| label["objects"][0] == *job) {
            &Value::Null
        } else {
            &label["by"]
        };
        assert_eq!(&incident(&report, &texts(&label["objects"]))["cause"]["by"], sender, "{label}");
    }
}

#[test]
fn an_incident_keeps_its_id_while_problems_join_and_end() {
    let of_drain = |entry| {
        let open = still_open(problems_at(DRAIN, entry));
        let mut incidents = list(&report_at(DRAIN, entry)["incidents"]).iter();
        let is_open = |incident: &Value| open.iter().any(|problem| problem["incident"] == incident["id"]);
        incidents.find(|incident| incident["since"]["index"] == 171 && is_open(incident)).unwrap()["id"].clone()
    };
    // The node alone, with three jobs, and one job alone.
    assert_eq!([of_drain(250), of_drain(402)], [of_drain(171), of_drain(171)]);
}

#[test]
#[ignore = "slow"]
fn a_filter_lists_part_of_an_incident_and_describes_all_of_it() {
    let log = FLEET_60;
    let job = ["--filter", "job=sitemap"];
    let report = report(log, &job);
    assert_eq!(list(&report["incidents"][0]["problems"]).len(), list(&report["problems"]).len());
    // The text must not mention the incident, because a mere number of jobs is not worth a line.
    snapshot!(sentences(&report["incidents"][0]) + &printed("doctor sitemap", log));
}

#[test]
#[ignore = "slow"]
fn each_problem_is_in_one_incident_and_has_an_id_of_its_own() {
    for log in [NIGHT_1, NIGHT_2, "incidents/night-3/server.tar.gz", FLEET_60] {
        let report = report(log, &["--all"]);
        let mut listed: Vec<_> = list(&report["incidents"]).iter().flat_map(|one| texts(&one["problems"])).collect();
        listed.sort_unstable();
        let ids: BTreeSet<_> =
            list(&report["problems"]).iter().map(|problem| problem["id"].as_str().unwrap()).collect();
        assert_eq!(
            (listed.len(), listed),
            (list(&report["problems"]).len(), ids.into_iter().collect::<Vec<_>>()),
            "{log}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn a_ledger_has_the_incidents_of_its_log() {
    let dir = tempfile::tempdir().unwrap();
    let log = fixture(FLEET_60);
    let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(0, &["audit", "--db", &ledger, &log]);
    for entry in [800, 950, 1100, 1268] {
        let of_log = report_at(FLEET_60, entry);
        let of_ledger =
            run_to(exit_code(of_log), &["doctor", "--all", "--json", "--until", &entry.to_string(), &ledger]);
        assert_eq!(of_ledger.json()["incidents"], of_log["incidents"], "at {entry}");
    }
}
