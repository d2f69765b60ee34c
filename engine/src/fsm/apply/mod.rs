//! This module applies decoded messages to the state.
//!
//! `Txn::message` dispatches each message to the function for its type, and returns the outcome. The functions are
//! grouped into one file for each family, such as jobs, nodes or deployments. Most of those files share the imports of
//! this one.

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

// What most files of this folder use, which import all that is here.
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use super::doubt::ReplayDoubt;
use super::id::{Id, Word};
use super::outcome::{Done, Outcome, Refusal};
use super::row::*;
use super::rules::Rules;
use super::state::fold;
use super::status::Due;
use super::table::*;
use super::{Txn, by_name};
use crate::entry::message::Message;
use crate::entry::wire::{Pairs, WireOffset, WireText};
use crate::evidence::time::GoTime;
use crate::types::{Index, JobKey};
pub(super) use csi_volume::volume_of;
pub(super) use host_volume::host_volume_of;

type Applied = Done<Outcome>;

impl Txn<'_> {
    /// After an error, what earlier transactions of the entry wrote stays: the entry is partially applied.
    pub(super) fn message(&mut self, message: &Message<'_>) -> Outcome {
        let start = self.state.mark();
        let result = match message {
            Message::NodeRegister(m) => self.node_register(m),
            Message::NodeDeregister(m) => self.node_deregister(&[&m.node_id]),
            Message::NodeBatchDeregister(m) => self.node_deregister(&m.node_ids.iter().collect::<Vec<_>>()),
            Message::NodeUpdateStatus(m) => self.node_update_status(m),
            Message::NodeUpdateDrain(m) => self.drain_node(m, "canceled").map(|()| Outcome::Applied),
            Message::BatchNodeUpdateDrain(m) => self.batch_node_update_drain(m),
            Message::NodeUpdateEligibility(m) => self.node_update_eligibility(m),
            Message::UpsertNodeEvents(m) => self.upsert_node_events(m),
            Message::JobRegister(m) => self.job_register(m),
            Message::JobDeregister(m) => self.job_deregister(m),
            Message::JobBatchDeregister(m) => self.job_batch_deregister(m),
            Message::JobStability(m) => self.job_stability(m),
            Message::JobVersionTag(m) => self.job_version_tag(m),
            Message::EvalUpdate(m) => self.eval_update(m),
            Message::EvalDelete(m) => self.eval_delete(m),
            Message::AllocUpdate(m) => self.alloc_update(m),
            Message::AllocClientUpdate(m) => self.alloc_client_update(m),
            Message::AllocUpdateDesiredTransition(m) => self.desired_transitions(m),
            Message::ApplyPlanResults(m) => self.all_or_nothing(|t| t.plan(m)),
            Message::DeploymentStatusUpdate(m) => self.deployment_status_update(m),
            Message::DeploymentPromote(m) => self.all_or_nothing(|t| t.promote(m)),
            Message::DeploymentAllocHealth(m) => self.deployment_alloc_health(m),
            Message::DeploymentDelete(m) => self.deployment_delete(m),
            Message::ReconcileJobSummaries(_) => self.reconcile_job_summaries(),
            Message::NamespaceUpsert(m) => self.namespace_upsert(&m.namespaces),
            Message::NamespaceDelete(m) => self.namespace_delete(m),
            Message::NodePoolUpsert(m) => self.named_upsert(TableName::NodePools, "node_pools", &m.pools),
            Message::NodePoolDelete(m) => self.node_pool_delete(m),
            Message::SchedulerConfig(m) => {
                self.set_config(TableName::SchedulerConfig, m, Detail::Scheduler(m.config.pause_eval_broker))
            }
            Message::VaultAccessorRegister(m) => self.accessors(TableName::VaultAccessors, m, true),
            Message::VaultAccessorDeregister(m) => self.accessors(TableName::VaultAccessors, m, false),
            Message::SiAccessorRegister(m) => self.accessors(TableName::SiTokenAccessors, m, true),
            Message::SiAccessorDeregister(m) => self.accessors(TableName::SiTokenAccessors, m, false),
            Message::AclPolicyUpsert(m) => self.acl_policy_upsert(m),
            Message::AclPolicyDelete(m) => self.acl_delete(TableName::AclPolicies, "acl_policy", &keys(&m.names)),
            Message::AclTokenUpsert(m) => self.acl_token_upsert(m),
            Message::AclTokenDelete(m) => self.acl_token_delete(&m.accessor_ids),
            Message::AclTokenBootstrap(m) => self.acl_bootstrap(m),
            Message::AclRoleUpsert(m) => self.acl_role_upsert(m),
            Message::AclRoleDelete(m) => self.delete_known(TableName::AclRoles, "acl_roles", &keys(&m.ids)),
            Message::AclAuthMethodUpsert(m) => self.acl_auth_method_upsert(m),
            Message::AclAuthMethodDelete(m) => {
                self.delete_known(TableName::AclAuthMethods, "acl_auth_methods", &keys(&m.names))
            }
            Message::AclBindingRuleUpsert(m) => self.acl_binding_rule_upsert(m),
            Message::AclBindingRuleDelete(m) => {
                self.delete_known(TableName::AclBindingRules, "acl_binding_rules", &keys(&m.ids))
            }
            Message::OneTimeTokenUpsert(m) => self.one_time_token_upsert(m),
            Message::OneTimeTokenDelete(m) => self.one_time_token_delete(&m.accessor_ids),
            Message::OneTimeTokenExpire(m) => self.one_time_token_expire(m),
            Message::Autopilot(m) => self.set_config(TableName::AutopilotConfig, m, Detail::Nothing),
            Message::ClusterMetadata(m) => self.cluster_metadata(m),
            Message::RootKeyMetaUpsert(m) => self.root_key_upsert(m.key.as_ref(), m.rekey),
            Message::WrappedRootKeyUpsert(m) => self.root_key_upsert(m.key.as_ref(), m.rekey),
            Message::RootKeyDelete(m) => self.root_key_delete(m),
            Message::VarApplyState(m) => self.var_apply_state(m),
            Message::ScalingEventRegister(m) => self.scaling_event(m),
            Message::ServiceUpsert(m) => self.service_upsert(m),
            Message::ServiceDeleteById(m) => self.service_delete(m),
            Message::ServiceDeleteByNode(m) => self.services_of_node_delete(m),
            Message::CsiVolumeRegister(m) => self.csi_volume_register(m),
            Message::CsiVolumeDeregister(m) => self.csi_volume_deregister(m),
            Message::CsiVolumeClaim(m) => self.all_or_nothing(|t| t.claim_volume(m)),
            Message::CsiVolumeClaimBatch(m) => self.csi_volume_claim_batch(m),
            Message::CsiPluginDelete(m) => self.csi_plugin_delete(m),
            Message::HostVolumeRegister(m) => self.host_volume_register(m),
            Message::HostVolumeDelete(m) => self.host_volume_delete(m),
            Message::VolumeClaimDelete(m) => self.volume_claim_delete(m),
            Message::EventSinkUpsert(_) | Message::EventSinkDelete(_) | Message::EventSinkProgress(_) => {
                Ok(Outcome::NoEffect("servers ignore this type".into()))
            }
            Message::JobRestart(m) => self.job_restart(m),
            // Never reached in a replay: no rules know a type that this program does not know.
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

    /// Ends a message that wrote to a table, whose last index it moves.
    fn applied(&mut self, table: &'static str) -> Applied {
        self.bump(table);
        Ok(Outcome::Applied)
    }

    /// Runs the whole message in one transaction.
    fn all_or_nothing(&mut self, work: impl FnOnce(&mut Self) -> Done) -> Applied {
        self.atomically(work).map(|()| Outcome::Applied)
    }
}

fn keys(ids: &[WireText<'_>]) -> Vec<RowKey> {
    ids.iter().map(|id| global(id)).collect()
}

fn or_default(namespace: &str) -> &str {
    if namespace.is_empty() { "default" } else { namespace }
}
