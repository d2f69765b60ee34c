//! What a person should do about a problem: at most one Nomad command for each job, and hints. raftscope runs nothing.
//!
//! 1. `situation.rs` turns a job and all its open problems into plain data, with the help of `revert.rs`,
//!    `eligibility.rs`, `stalled.rs` and `stopped.rs`. These modules only observe.
//! 2. `decision.rs` chooses the repair and the hints from that data alone. If the evidence lacks a table on which the
//!    repair depends, `precautions.rs` makes a hint of it.
//! 3. `steps.rs` words the choice as commands and sentences.
//! 4. `prerequisites.rs` makes a hint of a repair while the problems show that something which it needs is broken.
//! 5. `withdrawal.rs` removes a repair that the other problems refute, or that an older release chose.
//!
//! `services.rs` adds the advice on registrations, which competes with no other.
//!
//! The advice is worked out anew whenever its inputs change, so it never outlasts the state that supported it.

mod decision;
mod details;
mod eligibility;
mod precautions;
mod prerequisites;
mod revert;
mod services;
mod situation;
mod stalled;
mod steps;
mod stopped;
mod symptoms;
mod versions;
mod withdrawal;

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::doctor::checks::Symptom;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::problem::Problem;
use crate::doctor::problems::repair::DependentRepair;
use crate::fsm::table::TableName;
use crate::health::Mark;
use crate::types::JobKey;
use decision::Advice;
use prerequisites::RepairNeeds;
pub(super) use prerequisites::recoveries;
use situation::JobSituation;
use steps::{CommandScope, RepairStep};
use symptoms::JobSymptoms;
pub(crate) use withdrawal::cross_check;

/// What the advice for a job depends on, apart from the job itself and the scheduler's settings.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct AdviceInputs {
    /// The variables and the jobs whose changes can bring back what the tasks lack.
    #[serde(default)]
    pub dependencies: BTreeSet<CheckTarget>,
    /// True if the advice depends on the nodes, and on how full they are.
    pub reads_nodes: bool,
    /// The time at which the advice can change without any entry.
    expires: Option<Timestamp>,
}

impl AdviceInputs {
    pub fn has_expired(&self, now: Mark) -> bool {
        self.expires.zip(now.time).is_some_and(|(expires, now)| expires <= now)
    }
}

/// Sets the repair and the hints of `problems`, which must be all the open problems that describe `target`.
pub(super) fn advise(target: &CheckTarget, problems: &mut [Problem], cluster: &ClusterView<'_>) -> AdviceInputs {
    let mut inputs = AdviceInputs::default();
    for problem in problems.iter_mut() {
        problem.withdraw_repair();
        problem.edit_hints(Vec::clear);
        problem.links.live_detail = None;
    }
    match target {
        CheckTarget::Scheduler => problems.iter_mut().for_each(|problem| advise_on_scheduler(problem, cluster)),
        CheckTarget::Job(key) => {
            cluster.take_recheck();
            advise_on_job(key, problems, cluster, &mut inputs);
            problems.iter_mut().for_each(|problem| services::add_hints(key, problem, cluster));
            inputs.expires = cluster.take_recheck();
        }
        CheckTarget::Row(TableName::ServiceRegistrations, key) => {
            problems.iter_mut().for_each(|problem| services::add_deletion(key, problem, cluster));
        }
        _ => {}
    }
    inputs
}

fn advise_on_scheduler(problem: &mut Problem, cluster: &ClusterView<'_>) {
    let repair = problem.stage_facts().find_map(|stage| match stage.symptom {
        Symptom::SchedulerPaused(_) => Some(RepairStep::ResumeScheduler),
        Symptom::RegistrationRejected(_) => Some(RepairStep::AcceptRegistrations),
        _ => None,
    });
    if repair.is_none() {
        return;
    }
    let scope = CommandScope { region: &cluster.region(), job: &JobKey::new("", "") };
    problem.take_advice(&Advice { repair, hints: Vec::new() }, &RepairNeeds::default(), scope);
}

fn advise_on_job(key: &JobKey, problems: &mut [Problem], cluster: &ClusterView<'_>, inputs: &mut AdviceInputs) {
    let Some(row) = cluster.state.job(key).filter(|row| !row.stop) else { return };
    let advice = JobSymptoms::of(problems).map(|symptoms| {
        let job = CheckedJob::new(cluster, row);
        let situation = cluster.state.trace(|| JobSituation::of(&job, &symptoms, inputs));
        let advice = precautions::limit(decision::decide(&situation.value), &situation, &job, &symptoms);
        let needs = advice.repair.as_ref().map(|step| prerequisites::needs_of(step, &job, &symptoms));
        (advice, needs.unwrap_or_default())
    });
    let (advice, needs) = advice.unwrap_or_default();
    let job = CheckedJob::new(cluster, row);
    for problem in problems.iter_mut() {
        problem.links.live_detail = details::live_detail(problem, &job, inputs).map(Box::new);
        problem.links.output_source = details::output_source(problem, &job).map(Box::new);
    }
    if advice == Advice::default() {
        return;
    }
    let scope = CommandScope { region: &cluster.region(), job: key };
    for problem in problems.iter_mut().filter(|problem| symptoms::takes_advice(problem)) {
        problem.take_advice(&advice, &needs, scope);
    }
}

impl Problem {
    fn take_advice(&mut self, advice: &Advice, needs: &RepairNeeds, scope: CommandScope<'_>) {
        self.repair = advice.repair.as_ref().map(|step| step.repair(scope));
        self.links.repair_basis = advice.repair.as_ref().map(RepairStep::basis);
        let cause = self.cause.as_ref();
        self.links.note_beside_cause = advice.repair.as_ref().and_then(|step| step.note_beside(cause));
        let worded = Vec::from_iter(advice.hints.iter().map(|hint| hint.words(scope, cause)));
        self.edit_hints(|hints| *hints = worded);
        if let (Some(repair), Some(basis), false) =
            (self.repair.clone(), self.links.repair_basis, *needs == RepairNeeds::default())
        {
            let replaces_working = advice.repair.as_ref().is_some_and(RepairStep::replaces_working);
            let dependent = DependentRepair {
                replaces_working,
                repair,
                basis,
                needs: needs.all.clone(),
                choices: needs.choices.clone(),
                hint: None,
            };
            self.links.dependent_repair = Some(Box::new(dependent));
        }
    }

    fn withdraw_repair(&mut self) {
        if let Some(outdated) = self.links.dependent_repair.take().and_then(|dependent| dependent.hint) {
            self.remove_hint(&outdated);
        }
        self.repair = None;
        self.links.repair_basis = None;
        self.links.note_beside_cause = None;
    }
}
