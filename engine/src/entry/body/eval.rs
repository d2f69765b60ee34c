//! The bodies of the requests that update and delete evaluations (docs/nomad/fsm.md 2.8, 2.9).

use crate::entry::wire::{NotEmpty, Pairs, WireText, wire_struct};

wire_struct! {
    EvalBody {
        id: WireText<'a> = "ID",
        namespace: WireText<'a> = "Namespace",
        job_id: WireText<'a> = "JobID",
        kind: WireText<'a> = "Type",
        /// The reason for the evaluation, such as `job-register`.
        triggered_by: WireText<'a> = "TriggeredBy",
        /// `pending`, `blocked`, `complete`, `failed` or `canceled`.
        status: WireText<'a> = "Status",
        /// The index of the entry that changed the job, if such a change caused the evaluation.
        job_modify_index: u64 = "JobModifyIndex",
        node_id: WireText<'a> = "NodeID",
        deployment_id: WireText<'a> = "DeploymentID",
        priority: i64 = "Priority",
        failed_groups: NotEmpty = "FailedTGAllocs",
        queued: Pairs<WireText<'a>, i64> = "QueuedAllocations",
        /// The time by the scheduler's clock, in Unix nanoseconds.
        modify_time: i64 = "ModifyTime",
        /// The index of the state that the scheduler saw. It proves that this index was committed
        /// (docs/nomad/storage.md 7, 3).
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
        /// True if an operator asked for the deletion, which requires a paused eval broker (1.3.2 and newer).
        user_initiated: bool = "UserInitiated",
        /// A filter expression that selects the evaluations in place of their IDs (1.4.3 and newer).
        filter: WireText<'a> = "Filter",
        per_page: i64 = "PerPage",
        next_token: WireText<'a> = "NextToken",
    }
    /// The evaluations that a request of any type carries.
    CarriedEvals {
        eval: Option<EvalBody<'a>> = "Eval",
        evals: Vec<EvalBody<'a>> = "Evals",
        preemptions: Vec<EvalBody<'a>> = "PreemptionEvals",
    }
}
