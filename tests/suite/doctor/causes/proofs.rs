//! Which acts are proven, which are only suspects, and which are no cause at all.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::doctor::{
    CLIENT_UPGRADE, EARLY_NIGHT, FLEET_OPERATIONS, LONG_NIGHT, VAULT_NIGHT, all_problems, printed, problem, sentences,
    still_open,
};
use crate::support::cases::{self, read_text};
use crate::support::transcript::snapshot;

fn of_object<'p>(problems: &'p [Value], object: &str) -> &'p Value {
    problems.iter().find(|problem| problem["object"] == object).unwrap_or_else(|| panic!("no problem of {object}"))
}

/// The entry, the sender and the basis of a cause.
fn blame(cause: &Value) -> Value {
    json!([cause["index"], cause["by"], cause["basis"]])
}

#[test]
#[ignore = "slow"]
fn each_cause_of_a_night_has_the_basis_that_its_links_allow() {
    let all = still_open(all_problems(VAULT_NIGHT));
    for (object, expected) in [
        // The error names the role, the variable, the resource or the constraint.
        ("settlement", json!([968, "priya", "proven"])),
        ("checkout", json!([893, "marek", "proven"])),
        ("warehouse", json!([1135, "tomas", "proven"])),
        ("sentinel", json!([1018, "tomas", "proven"])),
        // A template restarted the task.
        ("kafka-bridge", json!([620, "priya", "proven"])),
        ("flag-proxy", json!([884, "flag-sync", "proven"])),
        ("orders", json!([1255, "tomas", "proven"])),
        // The scaling of another job took the port. The job's own later update changed only a variable.
        ("grafana", json!([1231, "ines", "proven"])),
        // No old version has started beside these, and an exit code names nothing.
        ("catalog", json!([714, "ines", "suspected"])),
        ("storefront", json!([1170, "ci-deploy", "suspected"])),
        ("refunds", json!([1332, "tomas", "suspected"])),
    ] {
        assert_eq!(blame(&of_object(&all, object)["cause"]), expected, "{object}");
    }
    snapshot!(sentences(of_object(&all, "checkout")) + &sentences(of_object(&all, "postgres")));
    let hung = &of_object(&all, "render-pdf")["cause"];
    assert_eq!((&hung["act"]["change"]["count"], &hung["by"]), (&2.into(), &Value::Null));
}

#[test]
#[ignore = "slow"]
fn neither_a_first_registration_nor_a_scaling_explains_vault_or_consul() {
    let all = all_problems(VAULT_NIGHT);
    for (object, never_worked, outside_log) in [
        ("encoder", json!(true), Value::Null),
        ("invoices", json!(true), json!("vault")),
        ("card-api", Value::Null, json!("vault")),
        ("pricing", Value::Null, json!("consul")),
        ("geo", Value::Null, json!("consul")),
        ("cart", Value::Null, Value::Null),
    ] {
        let found = of_object(&all, object);
        let answer = [&found["cause"], &found["never_worked"], &found["outside_log"]];
        assert_eq!(answer, [&Value::Null, &never_worked, &outside_log], "{object}");
    }
}

#[test]
#[ignore = "slow"]
fn a_new_symptom_does_not_keep_the_cause_of_the_old_one() {
    let shipper = problem(LONG_NIGHT, "unplaceable log-shipper");
    snapshot!(sentences(&shipper));
    let of_stages: Vec<_> =
        shipper["stages"].as_array().unwrap().iter().map(|stage| &stage["cause"]["index"]).collect();
    assert_eq!(of_stages, [2454, 3432]);
    assert_eq!(shipper["cause"]["index"], 3432);
}

#[test]
#[ignore = "slow"]
fn a_version_that_was_healthy_and_crashed_soon_afterwards_is_a_suspect() {
    let found = problem(EARLY_NIGHT, "crash_loop ledger-sync");
    assert_eq!(blame(&found["cause"]), json!([460, "ci-deploy", "suspected"]));
}

#[test]
fn a_deployment_whose_canaries_were_drained_is_not_the_fault_of_its_version() {
    let found = problem("reports/canaries-drained/raft.tar.gz", "deployment_failed checkout");
    assert_eq!(blame(&found["cause"]), json!([32, "maren", "proven"]));
}

#[test]
#[ignore = "slow"]
fn what_took_the_memory_is_followed_through_preemption() {
    let all = all_problems(FLEET_OPERATIONS);
    let stages =
        all.iter().filter(|problem| problem["namespace"] != "dev").flat_map(|one| one["stages"].as_array().unwrap());
    let shortages: Vec<_> =
        stages.filter(|stage| stage["check"] == "unplaceable" || stage["check"] == "preempted").collect();
    assert!(shortages.len() > 20, "{}", shortages.len());
    for stage in shortages {
        let is_batch = stage["text"].as_str().unwrap().starts_with("batch/");
        let (sender, objects) = if is_batch { ("upload-hook", 260) } else { ("autoscaler", 20) };
        let cause = &stage["cause"];
        assert_eq!(
            json!([cause["by"], cause["basis"], cause["operation"]["objects"]]),
            json!([sender, "proven", objects])
        );
    }
}

#[test]
#[ignore = "slow"]
fn no_deploy_is_blamed_for_a_bad_client_upgrade() {
    let all = all_problems(CLIENT_UPGRADE);
    let failures: Vec<_> = all.iter().filter(|problem| problem["check"] == "cannot_start").collect();
    assert!(failures.len() >= 8, "{}", failures.len());
    let mut causes = BTreeSet::new();
    for failure in failures {
        assert_eq!(json!([failure["cause"]["by"], failure["cause"]["basis"]]), json!([null, "suspected"]));
        assert_eq!(failure["repair"], Value::Null);
        causes.insert(failure["cause"]["text"].as_str().unwrap());
    }
    snapshot!(causes.into_iter().collect::<Vec<_>>().join("\n"));
}

/// The situations of a night on real clients in which the wrong person could be blamed.
fn situations() -> serde_json::Map<String, Value> {
    let truth: Value = serde_json::from_str(&read_text(&cases::fixture("incidents/blame").join("truth.json"))).unwrap();
    let mut situations = truth["situations"].as_object().unwrap().clone();
    situations.retain(|_, situation| situation["came_about"] == true);
    situations
}

/// The causes and suspects of all stages of a situation's problems.
fn causes_in<'p>(problems: &'p [Value], situation: &Value) -> Vec<&'p Value> {
    let own = problems.iter().filter(|problem| situation["jobs"].as_array().unwrap().contains(&problem["object"]));
    let causes = own.flat_map(|problem| problem["stages"].as_array().unwrap()).map(|stage| &stage["cause"]);
    causes.flat_map(|cause| [cause, &cause["alternative"]]).filter(|cause| !cause.is_null()).collect()
}

#[test]
#[ignore = "slow"]
fn no_innocent_act_is_proven_and_only_one_is_a_suspect() {
    for evidence in ["incidents/blame/raft.tar.zst", "incidents/blame/backup.snap"] {
        let all = all_problems(evidence);
        let mut blamed = BTreeSet::new();
        for (name, situation) in situations() {
            let is_innocent = |cause: &&Value| situation["innocent"].as_array().unwrap().contains(&cause["index"]);
            let innocent = causes_in(&all, &situation).into_iter().filter(is_innocent);
            blamed.extend(innocent.map(|cause| format!("{name} {}", cause["basis"].as_str().unwrap())));
        }
        // Two variables were written before one restart, and the log does not show which of them was bad.
        assert_eq!(blamed.into_iter().collect::<Vec<_>>(), ["bad-variable suspected"], "{evidence}");
    }
}

#[test]
#[ignore = "slow"]
fn the_log_names_the_guilty_act_or_none() {
    let all = all_problems("incidents/blame/raft.tar.zst");
    let mut missed = Vec::new();
    for (name, situation) in situations() {
        let guilty: Vec<_> = situation["cause"].as_array().into_iter().flatten().map(|act| &act["index"]).collect();
        let named = causes_in(&all, &situation);
        let has_act = ["proven", "suspected"].iter().any(|basis| situation["best_basis"] == *basis);
        let is_right =
            if has_act { named.iter().any(|cause| guilty.contains(&&cause["index"])) } else { named.is_empty() };
        if !is_right {
            missed.push(name);
        }
    }
    missed.sort();
    // The first is blamed on the drain that it also needed, and the second on the hung runs instead of the update that
    // made them hang. The label of the third has the node's next registration after the one that changed its meta.
    assert_eq!(missed, ["dispatch-burst", "hung-runs", "meta"]);
    assert_eq!(of_object(&all, "infer")["cause"]["index"], 1250);
}

#[test]
fn two_drains_that_took_one_allocation_each_are_both_causes() {
    snapshot!(printed("doctor --all web", "reports/two-drains-at-once/raft.tar.xz"));
}
