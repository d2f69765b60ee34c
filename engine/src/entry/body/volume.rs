//! The bodies of requests about CSI volumes, CSI plugins, host volumes and their claims (docs/nomad/state-rows.md 6.6,
//! 6.7).

use crate::entry::wire::{Pairs, WireOffset, WireText, wire_struct};
use crate::evidence::time::GoTime;

wire_struct! {
    /// What a node reports about a CSI plugin that runs on it.
    CsiInfoBody {
        plugin_id: WireText<'a> = "PluginID",
        alloc_id: WireText<'a> = "AllocID",
        healthy: bool = "Healthy",
        provider: WireText<'a> = "Provider",
        provider_version: WireText<'a> = "ProviderVersion",
        requires_controller: bool = "RequiresControllerPlugin",
        /// The offset of the plugin's capabilities as a controller. It is nil for a node plugin.
        controller_info: WireOffset = "ControllerInfo",
        /// The offset of the plugin's capabilities as a node plugin. It is nil for a controller.
        node_info: WireOffset = "NodeInfo",
    }
    CapabilityBody {
        attachment_mode: WireText<'a> = "AttachmentMode",
        access_mode: WireText<'a> = "AccessMode",
    }
    CsiVolumeBody {
        id: WireText<'a> = "ID",
        namespace: WireText<'a> = "Namespace",
        external_id: WireText<'a> = "ExternalID",
        plugin_id: WireText<'a> = "PluginID",
        provider: WireText<'a> = "Provider",
        provider_version: WireText<'a> = "ProviderVersion",
        controller_required: bool = "ControllerRequired",
        controllers_healthy: i64 = "ControllersHealthy",
        controllers_expected: i64 = "ControllersExpected",
        nodes_healthy: i64 = "NodesHealthy",
        nodes_expected: i64 = "NodesExpected",
        schedulable: bool = "Schedulable",
        resource_exhausted: GoTime = "ResourceExhausted",
        /// Who may use the volume at the same time. It is empty before the first claim.
        access_mode: WireText<'a> = "AccessMode",
        /// How the volume is attached. It is empty before the first claim.
        attachment_mode: WireText<'a> = "AttachmentMode",
        capabilities: Vec<CapabilityBody<'a>> = "RequestedCapabilities",
        read_allocs: Pairs<WireText<'a>, WireOffset> = "ReadAllocs",
        write_allocs: Pairs<WireText<'a>, WireOffset> = "WriteAllocs",
        past_claims: Pairs<WireText<'a>, WireOffset> = "PastClaims",
        /// The volume's CreateIndex as the writer saw it. An update stores this value.
        create_index: u64 = "CreateIndex",
        /// The time by the writer's clock, in Unix nanoseconds (1.10 and newer).
        modify_time: i64 = "ModifyTime",
    }
    CsiVolumeRegister {
        volumes: Vec<CsiVolumeBody<'a>> = "Volumes",
    }
    CsiVolumeDeregister {
        ids: Vec<WireText<'a>> = "VolumeIDs",
        /// True if the claims of terminal allocations do not prevent the deregistration.
        force: bool = "Force",
        namespace: WireText<'a> = "Namespace",
    }
    /// A claim on a volume, both as a request and as the volume stores it.
    CsiVolumeClaim {
        volume_id: WireText<'a> = "VolumeID",
        allocation_id: WireText<'a> = "AllocationID",
        /// 0 to read, 1 to write, 2 to release.
        mode: i64 = "Claim",
        access_mode: WireText<'a> = "AccessMode",
        attachment_mode: WireText<'a> = "AttachmentMode",
        /// 0 taken, 1 node detached, 2 controller detached, 3 ready to free, 4 unpublishing.
        state: i64 = "State",
        /// The time by the leader's clock, in Unix nanoseconds (1.10 and newer).
        timestamp: i64 = "Timestamp",
        namespace: WireText<'a> = "Namespace",
    }
    CsiVolumeClaimBatch {
        claims: Vec<CsiVolumeClaim<'a>> = "Claims",
    }
    /// The number of a plugin's instances that one job is expected to run, as a snapshot stores it.
    JobDescriptionBody {
        expected: i64 = "Expected",
    }
    CsiPluginBody {
        id: WireText<'a> = "ID",
        provider: WireText<'a> = "Provider",
        version: WireText<'a> = "Version",
        controller_required: bool = "ControllerRequired",
        controllers: Pairs<WireText<'a>, CsiInfoBody<'a>> = "Controllers",
        nodes: Pairs<WireText<'a>, CsiInfoBody<'a>> = "Nodes",
        controller_jobs: Pairs<WireText<'a>, Pairs<WireText<'a>, JobDescriptionBody<'a>>> = "ControllerJobs",
        node_jobs: Pairs<WireText<'a>, Pairs<WireText<'a>, JobDescriptionBody<'a>>> = "NodeJobs",
        controllers_healthy: i64 = "ControllersHealthy",
        controllers_expected: i64 = "ControllersExpected",
        nodes_healthy: i64 = "NodesHealthy",
        nodes_expected: i64 = "NodesExpected",
        /// The time by the clock of the server that wrote the snapshot, in Unix nanoseconds.
        create_time: i64 = "CreateTime",
        modify_time: i64 = "ModifyTime",
    }
    HostVolumeBody {
        id: WireText<'a> = "ID",
        namespace: WireText<'a> = "Namespace",
        name: WireText<'a> = "Name",
        node_id: WireText<'a> = "NodeID",
        node_pool: WireText<'a> = "NodePool",
        state: WireText<'a> = "State",
    }
    HostVolumeRegister {
        volume: Option<HostVolumeBody<'a>> = "Volume",
    }
    HostVolumeDelete {
        volume_id: WireText<'a> = "VolumeID",
        namespace: WireText<'a> = "Namespace",
    }
    VolumeClaimDelete {
        claim_id: WireText<'a> = "ClaimID",
        #[doc(hidden)]
        namespace: WireText<'a> = "Namespace",
    }
}
