//! Reads the acts of requests about nodes: registrations, changes of status, drains and removals.

use super::ActReader;
use super::requests::Request;
use crate::cluster::acts::message::message;
use crate::cluster::acts::object::ClusterObject;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, Action, Effect, NodeAction, ObjectAction, ObjectRef, node_changes};
use crate::cluster::model::statuses::{HasStatus, NodeStatus};
use crate::entry::body::node::{NodeBody, NodeUpdateDrain, NodeUpdateStatus};
use crate::fsm::id::{Id, Word};
use crate::fsm::outcome::RowChange;
use crate::fsm::row::Origin;
use crate::fsm::state::State;
use crate::fsm::table::TableName;
use crate::rows::Row;

impl ActReader<'_> {
    pub(super) fn learn_lost_nodes(&mut self, state: &State) {
        let lost = state.nodes().filter(|node| node.status().is_lost());
        self.lost_nodes = lost.map(|node| node.id.clone()).collect();
    }

    pub(super) fn read_node_register(&mut self, node: &NodeBody<'_>, request: &Request<'_>) {
        let id = Id::new(&node.id);
        let name = request.text_at(node.at, "Name");
        let earlier_name = self.nodes.insert(id.clone(), name.clone());
        self.has_renamed_node |= earlier_name.is_some_and(|earlier_name| earlier_name != name);
        let earlier = self.earlier_registration(&id, node, request);
        let origin = self.origin_in_entry(node.at);
        let before = earlier.and_then(|earlier| self.struct_row("Node", earlier));
        let after = self.struct_row("Node", origin);
        let is_back = self.note_node_status(&id, &node.status);
        let is_uncompared = earlier.is_none() && !is_back;
        let action = match request.state().and_then(|state| state.node(&id)) {
            Some(stored) if stored.indexes.create == self.at.index => NodeAction::Joined,
            None if is_uncompared && self.had_joined(&id) => NodeAction::RejoinedUncompared,
            None if is_uncompared => NodeAction::Registered,
            _ => {
                let changes = match (&before, &after) {
                    (Some(old), Some(new)) => node_changes::changes(old, new),
                    _ => Vec::new(),
                };
                NodeAction::Rejoined { changes, is_back }
            }
        };
        let related = affected_pools(&action, before.as_ref(), after.as_ref());
        let mut facts = None;
        if let Some(row) = &after {
            facts = Some(self.enter_pool(&id, row, origin, action == NodeAction::Joined));
        }
        let act = Act::new(self.at, self.sender(request), Action::Node(self.node(&id), action));
        self.push(Act { effect: self.effect, related, node: facts, ..act });
        for change in request.replayed.iter().flat_map(|entry| &entry.step.changes) {
            if let RowChange::Row { table: TableName::NodePools, key, before: None } = change {
                let created = ObjectAction::CreatedForNode(self.node(&id));
                self.add_from_sender(request, Action::Object(ClusterObject::pool(&key.id), created));
            }
        }
        if let Some(after) = &after {
            self.read_plugin_health(&id, before.as_ref(), after);
        }
    }

    /// Returns the origin of the node's previous registration. For an unreplayed entry, it also notes the new one.
    fn earlier_registration(&mut self, id: &Id, node: &NodeBody<'_>, request: &Request<'_>) -> Option<Origin> {
        let Some(entry) = request.replayed else {
            let origin = self.origin_in_entry(node.at);
            return self.inferred.nodes.insert(id.clone(), origin);
        };
        let before = entry.step.changes.iter().find_map(|change| match change {
            RowChange::Node { id: written, before } if written == id => Some(before),
            _ => None,
        });
        Some(before?.as_ref()?.origin)
    }

    pub(super) fn read_node_status(&mut self, update: &NodeUpdateStatus<'_>, request: &Request<'_>) {
        let action = if self.note_node_status(&Id::new(&update.node_id), &update.status) {
            NodeAction::Back
        } else {
            NodeAction::Status(Word::new(&update.status))
        };
        self.add_node_act(&update.node_id, action, request);
    }

    /// Notes a node's new status, and returns true if the node is ready after it was lost. A lost node is
    /// `initializing` before it is ready again.
    fn note_node_status(&mut self, id: &Id, status: &str) -> bool {
        let status = NodeStatus::named(status);
        if status.is_lost() {
            self.lost_nodes.insert(id.clone());
        }
        status == NodeStatus::Ready && self.lost_nodes.remove(id)
    }

    pub(super) fn read_node_drain(&mut self, update: &NodeUpdateDrain<'_>, request: &Request<'_>) {
        let meta = |key| message(&request.text_at(update.meta.0?, key));
        let action = match update.drain {
            Some(_) => NodeAction::DrainStarted { message: meta("message") },
            None => NodeAction::DrainDisabled { is_eligible: update.mark_eligible, message: meta("cancel_message") },
        };
        self.add_node_act(&update.node_id, action, request);
    }

    pub(super) fn read_node_removal(&mut self, id: &str, action: NodeAction, request: &Request<'_>) {
        if self.effect == Effect::Nothing {
            return self.add_node_act(id, action, request);
        }
        self.inferred.nodes.remove(&Id::new(id));
        self.lost_nodes.remove(&Id::new(id));
        self.add_node_act(id, action, request);
        self.pool_members.remove(&Id::new(id));
    }

    pub(super) fn add_plans_rejected(&mut self, id: &str) {
        self.add(Sender::Server, Action::Node(self.node(&Id::new(id)), NodeAction::PlansRejected));
    }

    pub(super) fn add_node_act(&mut self, id: &str, action: NodeAction, request: &Request<'_>) {
        let id = Id::new(id);
        let is_withdrawal =
            matches!(action, NodeAction::DrainStarted { .. } | NodeAction::Eligibility(_) | NodeAction::Purged);
        // Only the acts that can be part of a wave of drains need the node's pool.
        let node = if is_withdrawal { self.pool_facts(&id) } else { None };
        let act = Act::new(self.at, self.sender(request), Action::Node(self.node(&id), action));
        self.push(Act { effect: self.effect, node, ..act });
    }
}

/// Returns the pools that a node enters or leaves with a registration.
fn affected_pools(action: &NodeAction, before: Option<&Row>, after: Option<&Row>) -> Vec<ObjectRef> {
    let pools = [before, after].map(|node| node.map(node_changes::pool));
    let changes_pool = match pools {
        [Some(old), Some(new)] => old != new,
        _ => matches!(action, NodeAction::Joined | NodeAction::Registered | NodeAction::RejoinedUncompared),
    };
    if !changes_pool {
        return Vec::new();
    }
    pools.into_iter().flatten().map(|pool| ObjectRef::of(&ClusterObject::pool(pool))).collect()
}
