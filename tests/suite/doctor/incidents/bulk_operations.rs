//! Compares the incidents of fleets in which people act in bulk with what was known to happen in them.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::doctor::{
    CLIENT_UPGRADE, FLEET_OPERATIONS, NIGHT_2, VAULT_NIGHT, all_problems, exit_code, list, open_of, report, report_at,
    sentences, texts, truth,
};
use crate::support::commands::{fixture, run_to};
use crate::support::sampling;
use crate::support::transcript::snapshot;

const FLAPPING: &str = "incidents/flapping-datacenter/raft.tar.zst";
const MASS_STOP: &str = "mass-stop/raft.tar.zst";

/// The fault with this ID in a recording's truth.
fn fault<'t>(truth: &'t Value, id: &str) -> &'t Value {
    list(&truth["incidents"]).iter().find(|fault| fault["id"] == id).unwrap()
}

/// Returns job names without their namespaces.
fn job_ids(names: &Value) -> BTreeSet<&str> {
    texts(names).into_iter().map(|name| name.rsplit('/').next().unwrap()).collect()
}

/// The objects of one kind that have a problem in the incident, open or ended.
fn objects<'r>(report: &'r Value, incident: &Value, kind: &str) -> BTreeSet<&'r str> {
    let own = list(&report["problems"]).iter().filter(|problem| problem["incident"] == incident["id"]);
    own.filter(|problem| problem["object_kind"] == kind).map(|problem| problem["object"].as_str().unwrap()).collect()
}

/// The incident of an object's open problem.
#[track_caller]
fn incident_of<'r>(report: &'r Value, object: &str) -> &'r Value {
    let open = list(&report["problems"]).iter().find(|problem| problem["object"] == object && problem["open"] == true);
    list(&report["incidents"]).iter().find(|incident| incident["id"] == open.unwrap()["incident"]).unwrap()
}

#[test]
#[ignore = "slow"]
fn each_fault_among_bulk_operations_is_one_incident_with_all_its_jobs() {
    let truth = truth("incidents/fleet-operations");
    let report = report(FLEET_OPERATIONS, &["--all"]);
    for (id, job) in [("B2", "ads-web"), ("B3", "kafka-connect"), ("B4", "waf"), ("B5", "reco-ranker")] {
        assert_eq!(objects(&report, incident_of(&report, job), "job"), job_ids(&fault(&truth, id)["jobs"]), "{id}");
    }
    let scale_in = fault(&truth, "B1");
    let harmed = objects(&report, incident_of(&report, "model-train"), "job");
    let tiers = scale_in["tiers"].as_object().unwrap().values().flat_map(texts).collect();
    assert!(harmed.is_superset(&job_ids(&scale_in["preempted"]["jobs"])) && harmed.is_subset(&tiers), "{harmed:?}");
    let batch = ["gdpr-erase", "map-tiles", "payout-export", "send-receipt", "transcode"];
    assert_eq!(objects(&report, incident_of(&report, "transcode"), "job"), batch.into());
    let errors = list(&report["incidents"]).iter().filter(|incident| incident["severity"] == "error");
    // The runs behind the burst of dispatches have waited for less than two minutes.
    assert_eq!(incident_of(&report, "transcode")["severity"], "warning");
    assert_eq!(
        errors.count() + 1,
        list(&truth["incidents"]).len() + list(&truth["noise"]["long-broken dev jobs"]).len()
    );
}

#[test]
#[ignore = "slow"]
fn a_headline_begins_with_a_proven_operation_in_its_whole_size() {
    let truth = truth("incidents/fleet-operations");
    let report = report(FLEET_OPERATIONS, &["--all"]);
    let mut text = String::new();
    for (id, job) in [("B1", "model-train"), ("B6", "send-receipt")] {
        let incident = incident_of(&report, job);
        assert_eq!(incident["cause"]["basis"], "proven");
        assert_eq!(incident["cause"]["by"], fault(&truth, id)["sender"]);
        text += &sentences(incident);
    }
    // No task of an old version starts again, so nothing rules out a fault that breaks only new starts.
    let suspected = incident_of(&report, "ads-web");
    assert_eq!(suspected["cause"]["basis"], "suspected");
    snapshot!(text + &sentences(suspected));
}

#[test]
#[ignore = "slow"]
fn the_drains_of_a_replacement_prove_nothing_about_the_new_nodes() {
    let truth = truth("incidents/fleet-operations");
    let report = report(FLEET_OPERATIONS, &["--all"]);
    let incident = incident_of(&report, "kafka-connect");
    let replacement = fault(&truth, "B3");
    snapshot!(sentences(incident));
    assert_eq!(incident["cause"]["basis"], "suspected");
    let old_nodes = texts(&replacement["replaced"]).into_iter().map(|line| line.rsplit(' ').next().unwrap());
    assert_eq!(objects(&report, incident, "node"), old_nodes.collect());
}

#[test]
#[ignore = "slow"]
fn an_incident_keeps_its_id_while_its_acts_turn_out_to_be_operations() {
    let ids =
        [4000, 4800, 5600].map(|entry| incident_of(report_at(FLEET_OPERATIONS, entry), "kafka-connect")["id"].clone());
    assert_eq!([&ids[1], &ids[2]], [&ids[0], &ids[0]]);
}

/// Some of their allocations run between two crashes, so only two of the six jobs have nothing running.
#[test]
#[ignore = "slow"]
fn jobs_that_begin_to_fail_together_have_no_invented_cause() {
    let report = report(FLEET_OPERATIONS, &["--all"]);
    let incident = incident_of(&report, "waf");
    snapshot!(sentences(incident));
    assert_eq!(incident["cause"], Value::Null);
}

#[test]
#[ignore = "slow"]
fn incidents_and_problems_are_ranked_by_loss() {
    let report = report(FLEET_OPERATIONS, &[]);
    let rank = |id: &Value| list(&report["incidents"]).iter().position(|incident| incident["id"] == *id).unwrap();
    let order = ["model-train", "waf", "reco-ranker", "ads-web", "old-demo", "send-receipt", "spot-059"];
    let ranks = order.map(|object| rank(&incident_of(&report, object)["id"]));
    assert!(ranks.is_sorted(), "{ranks:?}");
    let place = |problem: &Value| {
        let is_warning = problem["severity"] == "warning";
        let is_new = problem["never_worked"] == true;
        let class = [is_warning, is_new, problem["outage"] == false].iter().position(|holds| *holds).unwrap_or(3);
        (3 - class, rank(&problem["incident"]))
    };
    assert!(list(&report["problems"]).iter().map(place).is_sorted());
}

#[test]
#[ignore = "slow"]
fn a_client_upgrade_is_one_incident_that_blames_no_deploy() {
    let truth = truth("incidents/client-upgrade");
    let report = report(CLIENT_UPGRADE, &["--all"]);
    let [incident] = list(&report["incidents"]) else { panic!("{}", report["incidents"]) };
    assert_eq!(objects(&report, incident, "job"), job_ids(&fault(&truth, "U1")["jobs"]));
    snapshot!(sentences(incident));
    assert_eq!([&incident["cause"]["basis"], &incident["cause"]["by"]], [&"suspected".into(), &Value::Null]);
}

#[test]
#[ignore = "slow"]
fn nodes_that_flap_together_are_one_incident_and_another_dead_node_is_not() {
    let truth = truth("incidents/flapping-datacenter");
    let report = report(FLAPPING, &["--all"]);
    let [datacenter, other] = list(&report["incidents"]) else { panic!("{}", report["incidents"]) };
    let nodes = &texts(&fault(&truth, "F1")["back"]) | &texts(&fault(&truth, "F1")["still_down"]);
    assert_eq!(objects(&report, datacenter, "node"), nodes);
    snapshot!(sentences(datacenter));
    assert_eq!(objects(&report, other, "node"), [fault(&truth, "F2")["node"].as_str().unwrap()].into());
}

#[test]
#[ignore = "slow"]
fn a_node_that_flapped_earlier_is_no_part_of_a_later_loss_in_its_rack() {
    let report = report(NIGHT_2, &["--all"]);
    let flapping = list(&report["problems"]).iter().find(|problem| problem["check"] == "node_flapping").unwrap();
    let incident = list(&report["incidents"]).iter().find(|incident| incident["id"] == flapping["incident"]).unwrap();
    assert_eq!(objects(&report, incident, "node"), ["birch"].into());
}

#[test]
#[ignore = "slow"]
fn the_nodes_that_are_back_still_count() {
    let all = report(FLAPPING, &["--all"]);
    let ends = list(&all["problems"]).iter().filter(|problem| problem["check"] == "node_down");
    let ends: BTreeSet<_> = ends.filter_map(|problem| problem["until"]["index"].as_u64()).collect();
    let fourth_return = ends.iter().nth(3).unwrap().to_string();
    let report = report(FLAPPING, &["--until", &fourth_return]);
    snapshot!(sentences(&report["incidents"][0]));
}

#[test]
fn a_burst_of_stops_is_one_warning_with_its_sender() {
    let truth = truth("mass-stop");
    let report = report(MASS_STOP, &["--all"]);
    let [incident] = list(&report["incidents"]) else { panic!("{}", report["incidents"]) };
    assert_eq!(objects(&report, incident, "job"), job_ids(&fault(&truth, "S1")["jobs"]));
    snapshot!(sentences(incident));
    assert_eq!(incident["severity"], "warning");
}

#[test]
#[ignore = "slow"]
fn two_missing_keys_are_two_incidents() {
    let geo = open_of("geo", all_problems(VAULT_NIGHT)).remove(0);
    let wait = list(&geo["stages"]).iter().find(|stage| stage["check"] == "template_waiting").unwrap();
    let while_both_wait = (wait["until"]["index"].as_u64().unwrap() - 1).to_string();
    let report = report(VAULT_NIGHT, &["--until", &while_both_wait]);
    let mut text = String::new();
    for job in ["geo", "pricing"] {
        let incident = incident_of(&report, job);
        assert_eq!(objects(&report, incident, "job"), [job].into());
        text += &sentences(incident);
    }
    snapshot!(text);
}

#[test]
#[ignore = "slow"]
fn a_ledger_has_the_incidents_of_a_fleet() {
    // A sample records the larger fleet only until shortly after its first moment.
    let operations: (&str, &[&str], &[u64]) = sampling::size(
        (FLEET_OPERATIONS, &["--until", "4800"], &[4400]),
        (FLEET_OPERATIONS, &[], &[4400, 7200, 10700]),
    );
    for (log, range, entries) in [operations, (CLIENT_UPGRADE, &[], &[700, 1000, 1380])] {
        let dir = tempfile::tempdir().unwrap();
        let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
        run_to(0, &[&["audit", "--exit-zero", "--db", &ledger, &fixture(log)], range].concat());
        for &entry in entries {
            let of_log = report_at(log, entry);
            let of_ledger =
                run_to(exit_code(of_log), &["doctor", "--all", "--json", "--until", &entry.to_string(), &ledger]);
            assert_eq!(of_ledger.json()["incidents"], of_log["incidents"], "{log} at {entry}");
        }
    }
}
