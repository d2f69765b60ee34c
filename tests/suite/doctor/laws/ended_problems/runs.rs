//! A run's outcome comes from its allocations. Its failure is decided once, for the run and its parent.

use std::collections::BTreeSet;

use raftscope::fsm::row::Job;
use raftscope::types::JobKey;

use super::facts::{AllocFacts, JobFacts, job_key, printed_name};
use super::listing::ListedProblem;
use super::{POST_MORTEMS, PostMortem};
use crate::laws::support::answer::stdout_of;
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::support::doctor_json::Problem;

const VERDICT: Rule = Rule { text: "the verdict on a run agrees with its allocations", minimum: 50 };
const PARENT: Rule = Rule { text: "the verdict on a parent does not deny a run's success", minimum: 20 };
const ONCE: Rule = Rule { text: "a failure among a parent's failing runs is not also listed as ended", minimum: 10 };
const CERTAINTY: Rule = Rule { text: "an act is not both the cause of failing runs and a suspect", minimum: 10 };

/// In a log with more entries, the law asks only about runs whose status differs from what their allocations show.
const LONG_LOG: u64 = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RunState {
    Running,
    Succeeded,
    /// It had succeeded when a restore made it look unfinished.
    Revived,
    Failed,
}

impl RunState {
    /// Returns `None` if the allocations leave room for doubt.
    fn at(run: &JobFacts, index: u64) -> Option<Self> {
        let job = run.rows.at(index).filter(|job| !job.stop)?;
        let is_own = |alloc: &&AllocFacts| alloc.row.indexes.create > job.job_modify_index;
        let last: Vec<_> = run.allocs_at(index).filter(is_own).filter(|alloc| alloc.row.next.is_empty()).collect();
        let is_stopping = run.allocs_at(index).any(|alloc| alloc.is_running() && alloc.row.is_server_terminal());
        if is_stopping || last.is_empty() || last.iter().any(|alloc| alloc.row.is_server_terminal()) {
            return None;
        }
        let are_all = |status: &str| last.iter().all(|alloc| alloc.row.client_status == status);
        let are_all_placed = last.len() as i64 >= job.groups.iter().map(|group| group.count).sum();
        if are_all("failed") {
            Some(RunState::Failed)
        } else if are_all_placed && are_all("complete") {
            Some(RunState::Succeeded)
        } else {
            (are_all_placed && last.iter().all(|alloc| alloc.is_running())).then_some(RunState::Running)
        }
    }

    fn at_end(run: &JobFacts, case: &PostMortem) -> Option<Self> {
        let state = RunState::at(run, case.answer.at.index)?;
        let mut earlier = case.facts.restores.iter().filter_map(|restore| RunState::at(run, restore - 1));
        let is_revived = state == RunState::Running && earlier.any(|state| state == RunState::Succeeded);
        Some(if is_revived { RunState::Revived } else { state })
    }

    fn allows(self, verdict: &str) -> bool {
        let says_any = |phrases: &[&str]| phrases.iter().any(|phrase| verdict.contains(phrase));
        // A fact below the headline can say that a task has ended, while its allocation still runs.
        let has_ended = verdict.lines().next().is_some_and(|headline| headline.contains("has ended"));
        match self {
            RunState::Running => !has_ended && !says_any(&["has finished", "did not complete"]),
            RunState::Succeeded => says_any(&["succeeded"]),
            RunState::Revived => !says_any(&["has not finished", "is starting", "did not complete"]),
            RunState::Failed => !says_any(&["succeeded", "has been running", "is starting", "no allocation shows"]),
        }
    }
}

/// A job with an open problem has no verdict.
fn verdict(case: &PostMortem, key: &JobKey) -> Option<String> {
    let text = stdout_of(&["doctor", &format!("job:{key}")], &case.path);
    text.split("\n\n").find_map(|card| card.strip_prefix(&printed_name(key))).map(str::to_owned)
}

fn check_verdicts(case: &PostMortem, job: &Job, state: RunState, tally: &mut Tally) {
    let describe = |key: &JobKey, said: &str| {
        format!("raftscope doctor job:{key} {}\n{key}{said}\n{} is {state:?}", case.path.display(), job.key)
    };
    if let Some(said) = verdict(case, &job.key) {
        tally.check(VERDICT, state.allows(&said), || describe(&job.key, &said));
    }
    let parent = job.parent().and_then(|key| case.facts.jobs.get(&key)?.rows.at(case.answer.at.index));
    if matches!(state, RunState::Succeeded | RunState::Revived)
        && let Some(parent) = parent.filter(|parent| parent.indexes.create < job.indexes.create)
        && let Some(said) = verdict(case, &parent.key)
    {
        tally.check(PARENT, !said.contains("no run of it that succeeded"), || describe(&parent.key, &said));
    }
}

/// Returns the entries of the acts that the problems give after a label.
fn acts<'a>(listed: &[&'a ListedProblem], label: &str) -> BTreeSet<&'a str> {
    let facts = listed.iter().flat_map(|one| &one.details).filter_map(|line| line.strip_prefix(label));
    // A fact about one stage begins with that stage, in parentheses.
    let lines = facts.filter(|fact| !fact.starts_with('('));
    lines.filter_map(|line| line.split_once(", entry ")?.1.split(')').next()).collect()
}

fn check_failing_runs(case: &PostMortem, problem: &Problem, tally: &mut Tally) {
    let name = printed_name(&job_key(problem).unwrap());
    let Some(parent) = case.listed.iter().find(|one| one.name == name && one.has_period_of(problem)) else { return };
    let entries = problem.lead.since.index..problem.lead.end();
    let mut listed = Vec::new();
    for run in case.facts.runs_of(problem) {
        let mut writes = run.rows.0.range(entries.clone());
        if !writes.any(|(index, _)| RunState::at(run, *index) == Some(RunState::Failed)) {
            continue;
        }
        let name = printed_name(&run.rows.first().key);
        // A wait for a node or for a replacement ends by the time that the first allocation fails. It is another problem.
        let is_failure = |one: &&ListedProblem| {
            let mut losses = case.answer.problems.iter().filter(|other| other.lead.check == "allocs_lost");
            !losses.any(|loss| one.has_period_of(loss))
                && run.allocs_at(one.until.unwrap_or(u64::MAX)).any(|alloc| alloc.row.client_status == "failed")
        };
        listed.extend(case.listed.iter().filter(|one| one.name == name).filter(is_failure));
    }
    let ended: Vec<_> = listed.iter().filter(|one| one.has_ended).map(|one| &one.headline).collect();
    tally.check(ONCE, ended.is_empty(), || case.describe(problem, &format!("the text also lists {ended:?}")));
    listed.push(parent);
    let both = &acts(&listed, "Cause: ") & &acts(&listed, "Suspect: ");
    tally.check(CERTAINTY, both.is_empty(), || case.describe(problem, &format!("the entries {both:?} are both")));
}

fn check_post_mortem(case: &PostMortem, tally: &mut Tally) {
    // Each question replays the log, so one run stands for all that are alike.
    let mut asked = BTreeSet::new();
    for run in case.facts.jobs.values().filter(|job| !job.is_long_running()) {
        let (Some(job), Some(state)) = (run.rows.at(case.answer.at.index), RunState::at_end(run, case)) else {
            continue;
        };
        let usual_status = if state == RunState::Running { "running" } else { "dead" };
        let is_unusual = state == RunState::Revived || job.status != usual_status;
        if (is_unusual || case.answer.at.index <= LONG_LOG)
            && asked.insert((state, job.status.as_str(), job.parent().is_some()))
        {
            check_verdicts(case, job, state, tally);
        }
    }
    for problem in case.answer.problems.iter().filter(|problem| problem.lead.check == "runs_failing") {
        check_failing_runs(case, problem, tally);
    }
}

#[test]
#[ignore = "slow"]
fn a_run_has_the_outcome_of_its_allocations() {
    try_law(&[VERDICT, PARENT, ONCE, CERTAINTY], &POST_MORTEMS, check_post_mortem);
}
