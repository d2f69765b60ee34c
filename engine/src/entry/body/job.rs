//! The bodies of requests about jobs: registration, deregistration, stability, version tags and scaling events
//! (docs/nomad/fsm.md 2.7, 3).

use super::deployment::DeploymentBody;
use super::eval::EvalBody;
use super::misc::NamedBody;
use crate::entry::content::Digest;
use crate::entry::wire::{Pairs, Wire, WireOffset, WireText, wire_struct};
use crate::evidence::msgpack::{Reader, Result};

wire_struct! {
    /// A job as an entry carries it, with only the fields that decide statuses, counts and lookups.
    JobBody {
        /// The job's namespace. In old entries it is empty, which means `default`.
        namespace: WireText<'a> = "Namespace",
        id: WireText<'a> = "ID",
        parent_id: WireText<'a> = "ParentID",
        kind: WireText<'a> = "Type",
        /// The status with which the job arrives. A new child that arrives with one causes nomad#10145.
        status: WireText<'a> = "Status",
        stop: bool = "Stop",
        dispatched: bool = "Dispatched",
        stable: bool = "Stable",
        version: u64 = "Version",
        /// The job's node pool. It is empty before 1.6.
        node_pool: WireText<'a> = "NodePool",
        /// The token of the dispatch that made this job (1.1.3 and newer).
        dispatch_token: WireText<'a> = "DispatchIdempotencyToken",
        periodic: Option<PeriodicBody<'a>> = "Periodic",
        parameterized: WireOffset = "ParameterizedJob",
        groups: Vec<GroupBody<'a>> = "TaskGroups",
        version_tag: Option<NamedBody<'a>> = "VersionTag",
        /// The three indexes are those that the writer saw. The state machine assigns new ones, except to the copy of a
        /// job inside an allocation.
        create_index: u64 = "CreateIndex",
        modify_index: u64 = "ModifyIndex",
        job_modify_index: u64 = "JobModifyIndex",
        /// The time in Unix nanoseconds.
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
        /// The type, such as `horizontal`. In old entries it is empty, which means `horizontal`.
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
    /// The configuration that makes a task a CSI plugin.
    CsiPluginConfigBody {
        id: WireText<'a> = "ID",
        /// `controller`, `node` or `monolith`.
        kind: WireText<'a> = "Type",
    }
    VolumeRequestBody {
        /// `host` or `csi`.
        kind: WireText<'a> = "Type",
        source: WireText<'a> = "Source",
        /// True if a replacement allocation gets the same volume as the allocation before it (1.10 and newer).
        sticky: bool = "Sticky",
        #[doc(hidden)]
        label: WireText<'a> = "Name",
        #[doc(hidden)]
        per_alloc: bool = "PerAlloc",
    }
    /// The part of a reschedule policy that deleting evaluations by filter depends on (docs/nomad/fsm.md 2.9).
    RescheduleBody {
        attempts: i64 = "Attempts",
        unlimited: bool = "Unlimited",
    }
    JobRegister {
        job: Option<JobBody<'a>> = "Job",
        /// True if the stored job must have `job_modify_index`. The state machine checks that since 2.0.1.
        enforce_index: bool = "EnforceIndex",
        job_modify_index: u64 = "JobModifyIndex",
        preserve_counts: bool = "PreserveCounts",
        preserve_resources: bool = "PreserveResources",
        /// The evaluation that is written with the job (0.12.1 and newer).
        eval: Option<EvalBody<'a>> = "Eval",
        /// The deployment that is written with the job (1.5.0 and newer).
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
        /// When the stop was submitted, in Unix nanoseconds. It is 0 in old entries.
        submit_time: i64 = "SubmitTime",
        /// The namespace of the request. An empty one does not mean `default`.
        namespace: WireText<'a> = "Namespace",
    }
    JobBatchDeregister {
        jobs: Pairs<JobName<'a>, DeregisterOptions<'a>> = "Jobs",
        /// Only releases up to 1.7 apply these evaluations (nomad#20510).
        evals: Vec<EvalBody<'a>> = "Evals",
        /// When the stop was submitted, in Unix nanoseconds. It is 0 in old entries.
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
        /// The namespace of the request. An empty one does not mean `default`.
        namespace: WireText<'a> = "Namespace",
    }
    JobApplyTag {
        job_id: WireText<'a> = "JobID",
        /// The name of the tag to remove, if `tag` is nil.
        name: WireText<'a> = "Name",
        tag: Option<NamedBody<'a>> = "Tag",
        version: u64 = "Version",
        /// True if the request tags the job's current version (2.0.1 and newer).
        latest: bool = "Latest",
        /// The namespace of the request. An empty one means `default`.
        namespace: WireText<'a> = "Namespace",
    }
    ScalingEventRegister {
        namespace: WireText<'a> = "Namespace",
        job_id: WireText<'a> = "JobID",
        task_group: WireText<'a> = "TaskGroup",
        event: WireOffset = "ScalingEvent",
    }
}

/// The CSI plugins that the tasks of a group run. Most groups run none.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CsiTasks<'a>(pub Vec<CsiPluginConfigBody<'a>>);

impl<'a> Wire<'a> for CsiTasks<'a> {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        let mut plugins = Vec::new();
        r.items(|r| {
            let pairs = r.map()?.unwrap_or_default();
            for pairs_left in (0..pairs).rev() {
                if r.key()? == Some(b"CSIPluginConfig") {
                    if let Some(plugin) = Option::<CsiPluginConfigBody<'_>>::read(r)? {
                        plugins.push(plugin);
                    }
                    // Tasks are the larger part of most registrations, and this key is one of the first of thirty. No
                    // key occurs twice in a struct, so the rest of the task can be skipped without comparing its keys.
                    return r.skip_values(2 * pairs_left);
                }
                r.skip()?;
            }
            Ok(())
        })?;
        Ok(CsiTasks(plugins))
    }
}

/// A group's requests for host volumes, without those for CSI volumes. Most groups have none.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HostVolumes<'a>(pub Vec<VolumeRequestBody<'a>>);

impl<'a> Wire<'a> for HostVolumes<'a> {
    fn read(r: &mut Reader<'a>) -> Result<Self> {
        let mut requests = Vec::new();
        r.fields(|_, r| {
            let request = VolumeRequestBody::read(r)?;
            if request.kind == "host" {
                requests.push(request);
            }
            Ok(())
        })?;
        Ok(HostVolumes(requests))
    }
}
