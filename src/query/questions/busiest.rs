//! Finds out what fills a log: the jobs, nodes and triggers with the most bytes or evaluations.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::ControlFlow;

use jiff::Timestamp;
use serde::Serialize;

use super::contents::ALLOC;
use crate::cluster::acts::decode;
use crate::entry::body::alloc::AllocBody;
use crate::entry::body::eval::CarriedEvals;
use crate::entry::message::Message;
use crate::entry::message_type::numbers::{EVAL_DELETE, PLAN};
use crate::entry::split;
use crate::entry::wire::Wire;
use crate::evidence::Record;
use crate::evidence::msgpack::Reader;
use crate::evidence::snapshot::Snapshot;
use crate::fsm::id::Id;
use crate::query::filter::carried;
use crate::types::{ChildId, Index};

/// The number of names of each kind that are listed for their bytes, and again for their evaluations.
const LISTED: usize = 5;

/// The kind and the name of a job with its children, a node, or the trigger of an evaluation.
type BusyKey<'a> = (&'static str, Cow<'a, str>);

#[derive(Clone, Debug, Default, Serialize)]
pub struct BusyName {
    /// `job`, `node` or `trigger`.
    pub kind: &'static str,
    pub name: String,
    pub evaluations: u64,
    /// The size of all entries that mention this name. For a job, that includes entries about its allocations.
    pub bytes: u64,
    /// The entry at which most of the activity began. Nine tenths of the entries with this name come later.
    pub since: Index,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Timestamp>,
    #[serde(skip)]
    entries: Vec<(Index, Option<Timestamp>)>,
}

#[derive(Debug, Default)]
pub struct BusyTally {
    names: BTreeMap<BusyKey<'static>, BusyName>,
    /// The IDs of all evaluations so far. Each evaluation is written several times, but must count only once.
    evals: HashSet<String>,
    /// The job of each allocation. A client's report has only the allocation's ID.
    owners: HashMap<Id, Cow<'static, str>>,
}

impl BusyTally {
    /// Learns the jobs of allocations that were placed before the log begins.
    #[doc(hidden)]
    pub fn learn_allocs(&mut self, snapshot: &Snapshot) {
        // The check of the snapshot reports any damage. The allocations after it then count for no job.
        let _ = snapshot.records(&mut |record| {
            if record.kind == ALLOC
                && let Ok(alloc) = AllocBody::read(&mut Reader::new(record.value))
            {
                self.learn_owner(&alloc);
            }
            ControlFlow::Continue(())
        });
    }

    fn learn_owner(&mut self, alloc: &AllocBody<'_>) {
        self.owners.insert(Id::new(&alloc.id), root_job_name(&alloc.namespace, &alloc.job_id));
    }

    fn follow_allocs(&mut self, record: &Record<'_>) {
        if !split(record.data).is_some_and(|command| [PLAN, EVAL_DELETE].contains(&command.kind)) {
            return;
        }
        match decode(record) {
            Some(Message::ApplyPlanResults(plan)) => {
                for alloc in plan.updated.iter().chain(&plan.allocs) {
                    self.learn_owner(alloc);
                }
            }
            Some(Message::EvalDelete(delete)) => {
                for id in &delete.allocs {
                    self.owners.remove(&Id::new(id));
                }
            }
            _ => {}
        }
    }

    pub fn entry(&mut self, record: &Record<'_>) {
        // This has every name that the entry mentions, with the number of its new evaluations.
        let mut new_evals: BTreeMap<BusyKey<'_>, u64> = BTreeMap::new();
        // A request that deletes evaluations has only IDs under the same key, so it fails to decode and carries none.
        let carried = split(record.data).and_then(|command| CarriedEvals::read(&mut Reader::new(command.body)).ok());
        let carried = carried.unwrap_or_default();
        for eval in carried.eval.iter().chain(&carried.evals).chain(&carried.preemptions) {
            let is_new = self.evals.insert(eval.id.to_string());
            let keys = [
                ("job", root_job_name(&eval.namespace, &eval.job_id)),
                ("node", eval.node_id.clone()),
                ("trigger", eval.triggered_by.clone()),
            ];
            for key in keys {
                *new_evals.entry(key).or_default() += u64::from(is_new);
            }
        }
        let (facts, _) = carried::facts(record);
        for job in &facts.jobs {
            let namespace = job.namespace.as_deref();
            let id = job.job.as_deref();
            new_evals.entry(("job", root_job_name(namespace.unwrap_or_default(), id.unwrap_or_default()))).or_default();
        }
        self.follow_allocs(record);
        for job in facts.allocs.iter().filter_map(|id| self.owners.get(&Id::new(id))) {
            new_evals.entry(("job", job.clone())).or_default();
        }
        for node in facts.nodes {
            new_evals.entry(("node", node)).or_default();
        }
        for ((kind, name), evaluations) in new_evals.into_iter().filter(|((_, name), _)| !name.is_empty()) {
            let busy = self.names.entry((kind, name.into_owned().into())).or_default();
            busy.evaluations += evaluations;
            busy.bytes += record.data.len() as u64;
            busy.entries.push((record.index, record.appended_at));
        }
    }

    /// Returns the names of each kind that have the most bytes or the most evaluations, in order of bytes.
    pub fn busiest(&self) -> Vec<BusyName> {
        let mut all: Vec<BusyName> = Vec::new();
        for kind in ["job", "node", "trigger"] {
            let mut rows: Vec<_> = self.names.iter().filter(|((k, _), _)| *k == kind).collect();
            rows.sort_by_key(|(_, busy)| Reverse((busy.evaluations, busy.bytes)));
            let most_evaluated: Vec<_> = rows.iter().take(LISTED).map(|(key, _)| *key).collect();
            rows.sort_by_key(|(_, busy)| Reverse(busy.bytes));
            let mut smaller = rows.split_off(LISTED.min(rows.len()));
            smaller.retain(|(key, _)| most_evaluated.contains(key));
            all.extend(rows.into_iter().chain(smaller).map(|((kind, name), busy)| {
                let (since, time) = busy.entries.get(busy.entries.len() / 10).copied().unwrap_or_default();
                let evaluations = busy.evaluations;
                let bytes = busy.bytes;
                BusyName { kind, name: name.to_string(), evaluations, bytes, since, time, entries: Vec::new() }
            }));
        }
        all
    }
}

/// Returns the name under which a job is counted. A child counts as its topmost parent.
fn root_job_name(namespace: &str, job: &str) -> Cow<'static, str> {
    let parent = ChildId::root(job);
    match namespace {
        _ if job.is_empty() => "".into(),
        "" | "default" => parent.to_owned().into(),
        _ => format!("{namespace}/{parent}").into(),
    }
}
