//! Finds the handler of a request, or the reason why there is none.

use hyper::Method;

use super::reply::{ApiError, ApiResult};
use super::{
    ApiCall, allocs, deployments, evals, fuzzy_search, job_statuses, jobs, namespaces, node_pools, nodes, plugins,
    policies, scaling, search, servers, services, session, variables, volumes,
};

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
    /// The query parameters that the route supports, separated by spaces.
    parameters: &'static str,
    handler: Handler,
}

const fn route(pattern: &'static str, parameters: &'static str, handler: Handler) -> Route {
    Route { pattern, parameters, handler }
}

/// The first match wins.
const ROUTES: &[Route] = &[
    route("jobs", "filter prefix per_page next_token meta", List(jobs::list)),
    route("jobs/statuses", "filter per_page next_token reverse include_children", List(job_statuses::list)),
    route("job/*/summary", "", Named(jobs::summary)),
    route("job/*/versions", "diffs diff_version diff_tag", Named(jobs::versions)),
    route("job/*/submission", "version", Named(jobs::submission)),
    route("job/*/allocations", "all", Named(allocs::of_job)),
    route("job/*/evaluations", "", Named(evals::of_job)),
    route("job/*/deployments", "all", Named(deployments::of_job)),
    route("job/*/deployment", "", Named(deployments::latest)),
    route("job/*/scale", "", Named(scaling::status)),
    route("job/*/services", "", Named(services::of_job)),
    route("job/*/actions", "", NotServed),
    route("job/*/action", "", NotServed),
    route("job/*", "", Named(jobs::read)),
    route("allocations", "filter prefix per_page next_token reverse resources task_states", List(allocs::list)),
    route("allocation/*/services", "", Named(services::of_alloc)),
    route("allocation/*/checks", "", NotServed),
    route("allocation/*", "", Named(allocs::read)),
    route("evaluations", "filter prefix per_page next_token reverse job status", List(evals::list)),
    route("evaluation/*/allocations", "", Named(allocs::of_eval)),
    route("evaluation/*", "related", Named(evals::read)),
    route("deployments", "filter prefix per_page next_token reverse", List(deployments::list)),
    route("deployment/allocations/*", "", Named(allocs::of_deployment)),
    route("deployment/*", "", Named(deployments::read)),
    route("nodes", "filter prefix per_page next_token resources os", List(nodes::list)),
    route("node/pools", "filter prefix per_page next_token", List(node_pools::list)),
    route("node/pool/*/nodes", "filter per_page next_token resources os", Named(node_pools::nodes)),
    route("node/pool/*/jobs", "filter per_page next_token meta", Named(node_pools::jobs)),
    route("node/pool/*", "", Named(node_pools::read)),
    route("node/*/allocations", "", Named(allocs::of_node)),
    route("node/*", "", Named(nodes::read)),
    route("services", "prefix", List(services::list)),
    route("service/*", "filter per_page next_token", Named(services::read)),
    route("namespaces", "prefix", List(namespaces::list)),
    route("namespace/*", "", Named(namespaces::read)),
    // The web UI sends a path, which servers ignore.
    route("vars", "filter prefix per_page next_token path", List(variables::list)),
    route("var/*", "", Named(variables::read)),
    route("acl/policies", "prefix", List(policies::list)),
    route("acl/policy/self", "", NotServed),
    route("acl/policy/*", "", Named(policies::read)),
    route("volumes", "filter prefix per_page next_token type plugin_id node_id node_pool", List(volumes::list)),
    route("volumes/claims", "filter per_page next_token job_id task_group volume_name", List(volumes::claims)),
    route("volume/csi/*", "", Named(volumes::read_csi)),
    route("volume/host/*", "", Named(volumes::read_host)),
    route("plugins", "prefix type", List(plugins::list)),
    route("plugin/csi/*", "", Named(plugins::read)),
    route("scaling/policies", "prefix job type", List(scaling::policies)),
    route("scaling/policy/*", "", Named(scaling::policy)),
    route("regions", "", List(servers::regions)),
    route("agent/members", "", List(servers::members)),
    route("status/leader", "", List(servers::leader)),
    route("status/peers", "", List(servers::peers)),
    route("operator/raft/configuration", "", List(servers::raft_configuration)),
    route("search", "", List(search::by_prefix)),
    route("search/fuzzy", "", List(fuzzy_search::by_name)),
];

pub(super) fn answer(call: &ApiCall<'_>) -> ApiResult {
    let request = call.request;
    let path = request.path.strip_prefix("/v1/").unwrap_or_default();
    // These only read, but need a body.
    let has_query_body = request.method != Method::DELETE && (path.starts_with("search") || path == "jobs/statuses");
    if ![Method::GET, Method::HEAD].contains(&request.method) && !has_query_body {
        return Err(ApiError::ReadOnly);
    }
    if let Some(reply) = session::answer(call, path) {
        return reply;
    }
    let not_served = || refusal(path).unwrap_or_else(|| ApiError::NotServed(request.path.clone()));
    let matched = ROUTES.iter().find_map(|route| Some((route, capture(route.pattern, path)?)));
    let (route, name) = matched.ok_or_else(not_served)?;
    let mut reply = match route.handler {
        List(list) => check(call, route).and_then(|()| list(call)),
        Named(read) => check(call, route).and_then(|()| read(call, name)),
        NotServed => Err(not_served()),
    }?;
    // The state never changes, so a blocking query gets the same answer when its time is up.
    let reply_index = reply.index.unwrap_or(call.index);
    if request.number("index")?.is_some_and(|index| index >= reply_index.0.max(1)) {
        reply.delay = request.wait()?;
    }
    Ok(reply)
}

/// Matches a path against a pattern, and returns the text that `*` matched. That text is empty if there is no `*`.
fn capture<'p>(pattern: &str, path: &'p str) -> Option<&'p str> {
    match pattern.split_once('*') {
        Some((before, after)) => path.strip_prefix(before)?.strip_suffix(after),
        None => (pattern == path).then_some(""),
    }
}

/// Returns the specific reason why a path is not served, if there is one.
fn refusal(path: &str) -> Option<ApiError> {
    Some(match path.split('/').collect::<Vec<_>>()[..] {
        ["client", "fs", ..] => ApiError::NotRecorded("task logs or files"),
        ["client", .., "stats"] | ["metrics"] => ApiError::NotRecorded("live statistics"),
        ["client" | "allocation", .., "checks"] => ApiError::NotRecorded("the results of health checks"),
        ["client", .., "exec" | "gc"] => ApiError::ReadOnly,
        ["client" | "agent" | "status" | "event", ..] => ApiError::NotRecorded("the live state of an agent"),
        _ => return None,
    })
}

/// Fails if the request has an unsupported parameter, or asks for another region.
fn check(call: &ApiCall<'_>, route: &Route) -> ApiResult<()> {
    call.request.allow_only(route.parameters)?;
    if let Some(asked) = call.request.text("region")
        && let Some(region) = jobs::region(call)?.filter(|region| region != asked)
    {
        return Err(ApiError::BadRequest(format!("the evidence is from region {region:?}, not {asked:?}")));
    }
    Ok(())
}
