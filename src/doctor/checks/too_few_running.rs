//! Less works than a job asks for, and no other check says why. This is what finds the faults that have no check.

use super::*;
use crate::doctor::needs::Objection;
use crate::doctor::tracker::counts::AllocPhase;
use crate::doctor::waits::AllocWait;
use crate::fsm::id::Id;
use crate::words::times;

/// How long allocations may take to be placed while the scheduler has nothing to do for the job.
const TO_PLACE: i64 = 10 * SECOND;
/// How long they may take to be placed otherwise, and to start their first task.
const TO_START: i64 = MINUTE;

pub struct TooFewRunning;

impl Check for TooFewRunning {
    fn name(&self) -> &'static str {
        "too_few_running"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "any difference that no other check explains, with the last task event or the evaluation that \
                    it waits for",
            severity: ManualSeverity::WarningIf("the job has been short for less than 5 minutes"),
        }
    }

    fn role(&self) -> CheckRole {
        CheckRole::LastResort
    }

    fn rank(&self) -> CheckRank {
        CheckRank::Stage
    }

    fn of_several(&self, tense: Tense) -> Option<&'static str> {
        Some(tense.pick("lack working allocations", "lacked working allocations"))
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        if job.row.stop || job.row.is_parent() {
            return None;
        }
        let starting = Vec::from_iter(job.starting().filter(|alloc| is_needed(job, *alloc)));
        let oldest =
            starting.iter().copied().min_by_key(|alloc| (alloc.is_between_runs(), alloc.tracked.idle_since().time));
        if let Some(stuck) = oldest.filter(|alloc| is_stuck(job, *alloc)) {
            return symptom(move || not_started(job, stuck, &starting, stuck.tracked.idle_since()));
        }
        let since = job.short_since().filter(|_| !job.is_explained.get())?;
        let unplaced = job.unplaced_group();
        let has_passed = |nanos| job.cluster.has_passed(nanos, since);
        let is_due = match unplaced {
            _ if job.was_short => true,
            Some(_) => has_passed(TO_PLACE) && (has_passed(TO_START) || !is_busy(job)),
            None => has_passed(TO_WARN),
        };
        let since = job.tracked.allocs.short_by.filter(|_| since.or_earlier).unwrap_or(since);
        match (unplaced, oldest) {
            _ if !is_due => None,
            (None, Some(alloc)) => symptom(move || not_started(job, alloc, &starting, since)),
            (group, _) => symptom(move || not_placed(job, group, since)),
        }
    }
}

/// A canary can hang while the group has all that it asks for.
fn is_needed(job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>) -> bool {
    let group = job.tracked.allocs.group(&alloc.row.task_group);
    match job.row.kind.as_str() {
        "service" => group.is_some_and(|group| group.short_since.is_some()),
        "system" => group.is_some_and(|group| group.lacking.contains_key(&alloc.row.node_id)),
        _ => true,
    }
}

fn is_stuck(job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>) -> bool {
    let is_untouched = alloc.tracked.phase == Some(AllocPhase::Pending) && !alloc.tracked.has_run;
    job.cluster.has_passed(if is_untouched { TO_START } else { TO_WARN }, alloc.tracked.idle_since())
}

fn is_busy(job: &CheckedJob<'_>) -> bool {
    job.active_deployment().is_some() || job.unfinished_evals().next().is_some()
}

fn not_started<'e>(
    job: &'e CheckedJob<'e>,
    first: CheckedAlloc<'e>,
    all: &[CheckedAlloc<'e>],
    since: Mark,
) -> Diagnosis<'e> {
    let wait = AllocWait::of(job, first);
    let error = wait.error(job, first);
    let nodes = listed(all.iter().map(|alloc| job.cluster.host_of(alloc.row)));
    let is_overdue = job.cluster.has_passed(TO_FAIL, first.tracked.idle_since()) || job.is_overdue();
    Diagnosis::error(since, move |t| format!("{} not started: {}; on {nodes}", t.has(), wait.words(t)))
        .warning_if(!is_overdue || first.is_between_runs())
        .because(move || causes::tasks::of_delay(job, first, since))
        .with_error(error)
        .at(job.place(&all.iter().map(|alloc| &alloc.row.node_id).collect()))
        .in_allocs(all.iter().map(|alloc| alloc.row))
        .next_why(&first.row.id)
}

fn not_placed<'e>(job: &'e CheckedJob<'e>, group: Option<&'e str>, since: Mark) -> Diagnosis<'e> {
    let (cluster, is_busy) = (job.cluster, is_busy(job));
    let absent = absent_from(job, group);
    let node = absent.first().and_then(|node| cluster.node(node));
    let needs = job.tracked.needs.as_ref().zip(group).and_then(|(needs, group)| needs.group(group));
    let objection = node.zip(needs).and_then(|(node, needs)| Some((node, needs.objections(node.tracked).next()?)));
    let pending = job.unfinished_evals().min_by_key(|eval| (eval.indexes.create, &eval.id));
    let due = pending
        .and_then(|eval| cluster.delay_of(eval))
        .filter(|due| !cluster.has_passed(0, *due))
        .and_then(|due| due.time);
    let (deployment, count) = (job.active_deployment(), absent.len());
    let nodes = listed(absent.iter().map(|node| cluster.former_name(node)));
    let text = move |t: Tense| {
        let reason = match (objection, due, deployment, pending) {
            (Some((node, objection)), ..) => format!("{} {}", node.tracked.name, objection.words(node.tracked, t)),
            (_, Some(due), ..) => format!("its next evaluation {} due at {}", t.is(), times::in_utc(due)),
            (.., Some(eval)) => format!("its {} evaluation {} {}", eval.triggered_by, t.is(), eval.status),
            (_, _, Some(deployment), _) => format!("its deployment {} {}", t.is(), deployment.status),
            _ => format!("no evaluation {} pending, and the state {} not show why", t.is(), t.pick("does", "did")),
        };
        match count {
            0 => format!("{} allocations: {reason}", t.pick("lacks", "lacked")),
            1 | 2 => format!("{} missing from {nodes}: {reason}", t.is()),
            _ => format!("{} missing from {count} nodes: {reason}; on {nodes}", t.is()),
        }
    };
    let broken = objection
        .filter(|(_, objection)| matches!(objection, Objection::Driver(_)))
        .map(|(node, _)| node.tracked.name.clone());
    let mut diagnosis = Diagnosis::error(since, text)
        .warning_if(is_busy && !job.is_overdue())
        .needing(ProblemObject::Node, broken)
        .needing_scheduler(pending.is_some_and(|eval| eval.status == "pending") && due.is_none());
    diagnosis.evidence.nodes.extend(absent.iter().map(ToString::to_string));
    diagnosis.evidence.evaluations.extend(pending.map(|eval| eval.id.to_string()));
    diagnosis.because(move || match node {
        Some(node) => causes::nodes::unfitness(node, needs?).or_else(|| causes::placement::removal(job, group?, node)),
        None => causes::placement::loss(job, group?, cluster.now.index),
    })
}

/// The nodes that have no allocation of a system job's group, the first to lack one first.
fn absent_from<'e>(job: &CheckedJob<'e>, group: Option<&str>) -> Vec<&'e Id> {
    let allocs = &job.tracked.allocs;
    let Some(group) = group.and_then(|group| allocs.group(group)) else { return Vec::new() };
    let mut absent = Vec::from_iter(
        group
            .lacking
            .iter()
            .filter(|(node, _)| allocs.slot_on(group, node).is_none_or(|slot| slot.count.placed() == 0)),
    );
    absent.sort_by_key(|(_, since)| since.time);
    absent.into_iter().map(|(node, _)| node).collect()
}
