//! The scheduler's own reasons, for a group that the comparison with the nodes cannot explain.

use serde::{Deserialize, Serialize};

use crate::cluster::acts::placement::Obstacle;
use crate::cluster::model::needs::GroupNeeds;
use crate::cluster::model::resources::{Resource, ResourceAmounts};
use crate::cluster::words::Tense;
use crate::doctor::cluster::refusal::Blocker;
use crate::doctor::types::name_list::NameList;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct QuotedReason {
    pub obstacle: Obstacle,
    detail: Detail,
}

/// What the job asks for, as an addition to the scheduler's reason. Only the ledgers of 0.6.0 and earlier have
/// `Holders` and `EmptyPool`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Detail {
    Nothing,
    /// The host volumes that the group needs.
    Names(NameList),
    /// The jobs and reservations that hold a port.
    Holders(NameList),
    /// Where the job looked for nodes.
    Reach {
        datacenters: Vec<String>,
        pool: Option<String>,
    },
    /// How much the group needs of an exhausted resource, such as `600 MB`.
    Demand(String),
    EmptyPool(String),
}

impl QuotedReason {
    /// Adds what the job asks for, as far as that is known.
    pub fn new(obstacle: Obstacle, needs: Option<&GroupNeeds>, demand: Option<ResourceAmounts>) -> Self {
        let detail = match (&obstacle, needs, demand) {
            (Obstacle::Exhausted { resource, .. }, _, Some(demand)) => match Resource::named(resource) {
                // The CPU that reserved cores take depends on the node.
                Some(name) if name != Resource::Cpu || demand.cores == 0 => {
                    Detail::Demand(name.amount(demand.of(name)))
                }
                _ => Detail::Nothing,
            },
            (Obstacle::NoNodes, Some(needs), _) => {
                let is_default = ["", "default"].contains(&needs.pool.as_str());
                Detail::Reach {
                    datacenters: needs.datacenters.clone(),
                    pool: (!is_default).then(|| needs.pool.clone()),
                }
            }
            (_, Some(needs), _) if Blocker::quoted(&obstacle) == Blocker::HostVolume => {
                Detail::Names(NameList::of(needs.host_volumes.iter().map(|need| need.source.clone())))
            }
            _ => Detail::Nothing,
        };
        QuotedReason { obstacle, detail }
    }

    pub fn words(&self, tense: Tense) -> String {
        self.detail.added_to(self.obstacle.words(tense), tense)
    }

    /// Returns the words that do not depend on the size of the job or of the cluster, and do not name the pool.
    pub fn shared_words(&self) -> String {
        let words = self.obstacle.without_counts(Tense::Past);
        match &self.detail {
            Detail::Reach { datacenters, .. } => format!("{words} (datacenter {})", datacenters.join(", ")),
            Detail::Names(_) => self.detail.added_to(words, Tense::Past),
            _ => words,
        }
    }
}

impl Detail {
    fn added_to(&self, words: String, tense: Tense) -> String {
        match self {
            Detail::Nothing => words,
            Detail::Names(names) => format!("{words} ({names})"),
            Detail::Holders(names) => format!("{words} (by {names})"),
            Detail::Reach { datacenters, pool } => {
                let pool = pool.as_ref().map(|pool| format!("; node pool {pool}")).unwrap_or_default();
                format!("{words} (datacenter {}{pool})", datacenters.join(", "))
            }
            Detail::Demand(demand) => format!("{words} (it {} {demand})", tense.pick("needs", "needed")),
            Detail::EmptyPool(pool) => format!("node pool {pool} {} no nodes", tense.has()),
        }
    }
}
