use super::*;
use crate::doctor::causes::cause::CauseBasis::{self, Proven, Suspected};
use crate::doctor::causes::decision::tests::candidate;
use crate::doctor::causes::evidence::CauseEvidence::*;
use crate::doctor::checks::CheckId;
use crate::doctor::problems::samples::{EXIT, RARE_EXIT, deployed, failure, moment};

const MESSAGE: &str = "failed to set up the network";

/// Returns the basis of the first problem's cause, and checks that the review can be repeated and taken back.
fn basis_of_first(original: &[ProblemRecord]) -> Option<CauseBasis> {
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
        (EXIT, &[OldVersionStarts], &["birch", "birch"], Some(Suspected)),
        (EXIT, &[NotWorkedSince, WorksOnOtherNodes], &["alder"], Some(Suspected)),
        (EXIT, &[NotWorkedSince, WorksOnOtherNodes], &["birch"], Some(Suspected)),
        (RARE_EXIT, &[OldVersionStarts], &["birch", "birch"], None),
        (RARE_EXIT, &[NotWorkedSince, WorksOnOtherNodes], &["birch"], None),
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
fn a_job_whose_own_update_bears_on_its_error_clears_no_other_update() {
    let problems = ["web", "db", "api"].map(|job| deployed(job, job, "birch", MESSAGE, &[NotWorkedSince]));
    assert_eq!(basis_of_first(&problems), Some(Suspected));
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
            ProblemRecord { check: CheckId::DriverUnhealthy.into(), ..failure(node, reported, node, "", vec![report]) };
        assert_eq!(
            basis_of_first(&[failure("web", 100, "birch", error, Vec::new()), broken]),
            expected,
            "{error} {node} {reported}"
        );
    }
}
