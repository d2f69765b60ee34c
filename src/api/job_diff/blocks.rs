//! Lists the blocks of a job that a server compares in a diff. Their names and their order are those observed on Nomad
//! 1.7.7 and 1.11.3.
//!
//! Servers leave some blocks out, such as `spread` and `lifecycle`.

use BlockForm::{Flat, Members, Paired, Single, Unpaired};

/// How a block is stored in a job, and how its old and new versions are matched.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum BlockForm {
    /// A block that occurs at most once.
    Single,
    /// A list or map of blocks. An old block is matched with a new one if they agree on all fields of one of these
    /// sets, which are tried in order. Spaces separate the fields of a set.
    Paired(&'static [&'static str]),
    /// A list in which a changed block is shown as one deletion and one addition.
    Unpaired,
    /// A set of strings.
    Members,
    /// Free-form settings, which are flattened to fields with names such as `args[0]`.
    Flat,
}

#[derive(Clone, Copy)]
pub(super) struct JobBlock {
    /// The field of the parent that holds the block.
    pub key: &'static str,
    /// The block's name in the diff.
    pub name: &'static str,
    pub form: BlockForm,
    /// The fields that the diff never shows, separated by spaces.
    pub omitted: &'static str,
    /// True if unchanged fields are shown beside the changed ones. A set of strings is then shown even if it is
    /// unchanged.
    pub has_context: bool,
    pub children: &'static [JobBlock],
}

const fn block(key: &'static str, form: BlockForm) -> JobBlock {
    JobBlock { key, name: key, form, omitted: "", has_context: true, children: &[] }
}

impl JobBlock {
    const fn named(self, name: &'static str) -> Self {
        JobBlock { name, ..self }
    }

    const fn omitting(self, omitted: &'static str) -> Self {
        JobBlock { omitted, ..self }
    }

    const fn without_context(self) -> Self {
        JobBlock { has_context: false, ..self }
    }

    const fn with(self, children: &'static [JobBlock]) -> Self {
        JobBlock { children, ..self }
    }
}

/// Maps whose entries count as fields of their block, like `Env[KEY]`.
pub(super) const INLINE_MAPS: &[&str] =
    &["Meta", "CanaryMeta", "Env", "TaggedAddresses", "GetterOptions", "GetterHeaders"];

const BY_NAME: BlockForm = Paired(&["Name"]);
const CONSTRAINTS: JobBlock = block("Constraints", Unpaired).named("Constraint");
const AFFINITIES: JobBlock = block("Affinities", Unpaired).named("Affinity");
const AUDIENCE: JobBlock = block("Audience", Members);
const IDENTITY: JobBlock = block("Identity", Single).with(&[AUDIENCE]);
const ARGS: JobBlock = block("Args", Members);
const CONFIG: JobBlock = block("Config", Flat);

pub(super) const JOB: JobBlock = block("Job", Single)
    .omitting("ID Status StatusDescription Version Stable CreateIndex ModifyIndex JobModifyIndex SubmitTime NomadTokenID Payload")
    .without_context()
    .with(&[
        block("Datacenters", Members).without_context(),
        CONSTRAINTS,
        AFFINITIES,
        block("Periodic", Single).with(&[block("Specs", Members).without_context()]),
        block("ParameterizedJob", Single).with(&[block("MetaOptional", Members), block("MetaRequired", Members)]),
        block("Multiregion", Flat),
        block("UI", Single).with(&[block("Links", Unpaired).named("Link")]),
    ]);

pub(super) const GROUPS: JobBlock = block("TaskGroups", BY_NAME).omitting("Name").without_context().with(&[
    CONSTRAINTS,
    AFFINITIES,
    block("RestartPolicy", Single),
    block("Migrate", Single),
    block("ReschedulePolicy", Single),
    block("EphemeralDisk", Single),
    block("Consul", Single),
    block("Update", Single).omitting("Stagger"),
    block("Disconnect", Single),
    NETWORKS,
    block("Scaling", Single)
        .omitting("ID Type CreateIndex ModifyIndex")
        .without_context()
        .with(&[block("Policy", Flat).without_context()]),
    SERVICES,
    block("Volumes", BY_NAME)
        .named("Volume")
        .with(&[block("MountOptions", Single).with(&[block("MountFlags", Members)])]),
]);

pub(super) const TASKS: JobBlock = block("Tasks", BY_NAME).omitting("Name").without_context().with(&[
    CONSTRAINTS,
    AFFINITIES,
    CONFIG,
    RESOURCES,
    block("LogConfig", Single),
    block("DispatchPayload", Single),
    block("Artifacts", Paired(&["RelativeDest"])).named("Artifact"),
    SERVICES,
    block("Vault", Single).with(&[block("Policies", Members)]),
    block("Secrets", BY_NAME).named("Secret").with(&[CONFIG]),
    block("Consul", Single),
    block("Templates", Paired(&["DestPath"]))
        .named("Template")
        .with(&[block("Wait", Single).named("Template"), block("ChangeScript", Single).with(&[ARGS])]),
    IDENTITY,
    block("Identities", BY_NAME).named("Identity").with(&[AUDIENCE]),
    block("Actions", BY_NAME).named("Action").with(&[ARGS]),
    block("VolumeMounts", Paired(&["Volume"])).named("VolumeMount"),
]);

const RESOURCES: JobBlock =
    block("Resources", Single).with(&[NETWORKS, block("Devices", BY_NAME).named("Device"), block("NUMA", Single)]);

const NETWORKS: JobBlock = block("Networks", Unpaired).named("Network").omitting("Device CIDR IP").with(&[
    block("ReservedPorts", Unpaired).named("Static Port"),
    block("DynamicPorts", Unpaired).named("Dynamic Port").omitting("Value IgnoreCollision"),
    block("DNS", Single),
    block("CNI", Flat).named("CNIConfig"),
]);

const SERVICES: JobBlock =
    block("Services", Paired(&["Name PortLabel", "Name", "PortLabel"])).named("Service").with(&[
        block("CanaryTags", Members),
        block("Tags", Members),
        block("Checks", BY_NAME).named("Check").with(&[block("Header", Flat), block("CheckRestart", Single)]),
        block("Connect", Single).named("ConsulConnect").with(&[
            block("SidecarService", Single).with(&[PROXY]),
            block("SidecarTask", Single).without_context().with(&[CONFIG, RESOURCES, block("LogConfig", Single)]),
            block("Gateway", Flat),
        ]),
        IDENTITY,
        block("Weights", Single),
    ]);

const PROXY: JobBlock = block("Proxy", Single).named("ConsulProxy").with(&[
    block("Upstreams", Paired(&["DestinationName"])).named("ConsulUpstreams"),
    block("Expose", Single).with(&[block("Paths", Unpaired)]),
    block("TransparentProxy", Single),
    CONFIG,
]);
