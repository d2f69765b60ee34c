//! Fields that the state machine skips, but that explain the problems of a job or a node.
//!
//! Most structs here are a second view of a value that another struct of `body` reads for the state machine. They are
//! decoded on demand from the entry or the snapshot.

use super::equipment::{NodeCpu, NodeDisk, NodeMemory, NodePlugin, OfferedDevice, TaskGrant};
use crate::entry::wire::{Pairs, WireText, wire_struct};
use crate::evidence::time::GoTime;

wire_struct! {
    EvalDetails {
        failed_groups: Pairs<WireText<'a>, PlacementMetric<'a>> = "FailedTGAllocs",
        /// The time in Unix nanoseconds.
        create_time: i64 = "CreateTime",
        /// The time until which the evaluation is delayed, or zero if it is not.
        wait_until: GoTime = "WaitUntil",
        description: WireText<'a> = "StatusDescription",
    }
    /// Why the scheduler found no node for a task group. The maps count nodes.
    PlacementMetric {
        constraints: Pairs<WireText<'a>, i64> = "ConstraintFiltered",
        dimensions: Pairs<WireText<'a>, i64> = "DimensionExhausted",
        quotas: Vec<WireText<'a>> = "QuotaExhausted",
    }
    AllocDetails {
        name: WireText<'a> = "Name",
        node_name: WireText<'a> = "NodeName",
        reschedules: RescheduleTracker<'a> = "RescheduleTracker",
        resources: AllocResources<'a> = "AllocatedResources",
        /// The time in Unix nanoseconds.
        create_time: i64 = "CreateTime",
    }
    RescheduleTracker {
        events: Vec<RescheduleEvent<'a>> = "Events",
    }
    RescheduleEvent {
        /// The time in Unix nanoseconds.
        time: i64 = "RescheduleTime",
        previous: WireText<'a> = "PrevAllocID",
        /// The nanoseconds that the scheduler waited after the failure.
        #[doc(hidden)]
        delay: i64 = "Delay",
    }
    AllocResources {
        shared: SharedResources<'a> = "Shared",
        #[doc(hidden)]
        tasks: Pairs<WireText<'a>, TaskGrant<'a>> = "Tasks",
    }
    SharedResources {
        ports: Vec<AllocPort<'a>> = "Ports",
    }
    AllocPort {
        number: i64 = "Value",
        address: WireText<'a> = "HostIP",
        /// The host network that a job asks for. Only the ports in a job have it.
        host_network: WireText<'a> = "HostNetwork",
        #[doc(hidden)]
        is_shared: bool = "IgnoreCollision",
    }
    NodeDetails {
        name: WireText<'a> = "Name",
        datacenter: WireText<'a> = "Datacenter",
        class: WireText<'a> = "NodeClass",
        attributes: Pairs<WireText<'a>, WireText<'a>> = "Attributes",
        meta: Pairs<WireText<'a>, WireText<'a>> = "Meta",
        drivers: Pairs<WireText<'a>, DriverDetails<'a>> = "Drivers",
        reserved: ReservedDetails<'a> = "ReservedResources",
        resources: NodeResourceDetails<'a> = "NodeResources",
        #[doc(hidden)]
        host_volumes: Pairs<WireText<'a>, OfferedVolume<'a>> = "HostVolumes",
        #[doc(hidden)]
        plugins: Pairs<WireText<'a>, NodePlugin<'a>> = "CSINodePlugins",
        #[doc(hidden)]
        max_allocs: i64 = "NodeMaxAllocs",
    }
    #[doc(hidden)]
    OfferedVolume {
        is_read_only: bool = "ReadOnly",
    }
    #[doc(hidden)]
    NodeResourceDetails {
        networks: Vec<NodeNetwork<'a>> = "NodeNetworks",
        /// The scheduler reads the network modes from this list. `networks` has one entry for each device, and so lacks
        /// some modes.
        modes: Vec<NodeNetwork<'a>> = "Networks",
        devices: Vec<OfferedDevice<'a>> = "Devices",
        cpu: NodeCpu<'a> = "Cpu",
        memory: NodeMemory<'a> = "Memory",
        disk: NodeDisk<'a> = "Disk",
        first_dynamic_port: i64 = "MinDynamicPort",
        last_dynamic_port: i64 = "MaxDynamicPort",
    }
    #[doc(hidden)]
    NodeNetwork {
        mode: WireText<'a> = "Mode",
        addresses: Vec<NodeAddress<'a>> = "Addresses",
    }
    #[doc(hidden)]
    NodeAddress {
        /// The name of the address's host network.
        alias: WireText<'a> = "Alias",
        address: WireText<'a> = "Address",
        reserved_ports: WireText<'a> = "ReservedPorts",
    }
    #[doc(hidden)]
    DriverDetails {
        is_detected: bool = "Detected",
        is_healthy: bool = "Healthy",
        description: WireText<'a> = "HealthDescription",
        updated: GoTime = "UpdateTime",
    }
    #[doc(hidden)]
    ReservedDetails {
        networks: ReservedNetworks<'a> = "Networks",
        cpu: NodeCpu<'a> = "Cpu",
        memory: NodeMemory<'a> = "Memory",
        disk: NodeDisk<'a> = "Disk",
    }
    #[doc(hidden)]
    ReservedNetworks {
        /// A list of ports and ranges, such as `22,8000-8100`.
        ports: WireText<'a> = "ReservedHostPorts",
    }
    /// The fields that decide where a job can run, and when it counts as started.
    #[doc(hidden)]
    JobDetails {
        datacenters: Vec<WireText<'a>> = "Datacenters",
        pool: WireText<'a> = "NodePool",
        constraints: Vec<ConstraintDetails<'a>> = "Constraints",
        groups: Vec<GroupDetails<'a>> = "TaskGroups",
        /// The time in Unix nanoseconds.
        submit_time: i64 = "SubmitTime",
    }
    #[doc(hidden)]
    GroupDetails {
        name: WireText<'a> = "Name",
        constraints: Vec<ConstraintDetails<'a>> = "Constraints",
        tasks: Vec<TaskDetails<'a>> = "Tasks",
        services: Vec<DeclaredService<'a>> = "Services",
        volumes: Pairs<WireText<'a>, RequestedVolume<'a>> = "Volumes",
        networks: Vec<RequestedNetwork<'a>> = "Networks",
        update: UpdateDetails<'a> = "Update",
        reschedule: RescheduleDetails<'a> = "ReschedulePolicy",
    }
    #[doc(hidden)]
    RescheduleDetails {
        is_unlimited: bool = "Unlimited",
    }
    #[doc(hidden)]
    TaskDetails {
        name: WireText<'a> = "Name",
        driver: WireText<'a> = "Driver",
        constraints: Vec<ConstraintDetails<'a>> = "Constraints",
        services: Vec<DeclaredService<'a>> = "Services",
        lifecycle: LifecycleDetails<'a> = "Lifecycle",
        resources: RequestedResources<'a> = "Resources",
    }
    #[doc(hidden)]
    ConstraintDetails {
        left: WireText<'a> = "LTarget",
        operator: WireText<'a> = "Operand",
        right: WireText<'a> = "RTarget",
    }
    #[doc(hidden)]
    DeclaredService {
        name: WireText<'a> = "Name",
        /// `nomad` for Nomad's own service discovery, and `consul` or empty for Consul's.
        provider: WireText<'a> = "Provider",
        checks: Vec<DeclaredCheck<'a>> = "Checks",
    }
    /// A health check of a service. Its durations are in nanoseconds.
    #[doc(hidden)]
    DeclaredCheck {
        interval: i64 = "Interval",
        timeout: i64 = "Timeout",
        restart: CheckRestartDetails<'a> = "CheckRestart",
    }
    #[doc(hidden)]
    CheckRestartDetails {
        /// The number of failures after which the task is restarted, or 0 if it is never restarted.
        limit: i64 = "Limit",
        /// The duration in nanoseconds.
        grace: i64 = "Grace",
    }
    #[doc(hidden)]
    RequestedVolume {
        /// `host` or `csi`.
        kind: WireText<'a> = "Type",
        source: WireText<'a> = "Source",
        /// True if the allocation's number is appended to the source, as in `data[0]`.
        is_per_alloc: bool = "PerAlloc",
        is_sticky: bool = "Sticky",
        access_mode: WireText<'a> = "AccessMode",
        attachment_mode: WireText<'a> = "AttachmentMode",
        is_read_only: bool = "ReadOnly",
    }
    #[doc(hidden)]
    RequestedNetwork {
        mode: WireText<'a> = "Mode",
        static_ports: Vec<AllocPort<'a>> = "ReservedPorts",
        dynamic_ports: Vec<AllocPort<'a>> = "DynamicPorts",
    }
    #[doc(hidden)]
    RequestedResources {
        devices: Vec<RequestedDevice<'a>> = "Devices",
        networks: Vec<RequestedNetwork<'a>> = "Networks",
    }
    #[doc(hidden)]
    RequestedDevice {
        /// The name has the form `type`, `vendor/type` or `vendor/type/model`, as in `nvidia/gpu/T4`.
        name: WireText<'a> = "Name",
        count: i64 = "Count",
        constraints: Vec<ConstraintDetails<'a>> = "Constraints",
    }
    #[doc(hidden)]
    UpdateDetails {
        /// `checks`, `task_states` or `manual`.
        health_check: WireText<'a> = "HealthCheck",
        /// The duration in nanoseconds.
        min_healthy_time: i64 = "MinHealthyTime",
        /// The duration in nanoseconds.
        healthy_deadline: i64 = "HealthyDeadline",
        #[doc(hidden)]
        max_parallel: i64 = "MaxParallel",
    }
    #[doc(hidden)]
    LifecycleDetails {
        /// `prestart`, `poststart`, `poststop`, or empty for a main task.
        hook: WireText<'a> = "Hook",
        is_sidecar: bool = "Sidecar",
    }
    #[doc(hidden)]
    DeploymentGroupDetails {
        desired_total: i64 = "DesiredTotal",
    }
    #[doc(hidden)]
    TokenDetails {
        accessor: WireText<'a> = "AccessorID",
        name: WireText<'a> = "Name",
        /// The time at which the token expires, or zero if it never does.
        expires: GoTime = "ExpirationTime",
    }
    #[doc(hidden)]
    UpsertedTokens {
        tokens: Vec<TokenDetails<'a>> = "Tokens",
    }
    NodeEventDetails {
        message: WireText<'a> = "Message",
        timestamp: GoTime = "Timestamp",
    }
    DrainDetails {
        /// The drain's deadline, or zero if it has none.
        deadline: GoTime = "ForceDeadline",
    }
    SchedulerDetails {
        is_paused: bool = "PauseEvalBroker",
        rejects_jobs: bool = "RejectJobRegistration",
    }
    ServiceDetails {
        name: WireText<'a> = "ServiceName",
        job_id: WireText<'a> = "JobID",
        address: WireText<'a> = "Address",
        port: i64 = "Port",
    }
    #[doc(hidden)]
    RootKeyDetails {
        /// This is empty if the key's material is only in the keystore, as it is before Nomad 1.9.
        wrapped_keys: Vec<WrappedKeyDetails<'a>> = "WrappedKeys",
    }
    /// The other fields of a wrapped key are secret.
    #[doc(hidden)]
    WrappedKeyDetails {
        provider: WireText<'a> = "Provider",
    }
    #[doc(hidden)]
    AllocSigningDetails {
        /// The root key that signed the allocation's workload identities.
        key_id: WireText<'a> = "SigningKeyID",
    }
    VariableDetails {
        key_id: WireText<'a> = "KeyID",
        /// The time in Unix nanoseconds.
        modify_time: i64 = "ModifyTime",
    }
}
