//! The bodies of requests about allocations: client updates, plans and desired transitions (docs/nomad/fsm.md 2.10,
//! 2.11).

use super::deployment::{DeploymentBody, DeploymentUpdateBody};
use super::eval::EvalBody;
use super::job::JobBody;
use crate::entry::wire::{NotEmpty, Pairs, Wire, WireOffset, WireText, kept_struct, wire_struct};
use crate::evidence::msgpack::{Reader, Result};
use crate::evidence::time::GoTime;
use crate::types::Index;

wire_struct! {
    AllocBody {
        id: WireText<'a> = "ID",
        /// The job's namespace. Client updates leave it out.
        namespace: WireText<'a> = "Namespace",
        eval_id: WireText<'a> = "EvalID",
        node_id: WireText<'a> = "NodeID",
        job_id: WireText<'a> = "JobID",
        /// The job as the scheduler saw it. It is nil if the plan carries one job for all its allocations.
        job: Option<JobBody<'a>> = "Job",
        task_group: WireText<'a> = "TaskGroup",
        desired_status: WireText<'a> = "DesiredStatus",
        desired_description: WireText<'a> = "DesiredDescription",
        desired_transition: Transition = "DesiredTransition",
        client_status: WireText<'a> = "ClientStatus",
        client_description: WireText<'a> = "ClientDescription",
        deployment_id: WireText<'a> = "DeploymentID",
        deployment_status: Option<Health> = "DeploymentStatus",
        previous_allocation: WireText<'a> = "PreviousAllocation",
        next_allocation: WireText<'a> = "NextAllocation",
        followup_eval_id: WireText<'a> = "FollowupEvalID",
        preempted_by: WireText<'a> = "PreemptedByAllocation",
        alloc_states: AllocStates = "AllocStates",
        /// The time by the writer's clock, in Unix nanoseconds.
        modify_time: i64 = "ModifyTime",
        alloc_modify_index: u64 = "AllocModifyIndex",
        #[doc(hidden)]
        create_index: u64 = "CreateIndex",
        #[doc(hidden)]
        modify_index: u64 = "ModifyIndex",
        task_states: WireOffset = "TaskStates",
        allocated_resources: WireOffset = "AllocatedResources",
        reschedule_tracker: RescheduleTrackerBody<'a> = "RescheduleTracker",
    }
    #[doc(hidden)]
    RescheduleTrackerBody {
        events: NotEmpty = "Events",
    }
    AllocStateBody {
        /// The field whose value this state records. 0 is the client status.
        field: u64 = "Field",
        value: WireText<'a> = "Value",
    }
    AllocUpdate {
        allocs: Vec<AllocBody<'a>> = "Alloc",
        evals: Vec<EvalBody<'a>> = "Evals",
        /// The job for the allocations that carry none. Only AllocUpdate (8) has it, and not a client update.
        job: Option<JobBody<'a>> = "Job",
    }
    ApplyPlanResults {
        /// The stops and placements, in plans from releases before 0.9.2.
        allocs: Vec<AllocBody<'a>> = "Alloc",
        stopped: Vec<AllocBody<'a>> = "AllocsStopped",
        updated: Vec<AllocBody<'a>> = "AllocsUpdated",
        preempted: Vec<AllocBody<'a>> = "AllocsPreempted",
        /// The preempted allocations, in plans from releases before 0.9.2.
        node_preemptions: Vec<AllocBody<'a>> = "NodePreemptions",
        job: Option<JobBody<'a>> = "Job",
        deployment: Option<DeploymentBody<'a>> = "Deployment",
        deployment_updates: Vec<DeploymentUpdateBody<'a>> = "DeploymentUpdates",
        eval_id: WireText<'a> = "EvalID",
        preemption_evals: Vec<EvalBody<'a>> = "PreemptionEvals",
        /// Nodes that rejected too many plans (1.3.2 and newer).
        ineligible_nodes: Vec<WireText<'a>> = "IneligibleNodes",
        /// The time by the leader's clock, in Unix nanoseconds (1.3.2 and newer).
        updated_at: i64 = "UpdatedAt",
    }
    DesiredTransitions {
        allocs: Pairs<WireText<'a>, Transition> = "Allocs",
        evals: Vec<EvalBody<'a>> = "Evals",
    }
}

kept_struct! {
    /// Flags that ask the scheduler to move an allocation.
    #[derive(Default)]
    Transition {
        migrate: Option<bool> = "Migrate",
        reschedule: Option<bool> = "Reschedule",
        force_reschedule: Option<bool> = "ForceReschedule",
        no_shutdown_delay: Option<bool> = "NoShutdownDelay",
        migrate_disable_placement: Option<bool> = "MigrateDisablePlacement",
    }
    /// An allocation's health in its deployment.
    #[derive(Default)]
    Health {
        /// `None` while the health is undecided.
        healthy: Option<bool> = "Healthy",
        timestamp: GoTime = "Timestamp",
        canary: bool = "Canary",
        modify_index: Index = "ModifyIndex",
    }
}

/// The position of an allocation's `AllocStates`, and whether they show that it was disconnected (docs/nomad/fsm.md
/// 2.10, corrections).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AllocStates {
    /// The offset of the list in the entry's payload, or `None` if the list is nil.
    pub place: WireOffset,
    /// True if the last client status in the list is `unknown`.
    pub disconnected: bool,
}

/// The value of [`AllocStateBody::field`] in a state that records the client status.
const CLIENT_STATUS_FIELD: u64 = 0;

impl<'a> Wire<'a> for AllocStates {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        let place = WireOffset::read(&mut r.clone())?;
        let states = Vec::<AllocStateBody<'a>>::read(r)?;
        let last_status = states.iter().rfind(|state| state.field == CLIENT_STATUS_FIELD);
        Ok(AllocStates { place, disconnected: last_status.is_some_and(|state| state.value == "unknown") })
    }
}
