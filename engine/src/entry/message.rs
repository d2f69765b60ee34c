//! Lists Nomad's message types, and decodes a command by its type. A command is one byte for the type, followed by a
//! body in msgpack (docs/nomad/fsm.md 1, docs/nomad/storage.md 4.1).

use super::body::{acl, alloc, cluster, deployment, eval, job, misc, node, restart, service, volume};
use super::wire::{Wire, WireLayout};
use crate::evidence::msgpack::{Reader, Result};
use crate::types::Version;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageType {
    /// The low seven bits of the command's first byte.
    pub number: u8,
    /// The name of the type's constant in the newest community edition of Nomad.
    pub name: &'static str,
    /// The first Nomad release that has the type.
    pub since: Version,
    /// The constant's name in older releases, which users can still give. It is empty if the name never changed.
    pub was: &'static str,
}

/// Declares [`KNOWN`] and [`Message`] from one table of message types.
macro_rules! messages {
    ($($number:literal $variant:ident($body:ty) $name:literal ($a:literal, $b:literal, $c:literal) $(was $was:literal)?,)*) => {
        /// Every message type that a community release has named and a log can hold, by number.
        ///
        /// 63 was never assigned, 66 to 74 and 78 belong to Nomad Enterprise, and 127 never reaches a log.
        pub const KNOWN: &[MessageType] = &[
            $(MessageType { number: $number, name: $name, since: Version::new($a, $b, $c), was: concat!($($was)?) },)*
        ];

        /// A decoded command.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Message<'a> {
            $($variant($body),)*
            /// A job restart of an early design, whose number is not fixed.
            JobRestart(restart::JobRestart<'a>),
            /// A type that no community release knows.
            Other(u8),
        }

        impl<'a> Message<'a> {
            /// Reads a command's payload: the type byte, with or without the ignore flag, and the body. Bytes after the
            /// body are ignored, as they are by a server. Returns `None` if the payload is empty.
            pub fn read(data: &'a [u8]) -> Option<Result<Self>> {
                let kind = super::split(data)?.kind;
                let mut body = Reader::at(data, 1);
                Some(match kind {
                    $($number => Wire::read(&mut body).map(Message::$variant),)*
                    number => Ok(Message::Other(number)),
                })
            }

            /// Returns the keys that are read from the body of a message type.
            pub(super) fn layout(kind: u8) -> WireLayout {
                match kind {
                    $($number => <$body as Wire<'a>>::LAYOUT,)*
                    _ => WireLayout::Opaque,
                }
            }

            /// Reads a command's payload as a job restart of the early design, whatever its number.
            pub fn read_restart(data: &'a [u8]) -> Option<Result<Self>> {
                super::split(data)?;
                Some(Wire::read(&mut Reader::at(data, 1)).map(Message::JobRestart))
            }
        }
    };
}

// Each row has the number, the variant, its body, the constant's name in Nomad, and the release that added the type.
messages! {
    0 NodeRegister(node::NodeRegister<'a>) "NodeRegisterRequestType" (0, 1, 0),
    1 NodeDeregister(node::NodeDeregister<'a>) "NodeDeregisterRequestType" (0, 1, 0),
    2 NodeUpdateStatus(node::NodeUpdateStatus<'a>) "NodeUpdateStatusRequestType" (0, 1, 0),
    3 NodeUpdateDrain(node::NodeUpdateDrain<'a>) "NodeUpdateDrainRequestType" (0, 1, 0),
    4 JobRegister(job::JobRegister<'a>) "JobRegisterRequestType" (0, 1, 0),
    5 JobDeregister(job::JobDeregister<'a>) "JobDeregisterRequestType" (0, 1, 0),
    6 EvalUpdate(eval::EvalUpdate<'a>) "EvalUpdateRequestType" (0, 1, 0),
    7 EvalDelete(eval::EvalDelete<'a>) "EvalDeleteRequestType" (0, 1, 0),
    8 AllocUpdate(alloc::AllocUpdate<'a>) "AllocUpdateRequestType" (0, 1, 0),
    9 AllocClientUpdate(alloc::AllocUpdate<'a>) "AllocClientUpdateRequestType" (0, 1, 0),
    10 ReconcileJobSummaries(Unread) "ReconcileJobSummariesRequestType" (0, 4, 1),
    11 VaultAccessorRegister(cluster::Accessors<'a>) "VaultAccessorRegisterRequestType" (0, 5, 0),
    12 VaultAccessorDeregister(cluster::Accessors<'a>)
        "VaultAccessorDeregisterRequestType" (0, 5, 0) was "VaultAccessorDegisterRequestType",
    13 ApplyPlanResults(Box<alloc::ApplyPlanResults<'a>>) "ApplyPlanResultsRequestType" (0, 6, 0),
    14 DeploymentStatusUpdate(deployment::DeploymentStatusUpdate<'a>) "DeploymentStatusUpdateRequestType" (0, 6, 0),
    15 DeploymentPromote(deployment::DeploymentPromote<'a>) "DeploymentPromoteRequestType" (0, 6, 0),
    16 DeploymentAllocHealth(deployment::DeploymentAllocHealth<'a>) "DeploymentAllocHealthRequestType" (0, 6, 0),
    17 DeploymentDelete(deployment::DeploymentDelete<'a>) "DeploymentDeleteRequestType" (0, 6, 0),
    18 JobStability(job::JobStability<'a>) "JobStabilityRequestType" (0, 6, 0),
    19 AclPolicyUpsert(acl::PolicyUpsert<'a>) "ACLPolicyUpsertRequestType" (0, 7, 0),
    20 AclPolicyDelete(misc::NamesBody<'a>) "ACLPolicyDeleteRequestType" (0, 7, 0),
    21 AclTokenUpsert(acl::TokenUpsert<'a>) "ACLTokenUpsertRequestType" (0, 7, 0),
    22 AclTokenDelete(acl::TokenDelete<'a>) "ACLTokenDeleteRequestType" (0, 7, 0),
    23 AclTokenBootstrap(acl::TokenBootstrap<'a>) "ACLTokenBootstrapRequestType" (0, 7, 0),
    24 Autopilot(misc::SetConfig<'a>) "AutopilotRequestType" (0, 8, 0),
    25 UpsertNodeEvents(node::UpsertNodeEvents<'a>) "UpsertNodeEventsType" (0, 8, 0),
    26 JobBatchDeregister(job::JobBatchDeregister<'a>) "JobBatchDeregisterRequestType" (0, 8, 0),
    27 AllocUpdateDesiredTransition(alloc::DesiredTransitions<'a>) "AllocUpdateDesiredTransitionRequestType" (0, 8, 0),
    28 NodeUpdateEligibility(node::NodeUpdateEligibility<'a>) "NodeUpdateEligibilityRequestType" (0, 8, 0),
    29 BatchNodeUpdateDrain(node::BatchNodeUpdateDrain<'a>) "BatchNodeUpdateDrainRequestType" (0, 8, 0),
    30 SchedulerConfig(misc::SetConfig<'a>) "SchedulerConfigRequestType" (0, 9, 0),
    31 NodeBatchDeregister(node::NodeBatchDeregister<'a>) "NodeBatchDeregisterRequestType" (0, 9, 4),
    32 ClusterMetadata(cluster::ClusterMetadata<'a>) "ClusterMetadataRequestType" (0, 10, 4),
    33 SiAccessorRegister(cluster::Accessors<'a>) "ServiceIdentityAccessorRegisterRequestType" (0, 10, 4),
    34 SiAccessorDeregister(cluster::Accessors<'a>) "ServiceIdentityAccessorDeregisterRequestType" (0, 10, 4),
    35 CsiVolumeRegister(volume::CsiVolumeRegister<'a>) "CSIVolumeRegisterRequestType" (0, 11, 0),
    36 CsiVolumeDeregister(volume::CsiVolumeDeregister<'a>) "CSIVolumeDeregisterRequestType" (0, 11, 0),
    37 CsiVolumeClaim(volume::CsiVolumeClaim<'a>) "CSIVolumeClaimRequestType" (0, 11, 0),
    38 ScalingEventRegister(job::ScalingEventRegister<'a>) "ScalingEventRegisterRequestType" (0, 11, 0),
    39 CsiVolumeClaimBatch(volume::CsiVolumeClaimBatch<'a>) "CSIVolumeClaimBatchRequestType" (0, 11, 2),
    40 CsiPluginDelete(misc::IdBody<'a>) "CSIPluginDeleteRequestType" (0, 11, 2),
    41 EventSinkUpsert(Unread) "EventSinkUpsertRequestType" (1, 0, 0),
    42 EventSinkDelete(Unread) "EventSinkDeleteRequestType" (1, 0, 0),
    43 EventSinkProgress(Unread) "BatchEventSinkUpdateProgressType" (1, 0, 0),
    44 OneTimeTokenUpsert(acl::OneTimeToken<'a>) "OneTimeTokenUpsertRequestType" (1, 1, 0),
    45 OneTimeTokenDelete(acl::TokenDelete<'a>) "OneTimeTokenDeleteRequestType" (1, 1, 0),
    46 OneTimeTokenExpire(acl::OneTimeTokenExpire<'a>) "OneTimeTokenExpireRequestType" (1, 1, 0),
    47 ServiceUpsert(service::ServiceUpsert<'a>) "ServiceRegistrationUpsertRequestType" (1, 3, 0),
    48 ServiceDeleteById(service::ServiceDeleteById<'a>) "ServiceRegistrationDeleteByIDRequestType" (1, 3, 0),
    49 ServiceDeleteByNode(service::ServiceDeleteByNode<'a>) "ServiceRegistrationDeleteByNodeIDRequestType" (1, 3, 0),
    50 VarApplyState(cluster::VarApplyState<'a>) "VarApplyStateRequestType" (1, 4, 0),
    51 RootKeyMetaUpsert(cluster::RootKeyMetaUpsert<'a>) "RootKeyMetaUpsertRequestType" (1, 4, 0),
    52 RootKeyDelete(cluster::RootKeyDelete<'a>)
        "WrappedRootKeysDeleteRequestType" (1, 4, 0) was "RootKeyMetaDeleteRequestType",
    53 AclRoleUpsert(acl::RoleUpsert<'a>) "ACLRolesUpsertRequestType" (1, 4, 0),
    54 AclRoleDelete(acl::RoleDelete<'a>) "ACLRolesDeleteByIDRequestType" (1, 4, 0),
    55 AclAuthMethodUpsert(acl::AuthMethodUpsert<'a>) "ACLAuthMethodsUpsertRequestType" (1, 5, 0),
    56 AclAuthMethodDelete(misc::NamesBody<'a>) "ACLAuthMethodsDeleteRequestType" (1, 5, 0),
    57 AclBindingRuleUpsert(acl::BindingRuleUpsert<'a>) "ACLBindingRulesUpsertRequestType" (1, 5, 0),
    58 AclBindingRuleDelete(acl::BindingRuleDelete<'a>) "ACLBindingRulesDeleteRequestType" (1, 5, 0),
    59 NodePoolUpsert(misc::NodePoolUpsert<'a>) "NodePoolUpsertRequestType" (1, 6, 0),
    60 NodePoolDelete(misc::NamesBody<'a>) "NodePoolDeleteRequestType" (1, 6, 0),
    61 JobVersionTag(job::JobApplyTag<'a>) "JobVersionTagRequestType" (1, 9, 0),
    62 WrappedRootKeyUpsert(cluster::WrappedRootKeyUpsert<'a>) "WrappedRootKeysUpsertRequestType" (1, 9, 0),
    64 NamespaceUpsert(misc::NamespaceUpsert<'a>) "NamespaceUpsertRequestType" (1, 0, 0),
    65 NamespaceDelete(misc::NamespaceDelete<'a>) "NamespaceDeleteRequestType" (1, 0, 0),
    75 HostVolumeRegister(volume::HostVolumeRegister<'a>) "HostVolumeRegisterRequestType" (1, 10, 0),
    76 HostVolumeDelete(volume::HostVolumeDelete<'a>) "HostVolumeDeleteRequestType" (1, 10, 0),
    77 VolumeClaimDelete(volume::VolumeClaimDelete<'a>) "TaskGroupHostVolumeClaimDeleteRequestType" (1, 10, 0),
}

/// A body that servers do not read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Unread;

impl<'a> Wire<'a> for Unread {
    fn read(_: &mut Reader<'a>) -> Result<Self> {
        Ok(Unread)
    }
}

impl<'a, T: Wire<'a>> Wire<'a> for Box<T> {
    const LAYOUT: WireLayout = T::LAYOUT;

    fn read(r: &mut Reader<'a>) -> Result<Self> {
        T::read(r).map(Box::new)
    }
}
