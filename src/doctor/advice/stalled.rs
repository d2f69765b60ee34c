//! Finds the *stalled* tasks of a job, and whether what broke them has been undone. A task is stalled if it has failed,
//! and waits long for another attempt or gets none.

use std::collections::BTreeSet;

use super::AdviceInputs;
use super::symptoms::JobSymptoms;
use super::versions::VersionRecord;
use crate::cluster::acts::{job_name, short};
use crate::cluster::health::Mark;
use crate::cluster::health::graph::Provider;
use crate::cluster::model::statuses::{HasJobType, JobType};
use crate::doctor::causes::cause::{CauseLink, ProblemCause};
use crate::doctor::checks::CheckId;
use crate::doctor::cluster::acts::ChangedObject;
use crate::doctor::cluster::failures::FailingTask;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::retries::{Retry, RetryOutlook};
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::dependencies::Dependency;
use crate::doctor::problems::facts::StageFacts;
use crate::entry::body::details::VariableDetails;
use crate::fsm::table::{RowKey, TableName};

#[derive(Clone, Debug, Default, PartialEq)]
pub struct StalledTasks {
    /// The short IDs of the allocations in which a task waits out a long restart delay.
    pub delayed_allocs: BTreeSet<String>,
    /// The job has no live allocation apart from `delayed_allocs`.
    pub are_all_delayed: bool,
    /// The tasks that work in `delayed_allocs`.
    pub working_tasks: BTreeSet<String>,
    /// An allocation has failed, and waits long for its replacement or gets none.
    pub has_failed_alloc: bool,
    /// What Nomad will do by itself about all failing tasks.
    pub outlook: RetryOutlook,
    /// Every failing task is stalled, what it lacked is back, and it has not failed since.
    pub is_cause_undone: bool,
    /// Every failing task is stalled, and nothing but an outside system is known to keep this version from working.
    pub awaits_outside_system: bool,
}

impl StalledTasks {
    pub fn of<'e>(job: &'e CheckedJob<'e>, symptoms: &JobSymptoms<'_>, inputs: &mut AdviceInputs) -> Self {
        let retries: Vec<_> = job.failing_tasks().iter().map(|failing| job.retry(*failing)).collect();
        let mut stalled =
            StalledTasks { outlook: RetryOutlook::of(retries.iter().copied()), ..StalledTasks::default() };
        let mut are_all_stalled = !job.failing_tasks().is_empty();
        for (failing, retry) in job.failing_tasks().iter().zip(retries) {
            match retry {
                Retry::Soon => are_all_stalled = false,
                Retry::Restart(_) => {
                    stalled.delayed_allocs.insert(short(&failing.alloc.row.id));
                    let working = failing.alloc.tracked.tasks.iter().filter(|task| task.running_since.is_some());
                    stalled.working_tasks.extend(working.map(|task| task.name.to_string()));
                }
                Retry::Reschedule(_) | Retry::Never(_) => stalled.has_failed_alloc = true,
            }
        }
        stalled.are_all_delayed = !stalled.delayed_allocs.is_empty()
            && job.rows().filter(|alloc| !alloc.is_terminal()).count() == stalled.delayed_allocs.len();
        stalled.is_cause_undone = are_all_stalled && job.is_service() && is_cause_undone(job, symptoms, inputs);
        stalled.awaits_outside_system = are_all_stalled && has_only_outside_faults(job, symptoms);
        stalled
    }

    /// Returns true if another attempt can work, now or once an outside system is back.
    pub fn may_recover(&self) -> bool {
        self.is_cause_undone || self.awaits_outside_system
    }
}

/// Returns true if every failure of the current version names an outside system that still fails for the job.
fn has_only_outside_faults<'e>(job: &'e CheckedJob<'e>, symptoms: &JobSymptoms<'_>) -> bool {
    let awaited = symptoms.failing_dependencies();
    // Starting batch work again could repeat the parts that have completed.
    if awaited.is_empty() || !(job.is_service() || job.row.job_type() == JobType::System) {
        return false;
    }
    let is_outside_fault = |failing: FailingTask<'_>| {
        let error = failing.run.message().map(|message| job.cluster.error(message));
        error.and_then(|error| Dependency::failing_in(&error)).is_some_and(|dependency| awaited.contains(&dependency))
    };
    let Some(versions) = VersionRecord::of(job) else { return false };
    let mut failing = job.failing_tasks().iter().copied();
    failing.all(|failing| failing.run.version < versions.deployed.version || is_outside_fault(failing))
        && !symptoms.stages().any(|stage| would_fail_again(stage, &versions))
}

/// Returns true if the stage shows a task that kept crashing in the current version, or that a suspect act made fail.
/// Such a task would fail again even if the outside system were back.
fn would_fail_again(stage: &StageFacts, versions: &VersionRecord<'_>) -> bool {
    let is_of_version = stage.until.is_none_or(|until| until.index > versions.deployed.job_modify_index);
    let is_lasting = stage.symptom.check() == CheckId::CrashLoop || stage.cause().is_some();
    let blamed_version = stage.cause().and_then(|cause| cause.version);
    let is_undone = blamed_version.is_some_and(|version| version < versions.deployed.version);
    stage.symptom.scope().is_some() && is_of_version && is_lasting && !is_undone
}

/// Returns true if the variable or the service that a cause took away has come back since the last failure.
fn is_cause_undone<'e>(job: &'e CheckedJob<'e>, symptoms: &JobSymptoms<'_>, inputs: &mut AdviceInputs) -> bool {
    let lost = symptoms.causes().find_map(|cause| Some((cause, LostInput::lost_through(cause, job)?)));
    let Some((cause, input)) = lost else { return false };
    inputs.dependencies.insert(input.target());
    let Some(renewed) = input.renewed(job.cluster) else { return false };
    renewed.index > cause.index && job.failing_tasks().iter().all(|failing| renewed.is_after(failing.run.latest))
}

/// Something that a task needs, and that the cause of its failure took away.
enum LostInput<'e> {
    Variable(RowKey),
    Service(&'e Provider),
}

impl<'e> LostInput<'e> {
    fn lost_through(cause: &ProblemCause, job: &'e CheckedJob<'e>) -> Option<Self> {
        let service = cause.links.iter().rfind(|link| link.is_dependency());
        match (service, &cause.act.as_ref()?.object) {
            (Some(CauseLink::ServiceDown { service, .. }), _) => {
                let needs = job.cluster.stored.named_services(job.row.origin);
                let providers = needs.iter().flat_map(|need| job.cluster.providers(need));
                let is_blamed = |provider: &&Provider| cause.through.as_ref() == Some(&job_name(&provider.job));
                providers.filter(|provider| provider.offer.name == *service).find(is_blamed).map(LostInput::Service)
            }
            (_, ChangedObject::Variable(key)) => Some(LostInput::Variable(key.clone())),
            _ => None,
        }
    }

    /// Returns the object whose change can bring the input back.
    fn target(&self) -> CheckTarget {
        match self {
            LostInput::Variable(key) => CheckTarget::Row(TableName::Variables, key.clone()),
            LostInput::Service(provider) => CheckTarget::Job(provider.job.clone()),
        }
    }

    /// Returns when the variable was last written, or since when the service has worked again.
    fn renewed(&self, cluster: &ClusterView<'_>) -> Option<Mark> {
        match self {
            LostInput::Variable(key) => {
                let row = cluster.state.row(TableName::Variables, key)?;
                let time = cluster.stored.value(row.origin).read::<VariableDetails<'_>>().modify_time;
                Some(Mark::at(row.indexes.modify, time))
            }
            LostInput::Service(provider) => {
                let job = CheckedJob::new(cluster, cluster.state.job(&provider.job)?);
                let group = job.tracked.allocs.group(&provider.offer.group)?;
                let works = provider.withdrawn.is_none() && group.count.working > 0 && job.failing_tasks().is_empty();
                if works { group.downtime?.until } else { None }
            }
        }
    }
}
