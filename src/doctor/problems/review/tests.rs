use serde_json::json;

use super::*;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::CauseBasis::{self, Proven, Suspected};
use crate::doctor::causes::decision::tests::candidate;
use crate::doctor::causes::evidence::CauseEvidence::*;
use crate::doctor::checks::support::shared_error::SharedError;
use crate::doctor::cluster::acts::{ActChange, CauseAct, ChangedObject};
use crate::doctor::cluster::errors::ClientError;
use crate::fsm::table::RowKey;
use crate::types::Index;

const EXIT: &str = "a task ended with exit code 1";
const MESSAGE: &str = "failed to set up the network";

fn moment(second: u64) -> Mark {
    Mark::at(Index(second), (1_800_000_000 + second as i64) * 1_000_000_000)
}

/// Returns an open problem that begins at this second, which is also its entry.
fn failure(job: &str, second: u64, node: &str, error: &str, candidates: Vec<Candidate>) -> Problem {
    let failure = json!({"task": "t", "trouble": "out_of_memory"});
    let symptom =
        serde_json::from_value(json!({"reschedules_exhausted": {"attempts": 1, "failure": failure}})).unwrap();
    let explanation = Arc::new(CauseExplanation::of(candidates));
    let stage = StageFacts {
        symptom,
        since: moment(second),
        until: None,
        explanation,
        error_kind: Some(ClientError::parse(error).kind),
    };
    let mut problem =
        Problem::new("reschedules_exhausted", ProblemObject::Job, &RowKey::new("default", job), stage.since);
    problem.cause = stage.cause().cloned();
    problem.evidence.nodes.push(node.to_owned());
    problem.links.error = Some(if error == EXIT { SharedError::common(error) } else { SharedError::exact(error) });
    problem.links.facts = serde_json::from_value(json!({"subject": job, "stages": [stage], "described": [0]})).unwrap();
    problem.worded()
}

/// Returns the problem of a job that has just got this image.
fn deployed(job: &str, image: &str, node: &str, error: &str, evidence: &[CauseEvidence]) -> Problem {
    let mut update = Candidate { version: Some(1), ..candidate(99, evidence) };
    let changes =
        serde_json::from_value(json!([{"value": {"within": null, "field": "image", "from": null, "to": image}}]))
            .unwrap();
    let object = ChangedObject::Job(RowKey::new("default", job));
    update.act.what = Arc::new(CauseAct { object, change: ActChange::Updated { version: 1, changes } });
    failure(job, 100, node, error, vec![update])
}

/// Returns the basis of the first problem's cause, and checks that the review can be repeated and taken back.
fn basis_of_first(original: &[Problem]) -> Option<CauseBasis> {
    let mut problems = original.to_vec();
    review(&mut problems);
    let mut again = problems.clone();
    review(&mut again);
    assert_eq!(again, problems);
    review(&mut again[..1]);
    assert_eq!(again[0], original[0]);
    problems[0].cause.as_ref().map(|cause| cause.basis)
}

#[test]
fn untouched_jobs_with_the_same_failure_speak_against_an_update() {
    let refusal = "Failed to pull `hub.test/web:2`: unauthorized";
    let table: &[(&str, &[CauseEvidence], &[&str], _)] = &[
        (MESSAGE, &[OldVersionStarts], &["alder"], None),
        (MESSAGE, &[NamedInError], &["birch"], Some(Proven)),
        (refusal, &[NamedInError], &["alder"], Some(Suspected)),
        (EXIT, &[OldVersionStarts], &["alder", "alder"], Some(Proven)),
        (EXIT, &[OldVersionStarts], &["birch"], Some(Suspected)),
        (EXIT, &[OldVersionStarts], &["birch", "birch"], None),
        (EXIT, &[NotWorkedSince, WorksOnOtherNodes], &["alder"], Some(Suspected)),
        (EXIT, &[NotWorkedSince, WorksOnOtherNodes], &["birch"], None),
    ];
    for (error, evidence, nodes, expected) in table {
        let mut problems = vec![deployed("web", "web:2", "birch", error, evidence)];
        problems.extend(nodes.iter().zip(["db", "api"]).map(|(node, job)| failure(job, 110, node, error, Vec::new())));
        assert_eq!(basis_of_first(&problems), *expected, "{error} {evidence:?} {nodes:?}");
    }
}

#[test]
fn two_updates_can_both_be_bad_but_four_are_doubtful() {
    let problems = ["web", "db", "api", "cart"].map(|job| deployed(job, job, job, EXIT, &[OldVersionStarts]));
    assert_eq!(basis_of_first(&problems[..2]), Some(Proven));
    assert_eq!(basis_of_first(&problems), Some(Suspected));
}

#[test]
fn jobs_with_the_same_new_image_do_not_clear_each_other() {
    let problems = ["web", "db", "api"].map(|job| deployed(job, "otel:2", "birch", MESSAGE, &[OldVersionStarts]));
    assert_eq!(basis_of_first(&problems), Some(Proven));
}

#[test]
fn a_dead_driver_explains_the_failures_shortly_before_its_report() {
    let dead = "Cannot connect to the Docker daemon";
    for (error, node, reported, expected) in [
        (dead, "birch", 130, Some(Proven)),
        (dead, "birch", 200, None),
        (dead, "alder", 130, None),
        (MESSAGE, "birch", 130, None),
    ] {
        let mut report = candidate(reported, &[SetState]);
        report.act.time = moment(reported).time;
        let broken =
            Problem { check: "driver_unhealthy".to_owned(), ..failure(node, reported, node, "", vec![report]) };
        assert_eq!(
            basis_of_first(&[failure("web", 100, "birch", error, Vec::new()), broken]),
            expected,
            "{error} {node} {reported}"
        );
    }
}
