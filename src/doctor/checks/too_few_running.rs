//! Fewer allocations work than a job asks for, and no other check says why. This check finds the faults that have no
//! check of their own.

use super::support::obstacles::UnfitNode;
use super::support::waits::AllocWait;
use super::*;
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::recount::is_finished_run;
use crate::cluster::model::statuses::{DeploymentStatus, EvalStatus, HasJobType, HasStatus, JobType};
use crate::cluster::placement::NodeNeed;
use crate::cluster::placement::need::Hurdle;
use crate::fsm::id::Id;
use crate::fsm::row::{Deployment, Eval};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TooFewRunning {
    /// The allocations on these nodes are placed, but have not started.
    NotStarted { wait: AllocWait, nodes: NameList },
    /// An allocation has not been placed. The nodes are those from which a system job is missing.
    NotPlaced { wait: PlacementWait, nodes: NameList },
}

/// What an allocation that has not been placed waits for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PlacementWait {
    /// The node from which a system job is missing does not fit it.
    Node(UnfitNode),
    DelayedEvaluation(Timestamp),
    Evaluation {
        trigger: String,
        status: String,
    },
    /// The job's node pool has an unknown setting, which may be a queue.
    Pool(String),
    Deployment {
        status: String,
    },
    Nothing,
}

impl Symptom {
    /// Returns true if a system job lacks an allocation on certain nodes.
    pub fn is_missing_from_nodes(&self) -> bool {
        matches!(self, Symptom::TooFewRunning(TooFewRunning::NotPlaced { nodes, .. }) if !nodes.is_empty())
    }
}

impl TooFewRunning {
    /// Returns true if an allocation is not placed, and no node, evaluation or deployment holds it up.
    pub fn waits_for_nothing(&self) -> bool {
        matches!(self, TooFewRunning::NotPlaced { wait: PlacementWait::Nothing, .. })
    }
}

impl PlacementWait {
    fn words(&self, wording: Wording) -> String {
        let tense = wording.tense;
        let is = wording.tense.is();
        match self {
            PlacementWait::Node(unfit) => unfit.words(tense),
            PlacementWait::DelayedEvaluation(due) => format!("its next evaluation {is} due at {}", wording.time(*due)),
            PlacementWait::Evaluation { trigger, status } => format!("its {trigger} evaluation {is} {status}"),
            PlacementWait::Pool(pool) => format!(
                "its evaluation {is} pending; the node pool {pool} {} a setting that raftscope does not know, which \
                 may be a queue",
                tense.has()
            ),
            PlacementWait::Deployment { status } => format!("its deployment {is} {status}"),
            PlacementWait::Nothing => {
                format!("no evaluation {is} pending, and the state {} not show why", tense.pick("does", "did"))
            }
        }
    }
}

impl Check for TooFewRunning {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::LastResort,
        rank: CheckRank::Stage,
        plural: Some(PluralPhrase { present: "lack working allocations", past: "lacked working allocations" }),
        is_vague: true,
        noun: Some("shortfall"),
        needs_nodes: true,
        ..CheckInfo::new("too_few_running")
    };
    const GATE: GateRole = GateRole::Shortfall;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        if job.row.stop || job.row.is_parent() || (job.is_on_every_node() && is_finished_run(job.row)) {
            return None;
        }
        let starting: Vec<_> = job.starting().filter(|alloc| is_needed(job, *alloc)).collect();
        let is_routine =
            |alloc: &CheckedAlloc<'_>| alloc.is_between_runs() && alloc.has_exited_as_usual(alloc.tracked.idle_since());
        if !starting.is_empty() && starting.iter().all(is_routine) && job.unplaced_group().is_none() {
            return None;
        }
        let oldest =
            starting.iter().copied().min_by_key(|alloc| (alloc.is_between_runs(), alloc.tracked.idle_since().time));
        if let Some(stuck) = oldest.filter(|alloc| is_stuck(job, *alloc)) {
            return found(move || not_started(job, stuck, &starting, stuck.tracked.idle_since()));
        }
        if job.is_explained.get() {
            return None;
        }
        let mut since = job.short_since()?;
        let unplaced = job.unplaced_group();
        if !job.open.has_outage && !is_overdue(job, unplaced.is_some(), since) {
            return None;
        }
        // The job's outage can have a better start than a snapshot's bound.
        if since.or_earlier
            && let Some(outage) = job.tracked.timeline.outage()
        {
            since = outage.since;
        }
        match (unplaced, oldest) {
            (None, Some(alloc)) => found(move || not_started(job, alloc, &starting, since)),
            (group, _) => found(move || not_placed(job, group, since)),
        }
    }

    /// If a system job is missing from a node that does not fit it, the reason says what the node lacks.
    fn has_answer_in_reason(&self) -> bool {
        matches!(self, TooFewRunning::NotPlaced { wait: PlacementWait::Node(_), .. })
    }

    fn describes_tasks(&self) -> bool {
        matches!(self, TooFewRunning::NotStarted { .. })
    }

    fn words(&self, tense: Tense) -> String {
        let TooFewRunning::NotPlaced { nodes, .. } = self else { return format!("{} not started", tense.has()) };
        match nodes.len() {
            0 => format!("{} allocations", tense.pick("lacks", "lacked")),
            1 | 2 => format!("{} missing from {nodes}", tense.is()),
            count => format!("{} missing from {count} nodes", tense.is()),
        }
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        Some(match self {
            TooFewRunning::NotStarted { wait, nodes } => format!("{}; on {nodes}", wait.words(wording)),
            TooFewRunning::NotPlaced { wait, nodes } if nodes.len() > 2 => {
                format!("{}; on {nodes}", wait.words(wording))
            }
            TooFewRunning::NotPlaced { wait, .. } => wait.words(wording),
        })
    }
}

/// Returns true if the job has been short for longer than a placement or a start should take.
fn is_overdue(job: &CheckedJob<'_>, is_unplaced: bool, since: Mark) -> bool {
    let has_passed = |time| job.cluster.has_passed(time, since);
    if is_unplaced {
        return has_passed(TIME_TO_PLACE) && (has_passed(TIME_TO_START) || !is_busy(job));
    }
    // A run that has waited for room gets the usual time to start.
    !job.is_child() && has_passed(WARN_AFTER)
}

/// Returns true if the job is short without this allocation. A canary can hang while its group has all that it asks
/// for.
fn is_needed<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> bool {
    let group = job.tracked.allocs.group(&alloc.row.task_group);
    match job.row.job_type() {
        JobType::Service => group.is_some_and(|group| group.short_since.is_some()),
        JobType::System => group.is_some_and(|group| group.lacking.contains_key(&alloc.row.node_id)),
        // The prestart task of a batch job is a part of its work.
        _ => {
            alloc.tracked.phase != Some(AllocPhase::Waiting)
                || !matches!(AllocWait::of(job, alloc), AllocWait::Prestart { .. })
        }
    }
}

/// Returns since when an allocation has done nothing. That of a batch job was at work until its prestart task finished.
fn waiting_since(job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>) -> Mark {
    let idle = alloc.tracked.idle_since();
    // Only a service or a system job has `needs`.
    if job.tracked.needs.is_some() {
        return idle;
    }
    let runs = alloc.tracked.tasks.iter().filter_map(|task| task.good);
    let ends = runs.filter_map(|run| Some(run.started.after(run.lasted?.unsigned_abs())));
    ends.chain([idle]).max_by_key(|at| at.time).unwrap_or(idle)
}

/// Returns true if the allocation has taken too long to start. One whose client has done nothing yet gets another
/// limit.
fn is_stuck(job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>) -> bool {
    let is_untouched = alloc.tracked.phase == Some(AllocPhase::Pending) && !alloc.tracked.has_run;
    job.cluster.has_passed(if is_untouched { TIME_TO_START } else { WARN_AFTER }, waiting_since(job, alloc))
}

/// Returns true if Nomad is still working on the job.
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
    let mut outages = job.tracked.timeline.group_outages();
    let outage = outages.find(|outage| outage.group == first.row.task_group && outage.until.is_none());
    let setting = wait.setting(job, first).or_else(|| interrupted::setting_of_loss(job, outage?));
    let nodes = NameList::of(all.iter().map(|alloc| job.cluster.host_of(alloc.row)));
    Diagnosis::new(since, TooFewRunning::NotStarted { wait, nodes })
        .effect(SymptomEffect::delay(waiting_since(job, first)))
        .about(job, JobCauseQuery::Delay(first))
        .with_error(error)
        .decided_by(setting)
        .at(job.place(&all.iter().map(|alloc| &alloc.row.node_id).collect()))
        .in_allocs(all.iter().map(|alloc| alloc.row))
        .next_why(&first.row.id)
}

fn not_placed<'e>(job: &'e CheckedJob<'e>, group: Option<&'e str>, since: Mark) -> Diagnosis<'e> {
    let cluster = job.cluster;
    let is_busy = is_busy(job);
    let absent = absent_from(job, group);
    let node = absent.first().and_then(|node| cluster.node(node));
    let needs = job.tracked.needs.as_ref().zip(group).and_then(|(needs, group)| needs.group(group));
    let objection = node.zip(needs).and_then(|(node, needs)| Some((node, needs.objections(node.tracked).next()?)));
    let pending = job.unfinished_evals().min_by_key(|eval| (eval.indexes.create, &eval.id));
    let due =
        pending.and_then(|eval| cluster.delay_of(eval)).filter(|due| !cluster.has_come(*due)).and_then(|due| due.time);
    let nodes = NameList::of(absent.iter().map(|node| cluster.former_name(node)));
    let deployment = job.deployments().pop().filter(|last| last.is_active() || job.has_failed_deployment());
    // An evaluation that is under way can still make room by preemption.
    let unfit = node
        .zip(group)
        .and_then(|(node, group)| UnfitNode::of(job, group, node, |unmet| !is_busy || unmet.hurdle() != Hurdle::Full));
    let wait = match unfit {
        Some(unfit) => PlacementWait::Node(unfit),
        None => wait_for_scheduler(job, pending, due, deployment),
    };
    let broken_node = objection
        .filter(|(_, objection)| matches!(objection, NodeNeed::Driver(_)))
        .map(|(node, _)| node.tracked.name.clone());
    // An evaluation can come a moment after the loss that it answers, or after the arrival of a node that a system job
    // lacks.
    let missing_since = match group.zip(absent.first()) {
        Some((group, node)) => job.tracked.allocs.group(group).and_then(|group| group.lacking.get(*node).copied()),
        None => job.short_since(),
    };
    let effect = if matches!(wait, PlacementWait::Pool(_)) {
        SymptomEffect::HeldByPool
    } else if !is_busy && missing_since.is_some_and(|since| cluster.has_passed(TIME_TO_PLACE, since)) {
        SymptomEffect::Stuck
    } else if job.is_child() {
        SymptomEffect::delay(since)
    } else {
        SymptomEffect::Nothing
    };
    let mut diagnosis = Diagnosis::new(since, TooFewRunning::NotPlaced { wait, nodes })
        .effect(effect)
        .needing(ProblemObject::Node, broken_node)
        .needing_scheduler(pending.is_some_and(|eval| eval.status() == EvalStatus::Pending) && due.is_none());
    diagnosis.finding.reason = objection.map(|(node, _)| node.row.id.to_string());
    diagnosis.finding.evidence.nodes.extend(absent.iter().map(ToString::to_string));
    diagnosis.finding.evidence.evaluations.extend(pending.map(|eval| eval.id.to_string()));
    diagnosis.about(job, group.map(|group| JobCauseQuery::MissingAlloc { group, node }))
}

/// Returns what holds up a placement that a node would allow. `due` is set if the `pending` evaluation waits for a
/// time.
fn wait_for_scheduler(
    job: &CheckedJob<'_>,
    pending: Option<&Eval>,
    due: Option<Timestamp>,
    deployment: Option<&Deployment>,
) -> PlacementWait {
    let of_deployment = |deployment: &Deployment| PlacementWait::Deployment { status: deployment.status.to_string() };
    // An evaluation places nothing for a deployment that has failed or is paused.
    if let Some(halted) = deployment
        && matches!(halted.status(), DeploymentStatus::Failed | DeploymentStatus::Paused)
    {
        return of_deployment(halted);
    }
    if let Some(due) = due {
        return PlacementWait::DelayedEvaluation(due);
    }
    if job.cluster.may_be_queued(job.row) {
        return PlacementWait::Pool(job.row.node_pool.to_string());
    }
    if let Some(eval) = pending {
        return PlacementWait::Evaluation { trigger: eval.triggered_by.to_string(), status: eval.status.to_string() };
    }
    deployment.map_or(PlacementWait::Nothing, of_deployment)
}

/// Returns the nodes that have no allocation of a system job's group, in the order in which they began to lack one.
fn absent_from<'e>(job: &CheckedJob<'e>, group: Option<&str>) -> Vec<&'e Id> {
    let allocs = &job.tracked.allocs;
    let Some(group) = group.and_then(|group| allocs.group(group)) else { return Vec::new() };
    let mut absent: Vec<_> = group
        .lacking
        .iter()
        .filter(|(node, _)| allocs.slot_on(group, node).is_none_or(|slot| slot.count.placed() == 0))
        .collect();
    absent.sort_by_key(|(_, since)| since.time);
    absent.into_iter().map(|(node, _)| node).collect()
}
