//! The words for why the scheduler found no node.

use std::fmt;

use super::counted;
use crate::acts::placement::Obstacle;

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |nodes: &i64| counted(nodes, "node");
        match self {
            Obstacle::Exhausted { resource, nodes } => write!(f, "{resource} is exhausted on {}", count(nodes)),
            Obstacle::PortTaken { port, nodes } => write!(f, "port {port} is taken on {}", count(nodes)),
            Obstacle::Quota(limit) => write!(f, "the quota is reached ({limit})"),
            Obstacle::Constraint { text, nodes } if text.starts_with("missing ") => {
                write!(f, "{text} on {}", count(nodes))
            }
            Obstacle::Constraint { text, nodes } => write!(f, "the constraint {text} excludes {}", count(nodes)),
            Obstacle::MissingDriver { nodes } => write!(f, "a driver is missing on {}", count(nodes)),
            Obstacle::UnnamedConstraint { nodes } => write!(f, "a constraint excludes {}", count(nodes)),
            Obstacle::NoNodes => f.write_str("no node is available"),
        }
    }
}
