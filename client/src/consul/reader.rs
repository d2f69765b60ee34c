//! Decides what Consul is asked. One request gives the checks of all wanted allocations and those of the nodes. Further
//! requests look for what that answer lacks, and if they fail, it stays unseen.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::declared::PlacedService;
use super::health::AllocHealth;
use super::results::{ConsulCheck, SERVICE_PREFIX, ServiceId};
use crate::connect::variable;
use crate::http::{escape, with_query};

/// A request names up to this many allocations, and otherwise asks for the checks of all.
const MOST_NAMED_ALLOCS: usize = 200;

/// After this time, no further datacenter or node is asked for.
const TIME_TO_SEARCH: Duration = Duration::from_secs(8);

/// The services of at most this many nodes are read, because each takes a request.
const MOST_SEARCHED_NODES: usize = 50;

pub fn is_configured() -> bool {
    variable("CONSUL_HTTP_ADDR").is_some()
}

/// Sends GET requests to Consul, with a program's own limits and errors. A path follows `/v1/`.
pub trait ConsulTransport {
    type Error;

    fn object<T: DeserializeOwned>(&self, path: &str) -> Result<T, Self::Error>;

    /// Returns true if Consul has refused a request with these words.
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

/// A part of Consul's catalog. `None` stands for the default of the agent or the token.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Scope {
    datacenter: Option<String>,
    namespace: Option<String>,
}

#[derive(Default)]
struct ScopeResults {
    by_alloc: HashMap<String, Vec<ConsulCheck>>,
    /// The checks of nodes that do not pass.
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

    /// The checks of the node come first, because the others stay as they were if its agent is dead.
    fn of(&self, alloc: &str) -> Vec<ConsulCheck> {
        let own = self.by_alloc.get(alloc).map_or(&[][..], Vec::as_slice);
        let nodes: BTreeSet<_> = own.iter().map(|check| &check.node).collect();
        nodes.into_iter().filter_map(|node| self.by_node.get(node)).flatten().chain(own).cloned().collect()
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct NodeServices {
    services: HashMap<String, IgnoredAny>,
}

struct NodeTrouble {
    /// The checks that do not pass on the node of each allocation.
    by_alloc: HashMap<String, Vec<ConsulCheck>>,
    /// The services of every node in trouble were read.
    is_whole: bool,
}

/// What Consul says at one moment. It keeps every answer, so a later moment needs a new reader.
pub struct ConsulReader<T: ConsulTransport> {
    transport: T,
    options: ReadOptions,
    filter: String,
    home: Scope,
    results: HashMap<Scope, ScopeResults>,
    datacenters: Option<Vec<String>>,
    node_trouble: Option<NodeTrouble>,
    failure: Option<T::Error>,
    start: Instant,
}

impl<T: ConsulTransport> ConsulReader<T> {
    /// `allocs` has the IDs of all allocations that the reader will be asked about.
    pub fn read(transport: T, allocs: &[&str], options: ReadOptions) -> Result<Self, T::Error> {
        let named = if allocs.len() <= MOST_NAMED_ALLOCS { allocs } else { &[] };
        let prefixes = named.iter().map(|id| id.chars().take_while(char::is_ascii_hexdigit).collect::<String>());
        let prefixes = prefixes.into_iter().collect::<Vec<_>>().join("|");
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
            node_trouble: None,
            failure: None,
            start: Instant::now(),
        };
        reader.results.insert(reader.home.clone(), reader.fetch(&reader.home)?);
        reader.start = Instant::now();
        Ok(reader)
    }

    /// `services` are those that the allocation's group and its tasks have in Consul.
    pub fn health_of<'j>(&mut self, alloc: &str, services: &[PlacedService<'j>]) -> AllocHealth<'j> {
        let mut results = self.in_datacenter(None, alloc, services);
        if results.is_empty() {
            results = if services.iter().any(PlacedService::expects_results) {
                self.in_other_datacenter(alloc, services)
            } else if let Some(checks) = self.of_node_with(alloc) {
                checks
            } else {
                return AllocHealth { has_unseen_node: true, ..AllocHealth::of(services, &[]) };
            };
        }
        AllocHealth::of(services, &results)
    }

    /// Returns why a namespace that a job names could not be read. Its checks are unseen, but may well be registered.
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

    /// Only Consul Enterprise has namespaces, so the services can be in the usual one whatever the job says.
    fn in_datacenter(
        &mut self,
        datacenter: Option<&str>,
        alloc: &str,
        services: &[PlacedService<'_>],
    ) -> Vec<ConsulCheck> {
        let named = services.iter().filter_map(|service| service.namespace).map(unless_default);
        let mut found: Vec<ConsulCheck> = Vec::new();
        for namespace in named.chain([self.home.namespace.clone()]).collect::<BTreeSet<_>>() {
            let scope = Scope { datacenter: datacenter.map(str::to_owned), namespace };
            if !self.results.contains_key(&scope) && (datacenter.is_none() || self.has_time()) {
                let results = self.fetch(&scope).unwrap_or_else(|error| {
                    if datacenter.is_none() && !T::says(&error, "Enterprise feature") {
                        self.failure = Some(error);
                    }
                    ScopeResults::default()
                });
                self.results.insert(scope.clone(), results);
            }
            let mut more = self.results.get(&scope).map(|results| results.of(alloc)).unwrap_or_default();
            more.retain(|check| !found.iter().any(|known| known.id == check.id && known.node == check.node));
            found.extend(more);
        }
        found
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
        let mut answers = datacenters.iter().map(|name| self.in_datacenter(Some(name), alloc, services));
        answers.find(|results| !results.is_empty()).unwrap_or_default()
    }

    /// A service without checks has no result that names its node, so the nodes in trouble are asked for their services.
    /// It returns `None` if that leaves open whether the allocation's node is in trouble.
    fn of_node_with(&mut self, alloc: &str) -> Option<Vec<ConsulCheck>> {
        let trouble = self.node_trouble.take().unwrap_or_else(|| self.read_node_trouble());
        let trouble = self.node_trouble.insert(trouble);
        match trouble.by_alloc.get(alloc) {
            // The services of a dead agent may be registered again under another node, and no result would show that.
            Some(checks) if checks.iter().any(ConsulCheck::shows_dead_agent) => None,
            Some(checks) => Some(checks.clone()),
            None => trouble.is_whole.then(Vec::new),
        }
    }

    fn read_node_trouble(&self) -> NodeTrouble {
        let mut nodes: Vec<_> = self.results.get(&self.home).into_iter().flat_map(|results| &results.by_node).collect();
        nodes.sort_by_key(|(_, checks)| checks.iter().any(ConsulCheck::shows_dead_agent));
        let mut by_alloc = HashMap::new();
        let mut read = 0;
        for &(node, checks) in nodes.iter().take(MOST_SEARCHED_NODES) {
            if !self.has_time() {
                break;
            }
            let path = self.path_in(&self.home, &format!("catalog/node/{}", escape(node)));
            let Ok(NodeServices { services }) = self.transport.object(&path) else { continue };
            read += 1;
            for id in services.keys().filter_map(|id| ServiceId::parse(id)) {
                by_alloc.entry(id.alloc.to_owned()).or_insert_with(|| checks.clone());
            }
        }
        NodeTrouble { by_alloc, is_whole: read == nodes.len() }
    }
}

/// A Consul without namespaces refuses the parameter, even with the value `default`.
fn unless_default(namespace: &str) -> Option<String> {
    (namespace != "default").then(|| namespace.to_owned())
}
