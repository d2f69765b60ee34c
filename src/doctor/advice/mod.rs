//! What a person should do about a problem: at most one Nomad command for each job, and hints. raftscope runs nothing.
//!
//! 1. `situation.rs` turns a job and all its open problems into plain data, with the help of `revert.rs`,
//!    `eligibility.rs`, `stalled.rs` and `stopped.rs`. These modules only observe.
//! 2. `decision.rs` proposes a repair and chooses the hints from that data alone. `precautions.rs` objects to a repair
//!    that depends on a table which the evidence lacks.
//! 3. `steps.rs` words the choice as commands and sentences.
//! 4. In the final pass, `prerequisites.rs` objects to a repair that needs something broken, and `objections.rs`
//!    decides for every repair whether it is offered, becomes a hint or is dropped.
//!
//! `services.rs` adds the advice on registrations, which competes with no other. `details.rs` finds the logs and the
//! versions that a running cluster still has for a problem.
//!
//! The advice is worked out anew whenever its inputs change, so it never outlasts the state that supported it.

mod decision;
mod details;
mod eligibility;
mod objections;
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

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::cluster::health::Mark;
use crate::doctor::checks::Symptom;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::problems::repair::RepairProposal;
use crate::fsm::table::TableName;
use crate::types::JobKey;
use decision::Advice;
pub(crate) use objections::final_pass;
use prerequisites::RepairNeeds;
pub(super) use prerequisites::recoveries;
use situation::JobSituation;
use steps::{CommandScope, RepairStep};
use symptoms::JobSymptoms;

/// What the advice for a job depends on, apart from the job itself and the scheduler's settings.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct AdviceInputs {
    /// The variables and the jobs whose changes can bring back what the tasks lack.
    #[serde(default)]
    pub dependencies: BTreeSet<CheckTarget>,
    /// True if the advice depends on the nodes, and on how full they are.
    pub reads_nodes: bool,
    /// The time at which the advice can change without any entry.
    pub expires: Option<Timestamp>,
}

impl AdviceInputs {
    pub fn has_expired(&self, now: Mark) -> bool {
        let (Some(expires), Some(now)) = (self.expires, now.time) else { return false };
        expires <= now
    }
}

/// Sets the repair and the hints of `problems`, which must be all the open problems that describe `target`.
pub(super) fn advise(target: &CheckTarget, problems: &mut [ProblemRecord], cluster: &ClusterView<'_>) -> AdviceInputs {
    let mut inputs = AdviceInputs::default();
    for problem in problems.iter_mut() {
        problem.clear_advice();
        problem.links.live_detail = None;
    }
    match target {
        CheckTarget::Scheduler => {
            for problem in problems.iter_mut() {
                advise_on_scheduler(problem, cluster);
            }
        }
        CheckTarget::Job(key) => {
            // Each wait that has not run out sets `recheck`, so clearing it leaves only the waits of this advice.
            cluster.recheck.take();
            advise_on_job(key, problems, cluster, &mut inputs);
            for problem in problems.iter_mut() {
                services::add_hints(key, problem, cluster);
            }
            inputs.expires = cluster.recheck.take();
        }
        CheckTarget::Row(TableName::ServiceRegistrations, key) => {
            for problem in problems.iter_mut() {
                services::add_deletion(key, problem, cluster);
            }
        }
        _ => {}
    }
    inputs
}

fn advise_on_scheduler(problem: &mut ProblemRecord, cluster: &ClusterView<'_>) {
    let repair = problem.stage_facts().find_map(|stage| match stage.symptom {
        Symptom::SchedulerPaused(_) => Some(RepairStep::ResumeScheduler),
        Symptom::RegistrationRejected(_) => Some(RepairStep::AcceptRegistrations),
        _ => None,
    });
    if repair.is_none() {
        return;
    }
    let scope = CommandScope { region: &cluster.region(), job: &JobKey::new("", "") };
    problem.take_advice(&Advice { repair, ..Advice::default() }, &RepairNeeds::default(), scope);
}

fn advise_on_job(key: &JobKey, problems: &mut [ProblemRecord], cluster: &ClusterView<'_>, inputs: &mut AdviceInputs) {
    let Some(row) = cluster.state.job(key).filter(|row| !row.stop) else { return };
    let mut advice = Advice::default();
    let mut needs = RepairNeeds::default();
    if let Some(symptoms) = JobSymptoms::of(problems) {
        let job = CheckedJob::new(cluster, row);
        let situation = cluster.state.trace(|| JobSituation::of(&job, &symptoms, inputs));
        advice = precautions::limit(decision::decide(&situation.value), &situation, &job, &symptoms);
        if let Some(step) = &advice.repair {
            needs = prerequisites::needs_of(step, &job, &symptoms);
        }
    }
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

impl ProblemRecord {
    /// Stores the hints and the repair. A repair that has an objection, or that needs other systems, is also stored as
    /// a proposal, which the final pass weighs against the problems of other jobs.
    fn take_advice(&mut self, advice: &Advice, needs: &RepairNeeds, scope: CommandScope<'_>) {
        self.links.hints.extend(advice.hints.iter().map(|hint| hint.words(scope)));
        let Some(step) = &advice.repair else { return };
        self.links.repair_basis = Some(step.basis());
        self.links.note_beside_cause = step.note_beside(self.cause.as_ref());
        self.repair = advice.objection.is_none().then(|| step.repair(scope));
        if self.repair.is_some() && *needs == RepairNeeds::default() {
            return;
        }
        self.links.proposal = Some(Box::new(RepairProposal {
            replaces_working: step.replaces_working(),
            repair: step.repair(scope),
            basis: step.basis(),
            needs: needs.all.clone(),
            choices: needs.choices.clone(),
            objection: advice.objection.as_ref().map(|objection| objection.words(step, scope, self.cause.as_ref())),
            hint: None,
        }));
    }

    fn clear_advice(&mut self) {
        self.links.hints.clear();
        self.repair = None;
        self.links.proposal = None;
        self.links.repair_basis = None;
        self.links.note_beside_cause = None;
    }
}
