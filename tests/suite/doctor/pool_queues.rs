//! A node pool of Nomad 2.1 can hold back batch jobs. There is no recording of that, so the settings here are made up.

use jiff::ToSpan;
use serde_json::{Value, json};

use super::sentences;
use crate::support::commands::{Output, run_to};
use crate::support::story::{JobSpec, Story, batch, service};
use crate::support::transcript::snapshot;

/// Returns the sentences of the first problem in an answer in JSON.
#[track_caller]
fn first_problem(answer: &Output) -> String {
    sentences(&answer.json()["problems"][0])
}

fn queue() -> Value {
    json!({"MadeUpQueue": {"Type": "fifo"}})
}

fn waiting(job: JobSpec, pool: Value) -> Story {
    let mut story = Story::new();
    story.configure_pool("gpu", pool).submit(&job.job(json!({"NodePool": "gpu"}))).wait(1.hour());
    story
}

#[test]
fn a_batch_job_that_waits_in_a_pool_with_an_unknown_setting_is_a_warning() {
    let mut text = String::new();
    for pool in [queue(), json!({"SchedulerConfiguration": queue()})] {
        let mut story = waiting(batch("train"), pool);
        text += &first_problem(&story.answer_to(&["doctor", "--json"]).expect_code(0));
        story.configure_pool("gpu", json!({})).answer_to(&["doctor"]).expect_code(1);
    }
    snapshot!(text);
}

#[test]
fn other_waits_remain_errors() {
    let known =
        json!({"Meta": {"a": "b"}, "SchedulerConfiguration": {"SchedulerAlgorithm": "spread"}, "MadeUpQueue": null});
    waiting(batch("train"), known).answer_to(&["doctor"]).expect_code(1);
    waiting(service("web"), queue()).answer_to(&["doctor"]).expect_code(1);
    waiting(batch("train"), queue()).find_no_memory("train").wait(1.hour()).answer_to(&["doctor"]).expect_code(1);
    let pause = json!({"PauseEvalBroker": true});
    waiting(batch("train"), queue()).configure_scheduler(pause).wait(1.hour()).answer_to(&["doctor"]).expect_code(1);
}

#[test]
fn a_queue_does_not_explain_the_wait_of_other_evaluations() {
    let mut story = Story::new();
    story
        .configure_pool("gpu", queue())
        .submit(&batch("train").job(json!({"NodePool": "gpu"})))
        .complete_evals("train");
    story.evaluate_for("train", "node-drain");
    snapshot!(story.wait(1.hour()).answer_to(&["doctor"]).expect_code(1));
}

#[test]
#[ignore = "runs in CI"]
fn a_backlog_of_queued_evaluations_is_a_warning() {
    let mut story = waiting(batch("train"), queue());
    for _ in 0..1000 {
        story.evaluate_for("train", "job-register");
    }
    let report = story.wait(5.hours()).answer_to(&["doctor", "--json"]).expect_code(0).stdout;
    assert!(report.contains("eval_flood"), "{report}");
}

/// Only the first pool has the setting.
#[test]
fn a_printed_state_shows_the_setting() {
    let mut text = String::new();
    for (pool, code) in [(queue(), 0), (json!({}), 1)] {
        let mut story = waiting(batch("train"), pool);
        // The newest row gives a printed state its time.
        story.start_job(&service("web"));
        let print = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&print, story.answer_to(&["state", "--json"]).stdout).unwrap();
        text +=
            &first_problem(&run_to(code, &["doctor", "--json", "--allow-incomplete", print.path().to_str().unwrap()]));
    }
    snapshot!(text);
}

/// Only the first pool has the setting.
#[cfg(feature = "live")]
#[test]
fn a_running_cluster_is_asked_for_its_pools() {
    use crate::live_cluster::server::{PlayedCluster, Token};

    let mut text = String::new();
    for (pool, code) in [(queue(), 0), (json!({}), 1)] {
        let state = waiting(batch("train"), pool).answer_to(&["state", "--json", "--unsafe-show-secrets"]).json();
        let mut stub = state["Jobs"][0].clone();
        stub["Periodic"] = false.into();
        stub["ParameterizedJob"] = false.into();
        stub["JobSummary"] = state["JobSummaries"][0].clone();
        let cluster = PlayedCluster::changed(Token::Recommended, move |path, answer| {
            let body = match path.split('?').next().unwrap() {
                "jobs" => json!([stub]),
                "job/train/versions" => json!({"Versions": state["Jobs"]}),
                "evaluations" => state["Evals"].clone(),
                "node/pools" => state["NodePools"].clone(),
                "allocations" | "deployments" | "services" | "nodes" | "volumes" => json!([]),
                _ => return,
            };
            answer.set(200, &body.to_string());
        });
        text += &first_problem(&cluster.run_line(code, "doctor --json"));
    }
    snapshot!(text);
}
