//! Reads the acts of CSI: claims of volumes, and the creation, health and deletion of plugins. No request is about a
//! plugin itself, so its acts follow from requests about jobs and nodes.

use std::collections::BTreeSet;

use super::ActReader;
use super::requests::Request;
use crate::cluster::acts::object::{ClusterObject, ObjectKind};
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::storage::{self, ClaimState};
use crate::cluster::acts::{Act, Action, ObjectAction, ObjectRef, TargetKind};
use crate::entry::body::volume::CsiVolumeClaim;
use crate::fsm::id::Id;
use crate::fsm::outcome::RowChange;
use crate::fsm::table::{RowKey, TableName};
use crate::replay::Replayed;
use crate::rows::Row;

impl ActReader<'_> {
    pub(super) fn read_claim(&mut self, claim: &CsiVolumeClaim<'_>, request: &Request<'_>) {
        // Without an allocation, the entry only wakes those that watch the volume.
        if claim.allocation_id.is_empty() {
            return;
        }
        let alloc = self.resolve_alloc(&claim.allocation_id, request);
        let related = vec![ObjectRef::by_id(TargetKind::Allocation, &alloc.id)];
        let node = Id::new(&request.text_at(claim.at, "NodeID"));
        let node = (!node.is_empty()).then(|| self.node(&node));
        let action = match ClaimState::of(claim.state) {
            ClaimState::Taken => ObjectAction::Claimed { alloc, is_release: false, node },
            ClaimState::ReadyToFree => ObjectAction::Claimed { alloc, is_release: true, node },
            state => ObjectAction::Releasing { alloc, node, state },
        };
        let act = Act::new(self.at, Sender::Unnamed, Action::Object(claimed_volume(claim), action));
        self.push(Act { effect: self.effect, related, ..act });
    }

    /// Adds an act for each plugin whose health a node's registration changes. `before` is `None` for the first
    /// registration that the evidence has of the node.
    pub(super) fn read_plugin_health(&mut self, id: &Id, before: Option<&Row>, after: &Row) {
        for (plugin, role, health) in storage::plugin_changes(before.unwrap_or(&Row::Null), after) {
            let action = ObjectAction::PluginReported { node: self.node(id), role, health };
            let act = Act::new(self.at, Sender::Client, Action::Object(ClusterObject::plugin(plugin), action));
            self.push(Act { effect: self.effect, related: vec![ObjectRef::by_id(TargetKind::Node, id)], ..act });
        }
    }

    /// Adds the acts for plugins that an entry creates or deletes. A plugin exists as long as a job or a node names it.
    pub(super) fn read_plugin_lifecycles(&mut self, request: &Request<'_>, entry: &Replayed<'_>) {
        let mut seen = BTreeSet::new();
        for change in &entry.step.changes {
            let RowChange::Row { table: TableName::CsiPlugins, key, before } = change else { continue };
            // Only the first change of a row shows what it was before the entry.
            if !seen.insert(key) {
                continue;
            }
            let action = match (before, entry.state.row(TableName::CsiPlugins, key)) {
                (None, Some(_)) => ObjectAction::Created,
                (Some(_), None) => ObjectAction::Deleted,
                _ => continue,
            };
            self.add_from_sender(request, Action::Object(ClusterObject::plugin(&key.id), action));
        }
    }
}

pub(super) fn claimed_volume(claim: &CsiVolumeClaim<'_>) -> ClusterObject {
    ClusterObject::new(ObjectKind::CsiVolume, &RowKey::new(&*claim.namespace, &*claim.volume_id), None)
}
