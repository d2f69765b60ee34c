//! Tests when the problems of other jobs hold a repair back. Each second has one entry.

use std::sync::Arc;

use super::*;
use crate::doctor::advice::objections::settle_repairs;
use crate::doctor::causes::evidence::CauseEvidence::NotWorkedSince;
use crate::doctor::problems::ending::ProblemEnding;
use crate::doctor::problems::facts::DatedError;
use crate::doctor::problems::repair::{ProblemRepair, RepairBasis, RepairKind};
use crate::doctor::problems::samples::{EXIT, deployed, failure, moment};
use crate::fsm::table::RowKey;

const UNREACHABLE: &str = "Failed to pull `hub.test/db:1`: dial tcp 192.0.2.7:443: connect: connection refused";
const REFUSED: &str = "Failed to pull `hub.test/db:1`: unauthorized: authentication required";
const MISSING: &str = "Failed to pull `hub.test/db:1`: manifest unknown";

/// Returns the problem of a job that began at second 100, and whose repair needs the registry `hub.test`.
fn with_repair(error: &str) -> ProblemRecord {
    let mut problem = ProblemRecord { outage: true, ..failure("web", 100, "birch", error, Vec::new()) };
    let repair = ProblemRepair { kind: RepairKind::Revert, command: "nomad job revert web 0".to_owned(), note: None };
    let needs = [Dependency::Registry("hub.test".to_owned()).id()].into();
    let dependent = RepairProposal {
        replaces_working: false,
        repair: repair.clone(),
        basis: RepairBasis::State,
        needs,
        choices: BTreeSet::new(),
        objection: None,
        hint: None,
    };
    problem.repair = Some(repair);
    problem.links.proposal = Some(Box::new(dependent));
    problem
}

/// Returns the problem of a job that has had this error since second 90, and that Nomad keeps trying.
fn trying(job: &str, error: &str) -> ProblemRecord {
    failure(job, 90, "alder", error, Vec::new())
}

/// Returns the problem of a job that could not reach the registry, and whose last attempt was at this second.
fn given_up(second: u64) -> ProblemRecord {
    let mut problem = trying("stuck", UNREACHABLE);
    Arc::make_mut(problem.links.facts.as_mut().unwrap()).stages[0].details.given_up = Some(moment(second));
    problem
}

/// Returns the problem of a job that could not reach the registry, and that recovered at this second.
fn ended(second: u64, kind: EndingKind) -> ProblemRecord {
    let ending = Some(ProblemEnding { kind, recovered: true, act: None, retry: None }.into());
    ProblemRecord { open: false, until: Some(moment(second)), ending, ..trying("back", UNREACHABLE) }
}

fn hints(problem: &ProblemRecord) -> Vec<String> {
    problem.links.hints.iter().map(ToString::to_string).collect()
}

/// Returns true if the repair of a job with this error becomes a hint beside the other problems.
fn is_held_back(error: &str, others: &[ProblemRecord]) -> bool {
    let mut problems = [&[with_repair(error)], others].concat();
    settle_repairs(&mut problems);
    assert_eq!(problems[0].repair.is_none(), hints(&problems[0]).len() == 1);
    problems[0].repair.is_none()
}

#[test]
fn a_repair_becomes_a_hint_that_says_what_comes_first_and_then_a_repair_again() {
    let mut problems = [with_repair(EXIT), trying("db", UNREACHABLE)];
    settle_repairs(&mut problems);
    settle_repairs(&mut problems);
    let hint = "The registry hub.test must work again first, because it has failed for db. Then run \
                `nomad job revert web 0`.";
    assert_eq!((&problems[0].repair, &hints(&problems[0])[..]), (&None, &[hint.to_owned()][..]));
    settle_repairs(&mut problems[..1]);
    assert!(problems[0].repair.is_some() && hints(&problems[0]).is_empty());
}

#[test]
fn another_registry_and_a_missing_image_are_no_obstacle() {
    assert!(!is_held_back(EXIT, &[trying("db", &UNREACHABLE.replace("hub", "mirror"))]));
    assert!(!is_held_back(EXIT, &[trying("db", MISSING)]));
}

#[test]
fn the_error_of_a_job_that_was_given_up_counts_until_another_job_recovers_by_itself() {
    assert!(is_held_back(EXIT, &[given_up(120)]));
    assert!(!is_held_back(EXIT, &[given_up(120), ended(130, EndingKind::NoAct)]));
    assert!(is_held_back(EXIT, &[given_up(120), ended(110, EndingKind::NoAct)]));
    assert!(is_held_back(EXIT, &[given_up(120), ended(130, EndingKind::Repaired)]));
    assert!(is_held_back(EXIT, &[trying("db", UNREACHABLE), ended(130, EndingKind::NoAct)]));
}

#[test]
fn a_new_image_that_has_started_shows_that_its_registry_works() {
    let crashing = |image| deployed("api", image, "birch", EXIT, &[NotWorkedSince]);
    assert!(!is_held_back(EXIT, &[given_up(95), crashing("hub.test/api:2")]));
    assert!(is_held_back(EXIT, &[given_up(100), crashing("hub.test/api:2")]), "the pull may have come first");
    assert!(is_held_back(MISSING, &[given_up(95)]));
    assert!(is_held_back(EXIT, &[given_up(95), crashing("mirror.test/api:2")]));
    assert_eq!(recoveries([given_up(95), crashing("hub.test/api:2")].iter()), ["api".to_owned()].into());
}

#[test]
fn a_provider_that_is_down_withholds_only_a_revert_that_replaces_what_works() {
    for replaces_working in [false, true] {
        let mut reader = with_repair(EXIT);
        let proposal = reader.links.proposal.as_mut().unwrap();
        proposal.needs = [Dependency::Job(RowKey::new("default", "db")).id()].into();
        proposal.replaces_working = replaces_working;
        let mut problems = [reader, ProblemRecord { object: "db".to_owned(), ..with_repair(EXIT) }];
        settle_repairs(&mut problems);
        assert_eq!(problems[0].repair.is_none(), replaces_working);
        assert!(hints(&problems[0])[0].starts_with("web reads a service of db"), "{:?}", hints(&problems[0]));
    }
}

#[test]
fn one_of_two_providers_is_enough() {
    let mut reader = with_repair(EXIT);
    let providers = ["blue", "green"].map(|job| Dependency::Job(RowKey::new("default", job)).id());
    reader.links.proposal.as_mut().unwrap().choices = [providers.into()].into();
    reader.links.proposal.as_mut().unwrap().replaces_working = true;
    let down = |job: &str| ProblemRecord { object: job.to_owned(), ..with_repair(EXIT) };
    let mut problems = [reader, down("blue"), down("green")];
    settle_repairs(&mut problems);
    assert!(problems[0].repair.is_none());
    settle_repairs(&mut problems[..2]);
    assert!(problems[0].repair.is_some());
}

#[test]
fn the_refused_login_of_one_other_job_counts_until_the_registry_answers_again() {
    let refused = |job| trying(job, REFUSED);
    assert!(is_held_back(EXIT, &[refused("db")]));
    assert!(is_held_back(EXIT, &[refused("db"), ended(80, EndingKind::NoAct)]));
    assert!(!is_held_back(EXIT, &[refused("db"), ended(130, EndingKind::NoAct)]));
    assert!(!is_held_back(MISSING, &[refused("db")]));
    assert!(is_held_back(MISSING, &[refused("db"), refused("api")]));
    assert!(is_held_back(REFUSED, &[ended(130, EndingKind::NoAct)]), "the job's own login is still refused");
    let crashing = deployed("api", "hub.test/api:2", "birch", EXIT, &[NotWorkedSince]);
    assert!(!is_held_back(EXIT, &[failure("db", 100, "alder", REFUSED, Vec::new()), crashing]));
}

#[test]
fn a_refusal_dates_from_its_error_and_not_from_the_start_of_its_stage() {
    let mut refused = trying("db", REFUSED);
    let facts = Arc::make_mut(refused.links.facts.as_mut().unwrap());
    let failure = facts.stages[0].symptom.failure().unwrap().clone();
    facts.errors.push(DatedError { failure, pattern: String::new(), since: moment(200) });
    assert!(is_held_back(EXIT, &[refused, ended(130, EndingKind::NoAct)]));
}

#[test]
fn the_hint_does_not_claim_that_the_refusal_of_another_job_holds_for_this_one() {
    let mut problems = [with_repair(EXIT), trying("db", REFUSED)];
    settle_repairs(&mut problems);
    let hint = "The registry hub.test has refused the login of db. If it accepts the login of web, run \
                `nomad job revert web 0`.";
    assert_eq!(hints(&problems[0]), [hint]);
}

#[test]
fn any_refused_login_holds_back_the_repair_of_a_job_that_has_something_to_lose() {
    let mut replacing = with_repair(MISSING);
    replacing.links.proposal.as_mut().unwrap().replaces_working = true;
    for problem in [replacing, ProblemRecord { outage: false, ..with_repair(MISSING) }] {
        let mut problems = [problem, trying("db", REFUSED)];
        settle_repairs(&mut problems);
        assert_eq!(problems[0].repair, None);
    }
}
