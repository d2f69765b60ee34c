//! Decides which requests are sent to Consul.
//!
//! The first request returns the checks of all wanted allocations, and the checks of nodes that do not pass. Further
//! requests search other namespaces, datacenters and nodes for the checks that this answer lacks. If such a request
//! fails, those checks are reported as unseen.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::declared::PlacedService;
use super::health::AllocHealth;
use super::results::{ConsulCheck, SERVICE_PREFIX, ServiceId};
use crate::connect::variable;
use crate::http::{escape, with_query};

/// The filter of a request lists at most this many allocations. With more, it asks for the checks of all allocations.
const MAX_ALLOCS_IN_FILTER: usize = 200;

/// This long after the first answer, the search of further datacenters and nodes ends.
const TIME_TO_SEARCH: Duration = Duration::from_secs(8);

/// The services of at most this many nodes are read, because each takes a request.
const MAX_SEARCHED_NODES: usize = 50;

pub fn is_configured() -> bool {
    variable("CONSUL_HTTP_ADDR").is_some()
}

/// Sends GET requests to Consul. Each program implements this with its own limits and errors. A path is the part of the
/// URL after `/v1/`.
pub trait ConsulTransport {
    type Error;

    fn object<T: DeserializeOwned>(&self, path: &str) -> Result<T, Self::Error>;

    /// Returns true if the error is a refusal by Consul whose text contains these words.
    fn says(error: &Self::Error, words: &str) -> bool;

    fn list<T: DeserializeOwned>(&self, path: &str) -> Result<Vec<T>, Self::Error> {
        self.object(path)
    }
}

#[derive(Clone, Copy, Default)]
pub struct ReadOptions {
    /// Any server may answer, so that Consul needs no leader.
    pub allows_stale: bool,
    /// An allocation without any result is looked for in the federated datacenters.
    pub searches_datacenters: bool,
}

/// A part of Consul's catalog. `None` means the default of the agent or the token.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Scope {
    datacenter: Option<String>,
    namespace: Option<String>,
}

/// The checks that Consul has returned for one scope.
#[derive(Default)]
struct ScopeResults {
    by_alloc: HashMap<String, Vec<ConsulCheck>>,
    /// For each node, this has the node's own checks that do not pass.
    by_node: BTreeMap<String, Vec<ConsulCheck>>,
}

impl ScopeResults {
    fn new(checks: Vec<ConsulCheck>) -> Self {
        let mut results = ScopeResults::default();
        for check in checks {
            if let Some(id) = ServiceId::parse(&check.service_id) {
                results.by_alloc.entry(id.alloc.to_owned()).or_default().push(check);
            } else if check.is_of_node() && !check.passes() {
                results.by_node.entry(check.node.clone()).or_default().push(check);
            }
        }
        results
    }

    /// Returns the checks of an allocation's services and of their nodes. The checks of the nodes come first, because
    /// the checks of a service keep their last result if its agent is dead.
    fn of_alloc(&self, alloc: &str) -> Vec<ConsulCheck> {
        let Some(service_checks) = self.by_alloc.get(alloc) else { return Vec::new() };
        let nodes: BTreeSet<_> = service_checks.iter().map(|check| &check.node).collect();
        let node_checks = nodes.into_iter().filter_map(|node| self.by_node.get(node)).flatten();
        node_checks.chain(service_checks).cloned().collect()
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct NodeServices {
    services: HashMap<String, IgnoredAny>,
}

/// The allocations on the Consul nodes that have a check which does not pass.
struct UnhealthyNodes {
    /// For each of these allocations, this has the checks of its node that do not pass.
    by_alloc: HashMap<String, Vec<ConsulCheck>>,
    /// The services of every unhealthy node were read.
    is_complete: bool,
}

/// Reads Consul's view at one moment. The reader keeps every answer, so a later moment needs a new reader.
pub struct ConsulReader<T: ConsulTransport> {
    transport: T,
    options: ReadOptions,
    filter: String,
    /// The scope of the first request: the agent's datacenter, and the namespace in `CONSUL_NAMESPACE`.
    home: Scope,
    results: HashMap<Scope, ScopeResults>,
    datacenters: Option<Vec<String>>,
    unhealthy_nodes: Option<UnhealthyNodes>,
    failure: Option<T::Error>,
    start: Instant,
}

impl<T: ConsulTransport> ConsulReader<T> {
    /// Sends the first request. `allocs` has the IDs of all allocations that the reader will be asked about.
    pub fn read(transport: T, allocs: &[&str], options: ReadOptions) -> Result<Self, T::Error> {
        let named = if allocs.len() <= MAX_ALLOCS_IN_FILTER { allocs } else { &[] };
        let prefixes = named.iter().map(|id| id.chars().take_while(char::is_ascii_hexdigit).collect::<String>());
        let prefixes = prefixes.collect::<Vec<_>>().join("|");
        let of_nodes = r#"ServiceID == "" and Status != "passing""#;
        let mut reader = ConsulReader {
            transport,
            options,
            filter: format!(r#"ServiceID matches "^{SERVICE_PREFIX}({prefixes})" or ({of_nodes})"#),
            home: Scope {
                datacenter: None,
                namespace: variable("CONSUL_NAMESPACE").as_deref().and_then(unless_default),
            },
            results: HashMap::new(),
            datacenters: None,
            unhealthy_nodes: None,
            failure: None,
            start: Instant::now(),
        };
        reader.results.insert(reader.home.clone(), reader.fetch(&reader.home)?);
        reader.start = Instant::now();
        Ok(reader)
    }

    /// Returns the health of an allocation. `services` has the Consul services of its group and its tasks.
    pub fn health_of<'j>(&mut self, alloc: &str, services: &[PlacedService<'j>]) -> AllocHealth<'j> {
        let mut results = self.in_datacenter(None, alloc, services);
        if results.is_empty() {
            results = if services.iter().any(PlacedService::expects_results) {
                self.in_other_datacenter(alloc, services)
            } else if let Some(checks) = self.node_checks_of(alloc) {
                checks
            } else {
                return AllocHealth { has_unseen_node: true, ..AllocHealth::of(services, &[]) };
            };
        }
        AllocHealth::of(services, &results)
    }

    /// Returns the error if a namespace that a job names could not be read. The checks in that namespace are reported
    /// as unseen, but may well be registered.
    pub fn take_failure(&mut self) -> Option<T::Error> {
        self.failure.take()
    }

    fn path_in(&self, scope: &Scope, path: &str) -> String {
        let path = with_query(path, "dc", scope.datacenter.as_deref());
        let path = with_query(&path, "ns", scope.namespace.as_deref());
        with_query(&path, "stale", self.options.allows_stale.then_some("true"))
    }

    fn fetch(&self, scope: &Scope) -> Result<ScopeResults, T::Error> {
        let path = self.path_in(scope, &with_query("health/state/any", "filter", Some(&self.filter)));
        self.transport.list(&path).map(ScopeResults::new)
    }

    fn has_time(&self) -> bool {
        self.start.elapsed() < TIME_TO_SEARCH
    }

    /// Returns an allocation's checks in one datacenter, where `None` means that of the agent. Only Consul Enterprise
    /// has namespaces, so this searches the home namespace as well as those that the job names.
    fn in_datacenter(
        &mut self,
        datacenter: Option<&str>,
        alloc: &str,
        services: &[PlacedService<'_>],
    ) -> Vec<ConsulCheck> {
        let named = services.iter().filter_map(|service| service.namespace).map(unless_default);
        let namespaces: BTreeSet<_> = named.chain([self.home.namespace.clone()]).collect();
        let mut checks: Vec<ConsulCheck> = Vec::new();
        for namespace in namespaces {
            let scope = Scope { datacenter: datacenter.map(str::to_owned), namespace };
            self.load(&scope);
            let Some(results) = self.results.get(&scope) else { continue };
            let mut new_checks = results.of_alloc(alloc);
            new_checks
                .retain(|check| !checks.iter().any(|earlier| earlier.id == check.id && earlier.node == check.node));
            checks.extend(new_checks);
        }
        checks
    }

    /// Fetches the results of a scope once. Another datacenter is skipped if the time for the search is over.
    fn load(&mut self, scope: &Scope) {
        let is_local = scope.datacenter.is_none();
        if self.results.contains_key(scope) || (!is_local && !self.has_time()) {
            return;
        }
        let results = match self.fetch(scope) {
            Ok(results) => results,
            Err(error) => {
                if is_local && !T::says(&error, "Enterprise feature") {
                    self.failure = Some(error);
                }
                ScopeResults::default()
            }
        };
        self.results.insert(scope.clone(), results);
    }

    fn in_other_datacenter(&mut self, alloc: &str, services: &[PlacedService<'_>]) -> Vec<ConsulCheck> {
        if !self.options.searches_datacenters {
            return Vec::new();
        }
        let list = || self.transport.list("catalog/datacenters").unwrap_or_default();
        let datacenters = self.datacenters.get_or_insert_with(list).clone();
        if datacenters.len() < 2 {
            return Vec::new();
        }
        for name in &datacenters {
            let results = self.in_datacenter(Some(name), alloc, services);
            if !results.is_empty() {
                return results;
            }
        }
        Vec::new()
    }

    /// Returns the checks that do not pass on an allocation's node, or `None` if they are unknown. A service without
    /// checks has no result that names its node, so this reads the services of the unhealthy nodes.
    fn node_checks_of(&mut self, alloc: &str) -> Option<Vec<ConsulCheck>> {
        let unhealthy = self.unhealthy_nodes.take().unwrap_or_else(|| self.read_unhealthy_nodes());
        let unhealthy = self.unhealthy_nodes.insert(unhealthy);
        match unhealthy.by_alloc.get(alloc) {
            // The services of a dead agent may be registered again under another node, and no result would show that.
            Some(checks) if checks.iter().any(ConsulCheck::shows_dead_agent) => None,
            Some(checks) => Some(checks.clone()),
            None if unhealthy.is_complete => Some(Vec::new()),
            None => None,
        }
    }

    fn read_unhealthy_nodes(&self) -> UnhealthyNodes {
        let mut nodes: Vec<_> = self.results.get(&self.home).into_iter().flat_map(|results| &results.by_node).collect();
        // Nodes with a dead agent come last.
        nodes.sort_by_key(|(_, checks)| checks.iter().any(ConsulCheck::shows_dead_agent));
        let mut by_alloc = HashMap::new();
        let mut nodes_read = 0;
        for &(node, checks) in nodes.iter().take(MAX_SEARCHED_NODES) {
            if !self.has_time() {
                break;
            }
            let path = self.path_in(&self.home, &format!("catalog/node/{}", escape(node)));
            let Ok(NodeServices { services }) = self.transport.object(&path) else { continue };
            nodes_read += 1;
            for id in services.keys().filter_map(|id| ServiceId::parse(id)) {
                by_alloc.entry(id.alloc.to_owned()).or_insert_with(|| checks.clone());
            }
        }
        UnhealthyNodes { by_alloc, is_complete: nodes_read == nodes.len() }
    }
}

/// Returns `None` for the namespace `default`, because a Consul without namespaces refuses the parameter with any
/// value.
fn unless_default(namespace: &str) -> Option<String> {
    (namespace != "default").then(|| namespace.to_owned())
}
