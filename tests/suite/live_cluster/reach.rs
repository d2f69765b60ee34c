//! Narrow tokens, dead clients, other regions and servers without a leader.

use std::sync::LazyLock;

use serde_json::{Value, json};

use super::server::{PlayedCluster, Token, plain, unpacked};
use super::{diagnosis, problem, reproducible, text};
use crate::support::commands::fixture;
use crate::support::shown::messages_of;
use crate::support::transcript::snapshot;

static CASES: LazyLock<Value> = LazyLock::new(|| unpacked(&fixture("servers/live-limits/answers.json.xz")));

fn case(name: &'static str) -> PlayedCluster {
    case_failing(name, |_| false)
}

fn case_failing(name: &'static str, fails: fn(&str) -> bool) -> PlayedCluster {
    let answers = CASES[name].as_object().unwrap();
    PlayedCluster::changed(Token::Recommended, move |path, answer| {
        if fails(path) {
            return answer.set(200, "");
        }
        let Some((_, own)) = answers.iter().find(|(known, _)| plain(known) == plain(path)) else {
            return answer.set(501, &format!("{path} was not recorded"));
        };
        answer.set(own["status"].as_u64().unwrap() as u16, text(&own["body"]));
        answer.headers = serde_json::from_value(own["headers"].clone()).unwrap();
    })
}

#[test]
#[ignore = "runs in CI"]
fn the_failures_of_a_system_job_need_no_right_to_read_nodes() {
    let cluster = case("system-job-team-token");
    snapshot!(reproducible([
        cluster.run_line(1, "doctor --task-logs ingress"),
        cluster.run_line(1, "doctor --task-logs half"),
        cluster.run_line(1, "doctor --task-logs patch"),
        cluster.run_line(3, "doctor agent")
    ]));
}

#[test]
#[ignore = "runs in CI"]
fn the_whole_id_of_a_job_needs_no_right_to_list_jobs() {
    let cluster = case("token-without-list-jobs");
    let mut shown = Vec::new();
    for (code, line) in [
        (1, "doctor shop/crash"),
        (1, "doctor crash"),
        (1, "doctor --wait 0s shop/crash"),
        (0, "doctor fine"),
        (3, "doctor crsah"),
    ] {
        shown.push(cluster.run_line(code, line));
    }
    snapshot!(reproducible(shown));
    let parent = diagnosis(&cluster.run_line(3, "doctor --json sweep"));
    assert!(problem(&parent, "sweep").is_null());
    assert!(text(&parent["coverage"]["text"]).contains("list-jobs"), "{parent}");
}

#[test]
fn a_failed_request_for_a_job_does_not_mean_that_there_is_none() {
    let cluster = case_failing("token-without-list-jobs", |path| path.starts_with("job/crash"));
    snapshot!(reproducible([cluster.run_line(2, "doctor crash")]));
}

#[test]
fn a_policy_is_taken_as_nomad_has_parsed_it() {
    assert_eq!(case("policy-with-commas").run_line(0, "audit --json").json()["coverage"]["text"], json!(""));
}

#[test]
#[ignore = "runs in CI"]
fn a_dead_client_is_named_and_is_not_asked_again() {
    let cluster = case("dead-client");
    let far = cluster.run_line(1, "doctor --task-logs far");
    assert_eq!(cluster.count("client/"), 1);
    snapshot!(reproducible([
        messages_of(far),
        cluster.run_line(3, "doctor checked").to_string(),
        messages_of(cluster.run_line(1, "doctor --task-logs mute"))
    ]));
}

#[test]
fn the_regions_that_were_not_read_are_named() {
    let cluster = case("other-region");
    snapshot!(reproducible([
        cluster.run_line(0, "doctor"),
        cluster.run_line(2, "doctor crash"),
        cluster.run_line(2, "doctor --wait 0s crash")
    ]));
}

#[test]
fn without_a_leader_the_servers_are_compared_with_the_peers() {
    snapshot!(reproducible([
        case("no-leader-new-addresses").run_line(3, "doctor"),
        case("no-leader-new-token").run_line(2, "doctor")
    ]));
}

/// The allocations of a sysbatch job have one name, but none of them replaces the one on another node.
#[test]
fn a_sysbatch_job_has_failed_since_the_first_failure_on_any_node() {
    let cluster = case("system-job-team-token");
    // Each run has its own order of hash maps.
    for _ in 0..4 {
        assert_eq!(cluster.run_line(1, "doctor --json patch").json()["problems"][0]["since"]["index"], 60);
    }
}
