//! Nodes (docs/nomad/fsm.md 2.14, docs/nomad/state-rows.md 5). None of these messages changes an allocation or a job.

use super::*;
use crate::entry::body::node::{
    BatchNodeUpdateDrain, NodeBody, NodeRegister, NodeUpdateDrain, NodeUpdateEligibility, NodeUpdateStatus,
    UpsertNodeEvents,
};
use crate::entry::body::volume::CsiInfoBody;
use crate::entry::wire::NotEmpty;

const EVENTS_KEPT: usize = 10;

fn is_silent(status: &Word) -> bool {
    matches!(status.as_str(), "down" | "disconnected")
}

impl Txn<'_> {
    pub(super) fn node_register(&mut self, request: &NodeRegister<'_>) -> Applied {
        let Some(body) = &request.node else { return Ok(Outcome::NoEffect("it has no node".into())) };
        self.make_pool_of(request, body);
        let id = Id::new(&body.id);
        let before = self.state.node(&id).cloned();
        let row = Arc::new(self.node_row(body, before.as_deref()));
        self.state.put_node(&id, Some(row.clone()));
        self.note_volume_gc(body);
        self.bump("nodes");
        self.update_plugins_of_node(&row);
        self.update_host_volumes_of(&row);
        Ok(Outcome::Applied)
    }

    /// Creates the node's pool if the request asks for it. That does not move the table's index.
    fn make_pool_of(&mut self, request: &NodeRegister<'_>, body: &NodeBody<'_>) {
        if self.rules.node_pools && request.create_node_pool && !body.node_pool.is_empty() {
            let key = global(&body.node_pool);
            if self.state.row(TableName::NodePools, &key).is_none() {
                self.put_row(TableName::NodePools, &key, self.made(None, Detail::Nothing));
            }
        }
    }

    pub(in crate::fsm) fn new_node_row(&self, body: &NodeBody<'_>) -> Node {
        let drain = body.drain.as_ref().map(|d| Drain { started_at: d.started_at, origin: self.origin(d.at) });
        let eligibility = match (&drain, &*body.eligibility) {
            (Some(_), _) => "ineligible",
            (None, "") => "eligible",
            (None, other) => other,
        };
        let infos = |infos: &Pairs<WireText<'_>, CsiInfoBody<'_>>| {
            infos.0.iter().map(|(_, info)| self.csi_info(info)).collect()
        };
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
            indexes: self.written(None),
            origin: self.origin(body.at),
        }
    }

    fn node_row(&self, body: &NodeBody<'_>, before: Option<&Node>) -> Node {
        let at = GoTime::from_unix_seconds(body.status_updated_at);
        let mut row = self.new_node_row(body);
        let Some(before) = before else {
            row.events = vec![made_event("Node registered", "Cluster", Some(at), Index(0))];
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
            push_event(&mut row, made_event("Node re-registered", "Cluster", Some(at), self.index));
        }
        if self.rules.node_tracks_reports && is_silent(&row.status) && !is_silent(&before.status) {
            row.last_missed_heartbeat_index = self.index.0;
        }
        row
    }

    /// NodeDeregister (1) and NodeBatchDeregister (31). If one node cannot be deleted, none is; since 1.0 without an
    /// error.
    pub(super) fn node_deregister(&mut self, ids: &[&WireText<'_>]) -> Applied {
        if ids.is_empty() {
            return Ok(Outcome::NoEffect("it names no node".into()));
        }
        match self.atomically(|t| ids.iter().try_for_each(|id| t.delete_node(id))) {
            Ok(()) => self.applied("nodes"),
            Err(Refusal(why)) if self.switch(|r| r.node_delete_errors_dropped) => Ok(Outcome::NoEffect(why)),
            Err(refusal) => Err(refusal),
        }
    }

    fn delete_node(&mut self, id: &str) -> Done {
        let node = self.known_node(id)?;
        self.state.put_node(&node.id, None);
        self.remove_node_from_plugins(&node);
        self.delete_host_volumes_of(&node.id)
    }

    fn known_node(&self, id: &str) -> Done<Node> {
        match self.state.node(&Id::new(id)) {
            Some(node) => Ok(Node::clone(node)),
            None => refuse!("node not found ({id})"),
        }
    }

    fn carry_event(&self, row: &mut Node, event: WireOffset) {
        if let Some(at) = event.0 {
            push_event(row, NodeEvent::Carried { origin: self.origin(at), create_index: self.index });
        }
    }

    pub(super) fn node_update_status(&mut self, request: &NodeUpdateStatus<'_>) -> Applied {
        let mut row = self.known_node(&request.node_id)?;
        let status = Word::new(&request.status);
        if self.rules.node_tracks_reports {
            if is_silent(&status) && !is_silent(&row.status) {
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
        self.carry_event(&mut row, request.event);
        self.write_node(row);
        Ok(Outcome::Applied)
    }

    pub(super) fn batch_node_update_drain(&mut self, request: &BatchNodeUpdateDrain<'_>) -> Applied {
        if request.updates.0.is_empty() {
            return Ok(Outcome::NoEffect("it names no node".into()));
        }
        self.atomically(|t| {
            for (id, update) in &request.updates.0 {
                let event = request.events.0.iter().find(|(n, _)| n == id).map(|(_, event)| *event);
                let update = NodeUpdateDrain {
                    node_id: id.clone(),
                    event: event.unwrap_or_default(),
                    updated_at: request.updated_at,
                    ..update.clone()
                };
                t.drain_node(&update, "complete")?;
            }
            Ok(Outcome::Applied)
        })
    }

    /// `end` is the status of a drain that ends.
    pub(super) fn drain_node(&mut self, change: &NodeUpdateDrain<'_>, end: &'static str) -> Done {
        let mut row = self.known_node(&change.node_id)?;
        row.status_updated_at = change.updated_at;
        self.carry_event(&mut row, change.event);
        if self.rules.last_drain {
            self.note_last_drain(&mut row, change, end);
        }
        row.drain = change.drain.as_ref().map(|d| Drain { started_at: d.started_at, origin: self.origin(d.at) });
        if row.drain.is_some() {
            row.eligibility = Word::new("ineligible");
        } else if change.mark_eligible {
            row.eligibility = Word::new("eligible");
        }
        self.write_node(row);
        Ok(())
    }

    /// `row.drain` is still the old one (docs/nomad/state-rows.md 5.4).
    fn note_last_drain(&self, row: &mut Node, change: &NodeUpdateDrain<'_>, end: &'static str) {
        if row.drain.is_none() && change.drain.is_none() {
            return;
        }
        let now = GoTime::from_unix_seconds(change.updated_at);
        let meta = change.meta.0.map(|at| self.origin(at));
        let fresh =
            |started_at| LastDrain { started_at, updated_at: now, status: Word::EMPTY, accessor_id: "".into(), meta };
        let mut last = match (&row.drain, row.last_drain.take()) {
            (None, _) => fresh(now),
            (Some(old), None) => fresh(GoTime { nanos: 0, ..old.started_at }),
            (Some(_), Some(last)) => last,
        };
        last.updated_at = now;
        if change.meta.0.is_some_and(|at| self.read_at::<NotEmpty>(at).0) {
            last.meta = meta;
        }
        if !change.updated_by.is_empty() {
            last.accessor_id = (*change.updated_by).into();
        }
        last.status = Word::new(if change.drain.is_some() { "draining" } else { end });
        row.last_drain = Some(last);
    }

    pub(super) fn node_update_eligibility(&mut self, request: &NodeUpdateEligibility<'_>) -> Applied {
        let mut row = self.known_node(&request.node_id)?;
        if request.eligibility == "eligible" && row.drain.is_some() {
            refuse!("can not set node's scheduling eligibility to eligible while it is draining ({})", row.id);
        }
        row.status_updated_at = request.updated_at;
        row.eligibility = Word::new(&request.eligibility);
        self.carry_event(&mut row, request.event);
        self.write_node(row);
        Ok(Outcome::Applied)
    }

    /// UpsertNodeEvents (25). The nodes' ModifyIndex stays.
    pub(super) fn upsert_node_events(&mut self, request: &UpsertNodeEvents<'_>) -> Applied {
        if request.events.0.is_empty() {
            return Ok(Outcome::NoEffect("it names no node".into()));
        }
        self.atomically(|t| {
            for (id, events) in &request.events.0 {
                let mut row = t.known_node(id)?;
                for event in events {
                    t.carry_event(&mut row, *event);
                }
                t.state.put_node(&row.id.clone(), Some(Arc::new(row)));
            }
            t.applied("nodes")
        })
    }

    /// For a node that rejected too many plans. Only here is `updated_at` in nanoseconds (docs/nomad/state-rows.md 5.6)
    pub(super) fn mark_ineligible(&mut self, id: &str, updated_at: i64) -> Done {
        let mut row = self.known_node(id)?;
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
