//! The jobs and IDs that an entry or a row names, which a filter can ask for.

use std::borrow::Cow;

use serde::Serialize;

use crate::evidence::LogType;
use crate::types::{Index, JobKey, Term};

/// What wrote a row: the `type` of a filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryType {
    /// A command of that message type, without the ignore flag.
    Command(u8),
    /// An entry of raft's own, or a command without a byte.
    Raft(LogType),
    /// The base snapshot.
    Snapshot,
}

/// What a row says of one job. A field is `None` where the row does not know it; empty text is a
/// value, as in the status of a new child.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct JobFact<'a> {
    /// An empty one counts as `default`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub job: Option<Cow<'a, str>>,
    /// Empty for a job without a parent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<Cow<'a, str>>,
}

impl<'a> JobFact<'a> {
    pub fn of(key: &'a JobKey) -> Self {
        JobFact { namespace: Some((&*key.namespace).into()), job: Some((&*key.id).into()), ..JobFact::default() }
    }
}

/// What a filter can look at in one row: its entry, and what it names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Facts<'a> {
    pub index: Index,
    pub term: Term,
    pub kind: EntryType,
    pub jobs: Vec<JobFact<'a>>,
    pub evals: Vec<Cow<'a, str>>,
    pub allocs: Vec<Cow<'a, str>>,
    pub nodes: Vec<Cow<'a, str>>,
    pub deployments: Vec<Cow<'a, str>>,
    /// The secret of the ACL token that sent the entry.
    pub sender: Option<Cow<'a, str>>,
}

impl<'a> Facts<'a> {
    /// The facts that need no body.
    pub fn of(index: Index, term: Term, kind: EntryType) -> Self {
        let (jobs, evals, allocs, nodes, deployments, sender) = Default::default();
        Facts { index, term, kind, jobs, evals, allocs, nodes, deployments, sender }
    }

    /// Adds a job, unless just that was the last one added.
    pub fn add_job(&mut self, job: JobFact<'a>) {
        if self.jobs.last() != Some(&job) {
            self.jobs.push(job);
        }
    }
}
