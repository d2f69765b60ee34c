//! Reads the results of health checks: Nomad's own from the clients that run them, and the others from Consul.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use raftscope_client::consul::PlacedService;
use serde::Deserialize;

use super::api::{ApiPath, NomadApi};
use super::clients::{ClientAnswer, ClientFailure};
use super::failure::{LiveError, none_if};
use super::lists::{ListedAlloc, OfJob};
use super::traffic::together;
use super::{ReadPlan, consul};
use crate::cluster::health::live_checks::{
    AllocChecks, CheckKind, CheckReport, CheckStatus, LiveChecks, MOST_CHECKED_ALLOCS, UnreadChecks,
};
use crate::cluster::model::checks::ServiceRegistry;
use crate::cluster::model::checks::declared::DeclaredChecks;
use crate::cluster::model::statuses::{ClientStatus, DesiredStatus};
use crate::fsm::id::Id;
use crate::types::JobKey;
use crate::types::text::cut;

/// A client and its Consul agent need at most this long to register the services of a task.
const TIME_TO_REGISTER: SignedDuration = SignedDuration::from_secs(30);

/// A running allocation of a service or system job that has checks in Nomad or services in Consul.
pub(super) struct RunningAlloc {
    pub id: String,
    /// True if all its long-lived tasks run, and their services have had time to be registered.
    pub is_settled: bool,
    job: JobKey,
    group: String,
    node: String,
    node_name: String,
    declared: Arc<DeclaredChecks>,
}

impl RunningAlloc {
    /// Returns `None` if the allocation cannot have results of health checks.
    pub fn with_services(alloc: &ListedAlloc, declared: &Arc<DeclaredChecks>, now: Timestamp) -> Option<Self> {
        let unchanged_for = now.as_duration().saturating_sub(SignedDuration::from_nanos(alloc.modify_time));
        let running = RunningAlloc {
            id: alloc.id.clone(),
            is_settled: declared.lasting_tasks(&alloc.task_group).all(|task| alloc.runs_task(task))
                && (alloc.is_healthy() == Some(true) || unchanged_for > TIME_TO_REGISTER),
            job: alloc.job(),
            group: alloc.task_group.clone(),
            node: alloc.node_id.clone(),
            node_name: alloc.node_name.clone(),
            declared: declared.clone(),
        };
        let can_have_results = running.has_checks_in(ServiceRegistry::Nomad)
            || running.services_in(ServiceRegistry::Consul).next().is_some();
        (declared.job_type.is_long_running() && can_have_results).then_some(running)
    }

    pub fn services_in(&self, registry: ServiceRegistry) -> impl Iterator<Item = PlacedService<'_>> {
        self.declared.services_in(registry, &self.group)
    }

    pub fn has_checks_in(&self, registry: ServiceRegistry) -> bool {
        self.services_in(registry).any(|service| !service.spec.checks().is_empty())
    }

    pub fn path(&self, kind: &'static str, suffix: &'static str) -> ApiPath {
        ApiPath::of(kind, &self.id, suffix).in_namespace(&*self.job.namespace)
    }
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct NomadCheck {
    check: String,
    service: String,
    task: String,
    mode: String,
    status: String,
    status_code: u16,
    output: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AllocStatuses {
    desired_status: DesiredStatus,
    client_status: ClientStatus,
}

pub(super) fn read(
    plan: &ReadPlan<'_>,
    allocs: Vec<RunningAlloc>,
    warnings: &mut Vec<String>,
) -> Result<LiveChecks, LiveError> {
    let api = plan.api;
    let mut results: HashMap<&str, AllocChecks> = HashMap::new();
    let (in_nomad, in_consul) = together(|| read_from_clients(api, &allocs), || consul::read(plan, &allocs, warnings));
    for (alloc, result) in in_nomad?.into_iter().chain(in_consul) {
        let merged = results.entry(&alloc.id).or_default();
        merged.reports.extend(result.reports);
        // Any reason for unread checks wins over `None`.
        merged.unread = merged.unread.max(result.unread);
    }

    // An allocation that was stopped after it had been listed fails its checks or loses them, and that is no problem.
    let failing = allocs.iter().filter(|alloc| results.get(&*alloc.id).is_some_and(fails_or_lacks_check));
    let failing: Vec<_> = failing.take(MOST_CHECKED_ALLOCS).collect();
    let stopped = api.each("allocations", &failing, |alloc| has_stopped(plan, alloc))?;
    for (alloc, is_stopped) in failing.into_iter().zip(stopped) {
        if is_stopped {
            results.insert(&alloc.id, AllocChecks::default());
        }
    }

    // Nothing says that a job without any check passes, so a doubt about its nodes need not be mentioned.
    let has_checks =
        |result: &AllocChecks| !result.reports.is_empty() || result.unread != Some(UnreadChecks::UnseenNode);
    let checked = allocs.iter().filter(|alloc| results.get(&*alloc.id).is_some_and(has_checks));
    let checked_jobs: HashSet<&JobKey> = checked.map(|alloc| &alloc.job).collect();
    let mut checks = LiveChecks::default();
    let silent = allocs.iter().filter(|alloc| api.silent_clients.nodes().contains(&alloc.node));
    checks.silent_nodes = silent.map(|alloc| shortened(&alloc.node_name)).collect();
    for alloc in allocs.iter().filter(|alloc| checked_jobs.contains(&alloc.job)) {
        if let Some(result) = results.remove(&*alloc.id) {
            checks.insert(Id::new(&alloc.id), &alloc.job, result);
        }
    }
    Ok(checks)
}

fn fails_or_lacks_check(checks: &AllocChecks) -> bool {
    checks.unsound().next().is_some() || checks.unread == Some(UnreadChecks::HiddenInConsul)
}

/// Reads the allocation again, and returns true if it no longer runs. It returns false after a tolerated failure.
fn has_stopped(plan: &ReadPlan<'_>, alloc: &RunningAlloc) -> Result<bool, LiveError> {
    let answer = none_if(plan.api.get::<AllocStatuses>(&alloc.path("allocation", "")), LiveError::is_missing);
    let Some(statuses) = plan.tolerate(answer)? else { return Ok(false) };
    Ok(statuses
        .is_none_or(|now| now.desired_status != DesiredStatus::Run || now.client_status != ClientStatus::Running))
}

/// Reads the results of Nomad's own checks. The first allocation of every group is queued before the second of any, so
/// that the limit on requests affects all jobs alike.
fn read_from_clients<'a>(
    api: &NomadApi,
    allocs: &'a [RunningAlloc],
) -> Result<Vec<(&'a RunningAlloc, AllocChecks)>, LiveError> {
    let mut next_turns: HashMap<(&JobKey, &str), usize> = HashMap::new();
    let mut queue = Vec::new();
    for alloc in allocs.iter().filter(|alloc| alloc.has_checks_in(ServiceRegistry::Nomad)) {
        let turn = next_turns.entry((&alloc.job, &alloc.group)).or_default();
        queue.push((*turn, alloc));
        *turn += 1;
    }
    queue.sort_by_key(|(turn, _)| *turn);
    let left_out = queue.split_off(queue.len().min(MOST_CHECKED_ALLOCS));
    let ask = |alloc: &RunningAlloc| {
        let checks: Option<BTreeMap<String, NomadCheck>> =
            api.get_of_client(&alloc.path("client/allocation", "/checks"))?;
        let reports = checks.into_iter().flatten().map(|(_, check)| check.report()).collect();
        Ok(AllocChecks { reports, unread: None })
    };
    let asked = queue.into_iter().map(|(_, alloc)| alloc);
    let answers = api.ask_clients("checks of clients", asked, |alloc| alloc.node.clone(), ask)?;
    let mut results = Vec::new();
    for ClientAnswer { item, result } in answers {
        results.push((item, result.unwrap_or_else(|failure| AllocChecks::unread(unread_reason(failure)))));
    }
    for (_, alloc) in left_out {
        results.push((alloc, AllocChecks::unread(UnreadChecks::OverBudget)));
    }
    Ok(results)
}

fn unread_reason(failure: ClientFailure) -> UnreadChecks {
    match failure {
        ClientFailure::Silent => UnreadChecks::SilentClient,
        ClientFailure::Skipped => UnreadChecks::SkippedClient,
        ClientFailure::OutOfTime => UnreadChecks::OverBudget,
        ClientFailure::Denied | ClientFailure::Gone | ClientFailure::Refused => UnreadChecks::Refused,
    }
}

/// Cuts a name, which can have been built from variables of any length.
pub(super) fn shortened(text: &str) -> String {
    cut(text, 100).into_owned()
}

impl NomadCheck {
    fn report(self) -> CheckReport {
        CheckReport {
            name: shortened(&self.check),
            service: shortened(&self.service),
            task: self.task,
            kind: CheckKind::OfService,
            status: CheckStatus::in_nomad(&self.status),
            http_code: (self.status_code > 0).then_some(self.status_code),
            is_required: self.mode != "readiness",
            response: self.output,
        }
    }
}
