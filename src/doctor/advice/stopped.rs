//! The other job whose stop took away a service or a plugin that a failing job needs.

use super::AdviceInputs;
use super::steps::CommandScope;
use super::symptoms::JobSymptoms;
use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::job_name;
use crate::cluster::acts::senders::sender_words;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::cluster::acts::{ActChange, ChangedObject};
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::problems::hint::ProblemHint;

/// Returns `None` if the job has been started again.
pub fn hint(job: &CheckedJob<'_>, symptoms: &JobSymptoms<'_>, inputs: &mut AdviceInputs) -> Option<ProblemHint> {
    let mut causes = symptoms.causes().filter(|cause| cause.through.is_some());
    job.cluster.state.as_far_as_known(|| causes.find_map(|cause| undoing(cause, job, inputs)))
}

fn undoing(cause: &ProblemCause, job: &CheckedJob<'_>, inputs: &mut AdviceInputs) -> Option<ProblemHint> {
    let act = cause.act.as_deref()?;
    let ChangedObject::Job(key) = &act.object else { return None };
    inputs.dependencies.insert(CheckTarget::Job(key.clone()));
    let other = CheckedJob::new(job.cluster, job.cluster.state.job(key)?);
    let scope = CommandScope { region: &job.cluster.region(), job: key };
    let (verb, rest, command) = if act.change == ActChange::Stopped && other.row.stop {
        // Only newer versions of Nomad have `nomad job start`.
        let version = other.own_history().jobs().rfind(|version| !version.stop)?.version;
        ("stopped", "", scope.for_job("job revert").with(version))
    } else {
        cause.job_changes().iter().find_map(|change| match change {
            JobChange::Count { group, from, to: 0 } if !other.row.stop && other.group(group)?.count == 0 => {
                Some(("scaled", " to 0", scope.for_job("job scale").with(group).with(from)))
            }
            _ => None,
        })?
    };
    let act = match &cause.by {
        Some(by) => format!("{} {verb} {}{rest}", sender_words(by), job_name(key)),
        None => format!("{} was {verb}{rest}", job_name(key)),
    };
    Some(ProblemHint::new(format!("{act}. If that was a mistake, "), command.line(), " starts it again."))
}
