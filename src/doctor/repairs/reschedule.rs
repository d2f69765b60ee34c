//! Failed tasks need not wait for their next attempt if what broke them has been undone.

use std::collections::BTreeSet;

use super::ProblemRepair;
use crate::acts::job_name;
use crate::doctor::cause::{CauseLink, ChangedObject};
use crate::doctor::checked_job::CheckedJob;
use crate::doctor::failures::FailingTask;
use crate::doctor::targets::CheckTarget;
use crate::doctor::view::ClusterView;
use crate::doctor::{Mark, Problem, ProblemCause};
use crate::entry::body::details::VariableDetails;
use crate::fsm::table::{RowKey, TableName};
use crate::health::services::Provider;

/// Something that a task needs, and that the cause of its failure took away.
pub(super) enum LostInput<'e> {
    Variable(RowKey),
    Service(&'e Provider),
}

impl<'e> LostInput<'e> {
    /// Returns `None` unless all failing tasks of the job wait long for another attempt, or get none.
    pub fn of(job: &'e CheckedJob<'e>, problem: &Problem) -> Option<Self> {
        let is_failing = problem.current_symptoms().any(|symptom| symptom.is_task_failure());
        let cause = problem.cause.as_ref().filter(|_| is_failing && job.is_service())?;
        let tasks = job.failing_tasks();
        let is_stalled =
            |failing: &FailingTask<'e>| !job.will_retry(failing.alloc) || job.next_attempt(&[*failing]).is_some();
        LostInput::lost_through(cause, job).filter(|_| !tasks.is_empty() && tasks.iter().all(is_stalled))
    }

    fn lost_through(cause: &ProblemCause, job: &'e CheckedJob<'e>) -> Option<Self> {
        match (cause.links.last(), &cause.act.as_ref()?.object) {
            (Some(CauseLink::ServiceDown { service, .. }), _) => {
                let providers =
                    job.cluster.health.providers.get(&RowKey::new(job.row.key.namespace.clone(), &**service))?;
                let is_blamed = |provider: &&Provider| cause.through.as_ref() == Some(&job_name(&provider.job));
                providers.iter().find(is_blamed).map(LostInput::Service)
            }
            (_, ChangedObject::Variable(key)) => Some(LostInput::Variable(key.clone())),
            _ => None,
        }
    }

    /// The object whose change can bring the input back.
    pub fn target(&self) -> CheckTarget {
        match self {
            LostInput::Variable(key) => CheckTarget::Row(TableName::Variables, key.clone()),
            LostInput::Service(provider) => CheckTarget::Job(provider.job.clone()),
        }
    }

    /// When the variable was last written, or since when the service has worked again.
    fn renewed(&self, cluster: &ClusterView<'_>) -> Option<Mark> {
        match self {
            LostInput::Variable(key) => {
                let row = cluster.state.row(TableName::Variables, key)?;
                let time = cluster.stored.value(row.origin).read::<VariableDetails<'_>>().modify_time;
                Some(Mark::at(row.indexes.modify, time))
            }
            LostInput::Service(provider) => {
                let job = CheckedJob::new(cluster, cluster.state.job(&provider.job)?);
                let group = job.tracked.allocs.group(&provider.group)?;
                let works = provider.withdrawn.is_none() && group.count.working > 0 && job.failing_tasks().is_empty();
                group.downtime?.until.filter(|_| works)
            }
        }
    }
}

pub(super) fn find<'e>(job: &'e CheckedJob<'e>, problem: &Problem) -> Option<ProblemRepair> {
    let (cause, tasks) = (problem.cause.as_ref()?, job.failing_tasks());
    let renewed = LostInput::of(job, problem)?.renewed(job.cluster).filter(|at| at.index > cause.index)?.nanos()?;
    // A task that has failed since then shows that the cause is not undone.
    if tasks.iter().any(|failing| failing.run.latest >= renewed) {
        return None;
    }
    // A deployment decides for itself whether its allocations are replaced.
    if job.active_deployment().is_some() || job.has_failed_deployment() {
        return None;
    }
    if tasks.iter().all(|failing| failing.alloc.row.is_terminal()) {
        // A forced reschedule overrides a delay and spent attempts, but not a policy that allows no attempt at all.
        let is_allowed = tasks.iter().all(|failing| job.spent_reschedules(failing.alloc) != Some(0));
        return is_allowed.then(|| ProblemRepair::reschedule_failed(&job.row.key));
    }
    // A client cannot restart a task that waits out its restart delay, so the allocation has to be replaced.
    let waiting = BTreeSet::from_iter(tasks.iter().map(|failing| &failing.alloc.row.id));
    let live = BTreeSet::from_iter(job.rows().filter(|alloc| !alloc.is_terminal()).map(|alloc| &alloc.id));
    match waiting.first() {
        Some(alloc) if waiting.len() == 1 => Some(ProblemRepair::replace(&job.row.key, alloc)),
        _ => (waiting == live).then(|| ProblemRepair::replace_all(&job.row.key)),
    }
}
