//! Whether an update of a job is to blame for the trouble of one of its tasks.
//!
//! An update is a suspect if it changed something that bears on the symptom, and the task has not worked since, or only
//! for a short time. It is proven if the error names what it changed, or if the old version works beside the new one.

use super::cause::{CauseLink, ProblemCause};
use super::tasks::{TaskSymptom, TroubleKind};
use super::versions::{JobVersion, VersionHistory};
use crate::doctor::cluster::aspects::{Aspect, EXECUTION, HEALTH, START};
use crate::doctor::cluster::errors::{ExternalError, ExternalSystem, each_text, names_change};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::track_record::{has_all_children, last_good_run};
use crate::doctor::cluster::view::ClusterView;
use crate::health::Mark;
use crate::health::counts::AllocPhase;
use crate::health::stored::named;
use crate::health::thresholds::{RECENT_CHANGE, SOON_AFTER_DEPLOY, STEADY_RUN};
use crate::rows::Row;
use crate::types::{Index, JobKey};

/// What the versions of a job say about a symptom.
#[derive(Default)]
pub struct UpdateSuspicion {
    pub cause: Option<ProblemCause>,
    /// The entry of the oldest version in which the task has never worked. That can be the job's registration.
    pub untried_since: Option<Index>,
}

impl TaskSymptom<'_> {
    /// The fields that bear on the symptom. `spec` is the row of the job.
    fn aspect(&self, spec: &Row, group: &str) -> Aspect {
        let mut interpolates = false;
        let task = named(named(spec, "TaskGroups", group), "Tasks", self.task);
        for field in ["Config", "Artifacts"] {
            each_text(&task[field], &mut |text| interpolates |= text.contains("${"));
        }
        match self.kind {
            TroubleKind::Start | TroubleKind::Template if !interpolates => START,
            TroubleKind::Killed | TroubleKind::Unhealthy => HEALTH,
            _ => EXECUTION,
        }
    }

    /// Whether the version can explain the symptom although the error does not name what it changed.
    fn may_follow_from(&self, version: JobVersion<'_>, group: &str) -> bool {
        let task: &[&str] = match (self.message.and_then(ExternalError::of), self.kind) {
            (Some(ExternalError { is_unavailable: true, .. }), _) => &[],
            (Some(ExternalError { system: ExternalSystem::Vault, .. }), _) => &["Vault"],
            (Some(ExternalError { system: ExternalSystem::Consul, .. }), _) => &["Consul"],
            (Some(ExternalError { system: ExternalSystem::Registry, .. }), _) => &["Config"],
            (None, TroubleKind::Template) => &["Templates"],
            (None, _) => return true,
        };
        !version.changed_fields(group, Aspect { job: &[], group: &[], task }).is_empty()
    }

    /// Whether the error names what the version changed. A task that runs out of memory names its memory limit.
    fn names(&self, version: JobVersion<'_>, group: &str, aspect: Aspect) -> bool {
        let limit = |job: &Row| {
            let resources = &named(named(job, "TaskGroups", group), "Tasks", self.task)["Resources"];
            resources.int("MemoryMB").max(resources.int("MemoryMaxMB"))
        };
        match self.message {
            Some(message) => names_change(message, &version.changed_fields(group, aspect)),
            None => {
                self.kind == TroubleKind::OutOfMemory
                    && version.previous().is_some_and(|previous| limit(version.row()) < limit(previous))
            }
        }
    }

    /// Chooses among the versions in which the task has never worked, which are listed with the newest first.
    fn blame(&self, untried: &[JobVersion<'_>], group: &str, aspect: Aspect) -> UpdateSuspicion {
        let named = untried.iter().find(|version| self.names(**version, group, aspect));
        let cause = match named {
            Some(version) => version.suspect().map(|cause| cause.proven().linked(CauseLink::NamedInError)),
            None => untried.iter().find(|version| self.may_follow_from(**version, group)).and_then(|one| one.suspect()),
        };
        UpdateSuspicion { cause, untried_since: untried.last().map(|version| version.at().index) }
    }
}

pub fn of_task<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>, symptom: &TaskSymptom<'_>) -> UpdateSuspicion {
    let group = &*alloc.row.task_group;
    if let Some(parent) = job.row.parent() {
        return of_run(job.cluster, &parent, group, symptom, job.row.indexes.create);
    }
    let aspect = symptom.aspect(&job.spec_of(alloc).unwrap_or_default(), group);
    let (history, allocs) = (VersionHistory::of(job.cluster, &job.row.key), job.all_allocs(group));
    // A change of the services or of the update strategy reaches an allocation in place.
    let is_about_health = matches!(symptom.kind, TroubleKind::Killed | TroubleKind::Unhealthy);
    let by = if is_about_health { symptom.since.index } else { alloc.row.indexes.create };
    let mut changes = history.changes(group, aspect, by.min(symptom.since.index)).peekable();
    let Some(&last) =
        changes.peek().filter(|last| !last.at().is_after(symptom.since) && alloc.version() >= last.number())
    else {
        return UpdateSuspicion::default();
    };
    let untried = Vec::from_iter(changes.take_while(|version| is_untried(job, alloc, &allocs, symptom, *version)));
    if untried.is_empty() {
        return UpdateSuspicion { cause: failed_soon_after(last, group, aspect, symptom), untried_since: None };
    }
    let mut suspicion = symptom.blame(&untried, group, aspect);
    let works_in_old_version = |other: &CheckedAlloc<'_>| {
        other.version() < last.number()
            && other.tracked.phase == Some(AllocPhase::Working)
            && other.tracked.tasks.iter().all(|task| !task.has_trouble(job.cluster.now))
    };
    if symptom.is_repeatable && untried.len() == 1 && allocs.iter().any(works_in_old_version) {
        let compare = |cause: ProblemCause| match cause.is_proven() {
            true => cause,
            false => cause.proven().linked(CauseLink::OldVersionWorks),
        };
        suspicion.cause = suspicion.cause.map(compare);
    }
    suspicion
}

/// Whether the evidence shows that the task has never worked in this version or a later one.
fn is_untried<'e>(
    job: &CheckedJob<'e>,
    alloc: CheckedAlloc<'e>,
    allocs: &[CheckedAlloc<'e>],
    symptom: &TaskSymptom<'_>,
    version: JobVersion<'_>,
) -> bool {
    let (at, trouble) = (version.at(), symptom.since);
    let was_never_healthy = !version.was_stable && !alloc.row.deployment_id.is_empty();
    let has_worked = |other: &CheckedAlloc<'e>| {
        if symptom.kind == TroubleKind::Unhealthy {
            return other.version() >= version.number()
                && other.tracked.healthy.is_some_and(|healthy| healthy.is_after(at));
        }
        let Some(task) = other.task(symptom.task) else {
            // A later version added the task.
            return other.version() >= version.number() && other.tracked.has_run;
        };
        let is_older = (version.number()..alloc.version()).contains(&other.version());
        if is_older && other.tracked.healthy.is_some() && !task.has_failed_here {
            return true;
        }
        let good = last_good_run(job, task).filter(|good| good.may_have_worked());
        let good = good.filter(|good| good.lasted.is_some() || !was_never_healthy);
        let running = task.running_since.filter(|_| task.run.is_none() && other.row.indexes.create > at.index);
        good.is_some_and(|good| good.placed > at.index)
            || running.is_some_and(|since| trouble.elapsed(since) > Some(STEADY_RUN))
    };
    // Garbage collection can have removed the allocations in which it worked. A snapshot can be much later than the
    // trouble; then a successful deployment or a missing predecessor hints at such allocations.
    let is_recent = |mark: Mark| mark.is_within(RECENT_CHANGE, at);
    let previous = &alloc.row.previous;
    let may_have_worked = version.was_stable || (!previous.is_empty() && job.cluster.state.alloc(previous).is_none());
    let is_all_known = was_never_healthy || (is_recent(trouble) && (is_recent(job.cluster.now) || !may_have_worked));
    is_all_known && !allocs.iter().any(has_worked)
}

/// A version that worked at first is still a suspect if it began to crash soon afterwards.
fn failed_soon_after(
    version: JobVersion<'_>,
    group: &str,
    aspect: Aspect,
    symptom: &TaskSymptom<'_>,
) -> Option<ProblemCause> {
    let is_crash = matches!(symptom.kind, TroubleKind::Crash | TroubleKind::OutOfMemory | TroubleKind::Killed);
    let nanos = symptom.since.since(version.at()).filter(|_| is_crash)?;
    let bears = symptom.names(version, group, aspect) || symptom.may_follow_from(version, group);
    let cause = version.suspect().filter(|_| bears && symptom.since.is_within(SOON_AFTER_DEPLOY, version.at()))?;
    Some(cause.linked(CauseLink::FailedSoonAfter { nanos }))
}

/// Blames the version of a periodic or parameterized job from which a child was launched at the entry `launch`.
pub fn of_run<'e>(
    cluster: &'e ClusterView<'e>,
    parent: &JobKey,
    group: &str,
    symptom: &TaskSymptom<'_>,
    launch: Index,
) -> UpdateSuspicion {
    let history = VersionHistory::of(cluster, parent);
    let aspect = history.current_at(launch).map_or(EXECUTION, |version| symptom.aspect(version.row(), group));
    let changes = history.changes(group, aspect, launch);
    symptom.blame(
        &Vec::from_iter(changes.take_while(|version| has_no_success(cluster, parent, *version))),
        group,
        aspect,
    )
}

/// Whether the evidence shows that no run of a periodic or parameterized job has succeeded since this version.
pub fn has_no_success(cluster: &ClusterView<'_>, parent: &JobKey, version: JobVersion<'_>) -> bool {
    let at = version.at().index;
    cluster.health.job(parent).runs().last_success < at
        && (at > cluster.health.replayed_from.index
            || cluster.state.children(parent).any(|child| child.indexes.create < at && child.status == "dead")
            || has_all_children(cluster, parent))
}

/// The last version that changed this aspect of a periodic or parameterized job, if no run has succeeded since.
pub fn untried_parent<'e>(
    cluster: &'e ClusterView<'e>,
    parent: &JobKey,
    group: &str,
    aspect: Aspect,
    launch: Index,
) -> Option<ProblemCause> {
    let history = VersionHistory::of(cluster, parent);
    let version = history.changes(group, aspect, launch).next()?;
    version.suspect().filter(|_| has_no_success(cluster, parent, version))
}
