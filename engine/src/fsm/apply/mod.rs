//! This module applies decoded messages to the state.
//!
//! `Txn::message` dispatches each message to the function for its type, and returns the outcome. The functions are
//! grouped into one file for each family, such as jobs, nodes or deployments. Most of those files share the imports of
//! this one.
//!
//! Each function changes the state through the helpers of [`Txn`]. It ends with `refuse!` where Nomad returns an error,
//! and `atomically` marks Nomad's transactions, which such an error undoes.

mod acl;
mod alloc;
mod cluster;
mod csi_plugin;
mod csi_volume;
mod deployment;
mod eval;
mod eval_filter;
mod host_volume;
mod job;
mod node;
mod reconcile;
mod registry;
mod scaling;
mod service;
mod upsert_job;
mod variable;

// Most files of this folder import all of these with `use super::*`.
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use super::doubt::ReplayDoubt;
use super::id::{Id, Word};
use super::outcome::{Outcome, Refusal, TxnResult};
use super::row::*;
use super::rules::Rules;
use super::state::fold;
use super::status::StatusUpdate;
use super::table::*;
use super::{Txn, by_name};
use crate::entry::message::Message;
use crate::entry::wire::{Pairs, WireOffset, WireText};
use crate::evidence::time::GoTime;
use crate::types::{Index, JobKey};
pub(super) use csi_volume::volume_of;
pub(super) use host_volume::host_volume_of;

/// The outcome of a whole message, or the reason why Nomad refuses it.
type ApplyResult = TxnResult<Outcome>;

impl Txn<'_> {
    /// Applies a message. If it fails after an earlier transaction of it has written rows, those rows stay, and the
    /// entry is partially applied.
    pub(super) fn message(&mut self, message: &Message<'_>) -> Outcome {
        let start = self.state.mark();
        let result = match message {
            Message::NodeRegister(body) => self.node_register(body),
            Message::NodeDeregister(body) => self.node_deregister(&[&body.node_id]),
            Message::NodeBatchDeregister(body) => self.node_deregister(&body.node_ids.iter().collect::<Vec<_>>()),
            Message::NodeUpdateStatus(body) => self.node_update_status(body),
            Message::NodeUpdateDrain(body) => self.drain_node(body, "canceled").map(|()| Outcome::Applied),
            Message::BatchNodeUpdateDrain(body) => self.batch_node_update_drain(body),
            Message::NodeUpdateEligibility(body) => self.node_update_eligibility(body),
            Message::UpsertNodeEvents(body) => self.upsert_node_events(body),
            Message::JobRegister(body) => self.job_register(body),
            Message::JobDeregister(body) => self.job_deregister(body),
            Message::JobBatchDeregister(body) => self.job_batch_deregister(body),
            Message::JobStability(body) => self.job_stability(body),
            Message::JobVersionTag(body) => self.job_version_tag(body),
            Message::EvalUpdate(body) => self.eval_update(body),
            Message::EvalDelete(body) => self.eval_delete(body),
            Message::AllocUpdate(body) => self.alloc_update(body),
            Message::AllocClientUpdate(body) => self.alloc_client_update(body),
            Message::AllocUpdateDesiredTransition(body) => self.desired_transitions(body),
            Message::ApplyPlanResults(body) => self.all_or_nothing(|txn| txn.plan(body)),
            Message::DeploymentStatusUpdate(body) => self.deployment_status_update(body),
            Message::DeploymentPromote(body) => self.all_or_nothing(|txn| txn.promote(body)),
            Message::DeploymentAllocHealth(body) => self.deployment_alloc_health(body),
            Message::DeploymentDelete(body) => self.deployment_delete(body),
            Message::ReconcileJobSummaries(_) => self.reconcile_job_summaries(),
            Message::NamespaceUpsert(body) => self.namespace_upsert(&body.namespaces),
            Message::NamespaceDelete(body) => self.namespace_delete(body),
            Message::NodePoolUpsert(body) => self.named_upsert(TableName::NodePools, "node_pools", &body.pools),
            Message::NodePoolDelete(body) => self.node_pool_delete(body),
            Message::SchedulerConfig(body) => {
                self.set_config(TableName::SchedulerConfig, body, Detail::Scheduler(body.config.pause_eval_broker))
            }
            Message::VaultAccessorRegister(body) => self.accessors(TableName::VaultAccessors, body, true),
            Message::VaultAccessorDeregister(body) => self.accessors(TableName::VaultAccessors, body, false),
            Message::SiAccessorRegister(body) => self.accessors(TableName::SiTokenAccessors, body, true),
            Message::SiAccessorDeregister(body) => self.accessors(TableName::SiTokenAccessors, body, false),
            Message::AclPolicyUpsert(body) => self.acl_policy_upsert(body),
            Message::AclPolicyDelete(body) => self.acl_delete(TableName::AclPolicies, "acl_policy", &keys(&body.names)),
            Message::AclTokenUpsert(body) => self.acl_token_upsert(body),
            Message::AclTokenDelete(body) => self.acl_token_delete(&body.accessor_ids),
            Message::AclTokenBootstrap(body) => self.acl_bootstrap(body),
            Message::AclRoleUpsert(body) => self.acl_role_upsert(body),
            Message::AclRoleDelete(body) => self.delete_existing(TableName::AclRoles, "acl_roles", &keys(&body.ids)),
            Message::AclAuthMethodUpsert(body) => self.acl_auth_method_upsert(body),
            Message::AclAuthMethodDelete(body) => {
                self.delete_existing(TableName::AclAuthMethods, "acl_auth_methods", &keys(&body.names))
            }
            Message::AclBindingRuleUpsert(body) => self.acl_binding_rule_upsert(body),
            Message::AclBindingRuleDelete(body) => {
                self.delete_existing(TableName::AclBindingRules, "acl_binding_rules", &keys(&body.ids))
            }
            Message::OneTimeTokenUpsert(body) => self.one_time_token_upsert(body),
            Message::OneTimeTokenDelete(body) => self.one_time_token_delete(&body.accessor_ids),
            Message::OneTimeTokenExpire(body) => self.one_time_token_expire(body),
            Message::Autopilot(body) => self.set_config(TableName::AutopilotConfig, body, Detail::Nothing),
            Message::ClusterMetadata(body) => self.cluster_metadata(body),
            Message::RootKeyMetaUpsert(body) => self.root_key_upsert(body.key.as_ref(), body.rekey),
            Message::WrappedRootKeyUpsert(body) => self.root_key_upsert(body.key.as_ref(), body.rekey),
            Message::RootKeyDelete(body) => self.root_key_delete(body),
            Message::VarApplyState(body) => self.var_apply_state(body),
            Message::ScalingEventRegister(body) => self.scaling_event(body),
            Message::ServiceUpsert(body) => self.service_upsert(body),
            Message::ServiceDeleteById(body) => self.service_delete(body),
            Message::ServiceDeleteByNode(body) => self.services_of_node_delete(body),
            Message::CsiVolumeRegister(body) => self.csi_volume_register(body),
            Message::CsiVolumeDeregister(body) => self.csi_volume_deregister(body),
            Message::CsiVolumeClaim(body) => self.all_or_nothing(|txn| txn.claim_volume(body)),
            Message::CsiVolumeClaimBatch(body) => self.csi_volume_claim_batch(body),
            Message::CsiPluginDelete(body) => self.csi_plugin_delete(body),
            Message::HostVolumeRegister(body) => self.host_volume_register(body),
            Message::HostVolumeDelete(body) => self.host_volume_delete(body),
            Message::VolumeClaimDelete(body) => self.volume_claim_delete(body),
            Message::EventSinkUpsert(_) | Message::EventSinkDelete(_) | Message::EventSinkProgress(_) => {
                Ok(Outcome::NoEffect("servers ignore this type".into()))
            }
            Message::JobRestart(body) => self.job_restart(body),
            // A replay never gets here, because the rules know no type that this program does not know.
            Message::Other(number) => Err(Refusal(format!("type {number} is not known"))),
        };
        if let Some(why) = self.crash.take() {
            self.state.undo_to(start);
            return Outcome::Crashed(why);
        }
        let wrote = self.state.mark() != start;
        match result {
            Ok(outcome) => outcome,
            Err(refusal) if wrote => Outcome::PartiallyApplied(refusal),
            Err(refusal) => Outcome::Refused(refusal),
        }
    }

    /// Ends a message that has written to a table, and moves the table's index.
    fn applied_to(&mut self, table: &'static str) -> ApplyResult {
        self.bump_index(table);
        Ok(Outcome::Applied)
    }

    /// Runs the whole message in one transaction.
    fn all_or_nothing(&mut self, work: impl FnOnce(&mut Self) -> TxnResult) -> ApplyResult {
        self.atomically(work).map(|()| Outcome::Applied)
    }
}

/// Returns the keys of rows in a table without namespaces.
fn keys(ids: &[WireText<'_>]) -> Vec<RowKey> {
    ids.iter().map(|id| global(id)).collect()
}

fn or_default(namespace: &str) -> &str {
    if namespace.is_empty() { "default" } else { namespace }
}
