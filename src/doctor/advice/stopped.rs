//! Words the hint to start another job again, whose stop took away a service or a plugin that a failing job needs.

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
use crate::doctor::types::commands::NomadCommand;

/// Returns `None` unless a cause is the stop of another job or its scaling to 0, and that job has not been started
/// again.
pub fn hint(job: &CheckedJob<'_>, symptoms: &JobSymptoms<'_>, inputs: &mut AdviceInputs) -> Option<ProblemHint> {
    let mut causes = symptoms.causes().filter(|cause| cause.through.is_some());
    job.cluster.state.as_far_as_known(|| causes.find_map(|cause| hint_to_undo(cause, job, inputs)))
}

fn hint_to_undo(cause: &ProblemCause, job: &CheckedJob<'_>, inputs: &mut AdviceInputs) -> Option<ProblemHint> {
    let act = cause.act.as_deref()?;
    let ChangedObject::Job(key) = &act.object else { return None };
    inputs.dependencies.insert(CheckTarget::Job(key.clone()));
    let provider = CheckedJob::new(job.cluster, job.cluster.state.job(key)?);
    let scope = CommandScope { region: &job.cluster.region(), job: key };
    let name = job_name(key);
    let sender = cause.by.as_deref().map(sender_words);
    let hint = |act: String, command: NomadCommand| {
        ProblemHint::new(format!("{act}. If that was a mistake, "), command.line(), " starts it again.")
    };
    if act.change == ActChange::Stopped && provider.row.stop {
        // Only newer versions of Nomad have `nomad job start`.
        let version = provider.own_history().jobs().rfind(|version| !version.stop)?.version;
        let stop = match sender {
            Some(sender) => format!("{sender} stopped {name}"),
            None => format!("{name} was stopped"),
        };
        return Some(hint(stop, scope.for_job("job revert").with(version)));
    }
    let command = cause.job_changes().iter().find_map(|change| match change {
        JobChange::Count { group, from, to: 0 } if !provider.row.stop && provider.group(group)?.count == 0 => {
            Some(scope.for_job("job scale").with(group).with(from))
        }
        _ => None,
    })?;
    let scaling = match sender {
        Some(sender) => format!("{sender} scaled {name} to 0"),
        None => format!("{name} was scaled to 0"),
    };
    Some(hint(scaling, command))
}
