//! Tells the punctual, late and forced launches of a periodic job apart. Their entries look alike, but for the time.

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

/// A new leader makes up for missed launches within `CATCH_UP`. In a log without exact times, the limit is
/// `CATCH_UP_ENTRIES` entries.
const CATCH_UP: SignedDuration = SignedDuration::from_secs(10);
const CATCH_UP_ENTRIES: u64 = 100;

impl ActReader<'_> {
    pub(super) fn launch(&mut self, child: &JobKey, body: &JobBody<'_>, request: &Request<'_>) -> JobAction {
        // The ID of a child ends with the second that it is for. A forced launch is for the second of the request.
        let second = ChildId::parse(&child.id).and_then(ChildId::scheduled_second);
        let Some((parent, second)) = jobs::parent_by_name(child).zip(second) else { return JobAction::Launched };
        let action = self.unusual_launch(&parent, second, body, request);
        if request.replayed.is_none() {
            self.inferred.launches.insert(parent, second);
        }
        action.unwrap_or(JobAction::Launched)
    }

    /// `None` if the launch is punctual, or if the evidence does not show what it is.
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
        if periodic.launches_after(Timestamp::from_second(second - 1).ok()?).next() == Some(time) {
            return (delay >= LATE).then_some(JobAction::LaunchedLate { seconds: delay.as_secs() });
        }
        if !can_catch_up {
            return (delay.as_secs() == 0 && periodic.is_readable()).then_some(JobAction::LaunchForced);
        }
        // A new leader launches once for all that was missed. Somebody can force a launch at that time too, but then
        // nothing is missing, or an earlier run keeps the leader from launching.
        if periodic.prohibits_overlap() && !runs_alone(parent, request) {
            return None;
        }
        let updated = Timestamp::from_nanosecond(job.submit_time().into()).ok()?;
        let previous = self.previous_launch(parent, request).map_or(updated, |previous| previous.max(updated));
        let seconds = periodic.late_by(previous, time)?.as_secs();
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
                rows.filter_map(|(key, row)| Some((key.clone(), (*row.launch()?)?.unix_nanos() / 1_000_000_000)))
                    .collect()
            }
            None => self.inferred.launches.iter().map(|(key, second)| (key.clone(), *second)).collect(),
        };
    }

    /// `None` if the job has not been launched since the state or the log began to know it.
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

    /// Whether the leader is new, and has taken over a job that was submitted at this entry.
    fn can_catch_up(&self, submitted: Index) -> bool {
        let exact = |at: Option<EntryTime>| at.filter(|at| at.time_from.is_none()).map(|at| at.time);
        self.leader_since.filter(|since| since.index > submitted).is_some_and(|since| {
            match exact(since.time).zip(exact(self.at.time)) {
                Some((elected, now)) => now.duration_since(elected) < CATCH_UP,
                None => self.at.index.0.saturating_sub(since.index.0) < CATCH_UP_ENTRIES,
            }
        })
    }
}

/// Whether the state shows that all earlier launches of the job have ended.
fn runs_alone(parent: &JobKey, request: &Request<'_>) -> bool {
    request
        .state()
        .is_some_and(|state| state.children(parent).filter(|child| child.status() != JobStatus::Dead).count() <= 1)
}
