//! The other job whose stop took away a service or a plugin that a failing job needs.

use super::AdviceInputs;
use super::symptoms::JobSymptoms;
use crate::acts::job_changes::JobChange;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::cluster::acts::{ActChange, ChangedObject};
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::targets::CheckTarget;
use crate::types::JobKey;

#[derive(Clone, Debug, PartialEq)]
pub struct StoppedJob {
    pub job: JobKey,
    pub by: Option<String>,
    pub start: JobStart,
}

/// What starts the job again.
#[derive(Clone, Debug, PartialEq)]
pub enum JobStart {
    /// This version was the last before the stop. Only newer versions of Nomad have `nomad job start`.
    Version(u64),
    /// The group had this count before it was scaled to 0.
    Count { group: String, count: i64 },
}

impl StoppedJob {
    /// Returns `None` if the job has been started again.
    pub fn of(job: &CheckedJob<'_>, symptoms: &JobSymptoms<'_>, inputs: &mut AdviceInputs) -> Option<Self> {
        let mut causes = symptoms.causes().filter(|cause| cause.through.is_some());
        job.cluster.state.as_far_as_known(|| causes.find_map(|cause| StoppedJob::by(cause, job, inputs)))
    }

    fn by(cause: &ProblemCause, job: &CheckedJob<'_>, inputs: &mut AdviceInputs) -> Option<Self> {
        let act = cause.act.as_deref()?;
        let ChangedObject::Job(key) = &act.object else { return None };
        inputs.dependencies.insert(CheckTarget::Job(key.clone()));
        let other = CheckedJob::new(job.cluster, job.cluster.state.job(key)?);
        let start = if act.change == ActChange::Stopped && other.row.stop {
            JobStart::Version(other.own_history().jobs().rfind(|version| !version.stop)?.version)
        } else {
            cause.job_changes().iter().find_map(|change| match change {
                JobChange::Count { group, from, to: 0 } if !other.row.stop && other.group(group)?.count == 0 => {
                    Some(JobStart::Count { group: group.clone(), count: *from })
                }
                _ => None,
            })?
        };
        Some(StoppedJob { job: key.clone(), by: cause.by.clone(), start })
    }
}
