//! Removes the repairs that only the whole list of problems shows to be unsupported or premature.

use foldhash::{HashMap, HashSet};

use super::prerequisites;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::checks::support::terms::ProblemObject;
use crate::doctor::problems::facts::StageFacts;
use crate::doctor::problems::hint::ProblemHint;
use crate::doctor::problems::problem::Problem;
use crate::doctor::problems::repair::{RepairBasis, RepairKind};
use crate::doctor::problems::review::review;
use crate::types::Index;

/// 0.4.0 chose repairs of these kinds without asking whether they do harm.
const UNCHECKED_KINDS: [RepairKind; 4] =
    [RepairKind::Revert, RepairKind::PromoteDeployment, RepairKind::ResumeDeployment, RepairKind::MakeEligible];

const UNCONFIRMED: &str = "An earlier release stored a repair without checking that it does no harm. \
                           To get advice, diagnose the server's log, or add newer entries to this ledger.";

/// Weighs the problems against each other, and withdraws the repairs that this refutes. Every answer passes through
/// here: a report, the rows of a ledger, and the list that the library returns.
pub fn cross_check(problems: &mut [Problem]) {
    review(problems);
    prerequisites::apply(problems);
    let mut cleared = HashSet::default();
    for problem in problems.iter().filter(|problem| problem.open) {
        if let Some(RepairBasis::Update(entry)) = problem.links.repair_basis
            && is_cleared(problem, entry)
        {
            cleared.insert(entry);
        }
    }
    for problem in problems.iter_mut() {
        // A ledger closes a problem that ended in a gap without describing it again.
        if !problem.open {
            problem.withdraw_repair();
            problem.edit_hints(Vec::clear);
        }
        match (problem.links.repair_basis, &problem.repair) {
            (Some(RepairBasis::Update(entry)), _) if cleared.contains(&entry) => problem.withdraw_repair(),
            (None, Some(repair)) if UNCHECKED_KINDS.contains(&repair.kind) => {
                problem.withdraw_repair();
                problem.edit_hints(|hints| hints.push(ProblemHint::plain(UNCONFIRMED)));
            }
            _ => {}
        }
    }
    keep_one_for_each_job(problems);
}

/// The runs of a parent are jobs of their own, but are listed under its name. The oldest problem keeps its repair.
/// The repair of a wrong count changes no job, so it competes with no other.
fn keep_one_for_each_job(problems: &mut [Problem]) {
    let is_repaired = |problem: &&mut Problem| {
        problem.object_kind == ProblemObject::Job && problem.check != Problem::WRONG_COUNT && problem.repair.is_some()
    };
    let mut repaired = Vec::from_iter(problems.iter_mut().filter(is_repaired));
    repaired.sort_by(|a, b| (a.since.index, &a.id).cmp(&(b.since.index, &b.id)));
    let mut chosen = HashMap::default();
    for problem in repaired {
        if *chosen.entry(problem.object_key()).or_insert_with(|| problem.repair.clone()) != problem.repair {
            problem.withdraw_repair();
        }
    }
}

/// The error of an outside system says nothing about how the version had failed before that error.
fn is_cleared(problem: &Problem, update: Index) -> bool {
    let is_update = |cause: &ProblemCause| cause.index == update;
    let had_failed = problem.stage_facts().any(|stage| stage.cause().is_some_and(is_update));
    let clears = |stage: &StageFacts| {
        stage.explanation.candidates().iter().any(|one| one.act.index == update && one.is_cleared())
            && !(had_failed && problem.failing_dependency(stage).is_some())
    };
    problem.stage_facts().any(clears) && !problem.cause.as_ref().is_some_and(is_update)
}
