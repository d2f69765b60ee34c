//! Proposes the versions that a job got while it had a problem, each with the evidence that it ended that problem.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::EndedProblem;
use super::decision::{EndingCandidate, EndingEvidence};
use super::recovery::JobRecovery;
use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::health::acts::ActTarget;
use crate::cluster::health::thresholds::TIME_TO_PLACE;
use crate::cluster::model::fields::{FieldClass, JobLevel, differences, is_same};
use crate::doctor::checks::{CheckFamily, CheckId, CheckRole};
use crate::doctor::cluster::acts::{ActChange, KnownAct};
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::versions::JobVersion;
use crate::rows::Row;

pub fn candidates(
    ended: EndedProblem<'_>,
    job: &CheckedJob<'_>,
    recovery: Option<&JobRecovery<'_>>,
) -> Vec<EndingCandidate> {
    if job.is_child() || job.row.job_modify_index <= ended.problem.since.index {
        return Vec::new();
    }
    let history = job.history();
    let mut candidates = Vec::new();
    for version in history.until(ended.until.index).filter(|version| ended.covers(version.at())) {
        let act = act_of(version);
        if let Some(evidence) = evidence_for(version, &act, ended, job, recovery) {
            candidates.push(EndingCandidate::new(in_order_of_cause(act, ended), evidence));
        }
    }
    candidates
}

/// Sorts the changes of an update like those of the cause, which begin with the field that bears on the failure.
fn in_order_of_cause(mut act: KnownAct, ended: EndedProblem<'_>) -> KnownAct {
    let blamed: Vec<_> = ended.problem.cause.iter().flat_map(|cause| cause.job_changes()).map(field_of).collect();
    if let ActChange::Updated { changes, .. } = &mut Arc::make_mut(&mut act.what).change {
        // The blamed fields come first, in their order, and all other fields follow.
        changes.sort_by_cached_key(|change| blamed.iter().take_while(|field| **field != field_of(change)).count());
    }
    act
}

/// Returns the path of the field that a change is about.
fn field_of(change: &JobChange) -> Vec<&str> {
    match change.settings().and_then(|settings| settings.listed.first()?.path.first()) {
        Some(step) => vec![&step.field],
        None => change.path(),
    }
}

/// Returns the act that made a version. A rollback is the act of whoever failed the deployment, or else of Nomad.
pub fn act_of(version: JobVersion<'_>) -> KnownAct {
    let cluster = version.cluster();
    let mut act = version.act();
    let mut deployments = cluster.state.deployments_of(&version.job().key);
    if let Some(failure) = deployments
        .find_map(|deployment| cluster.health.acts.at(&ActTarget::Deployment(deployment.id.clone()), act.index))
    {
        act = cluster.act(failure.at, failure.by.as_ref(), act.what.object.clone(), act.what.change.clone());
        if act.by.is_none() {
            act.label = Some("Nomad".to_owned());
        }
    } else if version.before().is_some_and(|previous| previous.model().is_stopped()) {
        Arc::make_mut(&mut act.what).change = ActChange::Started;
    }
    act
}

/// Returns what speaks for a version as the end of the problem, or `None` if nothing does. `act` made the version.
fn evidence_for(
    version: JobVersion<'_>,
    act: &KnownAct,
    ended: EndedProblem<'_>,
    job: &CheckedJob<'_>,
    recovery: Option<&JobRecovery<'_>>,
) -> Option<EndingEvidence> {
    let is_outage = ended.problem.is_outage();
    let changes =
        |class: FieldClass| job.row.groups.iter().any(|group| !version.changed_fields(&group.name, class).is_empty());
    if act.index == ended.until.index {
        let wanted = |number| {
            job.version(number).map_or(0, |job| job.groups.iter().map(|group| group.count).fold(0, i64::saturating_add))
        };
        let wants_less = wanted(version.number()) < wanted(version.number().saturating_sub(1));
        return Some(if is_outage && wants_less { EndingEvidence::WantsLess } else { EndingEvidence::SetState });
    }
    // A new version cancels a deployment as soon as the scheduler has seen it.
    if !is_outage && is_about_deployment(ended) && ended.until.is_within(TIME_TO_PLACE, act.at()) {
        return Some(EndingEvidence::SetState);
    }
    if (!is_outage && job.has_failed_deployment())
        || recovery.is_some_and(|recovery| !recovery.has_version(version, job))
    {
        return None;
    }
    let is_placement = ended.has_stage(CheckId::Unplaceable) && changes(FieldClass::Placement);
    let changes_cause = (changes(FieldClass::Health) || is_placement) && changes_a_cause(version, act, ended, job);
    if !worked_at_once(version, job) {
        return changes_cause.then_some(EndingEvidence::BearsOnSymptom);
    }
    if is_placement && job.was_placed_right_after(act.at()) {
        return Some(EndingEvidence::MetNeed);
    }
    if changes_cause {
        return Some(EndingEvidence::ChangedCause);
    }
    if is_placement || (changes(FieldClass::Execution) && ended.problem.check != CheckId::Unplaceable) {
        return Some(EndingEvidence::BearsOnSymptom);
    }
    recovery?.was_placed_right_after(act.at()).then_some(EndingEvidence::Retried)
}

fn is_about_deployment(ended: EndedProblem<'_>) -> bool {
    ended.checks().any(|check| {
        check.info().role == CheckRole::Deployment || check.info().family == CheckFamily::WaitingDeployment
    })
}

/// Returns true if the version has reached an allocation or a run, and the first that began after it did not all fail.
fn worked_at_once(version: JobVersion<'_>, job: &CheckedJob<'_>) -> bool {
    let made = version.at().index;
    if job.row.is_parent() {
        let runs = job.tracked.runs();
        return made < runs.last_success && runs.last_failed.as_ref().is_none_or(|run| run.launch < made);
    }
    let allocs: Vec<_> = job.allocs().filter(|alloc| alloc.version() >= version.number()).collect();
    let Some(first_plan) = allocs.iter().map(|alloc| alloc.row.indexes.create).filter(|placed| *placed > made).min()
    else {
        return !allocs.is_empty();
    };
    allocs.iter().any(|alloc| alloc.row.indexes.create == first_plan && !alloc.tracked.has_had_failure())
}

/// Returns true if the version reverts to one before a suspect, or changes a value that the suspect had changed.
fn changes_a_cause(version: JobVersion<'_>, act: &KnownAct, ended: EndedProblem<'_>, job: &CheckedJob<'_>) -> bool {
    let history = job.history();
    ended.problem.stage_facts().filter_map(|stage| stage.cause()?.version).any(|suspect| {
        if let ActChange::Reverted { to, .. } = act.what.change {
            return to < suspect;
        }
        let Some(suspect) = history.until(act.index.prev()).find(|older| older.number() == suspect) else {
            return false;
        };
        let (Some(good), Some(last)) = (suspect.previous(), version.previous()) else { return false };
        let classes = [FieldClass::Parts, FieldClass::Health, FieldClass::Placement];
        let changed = differences(good, suspect.row()).map(|(key, _)| key);
        let mut fields = changed.filter(|key| classes.iter().any(|class| JobLevel::Job.has_class(key, *class)));
        fields.any(|key| change_same_value([good, suspect.row(), last, version.row()].map(|job| &job[key])))
    })
}

/// Returns true if two updates changed the same value. `rows` has a field before and after the first update, and then
/// before and after the second. Objects and lists are compared key by key and item by item.
fn change_same_value(rows: [&Row; 4]) -> bool {
    let [before_first, after_first, before_second, after_second] = rows;
    if is_same(before_first, after_first) || is_same(before_second, after_second) {
        return false;
    }
    let mut keys = BTreeSet::new();
    let mut length = 0;
    for row in rows {
        match row {
            Row::Object(fields) => keys.extend(fields.iter().map(|(key, _)| &**key)),
            Row::List(items) => length = length.max(items.len()),
            Row::Null => {}
            _ => return true,
        }
    }
    keys.into_iter().any(|key| change_same_value(rows.map(|row| &row[key])))
        || (0..length).any(|position| change_same_value(rows.map(|row| item(row, position))))
}

fn item(list: &Row, position: usize) -> &Row {
    match list {
        Row::List(items) => items.get(position).unwrap_or(&Row::Null),
        _ => &Row::Null,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn two_updates_must_change_the_same_value_and_not_only_the_same_block() {
        let [good, bad, fixed, unrelated] =
            [json!(null), json!({"URL": 1}), json!({"URL": 2}), json!({"URL": 1, "LOG": 1})]
                .map(|env| Row::from(json!([{"Name": "web", "Env": env}])));
        assert!(change_same_value([&good, &bad, &bad, &fixed]));
        assert!(change_same_value([&good, &bad, &unrelated, &good]));
        assert!(!change_same_value([&good, &bad, &bad, &unrelated]));
    }
}
