//! Decides about each proposed repair once the problems of all jobs are known. A repair is offered, becomes a hint that
//! gives the objection, or is dropped.

use foldhash::{HashMap, HashSet};

use super::prerequisites::DependencyStates;
use super::services::outranked_outage;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::problems::facts::StageFacts;
use crate::doctor::problems::hint::ProblemHint;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::problems::repair::{ProblemRepair, RepairBasis, RepairKind, RepairProposal};
use crate::doctor::problems::review::review;
use crate::doctor::types::terms::ProblemObject;
use crate::types::Index;

/// 0.4.0 chose repairs of these kinds without asking whether they do harm.
const UNCHECKED_KINDS: [RepairKind; 4] =
    [RepairKind::Revert, RepairKind::PromoteDeployment, RepairKind::ResumeDeployment, RepairKind::MakeEligible];

const UNCONFIRMED: &str = "An earlier release stored a repair without checking that it does no harm. \
                           To get advice, diagnose the server's log, or add newer entries to this ledger.";

/// What to show for a problem. The default has neither a repair nor a hint, and so drops the repair without a word.
#[derive(Default)]
struct RepairDecision {
    offered: Option<ProblemRepair>,
    hint: Option<ProblemHint>,
}

impl RepairDecision {
    fn deferred(objection: ProblemHint) -> Self {
        RepairDecision { offered: None, hint: Some(objection) }
    }
}

/// Weighs the problems against each other, and settles their repairs. A report, the rows of a ledger and the list that
/// the library returns all pass through here.
pub fn final_pass(problems: &mut [ProblemRecord]) {
    review(problems);
    settle_repairs(problems);
}

/// Applies a decision to the repair of every open problem, and removes the advice from those that have ended.
pub(super) fn settle_repairs(problems: &mut [ProblemRecord]) {
    let dependencies = DependencyStates::of(problems.iter());
    let cleared: HashSet<_> = problems.iter().filter_map(cleared_update).collect();
    let (mut open, ended): (Vec<_>, Vec<_>) = problems.iter_mut().partition(|problem| problem.open);
    // A ledger closes a problem that ended in a gap without describing it again.
    for problem in ended {
        problem.clear_advice();
    }
    // The runs of a parent are jobs of their own, but are listed under its name. One name gets only one repair, which
    // is that of its oldest problem.
    open.sort_by(|a, b| (a.since.index, &a.id).cmp(&(b.since.index, &b.id)));
    let mut repair_of_job = HashMap::default();
    for problem in open {
        let mut decision = judge(problem, &dependencies, &cleared);
        if let Some(repair) = &decision.offered
            && problem.object_kind == ProblemObject::Job
            && !problem.is_wrong_count()
            && repair_of_job.entry(problem.object_key()).or_insert_with(|| repair.clone()) != repair
        {
            decision = RepairDecision::default();
        }
        apply(decision, problem);
    }
}

/// `cleared` has the entries of the updates that the problems of other jobs have shown to be innocent.
fn judge(problem: &ProblemRecord, dependencies: &DependencyStates, cleared: &HashSet<Index>) -> RepairDecision {
    match (problem.links.repair_basis, &problem.links.proposal, &problem.repair) {
        (Some(RepairBasis::Update(entry)), ..) if cleared.contains(&entry) => RepairDecision::default(),
        (_, Some(proposal), _) => judge_proposal(proposal, problem, dependencies),
        // Only a repair that an earlier release stored has no basis.
        (None, None, Some(repair)) if UNCHECKED_KINDS.contains(&repair.kind) => {
            RepairDecision::deferred(ProblemHint::plain(UNCONFIRMED))
        }
        (_, None, repair) => RepairDecision { offered: repair.clone(), hint: None },
    }
}

/// Holds a repair back while a system that it needs is broken, or while a job whose service it reads is down.
fn judge_proposal(
    proposal: &RepairProposal,
    problem: &ProblemRecord,
    dependencies: &DependencyStates,
) -> RepairDecision {
    if let Some(objection) = proposal.objection.clone().or_else(|| dependencies.objection(problem, proposal)) {
        return RepairDecision::deferred(objection);
    }
    let offered = Some(proposal.repair.clone());
    let Some(provider) = dependencies.failing_provider(proposal) else { return RepairDecision { offered, hint: None } };
    let fact = format!("{} reads a service of {provider}, which has an outage.", problem.object_name());
    // A bad deploy has to be undone in any case, and that risks nothing unless it replaces what works.
    if proposal.repair.kind == RepairKind::Revert && !proposal.replaces_working {
        let mut suspects = std::iter::successors(problem.cause.as_ref(), |cause| cause.alternative.as_deref());
        let is_mentioned = suspects.any(|suspect| suspect.through.as_ref() == Some(provider))
            || outranked_outage(problem).is_some_and(|outage| outage.through.as_ref() == Some(provider));
        return RepairDecision { offered, hint: (!is_mentioned).then(|| ProblemHint::plain(fact)) };
    }
    let condition = format!("{fact} If it needs that service, restore it first. Then run ");
    RepairDecision::deferred(ProblemHint::new(condition, &proposal.repair.command, "."))
}

/// Stores the decision in the problem, in place of the hint of any earlier pass.
fn apply(decision: RepairDecision, problem: &mut ProblemRecord) {
    if let Some(outdated) = problem.links.proposal.as_mut().and_then(|proposal| proposal.hint.take()) {
        problem.links.hints.retain(|hint| hint.to_string() != outdated);
    }
    problem.repair = decision.offered;
    let Some(hint) = decision.hint else { return };
    if let Some(proposal) = &mut problem.links.proposal {
        proposal.hint = Some(hint.to_string());
    }
    problem.links.hints.insert(0, hint);
}

/// Returns the update on which the repair of an open problem rests, if the other problems have cleared it.
/// The error of an outside system says nothing about how the version had failed before that error.
fn cleared_update(problem: &ProblemRecord) -> Option<Index> {
    let RepairBasis::Update(update) = problem.links.repair_basis? else { return None };
    let is_update = |cause: &ProblemCause| cause.index == update;
    let had_failed = problem.stage_facts().any(|stage| stage.cause().is_some_and(is_update));
    let clears = |stage: &StageFacts| {
        stage.explanation.candidates().iter().any(|candidate| candidate.act.index == update && candidate.is_cleared())
            && !(had_failed && problem.failing_dependency(stage).is_some())
    };
    let is_blamed = problem.cause.as_ref().is_some_and(is_update);
    (problem.open && !is_blamed && problem.stage_facts().any(clears)).then_some(update)
}
