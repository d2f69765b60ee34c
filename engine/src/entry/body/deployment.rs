//! The bodies of requests about deployments: status updates, promotions, health and deletions (docs/nomad/fsm.md 2.13).

use super::eval::EvalBody;
use super::job::JobBody;
use crate::entry::wire::{Pairs, WireText, wire_struct};
use crate::evidence::time::GoTime;

wire_struct! {
    DeploymentBody {
        id: WireText<'a> = "ID",
        namespace: WireText<'a> = "Namespace",
        job_id: WireText<'a> = "JobID",
        job_version: u64 = "JobVersion",
        job_create_index: u64 = "JobCreateIndex",
        job_modify_index: u64 = "JobModifyIndex",
        job_spec_modify_index: u64 = "JobSpecModifyIndex",
        /// A status such as `running`, `paused`, `successful`, `failed` or `cancelled`.
        status: WireText<'a> = "Status",
        status_description: WireText<'a> = "StatusDescription",
        groups: Pairs<WireText<'a>, DeploymentGroupBody<'a>> = "TaskGroups",
        /// The time by the writer's clock, in Unix nanoseconds.
        modify_time: i64 = "ModifyTime",
    }
    DeploymentGroupBody {
        progress_deadline: i64 = "ProgressDeadline",
        require_progress_by: GoTime = "RequireProgressBy",
        promoted: bool = "Promoted",
        placed_canaries: Option<Vec<WireText<'a>>> = "PlacedCanaries",
        desired_canaries: i64 = "DesiredCanaries",
        placed_allocs: i64 = "PlacedAllocs",
        healthy_allocs: i64 = "HealthyAllocs",
        unhealthy_allocs: i64 = "UnhealthyAllocs",
    }
    DeploymentUpdateBody {
        deployment_id: WireText<'a> = "DeploymentID",
        status: WireText<'a> = "Status",
        status_description: WireText<'a> = "StatusDescription",
        /// The time by the writer's clock, in Unix nanoseconds (1.9.2 and newer).
        updated_at: i64 = "UpdatedAt",
    }
    DeploymentStatusUpdate {
        eval: Option<EvalBody<'a>> = "Eval",
        update: DeploymentUpdateBody<'a> = "DeploymentUpdate",
        job: Option<JobBody<'a>> = "Job",
    }
    DeploymentPromote {
        deployment_id: WireText<'a> = "DeploymentID",
        all: bool = "All",
        groups: Vec<WireText<'a>> = "Groups",
        /// The time by the writer's clock, in Unix nanoseconds (1.9.2 and newer).
        promoted_at: i64 = "PromotedAt",
        eval: Option<EvalBody<'a>> = "Eval",
    }
    DeploymentAllocHealth {
        deployment_id: WireText<'a> = "DeploymentID",
        healthy: Vec<WireText<'a>> = "HealthyAllocationIDs",
        unhealthy: Vec<WireText<'a>> = "UnhealthyAllocationIDs",
        timestamp: GoTime = "Timestamp",
        update: Option<DeploymentUpdateBody<'a>> = "DeploymentUpdate",
        job: Option<JobBody<'a>> = "Job",
        eval: Option<EvalBody<'a>> = "Eval",
    }
    DeploymentDelete {
        deployments: Vec<WireText<'a>> = "Deployments",
    }
}
