//! Why one node does not fit a group, as the facts of a symptom.

use serde::{Deserialize, Serialize};

use crate::cluster::placement::reason::{NeedReason, ReasonScope};
use crate::cluster::placement::request::UnmetNeed;
use crate::cluster::words::Tense;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::view::CheckedNode;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum UnfitNode {
    Compared {
        unmet: Vec<NeedReason>,
    },
    /// Only the ledgers of 0.6.0 and earlier have this form.
    Stored {
        node: String,
        reason: Unfitness,
    },
}

/// Why a node does not fit, as the ledgers of 0.6.0 and earlier have it.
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
    /// Returns `None` if the node meets all needs that matter, as far as that is known.
    pub fn of<'e>(
        job: &'e CheckedJob<'e>,
        group: &str,
        node: CheckedNode<'_>,
        matters: impl Fn(&UnmetNeed<'_>) -> bool,
    ) -> Option<Self> {
        let unmet = job.with_next_alloc(job.row.origin, group, |next| {
            let fit = next.compare(node);
            fit.unmet
                .iter()
                .filter(|unmet_need| matters(unmet_need))
                .map(|unmet_need| NeedReason::of(unmet_need, [&fit], ReasonScope::Some))
                .collect::<Vec<_>>()
        })?;
        (!unmet.is_empty()).then_some(UnfitNode::Compared { unmet })
    }

    pub fn words(&self, tense: Tense) -> String {
        match self {
            UnfitNode::Compared { unmet } => {
                unmet.iter().map(|reason| reason.words(tense)).collect::<Vec<_>>().join("; ")
            }
            UnfitNode::Stored { node, reason } => format!("{node} {}", reason.words(tense)),
        }
    }
}

impl Unfitness {
    /// Returns the words that follow the name of the node.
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
