//! A deployment runs, but its allocations do not become healthy.

use super::*;
use crate::doctor::tracker::counts::AllocPhase;
use crate::doctor::waits::AllocWait;
use crate::entry::body::details::DeploymentGroupDetails;
use crate::fsm::row::{Deployment, DeploymentGroup};

/// The time that an allocation may take to start, and to pass its first health checks.
const FIRST_VERDICT: i64 = 30 * SECOND;

pub struct DeploymentStalled;

impl Check for DeploymentStalled {
    fn name(&self) -> &'static str {
        "deployment_stalled"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a running deployment in which nothing becomes healthy",
            severity: ManualSeverity::WarningIf("it has stalled for less than 5 minutes, or health is set by hand"),
        }
    }

    fn rank(&self) -> CheckRank {
        CheckRank::Result
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let deployment = job.active_deployment().filter(|last| last.status == "running" && !job.is_explained.get())?;
        let stall = Stall::of(job, deployment);
        if !job.cluster.has_passed(TO_WARN.max(stall.probation.saturating_add(FIRST_VERDICT)), stall.began) {
            return None;
        }
        let (healthy, wanted) = Some(progress(deployment, job.cluster)).filter(|(healthy, wanted)| healthy < wanted)?;
        symptom(move || {
            let (since, oldest, is_retry, is_mild) = (stall.since(), stall.oldest, stall.is_retry(), stall.is_mild());
            let is_new = stall.has_just_started();
            let is_queued = oldest.is_none() && job.pending_evals().any(|eval| job.cluster.delay_of(eval).is_none());
            let (allocs, reason) = (stall.waiting.clone(), stall.reason(is_queued));
            let text = move |t: Tense| {
                let state = match is_retry {
                    true => format!(
                        "not recovered from a deployment that never became healthy, and {}",
                        t.pick("deploys", "deployed")
                    ),
                    false => format!("a {} deployment of", if is_new { "delayed" } else { "stalled" }),
                };
                let older = match job.tracked.allocs.outdated.len() {
                    0 => String::new(),
                    number => format!(
                        "; an older version still {} in {}",
                        t.pick("runs", "ran"),
                        counted(number, "allocation")
                    ),
                };
                format!(
                    "{} {state} version {}: {}; {healthy} of {wanted} healthy{older}",
                    t.has(),
                    deployment.job_version,
                    reason(t)
                )
            };
            let version =
                move || causes::versions::deployed(job.cluster, deployment).filter(|cause| cause.index <= since.index);
            Diagnosis::error(since, text)
                .warning_if(is_mild)
                .extent(usize::from(!is_new))
                .because(move || oldest.and_then(|alloc| causes::tasks::of_delay(job, alloc, since)).or_else(version))
                .at(job.place(&allocs.iter().map(|alloc| &alloc.row.node_id).collect()))
                .in_allocs(allocs.iter().map(|alloc| alloc.row))
                .needing_scheduler(is_queued)
                .in_deployment(deployment)
                .next_nomad("deployment status", &job.row.key.namespace, &short(&deployment.id))
        })
    }
}

/// What a running deployment waits for.
struct Stall<'e> {
    job: &'e CheckedJob<'e>,
    /// Its live allocations that are not healthy, and the one that has waited longest.
    waiting: Vec<CheckedAlloc<'e>>,
    oldest: Option<CheckedAlloc<'e>>,
    began: Mark,
    /// The job itself can ask for a long time without a verdict, or for one by hand.
    probation: i64,
    is_manual: bool,
}

impl<'e> Stall<'e> {
    fn of(job: &'e CheckedJob<'e>, deployment: &Deployment) -> Self {
        let (rollout, needs) = (&job.tracked.rollout, job.needs());
        let is_unhealthy = |CheckedAlloc { row, .. }: &CheckedAlloc<'_>| {
            row.deployment_id == deployment.id
                && !row.is_terminal()
                && row.health.is_none_or(|health| health.healthy != Some(true))
        };
        let joined = |alloc: &CheckedAlloc<'_>| {
            alloc.tracked.updated.unwrap_or(alloc.tracked.placed).max_by_entry(rollout.started)
        };
        let waiting = Vec::from_iter(job.unsettled.iter().copied().filter(is_unhealthy));
        let oldest = waiting.iter().copied().min_by_key(|alloc| joined(alloc).index);
        let earlier = oldest.as_ref().map(joined).filter(|joined| joined.index <= rollout.progressed.index);
        let group = oldest.and_then(|alloc| needs.group(&alloc.row.task_group));
        let (probation, is_manual) =
            group.map_or((0, false), |group| (group.min_healthy_time, group.has_manual_health));
        Stall { job, waiting, oldest, began: earlier.unwrap_or(rollout.progressed), probation, is_manual }
    }

    /// Up to the start of its first allocation, the deployment was like any other.
    fn since(&self) -> Mark {
        let working = self.oldest.filter(|alloc| alloc.tracked.phase == Some(AllocPhase::Working));
        let is_first = |start: &Mark| {
            !start.or_earlier && start.since(self.began).is_some_and(|time| (0..FIRST_VERDICT).contains(&time))
        };
        working.map(|alloc| alloc.tracked.changed).filter(is_first).unwrap_or(self.began)
    }

    /// Whether it is a new deployment after one that stalled.
    fn is_retry(&self) -> bool {
        let started = self.job.tracked.rollout.started;
        started.index > self.began.index && !self.job.cluster.has_passed(TO_WARN, started)
    }

    fn is_mild(&self) -> bool {
        let limit = TO_FAIL.max(self.probation.saturating_add(TO_WARN));
        self.is_manual || self.is_retry() || self.has_just_started() || !self.job.cluster.has_passed(limit, self.began)
    }

    /// Whether the time was lost before the allocation that it now waits for.
    fn has_just_started(&self) -> bool {
        self.oldest.is_some_and(|CheckedAlloc { tracked, .. }| {
            !tracked.changed.or_earlier
                && tracked.tasks.iter().all(|task| task.restarts == 0)
                && !self.job.cluster.has_passed(FIRST_VERDICT, tracked.changed)
        })
    }

    fn reason(&self, is_queued: bool) -> impl Fn(Tense) -> String + use<'e> {
        let starting = self.oldest.filter(|alloc| alloc.tracked.phase.is_some_and(AllocPhase::is_starting));
        let (wait, oldest) = (starting.map(|alloc| AllocWait::of(self.job, alloc)), self.oldest);
        let verdict = if self.is_manual { "been marked as healthy" } else { "passed its health checks" };
        let is_new = self.has_just_started();
        move |t| match (&wait, oldest) {
            (Some(wait), _) => wait.words(t),
            (None, Some(alloc)) if is_new => {
                format!("allocation {} {} only just started", short(&alloc.row.id), t.has())
            }
            (None, Some(alloc)) => {
                format!("allocation {} {}, but {} not {verdict}", short(&alloc.row.id), t.pick("runs", "ran"), t.has())
            }
            (None, None) if is_queued => format!("its evaluation {} pending", t.is()),
            (None, None) => format!("no further allocation {} been placed", t.has()),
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
