//! Finds the handler of a request, or the reason why there is none.

use hyper::Method;

use super::reply::{ApiError, ApiResult};
use super::{ApiCall, allocs, deployments, evals, jobs, namespaces, nodes, policies, search, services, variables};

enum Handler {
    List(fn(&ApiCall<'_>) -> ApiResult),
    /// Takes the text that `*` matched.
    Named(fn(&ApiCall<'_>, &str) -> ApiResult),
    NotServed,
}
use Handler::{List, Named, NotServed};

struct Route {
    /// The path after `/v1/`.
    pattern: &'static str,
    parameters: &'static str,
    handler: Handler,
}

const fn route(pattern: &'static str, parameters: &'static str, handler: Handler) -> Route {
    Route { pattern, parameters, handler }
}

/// The first match wins.
const ROUTES: &[Route] = &[
    route("jobs", "prefix per_page next_token meta", List(jobs::list)),
    route("job/*/summary", "", Named(jobs::summary)),
    route("job/*/versions", "diffs diff_version diff_tag", Named(jobs::versions)),
    route("job/*/submission", "version", Named(jobs::submission)),
    route("job/*/allocations", "all", Named(allocs::of_job)),
    route("job/*/evaluations", "", Named(evals::of_job)),
    route("job/*/deployments", "all", Named(deployments::of_job)),
    route("job/*/deployment", "", Named(deployments::latest)),
    route("job/*/scale", "", NotServed),
    route("job/*/services", "", NotServed),
    route("job/*/actions", "", NotServed),
    route("job/*/action", "", NotServed),
    route("job/*", "", Named(jobs::read)),
    route("allocations", "prefix per_page next_token reverse resources task_states", List(allocs::list)),
    route("allocation/*/services", "", NotServed),
    route("allocation/*", "", Named(allocs::read)),
    route("evaluations", "prefix per_page next_token reverse job status", List(evals::list)),
    route("evaluation/*/allocations", "", Named(allocs::of_eval)),
    route("evaluation/*", "related", Named(evals::read)),
    route("deployments", "prefix per_page next_token reverse", List(deployments::list)),
    route("deployment/allocations/*", "", Named(allocs::of_deployment)),
    route("deployment/*", "", Named(deployments::read)),
    route("nodes", "prefix per_page next_token resources os", List(nodes::list)),
    route("node/pool*", "", NotServed),
    route("node/*/allocations", "", Named(allocs::of_node)),
    route("node/*", "", Named(nodes::read)),
    route("services", "prefix", List(services::list)),
    route("service/*", "per_page next_token", Named(services::read)),
    route("namespaces", "prefix", List(namespaces::list)),
    route("namespace/*", "", Named(namespaces::read)),
    route("vars", "prefix per_page next_token", List(variables::list)),
    route("acl/policies", "prefix", List(policies::list)),
    route("acl/policy/self", "", NotServed),
    route("acl/policy/*", "", Named(policies::read)),
    route("search", "", List(search::by_prefix)),
];

pub(super) fn answer(call: &ApiCall<'_>) -> ApiResult {
    let request = call.request;
    let path = request.path.strip_prefix("/v1/").unwrap_or_default();
    // A search only reads, but needs a body.
    if ![Method::GET, Method::HEAD].contains(&request.method) && !path.starts_with("search") {
        return Err(ApiError::ReadOnly);
    }
    if let Some(error) = refusal(path) {
        return Err(error);
    }
    let not_served = || ApiError::NotServed(request.path.clone());
    let found = ROUTES.iter().find_map(|route| Some((route, capture(route.pattern, path)?)));
    let (route, name) = found.ok_or_else(not_served)?;
    let reply = match route.handler {
        List(list) => check(call, route).and_then(|()| list(call)),
        Named(read) => check(call, route).and_then(|()| read(call, name)),
        NotServed => Err(not_served()),
    }?;
    let current = reply.index.unwrap_or(call.api.replay.reached.index);
    if request.number("index")?.is_some_and(|index| index >= current.0) {
        call.count_poll()?;
    }
    Ok(reply)
}

fn capture<'p>(pattern: &str, path: &'p str) -> Option<&'p str> {
    match pattern.split_once('*') {
        Some((before, after)) => path.strip_prefix(before)?.strip_suffix(after),
        None => (pattern == path).then_some(""),
    }
}

fn refusal(path: &str) -> Option<ApiError> {
    Some(match path.split('/').collect::<Vec<_>>()[..] {
        ["client", "fs", ..] => ApiError::NotRecorded("task logs or files"),
        ["client", .., "stats"] | ["metrics"] => ApiError::NotRecorded("live statistics"),
        ["client" | "allocation", .., "checks"] => ApiError::NotRecorded("the results of health checks"),
        ["client", .., "exec" | "gc"] => ApiError::ReadOnly,
        ["client" | "agent" | "status" | "event", ..] => ApiError::NotRecorded("the live state of an agent"),
        ["var", ..] => ApiError::Encrypted,
        _ => return None,
    })
}

fn check(call: &ApiCall<'_>, route: &Route) -> ApiResult<()> {
    call.request.accept(route.parameters)?;
    if let Some(asked) = call.request.text("region")
        && let Some(region) = jobs::region(call)?.filter(|region| region != asked)
    {
        return Err(ApiError::BadRequest(format!("the evidence is from region {region:?}, not {asked:?}")));
    }
    Ok(())
}
