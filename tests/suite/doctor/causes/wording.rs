//! Every output calls only a proven cause the cause, and prints each cause beside the stage that it explains.

use jiff::ToSpan;
use serde_json::json;

use crate::doctor::{CHECKS_A, LONG_NIGHT, VAULT_NIGHT, lines_about, printed};
use crate::report::page::passages_with;
use crate::support::commands::{fixture, run};
use crate::support::story::{Story, service};
use crate::support::transcript::{snapshot, transcript};

/// What each format prints about one job.
struct Outputs {
    terminal: String,
    markdown: String,
    html: String,
    metrics: String,
}

impl Outputs {
    fn of(job: &str, evidence: &str) -> Self {
        let path = fixture(evidence);
        let dir = tempfile::tempdir().unwrap();
        let page = dir.path().join("report.html");
        run(&["report", "-o", page.to_str().unwrap(), job, &path]);
        Outputs {
            terminal: run(&["doctor", job, &path]).stdout,
            markdown: run(&["report", "--format", "markdown", job, &path]).stdout,
            html: std::fs::read_to_string(page).unwrap(),
            metrics: run(&["doctor", "--format", "prometheus", job, &path]).stdout,
        }
    }

    /// Returns the terminal's text, the reports' lines about the incident, and the incident's series.
    fn excerpt(&self) -> String {
        let markdown = lines_about(&["- **", "| "], &self.markdown);
        let html = passages_with(self.html.split_once("<main>").unwrap().1.split("</section>").next().unwrap(), ": ");
        let metrics = lines_about(&["raftscope_incident_info{"], &self.metrics);
        format!("# Terminal\n{}\n# Markdown\n{markdown}# HTML\n{html}# Metrics\n{metrics}", self.terminal)
    }
}

#[test]
#[ignore = "slow"]
fn a_proven_cause_is_called_the_cause() {
    let outputs = Outputs::of("shop/checkout", VAULT_NIGHT);
    assert!(outputs.html.contains("●</text>"));
    snapshot!(outputs.excerpt());
}

/// No format may call the revert the cause.
#[test]
#[ignore = "slow"]
fn a_suspect_is_only_what_came_before() {
    let outputs = Outputs::of("payments/refunds", VAULT_NIGHT);
    assert!(outputs.html.contains("○</text>") && !outputs.html.contains("●</text>"));
    assert!(!outputs.metrics.contains("cause=\"") && !outputs.metrics.contains("sender=\""), "{}", outputs.metrics);
    snapshot!(outputs.excerpt());
}

/// The error of `card-api` names Vault, and `encoder` has never worked.
#[test]
#[ignore = "slow"]
fn what_is_known_takes_the_place_of_unknown() {
    snapshot!(["payments/card-api", "data/encoder"].map(|job| Outputs::of(job, VAULT_NIGHT).excerpt()).concat());
}

#[test]
#[ignore = "runs in CI"]
fn an_ended_problem_does_not_claim_that_its_job_has_never_worked() {
    snapshot!(transcript(&["doctor --all admin-ui night-1/server.tar.gz"]));
}

/// The update is only a suspect, because the compacted log cannot rule out that nodes had left shortly before.
#[test]
#[ignore = "slow"]
fn the_cause_of_an_earlier_stage_is_printed_with_its_own_symptom() {
    snapshot!(Outputs::of("platform/log-shipper", LONG_NIGHT).excerpt());
}

#[test]
#[ignore = "slow"]
fn the_change_of_a_user_comes_before_the_constraints_that_nomad_derived() {
    snapshot!(printed("doctor --until 666 reports", CHECKS_A));
}

#[test]
fn the_field_that_no_node_meets_comes_first() {
    let busy = || service("web").count(2).memory(99).command("/bin/new").constraint("${node.datacenter}", "dc1");
    let mut text = String::new();
    for update in [
        busy().task(json!({"Driver": "podman"})),
        busy().group(json!({"Networks": [{"Mode": "cni/mesh"}]})),
        busy().job(json!({"Datacenters": ["west"]})),
    ] {
        let mut story = Story::new();
        story.start_job(&service("web"));
        text += &story.submit(&update).find_no_node("web").wait(2.minutes()).printed("doctor web");
    }
    snapshot!(text);
}
