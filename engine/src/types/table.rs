//! Declares every table of Nomad's state, with its name, when it is printed, and its columns.

use std::str::FromStr;

use super::suggest;

/// The condition under which `state` prints a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Printed {
    /// The table is printed even if it is empty, as `nomad operator raft state` does.
    Always,
    /// The table is printed if it has rows. Nomad's tool does not print these tables, or did so only up to 1.9.
    IfAny,
    /// The table is printed only with `--tables`.
    OnRequest,
}

macro_rules! tables {
    ($($variant:ident $name:literal $printed:ident $columns:literal,)*) => {
        /// A table of the state. The variants are in the order in which `state` prints the tables
        /// (docs/nomad/state-rows.md 1.1).
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
        pub enum TableName {
            $($variant,)*
        }

        impl TableName {
            pub const ALL: &[TableName] = &[$(TableName::$variant,)*];

            /// Returns the table's key in the JSON document.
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

            /// Returns the fields that a table for people shows, separated by spaces. Numeric fields begin with `#`.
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
    // This table belongs to an early design of job restarts, which no release has.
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

    /// Parses a table's name, and ignores its case.
    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(table) = TableName::ALL.iter().find(|table| table.name().eq_ignore_ascii_case(text.trim())) {
            return Ok(*table);
        }
        let names: Vec<_> = TableName::ALL.iter().map(|table| table.name()).collect();
        let hint = suggest::hint(text, names.iter().copied());
        if hint.is_empty() {
            return Err(format!("there is no table `{text}`; there are {}", names.join(", ")));
        }
        Err(format!("there is no table `{text}`{hint}"))
    }
}
