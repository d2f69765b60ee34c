//! Assigns a class to every field that Nomad is known to write (docs/security.md). The class says whether the field is
//! public, secret as a whole, or searched for credentials.
//!
//! To classify a field, add its name to one of the lists below. A field that holds a struct, a list or a map needs a
//! class too; numbers and booleans need none. A name has the same class in every struct, unless [`RULES`] gives it
//! another one for an [`Owner`]. So a name such as `Key` or `Data`, which could be a secret anywhere, belongs to an
//! owner.

use std::collections::HashMap;
use std::sync::LazyLock;

use foldhash::fast::FixedState;

use super::{Form, Owner, Secrecy};

/// These public fields hold names, IDs, and words from Nomad's fixed lists. Some of them hold structs in other
/// messages.
const NAMES: &str = "
    ACLBindingRuleIDs ACLRoleIDs AccessMode AccessorID AccessorIDs AddressIPv6 AddressMode Affinity Algorithm Alias
    AllocID AllocationID Allocations Allowed AttachmentMode AuthMethod BindName BindType BlockedEval CIDR ChangeMode
    ChangeSignal CipherSuites ClaimID ClientStatus CloneID Cluster ClusterID ClusterName ComputedClass ConsulNamespace
    Datacenter Datacenters Default DelayFunction Denied DeploymentID Deployments DesiredStatus DestinationName
    DestinationNamespace DestinationPartition DestinationPeer DestinationType Device DeviceIDs Devices
    DisabledNetworkModes DisabledTaskDrivers Driver Eligibility EnabledNetworkModes EnabledTaskDrivers
    EnvoyDNSDiscoveryType EvalID Evals ExternalID ExternalNodeID FSType FailedSibling Family FollowupEvalID Format
    GetterMode Group Groups HTTPAddr HealthCheck HealthyAllocationIDs Hook HostIP HostNetwork ID IDs IP
    IdentitySigningKeyID IneligibleNodes InitialStatus Interface InterfaceName Job JobID JobType KeyAlgorithm KeyID
    KeyIDHeader KeySource KillSignal Label LastReschedule ListenerPort MacAddress MetaOptional MetaRequired Method
    Mode Name Names Namespace Namespaces NextAllocation NextEval NextToken NodeClass NodeID NodeIDs NodeName NodePool
    NomadTokenID OIDCClientID OnFailure OnUpdate Op Operand ParentID Partition Paused PciBusID PlacedCanaries PluginID
    Policies Port PortLabel PreemptedAllocations PreemptedByAllocation Prefix PrevAllocID PrevNodeID
    PreviousAllocation PreviousEval PropagationMode Protocol Provider ProviderVersion Quota QuotaLimitReached
    Reconcile Region Remove RestartedAllocs Role SchedulerAlgorithm SchedulingEligibility ServiceName SigningAlgs
    SigningKeyID SnapshotID SpecType State Status Subsystem TLSMaxVersion TLSMinVersion Task TaskGroup TaskGroupName
    TaskName TaskSignal TimeZone Timezone TokenLocality TriggeredBy Type UnhealthyAllocationIDs Unit UpdatedBy
    VaultNamespace Vendor Version Volume VolumeID VolumeIDs VolumeName";

/// These public fields hold times and durations.
const TIMES: &str = "
    CreateTime ExpirationTTL ExpirationTime ExpiresAt FinishedAt ForceDeadline LastRestart Launch ModifyTime
    RequireProgressBy ResourceExhausted StartedAt Time Timestamp UpdateTime UpdatedAt WaitUntil";

/// These fields are public with everything in them. They hold maps from names to numbers or to other names, and lists
/// of numbers.
const OPEN: &str = "
    BusAssociativity ClassEligibility ClassExhausted ClassFiltered ConstraintFiltered ControllerJobs
    DimensionExhausted ExcludeOutboundPorts NodeJobs NodesAvailable QueuedAllocations ReservableCpuCores ReservedCores
    ReservedCpuCores Scores Target Topics";

/// These fields are secret with everything in them.
const SECRETS: &str = "
    Args AuthToken Body BootstrapSecret CanaryMeta ClientSecret Command ConsulToken Context DispatchIdempotencyToken
    DriverState EmbeddedTmpl Env EvalToken ExtraHeaders GetterHeaders GetterOptions Header IdempotencyToken LeaderACL
    Meta MountFlags MountOptions OIDCClientSecret OneTimeSecretID Parameters PemKey PrivateKey SecretID
    SignedIdentities SignedIdentity VaultToken";

/// These fields hold free text from people and programs, and are searched for credentials.
const PROSE: &str = "
    ClientDescription Description DesiredDescription DisplayMessage DownloadError DriverError DriverMessage
    GenericSource HealthDescription KillError KillReason Message MissingNonNodeResources Notes QuotaExhausted
    RestartReason SetupError StatusDescription TaskSignalReason ValidationError VaultError";

/// These fields hold paths, addresses, expressions and other settings, and are searched for credentials. Some of them
/// hold structs in other messages.
const SETTINGS: &str = "
    Address AllowedRedirectURIs Attribute Audience BoundAudiences BoundIssuer CAFile Capabilities CertFile
    CertResource CgroupParent DestPath Destination DiscoveryCaPem End ExcludeInboundPorts ExcludeOutboundCIDRs
    ExcludeUIDs ExtraClaims File Filepath GRPCService Gateway HostPath Hostname Hosts JWKSCACert JWKSURL
    JWTValidationPubKeys KeyFile Kind LTarget LeftDelim LocalBindAddress LocalBindSocketMode LocalBindSocketPath
    LocalServiceAddress MountDir OIDCDiscoveryURL OIDCScopes Options Path Perms RTarget RelativeDest ReservedHostPorts
    ReservedPorts RightDelim SELinuxLabel SNI Searches Servers Source SourcePath Spec Specs StagePublishBaseDir Start
    String TLSServerName TokenNameFormat UID URL Url User Value";

/// Each text in these fields is one URL, tag or address, and is searched for credentials.
const ADDRESSES: &str = "CanaryTags GetterSource Links TaggedAddresses Tags";

/// These fields hold structs or lists of structs, whose fields have classes of their own.
const STRUCTS: &str = "
    ACLBindingRules ACLRoles AccessibleTopology Actions Addresses Affinities Alloc AllocStates AllocatedResources
    AllocsPreempted AllocsStopped AllocsUpdated Artifacts CNI CSIPluginConfig ChangeScript CheckRestart
    Children Claim Claims Connect Constraints Consul ConsulConfiguration ControllerInfo Cores Cpu Cron DNS Deployment
    DeploymentStatus DeploymentUpdate DeploymentUpdates DesiredTransition Disconnect Disk DispatchPayload
    DrainStrategy DynamicPorts EphemeralDisk Eval Events Expose Ingress Instances JobACL LastDrain Lifecycle Listeners
    Locality LogConfig Memory Mesh MeshGateway Metrics Migrate Multiregion NUMA NetworkStatus Networks Node NodeEvent
    NodeInfo NodeNetworks NodePoolConfiguration NodePools NodePreemptions NodeResources Periodic PlanAnnotations
    Ports PreemptedAllocs PreemptionConfig PreemptionEvals Preferred Processors Proxy Regions RelatedEvals
    RequestedCapabilities RequestedTopologies Required ReschedulePolicy RescheduleTracker Reserved ReservedResources
    Resources RestartPolicy Roles SDS Scaling ScalingEvent ScalingPolicies Schedule SchedulerConfiguration
    ScoreMetaData Services Shared SharedResources SidecarService SidecarTask Sink Sinks SpreadTarget Spreads Strategy
    TLS Tag TaskHandle Templates Terminating Topologies Topology TransparentProxy UI Update Upstreams
    VaultConfiguration VersionTag VolumeMounts Wait Weights";

/// These fields hold maps whose keys are names that people chose. Each value is a struct, or text that is searched.
const MAPS: &str = "
    Allocs CSIControllerPlugins CSINodePlugins ClaimMappings Controllers DesiredTGUpdates Details Drivers
    EnvoyGatewayBindAddresses FailedTGAllocs HostNetworks HostVolumes Jobs ListClaimMappings NodeEvents
    OptionalExtraClaims PastClaims ReadAllocs ReadClaims RequiredExtraClaims ResourcesExhausted ScalingEvents Segments
    Summary TaskGroups TaskLifecycles TaskResources TaskStates Tasks Updates Volumes WriteAllocs WriteClaims";

/// How the value under a key is treated in the structs of one owner.
struct Rule {
    owner: Owner,
    secrecy: Secrecy,
    form: Form,
}

/// The rules for each key. They say what is secret (docs/nomad/storage.md 7.13), and which values are bytes or times
/// (docs/nomad/state-rows.md 1.4, 1.5, 10). The rule of a specific owner takes precedence over that of [`Owner::Any`].
static RULES: LazyLock<HashMap<&[u8], Vec<Rule>, FixedState>> = LazyLock::new(|| {
    use Owner::{Accessor, Any, AuthMethod, Driver, Keyring, Operator, Parameterized, Submission, Unknown, Variable};
    use Secrecy::{Closed, Fields, Named, Open, Partly, Secret};

    let mut rules: HashMap<&[u8], Vec<Rule>, FixedState> = HashMap::default();
    // `secrecy` is called with each key, so that a secret's markers can be named after its field.
    let mut add = |owner: Owner, keys: &'static str, form: Form, secrecy: fn(&'static str) -> Secrecy| {
        for key in keys.split_ascii_whitespace() {
            rules.entry(key.as_bytes()).or_default().push(Rule { owner, secrecy: secrecy(key), form });
        }
    };
    add(Any, NAMES, Form::Plain, |_| Secrecy::NAME);
    add(Any, TIMES, Form::Time, |_| Secrecy::NAME);
    add(Any, OPEN, Form::Plain, |_| Open);
    add(Any, SECRETS, Form::Plain, Secret);
    add(Any, PROSE, Form::Plain, |_| Secrecy::ROW);
    add(Any, SETTINGS, Form::Plain, |_| Secrecy::SETTING);
    add(Any, ADDRESSES, Form::Plain, Partly);
    add(Any, STRUCTS, Form::Plain, |_| Secrecy::ROW);
    add(Any, "Checks Paths", Form::Plain, |_| Secrecy::HTTP_ENDPOINT);
    add(Any, MAPS, Form::Plain, |_| Named);
    add(Any, "Hash Distances", Form::Bytes, |_| Open);
    add(Any, "Nodes", Form::Bytes, |_| Named);
    add(Any, "Attributes", Form::Plain, |_| Secrecy::Attributes);
    // Tokens and logins.
    add(Any, "Token Tokens Vault Identity Identities", Form::Plain, |_| Secrecy::CREDENTIAL);
    add(Any, "Accessors", Form::Plain, |_| Fields(Accessor));
    add(Accessor, "Accessor AccessorID", Form::Plain, Secret);
    add(Any, "AuthMethods OIDCClientAssertion", Form::Plain, |_| Fields(AuthMethod));
    add(AuthMethod, "Config", Form::Plain, |_| Fields(AuthMethod));
    add(Any, "Rules RulesJSON Selector Filter", Form::Plain, |_| Secrecy::ACL_RULES);
    // The keyring, and the variables that it encrypts.
    add(Any, "RootKeyMeta WrappedRootKeys", Form::Plain, |_| Secrecy::CREDENTIAL);
    add(Any, "WrappedKeys", Form::Plain, |key| Closed(Keyring, key));
    let keys = "KeyEncryptionKey Ciphertext Iv Hmac Plaintext ClientData Key WrappedKey";
    add(Keyring, keys, Form::Bytes, Secret);
    add(Keyring, "Provider ProviderID KeyId HmacKeyId", Form::Plain, |_| Open);
    add(Any, "KeyEncryptionKey WrappedDataEncryptionKey WrappedRSAKey", Form::Bytes, Secret);
    add(Any, "Var", Form::Plain, |_| Fields(Variable));
    add(Variable, "Data", Form::Bytes, Secret);
    add(Variable, "Path", Form::Plain, |_| Secrecy::NAME);
    // Whoever knows the ID of a lock can release it.
    add(Any, "Lock", Form::Plain, |key| Closed(Unknown, key));
    // The payloads, sources and headers that jobs carry.
    add(Any, "Payload", Form::Payload, Secret);
    add(Any, "ParameterizedJob", Form::Plain, |_| Fields(Parameterized));
    add(Parameterized, "Payload", Form::Plain, |_| Secrecy::NAME);
    add(Any, "Submission", Form::Plain, |_| Fields(Submission));
    add(Submission, "Source Variables VariableFlags", Form::Plain, Secret);
    add(Any, "RequestHeaders ResponseHeaders", Form::Plain, |key| Closed(Any, key));
    add(Any, "Add Set", Form::Plain, |_| Secret("Header"));
    // The autoscaler's configuration.
    add(Any, "Policy", Form::Plain, |key| Closed(Unknown, key));
    // Each driver defines its own configuration, so only the settings that are known to be harmless are shown.
    add(Any, "Config", Form::Plain, |key| Closed(Driver, key));
    add(Operator, "Config", Form::Plain, |_| Secrecy::ROW);
    add(Driver, "image", Form::Plain, |_| Secrecy::REFERENCE);
    add(Driver, "ports network_mode", Form::Plain, Partly);
    add(Driver, "args auth env environment password token secret", Form::Plain, Secret);
    add(Any, "Secrets", Form::Plain, |_| Secrecy::Secrets);
    // The structs of Nomad Enterprise's messages are unknown, so these names are hidden wherever they occur in one.
    let secret_in_unknown = "License Signed Blob Policy Source Variables VariableFlags Data Key Secret Token Password";
    add(Unknown, secret_in_unknown, Form::Plain, Secret);
    rules
});

/// Returns the secrecy and form of a key, by the rule of the first of these owners that has one for it.
#[inline]
pub(super) fn find(owners: &[Owner], key: &[u8]) -> Option<(Secrecy, Form)> {
    let rules = RULES.get(key)?;
    let rule = owners.iter().find_map(|owner| rules.iter().find(|rule| rule.owner == *owner))?;
    Some((rule.secrecy, rule.form))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry::redact::Redactor;

    /// Returns the key and the secrecy of each text field that is searched.
    fn searched_fields() -> impl Iterator<Item = (&'static str, Secrecy)> {
        let keys = [PROSE, SETTINGS, ADDRESSES, "Rules RulesJSON Selector Filter"].map(str::split_ascii_whitespace);
        let nested = [("Checks", "Path"), ("Paths", "Path"), ("Attributes", "os.name"), ("Details", "message")];
        let value = |secrecy: Secrecy, key: &str| secrecy.value(key.as_bytes()).0;
        let plain = keys.into_iter().flatten().map(move |key| (key, value(Secrecy::ROW, key)));
        plain.chain(nested.map(|(key, inner)| (key, value(value(Secrecy::ROW, key), inner))))
    }

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config {
            cases: 64,
            rng_seed: proptest::test_runner::RngSeed::Fixed(72),
            ..Default::default()
        })]

        #[test]
        fn no_searched_field_shows_a_part_of_a_credential(
            password in r#"[GHJKmnpq]{9}7([/?#@:%&=+$;,<\[!][GHJKmnpq]{9}7){2}"#,
            variable in r#"[RSTUvwxy]{9}7([/?#@:%&=+ "'\\$;,<\[!][RSTUvwxy]{9}7){2}"#,
            segment in "[0-9a-f]{32}",
        ) {
            let url = format!("https://deploy:{password}@files.test/{segment}/a.txt");
            for (key, secrecy) in searched_fields() {
                let mut planted = vec![(format!("uses {variable}"), &variable)];
                // The strings in ACL rules are names, so only their comments are searched.
                let url = if secrecy == Secrecy::ACL_RULES { format!("# {url}") } else { url.clone() };
                planted.extend([(url.clone(), &password), (url, &segment)]);
                for (text, secret) in planted {
                    let mut redactor = Redactor::hiding();
                    let mut out = Vec::new();
                    redactor.learn_variables(|variables| variables.learn_flag("token", &variable));
                    redactor.write_text(secrecy, text.as_bytes(), &mut out);
                    let shown = String::from_utf8(out).unwrap();
                    let mut words = secret.split(|c: char| !c.is_alphanumeric());
                    assert!(!words.any(|word| shown.contains(word)), "{key}: {text} became {shown}");
                }
            }
        }
    }

    #[test]
    fn no_field_has_two_rules_of_one_owner() {
        for (key, rules) in RULES.iter() {
            let is_repeated = |(i, rule): (usize, &Rule)| rules[i + 1..].iter().any(|later| later.owner == rule.owner);
            assert!(!rules.iter().enumerate().any(is_repeated), "{} is listed twice", String::from_utf8_lossy(key));
        }
    }
}
