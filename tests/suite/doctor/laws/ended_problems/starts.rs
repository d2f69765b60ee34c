//! A problem begins no earlier than the row that shows it.

use super::facts::{JobFacts, seconds};
use super::{POST_MORTEMS, PostMortem};
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::support::doctor_json::{Moment, Problem};

const JOB: Rule = Rule { text: "a problem begins no earlier than its job", minimum: 500 };
const SERVICE: Rule = Rule { text: "a stale service begins no earlier than its registration", minimum: 1 };
const DEPLOYMENT: Rule = Rule { text: "a problem of a deployment begins no earlier than it", minimum: 30 };
const RESTORE: Rule = Rule { text: "a problem that a restore brings back begins no earlier than it", minimum: 1 };

/// A start can have the time of a request or of a client's clock, which may be this many seconds before its entry.
const CLOCK_SLACK: f64 = 3.0;

fn is_no_earlier(case: &PostMortem, since: Moment, index: u64) -> bool {
    let times = since.time.zip(case.facts.time(index));
    index <= case.facts.known_after
        || (since.index >= index && times.is_none_or(|(since, entry)| seconds(since) + CLOCK_SLACK >= entry))
}

/// Returns the first entry during the problem at which one of its allocations had a registration.
fn first_registration(case: &PostMortem, problem: &Problem) -> Option<u64> {
    let mut writes = Vec::new();
    for history in case.facts.registrations.values() {
        let current = history.0.range(..=problem.lead.since.index).next_back();
        for (index, alloc) in current.into_iter().chain(history.0.range(problem.lead.since.index..)) {
            if alloc.as_ref().is_some_and(|alloc| problem.evidence.allocations.contains(alloc)) {
                writes.push(*index);
            }
        }
    }
    writes.into_iter().min()
}

/// Returns true if the restore brought back the job, or one of the allocations that the problem cites.
fn is_brought_back(job: &JobFacts, problem: &Problem, restore: u64) -> bool {
    let is_wanted = |index| job.rows.at(index).is_some_and(|row| !row.stop);
    let mut cited = problem.evidence.allocations.iter().filter_map(|id| job.allocs.get(id));
    let has_revived_alloc = cited.any(|alloc| {
        alloc.at(restore - 1).is_none_or(|before| before.row.client_status == "complete")
            && alloc.at(restore).is_some_and(|after| !after.row.is_terminal())
    });
    has_revived_alloc || (is_wanted(restore) && !is_wanted(restore - 1))
}

fn check_start(case: &PostMortem, problem: &Problem, tally: &mut Tally) {
    let Problem { lead, evidence, .. } = problem;
    let mut check = |rule, since, index| {
        tally.check(rule, is_no_earlier(case, since, index), || {
            case.describe(problem, &format!("it is dated {since}, but its row is from entry {index}"))
        });
    };
    // A problem of several registrations cites only one, which need not be its first.
    if lead.check == "stale_service"
        && !lead.text.contains("the same goes for")
        && let Some(registered) = first_registration(case, problem)
    {
        check(SERVICE, lead.since, registered);
    }
    let created = evidence.deployments.iter().filter_map(|id| case.facts.deployments.get(id)).min();
    // The evidence belongs to the leading symptom, which may have followed others.
    let stage = problem.stages.iter().rfind(|stage| stage.check == lead.check).unwrap_or(lead);
    if let Some(&created) = created {
        check(DEPLOYMENT, stage.since, created);
    }
    let Some(job) = case.facts.job_of(problem) else { return };
    let Some(&registered) = job.rows.0.keys().next() else { return };
    // If a job came with a backup of another cluster, its problem may really have begun in that cluster.
    if case.facts.has_seen_start(problem) && !case.facts.restores.contains(&registered) {
        check(JOB, lead.since, registered);
    }
    for &restore in case.facts.restores.iter().filter(|restore| (registered + 1..lead.end()).contains(restore)) {
        let mut family = std::iter::once(job).chain(case.facts.runs_of(problem));
        let is_new = family.any(|job| is_brought_back(job, problem, restore));
        tally.check(RESTORE, !is_new || is_no_earlier(case, lead.since, restore), || {
            case.describe(problem, &format!("only the restore at index {restore} brought it back"))
        });
    }
}

fn check_post_mortem(case: &PostMortem, tally: &mut Tally) {
    for problem in &case.answer.problems {
        check_start(case, problem, tally);
    }
}

#[test]
#[ignore = "slow"]
fn a_problem_begins_no_earlier_than_its_row() {
    try_law(&[JOB, SERVICE, DEPLOYMENT, RESTORE], &POST_MORTEMS, check_post_mortem);
}
