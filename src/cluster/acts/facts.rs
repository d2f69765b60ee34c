//! The jobs and IDs that an entry or a row of the state names. Filters match these facts.

use std::borrow::Cow;

use serde::Serialize;

use crate::evidence::LogType;
use crate::types::{Index, JobKey, Term};

/// The type of the entry that wrote a row. A filter matches it as `type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryType {
    /// A command with this message type, without the ignore flag.
    Command(u8),
    /// One of raft's own entries, or a command without any data.
    Raft(LogType),
    /// The row comes from the snapshot at which the replay began.
    Snapshot,
}

/// What an entry or a row says about one job. A field is `None` if it is unknown. Empty text is a value, as in the
/// status of a new child.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct JobFact<'a> {
    /// An empty namespace counts as `default`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub job: Option<Cow<'a, str>>,
    /// This is empty for a job without a parent.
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

/// What a filter can match in an entry or a row: the entry's index, term and type, and the objects that it names.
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
    /// Returns the facts that are known without reading the entry's body.
    pub fn of(index: Index, term: Term, kind: EntryType) -> Self {
        Facts {
            index,
            term,
            kind,
            jobs: Vec::new(),
            evals: Vec::new(),
            allocs: Vec::new(),
            nodes: Vec::new(),
            deployments: Vec::new(),
            sender: None,
        }
    }

    /// Adds a job, unless it equals the job that was added last.
    pub fn add_job(&mut self, job: JobFact<'a>) {
        if self.jobs.last() != Some(&job) {
            self.jobs.push(job);
        }
    }
}
