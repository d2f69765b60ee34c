use super::*;
use crate::doctor::causes::decision::tests::candidate;
use crate::doctor::causes::evidence::CauseEvidence::{NamedInError, NotWorkedSince};
use crate::doctor::checks::CheckId;
use crate::doctor::incidents::members;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::problems::samples::{EXIT, OTHER_EXIT, RARE_EXIT, deployed, failure, moment};
use crate::doctor::types::places::{NodeTrait, Place};
use crate::doctor::types::terms::ProblemObject;
use crate::fsm::table::global;

const FAILED_CHECK: &str = "healthcheck: check \"ready\" unhealthy";

/// Returns the objects of each incident, as in `a b | c`. The order of the problems must not matter.
fn incidents(mut problems: Vec<ProblemRecord>) -> String {
    let words = |problems: &[ProblemRecord]| {
        let problems: Vec<_> = problems.iter().map(|problem| problem.clone().render(moment(1000))).collect();
        let members = members::of(&problems);
        let mut all: Vec<_> = group(&members)
            .iter()
            .map(|group| {
                let mut names: Vec<_> = group.members.iter().map(|member| &*member.problem.object).collect();
                names.sort_unstable();
                names.join(" ")
            })
            .collect();
        all.sort();
        all.join(" | ")
    };
    let first = words(&problems);
    problems.reverse();
    assert_eq!(words(&problems), first);
    first
}

/// Returns the jobs `a`, `b` and so on. Each fails on a node of its own, and begins at one of these seconds.
fn failing(error: &str, seconds: &[u64]) -> Vec<ProblemRecord> {
    let jobs = ["a", "b", "c", "d"].into_iter().zip(seconds);
    jobs.map(|(job, second)| failure(job, *second, job, error, Vec::new())).collect()
}

fn unreachable(host: &str) -> String {
    format!("Failed to pull `{host}/web:1`: dial tcp 192.0.2.7:443: connect: connection refused")
}

/// Returns a node of a cluster of 20 that goes down. `rack` is a trait that it shares with three others.
fn silent_node(name: &str, pool: &str, rack: &str) -> ProblemRecord {
    let mut problem = ProblemRecord::new(CheckId::NodeDown, ProblemObject::Node, &global(name), moment(100));
    problem.id = name.to_owned();
    problem.evidence.nodes.push(name.to_owned());
    let traits = vec![NodeTrait { text: format!("meta.rack = {rack}"), nodes: 4 }];
    problem.links.clues.place =
        Some(Place { traits, pool: Some(pool.to_owned()), cluster_size: 20, ..Place::default() });
    problem
}

#[test]
fn the_name_of_a_check_and_an_exit_code_are_not_enough() {
    for error in [FAILED_CHECK, EXIT] {
        assert_eq!(incidents(failing(error, &[100, 101])), "a | b", "{error}");
        assert_eq!(incidents(failing(error, &[100, 200, 300])), "a | b | c", "{error}");
    }
}

#[test]
fn three_jobs_of_a_pool_that_begin_to_fail_together_are_one_incident() {
    for error in [FAILED_CHECK, EXIT] {
        assert_eq!(incidents(failing(error, &[100, 110, 125, 300])), "a b c | d", "{error}");
        let mut in_two_pools = failing(error, &[100, 110, 125]);
        in_two_pools[2].links.clues.place.as_mut().unwrap().pool = Some("edge".to_owned());
        assert_eq!(incidents(in_two_pools), "a | b | c", "{error}");
    }
}

#[test]
fn a_job_with_a_suspect_of_its_own_does_not_count_towards_three() {
    let mut problems = failing(EXIT, &[100, 110]);
    problems.push(deployed("web", "web:2", "birch", EXIT, &[NotWorkedSince]));
    assert_eq!(incidents(problems), "a | b | web");
}

#[test]
fn the_host_in_an_error_joins_jobs_and_keeps_them_apart() {
    let mut problems = failing(&unreachable("hub.test"), &[100, 400]);
    problems.push(failure("z", 250, "z", &unreachable("mirror.test"), Vec::new()));
    assert_eq!(incidents(problems), "a b | z");
}

#[test]
fn a_proven_cause_joins_its_jobs_and_no_others() {
    let caused = |job, second| failure(job, second, job, EXIT, vec![candidate(90, &[NamedInError])]);
    let mut problems = failing(EXIT, &[100]);
    problems.extend([caused("x", 100), caused("y", 400)]);
    assert_eq!(incidents(problems), "a | x y");
}

#[test]
fn nodes_that_go_down_in_one_minute_need_more_in_common() {
    let nodes = |pools: [&str; 3], racks: [&str; 3]| {
        incidents((0..3).map(|at| silent_node(&format!("n{at}"), pools[at], racks[at])).collect::<Vec<_>>())
    };
    assert_eq!(nodes(["web", "gpu", "edge"], ["r1", "r2", "r3"]), "n0 | n1 | n2");
    assert_eq!(nodes(["web", "gpu", "edge"], ["r1"; 3]), "n0 n1 n2");
    assert_eq!(nodes(["default"; 3], ["r1", "r2", "r3"]), "n0 | n1 | n2");
    assert_eq!(nodes(["web"; 3], ["r1", "r2", "r3"]), "n0 n1 n2");
}

#[test]
fn jobs_that_exit_with_1_after_their_own_updates_stay_apart() {
    let problems = ["a", "b", "c", "d"].map(|job| deployed(job, job, "birch", EXIT, &[NotWorkedSince]));
    assert_eq!(incidents(problems.into()), "a | b | c | d");
}

#[test]
fn a_node_does_not_join_jobs_that_each_have_another_exit_code() {
    let on_one_node = |errors: [&str; 3]| {
        let place = Place { node: Some("ash".into()), is_node_failing: true, cluster_size: 2, ..Place::default() };
        let mut problems = Vec::new();
        for ((job, second), error) in [("a", 100), ("b", 200), ("c", 300)].into_iter().zip(errors) {
            let mut problem = failure(job, second, "ash", error, Vec::new());
            problem.links.clues.place = Some(place.clone());
            problems.push(problem);
        }
        incidents(problems)
    };
    assert_eq!(on_one_node([EXIT, EXIT, OTHER_EXIT]), "a b c");
    assert_eq!(on_one_node([EXIT, RARE_EXIT, OTHER_EXIT]), "a | b | c");
}
