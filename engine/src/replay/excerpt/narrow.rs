//! Narrows the entries of an excerpt: it removes the parts that are about objects which the state lacks.

use crate::entry::body::alloc::{AllocBody, ApplyPlanResults};
use crate::entry::body::deployment::DeploymentDelete;
use crate::entry::body::eval::EvalUpdate;
use crate::entry::body::job::JobBatchDeregister;
use crate::entry::message::Message;
use crate::evidence::Record;
use crate::evidence::excerpt::Excerpt;
use crate::evidence::msgpack::Result as Decoded;
use crate::fsm::Fsm;
use crate::fsm::id::Id;
use crate::fsm::outcome::FsmStep;
use crate::fsm::state::State;
use crate::replay::lookup::LogLookup;
use crate::types::{Index, JobKey};

/// Applies an entry of the log that `lookup` reads. Only an excerpt's entries are narrowed first.
pub(in crate::replay) fn apply(
    fsm: &mut Fsm,
    record: &Record<'_>,
    message: Option<&Decoded<Message<'_>>>,
    lookup: &LogLookup<'_>,
) -> FsmStep {
    if let Some(Ok(whole)) = message
        && let Some(excerpt) = lookup.excerpt()
        && let Some(narrowed) = narrow(whole, record.index, excerpt, fsm.state())
    {
        return fsm.apply_with(record, Some(&Ok(narrowed)), lookup);
    }
    fsm.apply_with(record, message, lookup)
}

/// Returns `None` if the message is applied as it is.
fn narrow<'a>(message: &Message<'a>, index: Index, excerpt: &Excerpt, state: &State) -> Option<Message<'a>> {
    match message {
        // The status of that child depends on allocations and evaluations that the excerpt lacks.
        Message::JobRegister(request) if excerpt.updates_of_older_children.binary_search(&index).is_ok() => {
            let evals = request.eval.iter().cloned().collect();
            Some(Message::EvalUpdate(EvalUpdate { evals, ..EvalUpdate::default() }))
        }
        Message::JobBatchDeregister(request) => narrow_collection(request, state).map(Message::JobBatchDeregister),
        Message::DeploymentDelete(request) => narrow_deployments(request, state).map(Message::DeploymentDelete),
        Message::ApplyPlanResults(plan) => narrow_plan(plan, state).map(|plan| Message::ApplyPlanResults(plan.into())),
        _ => None,
    }
}

fn has_job(state: &State, namespace: &str, id: &str) -> bool {
    state.job(&JobKey::canonical(namespace, id)).is_some()
}

/// A garbage collection that names only unknown jobs is not narrowed, so that the answer reports its refusal.
fn narrow_collection<'a>(request: &JobBatchDeregister<'a>, state: &State) -> Option<JobBatchDeregister<'a>> {
    let mut narrowed = request.clone();
    narrowed.jobs.0.retain(|(job, _)| has_job(state, &job.namespace, &job.id));
    if narrowed.jobs.0.is_empty() || narrowed.jobs.0.len() == request.jobs.0.len() {
        return None;
    }
    narrowed.evals.retain(|eval| has_job(state, &eval.namespace, &eval.job_id));
    Some(narrowed)
}

fn narrow_deployments<'a>(request: &DeploymentDelete<'a>, state: &State) -> Option<DeploymentDelete<'a>> {
    let mut narrowed = request.clone();
    narrowed.deployments.retain(|id| state.deployment(&Id::new(id)).is_some());
    (!narrowed.deployments.is_empty()).then_some(narrowed)
}

/// A preemption concerns two jobs, and the excerpt can have either of them alone.
fn narrow_plan<'a>(plan: &ApplyPlanResults<'a>, state: &State) -> Option<ApplyPlanResults<'a>> {
    if plan.preempted.is_empty() && plan.node_preemptions.is_empty() {
        return None;
    }
    let is_foreign = plan.job.as_ref().is_some_and(|job| !has_job(state, &job.namespace, &job.id))
        && state.eval(&Id::new(&plan.eval_id)).is_none();
    let existing = |allocs: &[AllocBody<'a>]| -> Vec<AllocBody<'a>> {
        allocs.iter().filter(|alloc| state.alloc(&Id::new(&alloc.id)).is_some()).cloned().collect()
    };
    let mut narrowed = if is_foreign { ApplyPlanResults::default() } else { plan.clone() };
    narrowed.preempted = existing(&plan.preempted);
    narrowed.node_preemptions = existing(&plan.node_preemptions);
    narrowed.preemption_evals.clone_from(&plan.preemption_evals);
    narrowed.preemption_evals.retain(|eval| has_job(state, &eval.namespace, &eval.job_id));
    Some(narrowed)
}
