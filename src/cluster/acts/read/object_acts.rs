//! Reads the acts of requests that write policies, tokens, variables, keys, services, volumes and settings.

use super::ActReader;
use super::inferred::Prior;
use super::requests::Request;
use crate::cluster::acts::object::{self, ClusterObject, ObjectId, ObjectKind, ObjectWrite};
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Action, Effect, JobPart, ObjectAction};
use crate::cluster::acts::{Scope, object_changes};
use crate::entry::message::Message;
use crate::fsm::id::{Id, Word};
use crate::fsm::outcome::{Outcome, RowChange};
use crate::fsm::table::{RowKey, TableName};
use crate::replay::Replayed;
use crate::rows::{self, KeyedRow, Row};
use crate::types::JobKey;

/// One object before and after a request.
struct Revision {
    id: ObjectId,
    before: Prior<Row>,
    /// This is `None` after a deletion.
    after: Option<Row>,
    effect: Effect,
}

impl ActReader<'_> {
    pub(super) fn read_object_writes(&mut self, request: &Request<'_>) {
        for write in object::writes(request.message, self.at.index) {
            if write.id.kind == ObjectKind::Service && write.value.is_some() && self.scope < Scope::Object {
                continue;
            }
            let revision = match request.replayed {
                Some(entry) => self.replayed_revision(&write, entry),
                None => self.inferred_revision(&write, request),
            };
            if revision.effect == Effect::Applied {
                self.links.set(&revision.id, revision.after.as_ref(), self.at.index);
            }
            self.add_revision(revision, request);
            if write.id.kind == ObjectKind::RootKey
                && let Some(entry) = request.replayed
            {
                self.read_superseded_keys(&write.id.key, request, entry);
            }
        }
    }

    /// Builds the revision of an object from the rows that a replayed entry changed.
    fn replayed_revision(&self, write: &ObjectWrite, entry: &Replayed<'_>) -> Revision {
        let ObjectId { kind, key } = &write.id;
        let before = entry.step.changes.iter().find_map(|change| match change {
            RowChange::Row { table, key: written, before } if *table == kind.table() => {
                // Nomad ignores the case of UUIDs.
                let is_same_row =
                    written == key || (*kind == ObjectKind::Token && written.id.eq_ignore_ascii_case(&key.id));
                is_same_row.then_some(before)
            }
            _ => None,
        });
        let effect = match before {
            Some(_) => Effect::Applied,
            // Snapshots lack this row, so a replay from one cannot judge a check-and-set that the server could.
            None if *kind == ObjectKind::AutopilotConfig && entry.state.row(kind.table(), key).is_none() => {
                Effect::Unknown
            }
            None => Effect::Nothing,
        };
        let before = match before {
            Some(Some(row)) => Prior::Present(self.object_row(&write.id, row)),
            Some(None) => Prior::Absent,
            None => Prior::Unknown,
        };
        let stored = entry.state.row(kind.table(), key).and_then(|row| self.object_row(&write.id, row));
        let after = if write.value.is_some() {
            Some(stored.or_else(|| write.row(self.bodies)).unwrap_or_default())
        } else {
            None
        };
        Revision { id: write.id.clone(), before, after, effect }
    }

    /// Builds the revision of an object for a request that has no state. Earlier requests and the next snapshot supply
    /// the previous value and the effect, where they can.
    fn inferred_revision(&mut self, write: &ObjectWrite, request: &Request<'_>) -> Revision {
        let before = self.inferred.object_before(&write.id, self.at.index);
        let effect = self.inferred.object_effect(write, request.message, self.at.index);
        self.inferred.wrote_object(write, effect);
        let before = before.and_then(|earlier| earlier.row(self.bodies));
        let after = if write.value.is_some() { Some(write.row(self.bodies).unwrap_or_default()) } else { None };
        Revision { id: write.id.clone(), before, after, effect }
    }

    fn add_revision(&mut self, revision: Revision, request: &Request<'_>) {
        let Revision { id: ObjectId { kind, key }, before, after, effect } = &revision;
        let row = after.as_ref().or(before.value());
        let mut object = ClusterObject::new(*kind, key, row);
        let mut sender = self.sender(request);
        let mut action = match (kind, effect) {
            (ObjectKind::Service, Effect::Nothing) => return,
            (_, Effect::Nothing) => ObjectAction::Unchanged(match request.replayed.map(|entry| &entry.step.outcome) {
                Some(Outcome::NoEffect(reason)) => Some(reason.clone()),
                _ => None,
            }),
            _ => self.object_action(&revision, request, &sender),
        };
        if *kind == ObjectKind::Token
            && let Some(owner) = self.senders.by_accessor(&key.id)
        {
            object.name = self.senders.distinct_name(owner);
            if matches!(action, ObjectAction::LoggedIn) {
                sender = Sender::Token(owner.clone());
            }
        }
        if kind.is_replicated() && request.is_internal() {
            action = ObjectAction::Replicated(Box::new(action));
        }
        let effect = if *effect == Effect::Unknown { Effect::Unknown } else { Effect::Applied };
        self.add_with(effect, sender, Action::Object(object, action));
    }

    fn object_action(&self, revision: &Revision, request: &Request<'_>, sender: &Sender) -> ObjectAction {
        let Revision { id, before, after, .. } = revision;
        let Some(after) = after else { return self.deletion_action(revision, request, sender) };
        let can_be_new = !matches!(before, Prior::Present(_));
        // The leader issues the token of a login itself, and such a token always expires.
        let is_login = *sender == Sender::Server && !request.is_internal() && !after["ExpirationTime"].is_null();
        let special = match request.message {
            Message::AclTokenUpsert(_) if can_be_new && is_login => Some(ObjectAction::LoggedIn),
            Message::RootKeyMetaUpsert(upsert) => key_rotation(before, after, upsert.rekey, request),
            Message::WrappedRootKeyUpsert(upsert) => key_rotation(before, after, upsert.rekey, request),
            Message::ServiceUpsert(_) => Some(serving(after)),
            Message::VarApplyState(apply) => match &*apply.op {
                "lock-acquire" => Some(ObjectAction::Locked { is_new: matches!(before, Prior::Absent) }),
                "lock-release" => Some(ObjectAction::Unlocked),
                _ => None,
            },
            _ => None,
        };
        if let Some(action) = special {
            return action;
        }
        let is_setting = matches!(id.kind, ObjectKind::SchedulerConfig | ObjectKind::AutopilotConfig);
        match before {
            Prior::Present(row) => {
                ObjectAction::Changed(row.as_ref().and_then(|row| object_changes::changes(id.kind, row, after)))
            }
            // Settings always exist, though snapshots leave out those of autopilot.
            _ if is_setting && *sender != Sender::Server => ObjectAction::Changed(None),
            Prior::Absent => self.links.grants(after).map_or(ObjectAction::Created, ObjectAction::CreatedWith),
            Prior::Unknown => ObjectAction::Written,
        }
    }

    fn deletion_action(&self, revision: &Revision, request: &Request<'_>, sender: &Sender) -> ObjectAction {
        let Revision { id, before, .. } = revision;
        match (id.kind, before.value()) {
            (ObjectKind::RootKey, _) => ObjectAction::KeyRemoved { unreadable: self.encrypted_with(id, request) },
            (ObjectKind::Service, Some(row)) => ObjectAction::NotServing { alloc: served_by(row) },
            // The leader deletes only expired tokens, unless it replicates a deletion.
            (ObjectKind::Token, row)
                if *sender == Sender::Server
                    && !request.is_internal()
                    && row.is_none_or(|row| !row["ExpirationTime"].is_null()) =>
            {
                ObjectAction::Expired
            }
            _ => ObjectAction::Deleted,
        }
    }

    /// Adds an act for each other root key whose state changed because the key `written` became active.
    fn read_superseded_keys(&mut self, written: &RowKey, request: &Request<'_>, entry: &Replayed<'_>) {
        for change in &entry.step.changes {
            let RowChange::Row { table: TableName::RootKeys, key, before: Some(before) } = change else { continue };
            let id = ObjectId { kind: ObjectKind::RootKey, key: key.clone() };
            let rows = [Some(before), entry.state.row(TableName::RootKeys, key)];
            if let [Some(old), Some(new)] = rows.map(|row| self.object_row(&id, row?))
                && key != written
                && old["State"] != new["State"]
            {
                let action =
                    ObjectAction::Superseded { by: written.id.to_string(), state: Word::new(new.text("State")) };
                self.add_from_sender(request, Action::Object(ClusterObject::new(id.kind, key, None), action));
            }
        }
    }

    /// Returns the paths of the variables that are encrypted with a root key.
    fn encrypted_with(&self, key: &ObjectId, request: &Request<'_>) -> Vec<String> {
        let variables = request.replayed.map(|entry| rows::all(TableName::Variables, entry.state)).unwrap_or_default();
        let needs_key = |(_, row): &&KeyedRow| self.build_row(row).is_some_and(|row| *row.text("KeyID") == *key.key.id);
        variables.iter().filter(needs_key).map(|(id, _)| crate::cluster::acts::job_name(&id.key)).collect()
    }

    /// Adds the acts for services that the servers delete when an allocation ends, or when a node goes down.
    pub(super) fn read_dropped_services(&mut self, entry: &Replayed<'_>) {
        for (service, row) in self.deleted_objects(ObjectKind::Service, entry) {
            self.add(Sender::Server, Action::Object(service, ObjectAction::NotServing { alloc: served_by(&row) }));
        }
    }

    /// Adds the acts for host volumes that are deleted with their node, as a node can ask.
    pub(super) fn read_dropped_volumes(&mut self, request: &Request<'_>, entry: &Replayed<'_>) {
        if matches!(request.message, Message::NodeDeregister(_) | Message::NodeBatchDeregister(_)) {
            for (volume, _) in self.deleted_objects(ObjectKind::HostVolume, entry) {
                self.add_from_sender(request, Action::Object(volume, ObjectAction::DeletedWithNode));
            }
        }
    }

    /// Returns the objects of one kind that an entry deleted, each with its last row.
    fn deleted_objects(&self, kind: ObjectKind, entry: &Replayed<'_>) -> Vec<(ClusterObject, Row)> {
        let dropped = |change: &RowChange| {
            let RowChange::Row { table, key, before: Some(row) } = change else { return None };
            if *table != kind.table() || entry.state.row(*table, key).is_some() {
                return None;
            }
            let row = self.object_row(&ObjectId { kind, key: key.clone() }, row)?;
            Some((ClusterObject::new(kind, key, Some(&row)), row))
        };
        entry.step.changes.iter().filter_map(dropped).collect()
    }
}

/// Returns the action for the write of a root key, if that write rotates the keys.
fn key_rotation(before: &Prior<Row>, after: &Row, is_full: bool, request: &Request<'_>) -> Option<ObjectAction> {
    let is_prepublished = after.text("State") == "prepublished";
    // The leader writes the first key of a cluster by itself, and that key replaces none.
    let is_rotation = (is_prepublished || after.text("State") == "active") && !request.is_internal();
    let has_new_state = before.value().is_none_or(|row| row["State"] != after["State"]);
    (is_rotation && has_new_state).then_some(ObjectAction::Rotated { is_full, is_prepublished })
}

pub(super) fn serving(service: &Row) -> ObjectAction {
    let address = format!("{}:{}", service.text("Address"), service.int("Port"));
    ObjectAction::Serving { alloc: served_by(service), address }
}

fn served_by(service: &Row) -> JobPart {
    JobPart::of(&Id::new(service.text("AllocID")), &JobKey::canonical(service.text("Namespace"), service.text("JobID")))
}
