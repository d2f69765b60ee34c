//! Proposes the acts that may have ended a problem of a job, and measures how long its symptom outlasted each.
//!
//! Those acts are the job's new versions, the *interventions* that make Nomad try again without changing the job, the
//! acts on whatever a cause had changed, the writes of its variables, and the acts that gave it room.

use std::collections::BTreeSet;

use super::decision::{EndingCandidate, EndingEvidence, EndingSituation};
use super::recovery::JobRecovery;
use super::{EndedProblem, objects, versions};
use crate::cluster::health::Mark;
use crate::cluster::health::acts::{ActReason, ActTarget, Intervention};
use crate::cluster::health::thresholds::{FAIL_AFTER, REPORT_DELAY, TIME_TO_PLACE};
use crate::cluster::model::JobModel;
use crate::doctor::checks::{CheckId, CheckRole};
use crate::doctor::cluster::acts::{ActChange, ChangedObject, KnownAct};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::fsm::id::Id;

/// The search for new room looks at no more than this many of the allocations that had to wait, beginning with the
/// last.
const LAST_PLACEMENTS: usize = 4;

pub fn situation<'e>(ended: EndedProblem<'e>, job: &CheckedJob<'e>) -> EndingSituation {
    let recovery = JobRecovery::find(ended, job);
    let mut candidates = versions::candidates(ended, job, recovery.as_ref());
    // The requests during a mere interruption are its causes.
    if !ended.checks().all(CheckId::is_replacement) {
        candidates.extend(interventions(ended, job, recovery.as_ref()));
    }
    if let Some(recovery) = &recovery {
        candidates.extend(on_objects_of_causes(ended, job, recovery));
        candidates.extend(variable_writes(ended, job, recovery));
        if let Some(setting) = objects::last_act(ended, &ChangedObject::SchedulerConfig)
            && recovery.was_placed_right_after(setting.at())
        {
            candidates.push(EndingCandidate::new(setting, EndingEvidence::Retried));
        }
    }
    if let Some(candidate) = room(ended, job, recovery.as_ref()) {
        candidates.push(candidate);
    }
    measure_symptom(ended, job, &mut candidates);
    // A version that came while the job had yet to run steadily may be the reason why it did. Room can also come
    // from acts that this search does not follow, such as the end of a batch run.
    let are_all_acts_known = job.cluster.tracker.heard_after < ended.problem.since.index
        && !ended.problem.since.or_earlier
        && !ended.has_stage(CheckId::Unplaceable)
        && job.row.job_modify_index <= ended.until.index;
    let has_kept_running =
        ended.has_stage(CheckId::AllocsLost) && job.allocs().any(|alloc| is_reconnected(ended, alloc));
    EndingSituation {
        candidates,
        has_recovered: recovery.is_some(),
        has_kept_running,
        was_only_interrupted: was_only_interrupted(ended),
        are_all_acts_known,
    }
}

/// Returns true if the job lost allocations, and then only waited for their replacements.
fn was_only_interrupted(ended: EndedProblem<'_>) -> bool {
    let is_loss = |check: CheckId| {
        check.is_replacement() || matches!(check, CheckId::AllocsLost | CheckId::Preempted | CheckId::TaskFailed)
    };
    ended.checks().any(is_loss)
        && ended.checks().all(|check| is_loss(check) || check.info().role == CheckRole::LastResort)
}

/// Returns true if the problem ended with the news that the allocation had run throughout.
fn is_reconnected(ended: EndedProblem<'_>, CheckedAlloc { row, tracked }: CheckedAlloc<'_>) -> bool {
    !row.is_terminal()
        && tracked.changed.index == ended.until.index
        && tracked.running_since().is_some_and(|since| since.index < ended.problem.since.index)
}

/// Notes how long the symptom outlasted each act. If the job got another version later, the act was not enough either.
fn measure_symptom<'e>(ended: EndedProblem<'e>, job: &CheckedJob<'e>, candidates: &mut [EndingCandidate]) {
    let this_job = ChangedObject::Job(job.row.key.clone());
    let is_version = |candidate: &EndingCandidate| {
        candidate.act.what.object == this_job && candidate.evidence != EndingEvidence::Retried
    };
    let versions = candidates.iter().filter(|candidate| is_version(candidate));
    let last_version = versions.map(|version| version.act.at()).reduce(Mark::max_by_entry);
    for candidate in candidates.iter_mut().filter(|candidate| candidate.evidence < EndingEvidence::SetState) {
        let at = candidate.act.at();
        // The old allocations of a rolling update go on failing until they are replaced.
        let symptom = if is_version(candidate) { None } else { last_symptom(ended, job) };
        let lengths = symptom.into_iter().chain(last_version).filter_map(|last| last.elapsed(at));
        candidate.symptom_outlasted_by = lengths.max().unwrap_or_default();
        // Only a schedule explains why a repair would take this long to show.
        if !job.row.is_parent() && ended.until.elapsed(at).is_some_and(|delay| delay > FAIL_AFTER) {
            candidate.evidence = candidate.evidence.min(EndingEvidence::BearsOnSymptom);
        }
    }
}

/// Proposes the act that gave the job a node, after it had found no room or had lacked an allocation on that node.
fn room<'e>(
    ended: EndedProblem<'e>,
    job: &CheckedJob<'e>,
    recovery: Option<&JobRecovery<'e>>,
) -> Option<EndingCandidate> {
    let mut evidence = EndingEvidence::MetNeed;
    let mut allocs = if ended.has_stage(CheckId::Unplaceable) {
        job.allocs().filter(|alloc| !alloc.row.is_terminal()).collect()
    } else if job.is_on_every_node() {
        // If its tasks had failed, the job did not lack the node.
        if ended.problem.stage_facts().any(|stage| stage.symptom.failure().is_some()) {
            evidence = EndingEvidence::Retried;
        }
        recovery?.allocs.clone()
    } else {
        return None;
    };
    allocs.retain(|alloc| ended.covers(alloc.tracked.placed));
    allocs.sort_by_key(|alloc| (alloc.row.indexes.create, &alloc.row.id));
    let act = allocs.into_iter().rev().take(LAST_PLACEMENTS).find_map(|alloc| new_room(ended, job, alloc))?;
    Some(EndingCandidate::new(act, evidence))
}

/// Returns the last moment at which a task failed, or at which the job still waited for room or for a value.
fn last_symptom<'e>(ended: EndedProblem<'e>, job: &CheckedJob<'e>) -> Option<Mark> {
    let tasks = job.allocs().flat_map(|alloc| &alloc.tracked.tasks);
    let mut moments: Vec<_> = tasks.filter_map(|task| task.last_failure.as_deref().copied()).collect();
    if let Some(run) = &job.tracked.runs().last_failed {
        moments.push(run.end.at);
    }
    let waits = ended
        .problem
        .stage_facts()
        .filter(|stage| matches!(stage.symptom.check(), CheckId::Unplaceable | CheckId::TemplateWaiting));
    moments.extend(waits.filter_map(|stage| stage.until));
    moments.into_iter().filter(|at| at.index <= ended.until.index).max_by_key(|at| at.time_order())
}

/// Proposes the promotion or the resumption that ended the problem, and the requests to try again that started an
/// allocation with which the job recovered.
fn interventions(
    ended: EndedProblem<'_>,
    job: &CheckedJob<'_>,
    recovery: Option<&JobRecovery<'_>>,
) -> Vec<EndingCandidate> {
    let mut candidates = Vec::new();
    for act in job.cluster.health.acts.on(&ActTarget::Interventions(job.row.key.clone())) {
        let Some(ActReason::Intervention(how)) = act.reason else { continue };
        let evidence = match how {
            _ if !ended.covers(act.at) => continue,
            Intervention::Promotion | Intervention::Resumption if act.at.index == ended.until.index => {
                EndingEvidence::SetState
            }
            _ if recovery.is_some_and(|recovery| has_started(how, act.at, recovery, ended)) => EndingEvidence::Retried,
            _ => continue,
        };
        let object = ChangedObject::Job(job.row.key.clone());
        candidates.push(EndingCandidate::new(
            job.cluster.act(act.at, act.by.as_ref(), object, ActChange::Intervened { how }),
            evidence,
        ));
    }
    candidates
}

/// Returns true if a request to try again has started an allocation that ended the problem.
fn has_started(how: Intervention, at: Mark, recovery: &JobRecovery<'_>, ended: EndedProblem<'_>) -> bool {
    match how {
        Intervention::Restart => recovery.was_placed_before(at.index) && ended.until.is_within(REPORT_DELAY, at),
        _ => recovery.was_placed_right_after(at),
    }
}

/// Proposes the last act on each other object that a cause had changed.
fn on_objects_of_causes(
    ended: EndedProblem<'_>,
    job: &CheckedJob<'_>,
    recovery: &JobRecovery<'_>,
) -> Vec<EndingCandidate> {
    let mut candidates = Vec::new();
    for stage in ended.problem.stage_facts() {
        for cause in stage.cause().into_iter().flat_map(|cause| [Some(cause), cause.alternative.as_deref()]).flatten() {
            let Some(object) = cause.act.as_ref().map(|act| &act.object) else { continue };
            let Some(act) = objects::last_act(ended, object).filter(|act| act.index > cause.index) else { continue };
            let can_help = match object {
                ChangedObject::Job(key) => *key != job.row.key,
                // The return of a node does nothing for a job that has moved elsewhere, or for a symptom that has
                // ended.
                ChangedObject::Node { id, .. } if cause.through.is_none() => {
                    recovery.is_on_node(&Id::new(id)) && stage.until.is_none_or(|end| act.index <= end.index)
                }
                _ => true,
            };
            if can_help {
                candidates.push(EndingCandidate::new(act, EndingEvidence::ChangedCause));
            }
        }
    }
    candidates
}

/// Proposes the last write of each variable that the recovered groups read.
fn variable_writes(ended: EndedProblem<'_>, job: &CheckedJob<'_>, recovery: &JobRecovery<'_>) -> Vec<EndingCandidate> {
    let Some(spec) = job.spec() else { return Vec::new() };
    let mut candidates = Vec::new();
    let groups: BTreeSet<_> = recovery.allocs.iter().map(|alloc| &*alloc.row.task_group).collect();
    for task in groups.into_iter().filter_map(|name| JobModel::of(spec).group(name)).flat_map(|group| group.tasks()) {
        let read = task.variables_read(&job.row.key);
        for write in read.into_iter().filter_map(|key| objects::last_act(ended, &ChangedObject::Variable(key))) {
            let was_awaited = ended.has_stage(CheckId::TemplateWaiting) && write.what.change == ActChange::Created;
            let evidence = if was_awaited { EndingEvidence::MetNeed } else { EndingEvidence::BearsOnSymptom };
            candidates.push(EndingCandidate::new(write, evidence));
        }
    }
    candidates
}

/// Returns the act that opened a node to a waiting allocation, or that took another job off that node.
fn new_room<'e>(ended: EndedProblem<'e>, job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> Option<KnownAct> {
    let cluster = ended.cluster;
    let placed = alloc.tracked.placed;
    let until_placed = EndedProblem { until: placed, ..ended };
    let of_node = objects::on_node(until_placed, cluster.node(&alloc.row.node_id)?.into());
    let of_node = of_node.filter(|act| placed.is_within(TIME_TO_PLACE, act.at()));
    // The runs in a queue wait for each other.
    if of_node.is_some() || job.is_child() || !ended.has_stage(CheckId::Unplaceable) {
        return of_node;
    }
    // Look for a request about another job, for which an allocation on that node was stopped and not replaced there.
    let mut acts = Vec::new();
    for other in cluster.health.acts.jobs().filter(|other| **other != job.row.key) {
        let requests = cluster.health.acts.on(&ActTarget::Job(other.clone()));
        if !requests.iter().any(|act| until_placed.covers(act.at) && placed.is_within(REPORT_DELAY, act.at)) {
            continue;
        }
        let neighbours: Vec<_> =
            cluster.state.allocs_of(other).filter(|neighbour| neighbour.node_id == alloc.row.node_id).collect();
        for stop in neighbours.iter().filter_map(|neighbour| cluster.health.alloc(&neighbour.id).stopped) {
            let is_replaced = neighbours.iter().any(|neighbour| neighbour.indexes.create >= stop.index);
            if !is_replaced
                && until_placed.covers(stop)
                && placed.is_within(TIME_TO_PLACE, stop)
                && let Some(act) =
                    objects::last_act(EndedProblem { until: stop, ..ended }, &ChangedObject::Job(other.clone()))
                && stop.is_within(TIME_TO_PLACE, act.at())
            {
                acts.push(act);
            }
        }
    }
    acts.into_iter().max_by_key(|act| act.index)
}
