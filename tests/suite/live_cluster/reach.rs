//! Narrow tokens, dead clients, other regions and servers without a leader.

use std::sync::LazyLock;

use serde_json::{Value, json};

use super::server::{PlayedCluster, Token, plain, unpacked};
use super::{diagnosis, problem, text};
use crate::support::commands::fixture;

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

#[track_caller]
fn assert_has(printed: &str, words: &str) {
    assert!(printed.contains(words), "`{words}` is not in {printed}");
}

#[test]
#[ignore = "runs in CI"]
fn the_failures_of_a_system_job_need_no_right_to_read_nodes() {
    let cluster = case("system-job-team-token");
    for (job, words) in [("ingress", "| FATAL no db"), ("half", "exit code 3"), ("patch", "exit code 1")] {
        assert_has(&cluster.run(1, &format!("doctor --task-logs {job}")).stdout, words);
    }
    assert_has(&cluster.run(3, "doctor agent").stdout, "has 2 running allocations");
}

#[test]
#[ignore = "runs in CI"]
fn the_whole_id_of_a_job_needs_no_right_to_list_jobs() {
    let cluster = case("token-without-list-jobs");
    for line in ["doctor shop/crash", "doctor crash", "doctor --wait 0s shop/crash"] {
        assert_has(&cluster.run(1, line).stdout, "exit code 1");
    }
    assert_has(&cluster.run(0, "doctor fine").stdout, "1 of 1 running");
    assert_has(&cluster.run(3, "doctor crsah").stderr, "list-jobs");
    let parent = diagnosis(&cluster.run(3, "doctor --json sweep"));
    assert!(problem(&parent, "sweep").is_null());
    assert_has(text(&parent["coverage"]["text"]), "list-jobs");
}

#[test]
fn a_failed_request_for_a_job_does_not_mean_that_there_is_none() {
    let told =
        case_failing("token-without-list-jobs", |path| path.starts_with("job/crash")).run(2, "doctor crash").stderr;
    assert!(told.contains("job/crash") && !told.contains("nothing has the name"), "{told}");
}

#[test]
fn a_policy_is_taken_as_nomad_has_parsed_it() {
    assert_eq!(case("policy-with-commas").run(0, "audit --json").json()["coverage"]["text"], json!(""));
}

#[test]
#[ignore = "runs in CI"]
fn a_dead_client_is_named_and_is_not_asked_again() {
    let (cluster, words) = (case("dead-client"), "the client on node birch does not answer");
    assert_has(&cluster.run(1, "doctor --task-logs far").stderr, words);
    assert_eq!(cluster.count("client/"), 1);
    assert_has(&cluster.run(3, "doctor checked").stdout, words);
    assert_has(&cluster.run(1, "doctor --task-logs mute").stderr, "has its logs disabled");
}

#[test]
fn the_regions_that_were_not_read_are_named() {
    let (cluster, words) = (case("other-region"), "the region eu was read; set NOMAD_REGION to read global");
    assert_has(&cluster.run(0, "doctor").stdout, words);
    assert_has(&cluster.run(2, "doctor crash").stderr, words);
    assert_has(&cluster.run(2, "doctor --wait 0s crash").stderr, words);
}

#[test]
fn without_a_leader_the_servers_are_compared_with_the_peers() {
    let printed = case("no-leader-new-addresses").run(3, "doctor").stdout;
    for words in
        ["s1.global at 127.0.0.21 (alive)", "expects servers at 127.0.0.11:23047", "if the alive servers", "peers.json"]
    {
        assert_has(&printed, words);
    }
    let told = case("no-leader-new-token").run(2, "doctor").stderr;
    assert!(told.contains("no leader") && !told.contains("NOMAD_TOKEN"), "{told}");
}
