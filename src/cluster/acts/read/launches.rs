//! Distinguishes the punctual, late and forced launches of a periodic job. Their entries differ only in their times.

use jiff::{SignedDuration, Timestamp};

use super::requests::Request;
use super::{ActReader, jobs};
use crate::cluster::acts::JobAction;
use crate::cluster::model::JobModel;
use crate::cluster::model::statuses::{HasStatus, JobStatus};
use crate::entry::body::job::JobBody;
use crate::fsm::outcome::RowChange;
use crate::fsm::state::State;
use crate::fsm::table::TableName;
use crate::replay::clock::EntryTime;
use crate::types::{ChildId, Index, JobKey};

/// A launch that is submitted this soon after the second in its ID counts as scheduled, unless the leader is new. This
/// saves reading the schedule for nearly all launches.
const PUNCTUAL: SignedDuration = SignedDuration::from_millis(10);

/// A scheduled launch is late if the leader submits it this long after its time.
const LATE: SignedDuration = SignedDuration::from_secs(5);

/// A new leader makes up for missed launches within this time.
const CATCH_UP: SignedDuration = SignedDuration::from_secs(10);
/// In a log without exact times, a new leader is taken to make up for missed launches within this many entries.
const CATCH_UP_ENTRIES: u64 = 100;

impl ActReader<'_> {
    pub(super) fn launch_action(&mut self, child: &JobKey, body: &JobBody<'_>, request: &Request<'_>) -> JobAction {
        // The ID of a child ends with its scheduled second. For a forced launch, that is the second of the request.
        let second = ChildId::parse(&child.id).and_then(ChildId::scheduled_second);
        let Some((parent, second)) = jobs::parent_by_name(child).zip(second) else { return JobAction::Launched };
        let action = self.unusual_launch(&parent, second, body, request);
        if request.replayed.is_none() {
            self.inferred.launches.insert(parent, second);
        }
        action.unwrap_or(JobAction::Launched)
    }

    /// Returns the action of a late, forced or repeated launch. It returns `None` if the launch is punctual, or if the
    /// evidence does not show what it is. `second` is the Unix time in the child's ID.
    fn unusual_launch(
        &self,
        parent: &JobKey,
        second: i64,
        body: &JobBody<'_>,
        request: &Request<'_>,
    ) -> Option<JobAction> {
        let (spec, submitted) = match request.state() {
            Some(state) => state.job(parent).map(|job| (Some(job.origin), job.job_modify_index))?,
            None => self.inferred.jobs.get(parent)?.value().map(|job| (job.spec, job.at))?,
        };
        let time = Timestamp::from_second(second).ok()?;
        let delay = Timestamp::from_nanosecond(body.submit_time.into()).ok()?.duration_since(time);
        let can_catch_up = self.can_catch_up(submitted);
        if delay < PUNCTUAL && !can_catch_up {
            return None;
        }
        let job = self.job_row(spec)?;
        let job = JobModel::of(&job);
        let periodic = job.periodic();
        let is_on_schedule = periodic.launches_after(Timestamp::from_second(second - 1).ok()?).next() == Some(time);
        if is_on_schedule {
            return (delay >= LATE).then_some(JobAction::LaunchedLate { seconds: delay.as_secs() });
        }
        if !can_catch_up {
            return (delay.as_secs() == 0 && periodic.is_readable()).then_some(JobAction::LaunchForced);
        }
        // A new leader launches once for all that was missed. Somebody can force a launch at that time too, but then
        // nothing is missing, or an earlier run keeps the leader from launching.
        if periodic.prohibits_overlap() && !have_earlier_runs_ended(parent, request) {
            return None;
        }
        let updated = Timestamp::from_nanosecond(job.submit_time().into()).ok()?;
        let previous = self.previous_launch(parent, request).map_or(updated, |previous| previous.max(updated));
        let seconds = periodic.late_by(previous, time)?.as_secs();
        // If a launch for the missed time had happened before a restore, the restore undid it.
        match self.launches_before_restore.get(parent) {
            Some(undone) if *undone >= second - seconds => Some(JobAction::LaunchedAgain),
            _ => Some(JobAction::LaunchedLate { seconds }),
        }
    }

    /// Notes the launches that a restore is about to undo. Without a state, only those in the log are known.
    pub(super) fn remember_launches(&mut self, before: Option<&State>) {
        self.launches_before_restore = match before {
            Some(state) => {
                let rows = state.rows(TableName::PeriodicLaunches);
                let launches = rows.filter_map(|(key, row)| {
                    let time = (*row.launch()?)?;
                    Some((key.clone(), time.unix_nanos() / 1_000_000_000))
                });
                launches.collect()
            }
            None => self.inferred.launches.iter().map(|(key, second)| (key.clone(), *second)).collect(),
        };
    }

    /// Returns the time of the job's previous launch, or `None` if neither the state nor the log shows one.
    fn previous_launch(&self, parent: &JobKey, request: &Request<'_>) -> Option<Timestamp> {
        let Some(entry) = request.replayed else {
            return Timestamp::from_second(*self.inferred.launches.get(parent)?).ok();
        };
        let time = entry.step.changes.iter().find_map(|change| match change {
            RowChange::Row { table: TableName::PeriodicLaunches, before, .. } => *before.as_ref()?.launch()?,
            _ => None,
        })?;
        Timestamp::from_nanosecond(time.unix_nanos().into()).ok()
    }

    /// Returns true if the leader was elected a moment ago, and after the entry at which the job was submitted.
    fn can_catch_up(&self, submitted: Index) -> bool {
        let exact = |at: Option<EntryTime>| at.filter(|at| at.time_from.is_none()).map(|at| at.time);
        let Some(election) = self.leader_since else { return false };
        if election.index <= submitted {
            return false;
        }
        match (exact(election.time), exact(self.at.time)) {
            (Some(elected), Some(now)) => now.duration_since(elected) < CATCH_UP,
            _ => self.at.index.0.saturating_sub(election.index.0) < CATCH_UP_ENTRIES,
        }
    }
}

/// Returns true if the state shows that all earlier launches of the job have ended.
fn have_earlier_runs_ended(parent: &JobKey, request: &Request<'_>) -> bool {
    request
        .state()
        .is_some_and(|state| state.children(parent).filter(|child| child.status() != JobStatus::Dead).count() <= 1)
}
