//! Why a node does not fit a task group, as the facts of a symptom.

use serde::{Deserialize, Serialize};

use crate::health::fit::Objection;
use crate::health::nodes::TrackedNode;
use crate::words::Tense;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct UnfitNode {
    node: String,
    reason: Unfitness,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Unfitness {
    Pool(String),
    Datacenter(String),
    Constraint(String),
    Driver(String),
    HostVolume(String),
    ReadOnlyHostVolume(String),
    Network(String),
}

impl UnfitNode {
    pub fn of(node: &TrackedNode, objection: Objection<'_>) -> Self {
        UnfitNode { node: node.name.clone(), reason: Unfitness::of(node, objection) }
    }

    pub fn words(&self, tense: Tense) -> String {
        format!("{} {}", self.node, self.reason.words(tense))
    }
}

impl Unfitness {
    pub fn of(node: &TrackedNode, objection: Objection<'_>) -> Self {
        match objection {
            Objection::Pool => Unfitness::Pool(node.pool.to_string()),
            Objection::Datacenter => Unfitness::Datacenter(node.datacenter.clone()),
            Objection::Constraint(constraint) => Unfitness::Constraint(constraint.to_string()),
            Objection::Driver(name) => Unfitness::Driver(name.to_owned()),
            Objection::HostVolume(need) if need.offers(node).next().is_some() => {
                Unfitness::ReadOnlyHostVolume(need.source.clone())
            }
            Objection::HostVolume(need) => Unfitness::HostVolume(need.source.clone()),
            Objection::Network(name) => Unfitness::Network(name.to_owned()),
        }
    }

    /// The words that follow the name of the node.
    pub fn words(&self, tense: Tense) -> String {
        match self {
            Unfitness::Pool(pool) => format!("{} in node pool {pool}", tense.is()),
            Unfitness::Datacenter(name) => format!("{} in datacenter {name}", tense.is()),
            Unfitness::Constraint(text) => format!("{} not meet the constraint {text}", tense.pick("does", "did")),
            Unfitness::Driver(name) => format!("{} no working driver {name}", tense.has()),
            Unfitness::HostVolume(name) => format!("{} no host volume {name}", tense.has()),
            Unfitness::ReadOnlyHostVolume(name) => format!("{} no writable host volume {name}", tense.has()),
            Unfitness::Network(name) => format!("{} no network {name}", tense.has()),
        }
    }
}
