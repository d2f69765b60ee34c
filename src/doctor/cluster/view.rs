//! The cluster at one moment, as the checks see it: the state, and what the tracker remembers of the entries before.
//!
//! A [`Mark`] is an entry with its time. With `or_earlier`, it is only an upper bound, as for most facts of a snapshot.

use std::cell::{Cell, RefCell};

use jiff::{SignedDuration, Timestamp};

use super::job::{CheckedAlloc, CheckedJob};
use super::tracker::Tracker;
use super::tracker::tokens::TrackedToken;
use crate::cluster::acts::senders::Senders;
use crate::cluster::acts::short;
use crate::cluster::coverage::KnownState;
use crate::cluster::health::acts::{ActTarget, RecentAct};
use crate::cluster::health::nodes::TrackedNode;
use crate::cluster::health::stored::StoredValues;
use crate::cluster::health::{HealthRecord, Mark};
use crate::cluster::model::JobModel;
use crate::cluster::model::replacements::has_replacement;
use crate::entry::body::details::{AllocDetails, EvalDetails};
use crate::evidence::server_files::ServerFiles;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Deployment, Eval, Node};
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName, TableRow};
use crate::types::{Index, JobKey};

/// What changed the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChangeSource {
    Entry,
    /// Garbage collection, which removes symptoms and repairs nothing.
    Collection,
    Snapshot,
    Restore,
}

pub(crate) struct ClusterView<'e> {
    /// The state. It records each lookup that depends on rows which the evidence may lack.
    pub state: KnownState<'e>,
    pub health: &'e HealthRecord,
    pub tracker: &'e Tracker,
    /// Reads the fields that the rows of the state leave out.
    pub stored: &'e StoredValues<'e>,
    pub senders: &'e Senders<'e>,
    pub now: Mark,
    pub change_source: ChangeSource,
    /// The earliest time at which a wait that a check has asked about runs out. The target is examined again then.
    pub recheck: Cell<Option<Timestamp>>,
    /// The jobs that the search for a cause is passing through, each of which needs the next.
    pub chain: RefCell<Vec<JobKey>>,
}

/// A node's row in the state, together with what the record of health has on it.
#[derive(Clone, Copy)]
pub(crate) struct CheckedNode<'e> {
    pub cluster: &'e ClusterView<'e>,
    pub row: &'e Node,
    pub tracked: &'e TrackedNode,
}

/// The object that a check looks at.
#[derive(Clone, Copy)]
pub(crate) enum CheckedObject<'e> {
    Job(&'e CheckedJob<'e>),
    RemovedJob(&'e JobKey),
    Node(CheckedNode<'e>),
    Scheduler,
    Row(&'e RowKey, &'e TableRow),
    Token(&'e TrackedToken),
    Servers,
    ServerFiles(&'e ServerFiles),
}

impl<'e> ClusterView<'e> {
    pub fn new(
        state: &'e State,
        tracker: &'e Tracker,
        stored: &'e StoredValues<'e>,
        senders: &'e Senders<'e>,
        now: Mark,
        change_source: ChangeSource,
    ) -> Self {
        ClusterView {
            state: KnownState::new(state),
            health: &tracker.health,
            tracker,
            stored,
            senders,
            now,
            change_source,
            recheck: Cell::new(None),
            chain: RefCell::default(),
        }
    }

    /// Returns true if the log's time is `time` past the mark. If it is not yet, the target is examined again when it
    /// is.
    pub fn has_passed(&self, time: SignedDuration, mark: Mark) -> bool {
        let Some(due) = mark.time.and_then(|start| start.checked_add(time).ok()) else { return false };
        let has_passed = self.now.time.is_some_and(|now| now >= due);
        if !has_passed {
            self.recheck.set(Some(self.recheck.get().map_or(due, |earlier| earlier.min(due))));
        }
        has_passed
    }

    /// Returns true if the log's time has reached the mark. If it has not, the target is examined again when it does.
    pub fn has_come(&self, mark: Mark) -> bool {
        self.has_passed(SignedDuration::ZERO, mark)
    }

    /// Returns true if a state has lasted for `time`, or may have, because a snapshot shows it without its start.
    pub fn has_lasted(&self, time: SignedDuration, since: Mark) -> bool {
        since == self.health.replayed_from.as_upper_bound() || self.has_passed(time, since)
    }

    /// Returns true if the replay has had a state since before this entry, so that it has missed no act since.
    pub fn has_seen_all_since(&self, entry: Index) -> bool {
        entry > self.health.replayed_from.index
    }

    /// Returns when a problem that is new to the doctor began. That is now, or in a snapshot, no later than the last
    /// change of its row, which `changed` and `nanos` give.
    pub fn onset(&self, changed: Index, nanos: i64) -> Mark {
        match self.change_source {
            ChangeSource::Snapshot => Mark::at(changed, nanos).as_upper_bound(),
            _ => self.now,
        }
    }

    /// Returns the current moment, as an upper bound if a snapshot has brought the state.
    pub fn by_now(&self) -> Mark {
        Mark { or_earlier: self.change_source == ChangeSource::Snapshot, ..self.now }
    }

    /// Returns the files beside the log, if they describe this moment.
    pub fn server_files(&self) -> Option<&'e ServerFiles> {
        let listed = self.tracker.server_files.as_ref()?;
        (listed.entry == self.now.index).then_some(&listed.files)
    }

    pub fn creation_of(&self, eval: &Eval) -> Mark {
        Mark::at(eval.indexes.create, self.stored.value(eval.origin).read::<EvalDetails<'_>>().create_time)
    }

    /// Returns the time before which the scheduler leaves an evaluation alone, or `None` if it is not delayed.
    pub fn delay_of(&self, eval: &Eval) -> Option<Mark> {
        let until = self.stored.value(eval.origin).read::<EvalDetails<'_>>().wait_until;
        let until = Mark::of_go_time(self.now.index, until);
        until.time.is_some().then_some(until)
    }

    /// Returns the request that gave a deployment its status, or else an act without a sender at its last change.
    pub fn status_change(&self, deployment: &Deployment) -> RecentAct {
        let logged = self.health.acts.on(&ActTarget::Deployment(deployment.id.clone())).last().cloned();
        let at = self.onset(deployment.indexes.modify, deployment.modify_time);
        logged.unwrap_or(RecentAct::anonymous(at))
    }

    /// Reads the cluster's region from one of its jobs. The result is empty if the cluster has no jobs.
    pub fn region(&self) -> String {
        let job = self.state.untraced().jobs().next().and_then(|job| self.stored.job(job.origin));
        job.map(|job| JobModel::of(&job).region().to_owned()).unwrap_or_default()
    }

    pub fn alloc(&self, id: &Id) -> Option<CheckedAlloc<'e>> {
        Some(CheckedAlloc { row: self.state.alloc(id)?, tracked: self.health.alloc(id) })
    }

    pub fn has_replacement(&self, alloc: &Alloc) -> bool {
        has_replacement(alloc, |id| self.state.alloc(id))
    }

    /// Returns the allocation that Nomad has linked to this one, unless it was withdrawn or collected.
    pub fn replacement_of(&self, alloc: &Alloc) -> Option<CheckedAlloc<'e>> {
        let next = self.alloc(&alloc.next)?;
        self.has_replacement(alloc).then_some(next)
    }

    pub fn node(&'e self, id: &Id) -> Option<CheckedNode<'e>> {
        Some(CheckedNode { cluster: self, row: self.state.node(id)?, tracked: self.health.nodes.get(id)? })
    }

    pub fn nodes(&'e self) -> impl Iterator<Item = CheckedNode<'e>> {
        self.state
            .nodes()
            .filter_map(|row| Some(CheckedNode { cluster: self, row, tracked: self.health.nodes.get(&row.id)? }))
    }

    pub fn nodes_named(&'e self, name: &str) -> impl Iterator<Item = CheckedNode<'e>> {
        self.state.depend_on(TableName::Nodes);
        self.health.node_ids.get(name).into_iter().flatten().filter_map(|id| self.node(id))
    }

    /// Returns the allocations that have not ended on a node, from all namespaces.
    pub fn allocs_on(&self, node: &Id) -> impl Iterator<Item = CheckedAlloc<'e>> + use<'e> {
        self.state.depend_on(TableName::Allocs);
        let state = self.state.untraced();
        let health = self.health;
        health
            .allocs_on(node)
            .filter_map(move |id| Some(CheckedAlloc { row: state.alloc(id)?, tracked: health.alloc(id) }))
    }

    /// Returns the pause of the scheduler, if it is paused.
    pub fn pause(&self) -> Option<&'e RecentAct> {
        self.state.depend_on(TableName::SchedulerConfig);
        self.tracker.scheduler.paused.as_ref()
    }

    /// Returns true if the scheduler's settings are unknown, and evaluations wait as they would during a pause.
    pub fn may_be_paused(&self) -> bool {
        !self.state.has_all(TableName::SchedulerConfig) && self.tracker.scheduler.pending_evals > 0
    }

    /// Returns when the client of an allocation was last back after its node had been down or disconnected.
    pub fn contact_regained(&self, alloc: &Alloc) -> Option<Mark> {
        self.health.nodes.get(&alloc.node_id)?.contact_regained
    }

    /// Returns the name of a node that may be gone, or its short ID if the name is unknown.
    pub fn former_name(&self, id: &Id) -> String {
        if let Some(node) = self.health.nodes.get(id) {
            return node.name.clone();
        }
        let purge = self.health.acts.deletion(&ActTarget::Node(id.clone()));
        purge.and_then(RecentAct::node_name).map_or_else(|| short(id), str::to_owned)
    }

    /// Returns the name of the allocation's node, which may be gone.
    pub fn host_of(&self, alloc: &Alloc) -> String {
        let name = match self.health.nodes.get(&alloc.node_id) {
            Some(node) => node.name.clone(),
            None => self.stored.value(alloc.origin).read::<AllocDetails<'_>>().node_name.into(),
        };
        if name.is_empty() { short(&alloc.node_id) } else { name }
    }
}

impl<'e> CheckedNode<'e> {
    pub fn is_down(&self) -> bool {
        self.tracked.is_down
    }

    pub fn takes_work(&self) -> bool {
        self.tracked.takes_work
    }
}
