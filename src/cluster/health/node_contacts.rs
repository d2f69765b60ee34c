//! Records when each node fell silent, and when it was back. Each of those two changes is a [`NodeTransition`].
//!
//! A node's own events are not enough. Nomad keeps only ten, writes none when a disconnected node returns, and writes
//! another one for each heartbeat that a disconnected node goes on missing. So this record merges the events with what
//! it already knows, and with *signs of life*: entries at which the node cannot have been silent. A missed heartbeat
//! begins a silence only if none is under way, and the first sign of life ends it.

use std::ops::Range;

use foldhash::HashMap;
use serde::{Deserialize, Serialize};

use super::nodes::NodeTransitionKind::{MissedHeartbeat, Returned};
use super::nodes::{NodeTransition, TrackedNode};
use super::series::EventSeries;
use super::stored::{StoredValues, read_at};
use super::thresholds::NODE_FAILURES;
use super::{HealthRecord, Mark, TrackedRequest};
use crate::cluster::model::statuses::NodeStatus;
use crate::entry::body::details::NodeEventDetails;
use crate::entry::message::Message;
use crate::fsm::id::Id;
use crate::fsm::row::Node;
use crate::fsm::state::State;
use crate::types::Index;

/// Nomad keeps this many events of a node.
const KEPT_EVENTS: usize = 10;
/// Each event of a node can begin a silence, which also has an end.
const KEPT_TURNS: usize = 2 * KEPT_EVENTS;

#[derive(Default, Serialize, Deserialize)]
pub struct NodeContacts {
    nodes: HashMap<Id, NodeContact>,
    /// The first request with a time, since which the record has seen every entry.
    heard_since: Option<Mark>,
}

#[derive(Default, Serialize, Deserialize)]
struct NodeContact {
    /// The starts and ends of the last silences, oldest first.
    turns: Vec<NodeTransition>,
    /// The last series of silences, which can be much longer than `turns`.
    silences: Option<EventSeries>,
    /// Silences before this moment may be missing. It is `None` if all of them are known.
    horizon: Option<Mark>,
    /// The first sign of life in the entries without a state. It ends a silence that only a later snapshot shows.
    first_sign: Option<Mark>,
}

impl NodeContacts {
    /// Returns the node's last series of silences. Its start is a bound if the series may have begun earlier.
    pub fn last_series(&self, node: &Id) -> Option<EventSeries> {
        let contact = self.nodes.get(node)?;
        let mut series = contact.silences?;
        if let Some(horizon) = contact.horizon {
            series.first.or_earlier |= series.first.is_within(NODE_FAILURES.longest_gap, horizon);
        }
        Some(series)
    }

    /// Notes a change of a node's status in an entry that has no state. With a state, the node's row shows it.
    pub(super) fn request(&mut self, request: TrackedRequest<'_>, now: Mark) {
        if self.heard_since.is_none() && now.time.is_some() {
            self.heard_since = Some(now);
        }
        let (Message::NodeUpdateStatus(update), None) = (request.message, request.state) else { return };
        let contact = self.contact(&Id::new(&update.node_id), now);
        if NodeStatus::named(&update.status).is_lost() {
            // A request that marks a node as lost has an event only if the node has missed its heartbeat.
            if let Some(offset) = update.event.0 {
                let event: NodeEventDetails<'_> = read_at(request.data, offset);
                let at = Mark::of_go_time(now.index, event.timestamp);
                contact.merge(&[NodeTransition { kind: MissedHeartbeat, at }], Vec::new());
            }
        } else if contact.turns.is_empty() {
            contact.first_sign.get_or_insert(now.as_upper_bound());
        } else {
            contact.merge(&[], vec![sign_of_life(now)]);
        }
    }

    fn contact(&mut self, node: &Id, now: Mark) -> &mut NodeContact {
        let horizon = Some(self.heard_since.unwrap_or(now));
        self.nodes.entry(node.clone()).or_insert_with(|| NodeContact { horizon, ..NodeContact::default() })
    }

    /// Merges the events of a node that has just been read with the known and the `inferred` turns, and gives the node
    /// the result in place of its missed heartbeats and returns.
    fn complete(&mut self, row: &Node, node: &mut TrackedNode, mut inferred: Vec<NodeTransition>, now: Mark) {
        let horizon = horizon_of_events(row, node, now);
        let (events, mut turns): (Vec<_>, Vec<_>) = node.turns.iter().copied().partition(is_about_contact);
        let contact = self.contact(&row.id, now);
        // If either the record or the events have every silence, so does the result.
        contact.horizon = contact.horizon.zip(horizon).map(|(of_record, of_events)| of_record.earliest(of_events));
        if let Some(first_sign) = contact.first_sign.take() {
            inferred.push(sign_of_life(first_sign));
        }
        contact.merge(&events, inferred);
        turns.extend_from_slice(&contact.turns);
        turns.sort_by_key(|turn| turn.at.index);
        node.turns = turns;
    }
}

impl NodeContact {
    /// Adds Nomad's `events` and the `inferred` turns. An event takes the place of any other turn at the same entry.
    fn merge(&mut self, events: &[NodeTransition], inferred: Vec<NodeTransition>) {
        let has_event = |turn: &NodeTransition| events.iter().any(|event| event.at.index == turn.at.index);
        let recorded = std::mem::take(&mut self.turns);
        let mut all = events.to_vec();
        all.extend(recorded.into_iter().chain(inferred).filter(|turn| !has_event(turn)));
        all.sort_by_key(|turn| turn.at.index);
        for turn in all {
            let is_silent = self.turns.last().is_some_and(|last| last.kind == MissedHeartbeat);
            // A node can be marked as down without a missed heartbeat, so the event of a return always counts.
            let is_change = if turn.kind == MissedHeartbeat { !is_silent } else { is_silent || has_event(&turn) };
            if is_change {
                self.turns.push(turn);
            }
        }
        self.count_silences();
        self.turns.drain(..self.turns.len().saturating_sub(KEPT_TURNS));
    }

    /// Updates `silences` to the longer of two series: the recorded one with the later turns, and one from all turns.
    /// The recorded series can be longer than the turns, and a snapshot can add turns from before that series.
    fn count_silences(&mut self) {
        let starts = self.turns.iter().filter(|turn| turn.kind == MissedHeartbeat).map(|turn| turn.at);
        let recounted = EventSeries::last_of(starts.clone(), NODE_FAILURES);
        let continued = self.silences.map(|recorded| {
            let later = starts.filter(|at| at.index > recorded.last.index);
            later.fold(recorded, |series, at| EventSeries::with(Some(series), at, NODE_FAILURES))
        });
        self.silences = continued.into_iter().chain(recounted).max_by_key(|series| series.count);
    }
}

impl HealthRecord {
    /// Reads a node that the current entry has changed. Returns `None` if the entry has removed it.
    pub(super) fn read_node(&mut self, id: &Id, state: &State, stored: &StoredValues<'_>) -> Option<TrackedNode> {
        let Some(row) = state.node(id) else {
            self.node_contacts.nodes.remove(id);
            return None;
        };
        let mut node = TrackedNode::read(row, stored);
        let inferred = if node.is_down { Vec::new() } else { vec![sign_of_life(self.now)] };
        self.node_contacts.complete(row, &mut node, inferred, self.now);
        Some(node)
    }

    pub(super) fn load_nodes(&mut self, state: &State, stored: &StoredValues<'_>) {
        self.node_contacts.nodes.retain(|id, _| state.node(id).is_some());
        let nodes: Vec<_> = state.nodes().map(|row| (&**row, TrackedNode::read(row, stored))).collect();
        let mut placements = placements_between_misses(&nodes, state);
        for (row, mut node) in nodes {
            let mut inferred = placements.remove(&row.id).unwrap_or_default();
            inferred.extend(turns_in_status(row, &node, self.now));
            self.node_contacts.complete(row, &mut node, inferred, self.now);
            self.set_node(&row.id, Some(node));
        }
    }
}

fn is_about_contact(turn: &NodeTransition) -> bool {
    matches!(turn.kind, MissedHeartbeat | Returned)
}

fn sign_of_life(at: Mark) -> NodeTransition {
    NodeTransition { kind: Returned, at }
}

/// Returns the entry at which a node that is down or disconnected became so. Older versions of Nomad do not store it.
fn start_of_absence(row: &Node, node: &TrackedNode) -> Option<Index> {
    (node.is_down && row.last_missed_heartbeat_index > 0).then_some(Index(row.last_missed_heartbeat_index))
}

/// Returns each pair of missed heartbeats among the events that has no event of a return between them.
fn successive_misses(events: &[NodeTransition]) -> impl Iterator<Item = (Mark, Mark)> {
    let contacts = events.iter().filter(|turn| is_about_contact(turn));
    let pairs = contacts.clone().zip(contacts.skip(1));
    pairs.filter(|(a, b)| a.kind == MissedHeartbeat && b.kind == MissedHeartbeat).map(|(a, b)| (a.at, b.at))
}

/// Returns the moment since which the node's events show every silence, or `None` if they show all that it has had.
fn horizon_of_events(row: &Node, node: &TrackedNode, now: Mark) -> Option<Mark> {
    let absence = start_of_absence(row, node);
    // Two missed heartbeats can be one silence or two, unless the second is known to belong to the current absence.
    let second_misses = successive_misses(&node.turns).map(|(_, second)| second);
    if let Some(unclear) = second_misses.filter(|at| absence.is_none_or(|start| at.index < start)).last() {
        return Some(unclear);
    }
    if row.events.len() < KEPT_EVENTS {
        return None;
    }
    Some(node.turns.iter().map(|turn| turn.at).find(|at| at.time.is_some()).unwrap_or(now))
}

/// Returns the turns that follow from the status of a node in a snapshot.
fn turns_in_status(row: &Node, node: &TrackedNode, now: Mark) -> Vec<NodeTransition> {
    if !node.is_down {
        // A plan writes this time in another unit, which puts it far into the future.
        let updated = Mark::at(row.indexes.modify, row.status_updated_at.saturating_mul(1_000_000_000));
        let is_plausible = now.since(updated).is_some_and(|nanos| nanos >= 0);
        let bound = if is_plausible { updated } else { now };
        return vec![sign_of_life(bound.as_upper_bound())];
    }
    let Some(start) = start_of_absence(row, node) else { return Vec::new() };
    let mut turns = vec![sign_of_life(Mark::at(start.prev(), 0).as_upper_bound())];
    // The further misses of a disconnected node can have pushed the first one out of the events.
    if let Some(later) = node.silences().find(|at| at.index > start) {
        turns.push(NodeTransition { kind: MissedHeartbeat, at: Mark { index: start, ..later }.as_upper_bound() });
    }
    turns
}

/// Returns the signs of life between two missed heartbeats of each node. Only a ready node gets a new allocation.
fn placements_between_misses(nodes: &[(&Node, TrackedNode)], state: &State) -> HashMap<Id, Vec<NodeTransition>> {
    let mut spans: HashMap<&Id, Vec<Range<Index>>> = HashMap::default();
    for (row, node) in nodes {
        for (first, second) in successive_misses(&node.turns) {
            spans.entry(&row.id).or_default().push(first.index..second.index);
        }
    }
    let mut signs: HashMap<Id, Vec<NodeTransition>> = HashMap::default();
    if spans.is_empty() {
        return signs;
    }
    for alloc in state.allocs() {
        let placed = alloc.indexes.create;
        if spans.get(&alloc.node_id).is_some_and(|spans| spans.iter().any(|span| span.contains(&placed))) {
            signs.entry(alloc.node_id.clone()).or_default().push(sign_of_life(Mark::at(placed, 0).as_upper_bound()));
        }
    }
    signs
}
