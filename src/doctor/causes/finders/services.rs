//! Proposes what happened to the services that a failing task names: an outage, the death of their node, or an update.
//!
//! A *provider* is a job that offers such a service. A restart or a signal that the provider does not explain is an
//! *unrelated event*. If one came just before the failure, it clears the provider.

use std::cmp::Reverse;

use super::providers::{ProviderRollout, RootSearch, recent_update, unnoticed_death};
use super::tasks::{IssueKind, TaskSymptom};
use crate::cluster::acts::job_name;
use crate::cluster::health::Mark;
use crate::cluster::health::graph::{Provider, ProviderOutage};
use crate::cluster::health::tasks::TaskRun;
use crate::cluster::health::thresholds::{RECENT_CHANGE, REPORT_DELAY, SURVIVAL_WITHOUT_SERVICE};
use crate::cluster::model::dependencies::{DependencyNeed, JobDependency, services_needed};
use crate::cluster::model::statuses::HasJobType;
use crate::cluster::model::templates::{InputKind, TemplateModel};
use crate::cluster::model::{JobModel, TaskModel};
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::CauseLink;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::cluster::acts::{ActChange, ChangedObject};
use crate::doctor::cluster::errors::ClientError;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::view::ClusterView;
use crate::entry::body::details::ServiceDetails;
use crate::fsm::row::Job;
use crate::fsm::table::TableName;
use crate::rows::Row;

/// Proposes an act for each service that bears on the symptom. `spec` is the version of the job that has it.
pub fn of_task(job: &CheckedJob<'_>, spec: &Row, symptom: &TaskSymptom<'_>, search: &RootSearch) -> Vec<Candidate> {
    // Any task can keep an allocation from starting or from passing its checks.
    let is_of_group = matches!(symptom.kind, IssueKind::Unhealthy | IssueKind::SlowStart);
    let tasks = JobModel::of(spec).select_tasks(symptom.group, (!is_of_group).then_some(symptom.task));
    let mut candidates = Vec::new();
    let task = JobModel::of(spec).task(symptom.group, symptom.task);
    // Before a task runs, only its templates use a service.
    for need in services_needed(tasks).iter().filter(|need| need.is_in_template || symptom.kind != IssueKind::Start) {
        if job.cluster.health.graph.providers(need).is_empty() {
            // No known job provides the service, but a job that was not read could.
            let is_in_consul = matches!(need.dependency, JobDependency::ConsulService { .. });
            job.cluster.state.depend_on_unread(|other| {
                other.job_type().is_long_running() && (is_in_consul || other.key.namespace == job.row.key.namespace)
            });
        }
        let service = ServiceUse { job, task, need, symptom };
        match service.outage(search).or_else(|| service.dead_node()) {
            Some(candidate) => candidates.push(candidate),
            None => candidates.extend(service.updates()),
        }
    }
    // One act or operation can reach the task through several services. This keeps the strongest and shortest way.
    candidates.sort_by_cached_key(|candidate| {
        let strength =
            [CauseEvidence::TemplateRestart, CauseEvidence::ServiceDown].map(|evidence| candidate.has(evidence));
        (
            candidate.act.identity(),
            Reverse((candidate.is_suspect(), strength, candidate.act.index)),
            candidate.links.len(),
        )
    });
    candidates.dedup_by_key(|candidate| candidate.act.identity());
    candidates
}

/// Returns true if a template that waits with this error waits for the service that the candidate took down.
pub fn is_awaited(outage: &Candidate, error: &ClientError) -> bool {
    let Some(CauseLink::ServiceDown { service, .. }) = outage.links.last() else { return false };
    error.subjects.iter().any(|query| asks_for(query, service))
}

/// Returns true if a template's query, such as `primary.db@dc2`, has the name of this service as one of its parts.
fn asks_for(query: &str, service: &str) -> bool {
    query.split(['.', '@', '|', '?', '~']).any(|name| name.eq_ignore_ascii_case(service))
}

/// One service that a task with a symptom names.
#[derive(Clone, Copy)]
struct ServiceUse<'s, 'e> {
    job: &'s CheckedJob<'e>,
    task: Option<TaskModel<'s>>,
    need: &'s DependencyNeed,
    symptom: &'s TaskSymptom<'s>,
}

impl ServiceUse<'_, '_> {
    /// Proposes what took the service down, if it was down when the symptom began.
    fn outage(self, search: &RootSearch) -> Option<Candidate> {
        let ServiceUse { job, need, symptom, .. } = self;
        let outage @ ProviderOutage { provider, since } = job.cluster.outage_at(need, symptom.since)?;
        if !could_miss(symptom, since) || has_worked_since(job, symptom, since) || may_have_unread_provider(job, need) {
            return None;
        }
        let cause = search.cause_of(outage, Some(&job.row.key), job.cluster)?;
        // The results of health checks have no start, so they show an order only if the dependency goes one way.
        let has_failed_later =
            symptom.since.is_after(since) || (since.or_earlier && !job.cluster.depends_on(&provider.job, &job.row.key));
        let is_too_late = cause.act.at().is_after(symptom.since) && !cause.links.contains(&CauseLink::NoticedLate);
        if is_too_late || (cause.act.what.change == ActChange::Failed && !has_failed_later) {
            return None;
        }
        let has_unrelated_event = self.has_unrelated_event(provider, since);
        // Without a restart by a template, the log shows that the task names the service, but not that it needs it.
        let has_restarted = need.is_watched
            && !has_unrelated_event
            && symptom.reloaded.is_some_and(|at| at.is_after(cause.act.at()) && at.is_within(REPORT_DELAY, since));
        let cause = self.through(provider, cause).with(CauseEvidence::ServiceDown);
        Some(
            cause
                .with_if(has_restarted, CauseEvidence::TemplateRestart)
                .with_if(has_unrelated_event, CauseEvidence::OwnEventNearer),
        )
    }

    /// Proposes the death of the providers' node, if Nomad noticed it only just after the symptom began.
    fn dead_node(self) -> Option<Candidate> {
        let ServiceUse { job, need, symptom, .. } = self;
        let cluster = job.cluster;
        // The first `?` is for evidence that may lack rows, and the second for the lack of such a death.
        let (provider, death) =
            cluster.state.known(|| unnoticed_death(&cluster.providers(need), symptom.since, cluster))??;
        if provider.job == job.row.key || may_have_unread_provider(job, need) {
            return None;
        }
        // Nomad keeps a service until it gives up the node, whereas Consul can notice the death at any time before
        // that.
        let is_in_consul = matches!(need.dependency, JobDependency::ConsulService { .. });
        let has_unrelated_event = symptom
            .signalled
            .or(symptom.reloaded)
            .is_some_and(|at| (!is_in_consul && death.act.at().is_after(at)) || self.has_unrelated_event(provider, at));
        Some(self.through(provider, death).with_if(has_unrelated_event, CauseEvidence::OwnEventNearer))
    }

    /// Proposes the updates of the providers that came shortly before the symptom.
    fn updates(self) -> Vec<Candidate> {
        let ServiceUse { job, need, symptom, .. } = self;
        if matches!(symptom.kind, IssueKind::Start | IssueKind::OutOfMemory) {
            return Vec::new();
        }
        let mut candidates = Vec::new();
        for provider in job.cluster.providers(need).into_iter().filter(|provider| provider.job != job.row.key) {
            if let Some(ProviderRollout { update, reached }) = recent_update(provider, symptom.since, job.cluster)
                && (job.is_child() || job.row.indexes.create < update.act.index)
                && !has_worked_since(job, symptom, reached)
            {
                let service = provider.offer.name.clone();
                let update = update.linked(CauseLink::ProviderUpdated { service, reader: job_name(&job.row.key) });
                candidates
                    .push(update.with_if(self.has_unrelated_event(provider, reached), CauseEvidence::OwnEventNearer));
            }
        }
        candidates
    }

    /// Adds the step from the outage of the provider to this job.
    fn through(self, provider: &Provider, cause: Candidate) -> Candidate {
        if let JobDependency::ConsulService { .. } = self.need.dependency {
            // A job in any namespace could provide the service too.
            self.job.cluster.state.depend_on(TableName::Jobs);
        }
        let is_named = *provider.job.id == provider.offer.name
            || cause.act.what.object == ChangedObject::Job(provider.job.clone())
            || cause.links.iter().any(CauseLink::is_dependency);
        cause.linked(CauseLink::ServiceDown {
            service: provider.offer.name.clone(),
            reader: job_name(&self.job.row.key),
            provider: (!is_named).then(|| job_name(&provider.job)),
        })
    }

    /// Returns true if the task failed after a restart or a signal that an earlier `change` of the provider does not
    /// explain.
    fn has_unrelated_event(self, provider: &Provider, change: Mark) -> bool {
        let TaskSymptom { signalled, reloaded, .. } = *self.symptom;
        let Some(event) = signalled.or(reloaded).filter(|at| !change.is_after(*at)) else { return false };
        let templates = self.task.into_iter().flat_map(TaskModel::templates);
        // Only the templates that restart the task can explain a restart, and only the others can explain a signal.
        let acting = templates.filter(|template| template.restarts_task() == signalled.is_none());
        let reads = acting.flat_map(TemplateModel::calls).filter(|call| call.reads().is_some());
        let (of_provider, others): (Vec<_>, Vec<_>) = reads.partition(|call| {
            matches!(call.reads(), Some(InputKind::ConsulService | InputKind::NomadService))
                && call.input().is_none_or(|input| asks_for(input.query, &provider.offer.name))
        });
        if others.is_empty() {
            // A person can send a signal, whereas a template whose text is in a file may read the provider.
            return signalled.is_some() && of_provider.is_empty();
        }
        of_provider.is_empty() || !event.is_within(REPORT_DELAY, change)
    }
}

/// Returns true, and notes the gap, if a job that could not be read may keep the service up.
///
/// Jobs that were skipped on purpose do not count. The reader of a cluster asks for each job that has registered a
/// needed Nomad service, and for every possible provider while a Consul service is down.
fn may_have_unread_provider(job: &CheckedJob<'_>, need: &DependencyNeed) -> bool {
    let cluster = job.cluster;
    let could_provide = |other: &Job| match &need.dependency {
        _ if other.stop || !other.job_type().is_long_running() => false,
        JobDependency::NomadService { namespace, name } => {
            *other.key.namespace == **namespace && has_registered(cluster, other, name)
        }
        _ => cluster.state.as_far_as_known(|| cluster.outage_at(need, cluster.now)).is_some(),
    };
    cluster.state.depend_on_unread(could_provide);
    cluster.state.known(|| cluster.state.depend_on_unread(could_provide)).is_none()
}

fn has_registered(cluster: &ClusterView<'_>, job: &Job, service: &str) -> bool {
    let state = cluster.state.untraced();
    let keys = state.allocs_of(&job.key).flat_map(|alloc| state.services_of(&alloc.id));
    keys.filter_map(|key| state.row(TableName::ServiceRegistrations, key))
        .any(|row| &*cluster.stored.value(row.origin).read::<ServiceDetails<'_>>().name == service)
}

/// Returns true if the task may need a service that has been `down` since that moment. It does not if its last good run
/// went on for long without the service.
fn could_miss(symptom: &TaskSymptom<'_>, down: Mark) -> bool {
    match symptom.good {
        Some(TaskRun { started, lasted: Some(lasted), .. }) => {
            down.elapsed(started).is_some_and(|before| lasted.saturating_sub(before) < SURVIVAL_WITHOUT_SERVICE)
        }
        Some(_) => symptom.since.is_within(RECENT_CHANGE, down),
        None => true,
    }
}

/// Returns true if a run that began after this moment has succeeded, or if such an allocation has passed the checks
/// that fail now.
fn has_worked_since(job: &CheckedJob<'_>, symptom: &TaskSymptom<'_>, moment: Mark) -> bool {
    let owner = job.row.parent().unwrap_or_else(|| job.row.key.clone());
    if job.cluster.health.job(&owner).runs().last_success > moment.index {
        return true;
    }
    let mut later =
        job.allocs().filter(|alloc| *alloc.row.task_group == *symptom.group && alloc.tracked.placed.is_after(moment));
    symptom.kind == IssueKind::Unhealthy
        && job.needs().group(symptom.group).is_some_and(|group| group.is_judged_by_checks)
        && later.any(|alloc| alloc.is_healthy() == Some(true))
}
