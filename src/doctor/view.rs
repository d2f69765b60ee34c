//! What a check can see, and what it answers.

use std::cell::Cell;

use super::stored::StoredValues;
use super::tracker::Tracker;
use super::tracker::acts::{ActTarget, RecentAct};
use super::tracker::nodes::TrackedNode;
use super::{Mark, ProblemCause, ProblemEvidence, ProblemSeverity};
use crate::acts::senders::Senders;
use crate::acts::short;
use crate::entry::body::details::{AllocDetails, EvalDetails};
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Deployment, Eval, Node};
use crate::fsm::state::State;
use crate::shell;
use crate::types::{Index, JobKey};
pub(super) use crate::words::counted;

/// What changed the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Occasion {
    Entry,
    /// Garbage collection, which removes symptoms and repairs nothing.
    Collection,
    Snapshot,
    Restore,
}

/// The cluster at one moment.
pub(super) struct ClusterView<'e> {
    pub state: &'e State,
    pub tracker: &'e Tracker,
    pub stored: &'e StoredValues<'e>,
    pub senders: &'e Senders<'e>,
    pub now: Mark,
    pub occasion: Occasion,
    pub recheck: Cell<Option<i64>>,
}

#[derive(Clone, Copy)]
pub(super) struct NodeView<'e> {
    pub cluster: &'e ClusterView<'e>,
    pub row: &'e Node,
    pub tracked: &'e TrackedNode,
}

impl<'e> ClusterView<'e> {
    pub fn new(
        state: &'e State,
        tracker: &'e Tracker,
        stored: &'e StoredValues<'e>,
        senders: &'e Senders<'e>,
        now: Mark,
        occasion: Occasion,
    ) -> Self {
        ClusterView { state, tracker, stored, senders, now, occasion, recheck: Cell::new(None) }
    }

    /// Whether the log's time is `nanos` past the mark. If not yet, the target is examined again when it is.
    pub fn has_passed(&self, nanos: i64, mark: Mark) -> bool {
        let Some(due) = mark.nanos().map(|time| time.saturating_add(nanos)) else { return false };
        let has_passed = self.now.nanos().is_some_and(|now| now >= due);
        if !has_passed {
            self.recheck.set(Some(self.recheck.get().map_or(due, |earlier| earlier.min(due))));
        }
        has_passed
    }

    pub fn take_recheck(&self) -> Option<i64> {
        self.recheck.take()
    }

    /// When a problem that is new to this cluster began: now, or in a snapshot, by the last change of its row.
    pub fn onset(&self, changed: Index, nanos: i64) -> Mark {
        match self.occasion {
            Occasion::Snapshot => Mark::at(changed, nanos).at_the_latest(),
            _ => self.now,
        }
    }

    /// The same where no row shows when.
    pub fn by_now(&self) -> Mark {
        Mark { or_earlier: self.occasion == Occasion::Snapshot, ..self.now }
    }

    pub fn creation_of(&self, eval: &Eval) -> Mark {
        Mark::at(eval.indexes.create, self.stored.value(eval.origin).read::<EvalDetails<'_>>().create_time)
    }

    /// The request that gave a deployment its status.
    pub fn status_change(&self, deployment: &Deployment) -> RecentAct {
        let logged = self.tracker.acts.on(&ActTarget::Deployment(deployment.id.clone())).last().cloned();
        let at = self.onset(deployment.indexes.modify, deployment.modify_time);
        logged.unwrap_or(RecentAct { at, by: None, is_deletion: false, is_certain: true, reason: None })
    }

    pub fn node(&'e self, id: &Id) -> Option<NodeView<'e>> {
        Some(NodeView { cluster: self, row: self.state.node(id)?, tracked: self.tracker.nodes.get(id)? })
    }

    pub fn nodes(&'e self) -> impl Iterator<Item = NodeView<'e>> {
        self.state.nodes().filter_map(|node| self.node(&node.id))
    }

    /// The name of the allocation's node, which may be gone.
    pub fn host_of(&self, alloc: &Alloc) -> String {
        let name = match self.tracker.nodes.get(&alloc.node_id) {
            Some(node) => node.name.clone(),
            None => self.stored.value(alloc.origin).read::<AllocDetails<'_>>().node_name.into(),
        };
        if name.is_empty() { short(&alloc.node_id) } else { name }
    }
}

impl NodeView<'_> {
    pub fn is_down(&self) -> bool {
        self.row.status == "down" || self.row.status == "disconnected"
    }

    /// Why it takes no work.
    pub fn standing(&self) -> &str {
        match self.row.drain {
            _ if self.row.status != "ready" => self.row.status.as_str(),
            Some(_) => "draining",
            None => self.row.eligibility.as_str(),
        }
    }

    pub fn takes_work(&self) -> bool {
        self.row.status == "ready" && self.row.eligibility != "ineligible" && self.row.drain.is_none()
    }
}

/// A check found something. Putting it into words takes longer, so that waits until somebody needs them.
pub(super) type Symptom<'e> = Box<dyn FnOnce() -> Diagnosis<'e> + 'e>;

pub(super) fn symptom<'e>(describe: impl FnOnce() -> Diagnosis<'e> + 'e) -> Option<Symptom<'e>> {
    Some(Box::new(describe))
}

/// `since` and `cause` count only when the problem opens.
pub(super) struct Diagnosis<'e> {
    pub severity: ProblemSeverity,
    pub since: Mark,
    /// What follows the name of the object.
    pub text: String,
    /// Grows as the problem gets worse. One that has ended keeps the words of its worst moment.
    pub extent: usize,
    pub cause: Box<dyn FnOnce() -> Option<ProblemCause> + 'e>,
    /// Empty for the history of the object.
    pub next: String,
    pub evidence: ProblemEvidence,
}

impl<'e> Diagnosis<'e> {
    pub fn error(since: Mark, text: impl Into<String>) -> Self {
        let (next, evidence) = Default::default();
        Diagnosis {
            severity: ProblemSeverity::Error,
            since,
            text: text.into(),
            extent: 0,
            cause: Box::new(|| None),
            next,
            evidence,
        }
    }

    pub fn warning(since: Mark, text: impl Into<String>) -> Self {
        Diagnosis::error(since, text).warning_if(true)
    }

    pub fn warning_if(self, is_mild: bool) -> Self {
        Diagnosis { severity: if is_mild { ProblemSeverity::Warning } else { self.severity }, ..self }
    }

    pub fn extent(self, extent: usize) -> Self {
        Diagnosis { extent, ..self }
    }

    pub fn because(self, cause: impl FnOnce() -> Option<ProblemCause> + 'e) -> Self {
        Diagnosis { cause: Box::new(cause), ..self }
    }

    pub fn next(self, command: impl Into<String>) -> Self {
        Diagnosis { next: command.into(), ..self }
    }

    pub fn next_why(self, id: &Id) -> Self {
        self.next(format!("raftscope why {}", shell::quote(&short(id))))
    }

    /// `command` is a subcommand of `nomad`.
    pub fn next_nomad(self, command: &str, namespace: &str, operand: &str) -> Self {
        let option = match namespace {
            "" | "default" => String::new(),
            namespace => format!(" -namespace={}", shell::quote(namespace)),
        };
        let end_of_options = if operand.starts_with('-') { " --" } else { "" };
        let operand = if operand.is_empty() { String::new() } else { format!(" {}", shell::quote(operand)) };
        self.next(format!("nomad {command}{option}{end_of_options}{operand}"))
    }

    pub fn in_allocs<'a>(mut self, allocs: impl IntoIterator<Item = &'a Alloc>) -> Self {
        for alloc in allocs {
            self.evidence.allocations.push(alloc.id.to_string());
            self.evidence.nodes.push(alloc.node_id.to_string());
        }
        self
    }

    pub fn in_eval(mut self, id: &Id) -> Self {
        self.evidence.evaluations.push(id.to_string());
        self
    }

    pub fn in_deployment(mut self, deployment: &Deployment) -> Self {
        self.evidence.deployments.push(deployment.id.to_string());
        self
    }

    pub fn in_child(mut self, child: &JobKey) -> Self {
        self.evidence.jobs.push(child.id.to_string());
        self
    }
}

/// The names in order, each once; of many, the first few.
pub(super) fn listed(names: impl IntoIterator<Item = String>) -> String {
    let names: std::collections::BTreeSet<String> = names.into_iter().collect();
    crate::words::first_few(&Vec::from_iter(names))
}
