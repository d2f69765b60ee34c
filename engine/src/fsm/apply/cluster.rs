//! Applies the messages about configurations, cluster metadata, root keys, and the accessors of Vault and Consul tokens
//! (docs/nomad/state-rows.md 6.5, 8).

use super::*;
use crate::entry::body::cluster::{AccessorBody, Accessors, ClusterMetadata, RootKeyBody, RootKeyDelete};
use crate::entry::body::misc::SetConfig;

impl Txn<'_> {
    /// Applies Autopilot (24) or SchedulerConfig (30). The table's index does not move. A check-and-set request (`cas`)
    /// has an effect only if the stored configuration has the request's ModifyIndex.
    pub(super) fn set_config(&mut self, table: TableName, request: &SetConfig<'_>, detail: Detail) -> ApplyResult {
        let config = &request.config;
        let key = global("");
        let stored = self.state.row(table, &key).map(|row| row.indexes.modify);
        if request.cas && stored != Some(Index(config.modify_index)) {
            let stored = stored.map_or("nothing is stored".into(), |index| format!("stored is {index}"));
            return Ok(Outcome::NoEffect(format!("it asks for index {}, {stored}", config.modify_index)));
        }
        self.upsert_row(table, &key, self.new_row(config.at, detail));
        Ok(Outcome::Applied)
    }

    /// Applies ClusterMetadata (32). A cluster's ID can never change.
    pub(super) fn cluster_metadata(&mut self, body: &ClusterMetadata<'_>) -> ApplyResult {
        if let Some(before) = self.state.cluster_id()
            && !before.is_empty()
            && **before != *body.cluster_id
        {
            refuse!("the cluster's ID is {before}, which {} may not replace", body.cluster_id);
        }
        let row = self.new_row(body.at, Detail::Cluster((*body.cluster_id).into()));
        self.put_row(TableName::ClusterMetadata, &global(""), row);
        Ok(Outcome::Applied)
    }

    fn root_keys_index(&self) -> &'static str {
        if self.rules.wrapped_root_keys { "root_keys" } else { "root_key_meta" }
    }

    pub(super) fn root_key_upsert(&mut self, body: Option<&RootKeyBody<'_>>, rekey: bool) -> ApplyResult {
        let Some(body) = body else { refuse!("the request has no key") };
        let key = TableName::RootKeys.row_key("", &body.key_id);
        let old_state = self.state.row(TableName::RootKeys, &key).and_then(|row| row.root_key());
        let becomes_active = body.state == "active" && old_state.is_none_or(|state| *state != "active");
        if rekey && !becomes_active {
            refuse!("a rekey needs the new key to become active");
        }
        if becomes_active {
            self.deactivate_root_keys(rekey);
        }
        let row = self.new_row(body.at, Detail::RootKey(Word::new(&body.state)));
        self.upsert_row(TableName::RootKeys, &key, row);
        self.applied_to(self.root_keys_index())
    }

    /// Makes the active key inactive. For a rekey, it marks all active and inactive keys as `rekeying` instead.
    fn deactivate_root_keys(&mut self, rekey: bool) {
        let keys = self.state.rows(TableName::RootKeys).filter_map(|(key, row)| {
            let new_state = match row.root_key()?.as_str() {
                "active" | "inactive" if rekey => "rekeying",
                "active" => "inactive",
                _ => return None,
            };
            Some((key.clone(), Word::new(new_state)))
        });
        for (key, state) in keys.collect::<Vec<_>>() {
            self.change_row(TableName::RootKeys, &key, Detail::RootKey(state));
        }
    }

    pub(super) fn root_key_delete(&mut self, request: &RootKeyDelete<'_>) -> ApplyResult {
        if !self.delete_row(TableName::RootKeys, &TableName::RootKeys.row_key("", &request.key_id)) {
            if !self.may_lack_rows && !self.switch(Rules::key_delete_skips_missing) {
                let noun = if self.rules.wrapped_root_keys { "root key" } else { "root key metadata" };
                refuse!("{noun} not found ({})", request.key_id);
            }
            return Ok(Outcome::NoEffect(format!("key {} does not exist", request.key_id)));
        }
        self.applied_to(self.root_keys_index())
    }

    /// Registers the accessors of Vault or Consul tokens, or deregisters them if `register` is false.
    pub(super) fn accessors(&mut self, table: TableName, request: &Accessors<'_>, register: bool) -> ApplyResult {
        if self.switch(|rules| rules.accessors_ignored) {
            return Ok(Outcome::NoEffect("servers ignore this type since 1.10".into()));
        }
        let is_vault = table == TableName::VaultAccessors;
        let index = if is_vault { "vault_accessors" } else { "si_token_accessors" };
        let key = |body: &AccessorBody<'_>| global(if is_vault { &body.accessor } else { &body.accessor_id });
        if !register {
            return self.delete_existing(table, index, &request.accessors.iter().map(key).collect::<Vec<_>>());
        }
        for body in &request.accessors {
            self.put_row(table, &key(body), self.new_row(body.at, Detail::Nothing));
        }
        self.applied_to(index)
    }
}
