//! Proposes the writes of the variables that a task's templates read, and of the ACL policies that let it read them.

use super::tasks::TaskSymptom;
use crate::cluster::acts::job_name;
use crate::cluster::health::Mark;
use crate::cluster::health::acts::{ActTarget, RecentAct};
use crate::cluster::health::thresholds::REPORT_DELAY;
use crate::cluster::model::JobModel;
use crate::cluster::model::templates::variable_key;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::CauseLink;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::cluster::acts::{ActChange, ChangedObject, KnownAct};
use crate::doctor::cluster::errors::{ClientError, FailureReason};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::view::ClusterView;
use crate::entry::body::details::VariableDetails;
use crate::fsm::table::{RowKey, TableName};
use crate::rows::Row;

/// Returns the writes and deletions of these variables whose moments `is_suspect` accepts, the newest last.
fn writes(cluster: &ClusterView<'_>, variables: &[RowKey], is_suspect: impl Fn(Mark) -> bool) -> Vec<KnownAct> {
    let mut writes = Vec::new();
    for key in variables {
        let row = cluster.state.row(TableName::Variables, key);
        let logged = cluster.health.acts.on(&ActTarget::Variable(key.clone()));
        // The row shows its last write, even if the log lacks that entry.
        let stored = row.filter(|row| logged.iter().all(|act| act.at.index != row.indexes.modify)).map(|row| {
            let time = cluster.stored.value(row.origin).read::<VariableDetails<'_>>().modify_time;
            RecentAct::anonymous(Mark::at(row.indexes.modify, time))
        });
        let took_effect =
            |act: &&RecentAct| act.is_certain || row.is_some_and(|row| row.indexes.modify == act.at.index);
        for act in stored.iter().chain(logged).filter(took_effect).filter(|act| is_suspect(act.at)) {
            let change = if act.is_deletion {
                ActChange::Deleted
            } else if row.is_some_and(|row| row.indexes.create == act.at.index) {
                ActChange::Created
            } else {
                ActChange::Changed
            };
            writes.push(cluster.act(act.at, act.by.as_ref(), ChangedObject::Variable(key.clone()), change));
        }
    }
    writes.sort_by_key(|write| write.index);
    writes.dedup_by_key(|write| write.index);
    writes
}

/// Proposes a write. One from a snapshot cannot be proven, because a snapshot has only the last write of each variable,
/// and none of a deleted one.
fn propose(cluster: &ClusterView<'_>, write: KnownAct, has_restarted: bool) -> Candidate {
    let is_from_snapshot = write.index <= cluster.tracker.heard_after;
    Candidate::new(write, CauseEvidence::ReadByTask)
        .with_if(has_restarted, CauseEvidence::TemplateRestart)
        .with_if(is_from_snapshot, CauseEvidence::UnseenActs)
}

/// Proposes the writes of the variables that the task reads. A variable is *watched* if its change restarts or signals
/// the task. The write of any other variable matters only to a task that has started since.
pub fn of_task(
    job: &CheckedJob<'_>,
    spec: &Row,
    symptom: &TaskSymptom<'_>,
    is_suspect: impl Fn(Mark) -> bool,
) -> Vec<Candidate> {
    let Some(task) = JobModel::of(spec).task(symptom.group, symptom.task) else { return Vec::new() };
    let watched = task.variables_watched(&job.row.key);
    let mut candidates = Vec::new();
    for write in writes(job.cluster, &task.variables_read(&job.row.key), is_suspect) {
        let is_watched = matches!(&write.what.object, ChangedObject::Variable(key) if watched.contains(key));
        if is_watched || !has_started_before(job, symptom, write.at()) {
            let has_restarted = is_watched && symptom.was_reloaded_by(write.at());
            candidates.push(propose(job.cluster, write, has_restarted));
        }
    }
    candidates
}

/// Notes on each update among the candidates that a variable may be at fault instead. A snapshot has only the last
/// write of a variable. If that came after the failure, it can hide one that came before.
pub fn note_unseen_writes(job: &CheckedJob<'_>, spec: &Row, symptom: &TaskSymptom<'_>, candidates: &mut [Candidate]) {
    let cluster = job.cluster;
    if symptom.since.index > cluster.tracker.heard_after {
        return;
    }
    let Some(task) = JobModel::of(spec).task(symptom.group, symptom.task) else { return };
    let mut read = task.variables_read(&job.row.key);
    read.retain(|key| {
        cluster
            .state
            .untraced()
            .row(TableName::Variables, key)
            .is_some_and(|row| row.indexes.create < symptom.since.index)
    });
    let later = writes(cluster, &read, |write| !symptom.since.is_after(write));
    let rewritten = later.iter().rfind(|write| write.what.change == ActChange::Changed);
    let Some(ChangedObject::Variable(key)) = rewritten.map(|write| &write.what.object) else { return };
    for update in candidates
        .iter_mut()
        .filter(|candidate| candidate.version.is_some() && !candidate.has(CauseEvidence::NamedInError))
    {
        update.add(CauseEvidence::UnseenActs);
        update.links.push(CauseLink::UnseenWrites { variable: key.id.to_string() });
    }
}

/// Returns true if the task began to fail in an allocation in which it had started before this moment.
fn has_started_before(job: &CheckedJob<'_>, symptom: &TaskSymptom<'_>, moment: Mark) -> bool {
    let mut failures = job.all_allocs(symptom.group).into_iter().flat_map(CheckedAlloc::failures);
    let failing = failures.find(|failing| *failing.task.name == *symptom.task && failing.run.first == symptom.since);
    let Some(attempt) = failing.and_then(|failing| failing.run.first_attempt) else { return false };
    let earlier = symptom.good.filter(|good| good.placed == attempt.placed);
    moment.is_after(earlier.unwrap_or(attempt).started)
}

/// Proposes the writes just before a restart by a template. `restarts` are the first and the last of a series, and the
/// last is tried only if no write came before the first. Consecutive writes of one variable by one sender count once.
pub fn of_restarts(job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>, task: &str, restarts: [Mark; 2]) -> Vec<Candidate> {
    let Some(spec) = job.spec_of(alloc) else { return Vec::new() };
    let model = JobModel::of(&spec).task(&alloc.row.task_group, task);
    let read = model.map(|model| model.variables_that_restart(&job.row.key)).unwrap_or_default();
    for restart in restarts {
        let mut writes =
            writes(job.cluster, &read, |write| restart.is_after(write) && restart.is_within(REPORT_DELAY, write));
        writes.reverse();
        writes.dedup_by(|a, b| a.accessor == b.accessor && a.what == b.what);
        if !writes.is_empty() {
            return writes.into_iter().map(|write| propose(job.cluster, write, true)).collect();
        }
    }
    Vec::new()
}

/// Proposes the deletion of a variable that the error names, and the change of a policy that allowed the task to read
/// it.
pub fn denials(job: &CheckedJob<'_>, symptom: &TaskSymptom<'_>) -> Vec<Candidate> {
    let cluster = job.cluster;
    let is_refusal = |error: &&ClientError| matches!(error.kind.reason, FailureReason::Waiting | FailureReason::Denied);
    let Some(error) = symptom.error.as_deref().filter(is_refusal) else { return Vec::new() };
    let mut candidates = Vec::new();
    for key in error.variables.iter().map(|path| variable_key(path, &job.row.key)) {
        // A template that waits for a variable which exists may not read it.
        let is_denied =
            error.kind.reason == FailureReason::Denied || cluster.state.row(TableName::Variables, &key).is_some();
        let mut withdrawn = cluster.tracker.policies.withdrawn_from(&job.row.key);
        if is_denied
            && let Some(policy) =
                withdrawn.rfind(|policy| policy.at.index < symptom.since.index && policy.covered(&key.id))
        {
            let change = if policy.is_deletion { ActChange::Deleted } else { ActChange::Changed };
            let act =
                cluster.act(policy.at, policy.by.as_ref(), ChangedObject::Policy { name: policy.name.clone() }, change);
            let link = CauseLink::WorkloadPolicy { job: job_name(&job.row.key) };
            candidates.push(Candidate::from(act).linked(link).with(CauseEvidence::NamedInError));
        } else if let Some(deletion) = cluster.deletion(&ActTarget::Variable(key.clone()), ChangedObject::Variable(key))
        {
            let is_too_late = deletion.index >= symptom.since.index;
            candidates.push(
                Candidate::new(deletion, CauseEvidence::NamedInError).with_if(is_too_late, CauseEvidence::FailedBefore),
            );
        }
    }
    candidates.dedup();
    candidates
}
