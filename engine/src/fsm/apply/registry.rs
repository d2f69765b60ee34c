//! Applies the messages that write and delete namespaces and node pools.

use super::*;
use crate::entry::body::misc::{NamedBody, NamesBody, NamespaceDelete, NamespaceQuota};

impl Txn<'_> {
    /// Writes rows whose key is their name.
    pub(super) fn named_upsert(
        &mut self,
        table: TableName,
        index: &'static str,
        bodies: &[NamedBody<'_>],
    ) -> ApplyResult {
        for body in bodies {
            self.upsert_row(table, &global(&body.name), self.new_row(body.at, Detail::Nothing));
            self.bump_index(index);
        }
        Ok(Outcome::Applied)
    }

    /// Writes namespaces, and refuses one with a quota, because only Nomad Enterprise has quotas. If the evidence may
    /// come from Enterprise, every quota is assumed to exist.
    pub(super) fn namespace_upsert(&mut self, bodies: &[NamedBody<'_>]) -> ApplyResult {
        for body in bodies {
            let NamespaceQuota { quota, .. } = self.read_at(body.at);
            if !quota.is_empty() && !self.may_lack_rows && !self.may_be_enterprise() {
                refuse!("namespace {:?} using non-existent quota {quota:?}", body.name);
            }
        }
        self.named_upsert(TableName::Namespaces, "namespaces", bodies)
    }

    fn may_be_enterprise(&mut self) -> bool {
        *self.state.may_be_enterprise.get_or_insert_with(|| self.lookup.may_be_enterprise())
    }

    /// Applies NamespaceDelete (65). Before #19609, Nomad returned no error if that failed.
    pub(super) fn namespace_delete(&mut self, request: &NamespaceDelete<'_>) -> ApplyResult {
        let result = self.atomically(|txn| {
            for name in &request.namespaces {
                txn.delete_namespace(name)?;
            }
            txn.applied_to("namespaces")
        });
        match result {
            Err(Refusal(why)) if !self.switch(|rules| rules.namespace_delete_errors) => Ok(Outcome::NoEffect(why)),
            result => result,
        }
    }

    fn delete_namespace(&mut self, name: &str) -> TxnResult {
        if self.state.row(TableName::Namespaces, &global(name)).is_none() {
            if self.may_lack_rows {
                return Ok(());
            }
            refuse!("namespace not found ({name})");
        }
        if name == "default" {
            refuse!("default namespace can not be deleted");
        }
        let live_jobs = self.state.jobs().filter(|job| *job.key.namespace == *name && job.status != "dead");
        if let Some(job) = live_jobs.map(|job| &job.key).min() {
            refuse!(
                "namespace {name:?} contains at least one non-terminal job {:?}. \
                 All jobs must be terminal in namespace before it can be deleted",
                job.id
            );
        }
        let has_rows_in = |table| self.state.rows(table).any(|(key, _)| *key.namespace == *name);
        if has_rows_in(TableName::CsiVolumes) {
            refuse!("namespace {name:?} contains at least one CSI volume");
        }
        if has_rows_in(TableName::Variables) {
            refuse!(
                "namespace {name:?} contains at least one variable. \
                 All variables in namespace must be deleted before it can be deleted"
            );
        }
        self.delete_row(TableName::Namespaces, &global(name));
        Ok(())
    }

    /// Applies NodePoolDelete (60). It does not check whether the pool has jobs or nodes.
    pub(super) fn node_pool_delete(&mut self, request: &NamesBody<'_>) -> ApplyResult {
        self.atomically(|txn| {
            for name in &request.names {
                if matches!(&**name, "default" | "all") {
                    refuse!("deleting node pool {name:?} is not allowed");
                }
                if !txn.delete_row(TableName::NodePools, &global(name)) {
                    refuse!("node pool {name} not found");
                }
            }
            txn.applied_to("node_pools")
        })
    }
}
