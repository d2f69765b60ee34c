//! The bodies of requests about nodes (docs/nomad/fsm.md 2.14, docs/nomad/state-rows.md 5).

use super::misc::IdBody;
use super::volume::CsiInfoBody;
use crate::entry::wire::{Pairs, WireOffset, WireText, wire_struct};
use crate::evidence::time::GoTime;

wire_struct! {
    NodeBody {
        id: WireText<'a> = "ID",
        /// The node's pool (1.6 and newer).
        node_pool: WireText<'a> = "NodePool",
        /// `initializing`, `ready`, `down` or `disconnected`.
        status: WireText<'a> = "Status",
        eligibility: WireText<'a> = "SchedulingEligibility",
        drain: Option<DrainBody<'a>> = "DrainStrategy",
        /// The time by the writer's clock, in Unix seconds.
        status_updated_at: i64 = "StatusUpdatedAt",
        last_missed_heartbeat_index: u64 = "LastMissedHeartbeatIndex",
        last_alloc_update_index: u64 = "LastAllocUpdateIndex",
        /// The key that signed the node's identity (1.11 and newer).
        identity_signing_key_id: WireText<'a> = "IdentitySigningKeyID",
        csi_controllers: Pairs<WireText<'a>, CsiInfoBody<'a>> = "CSIControllerPlugins",
        csi_nodes: Pairs<WireText<'a>, CsiInfoBody<'a>> = "CSINodePlugins",
        /// The host volumes by name. A dynamic volume has an ID, and one from the node's configuration has none.
        host_volumes: Pairs<WireText<'a>, IdBody<'a>> = "HostVolumes",
        /// True if the node's dynamic host volumes are deleted with it (1.10.2 and newer).
        gc_volumes: bool = "GCVolumesOnNodeGC",
        events: Vec<NodeEventBody<'a>> = "Events",
        last_drain: Option<LastDrainBody<'a>> = "LastDrain",
    }
    NodeEventBody {
        create_index: u64 = "CreateIndex",
    }
    LastDrainBody {
        started_at: GoTime = "StartedAt",
        updated_at: GoTime = "UpdatedAt",
        status: WireText<'a> = "Status",
        accessor_id: WireText<'a> = "AccessorID",
        meta: WireOffset = "Meta",
    }
    NamedNode {
        id: WireText<'a> = "ID",
        name: WireText<'a> = "Name",
    }
    NodeName {
        node: Option<NamedNode<'a>> = "Node",
    }
    NodeRegister {
        node: Option<NodeBody<'a>> = "Node",
        /// True if Nomad creates the node's pool unless it exists (1.6 and newer).
        create_node_pool: bool = "CreateNodePool",
    }
    NodeDeregister {
        node_id: WireText<'a> = "NodeID",
    }
    NodeBatchDeregister {
        node_ids: Vec<WireText<'a>> = "NodeIDs",
    }
    NodeUpdateStatus {
        node_id: WireText<'a> = "NodeID",
        status: WireText<'a> = "Status",
        event: WireOffset = "NodeEvent",
        /// The time by the writer's clock, in Unix seconds.
        updated_at: i64 = "UpdatedAt",
        /// The key that signed the node's identity (1.11 and newer).
        identity_signing_key_id: WireText<'a> = "IdentitySigningKeyID",
    }
    NodeUpdateDrain {
        node_id: WireText<'a> = "NodeID",
        drain: Option<DrainBody<'a>> = "DrainStrategy",
        mark_eligible: bool = "MarkEligible",
        event: WireOffset = "NodeEvent",
        /// The time by the writer's clock, in Unix seconds.
        updated_at: i64 = "UpdatedAt",
        updated_by: WireText<'a> = "UpdatedBy",
        meta: WireOffset = "Meta",
    }
    DrainBody {
        started_at: GoTime = "StartedAt",
    }
    BatchNodeUpdateDrain {
        updates: Pairs<WireText<'a>, NodeUpdateDrain<'a>> = "Updates",
        events: Pairs<WireText<'a>, WireOffset> = "NodeEvents",
        /// The time by the writer's clock, in Unix seconds.
        updated_at: i64 = "UpdatedAt",
    }
    NodeUpdateEligibility {
        node_id: WireText<'a> = "NodeID",
        eligibility: WireText<'a> = "Eligibility",
        event: WireOffset = "NodeEvent",
        /// The time by the writer's clock, in Unix seconds.
        updated_at: i64 = "UpdatedAt",
    }
    UpsertNodeEvents {
        events: Pairs<WireText<'a>, Vec<WireOffset>> = "NodeEvents",
    }
}
