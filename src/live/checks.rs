//! Reads the results of health checks: Nomad's own from the clients that run them, and the others from Consul.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use raftscope_client::connect::variable;
use serde::Deserialize;

use super::api::{ApiEndpoint, ApiPath, ListedRow, NomadApi};
use super::clients::{ClientAnswer, ClientFailure};
use super::failure::{ApiOwner, LiveError, unless};
use super::lists::{ListedAlloc, OfJob};
use super::{ReadMode, ReadPlan};
use crate::fsm::id::Id;
use crate::health::live_checks::{
    AllocChecks, CheckReport, CheckStatus, LiveChecks, MOST_CHECKED_ALLOCS, UnreadChecks,
};
use crate::model::checks::ServiceRegistry;
use crate::model::checks::declared::{CheckedService, DeclaredChecks};
use crate::model::statuses::{ClientStatus, DesiredStatus};
use crate::types::JobKey;
use crate::types::text::cut;

/// Consul is asked for the checks of up to this many allocations by their IDs, and otherwise for those of all.
const FEW_ALLOCS: usize = 20;

/// The ID of a service in Consul has this prefix, and then the ID of its allocation.
const SERVICE_PREFIX: &str = "_nomad-task-";

/// An allocation of a service or a system job that runs and has checks.
pub(super) struct RunningAlloc {
    id: String,
    job: JobKey,
    group: String,
    node: String,
    declared: Arc<DeclaredChecks>,
}

impl RunningAlloc {
    pub fn with_checks(alloc: &ListedAlloc, declared: &Arc<DeclaredChecks>) -> Option<Self> {
        let is_long_running = declared.job_type.is_long_running();
        (is_long_running && declared.services_of(&alloc.task_group).next().is_some()).then(|| RunningAlloc {
            id: alloc.id.clone(),
            job: alloc.job(),
            group: alloc.task_group.clone(),
            node: alloc.node_id.clone(),
            declared: declared.clone(),
        })
    }

    fn services_in(&self, registry: ServiceRegistry) -> impl Iterator<Item = CheckedService<'_>> {
        self.declared.services_of(&self.group).filter(move |service| service.spec.registry() == registry)
    }

    fn has_checks_in(&self, registry: ServiceRegistry) -> bool {
        self.services_in(registry).next().is_some()
    }

    fn path(&self, kind: &'static str, suffix: &'static str) -> ApiPath {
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
struct ConsulCheck {
    node: String,
    name: String,
    status: String,
    #[serde(rename = "ServiceID")]
    service_id: String,
    service_name: String,
    #[serde(default)]
    output: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AllocStatuses {
    desired_status: DesiredStatus,
    client_status: ClientStatus,
}

/// The results of one allocation from one source, or why there are none.
type SourceResult = Result<Vec<CheckReport>, UnreadChecks>;

pub(super) fn read(
    plan: &ReadPlan<'_>,
    allocs: Vec<RunningAlloc>,
    warnings: &mut Vec<String>,
) -> Result<LiveChecks, LiveError> {
    let api = plan.api;
    let mut results: HashMap<&str, AllocChecks> = HashMap::new();
    for (alloc, result) in of_clients(api, &allocs)?.into_iter().chain(of_consul(&allocs, plan.mode, warnings)) {
        let known = results.entry(&alloc.id).or_default();
        match result {
            Ok(reports) => known.reports.extend(reports),
            Err(reason) => known.unread = known.unread.max(Some(reason)),
        }
    }
    // An allocation that was stopped after it had been listed fails its checks, and that is no problem.
    let fails = |alloc: &&RunningAlloc| results.get(&*alloc.id).is_some_and(|own| own.unsound().next().is_some());
    let failing = Vec::from_iter(allocs.iter().filter(fails).take(MOST_CHECKED_ALLOCS));
    let stopped = api.each("allocations", &failing, |alloc| {
        let now =
            plan.tolerate(unless(api.get::<AllocStatuses>(&alloc.path("allocation", "")), LiveError::is_missing))?;
        let is_running =
            |now: AllocStatuses| now.desired_status == DesiredStatus::Run && now.client_status == ClientStatus::Running;
        Ok(now.is_some_and(|now| !now.is_some_and(is_running)).then_some(&*alloc.id))
    })?;
    for id in stopped.into_iter().flatten() {
        results.entry(id).or_default().reports.clear();
    }
    let mut checks = LiveChecks::default();
    for alloc in &allocs {
        checks.insert(Id::new(&alloc.id), &alloc.job, results.remove(&*alloc.id).unwrap_or_default());
    }
    Ok(checks)
}

/// Every job gets its first allocation read before any gets its second.
fn of_clients<'a>(
    api: &NomadApi,
    allocs: &'a [RunningAlloc],
) -> Result<Vec<(&'a RunningAlloc, SourceResult)>, LiveError> {
    let mut turns: HashMap<(&JobKey, &str), usize> = HashMap::new();
    let mut queue = Vec::from_iter(
        allocs
            .iter()
            .filter(|alloc| alloc.has_checks_in(ServiceRegistry::Nomad))
            .map(|alloc| (*turns.entry((&alloc.job, &alloc.group)).and_modify(|turn| *turn += 1).or_default(), alloc)),
    );
    queue.sort_by_key(|(turn, _)| *turn);
    let left_out = queue.split_off(queue.len().min(MOST_CHECKED_ALLOCS));
    let ask = |alloc: &RunningAlloc| {
        let checks: Option<BTreeMap<String, NomadCheck>> =
            api.get_of_client(&alloc.path("client/allocation", "/checks"))?;
        Ok(Vec::from_iter(checks.into_iter().flatten().map(|(_, check)| check.report())))
    };
    let asked = queue.into_iter().map(|(_, alloc)| alloc);
    let answers = api.ask_clients("checks of clients", asked, |alloc| alloc.node.clone(), ask)?;
    let reason = |failure| match failure {
        ClientFailure::Silent => UnreadChecks::SilentClient,
        ClientFailure::OutOfTime => UnreadChecks::OverBudget,
        ClientFailure::Denied | ClientFailure::Gone | ClientFailure::Refused => UnreadChecks::Refused,
    };
    let read = answers.into_iter().map(|ClientAnswer { item, result }| (item, result.map_err(reason)));
    Ok(read.chain(left_out.into_iter().map(|(_, alloc)| (alloc, Err(UnreadChecks::OverBudget)))).collect())
}

/// A name can have been built from variables of any length.
fn name(text: &str) -> String {
    cut(text, 100).into_owned()
}

impl NomadCheck {
    fn report(self) -> CheckReport {
        CheckReport {
            name: name(&self.check),
            service: name(&self.service),
            task: self.task,
            status: CheckStatus::in_nomad(&self.status),
            http_code: Some(self.status_code).filter(|code| *code > 0),
            is_required: self.mode != "readiness",
            response: self.output,
        }
    }
}

fn of_consul<'a>(
    allocs: &'a [RunningAlloc],
    mode: ReadMode,
    warnings: &mut Vec<String>,
) -> Vec<(&'a RunningAlloc, SourceResult)> {
    let allocs = Vec::from_iter(allocs.iter().filter(|alloc| alloc.has_checks_in(ServiceRegistry::Consul)));
    let all_unread = |reason| allocs.iter().map(|alloc| (*alloc, Err(reason))).collect();
    if allocs.is_empty() || variable("CONSUL_HTTP_ADDR").is_none() {
        return all_unread(UnreadChecks::ConsulNotSet);
    }
    let (consul, checks) = match read_consul(&allocs, mode) {
        Ok(answer) => answer,
        Err(error) => {
            warnings.push(error.to_string());
            return all_unread(UnreadChecks::SilentConsul);
        }
    };
    // The results of a dead agent stay as they were.
    let dead = checks.iter().filter(|check| check.service_id.is_empty() && check.result() == CheckStatus::Critical);
    let dead: HashSet<&str> = dead.map(|check| &*check.node).collect();
    let mut of_alloc: HashMap<&str, Vec<&ConsulCheck>> = HashMap::new();
    for check in &checks {
        let id = check.service_id.strip_prefix(SERVICE_PREFIX).and_then(|rest| rest.get(..36));
        of_alloc.entry(id.unwrap_or_default()).or_default().push(check);
    }
    let result = |alloc: &RunningAlloc| match of_alloc.get(&*alloc.id) {
        None => Err(UnreadChecks::NotInConsul),
        Some(own) if own.iter().any(|check| dead.contains(&*check.node)) => Err(UnreadChecks::SilentConsul),
        Some(own) => Ok(own.iter().map(|check| check.report(alloc, &consul)).collect()),
    };
    allocs.iter().map(|alloc| (*alloc, result(alloc))).collect()
}

fn read_consul(
    allocs: &[&RunningAlloc],
    mode: ReadMode,
) -> Result<(ApiEndpoint, Vec<ListedRow<ConsulCheck>>), LiveError> {
    let consul = ApiEndpoint::from_environment(ApiOwner::Consul)?;
    let ids =
        if allocs.len() <= FEW_ALLOCS { Vec::from_iter(allocs.iter().map(|alloc| &*alloc.id)) } else { Vec::new() };
    let filter = format!(r#"ServiceID matches "^{SERVICE_PREFIX}({})" or CheckID == "serfHealth""#, ids.join("|"));
    let mut path = ApiPath::new("health/state/any").with("filter", &filter);
    if mode == ReadMode::Once {
        path = path.with("stale", "true");
    }
    if let Some(namespace) = variable("CONSUL_NAMESPACE") {
        path = path.with("ns", &namespace);
    }
    let checks = consul.list_of_consul(&path)?;
    Ok((consul, checks))
}

impl ConsulCheck {
    fn result(&self) -> CheckStatus {
        CheckStatus::in_consul(&self.status)
    }

    fn report(&self, alloc: &RunningAlloc, consul: &ApiEndpoint) -> CheckReport {
        let services = alloc.services_in(ServiceRegistry::Consul);
        let specs = services.flat_map(|service| {
            Vec::from_iter(service.spec.checks().iter().map(|check| (service.task, service.spec, check)))
        });
        // Only the client knows what a variable in the name of a service stands for.
        let declared = specs
            .filter(|(.., check)| check.name == self.name)
            .max_by_key(|(_, spec, _)| spec.name == self.service_name);
        CheckReport {
            name: name(&self.name),
            service: name(&self.service_name),
            task: declared.map_or("", |(task, ..)| task).to_owned(),
            status: self.result(),
            http_code: None,
            is_required: declared.is_none_or(|(.., check)| check.is_required()),
            response: if self.result() == CheckStatus::Passing {
                String::new()
            } else {
                consul.without_own_secrets(&self.output)
            },
        }
    }
}
