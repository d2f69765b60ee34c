//! Every table of the state, declared once.

use std::str::FromStr;

use super::suggest;

/// When `state` prints a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Printed {
    /// Even if it is empty, as `nomad operator raft state` does.
    Always,
    /// If it has rows. Nomad's tool does not print these, or only up to 1.9.
    IfAny,
    /// Only with `--tables`.
    OnRequest,
}

macro_rules! tables {
    ($($variant:ident $name:literal $printed:ident $columns:literal,)*) => {
        /// A table of the state. They are ordered as `state` prints them (docs/nomad/state-rows.md 1.1).
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
        pub enum TableName {
            $($variant,)*
        }

        impl TableName {
            pub const ALL: &[TableName] = &[$(TableName::$variant,)*];

            /// The table's key in the JSON document.
            pub fn name(self) -> &'static str {
                match self {
                    $(TableName::$variant => $name,)*
                }
            }

            pub fn printed(self) -> Printed {
                match self {
                    $(TableName::$variant => Printed::$printed,)*
                }
            }

            /// The fields that people see in a table, separated by spaces; numbers begin with `#`.
            pub fn columns(self) -> &'static str {
                match self {
                    $(TableName::$variant => $columns,)*
                }
            }
        }
    };
}

tables! {
    AclPolicies "ACLPolicies" Always "Name Type Description #CreateIndex #ModifyIndex",
    AclTokens "ACLTokens" Always "AccessorID Name Type Global ExpirationTime #CreateIndex #ModifyIndex",
    Allocs "Allocs" Always
        "ID Namespace JobID TaskGroup NodeID DesiredStatus ClientStatus #CreateIndex #ModifyIndex",
    CsiPlugins "CSIPlugins" Always
        "ID Provider #ControllersHealthy #ControllersExpected #NodesHealthy #NodesExpected #CreateIndex #ModifyIndex",
    CsiVolumes "CSIVolumes" Always "Namespace ID PluginID AccessMode Schedulable #CreateIndex #ModifyIndex",
    Deployments "Deployments" Always
        "ID Namespace JobID #JobVersion Status StatusDescription #CreateIndex #ModifyIndex",
    Evals "Evals" Always "ID Namespace JobID Type TriggeredBy Status #CreateIndex #ModifyIndex",
    Indexes "Indexes" Always "Key #Value",
    JobSummaries "JobSummaries" Always "Namespace JobID Children Summary #CreateIndex #ModifyIndex",
    JobVersions "JobVersions" Always
        "Namespace ID Type ParentID Status Stop #Version #CreateIndex #ModifyIndex",
    Jobs "Jobs" Always "Namespace ID Type ParentID Status Stop #Version #CreateIndex #ModifyIndex",
    Nodes "Nodes" Always "ID Name Datacenter Status SchedulingEligibility #CreateIndex #ModifyIndex",
    PeriodicLaunches "PeriodicLaunches" Always "Namespace ID Launch #CreateIndex #ModifyIndex",
    RootKeys "RootKeys" Always "KeyID Algorithm State #CreateIndex #ModifyIndex",
    ScalingEvents "ScalingEvents" Always "Namespace JobID ScalingEvents #ModifyIndex",
    ScalingPolicies "ScalingPolicies" Always "ID Type Target #Min #Max Enabled #CreateIndex #ModifyIndex",
    Namespaces "Namespaces" IfAny "Name Description #CreateIndex #ModifyIndex",
    NodePools "NodePools" IfAny "Name Description #CreateIndex #ModifyIndex",
    // Job restarts of an early design, which no release has.
    JobRestarts "JobRestarts" IfAny
        "ID Namespace JobID Status #BatchSize #BatchWait #CreateIndex #ModifyIndex",
    SiTokenAccessors "SITokenAccessors" IfAny "AllocID NodeID Accessor AccessorID #CreateIndex",
    VaultAccessors "VaultAccessors" IfAny "AllocID NodeID Accessor AccessorID #CreateIndex",
    AclAuthMethods "ACLAuthMethods" IfAny "Name Type Description #CreateIndex #ModifyIndex",
    AclBindingRules "ACLBindingRules" OnRequest "ID AuthMethod BindType BindName #CreateIndex #ModifyIndex",
    AclRoles "ACLRoles" OnRequest "ID Name Description #CreateIndex #ModifyIndex",
    AutopilotConfig "AutopilotConfig" OnRequest "#CreateIndex #ModifyIndex",
    ClusterMetadata "ClusterMetadata" OnRequest "ClusterID CreateTime",
    HostVolumes "HostVolumes" OnRequest "Namespace ID Name NodeID State #CreateIndex #ModifyIndex",
    JobSubmissions "JobSubmissions" OnRequest "Namespace JobID #Version Format #JobModifyIndex",
    OneTimeTokens "OneTimeTokens" OnRequest "AccessorID ExpiresAt #CreateIndex #ModifyIndex",
    SchedulerConfig "SchedulerConfig" OnRequest "#CreateIndex #ModifyIndex",
    ServiceRegistrations "ServiceRegistrations" OnRequest
        "Namespace ServiceName ID JobID AllocID Address #Port #CreateIndex #ModifyIndex",
    TaskGroupHostVolumeClaims "TaskGroupHostVolumeClaims" OnRequest
        "Namespace JobID TaskGroupName AllocID VolumeName #CreateIndex #ModifyIndex",
    Variables "Variables" OnRequest "Namespace Path #CreateIndex #ModifyIndex",
    VariablesQuotas "VariablesQuotas" OnRequest "Namespace #Size #CreateIndex #ModifyIndex",
}

impl FromStr for TableName {
    type Err = String;

    /// Takes a name in any case.
    fn from_str(text: &str) -> Result<Self, String> {
        let found = TableName::ALL.iter().copied().find(|table| table.name().eq_ignore_ascii_case(text.trim()));
        let names = || TableName::ALL.iter().map(|table| table.name());
        found.ok_or_else(|| match suggest::hint(text, names()) {
            hint if hint.is_empty() => {
                format!("there is no table `{text}`; there are {}", names().collect::<Vec<_>>().join(", "))
            }
            hint => format!("there is no table `{text}`{hint}"),
        })
    }
}
