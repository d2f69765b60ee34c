//! Evaluation requests: update, delete (docs/nomad/fsm.md 2.8, 2.9).

use crate::entry::wire::{NotEmpty, Pairs, WireText, wire_struct};

wire_struct! {
    EvalBody {
        id: WireText<'a> = "ID",
        namespace: WireText<'a> = "Namespace",
        job_id: WireText<'a> = "JobID",
        kind: WireText<'a> = "Type",
        /// Why it was made, such as `job-register`.
        triggered_by: WireText<'a> = "TriggeredBy",
        /// `pending`, `blocked`, `complete`, `failed` or `canceled`.
        status: WireText<'a> = "Status",
        /// The entry that changed the job, for an evaluation that a change caused.
        job_modify_index: u64 = "JobModifyIndex",
        node_id: WireText<'a> = "NodeID",
        deployment_id: WireText<'a> = "DeploymentID",
        priority: i64 = "Priority",
        failed_groups: NotEmpty = "FailedTGAllocs",
        queued: Pairs<WireText<'a>, i64> = "QueuedAllocations",
        /// The scheduler's clock, unix nanoseconds.
        modify_time: i64 = "ModifyTime",
        /// The state that the scheduler saw; proves that index committed (docs/nomad/storage.md 7, 3).
        snapshot_index: u64 = "SnapshotIndex",
        #[doc(hidden)]
        create_index: u64 = "CreateIndex",
        #[doc(hidden)]
        modify_index: u64 = "ModifyIndex",
    }
    EvalUpdate {
        evals: Vec<EvalBody<'a>> = "Evals",
    }
    EvalDelete {
        evals: Vec<WireText<'a>> = "Evals",
        allocs: Vec<WireText<'a>> = "Allocs",
        /// By an operator; needs the eval broker paused (1.3.2 and newer).
        user_initiated: bool = "UserInitiated",
        /// A filter expression instead of IDs (1.4.3 and newer).
        filter: WireText<'a> = "Filter",
        per_page: i64 = "PerPage",
        next_token: WireText<'a> = "NextToken",
    }
    /// The evaluations of any request.
    CarriedEvals {
        eval: Option<EvalBody<'a>> = "Eval",
        evals: Vec<EvalBody<'a>> = "Evals",
        preemptions: Vec<EvalBody<'a>> = "PreemptionEvals",
    }
}
