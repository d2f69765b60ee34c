//! Every output calls only a proven cause the cause, and prints each cause beside the stage that it explains.

use jiff::ToSpan;
use serde_json::json;

use crate::doctor::{CHECKS_A, LONG_NIGHT, VAULT_NIGHT, assert_prints};
use crate::support::commands::{fixture, run};
use crate::support::story::{Story, service};

/// Returns the terminal's text, the Markdown, the HTML without bold type, and the metrics for one job.
fn outputs(job: &str, evidence: &str) -> [String; 4] {
    let (path, dir) = (fixture(evidence), tempfile::tempdir().unwrap());
    let page = dir.path().join("report.html");
    run(&["report", "-o", page.to_str().unwrap(), job, &path]);
    [
        run(&["doctor", job, &path]).stdout,
        run(&["report", "--format", "markdown", job, &path]).stdout.replace("**", ""),
        std::fs::read_to_string(page).unwrap().replace("<strong>", "").replace("</strong>", ""),
        run(&["doctor", "--format", "prometheus", job, &path]).stdout,
    ]
}

#[test]
#[ignore = "slow"]
fn a_proven_cause_is_called_the_cause() {
    let all = outputs("shop/checkout", VAULT_NIGHT);
    for output in &all {
        assert!(output.contains("Cause: marek deleted the ACL policy"), "{output}");
    }
    let [_, markdown, html, metrics] = all;
    assert!(markdown.contains("| 893 | cause |") && html.contains("●</text>"), "{markdown}");
    assert!(metrics.contains(",cause=\"marek deleted") && metrics.contains("sender=\"marek\""), "{metrics}");
}

#[test]
#[ignore = "slow"]
fn a_suspect_is_only_what_came_before() {
    let all = outputs("payments/refunds", VAULT_NIGHT);
    for output in &all {
        assert!(output.contains("What came before: tomas reverted payments/refunds"), "{output}");
        assert!(!output.contains("Cause: "), "{output}");
    }
    let [_, markdown, html, metrics] = all;
    assert!(markdown.contains("| 1332 | came before |") && !markdown.contains("| cause |"), "{markdown}");
    assert!(html.contains("○</text>") && !html.contains("●</text>"));
    assert!(metrics.contains("suspect=\"tomas reverted"), "{metrics}");
    assert!(!metrics.contains("cause=\"") && !metrics.contains("sender=\""), "{metrics}");
}

#[test]
#[ignore = "slow"]
fn what_is_known_takes_the_place_of_unknown() {
    for (job, words) in
        [("payments/card-api", "outside the log; the error names Vault"), ("data/encoder", "he job has never worked")]
    {
        for output in outputs(job, VAULT_NIGHT) {
            assert!(output.contains(words), "{output}");
            assert!(!output.contains("cause is unknown") && !output.contains("Cause: unknown"), "{output}");
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn an_ended_problem_does_not_claim_that_its_job_has_never_worked() {
    let text = run(&["doctor", "--all", "admin-ui", &fixture("night-1/server.tar.gz")]).stdout;
    assert!(text.contains("The job had not worked before.") && !text.contains("never worked"), "{text}");
}

#[test]
#[ignore = "slow"]
fn the_cause_of_an_earlier_stage_is_printed_with_its_own_symptom() {
    for output in &outputs("platform/log-shipper", LONG_NIGHT)[..3] {
        let (before, _) = output.split_once(": tomasz updated platform/log-shipper").unwrap();
        // The log is compacted, so it cannot rule out that nodes had left shortly before.
        assert!(before.ends_with("What came before the earlier failed placement"), "{before}");
    }
}

#[test]
#[ignore = "slow"]
fn the_change_of_a_user_comes_before_the_constraints_that_nomad_derived() {
    assert_prints("doctor --until 666 reports", CHECKS_A, &["to version 1: network mode host → bridge"]);
}

#[test]
fn the_field_that_no_node_meets_comes_first() {
    let busy = || service("web").count(2).memory(99).command("/bin/new").constraint("${node.datacenter}", "dc1");
    for (update, field) in [
        (busy().task(json!({"Driver": "podman"})), "driver"),
        (busy().group(json!({"Networks": [{"Mode": "cni/mesh"}]})), "network"),
        (busy().job(json!({"Datacenters": ["west"]})), "datacenters"),
    ] {
        let mut story = Story::new();
        story.run(&service("web"));
        let text = story.submit(&update).find_no_node("web").wait(2.minutes()).ask(&["doctor", "web"]).stdout;
        assert!(text.contains(&format!("to version 1: {field}")), "{text}");
    }
}
