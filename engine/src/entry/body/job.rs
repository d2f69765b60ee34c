//! Job requests: register, deregister, stability, version tags, scaling events (docs/nomad/fsm.md 2.7, 3).

use super::deployment::DeploymentBody;
use super::eval::EvalBody;
use super::misc::NamedBody;
use crate::entry::content::Digest;
use crate::entry::wire::{Pairs, Wire, WireOffset, WireText, wire_struct};
use crate::evidence::msgpack::{Reader, Result};

wire_struct! {
    /// A job as an entry carries it; only what decides statuses, counts and lookups.
    JobBody {
        /// The namespace; empty in old entries, where it means `default`.
        namespace: WireText<'a> = "Namespace",
        id: WireText<'a> = "ID",
        parent_id: WireText<'a> = "ParentID",
        kind: WireText<'a> = "Type",
        /// The status that the writer put in: the heart of #10145.
        status: WireText<'a> = "Status",
        stop: bool = "Stop",
        dispatched: bool = "Dispatched",
        stable: bool = "Stable",
        version: u64 = "Version",
        /// The node pool (1.6 and newer), empty before.
        node_pool: WireText<'a> = "NodePool",
        /// The token of the dispatch that made this job (1.1.3 and newer).
        dispatch_token: WireText<'a> = "DispatchIdempotencyToken",
        periodic: Option<PeriodicBody<'a>> = "Periodic",
        parameterized: WireOffset = "ParameterizedJob",
        groups: Vec<GroupBody<'a>> = "TaskGroups",
        version_tag: Option<NamedBody<'a>> = "VersionTag",
        /// The writer's view; the FSM assigns its own, save inside allocations.
        create_index: u64 = "CreateIndex",
        modify_index: u64 = "ModifyIndex",
        job_modify_index: u64 = "JobModifyIndex",
        /// Unix nanoseconds.
        submit_time: i64 = "SubmitTime",
    }
    PeriodicBody {
        enabled: bool = "Enabled",
    }
    GroupBody {
        name: WireText<'a> = "Name",
        count: i64 = "Count",
        reschedule: Option<RescheduleBody<'a>> = "ReschedulePolicy",
        scaling: Option<ScalingBody<'a>> = "Scaling",
        csi_tasks: CsiTasks<'a> = "Tasks",
        host_volumes: HostVolumes<'a> = "Volumes",
    }
    ScalingBody {
        id: WireText<'a> = "ID",
        /// `horizontal`; empty in old entries, where it means that.
        kind: WireText<'a> = "Type",
        target: ScalingTargetBody<'a> = "Target",
        policy: Digest = "Policy",
        min: i64 = "Min",
        max: i64 = "Max",
        enabled: bool = "Enabled",
        create_index: u64 = "CreateIndex",
        modify_index: u64 = "ModifyIndex",
    }
    ScalingTargetBody {
        namespace: WireText<'a> = "Namespace",
        job: WireText<'a> = "Job",
        group: WireText<'a> = "Group",
        task: WireText<'a> = "Task",
    }
    /// What makes a task a CSI plugin.
    CsiPluginConfigBody {
        id: WireText<'a> = "ID",
        /// `controller`, `node` or `monolith`.
        kind: WireText<'a> = "Type",
    }
    VolumeRequestBody {
        /// `host` or `csi`.
        kind: WireText<'a> = "Type",
        source: WireText<'a> = "Source",
        /// Allocations that replace each other stay with one volume (1.10 and newer).
        sticky: bool = "Sticky",
        #[doc(hidden)]
        label: WireText<'a> = "Name",
        #[doc(hidden)]
        per_alloc: bool = "PerAlloc",
    }
    /// A reschedule policy, as far as deleting evaluations by filter asks (docs/nomad/fsm.md 2.9).
    RescheduleBody {
        attempts: i64 = "Attempts",
        unlimited: bool = "Unlimited",
    }
    JobRegister {
        job: Option<JobBody<'a>> = "Job",
        /// Compare JobModifyIndex first (decided in the FSM since 2.0.1).
        enforce_index: bool = "EnforceIndex",
        job_modify_index: u64 = "JobModifyIndex",
        preserve_counts: bool = "PreserveCounts",
        preserve_resources: bool = "PreserveResources",
        /// The evaluation that goes with it (0.12.1 and newer).
        eval: Option<EvalBody<'a>> = "Eval",
        /// The deployment that goes with it (1.5.0 and newer).
        deployment: Option<DeploymentBody<'a>> = "Deployment",
        namespace: WireText<'a> = "Namespace",
        idempotency_token: WireText<'a> = "IdempotencyToken",
        submission: WireOffset = "Submission",
    }
    JobDeregister {
        job_id: WireText<'a> = "JobID",
        purge: bool = "Purge",
        eval: Option<EvalBody<'a>> = "Eval",
        no_shutdown_delay: bool = "NoShutdownDelay",
        /// When the stop was submitted, in unix nanoseconds; 0 in old entries.
        submit_time: i64 = "SubmitTime",
        /// The namespace of the request; not defaulted.
        namespace: WireText<'a> = "Namespace",
    }
    JobBatchDeregister {
        jobs: Pairs<JobName<'a>, DeregisterOptions<'a>> = "Jobs",
        /// Evaluations, applied up to 1.7 only (#20510).
        evals: Vec<EvalBody<'a>> = "Evals",
        /// When the stop was submitted, in unix nanoseconds; 0 in old entries.
        submit_time: i64 = "SubmitTime",
    }
    JobName {
        namespace: WireText<'a> = "Namespace",
        id: WireText<'a> = "ID",
    }
    DeregisterOptions {
        purge: bool = "Purge",
    }
    JobStability {
        job_id: WireText<'a> = "JobID",
        job_version: u64 = "JobVersion",
        stable: bool = "Stable",
        /// The namespace of the request; not defaulted.
        namespace: WireText<'a> = "Namespace",
    }
    JobApplyTag {
        job_id: WireText<'a> = "JobID",
        /// The tag to take away, where `tag` is nil.
        name: WireText<'a> = "Name",
        tag: Option<NamedBody<'a>> = "Tag",
        version: u64 = "Version",
        /// Tag the current version (2.0.1 and newer).
        latest: bool = "Latest",
        /// The namespace of the request; empty means `default`.
        namespace: WireText<'a> = "Namespace",
    }
    ScalingEventRegister {
        namespace: WireText<'a> = "Namespace",
        job_id: WireText<'a> = "JobID",
        task_group: WireText<'a> = "TaskGroup",
        event: WireOffset = "ScalingEvent",
    }
}

/// The plugins that the tasks of a group run; most groups run none.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CsiTasks<'a>(pub Vec<CsiPluginConfigBody<'a>>);

impl<'a> Wire<'a> for CsiTasks<'a> {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        let mut out = Vec::new();
        r.items(|r| {
            let pairs = r.map()?.unwrap_or_default();
            for left in (0..pairs).rev() {
                if r.key()? == Some(b"CSIPluginConfig") {
                    out.extend(Option::<CsiPluginConfigBody<'_>>::read(r)?);
                    // Tasks are the larger part of most registers, and this key is one of the first of thirty. Nomad
                    // writes structs, in which no key stands twice, so there is no other to look for.
                    return r.skip_values(2 * left);
                }
                r.skip()?;
            }
            Ok(())
        })?;
        Ok(CsiTasks(out))
    }
}

/// The host volumes among those that a group asks for; most groups ask for none.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HostVolumes<'a>(pub Vec<VolumeRequestBody<'a>>);

impl<'a> Wire<'a> for HostVolumes<'a> {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        let mut out = Vec::new();
        r.fields(|_, r| {
            let request = VolumeRequestBody::read(r)?;
            if request.kind == "host" {
                out.push(request);
            }
            Ok(())
        })?;
        Ok(HostVolumes(out))
    }
}
