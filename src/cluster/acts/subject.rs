//! The subject of a history: the job, allocation, node or other object whose acts are asked for.

use std::fmt;

use super::object::ClusterObject;
use crate::fsm::id::Id;
use crate::types::JobKey;

/// One thing in a log that has a history.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Job(JobKey),
    Alloc(Id),
    Eval(Id),
    Deployment(Id),
    /// A node's ID and name. The name is empty if only the ID is known.
    Node(Id, String),
    /// An ACL token's accessor and name. An empty accessor stands for every token with the name.
    Token(String, String),
    Object(ClusterObject),
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Job(key) => write!(f, "job {key}"),
            Subject::Alloc(id) => write!(f, "allocation {id}"),
            Subject::Eval(id) => write!(f, "evaluation {id}"),
            Subject::Deployment(id) => write!(f, "deployment {id}"),
            Subject::Node(id, name) if name.is_empty() => write!(f, "node {id}"),
            Subject::Node(id, name) => write!(f, "node {name} ({id})"),
            Subject::Token(accessor, name) => write!(f, "token {name:?} ({accessor})"),
            Subject::Object(object) => object.fmt(f),
        }
    }
}
