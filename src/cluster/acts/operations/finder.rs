//! Finds operations: groups of acts that come from one decision, such as a wave of drains.
//!
//! Each act has some steps, which are the patterns that it could share with other acts. The act waits in one series for
//! each of its patterns. Once a series has acts on enough objects, those acts become an operation, and later acts of
//! the series extend it. Dispatches are handled apart, because only their pace distinguishes a burst.

use std::collections::BTreeMap;

use foldhash::HashMap;
use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::dispatches::{BurstProgress, DispatchStream};
use super::series::{ActSeries, WaitingAct};
use super::steps::{self, OperationStep, StepObject, StepPattern};
use super::{Operation, OperationKind, OperationSender};
use crate::cluster::acts::Mark;
use crate::cluster::acts::node_facts::{NodeArrival, NodeFacts};
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, ActValidity, Action, ClusterAction, Effect, JobAction, NodeAction};
use crate::types::{Index, JobKey};

/// An operation is forgotten this long after its last act.
const RETENTION: SignedDuration = SignedDuration::from_hours(6);
/// The finder forgets old series and operations once in this much of the log's time.
const SWEEP_INTERVAL: SignedDuration = SignedDuration::from_mins(10);
/// The first nodes of a pool are those that join it without a pause of this length. They replace nothing.
const NEW_POOL_PAUSE: SignedDuration = SignedDuration::from_secs(20);
/// Drains are attributed to a replacement of nodes until this long after its last new node.
const DRAINS_AFTER_REPLACEMENT: SignedDuration = SignedDuration::from_mins(10);

/// The finder keeps the names of this many objects of each operation.
const MAX_NAMES: usize = 5;

#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct SeriesKey {
    sender: Option<OperationSender>,
    pattern: StepPattern,
}

#[derive(PartialEq, Eq, Hash, Serialize, Deserialize)]
struct StreamKey {
    sender: Option<OperationSender>,
    parent: JobKey,
}

/// Finds operations in acts, which it must be given in the order of the log.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct OperationFinder {
    /// The operations by their IDs.
    operations: BTreeMap<Index, Operation>,
    /// The ID of the operation of each entry that is part of one.
    members: HashMap<Index, Index>,
    /// The names of the first jobs or nodes of each operation.
    names: HashMap<Index, Vec<String>>,
    #[serde(with = "crate::cluster::acts::pairs")]
    series: HashMap<SeriesKey, ActSeries>,
    #[serde(with = "crate::cluster::acts::pairs")]
    streams: HashMap<StreamKey, DispatchStream>,
    /// When the latest of the first nodes of each new pool joined.
    new_pools: HashMap<String, Mark>,
    /// The IDs of the operations that the latest entry made or changed.
    grown: Vec<Index>,
    latest_entry: Index,
    /// When the finder last forgot old series and operations.
    swept: Mark,
    keeps_old_operations: bool,
}

impl OperationFinder {
    /// Returns a finder for a whole history. Its memory grows with the number of acts that are part of an operation.
    pub fn without_forgetting() -> Self {
        OperationFinder { keeps_old_operations: true, ..OperationFinder::default() }
    }

    /// Takes the next act, and returns the operation that it has made or extended.
    pub fn note(&mut self, act: &Act) -> Option<&Operation> {
        if self.latest_entry != act.at.index {
            self.latest_entry = act.at.index;
            self.grown.clear();
        }
        if act.is_gap() || matches!(act.action, Action::Cluster(ClusterAction::Restored { .. })) {
            self.series.clear();
            self.streams.clear();
        }
        let is_in_history = matches!(act.validity, ActValidity::Current | ActValidity::Unproven);
        if act.effect != Effect::Applied || !is_in_history || act.sender == Sender::Server {
            return None;
        }
        let at = Mark { index: act.at.index, time: Some(act.at.time?.time), or_earlier: false };
        let id = match &act.action {
            Action::Job(job, JobAction::Dispatched) => self.add_dispatch(act, job.parent.as_ref()?, at),
            Action::Job(_, action) => self.add_steps(act, steps::of_job(act, action), at),
            Action::Node(_, action) => self.add_node_act(act, action, at),
            _ => None,
        }?;
        self.mark_grown(id);
        self.operations.get(&id)
    }

    /// Returns the operation that the request in this entry is part of. For a new node, that entry is its creation
    /// index.
    pub fn of(&self, index: Index) -> Option<&Operation> {
        self.operations.get(self.members.get(&index)?)
    }

    /// Returns the operations that the entry at `index` made or changed, if that is the latest entry.
    pub fn grown_at(&self, index: Index) -> impl Iterator<Item = &Operation> {
        let ids = if index == self.latest_entry { self.grown.as_slice() } else { &[] };
        ids.iter().filter_map(|id| self.operations.get(id))
    }

    /// Returns the operations in the order of their first acts.
    pub fn all(&self) -> impl Iterator<Item = &Operation> {
        self.operations.values()
    }

    /// Returns the names of the first few jobs or nodes of an operation. A burst of dispatches has no names.
    pub fn first_objects(&self, operation: &Operation) -> &[String] {
        self.names.get(&operation.id()).map_or(&[], Vec::as_slice)
    }

    /// Returns the first entry that later acts can still make part of an operation.
    pub fn first_undecided(&self) -> Option<Index> {
        let waiting = self.series.values().filter_map(|series| Some(series.waiting.first()?.at.index));
        waiting.chain(self.streams.values().filter_map(DispatchStream::first_undecided)).min()
    }

    fn mark_grown(&mut self, id: Index) {
        if !self.grown.contains(&id) {
            self.grown.push(id);
        }
    }

    /// Adds a dispatch to its stream, and returns the ID of the burst that it begins or extends.
    fn add_dispatch(&mut self, act: &Act, parent: &JobKey, at: Mark) -> Option<Index> {
        self.forget_old(at);
        let key = StreamKey { sender: OperationSender::of(&act.sender), parent: parent.clone() };
        let stream = self.streams.entry(key).or_insert_with(|| DispatchStream::new(at));
        if !stream.is_active(at) {
            *stream = DispatchStream::new(at);
        }
        match stream.add(at) {
            BurstProgress::None => None,
            BurstProgress::Began(runs) => {
                let first = *runs.first()?;
                let sender = OperationSender::of(&act.sender);
                let kind = OperationKind::Dispatches { parent: parent.clone() };
                self.operations.insert(first.index, Operation { first, last: at, sender, objects: runs.len(), kind });
                self.members.extend(runs.iter().map(|run| (run.index, first.index)));
                Some(first.index)
            }
            BurstProgress::Grew(id) => {
                let burst = self.operations.get_mut(&id)?;
                burst.last = at;
                burst.objects += 1;
                self.members.insert(at.index, id);
                Some(id)
            }
        }
    }

    /// Adds an act on a node, and returns the ID of the operation that it has made or extended.
    fn add_node_act(&mut self, act: &Act, action: &NodeAction, at: Mark) -> Option<Index> {
        let facts = act.node.as_deref();
        let steps = match facts {
            Some(NodeFacts { pool, arrival: Some(arrival) }) => self.arrival_steps(pool, arrival, at),
            _ => steps::of_node(action, facts.map(|facts| &*facts.pool)),
        };
        let has_steps = !steps.is_empty();
        let id = self.add_steps(act, steps, at);
        if has_steps && let Some(facts) = facts {
            self.attribute_replacements(&facts.pool, at);
        }
        id
    }

    /// Returns the steps of a node's first registration. A version counts if it is new to the pool, or if it was new
    /// when the nodes right before this one brought it.
    fn arrival_steps(&mut self, pool: &str, arrival: &NodeArrival, at: Mark) -> Vec<OperationStep> {
        if arrival.is_first_in_pool || self.new_pools.get(pool).is_some_and(|last| at.is_within(NEW_POOL_PAUSE, *last))
        {
            self.new_pools.insert(pool.to_owned(), at);
            return Vec::new();
        }
        let recent = arrival.known_versions.iter().filter(|&version| {
            let pattern = StepPattern::NodeReplacement { pool: pool.to_owned(), version: version.clone() };
            let key = SeriesKey { sender: None, pattern };
            self.series.get(&key).is_some_and(|series| series.is_active(&key.pattern, at))
        });
        steps::of_arrival(pool, arrival.new_versions.iter().chain(recent).cloned().collect())
    }

    /// Adds the act to the series of each of its steps. It becomes part of at most one operation: the first that exists
    /// already, or else the first that it completes.
    fn add_steps(&mut self, act: &Act, steps: Vec<OperationStep>, at: Mark) -> Option<Index> {
        if steps.is_empty() {
            return None;
        }
        self.forget_old(at);
        let (object, name) = StepObject::of(act)?;
        let sender = OperationSender::of(&act.sender);
        let keyed = |step: OperationStep| (SeriesKey { sender: sender.clone(), pattern: step.pattern.clone() }, step);
        let mut steps: Vec<_> = steps.into_iter().map(keyed).collect();
        for (key, _) in &steps {
            let series = self.series.entry(key.clone()).or_insert_with(|| ActSeries::new(at));
            if !series.is_active(&key.pattern, at) {
                *series = ActSeries::new(at);
            }
            series.last = at;
        }
        // The series that are operations already come first.
        steps.sort_by_key(|(key, _)| self.series.get(key).is_none_or(|series| series.operation.is_none()));
        for (key, OperationStep { kind, is_counted, .. }) in steps {
            let series = self.series.get_mut(&key)?;
            series.add(WaitingAct { at, object: object.clone(), name: name.clone(), kind, is_counted });
            if series.operation.is_none() && is_counted {
                series.drop_waiting(|index| self.members.contains_key(&index));
            }
            if series.operation.is_some() || (is_counted && series.is_operation(&key.pattern)) {
                return self.admit_waiting_acts(&key, at);
            }
        }
        None
    }

    /// Moves the waiting acts of a series into its operation, which begins with the first of them if it is new.
    fn admit_waiting_acts(&mut self, key: &SeriesKey, at: Mark) -> Option<Index> {
        let series = self.series.get_mut(key)?;
        let acts = series.take_members();
        let first = acts.first()?;
        let id = *series.operation.get_or_insert(first.at.index);
        let operation = self.operations.entry(id).or_insert_with(|| Operation {
            first: first.at,
            last: at,
            sender: key.sender.clone(),
            objects: 0,
            kind: first.kind.clone(),
        });
        operation.last = at;
        operation.objects = series.objects.len();
        let names = self.names.entry(id).or_default();
        for act in acts {
            if names.len() < MAX_NAMES && !names.contains(&act.name) {
                names.push(act.name);
            }
            operation.kind.include(&act.kind);
            self.members.insert(act.at.index, id);
        }
        Some(id)
    }

    /// Gives each current replacement in the pool the sender of its drains. That sender must be the only one who
    /// drained several nodes of the pool in that time, and at least half as many as have joined.
    fn attribute_replacements(&mut self, pool: &str, now: Mark) {
        let drain = StepPattern::Drain { pool: Some(pool.to_owned()) };
        let mut changed = Vec::new();
        for (key, series) in &self.series {
            let StepPattern::NodeReplacement { pool: replaced, .. } = &key.pattern else { continue };
            let Some(operation) = series.operation.and_then(|id| self.operations.get_mut(&id)) else { continue };
            if replaced != pool || !now.is_within(DRAINS_AFTER_REPLACEMENT, operation.last) {
                continue;
            }
            let min_drained_nodes = operation.objects.div_ceil(2);
            let mut drains = self.series.iter().filter(|(key, drains)| {
                key.pattern == drain && drains.is_active(&drain, now) && drains.objects.len() >= min_drained_nodes
            });
            let sender = match (drains.next(), drains.next()) {
                (Some((only, _)), None) => only.sender.clone(),
                (Some(_), Some(_)) => None,
                (None, _) => continue,
            };
            if operation.sender != sender {
                operation.sender = sender;
                changed.push(operation.id());
            }
        }
        changed.sort();
        for id in changed {
            self.mark_grown(id);
        }
    }

    fn forget_old(&mut self, now: Mark) {
        if now.is_within(SWEEP_INTERVAL, self.swept) {
            return;
        }
        self.swept = now;
        self.streams.retain(|_, stream| stream.is_active(now));
        self.new_pools.retain(|_, last| now.is_within(NEW_POOL_PAUSE, *last));
        let count = self.operations.len();
        if !self.keeps_old_operations {
            self.operations.retain(|_, operation| now.is_within(RETENTION, operation.last));
        }
        self.series.retain(|key, series| {
            series.is_active(&key.pattern, now) && series.operation.is_none_or(|id| self.operations.contains_key(&id))
        });
        if self.operations.len() < count {
            self.members.retain(|_, id| self.operations.contains_key(id));
            self.names.retain(|id, _| self.operations.contains_key(id));
        }
    }
}
