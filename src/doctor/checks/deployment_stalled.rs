//! A deployment runs, but its allocations do not become healthy.

use jiff::SignedDuration;

use super::support::waits::AllocWait;
use super::*;
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::model::statuses::{DeploymentStatus, HasStatus};
use crate::entry::body::details::DeploymentGroupDetails;
use crate::fsm::row::{Deployment, DeploymentGroup};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeploymentStalled {
    version: u64,
    /// True if the deployment follows one that stalled too. Only the ledgers of 0.8.0 and earlier say so.
    #[serde(default)]
    is_retry: bool,
    reason: StallReason,
    healthy: i64,
    /// How many allocations must be healthy before the deployment can go on.
    wanted: i64,
    /// How many allocations still run an older version.
    outdated: usize,
}

/// What the deployment waits for. Each `alloc` is the short ID of the allocation that has waited longest.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum StallReason {
    Starting(AllocWait),
    JustStarted { alloc: String },
    NotHealthy { alloc: String, is_manual: bool },
    EvaluationPending,
    NothingPlaced,
}

impl Check for DeploymentStalled {
    const INFO: CheckInfo = CheckInfo {
        rank: CheckRank::Result,
        noun: Some("stalled deployment"),
        family: CheckFamily::WaitingDeployment,
        lasts_with_incident: true,
        ..CheckInfo::new("deployment_stalled")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::UpTo(STEADY_RUN),
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let deployment = job
            .active_deployment()
            .filter(|last| last.status() == DeploymentStatus::Running && !job.is_explained.get())?;
        let stall = Stall::of(job, deployment);
        if !job
            .cluster
            .has_passed(WARN_AFTER.max(stall.min_healthy_time.saturating_add(TIME_TO_PASS_CHECKS)), stall.began)
        {
            return None;
        }
        let Progress { healthy, wanted } = Progress::of(deployment, job.cluster);
        if healthy >= wanted {
            return None;
        }
        found(move || {
            let oldest = stall.oldest;
            let is_new = stall.has_just_started();
            let is_queued = oldest.is_none() && job.pending_evals().any(|eval| job.cluster.delay_of(eval).is_none());
            let allocs = stall.waiting.clone();
            let reason = stall.reason(is_queued);
            let version = deployment.job_version;
            let outdated = job.tracked.allocs.outdated.len();
            let symptom = DeploymentStalled { version, is_retry: false, reason, healthy, wanted, outdated };
            Diagnosis::new(stall.since(), symptom)
                .decided_by(oldest.and_then(|alloc| job.setting_of(alloc, NomadReaction::AwaitsHealth)))
                .effect_if(
                    !stall.is_manual && !is_new,
                    SymptomEffect::Delay { since: stall.began, expected: stall.min_healthy_time },
                )
                .magnitude(usize::from(!is_new))
                .about(job, oldest.map_or(JobCauseQuery::Placement, JobCauseQuery::Delay))
                .at(job.place(&allocs.iter().map(|alloc| &alloc.row.node_id).collect()))
                .in_allocs(allocs.iter().map(|alloc| alloc.row))
                .needing_scheduler(is_queued)
                .in_deployment(deployment)
                .next_nomad("deployment status", &job.row.key.namespace, &short(&deployment.id))
        })
    }

    fn words(&self, tense: Tense) -> String {
        let state = match self.reason {
            _ if self.is_retry => format!(
                "not recovered from a deployment that never became healthy, and {}",
                tense.pick("deploys", "deployed")
            ),
            StallReason::JustStarted { .. } => "a delayed deployment of".to_owned(),
            _ => "a stalled deployment of".to_owned(),
        };
        format!("{} {state} version {}", tense.has(), self.version)
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        let older = match self.outdated {
            0 => String::new(),
            number => {
                let runs = wording.tense.pick("runs", "ran");
                format!("; an older version still {runs} in {}", counted(number, "allocation"))
            }
        };
        Some(format!("{}; {} of {} healthy{older}", self.reason.words(wording), self.healthy, self.wanted))
    }

    fn note_open_problem(open: &mut OpenProblems, since: Mark) {
        open.stalled_since = Some(since);
    }
}

/// What a running deployment waits for.
struct Stall<'e> {
    job: &'e CheckedJob<'e>,
    /// The live allocations of the deployment that are not healthy.
    waiting: Vec<CheckedAlloc<'e>>,
    /// The one of them that has waited longest.
    oldest: Option<CheckedAlloc<'e>>,
    /// Since when the deployment has made no progress.
    began: Mark,
    /// The group's `min_healthy_time`, during which no report of health is due.
    min_healthy_time: SignedDuration,
    /// True if somebody has to mark the allocations as healthy.
    is_manual: bool,
}

impl<'e> Stall<'e> {
    fn of(job: &'e CheckedJob<'e>, deployment: &Deployment) -> Self {
        let rollout = &job.tracked.rollout;
        let needs = job.needs();
        let is_unhealthy = |CheckedAlloc { row, .. }: &CheckedAlloc<'_>| {
            row.deployment_id == deployment.id
                && !row.is_terminal()
                && row.health.is_none_or(|health| health.healthy != Some(true))
        };
        let joined = |alloc: &CheckedAlloc<'_>| {
            alloc.tracked.updated.unwrap_or(alloc.tracked.placed).max_by_entry(rollout.started)
        };
        let waiting: Vec<_> = job.unsettled().iter().copied().filter(is_unhealthy).collect();
        let oldest = waiting.iter().copied().min_by_key(|alloc| joined(alloc).index);
        // An allocation can have been waiting since before the last progress of the others.
        let waiting_since = oldest.as_ref().map(joined).filter(|joined| joined.index <= rollout.progressed.index);
        let mut began = waiting_since.unwrap_or(rollout.progressed);
        // An open stall keeps its start.
        if let Some(earliest) = job.open.stalled_since.or_else(|| end_of_other_waits(job, oldest)) {
            began = began.max_by_entry(earliest);
        }
        let group = oldest.and_then(|alloc| needs.group(&alloc.row.task_group));
        let min_healthy_time = SignedDuration::from_nanos(group.map_or(0, |group| group.min_healthy_time));
        let is_manual = group.is_some_and(|group| group.has_manual_health);
        Stall { job, waiting, oldest, began, min_healthy_time, is_manual }
    }

    /// Returns the start of the problem. Until its first allocation had started, the deployment was like any other.
    fn since(&self) -> Mark {
        let working = self.oldest.filter(|alloc| alloc.tracked.phase == Some(AllocPhase::Working));
        let is_first = |start: &Mark| {
            !start.or_earlier && !self.began.is_after(*start) && start.is_within(TIME_TO_PASS_CHECKS, self.began)
        };
        working.map(|alloc| alloc.tracked.changed).filter(is_first).unwrap_or(self.began)
    }

    /// Returns true if the allocation has only just started, so that the time was lost before it.
    fn has_just_started(&self) -> bool {
        self.oldest.is_some_and(|CheckedAlloc { tracked, .. }| {
            !tracked.changed.or_earlier
                && tracked.tasks.iter().all(|task| task.restarts == 0)
                && !self.job.cluster.has_passed(TIME_TO_PASS_CHECKS, tracked.changed)
        })
    }

    fn reason(&self, is_queued: bool) -> StallReason {
        match self.oldest {
            Some(alloc) if alloc.tracked.phase.is_some_and(AllocPhase::is_starting) => {
                StallReason::Starting(AllocWait::of(self.job, alloc))
            }
            Some(alloc) if self.has_just_started() => StallReason::JustStarted { alloc: short(&alloc.row.id) },
            Some(alloc) => StallReason::NotHealthy { alloc: short(&alloc.row.id), is_manual: self.is_manual },
            None if is_queued => StallReason::EvaluationPending,
            None => StallReason::NothingPlaced,
        }
    }
}

impl StallReason {
    fn words(&self, wording: Wording) -> String {
        let tense = wording.tense;
        match self {
            StallReason::Starting(wait) => wait.words(wording),
            StallReason::JustStarted { alloc } => format!("allocation {alloc} {} only just started", tense.has()),
            StallReason::NotHealthy { alloc, is_manual } => {
                let success = if *is_manual { "been marked as healthy" } else { "passed its health checks" };
                format!("allocation {alloc} {}, but {} not {success}", tense.pick("runs", "ran"), tense.has())
            }
            StallReason::EvaluationPending => format!("its evaluation {} pending", tense.is()),
            StallReason::NothingPlaced => format!("no further allocation {} been placed", tense.has()),
        }
    }
}

/// Returns the end of a long outage or the placement of the `oldest` allocation, whichever is later. Neither an outage
/// nor the wait for a node counts as a stall.
fn end_of_other_waits<'e>(job: &CheckedJob<'e>, oldest: Option<CheckedAlloc<'e>>) -> Option<Mark> {
    let recovery = job.tracked.timeline.outage().and_then(|outage| {
        let recovered = outage.recovery?.at;
        (recovered.elapsed(outage.since)? > TIME_TO_PASS_CHECKS).then_some(recovered)
    });
    let first_attempt = oldest.filter(|alloc| job.reschedule_times(*alloc).is_empty());
    recovery.into_iter().chain(first_attempt.map(|alloc| alloc.tracked.placed)).reduce(Mark::max_by_entry)
}

/// How many allocations are healthy, and how many must be before the deployment can go on.
struct Progress {
    healthy: i64,
    wanted: i64,
}

impl Progress {
    fn of(deployment: &Deployment, cluster: &ClusterView<'_>) -> Self {
        let wanted = |group: &DeploymentGroup| match group.desired_canaries {
            canaries @ 1.. if !group.promoted => canaries,
            _ => cluster.stored.value(group.origin).read::<DeploymentGroupDetails<'_>>().desired_total,
        };
        let groups = || deployment.groups.iter().map(|(_, group)| group);
        Progress {
            healthy: groups().map(|group| group.healthy).fold(0, i64::saturating_add),
            wanted: groups().map(wanted).fold(0, i64::saturating_add),
        }
    }
}
