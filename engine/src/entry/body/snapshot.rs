//! Snapshot records whose structs no request carries (docs/nomad/fsm.md 5, docs/nomad/state-rows.md 3.6, 3.7, 6.1).

use crate::entry::wire::{Pairs, WireText, kept_struct, wire_struct};
use crate::evidence::time::GoTime;

wire_struct! {
    IndexBody {
        key: WireText<'a> = "Key",
        value: u64 = "Value",
    }
    /// The fields that identify a record, and its indexes. Each type of record has only some of these fields.
    RecordBody {
        id: WireText<'a> = "ID",
        name: WireText<'a> = "Name",
        namespace: WireText<'a> = "Namespace",
        job_id: WireText<'a> = "JobID",
        accessor: WireText<'a> = "Accessor",
        accessor_id: WireText<'a> = "AccessorID",
        key_id: WireText<'a> = "KeyID",
        path: WireText<'a> = "Path",
        create_index: u64 = "CreateIndex",
        modify_index: u64 = "ModifyIndex",
    }
    PeriodicLaunchBody {
        launch: GoTime = "Launch",
    }
    JobSummaryBody {
        job_id: WireText<'a> = "JobID",
        namespace: WireText<'a> = "Namespace",
        groups: Pairs<WireText<'a>, GroupSummary> = "Summary",
        /// The job's children by status. It is nil after a reconcile, unless the job is a parent.
        children: Option<Children> = "Children",
    }
    ScalingEventsBody {
        events: Pairs<WireText<'a>, Vec<ScalingEventBody<'a>>> = "ScalingEvents",
    }
    ScalingEventBody {
        create_index: u64 = "CreateIndex",
    }
    VariablesQuotaBody {
        size: i64 = "Size",
    }
}

kept_struct! {
    /// A parent's children by status. Nomad never clamps these, so they can be negative (docs/nomad/fsm.md 2.4).
    #[derive(Default)]
    Children {
        pending: i64 = "Pending",
        running: i64 = "Running",
        /// This count includes purged children, so it only grows.
        dead: i64 = "Dead",
    }
    /// A task group's allocations by client status, as the job summary counts them.
    GroupSummary {
        /// `None` after a reconcile, because a scheduler that ran inside the server decided the number.
        queued: Option<i64> = "Queued",
        /// `complete` and `failed` only grow.
        complete: i64 = "Complete",
        failed: i64 = "Failed",
        running: i64 = "Running",
        starting: i64 = "Starting",
        lost: i64 = "Lost",
        /// Nomad counts this status since 1.3.
        unknown: i64 = "Unknown",
    }
}
