//! Proposes the updates of a job as causes of an issue with one of its tasks.
//!
//! The search goes back through the versions that changed something which bears on the symptom, and ends at the first
//! in which the task may have worked. A version's *track record* says whether the task has worked in it.

use super::tasks::{IssueKind, TaskSymptom};
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::{RECENT_CHANGE, SOON_AFTER_DEPLOY, STEADY_RUN};
use crate::cluster::health::track_record::TrackRecord;
use crate::cluster::model::JobModel;
use crate::cluster::model::fields::FieldClass;
use crate::cluster::model::fields::suspects::SuspectFields;
use crate::cluster::model::statuses::HasJobType;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::CauseLink;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::causes::focus::ChangeFocus;
use crate::doctor::causes::naming::{TaskChange, fields_of, reads_environment};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::track_record::has_no_success;
use crate::doctor::cluster::versions::{JobVersion, VersionHistory};
use crate::doctor::cluster::view::ClusterView;
use crate::entry::body::details::AllocDetails;
use crate::fsm::id::Id;
use crate::rows::Row;
use crate::types::{Index, JobKey};

#[derive(Default)]
pub struct ProposedUpdates {
    pub candidates: Vec<Candidate>,
    /// The entry of the oldest recent version in which the task is not known to have worked. That can be the job's
    /// registration.
    pub doubtful_since: Option<Index>,
}

impl TaskSymptom<'_> {
    /// Returns the fields that bear on the symptom. `spec` is the row of the job.
    fn class(&self, spec: Option<&Row>) -> FieldClass {
        match self.kind {
            IssueKind::Start if spec.is_some_and(|spec| !reads_environment(spec, self.group, FieldClass::Start)) => {
                FieldClass::Start
            }
            IssueKind::Killed | IssueKind::Unhealthy => FieldClass::Health,
            _ => FieldClass::Execution,
        }
    }

    /// Returns the part of the job whose changes are named first for this symptom.
    fn focus(&self) -> ChangeFocus<'_> {
        let fields = match (self.kind, &self.error) {
            (IssueKind::OutOfMemory, _) => SuspectFields::MemoryLimit,
            (IssueKind::Killed | IssueKind::Unhealthy, _) => SuspectFields::Checks,
            (IssueKind::Start, Some(error)) => SuspectFields::OfTask(fields_of(error.kind.step)),
            _ => SuspectFields::Usual,
        };
        // Any task can keep an allocation from starting or from becoming healthy.
        let is_of_group = self.task.is_empty() || matches!(self.kind, IssueKind::Unhealthy | IssueKind::SlowStart);
        let subjects = self.error.as_ref().map(|error| error.subjects.as_slice()).unwrap_or_default();
        ChangeFocus { group: self.group, task: (!is_of_group).then_some(self.task), fields, subjects }
    }

    fn memory_limit(&self, job: &Row) -> i64 {
        JobModel::of(job).task(self.group, self.task).map_or(0, |task| task.memory().limit())
    }

    /// Returns what the error says about a version. A task that runs out of memory names its memory limit.
    fn evidence_about(&self, version: JobVersion<'_>) -> Option<CauseEvidence> {
        let previous = version.previous()?;
        if self.kind == IssueKind::OutOfMemory && self.memory_limit(version.row()) < self.memory_limit(previous) {
            return Some(CauseEvidence::NamedInError);
        }
        TaskChange { old: previous, new: version.row(), group: self.group, task: Some(self.task) }
            .evidence_in(self.error.as_ref()?)
    }

    /// Proposes a version with the evidence that follows from its track record and from the error. It returns `None` if
    /// the version is too old to matter, or if nothing is known for or against it.
    fn propose(&self, version: JobVersion<'_>, record: TrackRecord) -> Option<Candidate> {
        let focus = self.focus();
        let of_error = self.evidence_about(version);
        let is_named = of_error == Some(CauseEvidence::NamedInError);
        let is_crash = matches!(self.kind, IssueKind::Crash | IssueKind::OutOfMemory | IssueKind::Killed);
        let mut candidate = match record {
            TrackRecord::NeverWorked => focus.update(version, CauseEvidence::NotWorkedSince)?,
            _ if is_crash && self.since.is_within(SOON_AFTER_DEPLOY, version.at()) => {
                let nanos = self.since.since(version.at())?.max(0);
                let link = CauseLink::FailedSoonAfter { nanos, is_bound: record == TrackRecord::Unknown };
                focus.update(version, CauseEvidence::FailedSoonAfter)?.linked(link)
            }
            _ if !self.since.is_within(RECENT_CHANGE, version.at()) => return None,
            TrackRecord::Unknown if is_named && !version.was_stable => {
                focus.update(version, CauseEvidence::CameBefore)?.with(CauseEvidence::UnseenActs)
            }
            TrackRecord::Unknown => return None,
            TrackRecord::Worked => focus.update(version, CauseEvidence::WorkedSince)?,
        };
        // If the task may have worked with the new name, then what that name stands for may have changed since.
        if let Some(evidence) = of_error
            && (!is_named || record == TrackRecord::NeverWorked)
        {
            candidate.add(evidence);
        }
        Some(candidate)
    }
}

/// Proposes the versions of the job for the symptom of a task in this allocation, the newest first.
pub fn of_task<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>, symptom: &TaskSymptom<'_>) -> ProposedUpdates {
    if let Some(parent) = job.row.parent() {
        return of_run(job.cluster, &parent, symptom, job.row.indexes.create);
    }
    let class = symptom.class(job.spec_of(alloc).as_deref());
    let history = job.history();
    let allocs = job.all_allocs(symptom.group);
    // A change of the services or of the update strategy reaches an allocation in place.
    let is_about_health = matches!(symptom.kind, IssueKind::Killed | IssueKind::Unhealthy);
    let last_entry = if is_about_health { symptom.since.index } else { alloc.row.indexes.create };
    let mut proposed = ProposedUpdates::default();
    for version in history.changes(symptom.group, class, job.cluster.now.index) {
        let at = version.at();
        let has_reached_alloc = at.index <= last_entry && version.number() <= alloc.version();
        if at.is_after(symptom.since) || was_rescheduled_before(job, symptom, at) {
            // The version came after the symptom. But an attempt at a repair can bring an error of its own.
            let is_named = has_reached_alloc
                && symptom.error.is_some()
                && symptom.evidence_about(version) == Some(CauseEvidence::NamedInError);
            let evidence = if is_named { CauseEvidence::NamedInError } else { CauseEvidence::FailedBefore };
            if let Some(update) = symptom.focus().update(version, evidence) {
                let is_unseen = is_named && !job.cluster.has_seen_all_since(at.index);
                proposed.candidates.push(update.with_if(is_unseen, CauseEvidence::EarlierTrouble));
            }
            continue;
        }
        if !has_reached_alloc {
            continue;
        }
        let record = track_record(job, alloc, &allocs, symptom, version);
        // A newer version has never worked, so an older one that may have is not proposed.
        if record != TrackRecord::NeverWorked && proposed.doubtful_since.is_some() {
            break;
        }
        let candidate = symptom.propose(version, record);
        if record == TrackRecord::NeverWorked || candidate.as_ref().is_some_and(Candidate::is_suspect) {
            proposed.doubtful_since = Some(at.index);
        }
        proposed.candidates.extend(candidate);
        if record != TrackRecord::NeverWorked {
            break;
        }
    }
    proposed
}

/// Returns true if the job was already failing at the update, although the evidence lacks the allocations of that time.
///
/// Garbage collection removes failed allocations, but their replacements keep the times of the reschedules. An
/// allocation that replaces a working one begins without any, so such a time shows that the job was failing at the
/// update.
fn was_rescheduled_before(job: &CheckedJob<'_>, symptom: &TaskSymptom<'_>, update: Mark) -> bool {
    if job.cluster.has_seen_all_since(update.index) {
        return false;
    }
    job.failing_tasks().iter().filter(|failing| *failing.alloc.row.task_group == *symptom.group).any(|failing| {
        let value = job.cluster.stored.value(failing.alloc.row.origin);
        let events = value.read::<AllocDetails<'_>>().reschedules.events;
        let (before, after) =
            events.split_at(events.partition_point(|event| update.nanos().is_some_and(|at| event.time < at)));
        // If the allocation of that time is still there, its own failure says more.
        let is_collected =
            after.first().is_some_and(|event| job.cluster.state.alloc(&Id::new(&event.previous)).is_none());
        !before.is_empty() && is_collected && symptom.kind != IssueKind::Killed
    })
}

/// Returns whether the task has worked in this version. `alloc` has the symptom, and `allocs` are all of its group.
fn track_record<'e>(
    job: &CheckedJob<'e>,
    alloc: CheckedAlloc<'e>,
    allocs: &[CheckedAlloc<'e>],
    symptom: &TaskSymptom<'_>,
    version: JobVersion<'_>,
) -> TrackRecord {
    let at = version.at();
    let records = allocs.iter().map(|other| record_of(job, *other, alloc.version(), symptom, version));
    let record = records.fold(TrackRecord::NeverWorked, TrackRecord::max);
    if record == TrackRecord::Worked {
        return record;
    }
    let was_never_healthy = !version.was_stable && !alloc.row.deployment_id.is_empty();
    if was_never_healthy || symptom.since.is_within(STEADY_RUN, at) {
        return TrackRecord::NeverWorked;
    }
    // A successful deployment or a missing predecessor hints at allocations that garbage collection has removed.
    let previous = &alloc.row.previous;
    let may_have_worked = version.was_stable || (!previous.is_empty() && job.cluster.state.alloc(previous).is_none());
    let is_all_seen = job.cluster.has_seen_all_since(at.index) || !may_have_worked;
    if is_all_seen && symptom.since.is_within(RECENT_CHANGE, at) { record } else { TrackRecord::Unknown }
}

/// Returns what one allocation shows about the version. `failing` is the version that has the issue.
fn record_of(
    job: &CheckedJob<'_>,
    alloc: CheckedAlloc<'_>,
    failing: u64,
    symptom: &TaskSymptom<'_>,
    version: JobVersion<'_>,
) -> TrackRecord {
    let at = version.at();
    let has_worked = match alloc.task(symptom.task) {
        _ if alloc.version() < version.number() => false,
        _ if symptom.kind == IssueKind::Unhealthy => alloc.tracked.healthy.is_some_and(|healthy| healthy.is_after(at)),
        // A later version added the task.
        None => alloc.tracked.has_run,
        Some(task) if alloc.version() < failing && alloc.tracked.healthy.is_some() && !task.has_failed_here => true,
        Some(task) => return alloc.tracked.record(task, job.row.job_type(), at.index.next(), symptom.since),
    };
    if has_worked { TrackRecord::Worked } else { TrackRecord::NeverWorked }
}

/// Proposes the versions of a periodic or parameterized job up to the launch of a run that failed.
pub fn of_run<'e>(
    cluster: &'e ClusterView<'e>,
    parent: &JobKey,
    symptom: &TaskSymptom<'_>,
    launch: Index,
) -> ProposedUpdates {
    let history = VersionHistory::of(cluster, parent);
    let class = history.current_at(launch).map_or(FieldClass::Execution, |version| symptom.class(Some(version.row())));
    let mut proposed = ProposedUpdates::default();
    for version in
        history.changes(symptom.group, class, launch).take_while(|version| has_no_success(cluster, parent, *version))
    {
        proposed.candidates.extend(symptom.propose(version, TrackRecord::NeverWorked));
        proposed.doubtful_since = Some(version.at().index);
    }
    proposed
}

/// Proposes the last version that changed what a periodic job does or when, if no run has succeeded since.
pub fn of_long_run(job: &CheckedJob<'_>, launch: Index) -> Option<Candidate> {
    let history = VersionHistory::of(job.cluster, &job.row.key);
    let version = history.changes(&job.row.groups.first()?.name, FieldClass::Schedule, launch).next()?;
    if !has_no_success(job.cluster, &job.row.key, version) {
        return None;
    }
    Candidate::update(version, CauseEvidence::NotWorkedSince)
}
