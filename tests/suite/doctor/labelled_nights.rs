//! Whole nights against their `truth.json`.

use serde_json::Value;

use super::{LONG_NIGHT, NIGHT_1, NIGHT_2, all_problems, names, problem, problems, sentences, still_open};
use crate::support::cases::{self, read_text};
use crate::support::commands::{fixture, run};
use crate::support::transcript::snapshot;

struct Truth {
    incidents: Vec<Value>,
    healthy: Vec<Value>,
}

fn truth(night: &str) -> Truth {
    let truth: Value = serde_json::from_str(&read_text(&cases::fixture(night).join("truth.json"))).unwrap();
    let [mut incidents, healthy] = ["incidents", "healthy"].map(|key| truth[key].as_array().unwrap().clone());
    incidents.retain(|incident| incident["one_off"] != true);
    Truth { incidents, healthy }
}

fn about<'p>(problems: &'p [Value], label: &Value) -> Vec<&'p Value> {
    problems.iter().filter(|p| p["object"] == label["object"] && p["namespace"] == label["namespace"]).collect()
}

/// Facts are substrings in any case, and numbers are whole words.
fn has_facts(problem: &Value, incident: &Value) -> bool {
    let text = problem["text"].as_str().unwrap().to_lowercase();
    incident["facts"].as_array().unwrap().iter().map(|fact| fact.as_str().unwrap().to_lowercase()).all(
        |fact| match fact.parse::<u64>() {
            Ok(_) => text.split(|c: char| !c.is_alphanumeric()).any(|word| word == fact),
            Err(_) => text.contains(&fact),
        },
    )
}

/// The labels name a job's first registration as the cause of its first problem, which it is not.
fn without_registrations(mut truth: Truth, evidence: &str) -> Truth {
    let acts = run(&["history", "--json", &fixture(evidence)]).json();
    for incident in &mut truth.incidents {
        let is_registration = |act: &Value| {
            let is_first =
                act["kind"] == "registered" || act["text"].as_str().unwrap().starts_with("version 0 submitted");
            is_first && act["index"] == incident["cause_index"] && act["job"] == incident["object"]
        };
        if acts.as_array().unwrap().iter().any(is_registration) {
            incident["cause_index"] = Value::Null;
            incident["by"] = Value::Null;
        }
    }
    truth
}

/// The objects of the incidents that no problem matches in state, start, facts, cause and sender.
fn unmatched(truth: &Truth, problems: &[Value]) -> Vec<String> {
    let is_matched = |incident: &Value| {
        about(problems, incident).into_iter().any(|p| {
            // A label has the start of one symptom, and the outage can have begun before it.
            let mut parts = p["stages"].as_array().into_iter().flatten().chain([p]);
            has_facts(p, incident)
                && p["open"] == incident["open_at_end"]
                && parts.any(|part| {
                    [&part["since"]["index"], &part["cause"]["index"], &part["cause"]["by"]]
                        == ["since_index", "cause_index", "by"].map(|key| &incident[key])
                })
        })
    };
    truth.incidents.iter().filter(|i| !is_matched(i)).map(|i| i["object"].as_str().unwrap().to_owned()).collect()
}

fn assert_only_incidents_are_open(truth: &Truth, problems: &[Value], is_open: &str) {
    for problem in problems.iter().filter(|problem| problem["open"] == true) {
        assert!(about(&truth.healthy, problem).is_empty(), "{problem}");
        assert!(about(&truth.incidents, problem).iter().any(|incident| incident[is_open] == true), "{problem}");
    }
}

#[test]
fn the_first_night_has_each_incident_with_its_start_cause_and_sender() {
    let truth = without_registrations(truth("night-1"), NIGHT_1);
    let problems = all_problems(NIGHT_1);
    assert_eq!(truth.incidents.iter().filter(|incident| incident["open_at_end"] == true).count(), 13);
    assert_eq!(unmatched(&truth, &problems), [""; 0]);
    // The labels have only the garbage collection of this batch job. It failed, and was never run again.
    let (collected, others): (Vec<_>, Vec<_>) = problems.into_iter().partition(|one| one["object"] == "import-ledger");
    assert_eq!(collected.iter().filter(|problem| problem["open"] == true).count(), 1);
    assert_only_incidents_are_open(&truth, &others, "open_at_end");
}

#[test]
#[ignore = "slow"]
fn the_second_night_has_each_incident_and_all_of_them_end() {
    let truth = without_registrations(truth("incidents/night-2"), NIGHT_2);
    let found = all_problems(NIGHT_2);
    assert_eq!(unmatched(&truth, &found), ["storefront", "resize"]);
    let of = |check: &str| found.iter().find(|problem| problem["check"] == check).unwrap();
    // The entries of storefront's flood carry no token.
    assert_eq!((&of("eval_flood")["since"]["index"], &of("eval_flood")["cause"]), (&497.into(), &Value::Null));
    // The label has the entry at which resize's count went negative. It was wrong before, as `audit` says.
    assert_eq!([&of("wrong_count")["since"]["index"], &of("wrong_count")["cause"]["index"]], [302, 301]);
    assert_only_incidents_are_open(&truth, &found, "open_at_end");
    assert_only_incidents_are_open(&truth, &problems(NIGHT_2, &["--until", "1098"]), "open_at_backup");
}

#[test]
#[ignore = "runs in CI"]
fn a_backup_or_a_compacted_log_shows_every_open_incident_and_no_wrong_sender() {
    for (evidence, is_open) in [
        ("night-1/backup.snap", "open_at_end"),
        ("incidents/night-2/backup.snap", "open_at_backup"),
        ("incidents/night-3/server.tar.gz", "open_at_end"),
    ] {
        let truth = truth(evidence.rsplit_once('/').unwrap().0);
        let problems = still_open(all_problems(evidence));
        assert_only_incidents_are_open(&truth, &problems, is_open);
        for incident in truth.incidents.iter().filter(|incident| incident[is_open] == true) {
            // The exit code went with the allocations.
            let is_collected = incident["kind"] == "service_down_after_gc";
            let found = about(&problems, incident).into_iter().find(|p| is_collected || has_facts(p, incident));
            let cause = &found.unwrap_or_else(|| panic!("{evidence}: {incident}"))["cause"];
            let is_right = cause["by"] == incident["by"] && cause["index"] == incident["cause_index"];
            assert!(cause["by"].is_null() || is_right, "{evidence}: {incident} {cause}");
        }
    }
}

/// The log begins at 413, and its oldest state is at 579.
#[test]
fn entries_before_the_oldest_snapshot_give_starts_and_senders() {
    let evidence = "incidents/night-3/server.tar.gz";
    let unmatched =
        unmatched(&without_registrations(truth("incidents/night-3"), evidence), &still_open(all_problems(evidence)));
    let older_than_the_log = ["auth", "oneshot", "pinned", "n5"];
    let without_a_token = ["tagged", "app", "roll"];
    // The label of www has the failure of the task, one entry before that of the deployment.
    let expected = [&older_than_the_log[..], &without_a_token, &["www"]].concat();
    assert!(unmatched.iter().all(|object| expected.contains(&&**object)), "{unmatched:?}");
}

#[test]
#[ignore = "slow"]
fn the_log_and_the_backup_of_the_long_night_show_each_open_incident_and_nothing_else() {
    let truth: Value =
        serde_json::from_str(&read_text(&cases::fixture("incidents/long-night").join("truth.json"))).unwrap();
    // A scaling to 0 is not a problem, and the token was used and deleted before the log begins.
    let is_expected = |label: &&Value| {
        label["open_at_end"] == true && !["payments", "ci-legacy"].contains(&label["object"].as_str().unwrap())
    };
    let labels: Vec<_> = truth["incidents"].as_array().unwrap().iter().filter(is_expected).collect();
    for evidence in [LONG_NIGHT, "incidents/long-night/backup.snap"] {
        let found = still_open(all_problems(evidence));
        assert_eq!(found.len(), labels.len(), "{evidence}: {:?}", names(&found));
        for label in &labels {
            let own =
                found.iter().find(|problem| problem["object"] == label["object"]).unwrap_or_else(|| panic!("{label}"));
            assert!(own["cause"]["by"].is_null() || own["cause"]["by"] == label["by"], "{evidence}: {own}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_difference_says_what_the_job_waits_for() {
    let mut text = String::new();
    for (name, since) in [
        ("too_few_running reporting", 2792),
        ("deployment_stalled checkout", 2764),
        ("unplaceable log-shipper", 2555),
        ("unplaceable trainer", 503),
        ("unplaceable postgres-replica", 1998),
        ("crash_loop cart", 2337),
    ] {
        let found = problem(LONG_NIGHT, name);
        assert_eq!((&found["since"]["index"], &found["severity"]), (&since.into(), &"error".into()), "{name}");
        text += &sentences(&found);
    }
    snapshot!(text);
}
