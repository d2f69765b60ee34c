//! The bodies of ACL requests: policies, tokens, roles, auth methods, binding rules and one-time tokens
//! (docs/nomad/state-rows.md 6.3, 6.4).

use super::misc::NamedBody;
use crate::entry::content::WithContent;
use crate::entry::wire::{WireText, wire_struct};
use crate::evidence::time::GoTime;

wire_struct! {
    PolicyUpsert {
        policies: Vec<NamedBody<'a>> = "Policies",
    }
    /// The part of an ACL policy that attaches it to a job.
    #[doc(hidden)]
    PolicyWorkload {
        job: PolicyJob<'a> = "JobACL",
    }
    #[doc(hidden)]
    PolicyJob {
        namespace: WireText<'a> = "Namespace",
        id: WireText<'a> = "JobID",
    }
    TokenBody {
        accessor_id: WireText<'a> = "AccessorID",
    }
    TokenUpsert {
        tokens: Vec<TokenBody<'a>> = "Tokens",
    }
    NamedToken {
        accessor: WireText<'a> = "AccessorID",
        name: WireText<'a> = "Name",
        secret: WireText<'a> = "SecretID",
    }
    /// The tokens of an upsert or a bootstrap with their names and secrets, which the state machine does not read.
    TokenNames {
        token: Option<NamedToken<'a>> = "Token",
        tokens: Vec<NamedToken<'a>> = "Tokens",
    }
    /// A request to delete ACL tokens or one-time tokens.
    TokenDelete {
        accessor_ids: Vec<WireText<'a>> = "AccessorIDs",
    }
    TokenBootstrap {
        token: Option<TokenBody<'a>> = "Token",
        reset_index: u64 = "ResetIndex",
    }
    RoleBody {
        id: WireText<'a> = "ID",
        name: WireText<'a> = "Name",
        policies: Vec<NamedBody<'a>> = "Policies",
    }
    RoleUpsert {
        roles: Vec<WithContent<RoleBody<'a>>> = "ACLRoles",
        /// True if Nomad accepts a role even if it links to a policy that does not exist.
        allow_missing_policies: bool = "AllowMissingPolicies",
    }
    RoleDelete {
        ids: Vec<WireText<'a>> = "ACLRoleIDs",
    }
    AuthMethodBody {
        name: WireText<'a> = "Name",
        kind: WireText<'a> = "Type",
        default: bool = "Default",
    }
    AuthMethodUpsert {
        methods: Vec<WithContent<AuthMethodBody<'a>>> = "AuthMethods",
    }
    BindingRuleBody {
        id: WireText<'a> = "ID",
        auth_method: WireText<'a> = "AuthMethod",
    }
    BindingRuleUpsert {
        rules: Vec<WithContent<BindingRuleBody<'a>>> = "ACLBindingRules",
        /// True if Nomad accepts a rule even if its auth method does not exist.
        allow_missing_auth_methods: bool = "AllowMissingAuthMethods",
    }
    BindingRuleDelete {
        ids: Vec<WireText<'a>> = "ACLBindingRuleIDs",
    }
    OneTimeToken {
        accessor_id: WireText<'a> = "AccessorID",
        expires_at: GoTime = "ExpiresAt",
    }
    OneTimeTokenExpire {
        timestamp: GoTime = "Timestamp",
    }
}
