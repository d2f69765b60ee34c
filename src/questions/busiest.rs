//! What fills a log: the jobs, nodes and triggers with the most evaluations.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};

use jiff::Timestamp;
use serde::Serialize;

use crate::entry::body::eval::CarriedEvals;
use crate::entry::split;
use crate::entry::wire::Wire;
use crate::evidence::Record;
use crate::evidence::msgpack::Reader;
use crate::filter::carried;
use crate::types::{ChildId, Index};

/// How many of each kind are kept.
const LISTED: usize = 5;

/// A job with its children, a node, or the reason for an evaluation.
type BusyKey<'a> = (&'static str, Cow<'a, str>);

#[derive(Clone, Debug, Default, Serialize)]
pub struct BusyName {
    /// `job`, `node` or `trigger`.
    pub kind: &'static str,
    pub name: String,
    pub evaluations: u64,
    /// Of all entries that name it.
    pub bytes: u64,
    /// Nine tenths of its entries come later.
    pub since: Index,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Timestamp>,
    #[serde(skip)]
    entries: Vec<(Index, Option<Timestamp>)>,
}

#[derive(Debug, Default)]
pub struct BusyTally {
    names: BTreeMap<BusyKey<'static>, BusyName>,
    /// The IDs of all evaluations: each is written several times.
    evals: HashSet<String>,
}

impl BusyTally {
    pub fn entry(&mut self, record: &Record<'_>) {
        let mut named: BTreeMap<BusyKey<'_>, u64> = BTreeMap::new();
        // Requests that delete evaluations have a list of IDs there.
        let carried = split(record.data).and_then(|command| CarriedEvals::read(&mut Reader::new(command.body)).ok());
        let carried = carried.unwrap_or_default();
        for eval in carried.eval.iter().chain(&carried.evals).chain(&carried.preemptions) {
            let is_new = self.evals.insert(eval.id.to_string());
            let keys = [("job", family(&eval.namespace, &eval.job_id)), ("node", eval.node_id.clone())];
            for key in keys.into_iter().chain([("trigger", eval.triggered_by.clone())]) {
                *named.entry(key).or_default() += u64::from(is_new);
            }
        }
        let facts = carried::facts(record).0;
        for job in &facts.jobs {
            let (namespace, id) = (job.namespace.as_deref(), job.job.as_deref());
            named.entry(("job", family(namespace.unwrap_or_default(), id.unwrap_or_default()))).or_default();
        }
        for node in facts.nodes {
            named.entry(("node", node)).or_default();
        }
        for ((kind, name), evaluations) in named.into_iter().filter(|((_, name), _)| !name.is_empty()) {
            let busy = self.names.entry((kind, name.into_owned().into())).or_default();
            busy.evaluations += evaluations;
            busy.bytes += record.data.len() as u64;
            busy.entries.push((record.index, record.appended_at));
        }
    }

    /// The busiest of each kind, by evaluations, then bytes.
    pub fn busiest(&self) -> Vec<BusyName> {
        let mut all: Vec<BusyName> = Vec::new();
        for kind in ["job", "node", "trigger"] {
            let mut rows: Vec<_> = self.names.iter().filter(|((k, _), _)| *k == kind).collect();
            rows.sort_by_key(|(_, busy)| Reverse((busy.evaluations, busy.bytes)));
            all.extend(rows.into_iter().take(LISTED).map(|((kind, name), busy)| {
                let (since, time) = busy.entries.get(busy.entries.len() / 10).copied().unwrap_or_default();
                let (evaluations, bytes) = (busy.evaluations, busy.bytes);
                BusyName { kind, name: name.to_string(), evaluations, bytes, since, time, entries: Vec::new() }
            }));
        }
        all
    }
}

/// A job's name, with its children under that of their parent.
fn family(namespace: &str, job: &str) -> Cow<'static, str> {
    let parent = ChildId::root(job);
    match namespace {
        _ if job.is_empty() => "".into(),
        "" | "default" => parent.to_owned().into(),
        _ => format!("{namespace}/{parent}").into(),
    }
}
