//! Follows a symptom to a job that provides a service or a plugin, and proposes what happened to that job.
//!
//! The provider's problem is explained like any other, so the search goes on through its own providers to the root.

use std::cell::RefCell;

use foldhash::HashMap;

use super::{placement, tasks};
use crate::cluster::acts::job_name;
use crate::cluster::health::Mark;
use crate::cluster::health::graph::{Provider, ProviderOutage};
use crate::cluster::health::thresholds::{RECENT_CHANGE, REPORT_DELAY, SOON_AFTER_PROVIDER_UPDATE, TIME_TO_PLACE};
use crate::cluster::model::dependencies::JobDependency;
use crate::cluster::model::fields::FieldClass;
use crate::cluster::model::fields::suspects::SuspectFields;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::CauseLink;
use crate::doctor::causes::decision::decide;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::causes::focus::ChangeFocus;
use crate::doctor::cluster::acts::{ActChange, ChangedObject};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::nodes;
use crate::doctor::cluster::view::ClusterView;
use crate::types::JobKey;

/// The search follows a chain of dependent jobs for at most this many steps, which bounds its recursion.
const LONGEST_CHAIN: usize = 12;

/// The search for the cause of one symptom. It explains each provider once, however many paths lead there.
#[derive(Default)]
pub struct RootSearch {
    /// The cause that was found for each provider and what it offers, or `None` if it has none.
    explained: RefCell<HashMap<(JobKey, JobDependency), Option<Candidate>>>,
}

impl RootSearch {
    /// Proposes what took a provider down. `user` is the job that needs the provider. The caller adds the evidence that
    /// this outage matters to that job.
    pub fn cause_of<'e>(
        &self,
        outage: ProviderOutage<'_>,
        user: Option<&JobKey>,
        cluster: &'e ClusterView<'e>,
    ) -> Option<Candidate> {
        let Provider { job, offer, .. } = outage.provider;
        let length = cluster.chain.borrow().len();
        if user == Some(job) || length >= LONGEST_CHAIN || cluster.chain.borrow().contains(job) {
            return None;
        }
        let key = (job.clone(), offer.dependency.clone());
        if let Some(cause) = self.explained.borrow().get(&key) {
            return cause.clone();
        }
        cluster.chain.borrow_mut().push(user.unwrap_or(job).clone());
        let mut candidates = self.candidates(outage, cluster);
        cluster.chain.borrow_mut().pop();
        let cause = decide(&mut candidates);
        // `decide` has moved the chosen candidate to the front.
        let root = match (cause, candidates.into_iter().next()) {
            (Some(cause), Some(Candidate { act, links, .. })) => {
                let root = Candidate { links, through: Some(job_name(job)), ..act.into() };
                Some(root.with_if(!cause.is_proven(), CauseEvidence::ProviderUncertain))
            }
            _ => None,
        };
        self.explained.borrow_mut().insert(key, root.clone());
        root
    }

    /// Proposes the acts for the first of these that applies to the provider: it was stopped, no longer offers the
    /// service, was scaled to 0, has a failing task, cannot be placed, waits for a template, fails its health checks,
    /// has lost its registration, or has lost its allocations.
    fn candidates<'e>(&self, outage: ProviderOutage<'_>, cluster: &'e ClusterView<'e>) -> Vec<Candidate> {
        let ProviderOutage { provider, since } = outage;
        let group = &*provider.offer.group;
        let Some(row) = cluster.state.job(&provider.job).filter(|job| !job.stop) else {
            return cluster.job_removal(&provider.job).map(super::of_state).into_iter().collect();
        };
        let job = &CheckedJob::new(cluster, row);
        let history = job.history();
        if provider.withdrawn.is_some() {
            return history.current_at(since.index).map(|version| super::of_state(version.act())).into_iter().collect();
        }
        if job.group(group).is_some_and(|group| group.count == 0) {
            let version = history.changes(group, FieldClass::Count, since.index).next();
            return version.map(|version| super::of_state(version.act())).into_iter().collect();
        }
        let is_in_group = |alloc: &CheckedAlloc<'_>| *alloc.row.task_group == *group;
        if let Some(&failing) = job.failing_tasks().iter().find(|failing| is_in_group(&failing.alloc)) {
            return or_failure(tasks::of_failure(job, failing, self), job, failing.run.first);
        }
        if job.tracked.unplaced.as_ref().is_some_and(|unplaced| !unplaced.is_superseded) {
            return or_failure(placement::of_job(job), job, since);
        }
        let allocs = job.all_allocs(group);
        let mut live = allocs.iter().filter(|alloc| !alloc.row.is_terminal());
        if let Some(candidates) = live.find_map(|alloc| tasks::of_template(job, *alloc, self)) {
            return or_failure(candidates, job, since);
        }
        if let Some(alloc) = job.failing_checks().chain(job.unhealthy()).find(is_in_group) {
            let since = alloc.tracked.failing_checks_since(cluster.now);
            return or_failure(tasks::of_delay(job, alloc, since, self), job, since);
        }
        if let Some(missing) =
            job.all_missing_registrations().into_iter().rfind(|missing| missing.service == provider.offer.name)
        {
            return or_failure(missing.deletion.map(super::of_state).into_iter().collect::<Vec<_>>(), job, since);
        }
        let lost = allocs.iter().filter(|alloc| alloc.row.indexes.modify >= since.index);
        lost.flat_map(|alloc| placement::interruption(cluster, *alloc, since.index)).collect()
    }
}

/// If no act explains the problem of a provider, that problem itself is the root.
fn or_failure(candidates: Vec<Candidate>, provider: &CheckedJob<'_>, since: Mark) -> Vec<Candidate> {
    if candidates.iter().any(Candidate::is_suspect) {
        return candidates;
    }
    let failure = provider.cluster.event(since, ChangedObject::Job(provider.row.key.clone()), ActChange::Failed);
    vec![super::of_state(failure).with_if(since.or_earlier, CauseEvidence::UnseenActs)]
}

/// Proposes the last death of a node, with its provider, if all allocations of the providers were on nodes that Nomad
/// marked as down just after a symptom began at `since`. A node dies some time before Nomad misses its heartbeat.
pub fn unnoticed_death<'e>(
    providers: &[&'e Provider],
    since: Mark,
    cluster: &'e ClusterView<'e>,
) -> Option<(&'e Provider, Candidate)> {
    let mut deaths = Vec::new();
    for provider in providers.iter().filter(|provider| provider.withdrawn.is_none()) {
        for row in cluster.state.allocs_of(&provider.job).filter(|row| *row.task_group == provider.offer.group) {
            let alloc = cluster.health.alloc(&row.id);
            let had_ended = row.is_client_terminal() && since.is_after(alloc.changed);
            if !alloc.has_run || alloc.placed.is_after(since) || had_ended {
                continue;
            }
            let death = nodes::silence(cluster.known_node(&row.node_id)?, cluster.now.index)?;
            if !death.at().is_within(REPORT_DELAY, since) || !since.is_within(TIME_TO_PLACE, death.at()) {
                return None;
            }
            deaths.push((*provider, death));
        }
    }
    let (provider, death) = deaths.into_iter().max_by_key(|(_, death)| death.index)?;
    let candidate = Candidate::new(death, CauseEvidence::NoticedLate).linked(CauseLink::NoticedLate);
    Some((provider, Candidate { through: Some(job_name(&provider.job)), ..candidate }))
}

/// An update of a provider that came shortly before a symptom of another job.
pub struct ProviderRollout {
    pub update: Candidate,
    /// When the update last reached an allocation before the symptom. Until then, the old version may have served.
    pub reached: Mark,
}

/// Proposes the last update of a provider, if it reached an allocation shortly before a symptom that began at `since`.
pub fn recent_update<'e>(provider: &Provider, since: Mark, cluster: &'e ClusterView<'e>) -> Option<ProviderRollout> {
    let job = CheckedJob::new(cluster, cluster.state.job(&provider.job).filter(|job| job.version > 0 && !job.stop)?);
    if provider.withdrawn.is_some() || !since.is_within(RECENT_CHANGE, job.tracked.submitted) {
        return None;
    }
    let group = &*provider.offer.group;
    let history = job.history();
    let mut versions = history.changes(group, FieldClass::Execution, since.index);
    let version = versions.find(|version| since.is_after(version.at()))?;
    let is_rollout = |alloc: &CheckedAlloc<'_>| {
        let is_recent = |at: Mark| since.is_after(at) && since.is_within(SOON_AFTER_PROVIDER_UPDATE, at);
        let replaces_older = cluster.alloc(&alloc.row.previous).is_some_and(|old| old.version() < version.number());
        alloc.version() >= version.number()
            && (is_recent(version.at()) || (replaces_older && is_recent(alloc.tracked.placed)))
    };
    let updated: Vec<_> = job.allocs().filter(|alloc| *alloc.row.task_group == *group && is_rollout(alloc)).collect();
    if version.number() == 0 || updated.is_empty() {
        return None;
    }
    let starts = updated.iter().flat_map(|alloc| [Some(alloc.tracked.placed), alloc.tracked.running_since()]).flatten();
    let reached = starts
        .filter(|at| since.is_after(*at))
        .fold(version.at(), |last, at| if at.is_after(last) { at } else { last });
    let act = ChangeFocus::on(group, SuspectFields::Usual).act(version);
    let update =
        Candidate { through: Some(job_name(&provider.job)), ..Candidate::new(act, CauseEvidence::ProviderUpdated) };
    Some(ProviderRollout { update, reached })
}
