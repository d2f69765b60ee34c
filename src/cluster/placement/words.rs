//! Builds the sentences that say what a group needs, and what the nodes have instead.

use super::nearest::{NearestNodes, OtherNodes};
use super::need::{Lack, Need};
use super::reason::{CountedValue, NeedReason, ReasonScope};
use crate::cluster::model::derived::JobFeature;
use crate::cluster::model::resources::Resource;
use crate::cluster::words::{Tense, counted, joined, joined_by};

impl NearestNodes {
    pub(crate) fn words(&self, tense: Tense) -> String {
        if self.nearest.is_empty() {
            return format!("the cluster {} no nodes", tense.has());
        }
        let mut clauses: Vec<_> =
            self.reasons().into_iter().map(|reason| reason.full_clause(tense, self.nearest.len() > 1)).collect();
        if let Some(OtherNodes { count, need, lack }) = &self.others {
            clauses.push(format!("{} {}", counted(count, "other node"), Verbs::new(tense, *count).lack(need, *lack)));
        }
        clauses.join("; ")
    }
}

impl Need {
    /// Returns a noun phrase, such as `the host volume data`.
    pub(crate) fn noun(&self) -> String {
        let origin = |per_alloc: &bool| if *per_alloc { " (per_alloc)" } else { "" };
        match self {
            Need::Pool { name } => format!("the node pool {name}"),
            Need::Datacenter { names } => format!("the datacenter {}", joined_by(names, "or")),
            Need::Constraint { text, .. } => text.clone(),
            Need::Feature { name, property, value, .. } => program(*name, property, value),
            Need::Driver { name } => format!("the driver {name}"),
            Need::HostVolume { name, per_alloc } => format!("the host volume {name}{}", origin(per_alloc)),
            Need::CsiVolume { name, per_alloc } => format!("the CSI volume {name}{}", origin(per_alloc)),
            Need::CsiPlugin { name, volume } => format!("the CSI plugin {name} for the volume {volume}"),
            Need::Topology { volume, any_of } => {
                format!("the topology of the CSI volume {volume} ({})", any_of.join(" or "))
            }
            Need::NetworkMode { name } => format!("the network mode {name}"),
            Need::HostNetwork { name } => format!("the host network {name}"),
            Need::Device { name, count, constraints } => {
                let devices =
                    if *count == 1 { format!("the device {name}") } else { format!("{count} × the device {name}") };
                if constraints.is_empty() { devices } else { format!("{devices} with {}", joined(constraints)) }
            }
            Need::ReadyNode => "a ready and eligible node".to_owned(),
            Need::DistinctHosts => "a node of its own (distinct_hosts)".to_owned(),
            Need::DistinctProperty { property, allowed } => {
                format!("at most {} for each ${{{property}}} (distinct_property)", counted(allowed, "allocation"))
            }
            Need::Port { number } => format!("port {number}"),
            Need::DynamicPorts { count } => counted(count, "dynamic port"),
            Need::NoPortCollision => "a node without a port collision".to_owned(),
            Need::Resource { name: Resource::Cores, amount } => Resource::Cores.amount(*amount),
            Need::Resource { name, amount } => format!("{} of {}", name.amount(*amount), name.noun()),
            Need::AllocationSlot => "room below node_max_allocs".to_owned(),
        }
    }

    /// Returns the noun. For a need that Nomad added, this also gives the least version and the block that asks for it.
    pub(crate) fn label(&self) -> String {
        match self {
            Need::Feature { name, value, .. } if value.starts_with('>') => {
                format!("{} {value} for its {}", self.noun(), block(*name))
            }
            Need::Feature { name, .. } => format!("{} for its {}", self.noun(), block(*name)),
            _ => self.noun(),
        }
    }

    /// Returns an amount of the needed resource, with its unit if it has one.
    fn amount(&self, amount: i64) -> String {
        if let Need::Resource { name, .. } = self { name.amount(amount) } else { amount.to_string() }
    }
}

/// Returns what a node must have for a feature.
fn program(feature: JobFeature, property: &str, value: &str) -> String {
    let plugin = property.trim_end_matches(".version").rsplit('.').next().unwrap_or_default();
    match feature {
        JobFeature::NomadCheck | JobFeature::Identity => "Nomad".to_owned(),
        JobFeature::TransparentProxy if plugin == "nomad" => "Nomad".to_owned(),
        JobFeature::TransparentProxy => format!("the CNI plugin {plugin}"),
        JobFeature::BridgeNetwork => format!("CNI plugins such as {plugin}"),
        JobFeature::Secret => format!("the secrets provider {plugin}"),
        JobFeature::ConsulService => "Consul".to_owned(),
        JobFeature::Connect => "Consul's gRPC port".to_owned(),
        JobFeature::ConsulPartition => format!("the Consul partition {value}"),
        JobFeature::Vault => "Vault".to_owned(),
        JobFeature::NomadService => "Nomad's service discovery".to_owned(),
        JobFeature::Signal => value.to_owned(),
    }
}

/// Returns the part of the job file that uses a feature.
fn block(feature: JobFeature) -> &'static str {
    match feature {
        JobFeature::TransparentProxy => "transparent_proxy block",
        JobFeature::BridgeNetwork => "bridge network",
        JobFeature::Secret => "secret block",
        JobFeature::ConsulService | JobFeature::NomadService => "service",
        JobFeature::Connect => "connect block",
        JobFeature::ConsulPartition => "consul block",
        JobFeature::Vault => "vault block",
        JobFeature::NomadCheck => "service's check",
        JobFeature::Signal => "kill_signal or change_signal",
        JobFeature::Identity => "workload identity",
    }
}

#[derive(Clone, Copy)]
struct ClauseStyle {
    /// The word for the job, such as `it`.
    subject: &'static str,
    /// The possessive for the job, such as `its`.
    owner: &'static str,
    /// True if full nodes are named rather than counted, because the sentence is about other nodes too.
    names_nodes: bool,
}

/// The verbs for a number of nodes.
#[derive(Clone, Copy)]
struct Verbs {
    be: &'static str,
    have: &'static str,
    does: &'static str,
}

impl Verbs {
    fn new(tense: Tense, count: usize) -> Self {
        match count {
            1 => Verbs { be: tense.is(), have: tense.has(), does: tense.pick("does", "did") },
            _ => {
                Verbs { be: tense.pick("are", "were"), have: tense.pick("have", "had"), does: tense.pick("do", "did") }
            }
        }
    }

    fn lack(self, need: &Need, lack: Lack) -> String {
        let Verbs { be, does, .. } = self;
        match (need, lack) {
            (Need::Constraint { text, .. }, _) => format!("{does} not meet {text}"),
            (Need::Feature { .. } | Need::Device { .. } | Need::Topology { .. }, Lack::Different) => {
                format!("{does} not have {}", need.label())
            }
            (_, Lack::Missing | Lack::Undetected) => format!("{does} not have {}", need.noun()),
            _ => format!("{be} unable to provide {}", need.noun()),
        }
    }
}

impl NeedReason {
    /// Returns the words for several jobs that have this reason. They leave out where else each job could run.
    pub(crate) fn shared_words(&self) -> String {
        self.clause(Tense::Past, ClauseStyle { subject: "each", owner: "each one's", names_nodes: false })
    }

    fn clause(&self, tense: Tense, style: ClauseStyle) -> String {
        match (&self.need, self.lack) {
            (_, Lack::InUse | Lack::Exhausted) => self.shortage(tense, style),
            (Need::Feature { name, value, .. }, _) => self.missing_program(*name, value, tense, style.owner),
            (Need::CsiVolume { .. } | Need::HostVolume { .. }, _) => self.unusable_volume(tense),
            _ => self.mismatch(tense, style),
        }
    }

    pub(crate) fn words(&self, tense: Tense) -> String {
        self.full_clause(tense, true)
    }

    /// Returns the clause, followed by what keeps the group from the nodes that do meet the need.
    fn full_clause(&self, tense: Tense, names_nodes: bool) -> String {
        let clause = self.clause(tense, ClauseStyle { subject: "it", owner: "its", names_nodes });
        let Some(elsewhere) = &self.elsewhere else { return clause };
        let verbs = Verbs::new(tense, elsewhere.nodes.count);
        let meets = if self.need.is_location() {
            format!("{} in {}", verbs.be, self.need.noun())
        } else {
            format!("{} what it asks for", verbs.have)
        };
        let obstacle = match elsewhere.need {
            Need::Pool { .. } => format!("{} in the node pool {}", verbs.be, elsewhere.values("or")),
            Need::Datacenter { .. } => format!("{} in the datacenter {}", verbs.be, elsewhere.values("or")),
            Need::ReadyNode => format!("{} {}", verbs.be, elsewhere.values("or")),
            _ => verbs.lack(&elsewhere.need, elsewhere.lack),
        };
        format!("{clause}; {} {meets}, but {obstacle}", elsewhere.subject())
    }

    fn mismatch(&self, tense: Tense, style: ClauseStyle) -> String {
        let noun = self.need.noun();
        let (nodes, values) = match self.scope_suffix() {
            Some(scope) if self.lack == Lack::Different && self.has.len() > 1 => {
                (format!("the {} nodes{scope}", self.nodes.count), self.values("and"))
            }
            _ => (self.subject(), self.values("or")),
        };
        let Verbs { be, have, .. } = Verbs::new(tense, self.nodes.count);
        let asks = format!("{} {} for", style.subject, tense.pick("asks", "asked"));
        match (&self.need, self.lack) {
            (Need::Pool { name }, _) if self.scope == ReasonScope::Cluster => {
                format!("node pool {name} {} no nodes; {nodes} {be} in {values}", tense.has())
            }
            (Need::Pool { .. } | Need::Datacenter { .. } | Need::Topology { .. }, Lack::Different) => {
                format!("{asks} {noun}, and {nodes} {be} in {values}")
            }
            (Need::Constraint { property: None, .. }, _) => {
                format!("the constraint {noun} {} never true, because it has no variable in ${{…}}", tense.is())
            }
            (Need::Constraint { property: Some(property), .. }, Lack::Missing) => {
                format!("{asks} {noun}, and {}", self.absence(&format!("${{{property}}}"), tense))
            }
            (Need::Constraint { property: Some(property), .. }, _) if self.unset > 0 => {
                let count = self.nodes.count.saturating_sub(self.unset);
                let [have, lack] = [count, self.unset].map(|count| Verbs::new(tense, count).have);
                format!(
                    "{asks} {noun}; {} {have} {values}, and {} {lack} no ${{{property}}}",
                    counted(count, "node"),
                    self.unset
                )
            }
            (_, Lack::Different) => format!("{asks} {noun}, and {nodes} {have} {values}"),
            (_, Lack::Unavailable) => format!("{nodes} {be} {values}"),
            (_, Lack::Undetected) => format!("{noun} {} undetected on {nodes}{}", tense.is(), self.quotes()),
            (_, Lack::Unhealthy) => format!("{noun} {} unhealthy on {nodes}{}", tense.is(), self.quotes()),
            _ => self.absence(&noun, tense),
        }
    }

    fn missing_program(&self, feature: JobFeature, bound: &str, tense: Tense, owner: &str) -> String {
        let block = format!("{owner} {}", block(feature));
        let program = self.need.noun();
        let verbs = Verbs::new(tense, self.nodes.count);
        if self.lack == Lack::Different && (feature == JobFeature::ConsulPartition || bound.starts_with('>')) {
            let bound = if bound.starts_with('>') { format!(" {bound}") } else { String::new() };
            let needs = tense.pick("needs", "needed");
            let nodes = self.subject();
            return format!("{block} {needs} {program}{bound}, and {nodes} {} {}", verbs.have, self.values("or"));
        }
        let nodes = match self.scope_suffix() {
            Some(scope) if self.nodes.count == 2 => format!("neither node{scope} {}", tense.has()),
            Some(scope) => format!("none of the {} nodes{scope} {}", self.nodes.count, tense.has()),
            None => format!("{} {} not have", self.subject(), verbs.does),
        };
        format!("{block} {} {program}, which {nodes}", tense.pick("uses", "used"))
    }

    fn unusable_volume(&self, tense: Tense) -> String {
        let volume = self.need.noun();
        let is = tense.is();
        let has = tense.has();
        let values = self.values("and");
        let is_csi = matches!(self.need, Need::CsiVolume { .. });
        let location = if is_csi { String::new() } else { format!(" on {}", self.subject()) };
        match self.lack {
            Lack::Missing if !is_csi => self.absence(&volume, tense),
            Lack::Missing if self.has.is_empty() => {
                format!("{volume} {is} not registered, and the namespace {has} no CSI volumes")
            }
            Lack::Missing => format!("{volume} {is} not registered, and the namespace {has} {values}"),
            Lack::OtherNamespace => format!("{volume}{location} {is} not in the job's namespace, but in {values}"),
            Lack::ReadOnly => {
                format!("{volume} {is} read-only{location}, but the job {} to write", tense.pick("asks", "asked"))
            }
            Lack::Different => format!("{volume}{location} {has} other modes than the volume block: {values}"),
            Lack::Unclaimed => format!("{volume}{location} {is} not the one that the group has claimed (sticky)"),
            Lack::NoController => format!("the CSI plugin {values} {has} no healthy controller for {volume}"),
            _ => format!("{volume}{location} {is} {values}"),
        }
    }

    fn shortage(&self, tense: Tense, style: ClauseStyle) -> String {
        let noun = self.need.noun();
        let is = tense.is();
        let values = self.values("and");
        let nodes = if style.names_nodes { self.subject() } else { counted(self.nodes.count, "node") };
        let job = style.subject;
        let needs = tense.pick("needs", "needed");
        let capacity = self.capacity.unwrap_or(0);
        match &self.need {
            Need::Resource { name, amount } => {
                let be = if *name == Resource::Cores { tense.pick("are", "were") } else { is };
                let clause = format!("{} {be} exhausted on {nodes} (it {needs} {})", name.name(), name.amount(*amount));
                if capacity >= *amount {
                    return clause;
                }
                let largest = if self.nodes.count == 1 { self.subject() } else { "the largest".to_owned() };
                format!("{clause}, and {largest} {} {} in all", tense.has(), name.amount(capacity))
            }
            Need::Port { .. } => format!("{noun} {is} taken on {nodes} (by {values})"),
            Need::NoPortCollision => format!("a port collision {} {nodes} ({values})", tense.pick("blocks", "blocked")),
            Need::DistinctHosts => {
                let have = Verbs::new(tense, self.nodes.count).have;
                format!("{job} {needs} {noun}, and {} already {have} one of its allocations", self.subject())
            }
            Need::DistinctProperty { .. } => {
                format!("{job} {} {noun}, and that {is} reached for {values}", tense.pick("allows", "allowed"))
            }
            Need::DynamicPorts { .. } => {
                format!("{job} {needs} {noun}, and the range of {} {is} used up on {nodes}", counted(capacity, "port"))
            }
            Need::AllocationSlot => format!("node_max_allocs ({capacity}) {is} reached on {}", self.subject()),
            Need::CsiPlugin { .. } => format!("{noun} {is} at its limit of {} on {nodes}", counted(capacity, "volume")),
            Need::Device { .. } => format!(
                "{job} {needs} {noun}, and those on {} {} held by {values}",
                self.subject(),
                tense.pick("are", "were")
            ),
            _ => format!("{noun} {is} held by {values}"),
        }
    }

    /// Returns a text such as `no node has the host volume wiki-data; 4 have wiki_data`.
    fn absence(&self, thing: &str, tense: Tense) -> String {
        let clause = match self.scope_suffix() {
            Some(scope) => format!("no node{scope} {} {thing}", tense.has()),
            None => format!("{} {} not have {thing}", self.subject(), Verbs::new(tense, self.nodes.count).does),
        };
        if self.has.is_empty() {
            return match self.need {
                Need::HostVolume { .. } | Need::Device { .. } | Need::Driver { .. } | Need::CsiPlugin { .. } => {
                    format!("{clause}, or any other of that kind")
                }
                _ => clause,
            };
        }
        if self.nodes.count == 1 {
            return format!("{clause}, only {}", self.values("and"));
        }
        // The values that all the nodes have share one part of the sentence, and each other value gets a part by
        // itself.
        let is_on_all = |value: &CountedValue| value.nodes == self.nodes.count;
        let parts = self.has.chunk_by(|a, b| is_on_all(a) && is_on_all(b)).filter_map(|values| {
            let count = values.first()?.nodes;
            let names: Vec<_> = values.iter().map(|counted_value| self.value(counted_value)).collect();
            Some(format!("{count} {} {}", Verbs::new(tense, count).have, joined(&names)))
        });
        let parts = parts.collect::<Vec<_>>().join(", ");
        format!("{clause}; {parts}{}", if self.has_more { ", among others" } else { "" })
    }

    /// Says what the nodes have, for a table. `free` is the most that one of them has free of a resource.
    pub(crate) fn cell(&self, free: Option<i64>) -> String {
        match (self.lack, &self.need) {
            _ if self.unset > 0 => format!("{}, or none", self.values("or")),
            (Lack::Missing, _) if self.has.is_empty() => "none".to_owned(),
            (Lack::Missing, _) => format!("only {}", self.values("and")),
            (Lack::Different | Lack::Unavailable, _) | (_, Need::DistinctProperty { .. } | Need::NoPortCollision) => {
                self.values("or")
            }
            (Lack::Undetected, _) => format!("undetected{}", self.quotes()),
            (Lack::Unhealthy, _) => format!("unhealthy{}", self.quotes()),
            (Lack::OtherNamespace, _) => format!("in the namespace {}", self.values("and")),
            (Lack::ReadOnly, _) => "read-only".to_owned(),
            (Lack::Unclaimed, _) => "not the claimed volume".to_owned(),
            (Lack::NoController, _) => format!("no healthy controller of {}", self.values("and")),
            (Lack::InUse, Need::DistinctHosts) => "one of its allocations".to_owned(),
            (Lack::InUse, _) => format!("held by {}", self.values("and")),
            (Lack::Exhausted, need) => {
                let [free, capacity] = [free, self.capacity].map(|amount| need.amount(amount.unwrap_or(0)));
                format!("{}{free} free of {capacity}", if self.nodes.count == 1 { "" } else { "at most " })
            }
        }
    }

    /// Returns the words that follow `all 4 nodes`, or `None` if the nodes are not referred to in that way.
    fn scope_suffix(&self) -> Option<&'static str> {
        match self.scope {
            _ if self.nodes.count == 1 => None,
            ReasonScope::Cluster => Some(""),
            ReasonScope::Pool => Some(" in the pool"),
            ReasonScope::Some => None,
        }
    }

    /// Returns the words for the nodes, such as `all 4 nodes in the pool` or `birch and cedar`.
    fn subject(&self) -> String {
        let count = self.nodes.count;
        let names = &self.nodes.names;
        match self.scope_suffix() {
            _ if self.need == Need::ReadyNode && count == names.len() => joined(names),
            Some(scope) if count == 2 => format!("both nodes{scope}"),
            Some(scope) => format!("all {count} nodes{scope}"),
            None if count == names.len() => joined(names),
            None => format!("{} and {}", names.join(", "), counted(count.saturating_sub(names.len()), "other node")),
        }
    }

    fn value(&self, counted_value: &CountedValue) -> String {
        match counted_value.value.as_deref() {
            None => "a hidden value".to_owned(),
            Some("") => "an empty value".to_owned(),
            Some(name) if self.lack == Lack::Missing && matches!(self.need, Need::Constraint { .. }) => {
                format!("${{{name}}}")
            }
            Some(value) => value.to_owned(),
        }
    }

    fn values(&self, conjunction: &str) -> String {
        let mut values: Vec<_> = self.has.iter().map(|counted_value| self.value(counted_value)).collect();
        if self.has_more {
            values.push("others".to_owned());
        }
        joined_by(&values, conjunction)
    }

    /// Quotes the most common message of the nodes in parentheses, or returns nothing.
    fn quotes(&self) -> String {
        let Some(commonest) = self.has.iter().max_by_key(|value| value.nodes) else { return String::new() };
        let share = if commonest.nodes < self.nodes.count { format!(" on {}", commonest.nodes) } else { String::new() };
        format!(" (\"{}\"{share})", self.value(commonest))
    }
}
