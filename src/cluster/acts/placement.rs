//! Reads from an evaluation why the scheduler found no node for a task group.

use serde::{Deserialize, Serialize};

use crate::entry::body::details::{EvalDetails, PlacementMetric};
use crate::entry::wire::Wire;
use crate::evidence::msgpack::Reader;
use crate::fsm::row::Origin;
use crate::rows::Bodies;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct UnplacedGroup {
    pub name: String,
    /// The obstacles of the nodes that came closest to fitting are listed first.
    pub obstacles: Vec<Obstacle>,
}

/// A reason for which the scheduler rejected nodes. `nodes` is the number of those nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Obstacle {
    Exhausted {
        resource: String,
        nodes: i64,
    },
    PortTaken {
        port: i64,
        nodes: i64,
    },
    Quota(String),
    Constraint {
        text: String,
        nodes: i64,
    },
    MissingDriver {
        nodes: i64,
    },
    /// Nomad says "computed class ineligible": the scheduler remembered that such nodes do not fit, but not why.
    UnnamedConstraint {
        nodes: i64,
    },
    NoNodes,
}

impl UnplacedGroup {
    pub fn without_nodes(name: &str) -> Self {
        UnplacedGroup { name: name.to_owned(), obstacles: vec![Obstacle::NoNodes] }
    }

    /// Returns true if some nodes were rejected only for lack of resources, a free port or quota.
    pub fn lacks_room(&self) -> bool {
        use Obstacle::{Exhausted, PortTaken, Quota};
        self.obstacles.iter().any(|obstacle| matches!(obstacle, Exhausted { .. } | PortTaken { .. } | Quota(_)))
    }
}

/// Returns the groups that a stored evaluation could not place. The list is empty if the evaluation cannot be read.
pub(crate) fn of_stored(eval: Origin, bodies: &dyn Bodies) -> Vec<UnplacedGroup> {
    bodies.body(eval).map(|body| of_eval(&body.bytes, body.offset as u64)).unwrap_or_default()
}

/// Returns the groups that the evaluation at `offset` in `data` could not place. The list is empty if the evaluation
/// cannot be read.
pub(crate) fn of_eval(data: &[u8], offset: u64) -> Vec<UnplacedGroup> {
    let mut reader = Reader::at(data, usize::try_from(offset).unwrap_or(usize::MAX));
    let mut groups = EvalDetails::read(&mut reader).unwrap_or_default().failed_groups.0;
    groups.sort_by(|(left, _), (right, _)| left.cmp(right));
    groups.into_iter().map(|(name, metric)| UnplacedGroup { name: name.into(), obstacles: obstacles(metric) }).collect()
}

fn obstacles(mut metric: PlacementMetric<'_>) -> Vec<Obstacle> {
    metric.dimensions.0.sort();
    metric.constraints.0.sort();
    let exhausted = metric.dimensions.0.into_iter().map(|(resource, nodes)| {
        let port = resource.rsplit_once('=').filter(|(text, _)| text.contains("port collision"));
        match port.and_then(|(_, port)| port.parse().ok()) {
            Some(port) => Obstacle::PortTaken { port, nodes },
            None => Obstacle::Exhausted { resource: resource.into(), nodes },
        }
    });
    let excluded = metric.constraints.0.into_iter().map(|(text, nodes)| match &*text {
        "computed class ineligible" => Obstacle::UnnamedConstraint { nodes },
        "missing drivers" => Obstacle::MissingDriver { nodes },
        _ => Obstacle::Constraint { text: text.into(), nodes },
    });
    let quotas = metric.quotas.into_iter().map(|limit| Obstacle::Quota(limit.into()));
    let obstacles: Vec<Obstacle> = exhausted.chain(quotas).chain(excluded).collect();
    if obstacles.is_empty() { vec![Obstacle::NoNodes] } else { obstacles }
}
