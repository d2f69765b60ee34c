//! How `--wait` deals with a cluster that it cannot read. The gate's rules have tests of their own, on small values.

use std::sync::atomic::{AtomicUsize, Ordering};

use super::server::{Answer, Delivery, PlayedCluster, Token, recorded_answer};
use super::{diagnosis, problem, reproducible, text};
use crate::support::transcript::snapshot;

/// Changes the first answer of each reading. `change` also gets the number of the reading, from 0.
fn by_reading(change: impl Fn(usize, &mut Answer) + Send + Sync + 'static) -> PlayedCluster {
    let readings = AtomicUsize::new(0);
    PlayedCluster::changed(Token::Recommended, move |path, answer| {
        if path.starts_with("namespaces") {
            change(readings.fetch_add(1, Ordering::SeqCst), answer);
        }
    })
}

#[test]
#[ignore = "runs in CI"]
fn a_failed_deploy_ends_with_its_diagnosis_and_the_output_of_its_task() {
    let cluster = PlayedCluster::new(Token::Recommended);
    let report = diagnosis(&cluster.run_line(1, "doctor --wait 0s --task-logs --json shop/api"));
    assert!(report["gate"]["outcome"] == "failed" && report["gate"]["version"] == 1, "{}", report["gate"]);
    assert_eq!(problem(&report, "api")["output"][0]["origin"], "stderr");
    let output = cluster.run_line(1, "doctor --wait 0s shop/api");
    assert!(output.stdout.starts_with(text(&report["gate"]["text"])), "{output}");
    snapshot!(reproducible([output]));
}

#[test]
fn a_check_in_consul_fails_the_deploy_and_is_never_read_from_a_stale_server() {
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        // The recording has these answers only as parts of the whole lists.
        let whole = [
            ("jobs?", "jobs?namespace=%2A"),
            ("job/search/allocations", "allocations?namespace=%2A&resources=true"),
            ("job/search/deployments", "deployments?namespace=%2A"),
            ("job/search/evaluations", "evaluations?namespace=%2A"),
        ];
        if let Some((_, list)) = whole.iter().find(|(start, _)| path.starts_with(start)) {
            *answer = recorded_answer(Token::Recommended, list);
        } else if path.starts_with("job/search/services") {
            answer.set(200, "[]");
        }
    });
    snapshot!(reproducible([cluster.run_line(1, "doctor --wait 0s shop/search")]));
    assert!(!cluster.requests().iter().find(|request| request.contains("/health/")).unwrap().contains("stale"));
}

#[test]
fn an_output_that_ends_early_does_not_pass_a_failed_deploy() {
    PlayedCluster::new(Token::Recommended).run_line(1, "doctor --wait 0s --jq halt shop/api");
}

#[test]
fn the_last_poll_gives_the_diagnosis_if_no_more_can_be_read() {
    let cluster = by_reading(|reading, answer| {
        if reading > 0 {
            answer.set(500, "the server is leaving");
        }
    });
    let output = cluster.run_line(1, "doctor --wait 0s --json shop/api");
    let report = diagnosis(&output);
    assert_eq!(report["gate"]["outcome"], "failed");
    snapshot!(reproducible([&output.stderr, text(&problem(&report, "api")["text"])]));
}

#[test]
fn a_job_that_cannot_be_read_at_the_time_limit_gets_no_verdict() {
    type Change = fn(&mut Answer);
    let cases: [(&str, Change); 5] = [
        ("namespaces", |answer| answer.set(500, "No cluster leader")),
        ("namespaces", |answer| answer.headers.push("X-Nomad-KnownLeader: false".to_owned())),
        ("job/web/versions", |answer| answer.set(500, "rpc error")),
        ("job/web/evaluations", |answer| answer.set(500, "No cluster leader")),
        ("job/web/allocations", |answer| answer.delivery = Delivery::Half),
    ];
    let mut shown = Vec::new();
    for (wrong_path, change) in cases {
        let cluster = PlayedCluster::changed(Token::Recommended, move |path, answer| {
            if path.starts_with(wrong_path) {
                change(answer);
            }
        });
        let output = cluster.run_line(2, "doctor --wait 0s web");
        assert_eq!(output.stdout, "");
        shown.push(output);
        assert!(!cluster.requests().iter().any(|request| request.contains("stale")));
    }
    snapshot!(reproducible(shown));
}

#[test]
#[ignore = "slow"]
fn it_waits_through_the_restart_of_a_server_and_says_each_state_once() {
    let cluster = by_reading(|reading, answer| match reading {
        0 | 1 => answer.set(500, "No cluster leader"),
        2 => answer.set(403, "ACL token not found"),
        _ => {}
    });
    let output = cluster.run_line(0, "doctor --wait 10m web");
    assert!(output.stdout.starts_with("The deploy of web passes with version 0."), "{}", output.stdout);
    assert_eq!(cluster.count("job/web/versions"), 2, "only the first poll and the diagnosis need the versions");
    assert!(cluster.count("acl/token/self") <= 5, "only those two and the three failed polls need the token");
    for words in ["No cluster leader", "ACL token not found", "watching web for 30 seconds"] {
        assert_eq!(output.stderr.matches(words).count(), 1, "{}", output.stderr);
    }
}

#[test]
fn it_does_not_wait_for_a_token_or_for_a_job() {
    let refusing = by_reading(|_, answer| answer.set(403, "ACL token not found"));
    let refused = refusing.run_line(2, "doctor --wait 10m web");
    assert_eq!(refusing.count("namespaces"), 1);
    // Both `nomad` and `doctor` would take `we` for a prefix of `web`.
    let cluster = PlayedCluster::changed(Token::Recommended, |path, answer| {
        if path.ends_with("prefix=we") {
            answer.set(200, "[]");
        }
    });
    snapshot!(reproducible([refused, cluster.run_line(2, "doctor --wait 10m we")]));
}

#[test]
fn wrong_arguments_are_refused_before_any_request() {
    let cluster = PlayedCluster::new(Token::Recommended);
    let lines = [
        "doctor --wait 10m",
        "doctor --wait 10m --submitted /dev/null web",
        "doctor --wait 600 web",
        "doctor --wait=-1m web",
        "doctor --wait 10m --format prometheus web",
    ];
    snapshot!(reproducible(lines.map(|line| cluster.run_line(2, line))));
    assert_eq!(cluster.requests(), [""; 0]);
}

#[test]
fn a_replaced_submission_fails_with_the_diagnosis() {
    let file = tempfile::NamedTempFile::new().unwrap();
    // Windows PowerShell redirects output as UTF-16.
    let receipt = concat!("\u{feff}", r#"{"EvalCreateIndex":47,"JobModifyIndex":47}"#, "\r\n");
    std::fs::write(&file, receipt.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()).unwrap();
    let line = format!("doctor --wait 10m --submitted {} shop/api", file.path().display());
    snapshot!(reproducible([PlayedCluster::new(Token::Recommended).run_line(1, &line)]));
}

#[test]
#[ignore = "slow"]
fn a_fault_that_begins_after_the_last_poll_fails_the_deploy() {
    let readings = AtomicUsize::new(0);
    let cluster = PlayedCluster::changed(Token::Recommended, move |path, answer| {
        // Only the reading for the diagnosis asks for the token a second time.
        if path.starts_with("acl/token/self") {
            readings.fetch_add(1, Ordering::SeqCst);
        } else if path.starts_with("client/allocation/") && readings.load(Ordering::SeqCst) > 1 {
            answer.body = answer.body.replace("\"success\"", "\"failure\"");
        }
    });
    let output = cluster.run_line(1, "doctor --wait 0s --json web");
    let report = diagnosis(&output);
    assert!(output.stderr.contains("watching web") && text(&report["gate"]["text"]).contains("alive"), "{report}");
    assert_eq!(problem(&report, "web")["check"], "check_failing");
}
