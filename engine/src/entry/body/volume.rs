//! Volume requests: CSI volumes and plugins, host volumes and their claims (docs/nomad/state-rows.md 6.6, 6.7).

use crate::entry::wire::{Pairs, WireOffset, WireText, wire_struct};
use crate::evidence::time::GoTime;

wire_struct! {
    /// What a node says of a CSI plugin that runs on it.
    CsiInfoBody {
        plugin_id: WireText<'a> = "PluginID",
        alloc_id: WireText<'a> = "AllocID",
        healthy: bool = "Healthy",
        provider: WireText<'a> = "Provider",
        provider_version: WireText<'a> = "ProviderVersion",
        requires_controller: bool = "RequiresControllerPlugin",
        /// Where its capabilities as a controller stand; nil for a node plugin.
        controller_info: WireOffset = "ControllerInfo",
        /// Where its capabilities as a node plugin stand; nil for a controller.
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
        /// Who may use it at the same time; empty before the first claim.
        access_mode: WireText<'a> = "AccessMode",
        /// How it is attached; empty before the first claim.
        attachment_mode: WireText<'a> = "AttachmentMode",
        capabilities: Vec<CapabilityBody<'a>> = "RequestedCapabilities",
        read_allocs: Pairs<WireText<'a>, WireOffset> = "ReadAllocs",
        write_allocs: Pairs<WireText<'a>, WireOffset> = "WriteAllocs",
        past_claims: Pairs<WireText<'a>, WireOffset> = "PastClaims",
        /// The writer's view of its CreateIndex, which an update keeps.
        create_index: u64 = "CreateIndex",
        /// The writer's clock, unix nanoseconds (1.10 and newer).
        modify_time: i64 = "ModifyTime",
    }
    CsiVolumeRegister {
        volumes: Vec<CsiVolumeBody<'a>> = "Volumes",
    }
    CsiVolumeDeregister {
        ids: Vec<WireText<'a>> = "VolumeIDs",
        /// Claims of allocations that are over do not count.
        force: bool = "Force",
        namespace: WireText<'a> = "Namespace",
    }
    /// The request of a claim, and the claim as its volume keeps it.
    CsiVolumeClaim {
        volume_id: WireText<'a> = "VolumeID",
        allocation_id: WireText<'a> = "AllocationID",
        /// 0 to read, 1 to write, 2 to release.
        mode: i64 = "Claim",
        access_mode: WireText<'a> = "AccessMode",
        attachment_mode: WireText<'a> = "AttachmentMode",
        /// 0 taken, 1 node detached, 2 controller detached, 3 ready to free, 4 unpublishing.
        state: i64 = "State",
        /// The leader's clock, unix nanoseconds (1.10 and newer).
        timestamp: i64 = "Timestamp",
        namespace: WireText<'a> = "Namespace",
    }
    CsiVolumeClaimBatch {
        claims: Vec<CsiVolumeClaim<'a>> = "Claims",
    }
    /// A job's share in a plugin, in a snapshot.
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
        /// The clock of the server that wrote the snapshot, unix nanoseconds.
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
