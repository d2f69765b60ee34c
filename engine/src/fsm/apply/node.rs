//! Applies the messages about nodes (docs/nomad/fsm.md 2.14, docs/nomad/state-rows.md 5). None of them changes an
//! allocation or a job.

use super::*;
use crate::entry::body::node::{
    BatchNodeUpdateDrain, NodeBody, NodeRegister, NodeUpdateDrain, NodeUpdateEligibility, NodeUpdateStatus,
    UpsertNodeEvents,
};
use crate::entry::body::volume::CsiInfoBody;
use crate::entry::wire::NotEmpty;

const EVENTS_KEPT: usize = 10;

fn misses_heartbeats(status: &Word) -> bool {
    matches!(status.as_str(), "down" | "disconnected")
}

impl Txn<'_> {
    pub(super) fn node_register(&mut self, request: &NodeRegister<'_>) -> ApplyResult {
        let Some(body) = &request.node else { return Ok(Outcome::NoEffect("it has no node".into())) };
        self.make_pool_of(request, body);
        let id = Id::new(&body.id);
        let before = self.state.node(&id).cloned();
        let row = Arc::new(self.node_row(body, before.as_deref()));
        self.state.put_node(&id, Some(row.clone()));
        self.note_volume_gc(body);
        self.bump_index("nodes");
        self.update_plugins_of_node(&row);
        self.update_host_volumes_of(&row);
        Ok(Outcome::Applied)
    }

    /// Creates the node's pool if the request asks for it. That does not move the table's index.
    fn make_pool_of(&mut self, request: &NodeRegister<'_>, body: &NodeBody<'_>) {
        if self.rules.node_pools && request.create_node_pool && !body.node_pool.is_empty() {
            let key = global(&body.node_pool);
            if self.state.row(TableName::NodePools, &key).is_none() {
                self.put_row(TableName::NodePools, &key, self.new_row(None, Detail::Nothing));
            }
        }
    }

    pub(in crate::fsm) fn new_node_row(&self, body: &NodeBody<'_>) -> Node {
        let drain =
            body.drain.as_ref().map(|drain| Drain { started_at: drain.started_at, origin: self.origin(drain.at) });
        let eligibility = match (&drain, &*body.eligibility) {
            (Some(_), _) => "ineligible",
            (None, "") => "eligible",
            (None, eligibility) => eligibility,
        };
        let infos =
            |infos: &Pairs<WireText<'_>, CsiInfoBody<'_>>| infos.iter().map(|(_, info)| self.csi_info(info)).collect();
        Node {
            id: Id::new(&body.id),
            node_pool: if body.node_pool.is_empty() { "default" } else { &body.node_pool }.into(),
            status: Word::new(&body.status),
            eligibility: Word::new(eligibility),
            drain,
            last_drain: None,
            status_updated_at: body.status_updated_at,
            identity_signing_key_id: (*body.identity_signing_key_id).into(),
            events: Vec::new(),
            last_missed_heartbeat_index: body.last_missed_heartbeat_index,
            last_alloc_update_index: body.last_alloc_update_index,
            csi_controllers: infos(&body.csi_controllers),
            csi_nodes: infos(&body.csi_nodes),
            host_volumes: by_name(&body.host_volumes, |volume| (*volume.id).into()).into(),
            indexes: self.new_indexes(None),
            origin: self.origin(body.at),
        }
    }

    /// Makes the row of a registering node. If it was registered before, it keeps its events, eligibility and drain.
    fn node_row(&self, body: &NodeBody<'_>, before: Option<&Node>) -> Node {
        let time = GoTime::from_unix_seconds(body.status_updated_at);
        let mut row = self.new_node_row(body);
        let Some(before) = before else {
            row.events = vec![made_event("Node registered", "Cluster", Some(time), Index(0))];
            return row;
        };
        row.indexes.create = before.indexes.create;
        row.events.clone_from(&before.events);
        row.eligibility = before.eligibility.clone();
        row.drain = before.drain;
        row.last_drain.clone_from(&before.last_drain);
        row.last_missed_heartbeat_index = row.last_missed_heartbeat_index.max(before.last_missed_heartbeat_index);
        row.last_alloc_update_index = row.last_alloc_update_index.max(before.last_alloc_update_index);
        if before.status == "down" && row.status != "down" {
            push_event(&mut row, made_event("Node re-registered", "Cluster", Some(time), self.index));
        }
        if self.rules.node_tracks_reports && misses_heartbeats(&row.status) && !misses_heartbeats(&before.status) {
            row.last_missed_heartbeat_index = self.index.0;
        }
        row
    }

    /// Applies NodeDeregister (1) or NodeBatchDeregister (31). If one node cannot be deleted, none is deleted. Since
    /// 1.0, Nomad returns no error for that.
    pub(super) fn node_deregister(&mut self, ids: &[&WireText<'_>]) -> ApplyResult {
        if ids.is_empty() {
            return Ok(Outcome::NoEffect("it names no node".into()));
        }
        match self.atomically(|txn| txn.delete_nodes(ids)) {
            Ok(()) => self.applied_to("nodes"),
            Err(Refusal(why)) if self.switch(|rules| rules.node_delete_errors_dropped) => Ok(Outcome::NoEffect(why)),
            Err(refusal) => Err(refusal),
        }
    }

    fn delete_nodes(&mut self, ids: &[&WireText<'_>]) -> TxnResult {
        for id in ids {
            let node = self.existing_node(id)?;
            self.state.put_node(&node.id, None);
            self.remove_node_from_plugins(&node);
            self.delete_host_volumes_of(&node.id)?;
        }
        Ok(())
    }

    /// Returns a copy of a node's row, and refuses the entry if the node does not exist.
    fn existing_node(&self, id: &str) -> TxnResult<Node> {
        match self.state.node(&Id::new(id)) {
            Some(node) => Ok(Node::clone(node)),
            None => refuse!("node not found ({id})"),
        }
    }

    /// Adds the event that the request carries, if it has one.
    fn add_carried_event(&self, row: &mut Node, event: WireOffset) {
        if let Some(at) = event.offset() {
            push_event(row, NodeEvent::Carried { origin: self.origin(at), create_index: self.index });
        }
    }

    pub(super) fn node_update_status(&mut self, request: &NodeUpdateStatus<'_>) -> ApplyResult {
        let mut row = self.existing_node(&request.node_id)?;
        let status = Word::new(&request.status);
        if self.rules.node_tracks_reports {
            if misses_heartbeats(&status) && !misses_heartbeats(&row.status) {
                row.last_missed_heartbeat_index = self.index.0;
            } else if status == "ready" && row.status != "ready" {
                row.last_missed_heartbeat_index = 0;
            }
        }
        if status == "down" {
            self.drop_services_on(&row.id);
        }
        row.status = status;
        row.status_updated_at = request.updated_at;
        if self.rules.node_identity && !request.identity_signing_key_id.is_empty() {
            row.identity_signing_key_id = (*request.identity_signing_key_id).into();
        }
        self.add_carried_event(&mut row, request.event);
        self.write_node(row);
        Ok(Outcome::Applied)
    }

    pub(super) fn batch_node_update_drain(&mut self, request: &BatchNodeUpdateDrain<'_>) -> ApplyResult {
        if request.updates.is_empty() {
            return Ok(Outcome::NoEffect("it names no node".into()));
        }
        self.atomically(|txn| {
            for (id, update) in request.updates.iter() {
                let event = request.events.iter().find(|(node_id, _)| node_id == id).map(|(_, event)| *event);
                let update = NodeUpdateDrain {
                    node_id: id.clone(),
                    event: event.unwrap_or_default(),
                    updated_at: request.updated_at,
                    ..update.clone()
                };
                txn.drain_node(&update, "complete")?;
            }
            Ok(Outcome::Applied)
        })
    }

    /// Starts, changes or ends a node's drain. If the drain ends, it gets the status `end_status`.
    pub(super) fn drain_node(&mut self, change: &NodeUpdateDrain<'_>, end_status: &'static str) -> TxnResult {
        let mut row = self.existing_node(&change.node_id)?;
        row.status_updated_at = change.updated_at;
        self.add_carried_event(&mut row, change.event);
        if self.rules.last_drain {
            self.note_last_drain(&mut row, change, end_status);
        }
        row.drain =
            change.drain.as_ref().map(|drain| Drain { started_at: drain.started_at, origin: self.origin(drain.at) });
        if row.drain.is_some() {
            row.eligibility = Word::new("ineligible");
        } else if change.mark_eligible {
            row.eligibility = Word::new("eligible");
        }
        self.write_node(row);
        Ok(())
    }

    /// Updates a node's `LastDrain` (docs/nomad/state-rows.md 5.4). `row.drain` must still be the drain before the
    /// change.
    fn note_last_drain(&self, row: &mut Node, change: &NodeUpdateDrain<'_>, end_status: &'static str) {
        if row.drain.is_none() && change.drain.is_none() {
            return;
        }
        let now = GoTime::from_unix_seconds(change.updated_at);
        let meta = change.meta.offset().map(|at| self.origin(at));
        let started =
            |started_at| LastDrain { started_at, updated_at: now, status: Word::EMPTY, accessor_id: "".into(), meta };
        let mut last = match (&row.drain, row.last_drain.take()) {
            (None, _) => started(now),
            (Some(old), None) => started(GoTime { nanos: 0, ..old.started_at }),
            (Some(_), Some(last)) => last,
        };
        last.updated_at = now;
        if change.meta.offset().is_some_and(|at| self.read_at::<NotEmpty>(at).has_items()) {
            last.meta = meta;
        }
        if !change.updated_by.is_empty() {
            last.accessor_id = (*change.updated_by).into();
        }
        last.status = Word::new(if change.drain.is_some() { "draining" } else { end_status });
        row.last_drain = Some(last);
    }

    pub(super) fn node_update_eligibility(&mut self, request: &NodeUpdateEligibility<'_>) -> ApplyResult {
        let mut row = self.existing_node(&request.node_id)?;
        if request.eligibility == "eligible" && row.drain.is_some() {
            refuse!("can not set node's scheduling eligibility to eligible while it is draining ({})", row.id);
        }
        row.status_updated_at = request.updated_at;
        row.eligibility = Word::new(&request.eligibility);
        self.add_carried_event(&mut row, request.event);
        self.write_node(row);
        Ok(Outcome::Applied)
    }

    /// Applies UpsertNodeEvents (25). The nodes' ModifyIndex stays.
    pub(super) fn upsert_node_events(&mut self, request: &UpsertNodeEvents<'_>) -> ApplyResult {
        if request.events.is_empty() {
            return Ok(Outcome::NoEffect("it names no node".into()));
        }
        self.atomically(|txn| {
            for (id, events) in request.events.iter() {
                let mut row = txn.existing_node(id)?;
                for event in events {
                    txn.add_carried_event(&mut row, *event);
                }
                txn.state.put_node(&row.id.clone(), Some(Arc::new(row)));
            }
            txn.applied_to("nodes")
        })
    }

    /// Marks a node that rejected too many plans as ineligible. Only here is a node's `updated_at` in nanoseconds
    /// (docs/nomad/state-rows.md 5.6).
    pub(super) fn mark_ineligible(&mut self, id: &str, updated_at: i64) -> TxnResult {
        let mut row = self.existing_node(id)?;
        row.status_updated_at = updated_at;
        row.eligibility = Word::new("ineligible");
        let new_site = self.rules.rejection_links_to_developer_site;
        let site = if new_site { "developer.hashicorp.com/nomad" } else { "www.nomadproject.io" };
        let text = format!(
            "Node marked as ineligible for scheduling due to multiple plan rejections, \
             refer to https://{site}/s/port-plan-failure for more information"
        );
        push_event(&mut row, made_event(&text, "Scheduler", None, self.index));
        self.write_node(row);
        Ok(())
    }
}

/// Returns an event that the state machine creates by itself.
fn made_event(message: &str, subsystem: &str, timestamp: Option<GoTime>, create: Index) -> NodeEvent {
    let message = Word::new(message);
    let subsystem = Word::new(subsystem);
    NodeEvent::Made { message, subsystem, timestamp, create_index: create }
}

fn push_event(row: &mut Node, event: NodeEvent) {
    if row.events.len() >= EVENTS_KEPT {
        row.events.remove(0);
    }
    row.events.push(event);
}
