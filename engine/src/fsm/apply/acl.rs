//! Applies the messages about ACL policies, tokens, roles, auth methods, binding rules and one-time tokens
//! (docs/nomad/state-rows.md 6.3, 6.4, 8).

use super::*;
use crate::entry::body::acl::{
    self, AuthMethodBody, AuthMethodUpsert, BindingRuleBody, BindingRuleUpsert, OneTimeTokenExpire, PolicyUpsert,
    PolicyWorkload, RoleBody, RoleUpsert, TokenBootstrap, TokenUpsert,
};
use crate::entry::content::WithContent;

/// The key of the table index that records the last bootstrap.
const BOOTSTRAP: &str = "acl_token_bootstrap";

/// The reason why an upsert has no effect.
pub(super) const UNCHANGED: &str = "everything it carries stands so already";

impl Txn<'_> {
    pub(super) fn acl_policy_upsert(&mut self, request: &PolicyUpsert<'_>) -> ApplyResult {
        for body in &request.policies {
            let PolicyWorkload { job, .. } = self.read_at(body.at);
            let names_only_namespace = !job.namespace.is_empty() && job.id.is_empty();
            if names_only_namespace && self.switch(|rules| rules.policies_of_jobs() && !rules.policies_of_namespaces())
            {
                refuse!("upserting policy failed: policy {:?} names a namespace, but no job", body.name);
            }
        }
        for body in &request.policies {
            self.upsert_row(TableName::AclPolicies, &global(&body.name), self.new_row(body.at, Detail::Nothing));
        }
        self.applied_to("acl_policy")
    }

    /// Applies ACLPolicyDelete (20) or ACLTokenDelete (22). The table's index moves even if nothing was deleted.
    pub(super) fn acl_delete(&mut self, table: TableName, index: &'static str, keys: &[RowKey]) -> ApplyResult {
        let deleted = self.delete_keys(table, keys);
        self.bump_index(index);
        Ok(Outcome::applied_if(deleted > 0, "none of what it names exists"))
    }

    pub(super) fn acl_token_delete(&mut self, accessors: &[WireText<'_>]) -> ApplyResult {
        let keys: Vec<RowKey> = accessors.iter().map(|accessor| token_key(accessor)).collect();
        self.acl_delete(TableName::AclTokens, "acl_token", &keys)
    }

    pub(super) fn acl_token_upsert(&mut self, request: &TokenUpsert<'_>) -> ApplyResult {
        for body in &request.tokens {
            self.upsert_row(
                TableName::AclTokens,
                &token_key(&body.accessor_id),
                self.new_row(body.at, Detail::Nothing),
            );
        }
        self.applied_to("acl_token")
    }

    pub(super) fn acl_bootstrap(&mut self, request: &TokenBootstrap<'_>) -> ApplyResult {
        let Some(body) = &request.token else { refuse!("the request has no token") };
        let reset_index = request.reset_index;
        match self.state.table_indexes().get(BOOTSTRAP) {
            Some(last_index) if reset_index == 0 => {
                refuse!("ACL bootstrap already done (reset index: {last_index})")
            }
            Some(last_index) if reset_index != last_index.0 => {
                refuse!(
                    "ACL bootstrap was done at index {last_index}, not at {reset_index}, which the request would reset"
                )
            }
            _ => {}
        }
        self.put_row(TableName::AclTokens, &token_key(&body.accessor_id), self.new_row(body.at, Detail::Nothing));
        self.bump_index("acl_token");
        self.applied_to(BOOTSTRAP)
    }

    pub(super) fn acl_role_upsert(&mut self, request: &RoleUpsert<'_>) -> ApplyResult {
        self.atomically(|txn| {
            let mut changed = 0;
            for role in &request.roles {
                let body = &role.body;
                let key = global(&body.id);
                let missing = body.policies.iter().find(|policy| txn.lacks_row(TableName::AclPolicies, &policy.name));
                if let Some(policy) = missing
                    && !request.allow_missing_policies
                {
                    refuse!("role {:?} links policy {:?}, which is missing", body.name, policy.name);
                }
                let has_same_name = |row: &TableRow| row.role().is_some_and(|name| **name == *body.name);
                let duplicate = txn.state.rows(TableName::AclRoles).find(|(id, row)| **id != key && has_same_name(row));
                if let Some((duplicate_key, _)) = duplicate {
                    refuse!("role {} has the name {:?} already", duplicate_key.id, body.name);
                }
                changed += txn.upsert_changed(TableName::AclRoles, &key, txn.role_row(role));
            }
            txn.applied_if_changed("acl_roles", changed, UNCHANGED)
        })
    }

    pub(in crate::fsm) fn role_row(&self, role: &WithContent<RoleBody<'_>>) -> TableRow {
        TableRow { content: role.content, ..self.new_row(role.body.at, Detail::Role((*role.body.name).into())) }
    }

    pub(super) fn acl_auth_method_upsert(&mut self, request: &AuthMethodUpsert<'_>) -> ApplyResult {
        // Nomad looks up the default method as it was before the entry.
        let is_default = |row: &TableRow| row.auth_method().is_some_and(|method| method.default);
        let default_row = self.state.rows(TableName::AclAuthMethods).find(|(_, row)| is_default(row));
        let default_name = default_row.map(|(key, _)| key.id.clone());
        self.atomically(|txn| {
            let mut changed = 0;
            for method in &request.methods {
                let body = &method.body;
                if let Some(default_name) = &default_name
                    && body.default
                    && **default_name != *body.name
                {
                    refuse!("default ACL auth method already exists: {default_name}");
                }
                changed +=
                    txn.upsert_changed(TableName::AclAuthMethods, &global(&body.name), txn.auth_method_row(method));
            }
            txn.applied_if_changed("acl_auth_methods", changed, UNCHANGED)
        })
    }

    pub(in crate::fsm) fn auth_method_row(&self, method: &WithContent<AuthMethodBody<'_>>) -> TableRow {
        let detail = AuthMethod { kind: (*method.body.kind).into(), default: method.body.default };
        TableRow { content: method.content, ..self.new_row(method.body.at, Detail::AuthMethod(detail)) }
    }

    pub(super) fn acl_binding_rule_upsert(&mut self, request: &BindingRuleUpsert<'_>) -> ApplyResult {
        self.atomically(|txn| {
            let mut changed = 0;
            for rule in &request.rules {
                let method = &rule.body.auth_method;
                if !request.allow_missing_auth_methods && txn.lacks_row(TableName::AclAuthMethods, method) {
                    refuse!("auth method {method:?} does not exist");
                }
                changed +=
                    txn.upsert_changed(TableName::AclBindingRules, &global(&rule.body.id), txn.binding_rule_row(rule));
            }
            txn.applied_if_changed("acl_binding_rules", changed, UNCHANGED)
        })
    }

    pub(in crate::fsm) fn binding_rule_row(&self, rule: &WithContent<BindingRuleBody<'_>>) -> TableRow {
        TableRow { content: rule.content, ..self.new_row(rule.body.at, Detail::Nothing) }
    }

    /// Writes a row unless its content is the same as before. Returns the number of rows written, which is 0 or 1.
    pub(super) fn upsert_changed(&mut self, table: TableName, key: &RowKey, row: TableRow) -> usize {
        if self.state.row(table, key).is_some_and(|before| before.content == row.content) {
            return 0;
        }
        self.upsert_row(table, key, row);
        1
    }

    /// Ends a message that has changed this many rows. If it changed any, the table's index moves. Otherwise it had no
    /// effect, for the reason `why_not`.
    pub(super) fn applied_if_changed(&mut self, index: &'static str, changed: usize, why_not: &str) -> ApplyResult {
        if changed > 0 {
            self.bump_index(index);
        }
        Ok(Outcome::applied_if(changed > 0, why_not))
    }

    /// Deletes rows in one transaction, which is refused if any of them does not exist.
    pub(super) fn delete_existing(&mut self, table: TableName, index: &'static str, keys: &[RowKey]) -> ApplyResult {
        self.atomically(|txn| {
            for key in keys {
                if !txn.delete_row(table, key) && !txn.may_lack_rows {
                    let noun = match table {
                        TableName::AclRoles => "ACL role",
                        TableName::AclAuthMethods => "ACL auth method",
                        TableName::AclBindingRules => "ACL binding rule",
                        _ => "accessor",
                    };
                    refuse!("{noun} not found ({})", key.id);
                }
            }
            txn.applied_to(index)
        })
    }

    pub(super) fn one_time_token_upsert(&mut self, body: &acl::OneTimeToken<'_>) -> ApplyResult {
        if body.expires_at.is_zero() {
            refuse!("a one-time token must have an end");
        }
        let row = self.new_row(body.at, Detail::OneTimeToken(body.expires_at));
        self.put_row(TableName::OneTimeTokens, &token_key(&body.accessor_id), row);
        self.applied_to("one_time_token")
    }

    pub(super) fn one_time_token_expire(&mut self, request: &OneTimeTokenExpire<'_>) -> ApplyResult {
        let has_expired = |row: &TableRow| row.one_time_token().is_some_and(|end| *end <= request.timestamp);
        let deleted = self.delete_rows(TableName::OneTimeTokens, |_, row| has_expired(row));
        self.applied_if_changed("one_time_token", deleted, "no one-time token goes")
    }

    pub(super) fn one_time_token_delete(&mut self, ids: &[WireText<'_>]) -> ApplyResult {
        let keys: Vec<RowKey> = ids.iter().map(|id| token_key(id)).collect();
        let deleted = self.delete_keys(TableName::OneTimeTokens, &keys);
        self.applied_if_changed("one_time_token", deleted, "no one-time token goes")
    }
}
