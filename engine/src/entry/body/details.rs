//! Fields that the state machine skips, but that explain why a job or a node is in trouble.

use crate::entry::wire::{Pairs, WireText, wire_struct};
use crate::evidence::time::GoTime;

wire_struct! {
    EvalDetails {
        failed_groups: Pairs<WireText<'a>, PlacementMetric<'a>> = "FailedTGAllocs",
        /// Unix nanoseconds.
        create_time: i64 = "CreateTime",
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
        /// Unix nanoseconds.
        create_time: i64 = "CreateTime",
    }
    RescheduleTracker {
        events: Vec<RescheduleEvent<'a>> = "Events",
    }
    RescheduleEvent {
        /// Unix nanoseconds.
        time: i64 = "RescheduleTime",
    }
    AllocResources {
        shared: SharedResources<'a> = "Shared",
    }
    SharedResources {
        ports: Vec<AllocPort<'a>> = "Ports",
    }
    AllocPort {
        number: i64 = "Value",
    }
    NodeDetails {
        name: WireText<'a> = "Name",
        datacenter: WireText<'a> = "Datacenter",
        class: WireText<'a> = "NodeClass",
        attributes: Pairs<WireText<'a>, WireText<'a>> = "Attributes",
        meta: Pairs<WireText<'a>, WireText<'a>> = "Meta",
    }
    NodeEventDetails {
        message: WireText<'a> = "Message",
        timestamp: GoTime = "Timestamp",
    }
    DrainDetails {
        /// Zero without a deadline.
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
    VariableDetails {
        key_id: WireText<'a> = "KeyID",
        /// Unix nanoseconds.
        modify_time: i64 = "ModifyTime",
    }
}
