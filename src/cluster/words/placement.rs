//! Describes why the scheduler found no node for a task group.

use std::fmt;

use super::{Tense, counted};
use crate::cluster::acts::placement::Obstacle;

impl Obstacle {
    pub(crate) fn words(&self, tense: Tense) -> String {
        self.with_nodes(tense, |nodes| Some(counted(nodes, "node")))
    }

    /// Returns the words without the numbers of nodes, so that they do not change with the size of the cluster.
    pub(crate) fn without_counts(&self, tense: Tense) -> String {
        self.with_nodes(tense, |_| None)
    }

    /// Describes the obstacle. `count` returns the words for a number of nodes, or `None` to leave the number out.
    fn with_nodes(&self, tense: Tense, count: impl Fn(i64) -> Option<String>) -> String {
        let on = |nodes: &i64| count(*nodes).map(|nodes| format!(" on {nodes}")).unwrap_or_default();
        let excludes = |nodes: &i64| {
            format!("{} {}", tense.pick("excludes", "excluded"), count(*nodes).as_deref().unwrap_or("nodes"))
        };
        let is = tense.is();
        match self {
            Obstacle::Exhausted { resource, nodes } if resource.contains("collision") => {
                format!("{resource}{}", on(nodes))
            }
            Obstacle::Exhausted { resource, nodes } => {
                let is = if resource == "cores" { tense.pick("are", "were") } else { is };
                format!("{resource} {is} exhausted{}", on(nodes))
            }
            Obstacle::PortTaken { port, nodes } => format!("port {port} {is} taken{}", on(nodes)),
            Obstacle::Quota(limit) => format!("the quota {is} reached ({limit})"),
            Obstacle::Constraint { text, nodes } if text.starts_with("missing ") => format!("{text}{}", on(nodes)),
            Obstacle::Constraint { text, .. } if text.starts_with("CSI plugin ") => text.clone(),
            Obstacle::Constraint { text, nodes } => format!("the constraint {text} {}", excludes(nodes)),
            Obstacle::MissingDriver { nodes } => format!("a driver {is} missing{}", on(nodes)),
            Obstacle::UnnamedConstraint { nodes } => format!("a constraint {}", excludes(nodes)),
            Obstacle::NoNodes => format!("no node {is} available"),
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words(Tense::Present))
    }
}
