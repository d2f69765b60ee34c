//! Namespaces and node pools.

use super::*;
use crate::entry::body::misc::{NamedBody, NamesBody, NamespaceDelete, NamespaceQuota};

impl Txn<'_> {
    pub(super) fn named_upsert(&mut self, table: TableName, index: &'static str, bodies: &[NamedBody<'_>]) -> Applied {
        for body in bodies {
            self.upsert_row(table, &global(&body.name), self.made(body.at, Detail::Nothing));
            self.bump(index);
        }
        Ok(Outcome::Applied)
    }

    /// Only Nomad Enterprise has quotas. The replay does not know them, so there it takes each one to exist.
    pub(super) fn namespace_upsert(&mut self, bodies: &[NamedBody<'_>]) -> Applied {
        for body in bodies {
            let NamespaceQuota { quota, .. } = self.read_at(body.at);
            if !quota.is_empty() && !self.blind && !self.may_be_enterprise() {
                refuse!("namespace {:?} using non-existent quota {quota:?}", body.name);
            }
        }
        self.named_upsert(TableName::Namespaces, "namespaces", bodies)
    }

    fn may_be_enterprise(&mut self) -> bool {
        *self.state.may_be_enterprise.get_or_insert_with(|| self.lookup.may_be_enterprise())
    }

    /// NamespaceDelete (65). Before #19609, Nomad returned no error.
    pub(super) fn namespace_delete(&mut self, request: &NamespaceDelete<'_>) -> Applied {
        let result = self.atomically(|t| {
            for name in &request.namespaces {
                t.delete_namespace(name)?;
            }
            t.applied("namespaces")
        });
        match result {
            Err(Refusal(why)) if !self.switch(|r| r.namespace_delete_errors) => Ok(Outcome::NoEffect(why)),
            other => other,
        }
    }

    fn delete_namespace(&mut self, name: &str) -> Done {
        if self.state.row(TableName::Namespaces, &global(name)).is_none() {
            if self.blind {
                return Ok(());
            }
            refuse!("namespace not found ({name})");
        }
        if name == "default" {
            refuse!("default namespace can not be deleted");
        }
        let busy = self.state.jobs().filter(|j| *j.key.namespace == *name && j.status != "dead").map(|j| &j.key).min();
        if let Some(job) = busy {
            refuse!(
                "namespace {name:?} contains at least one non-terminal job {:?}. \
                 All jobs must be terminal in namespace before it can be deleted",
                job.id
            );
        }
        let holds = |table| self.state.rows(table).any(|(key, _)| *key.namespace == *name);
        if holds(TableName::CsiVolumes) {
            refuse!("namespace {name:?} contains at least one CSI volume");
        }
        if holds(TableName::Variables) {
            refuse!(
                "namespace {name:?} contains at least one variable. \
                 All variables in namespace must be deleted before it can be deleted"
            );
        }
        self.delete_row(TableName::Namespaces, &global(name));
        Ok(())
    }

    /// NodePoolDelete (60). It does not check whether the pool has jobs or nodes.
    pub(super) fn node_pool_delete(&mut self, request: &NamesBody<'_>) -> Applied {
        self.atomically(|t| {
            for name in &request.names {
                if matches!(&**name, "default" | "all") {
                    refuse!("deleting node pool {name:?} is not allowed");
                }
                if !t.delete_row(TableName::NodePools, &global(name)) {
                    refuse!("node pool {name} not found");
                }
            }
            t.applied("node_pools")
        })
    }
}
