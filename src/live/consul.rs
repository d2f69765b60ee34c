//! Reads the health checks that Consul runs, and converts them into the results of each allocation.

use raftscope_client::consul::{
    AllocHealth, AllocPort, CheckOrigin, ConsulReader, ConsulStatus, PlacedService, ReadOptions, SeenCheck,
    is_configured,
};
use raftscope_client::environment::consul_warnings;
use serde::Deserialize;

use super::ReadPlan;
use super::api::ApiEndpoint;
use super::checks::{RunningAlloc, shortened};
use super::failure::{ApiOwner, LiveError};
use crate::cluster::health::live_checks::{
    AllocChecks, CheckKind, CheckReport, CheckStatus, MOST_CHECKED_ALLOCS, UnreadChecks,
};
use crate::cluster::model::checks::ServiceRegistry;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AllocWithPorts {
    allocated_resources: ResourcesWithPorts,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ResourcesWithPorts {
    shared: SharedPorts,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SharedPorts {
    ports: Option<Vec<AllocPort>>,
}

/// Returns the results of the allocations that have services in Consul. If its services have no checks, an allocation
/// gets a result only if Consul reports a failure that affects it, or could not be asked about one.
pub(super) fn read<'a>(
    plan: &ReadPlan<'_>,
    allocs: &'a [RunningAlloc],
    warnings: &mut Vec<String>,
) -> Vec<(&'a RunningAlloc, AllocChecks)> {
    let allocs = allocs.iter().filter(|alloc| alloc.services_in(ServiceRegistry::Consul).next().is_some());
    let allocs: Vec<_> = allocs.collect();
    if allocs.is_empty() || !is_configured() {
        let checked = allocs.into_iter().filter(|alloc| alloc.has_checks_in(ServiceRegistry::Consul));
        return checked.map(|alloc| (alloc, AllocChecks::unread(UnreadChecks::ConsulNotSet))).collect();
    }
    warnings.extend(consul_warnings());
    match ask(plan, &allocs, warnings) {
        Ok(results) => results,
        Err(error) => {
            warnings.push(error.to_string());
            let reason =
                |alloc| if expects_results(alloc) { UnreadChecks::SilentConsul } else { UnreadChecks::UnseenNode };
            allocs.into_iter().map(|alloc| (alloc, AllocChecks::unread(reason(alloc)))).collect()
        }
    }
}

fn expects_results(alloc: &RunningAlloc) -> bool {
    alloc.services_in(ServiceRegistry::Consul).any(|service| service.expects_results())
}

fn ask<'a>(
    plan: &ReadPlan<'_>,
    allocs: &[&'a RunningAlloc],
    warnings: &mut Vec<String>,
) -> Result<Vec<(&'a RunningAlloc, AllocChecks)>, LiveError> {
    let consul = ApiEndpoint::from_environment(ApiOwner::Consul)?.sharing_budget_of(&plan.api.endpoint);
    let options = ReadOptions { allows_stale: plan.api.may_be_stale, searches_datacenters: true };
    let mut reader = ConsulReader::read(&consul, &allocs.iter().map(|alloc| &*alloc.id).collect::<Vec<_>>(), options)?;
    let mut results = Vec::new();
    let mut requests_left = MOST_CHECKED_ALLOCS;
    for alloc in allocs {
        let ports;
        let services: Vec<_> = alloc.services_in(ServiceRegistry::Consul).collect();
        let mut health = reader.health_of(&alloc.id, &services);
        // The allocation's ports can resolve which check in Consul belongs to which declared one.
        if health.is_ambiguous() && requests_left > 0 {
            let answer = read_ports(plan, alloc);
            // After one failure no more ports are read, because each request could take as long to fail.
            requests_left = if answer.is_ok() { requests_left - 1 } else { 0 };
            ports = answer.unwrap_or_default();
            let with_ports = services.into_iter().map(|service| PlacedService { ports: &ports, ..service });
            health = reader.health_of(&alloc.id, &with_ports.collect::<Vec<_>>());
        }
        if health.seen.is_empty() && health.unseen.is_empty() {
            if health.has_unseen_node {
                results.push((*alloc, AllocChecks::unread(UnreadChecks::UnseenNode)));
            }
            continue;
        }
        let reports: Vec<_> = health.seen.iter().map(|check| report(check, &health, &consul)).collect();
        let unread = if health.unseen.is_empty() {
            health.is_ambiguous().then_some(UnreadChecks::Ambiguous)
        } else if alloc.is_settled {
            Some(UnreadChecks::HiddenInConsul)
        } else {
            Some(UnreadChecks::NotInConsul)
        };
        results.push((*alloc, AllocChecks { reports, unread }));
    }
    if let Some(error) = reader.take_failure() {
        warnings.push(error.to_string());
    }
    Ok(results)
}

/// Reads an allocation's ports, which the list of a job's allocations lacks.
fn read_ports(plan: &ReadPlan<'_>, alloc: &RunningAlloc) -> Result<Vec<AllocPort>, LiveError> {
    let whole: AllocWithPorts = plan.api.get(&alloc.path("allocation", ""))?;
    Ok(whole.allocated_resources.shared.ports.unwrap_or_default())
}

fn report<'j>(check: &SeenCheck<'j>, health: &AllocHealth<'j>, consul: &ApiEndpoint) -> CheckReport {
    let result = &check.result;
    let is_required = health.is_required(check);
    let kind = match check.origin() {
        CheckOrigin::Node if result.is_maintenance() => CheckKind::NodeMaintenance { node: shortened(&result.node) },
        CheckOrigin::Node => CheckKind::OfNode { node: shortened(&result.node) },
        _ if result.is_maintenance() => CheckKind::ServiceMaintenance,
        _ if is_required.is_none() => CheckKind::Ambiguous,
        _ => CheckKind::OfService,
    };
    let response = if result.is_maintenance() { &result.notes } else { &result.output };
    CheckReport {
        name: shortened(&result.name),
        service: shortened(&result.service_name),
        task: check.task().unwrap_or_default().to_owned(),
        kind,
        status: match result.status {
            ConsulStatus::Passing => CheckStatus::Passing,
            ConsulStatus::Warning => CheckStatus::Warning,
            ConsulStatus::Critical => CheckStatus::Critical,
            ConsulStatus::Unknown => CheckStatus::Pending,
        },
        http_code: None,
        is_required: is_required == Some(true),
        response: if result.passes() { String::new() } else { consul.without_own_secrets(response) },
    }
}
