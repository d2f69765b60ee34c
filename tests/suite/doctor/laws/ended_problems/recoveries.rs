//! "Recovered" means that what failed works again, and an act gets the credit only if it can have led to that.

use super::facts::{AllocFacts, JobFacts, RowHistory};
use super::{POST_MORTEMS, PostMortem};
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::support::doctor_json::Problem;

const RECOVERED: Rule = Rule { text: "after a recovery, what had failed runs again", minimum: 200 };
const ORDER: Rule = Rule { text: "a credited act came before the allocation that ended the problem", minimum: 50 };
const NODE: Rule = Rule { text: "an act on a node is credited only for an allocation on that node", minimum: 10 };
const VERSION: Rule = Rule { text: "a version is credited only for an allocation that runs it", minimum: 20 };

/// Allocations that begin to work within this many seconds of the last one end the problem together.
const TOGETHER: f64 = 15.0;

/// An allocation that ran at the end of a problem, or that had done its work by then.
struct WorkingAlloc<'w> {
    alloc: &'w AllocFacts,
    /// The last entry that reported its start, its return, its health or its success.
    since: u64,
}

impl<'w> WorkingAlloc<'w> {
    fn at(history: &'w RowHistory<AllocFacts>, problem: &Problem, job: &JobFacts) -> Option<Self> {
        let end = problem.lead.end();
        let alloc = history.at(end)?;
        let has_succeeded = !job.is_long_running() && alloc.row.client_status == "complete";
        // A canary's wait for a node ends when it is placed, a moment before it runs.
        let is_about_to_run = problem.lead.check == "unplaceable"
            && alloc.row.client_status == "pending"
            && history.values().any(AllocFacts::is_running);
        let is_unchanged = |earlier: &AllocFacts| {
            earlier.event_times == alloc.event_times
                && earlier.row.client_status == alloc.row.client_status
                && earlier.healthy() == alloc.healthy()
                && earlier.version() == alloc.version()
        };
        let writes = history.0.range(..=end).rev();
        let (&since, _) = writes.take_while(|(_, earlier)| earlier.as_ref().is_some_and(is_unchanged)).last()?;
        (alloc.is_running() || has_succeeded || is_about_to_run).then_some(WorkingAlloc { alloc, since })
    }

    /// An old allocation has the name of the canary that was to replace it, but does not stand in for it.
    fn stands_in_for(&self, failed: &AllocFacts) -> bool {
        let is_canary = failed.row.health.as_ref().is_some_and(|health| health.canary);
        self.alloc.slot == failed.slot && (!is_canary || self.alloc.version() >= failed.version())
    }
}

/// Returns false if the allocation's group has become smaller, so that its slot may be gone.
fn is_still_wanted(alloc: &AllocFacts, job: &JobFacts, end: u64) -> bool {
    let count_at = |index| {
        let mut groups = job.rows.at(index).into_iter().flat_map(|row| row.groups.iter());
        groups.find(|group| group.name == alloc.row.task_group).map_or(0, |group| group.count)
    };
    count_at(end) >= count_at(alloc.row.indexes.create.0)
}

fn is_bound_to_closed_node(alloc: &AllocFacts, case: &PostMortem, end: u64) -> bool {
    let node = case.facts.nodes.get(&alloc.row.node_id.to_string()).and_then(|node| node.at(end));
    alloc.row.job.as_ref().is_some_and(|job| job.system) && node.is_some_and(|node| !node.is_eligible)
}

fn check_recovery(case: &PostMortem, problem: &Problem, job: &JobFacts, tally: &mut Tally) {
    let end = problem.lead.end();
    let mut working = Vec::new();
    for job in std::iter::once(job).chain(case.facts.runs_of(problem)) {
        working.extend(job.allocs.values().filter_map(|alloc| WorkingAlloc::at(alloc, problem, job)));
    }
    let failed = problem.evidence.allocations.iter().filter_map(|id| job.allocs.get(id)).map(RowHistory::first);
    let (repaired, mut left): (Vec<_>, Vec<_>) =
        failed.partition(|failed| working.iter().any(|one| one.stands_in_for(failed)));
    left.retain(|failed| is_still_wanted(failed, job, end));
    // A drain repairs nothing, but neither does it refute a recovery on all the other nodes on which a system job failed.
    if !repaired.is_empty() {
        left.retain(|failed| !is_bound_to_closed_node(failed, case, end));
    }
    let slots: Vec<_> = left.iter().map(|failed| format!("{} of version {}", failed.slot, failed.version())).collect();
    tally.check(RECOVERED, !working.is_empty() && slots.is_empty(), || {
        case.describe(problem, &format!("at entry {end}, {} allocations work, but none for {slots:?}", working.len()))
    });

    let Some(act) = problem.ending.as_ref().and_then(|ending| ending.act).map(|act| act.index) else { return };
    let last = working.iter().filter_map(|one| case.facts.time(one.since)).fold(0.0, f64::max);
    working.retain(|one| one.since >= act && case.facts.time(one.since).is_none_or(|time| time + TOGETHER >= last));
    let describe = || {
        let ids: Vec<_> = working.iter().map(|one| one.alloc.row.id.to_string()).collect();
        case.describe(problem, &format!("entry {act} gets the credit, but {ids:?} ended the problem at entry {end}"))
    };
    tally.check(ORDER, !working.is_empty(), describe);
    let nodes = case.facts.nodes.iter().filter(|(_, node)| node.0.contains_key(&act));
    let nodes: Vec<_> = nodes.map(|(id, _)| id.clone()).collect();
    if !nodes.is_empty() && problem.causes().all(|cause| cause.through.is_none()) {
        tally.check(NODE, working.iter().any(|one| nodes.contains(&one.alloc.row.node_id.to_string())), describe);
    }
    if let Some(submitted) = job.rows.at(act).filter(|row| row.job_modify_index.0 == act) {
        // A run has versions of its own, and copies its parent when it is created.
        let mut specs = working.iter().filter_map(|one| one.alloc.row.job.as_ref());
        let is_run = specs.any(|spec| spec.create_index.0 > act || spec.version >= submitted.version);
        tally.check(VERSION, is_run, describe);
    }
}

fn check_post_mortem(case: &PostMortem, tally: &mut Tally) {
    for problem in case.answer.problems.iter().filter(|problem| problem.lead.end() > case.facts.known_after) {
        if problem.ending.as_ref().is_some_and(|ending| ending.recovered)
            && let Some(job) = case.facts.job_of(problem)
        {
            check_recovery(case, problem, job, tally);
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_recovery_and_its_act_agree_with_the_allocations() {
    try_law(&[RECOVERED, ORDER, NODE, VERSION], &POST_MORTEMS, check_post_mortem);
}
