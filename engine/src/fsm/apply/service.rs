//! Applies the messages about service registrations, and removes those of ended allocations and of nodes that are down
//! (docs/nomad/state-rows.md 8).

use super::acl::UNCHANGED;
use super::*;
use crate::entry::body::service::{ServiceBody, ServiceDeleteById, ServiceDeleteByNode, ServiceUpsert};
use crate::entry::content::WithContent;

const TABLE: TableName = TableName::ServiceRegistrations;

impl Txn<'_> {
    pub(super) fn service_upsert(&mut self, request: &ServiceUpsert<'_>) -> ApplyResult {
        if request.services.is_empty() {
            return Ok(Outcome::NoEffect("it registers no service".into()));
        }
        let mut changed = 0;
        for service in &request.services {
            let key = RowKey::new(&*service.body.namespace, &*service.body.id);
            changed += self.upsert_changed(TABLE, &key, self.service_row(service));
        }
        self.applied_if_changed("service_registrations", changed, UNCHANGED)
    }

    pub(in crate::fsm) fn service_row(&self, service: &WithContent<ServiceBody<'_>>) -> TableRow {
        let body = &service.body;
        let detail = Service { node_id: Id::new(&body.node_id), alloc_id: Id::new(&body.alloc_id) };
        TableRow { content: service.content, ..self.new_row(body.at, Detail::Service(detail)) }
    }

    pub(super) fn service_delete(&mut self, request: &ServiceDeleteById<'_>) -> ApplyResult {
        let key = RowKey::new(or_default(&request.namespace), &*request.id);
        if !self.delete_row(TABLE, &key) && !self.may_lack_rows {
            refuse!("service registration not found ({key})");
        }
        self.applied_to("service_registrations")
    }

    pub(super) fn services_of_node_delete(&mut self, request: &ServiceDeleteByNode<'_>) -> ApplyResult {
        let node = Id::new(&request.node_id);
        let deleted = self.delete_rows(TABLE, |_, row| is_on(&node, row));
        self.applied_if_changed("service_registrations", deleted, &format!("node {node} has no service registrations"))
    }

    /// Deletes the registrations on a node that goes down, in the releases that do so. In older ones, the leader writes
    /// a separate entry for that, and newer ones wait for the scheduler.
    pub(super) fn drop_services_on(&mut self, node: &Id) {
        let has_services = || self.state.rows(TABLE).any(|(_, row)| is_on(node, row));
        if self.switch_and(Rules::drops_services_of_down_nodes, has_services) {
            self.delete_rows(TABLE, |_, row| is_on(node, row));
            self.bump_index("service_registrations");
        }
    }

    /// Deletes the registrations of an allocation that has ended on its client, or that is being deleted.
    pub(super) fn drop_services_of(&mut self, alloc: &Id) {
        if self.switch(|rules| rules.services_end_with_allocs) {
            let keys: Vec<RowKey> = self.state.services_of(alloc).cloned().collect();
            for key in keys {
                self.delete_row(TABLE, &key);
                self.bump_index("service_registrations");
            }
        }
    }
}

fn is_on(node: &Id, row: &TableRow) -> bool {
    row.service().is_some_and(|service| service.node_id == *node)
}
