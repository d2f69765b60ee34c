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
    /// The deployment follows one that stalled too. Only the ledgers of 0.8.0 and earlier say so.
    #[serde(default)]
    is_retry: bool,
    reason: StallReason,
    healthy: i64,
    wanted: i64,
    /// How many allocations still run an older version.
    outdated: usize,
}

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
        if !job.cluster.has_passed(WARN_AFTER.max(stall.probation.saturating_add(TIME_TO_PASS_CHECKS)), stall.began) {
            return None;
        }
        let (healthy, wanted) = Some(progress(deployment, job.cluster)).filter(|(healthy, wanted)| healthy < wanted)?;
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
                    SymptomEffect::Delay { since: stall.began, expected: stall.probation },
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
    /// Its live allocations that are not healthy, and the one that has waited longest.
    waiting: Vec<CheckedAlloc<'e>>,
    oldest: Option<CheckedAlloc<'e>>,
    began: Mark,
    /// The job itself can ask for a long time without a health report, or for one by hand.
    probation: SignedDuration,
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
        let earlier = oldest.as_ref().map(joined).filter(|joined| joined.index <= rollout.progressed.index);
        let group = oldest.and_then(|alloc| needs.group(&alloc.row.task_group));
        let (probation, is_manual) = group
            .map(|group| (SignedDuration::from_nanos(group.min_healthy_time), group.has_manual_health))
            .unwrap_or_default();
        // A long outage does not count as a stall. An open stall keeps its start.
        let recovery = job.tracked.timeline.outage().and_then(|outage| {
            Some(outage.recovery?.at).filter(|at| at.elapsed(outage.since) > Some(TIME_TO_PASS_CHECKS))
        });
        // The time in which an allocation could not be placed is not a stall either.
        let is_first_attempt = |alloc: &CheckedAlloc<'_>| job.reschedule_times(*alloc).is_empty();
        let placed = oldest.filter(is_first_attempt).map(|alloc| alloc.tracked.placed);
        let floor = job.open.stalled_since.or(recovery.into_iter().chain(placed).reduce(Mark::max_by_entry));
        let began = floor.into_iter().fold(earlier.unwrap_or(rollout.progressed), Mark::max_by_entry);
        Stall { job, waiting, oldest, began, probation, is_manual }
    }

    /// Up to the start of its first allocation, the deployment was like any other.
    fn since(&self) -> Mark {
        let working = self.oldest.filter(|alloc| alloc.tracked.phase == Some(AllocPhase::Working));
        let is_first = |start: &Mark| {
            !start.or_earlier && !self.began.is_after(*start) && start.is_within(TIME_TO_PASS_CHECKS, self.began)
        };
        working.map(|alloc| alloc.tracked.changed).filter(is_first).unwrap_or(self.began)
    }

    /// Whether the time was lost before the allocation that it now waits for.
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

/// How many allocations are healthy, and how many must be before the deployment can go on.
fn progress(deployment: &Deployment, cluster: &ClusterView<'_>) -> (i64, i64) {
    let wanted = |group: &DeploymentGroup| match group.desired_canaries {
        canaries @ 1.. if !group.promoted => canaries,
        _ => cluster.stored.value(group.origin).read::<DeploymentGroupDetails<'_>>().desired_total,
    };
    let groups = || deployment.groups.iter().map(|(_, group)| group);
    (
        groups().map(|group| group.healthy).fold(0, i64::saturating_add),
        groups().map(wanted).fold(0, i64::saturating_add),
    )
}
