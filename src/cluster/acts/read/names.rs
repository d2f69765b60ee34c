//! Learns the names of tokens and nodes, from states and from snapshots that the replay does not read.

use std::cmp::Reverse;
use std::ops::ControlFlow;

use super::ActReader;
use super::pools::PoolMember;
use crate::cluster::acts::NodeTarget;
use crate::cluster::acts::senders::{self, Senders};
use crate::cluster::acts::short;
use crate::entry::body::acl::NamedToken;
use crate::entry::wire::Wire;
use crate::evidence::Evidence;
use crate::evidence::msgpack::Reader;
use crate::evidence::snapshot::Snapshot;
use crate::fsm::id::Id;
use crate::fsm::row::{Node, Origin};
use crate::fsm::state::State;
use crate::replay::Replay;
use crate::types::Index;

/// The type of a snapshot's records of ACL tokens (`docs/nomad/storage.md` 6.3).
const TOKEN_RECORD: u8 = 12;

impl Senders<'_> {
    /// Learns the tokens of the replay's base snapshot, and of older snapshots. An older snapshot can have a token that
    /// sent one of the first entries and was deleted before the base.
    pub(crate) fn up_to_base(&mut self, replay: &Replay) {
        self.base(replay.state());
        let snapshots = replay.evidence.snapshots.iter().rev();
        for snapshot in snapshots.filter(|s| s.info().index < replay.base.index() && s.is_usable()) {
            self.learn_snapshot(snapshot);
        }
    }

    /// Updates the tokens after a restore whose state is unknown. A backup can have another bootstrap token with the
    /// same secret, and only the next snapshot shows which one it has.
    pub(super) fn restored_without_state(&mut self, index: Index, evidence: &Evidence) {
        self.forget_bootstrap_secrets(index);
        if let Some(next) = evidence.snapshots.iter().find(|s| s.info().index >= index && s.is_usable()) {
            self.learn_snapshot(next);
        }
    }

    fn learn_snapshot(&mut self, snapshot: &Snapshot) {
        let mut records = Vec::new();
        // Tokens that cannot be read stay unknown.
        let _ = snapshot.records(&mut |record| {
            if record.kind == TOKEN_RECORD {
                let created = senders::field_at(record.value, 0, b"CreateIndex").and_then(|mut at| at.uint().ok());
                records.push((Index(created.unwrap_or_default()), record.value.to_vec()));
            }
            ControlFlow::Continue(())
        });
        // Of two tokens with one secret, the newer one has to take precedence.
        records.sort_by_key(|(created, _)| Reverse(*created));
        for (created, value) in &records {
            if let Ok(token) = NamedToken::read(&mut Reader::new(value)) {
                self.learn_stored(&token, *created);
            }
        }
    }
}

impl ActReader<'_> {
    pub(super) fn learn_names(&mut self, state: &State) {
        self.senders.base(state);
        for node in state.nodes() {
            self.learn_node(node);
        }
        self.pool_members = state.nodes().map(|node| (node.id.clone(), PoolMember::of(node))).collect();
    }

    pub fn learn_node(&mut self, node: &Node) {
        self.nodes.insert(node.id.clone(), self.name_at(node.origin));
    }

    /// Returns the field `Name` of a stored value, or an empty text if it cannot be read.
    pub(super) fn name_at(&self, origin: Origin) -> String {
        let Ok(body) = self.bodies.body(origin) else { return String::new() };
        senders::text_at(&body.bytes, body.offset as u64, b"Name").unwrap_or_default().into_owned()
    }

    pub fn node(&self, id: &Id) -> NodeTarget {
        // A request can spell the ID in another case than the node does.
        let id = self.nodes.get_key_value(id).map_or(id, |(stored_id, _)| stored_id);
        let name = self.nodes.get(id).filter(|name| !name.is_empty());
        NodeTarget { id: id.clone(), name: name.cloned().unwrap_or_else(|| short(id)) }
    }
}
