//! Requests that fail once, for good, or at random.

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::{Value, json};

use super::server::{Answer, Delivery, PlayedCluster, Token};
use super::{diagnosis, problem, reproducible, text};
use crate::support::shown::messages_of;
use crate::support::transcript::snapshot;

type Fault = fn(&mut Answer);

const DROP: Fault = |answer| answer.delivery = Delivery::Dropped;
const EMPTY: Fault = |answer| answer.set(200, "");
const TRUNCATE: Fault = |answer| answer.delivery = Delivery::Half;
const BAD_GATEWAY: Fault = |answer| answer.set(502, "<html>Bad Gateway</html>");
const OVERLOAD: Fault = |answer| answer.set(503, "<html>Unavailable</html>");

fn problems(cluster: &PlayedCluster, line: &str) -> Vec<Value> {
    cluster.run_line(1, line).json()["problems"].as_array().unwrap().clone()
}

fn failing(start: &'static str, fault: Fault) -> PlayedCluster {
    PlayedCluster::changed(Token::Recommended, move |path, answer| {
        if path.starts_with(start) {
            fault(answer);
        } else if path.ends_with("per_page=1") {
            // The recording lacks the requests that try out a right, because it has the token's rules.
            answer.set(200, "[]");
        }
    })
}

fn assert_recovery(faults: &[(&'static str, Fault)]) {
    let answer_of = |cluster: &PlayedCluster| cluster.run_line(1, "doctor").stdout.replace(&cluster.address, "ADDRESS");
    let undisturbed = answer_of(&PlayedCluster::new(Token::Recommended));
    for &(start, fault) in faults {
        let has_failed = AtomicBool::new(false);
        let cluster = PlayedCluster::changed(Token::Recommended, move |path, answer| {
            if path.starts_with(start) && !has_failed.swap(true, Ordering::SeqCst) {
                fault(answer);
            }
        });
        assert_eq!(answer_of(&cluster), undisturbed, "{start}");
        assert_eq!(cluster.count(start), 2, "{start}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn one_failed_request_changes_nothing() {
    assert_recovery(&[
        ("namespaces", |answer| answer.set(500, "rpc error: failed to get conn: connection refused")),
        ("job/web/versions", DROP),
        ("regions", |answer| answer.set(500, "rpc error: EOF")),
        ("deployments", BAD_GATEWAY),
        ("evaluations", OVERLOAD),
        ("allocations", TRUNCATE),
    ]);
}

#[test]
#[ignore = "slow"]
fn a_request_that_times_out_is_sent_again() {
    assert_recovery(&[("job/web/versions", |answer| answer.delivery = Delivery::Never)]);
}

#[test]
#[ignore = "runs in CI"]
fn a_denial_or_an_unknown_object_is_not_asked_for_again() {
    let faults: [Fault; 3] =
        [|answer| answer.set(403, "no"), |answer| answer.set(404, "no"), |answer| answer.set(500, "Permission denied")];
    for fault in faults {
        let cluster = failing("node/", fault);
        cluster.run_line(1, "doctor");
        assert_eq!(cluster.count("node/"), 1);
    }
}

#[test]
#[ignore = "slow"]
fn a_part_that_cannot_be_read_is_unknown_and_the_rest_is_answered() {
    let whole = diagnosis(&PlayedCluster::new(Token::Recommended).run_line(1, "doctor --json"));
    for start in ["job/web/versions", "evaluations", "deployments", "allocations", "service", "node/", "acl/"] {
        let output = failing(start, EMPTY).run_line(1, "doctor --json");
        let report = diagnosis(&output);
        assert!(report["complete"] == false && output.stderr.contains(start), "{start}: {}", output.stderr);
        for own in report["problems"].as_array().unwrap() {
            assert!(problem(&whole, own["object"].as_str().unwrap()).is_object(), "{start}: {own}");
        }
        assert_eq!(problem(&report, "cart").is_object(), start != "allocations", "{start}");
    }
}

#[test]
fn a_gateway_or_an_election_is_not_taken_for_a_wrong_setting() {
    let election: Fault = |answer| answer.set(500, "No cluster leader");
    let answer_after = |fault| failing("jobs", fault).run_line(2, "doctor --wait 0s web");
    let shown = reproducible([BAD_GATEWAY, election, DROP].map(answer_after));
    assert!(!shown.contains("NOMAD_"), "{shown}");
    snapshot!(shown);
}

#[test]
#[ignore = "slow"]
fn a_lasting_502_leaves_only_its_part_unknown() {
    let cluster = failing("job/web/versions", BAD_GATEWAY);
    let output = cluster.run_line(1, "doctor --json");
    let report = diagnosis(&output);
    snapshot!(reproducible([&output.stderr]));
    assert!(report["complete"] == false && problem(&report, "cart").is_object());
    assert_eq!(cluster.count("job/web/versions"), 6);
}

#[test]
fn unknown_regions_get_a_warning() {
    let cluster = failing("regions", BAD_GATEWAY);
    snapshot!(reproducible([messages_of(cluster.run_line(0, "doctor web"))]));
    assert_eq!(cluster.count("regions"), 3);
}

#[test]
fn a_failed_lookup_of_an_id_gets_a_warning() {
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        if path.starts_with("allocations") && path.contains("prefix=") {
            EMPTY(answer);
        } else if path.contains("prefix=87b4f799") {
            answer.set(200, "[]");
        }
    });
    snapshot!(reproducible([messages_of(cluster.run_with(&[], "doctor 87b4f799"))]));
}

#[test]
fn a_failed_request_about_rights_ends_no_diagnosis_and_is_not_a_missing_right() {
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        if path.starts_with("acl/") || path == "jobs?namespace=default&per_page=1" {
            EMPTY(answer);
        } else if path.ends_with("per_page=1") {
            answer.set(200, "[]");
        }
    });
    let report = diagnosis(&cluster.run_line(1, "doctor --json"));
    assert!(report["complete"] == false && problem(&report, "cart").is_object());
    assert_eq!(report["coverage"]["missing_rights"], Value::Null);
    assert_eq!(report["coverage"]["answered"], false);
    snapshot!(reproducible([text(&report["coverage"]["text"])]));
}

#[test]
fn an_unread_node_leaves_the_nodes_of_an_unrelated_job_known() {
    // The recording refuses the request for the added node.
    let cluster = failing("nodes", |answer| {
        answer.edit(|nodes| nodes.as_array_mut().unwrap().push(json!({"ID": "other"})));
    });
    let report = diagnosis(&cluster.run_line(1, "doctor --json shop/api"));
    assert_eq!(cluster.count("node/other"), 1);
    assert!(!report["coverage"]["unchecked"].as_array().unwrap().contains(&json!("nodes")), "{report}");
}

/// Disturbs one request in twenty. Its path and its attempt decide, so that the order of the requests does not.
fn unreliable(seed: usize) -> PlayedCluster {
    let delay: Fault = |_| std::thread::sleep(Duration::from_millis(200));
    let attempts = Mutex::new(HashMap::<String, usize>::new());
    PlayedCluster::changed(Token::Recommended, move |path, answer| {
        let attempt = *attempts.lock().unwrap().entry(path.to_owned()).and_modify(|count| *count += 1).or_default();
        let lot = BuildHasherDefault::<DefaultHasher>::default().hash_one((seed, path, attempt)) % 100;
        if let Some(fault) = [DROP, TRUNCATE, BAD_GATEWAY, OVERLOAD, delay].get(lot as usize) {
            fault(answer);
        }
    })
}

#[test]
#[ignore = "slow"]
fn random_faults_rarely_hide_a_problem_and_never_add_one() {
    let lines = ["doctor --json", "doctor --json --task-logs shop/api"];
    let undisturbed = lines.map(|line| problems(&PlayedCluster::new(Token::Recommended), line));
    let is_same = |seed: &usize| {
        let cluster = unreliable(*seed);
        let found = problems(&cluster, lines[seed % 2]);
        assert!(found.iter().all(|one| undisturbed[seed % 2].contains(one)), "seed {seed}: {found:#?}");
        assert_eq!(cluster.count(""), cluster.requests().len(), "only GET may be sent");
        found == undisturbed[seed % 2]
    };
    let same: usize = std::thread::scope(|scope| {
        let threads = [0, 10, 20, 30, 40].map(|first| scope.spawn(move || (first..first + 10).filter(is_same).count()));
        threads.into_iter().map(|thread| thread.join().unwrap()).sum()
    });
    assert!(same >= 48, "{same} of 50");
}
