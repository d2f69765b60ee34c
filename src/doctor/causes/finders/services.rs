//! A task fails because a service that its template reads is down. The cause is whatever took that service down.

use std::cmp::Reverse;

use super::placement;
use super::tasks::{self, TaskSymptom};
use crate::acts::job_name;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::CauseLink;
use crate::doctor::causes::decision::decide;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::cluster::acts::{ActChange, ChangedObject};
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::view::ClusterView;
use crate::fsm::table::RowKey;
use crate::health::Mark;
use crate::health::services::Provider;
use crate::health::tasks::TaskRun;
use crate::health::thresholds::{RECENT_CHANGE, REPORT_DELAY, SURVIVAL_WITHOUT_SERVICE};
use crate::model::JobModel;
use crate::model::fields::FieldClass;
use crate::rows::Row;

/// Jobs can depend on each other in a circle.
const LONGEST_CHAIN: usize = 4;

/// The services, of Nomad or of Consul, that a task's templates name outright.
pub fn services_read(spec: &Row, group: &str, task: &str) -> Vec<String> {
    JobModel::of(spec).task(group, task).map(|task| task.services_read()).unwrap_or_default()
}

/// Proposes what took down each of these services, if it was down at the start of the trouble.
pub fn outages(job: &CheckedJob<'_>, services: &[String], symptom: &TaskSymptom<'_>) -> Vec<Candidate> {
    let depth = &job.cluster.chain_length;
    if depth.get() >= LONGEST_CHAIN {
        return Vec::new();
    }
    depth.set(depth.get() + 1);
    let mut candidates = Vec::from_iter(services.iter().filter_map(|service| outage(job, service, symptom)));
    depth.set(depth.get() - 1);
    // One act or operation can take several of the services down.
    candidates.sort_by_cached_key(|candidate| (candidate.act.identity(), Reverse(candidate.act.index)));
    candidates.dedup_by_key(|candidate| candidate.act.identity());
    candidates
}

fn outage(job: &CheckedJob<'_>, service: &str, symptom: &TaskSymptom<'_>) -> Option<Candidate> {
    let cluster = job.cluster;
    let providers = cluster.health.providers.get(&RowKey::new(job.row.key.namespace.clone(), service))?;
    let outages = providers.iter().map(|provider| Some((provider, down_since(cluster, provider, symptom.since)?)));
    let (provider, since) = outages.collect::<Option<Vec<_>>>()?.into_iter().max_by_key(|(_, since)| since.index)?;
    if provider.job == job.row.key || !could_miss(symptom, since) {
        return None;
    }
    let mut of_provider = of_provider(cluster, provider, since);
    let cause = decide(&mut of_provider).filter(|cause| cause.index <= symptom.since.index)?;
    let Candidate { act, links, .. } = of_provider.into_iter().next()?;
    // Without a restart by a template, the log shows that the task reads the service, but not that it needs it.
    let has_restarted = symptom.reloaded.is_some_and(|at| at.is_after(act.at()) && at.is_within(REPORT_DELAY, since));
    let candidate =
        Candidate { links, through: Some(job_name(&provider.job)), ..Candidate::new(act, CauseEvidence::ServiceDown) };
    Some(
        candidate
            .linked(CauseLink::ServiceDown { service: service.to_owned(), reader: job_name(&job.row.key) })
            .with_if(has_restarted, CauseEvidence::TemplateRestart)
            .with_if(!cause.is_proven(), CauseEvidence::ProviderUncertain),
    )
}

/// Returns true unless the task has shown that it works while the service is down.
fn could_miss(symptom: &TaskSymptom<'_>, down: Mark) -> bool {
    match symptom.good {
        Some(TaskRun { started, lasted: Some(lasted), .. }) => down
            .elapsed(started)
            .is_some_and(|before| !before.is_negative() && lasted - before < SURVIVAL_WITHOUT_SERVICE),
        Some(_) => symptom.since.is_within(RECENT_CHANGE, down),
        None => true,
    }
}

/// Since when the provider had nothing that worked, if it had nothing at that moment.
fn down_since(cluster: &ClusterView<'_>, provider: &Provider, at: Mark) -> Option<Mark> {
    if let Some(stop) = cluster.job_removal(&provider.job)
        && !cluster.has_seen_all_since(stop.index)
    {
        return Some(stop.at()).filter(|stop| !stop.is_after(at));
    }
    let group = cluster.health.job(&provider.job).allocs.group(&provider.group);
    let outage = group
        .and_then(|group| group.downtime)
        .filter(|outage| outage.until.is_none_or(|until| until.index >= at.index));
    // A snapshot dates an outage by its last change. A group that keeps failing has been down since its failures began.
    let failing_since = || {
        let job = CheckedJob::new(cluster, cluster.state.job(&provider.job)?);
        let own = job.failing_tasks().iter().filter(|failing| *failing.alloc.row.task_group == *provider.group);
        own.map(|failing| failing.run.first).min_by_key(|first| first.time)
    };
    let since =
        outage.map(|outage| if outage.from.or_earlier { failing_since().unwrap_or(outage.from) } else { outage.from });
    provider.withdrawn.or(since).filter(|since| !since.is_after(at))
}

fn of_provider<'e>(cluster: &'e ClusterView<'e>, provider: &Provider, since: Mark) -> Vec<Candidate> {
    let Provider { job: key, group, .. } = provider;
    let Some(row) = cluster.state.job(key).filter(|job| !job.stop) else {
        return Vec::from_iter(cluster.job_removal(key).map(super::of_state));
    };
    let job = &CheckedJob::new(cluster, row);
    if provider.withdrawn.is_some() || job.group(group).is_some_and(|group| group.count == 0) {
        let history = job.history();
        let version = history.changes(group, FieldClass::Availability, since.index).next();
        return Vec::from_iter(version.map(|version| super::of_state(version.act())));
    }
    if let Some(&failing) = job.failing_tasks().iter().find(|failing| *failing.alloc.row.task_group == **group) {
        let candidates = tasks::of_failure(job, failing);
        if candidates.iter().any(Candidate::is_suspect) {
            return candidates;
        }
        let failure = cluster.event(failing.run.first, ChangedObject::Job(key.clone()), ActChange::Failed);
        return vec![super::of_state(failure).with_if(failing.run.first.or_earlier, CauseEvidence::UnseenActs)];
    }
    if job.tracked.unplaced.as_ref().is_some_and(|unplaced| !unplaced.is_superseded) {
        return placement::of_job(job);
    }
    let allocs = job.all_allocs(group);
    let mut live = allocs.iter().filter(|alloc| !alloc.row.is_terminal());
    if let Some(candidates) = live.find_map(|alloc| tasks::of_template(job, *alloc)) {
        return candidates;
    }
    let lost = allocs.iter().filter(|alloc| alloc.row.indexes.modify >= since.index);
    lost.flat_map(|alloc| placement::displacement(cluster, *alloc, since.index)).collect()
}
