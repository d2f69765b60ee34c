//! The writes of the variables that a task's templates read, and of the ACL policies that let the task read them.

use super::cause::{ActChange, CauseLink, ChangedObject, ProblemCause};
use crate::acts::job_name;
use crate::acts::templates::variable_key;
use crate::doctor::cluster::view::ClusterView;
use crate::entry::body::details::VariableDetails;
use crate::fsm::table::{RowKey, TableName};
use crate::health::Mark;
use crate::health::acts::{ActTarget, RecentAct};
use crate::types::JobKey;

/// How a client begins to name a variable: `nomad.var.block(path@namespace.region)`.
pub const VARIABLE: &str = "nomad.var.block(";

/// The variables that a client's message names.
pub fn named_in(message: &str, job: &JobKey) -> Vec<RowKey> {
    let paths = message.split(VARIABLE).skip(1).filter_map(|rest| rest.split(')').next());
    paths.map(|path| variable_key(path, job)).collect()
}

/// The suspect writes and deletions of these variables, the newest last.
pub fn writes(cluster: &ClusterView<'_>, variables: &[RowKey], is_suspect: impl Fn(Mark) -> bool) -> Vec<ProblemCause> {
    let mut causes = Vec::new();
    for key in variables {
        let row = cluster.state.row(TableName::Variables, key);
        let logged = cluster.health.acts.on(&ActTarget::Variable(key.clone()));
        let stored = row.filter(|row| logged.iter().all(|act| act.at.index != row.indexes.modify)).map(|row| {
            let time = cluster.stored.value(row.origin).read::<VariableDetails<'_>>().modify_time;
            RecentAct::anonymous(Mark::at(row.indexes.modify, time))
        });
        let took_effect =
            |act: &&RecentAct| act.is_certain || row.is_some_and(|row| row.indexes.modify == act.at.index);
        for act in stored.iter().chain(logged).filter(took_effect).filter(|act| is_suspect(act.at)) {
            let change = match act.is_deletion {
                true => ActChange::Deleted,
                false if row.is_some_and(|row| row.indexes.create == act.at.index) => ActChange::Created,
                false => ActChange::Changed,
            };
            causes.push(cluster.act(act.at, act.by.as_ref(), ChangedObject::Variable(key.clone()), change).suspected());
        }
    }
    causes.sort_by_key(|cause| cause.index);
    causes.dedup_by_key(|cause| cause.index);
    causes
}

/// Why the task cannot read a variable that its error names: the variable is gone, or a policy no longer allows it.
pub fn denial(cluster: &ClusterView<'_>, job: &JobKey, message: &str, since: Mark) -> Option<ProblemCause> {
    let variables = named_in(message, job);
    let deletion = |key: &RowKey| {
        let cause = cluster.deletion(&ActTarget::Variable(key.clone()), ChangedObject::Variable(key.clone()));
        cause.filter(|cause| cause.index < since.index)
    };
    let is_denied =
        message.contains("403") || variables.iter().any(|key| cluster.state.row(TableName::Variables, key).is_some());
    let policy = || {
        let withdrawn = cluster
            .tracker
            .policies
            .withdrawn_from(job)
            .rfind(|policy| policy.at.index < since.index && variables.iter().any(|key| policy.covered(&key.id)))?;
        let object = ChangedObject::Policy { name: withdrawn.name.clone() };
        let change = if withdrawn.is_deletion { ActChange::Deleted } else { ActChange::Changed };
        let cause = cluster.act(withdrawn.at, withdrawn.by.as_ref(), object, change);
        Some(cause.linked(CauseLink::WorkloadPolicy { job: job_name(job) }))
    };
    let cause = is_denied.then(policy).flatten().or_else(|| variables.iter().find_map(deletion))?;
    Some(cause.linked(CauseLink::NamedInError))
}
