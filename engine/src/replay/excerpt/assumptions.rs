//! Finds the rows that the entries of an excerpt need but do not create, and builds a first state with those rows.

use std::collections::{BTreeSet, HashSet};

use serde_json::{Value, json};

use super::parents::ParentSurvey;
use crate::entry::body::job::JobBody;
use crate::entry::body::misc::NamedBody;
use crate::entry::message::Message;
use crate::entry::message_type::numbers::JOB_REGISTER;
use crate::entry::wire::{Wire, wire_struct};
use crate::error::Error;
use crate::evidence::excerpt::{ASSUMED_ROWS, Excerpt, ExcerptLayer, UnseenElection};
use crate::evidence::json::encode::encode;
use crate::evidence::msgpack::Reader;
use crate::evidence::{Log, LogType, Record};
use crate::fsm::Fsm;
use crate::fsm::rules::Rules;
use crate::fsm::state::State;
use crate::fsm::table::TableName;
use crate::types::{Index, JobKey, LaunchKind, Position, Term};

wire_struct! {
    /// The body at [`ASSUMED_ROWS`].
    AssumedRows {
        jobs: Vec<JobBody<'a>> = "Jobs",
        namespaces: Vec<NamedBody<'a>> = "Namespaces",
        node_pools: Vec<NamedBody<'a>> = "NodePools",
    }
}

/// Reads the log once, and returns the layer that makes it an excerpt.
pub(super) fn find(log: &dyn Log) -> Result<ExcerptLayer, Error> {
    let mut survey = ExcerptSurvey::new();
    log.entries(Index(1)..=Index(u64::MAX), &mut |record| survey.add(&record))?;
    // Every payload begins with a message type. The payload with the assumed rows uses that of a job's registration.
    let mut assumed_rows = vec![JOB_REGISTER];
    encode(survey.assumed_rows().to_string().as_bytes(), false, &mut assumed_rows)
        .map_err(|error| Error::Internal(error.to_string()))?;
    Ok(ExcerptLayer { excerpt: survey.finish(), assumed_rows })
}

/// Returns the state before the first entry. It has only the built-in rows, unless the log is an excerpt.
pub(in crate::replay) fn first_state(log: &dyn Log, rules: &Rules) -> State {
    let mut fsm = Fsm::new(rules.clone());
    if log.facts().excerpt.is_some()
        && let Ok(Some(payload)) = log.data(ASSUMED_ROWS)
        && let Ok(rows) = AssumedRows::read(&mut Reader::at(&payload, 1))
    {
        for (table, names) in [(TableName::Namespaces, &rows.namespaces), (TableName::NodePools, &rows.node_pools)] {
            for body in names {
                fsm.presuppose_row(table, &body.name, Some(body.at));
            }
        }
        for body in &rows.jobs {
            fsm.presuppose_job_from(&JobKey::new(&*body.namespace, &*body.id), body);
        }
    }
    fsm.into_state()
}

/// The names in one table that the entries have created, and those that they have used without doing so.
struct UsedNames {
    /// All names that exist by now: the built-in, the created and the assumed ones.
    known: HashSet<String>,
    assumed: BTreeSet<String>,
}

impl UsedNames {
    fn new(built_in: &[&str]) -> Self {
        UsedNames { known: built_in.iter().map(ToString::to_string).collect(), assumed: BTreeSet::new() }
    }

    fn create(&mut self, rows: &[NamedBody<'_>]) {
        self.known.extend(rows.iter().map(|row| row.name.to_string()));
    }

    fn require(&mut self, name: &str) {
        if !name.is_empty() && !self.known.contains(name) {
            self.known.insert(name.to_owned());
            self.assumed.insert(name.to_owned());
        }
    }

    fn bodies(&self) -> Vec<Value> {
        self.assumed.iter().map(|name| json!({"Name": name})).collect()
    }
}

struct ExcerptSurvey {
    entries: u64,
    last: Position,
    checksum: crc64fast::Digest,
    elections: Vec<UnseenElection>,
    namespaces: UsedNames,
    node_pools: UsedNames,
    parents: ParentSurvey,
}

impl ExcerptSurvey {
    fn new() -> Self {
        ExcerptSurvey {
            entries: 0,
            last: (Index(0), Term(0)),
            checksum: crc64fast::Digest::new(),
            elections: Vec::new(),
            namespaces: UsedNames::new(&["default"]),
            node_pools: UsedNames::new(&["default", "all"]),
            parents: ParentSurvey::default(),
        }
    }

    fn add(&mut self, record: &Record<'_>) {
        self.entries += 1;
        for number in [record.index.0, record.term.0, record.hash()] {
            self.checksum.write(&number.to_be_bytes());
        }
        self.add_term(record);
        if record.kind != LogType::Command {
            return;
        }
        let Some(Ok(message)) = Message::read(record.data) else { return };
        self.parents.follows_gap = self.entries < record.index.0;
        self.parents.add(record.index, &message);
        match message {
            Message::NamespaceUpsert(request) => self.namespaces.create(&request.namespaces),
            Message::NodePoolUpsert(request) => self.node_pools.create(&request.pools),
            Message::JobRegister(request) => {
                if let Some(job) = &request.job {
                    self.namespaces.require(&job.namespace);
                    self.node_pools.require(&job.node_pool);
                }
            }
            _ => {}
        }
    }

    /// A leader begins its term with an empty entry. Any other first entry of a term can be later than the election.
    fn add_term(&mut self, record: &Record<'_>) {
        let (after_index, earlier_term) = self.last;
        let follows_gap = after_index.next() < record.index;
        if earlier_term > Term(0) && record.term > earlier_term && follows_gap && record.kind != LogType::Noop {
            self.elections.push(UnseenElection { term: record.term, after_index, before_index: record.index });
        }
        self.last = (record.index, record.term.max(earlier_term));
    }

    fn assumed_rows(&self) -> Value {
        let jobs: Vec<_> =
            self.parents.older_parents().iter().map(|(parent, kind)| parent_body(parent, *kind)).collect();
        json!({"Jobs": jobs, "Namespaces": self.namespaces.bodies(), "NodePools": self.node_pools.bodies()})
    }

    fn finish(self) -> Excerpt {
        let (last, _) = self.last;
        Excerpt {
            entries: self.entries,
            ignored_entries: last.0.saturating_sub(self.entries),
            assumed_parents: self.parents.older_parents().into_keys().collect(),
            updates_of_older_children: self.parents.updates_of_older_children,
            assumed_namespaces: self.namespaces.assumed.into_iter().collect(),
            assumed_node_pools: self.node_pools.assumed.into_iter().collect(),
            elections: self.elections,
            checksum: format!("{:016x}", self.checksum.sum64()),
        }
    }
}

fn parent_body(parent: &JobKey, kind: LaunchKind) -> Value {
    let (periodic, parameterized) = match kind {
        LaunchKind::Periodic => (json!({"Enabled": true}), Value::Null),
        LaunchKind::Dispatch => (Value::Null, json!({})),
    };
    json!({
        "Namespace": parent.namespace,
        "ID": parent.id,
        "Name": parent.id,
        "Type": "batch",
        "Periodic": periodic,
        "ParameterizedJob": parameterized,
    })
}
