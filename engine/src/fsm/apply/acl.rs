//! ACL policies, tokens, roles, auth methods, binding rules, one-time tokens (docs/nomad/state-rows.md 6.3, 6.4, 8).

use super::*;
use crate::entry::body::acl::{
    self, AuthMethodBody, AuthMethodUpsert, BindingRuleBody, BindingRuleUpsert, OneTimeTokenExpire, PolicyUpsert,
    PolicyWorkload, RoleBody, RoleUpsert, TokenBootstrap, TokenUpsert,
};
use crate::entry::content::WithContent;

const BOOTSTRAP: &str = "acl_token_bootstrap";

pub(super) const UNCHANGED: &str = "everything it carries stands so already";

impl Txn<'_> {
    pub(super) fn acl_policy_upsert(&mut self, request: &PolicyUpsert<'_>) -> Applied {
        for body in &request.policies {
            let PolicyWorkload { job, .. } = self.read_at(body.at);
            let names_only_namespace = !job.namespace.is_empty() && job.id.is_empty();
            if names_only_namespace && self.switch(|r| r.policies_of_jobs() && !r.policies_of_namespaces()) {
                refuse!("upserting policy failed: policy {:?} names a namespace, but no job", body.name);
            }
        }
        for body in &request.policies {
            self.upsert_row(TableName::AclPolicies, &global(&body.name), self.made(body.at, Detail::Nothing));
        }
        self.applied("acl_policy")
    }

    /// ACLPolicyDelete (20) and ACLTokenDelete (22). The table's index moves even if nothing was deleted.
    pub(super) fn acl_delete(&mut self, table: TableName, index: &'static str, keys: &[RowKey]) -> Applied {
        let deleted = keys.iter().filter(|key| self.delete_row(table, key)).count();
        self.bump(index);
        Ok(Outcome::applied_if(deleted > 0, "none of what it names exists"))
    }

    pub(super) fn acl_token_delete(&mut self, accessors: &[WireText<'_>]) -> Applied {
        let keys: Vec<RowKey> = accessors.iter().map(|accessor| token_key(accessor)).collect();
        self.acl_delete(TableName::AclTokens, "acl_token", &keys)
    }

    pub(super) fn acl_token_upsert(&mut self, request: &TokenUpsert<'_>) -> Applied {
        for body in &request.tokens {
            self.upsert_row(TableName::AclTokens, &token_key(&body.accessor_id), self.made(body.at, Detail::Nothing));
        }
        self.applied("acl_token")
    }

    pub(super) fn acl_bootstrap(&mut self, request: &TokenBootstrap<'_>) -> Applied {
        let Some(body) = &request.token else { refuse!("the request has no token") };
        let reset = request.reset_index;
        match self.state.table_indexes().get(BOOTSTRAP) {
            Some(done) if reset == 0 => refuse!("ACL bootstrap already done (reset index: {done})"),
            Some(done) if reset != done.0 => {
                refuse!("ACL bootstrap was done at index {done}, not at {reset}, which the request would reset")
            }
            _ => {}
        }
        self.put_row(TableName::AclTokens, &token_key(&body.accessor_id), self.made(body.at, Detail::Nothing));
        self.bump("acl_token");
        self.applied(BOOTSTRAP)
    }

    pub(super) fn acl_role_upsert(&mut self, request: &RoleUpsert<'_>) -> Applied {
        self.atomically(|t| {
            let mut changed = 0;
            for role in &request.roles {
                let body = &role.body;
                let key = global(&body.id);
                let missing = body.policies.iter().find(|policy| t.lacks(TableName::AclPolicies, &policy.name));
                if let Some(policy) = missing.filter(|_| !request.allow_missing_policies) {
                    refuse!("role {:?} links policy {:?}, which is missing", body.name, policy.name);
                }
                let is_namesake = |row: &TableRow| row.role().is_some_and(|name| **name == *body.name);
                let namesake = t.state.rows(TableName::AclRoles).find(|(id, row)| **id != key && is_namesake(row));
                if let Some((other, _)) = namesake {
                    refuse!("role {} has the name {:?} already", other.id, body.name);
                }
                changed += t.upsert_changed(TableName::AclRoles, &key, t.role_row(role));
            }
            t.applied_if("acl_roles", changed, UNCHANGED)
        })
    }

    pub(in crate::fsm) fn role_row(&self, role: &WithContent<RoleBody<'_>>) -> TableRow {
        TableRow { content: role.content, ..self.made(role.body.at, Detail::Role((*role.body.name).into())) }
    }

    pub(super) fn acl_auth_method_upsert(&mut self, request: &AuthMethodUpsert<'_>) -> Applied {
        // Nomad looks up the default method as it was before the entry.
        let is_default = |row: &TableRow| row.auth_method().is_some_and(|method| method.default);
        let default = self.state.rows(TableName::AclAuthMethods).find(|(_, row)| is_default(row));
        let default = default.map(|(key, _)| key.id.clone());
        self.atomically(|t| {
            let mut changed = 0;
            for method in &request.methods {
                let body = &method.body;
                if let Some(other) = &default
                    && body.default
                    && **other != *body.name
                {
                    refuse!("default ACL auth method already exists: {other}");
                }
                changed += t.upsert_changed(TableName::AclAuthMethods, &global(&body.name), t.auth_method_row(method));
            }
            t.applied_if("acl_auth_methods", changed, UNCHANGED)
        })
    }

    pub(in crate::fsm) fn auth_method_row(&self, method: &WithContent<AuthMethodBody<'_>>) -> TableRow {
        let detail = AuthMethod { kind: (*method.body.kind).into(), default: method.body.default };
        TableRow { content: method.content, ..self.made(method.body.at, Detail::AuthMethod(detail)) }
    }

    pub(super) fn acl_binding_rule_upsert(&mut self, request: &BindingRuleUpsert<'_>) -> Applied {
        self.atomically(|t| {
            let mut changed = 0;
            for rule in &request.rules {
                let method = &rule.body.auth_method;
                if !request.allow_missing_auth_methods && t.lacks(TableName::AclAuthMethods, method) {
                    refuse!("auth method {method:?} does not exist");
                }
                changed +=
                    t.upsert_changed(TableName::AclBindingRules, &global(&rule.body.id), t.binding_rule_row(rule));
            }
            t.applied_if("acl_binding_rules", changed, UNCHANGED)
        })
    }

    pub(in crate::fsm) fn binding_rule_row(&self, rule: &WithContent<BindingRuleBody<'_>>) -> TableRow {
        TableRow { content: rule.content, ..self.made(rule.body.at, Detail::Nothing) }
    }

    /// Writes a row unless its content is the same as before. Returns how many it wrote: 0 or 1.
    pub(super) fn upsert_changed(&mut self, table: TableName, key: &RowKey, row: TableRow) -> usize {
        if self.state.row(table, key).is_some_and(|before| before.content == row.content) {
            return 0;
        }
        self.upsert_row(table, key, row);
        1
    }

    /// Moves the table's last index if anything changed.
    pub(super) fn applied_if(&mut self, index: &'static str, changed: usize, why_not: &str) -> Applied {
        if changed > 0 {
            self.bump(index);
        }
        Ok(Outcome::applied_if(changed > 0, why_not))
    }

    /// Deletes rows that must all exist.
    pub(super) fn delete_known(&mut self, table: TableName, index: &'static str, keys: &[RowKey]) -> Applied {
        self.atomically(|t| {
            for key in keys {
                if !t.delete_row(table, key) && !t.blind {
                    let noun = match table {
                        TableName::AclRoles => "ACL role",
                        TableName::AclAuthMethods => "ACL auth method",
                        TableName::AclBindingRules => "ACL binding rule",
                        _ => "accessor",
                    };
                    refuse!("{noun} not found ({})", key.id);
                }
            }
            t.applied(index)
        })
    }

    pub(super) fn one_time_token_upsert(&mut self, body: &acl::OneTimeToken<'_>) -> Applied {
        if body.expires_at.is_zero() {
            refuse!("a one-time token must have an end");
        }
        let row = self.made(body.at, Detail::OneTimeToken(body.expires_at));
        self.put_row(TableName::OneTimeTokens, &token_key(&body.accessor_id), row);
        self.applied("one_time_token")
    }

    pub(super) fn one_time_token_expire(&mut self, request: &OneTimeTokenExpire<'_>) -> Applied {
        let has_expired = |row: &TableRow| row.one_time_token().is_some_and(|end| *end <= request.timestamp);
        let deleted = self.delete_rows(TableName::OneTimeTokens, |_, row| has_expired(row));
        self.applied_if("one_time_token", deleted, "no one-time token goes")
    }

    pub(super) fn one_time_token_delete(&mut self, ids: &[WireText<'_>]) -> Applied {
        let deleted = ids.iter().filter(|id| self.delete_row(TableName::OneTimeTokens, &token_key(id))).count();
        self.applied_if("one_time_token", deleted, "no one-time token goes")
    }
}
