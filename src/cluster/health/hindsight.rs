//! Corrects how an allocation was counted in its job's timeline, once its client has said more.
//!
//! A [`Doubt`] is a period whose count a later report can still change. A *trial* is the time that an allocation must
//! run to pass a health check that it or its predecessor has failed. These reports lead to a [`Correction`]:
//!
//! | it was counted as | and then its client | so it was |
//! | --- | --- | --- |
//! | working | calls it unhealthy, because its checks have not passed | not working since its start or its update |
//! | working | stops it for a check, as soon as that check allows | not working since that start |
//! | working after a failed check | ends it in another way, before it is healthy or has run steadily | unknown since that start |
//! | working or unknown | could not restore a task after its own restart | not working since that restart |
//! | unknown | reports a failure from the time without contact | not working from then until its next start |
//! | lost | reports that it ran on | unknown until it ended |

use serde::{Deserialize, Serialize};

use super::Mark;
use super::allocs::TrackedAlloc;
use super::counts::AllocPhase;
use super::losses::{Loss, LossKind};
use super::tasks::{FailureStreak, TrackedTask};
use super::thresholds::{TIME_TO_REPORT, UNRELATED_FAILURES};
use super::timeline::AllocAvailability::{NotWorking, Unknown, Working};
use super::timeline::{AllocAvailability, Correction};
use crate::cluster::acts::tasks::TaskFailure;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};
use crate::fsm::row::Alloc;

/// A later report can still change how an allocation has been counted since this moment.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Doubt {
    pub since: Mark,
    counted_as: AllocAvailability,
    /// Set if the allocation or its predecessor failed a check. Only a run that lasts until then is known to work.
    pub(super) end_of_trial: Option<Mark>,
}

/// An allocation after an entry that has changed it.
pub(super) struct AllocUpdate<'a> {
    pub row: &'a Alloc,
    pub tracked: &'a TrackedAlloc,
    /// How the allocation was counted before the entry.
    pub was: AllocAvailability,
    pub has_checks: bool,
    pub now: Mark,
}

fn correction(
    row: &Alloc,
    from: Mark,
    was: AllocAvailability,
    is: AllocAvailability,
    loss: Option<LossKind>,
) -> Correction {
    let loss = loss.map(|kind| Loss { kind, object: row.id.clone() });
    Correction { group: row.task_group.clone(), from, until: None, was, is, loss }
}

impl Doubt {
    pub(super) fn awaits_client(&self) -> bool {
        self.counted_as != Working
    }

    pub(super) fn is_on_trial(self, now: Mark) -> bool {
        self.end_of_trial.and_then(|end| end.elapsed(now)).is_some_and(|left| left.is_positive())
    }

    /// Returns the correction for a run that has not finished its trial.
    pub(super) fn as_unknown(self, row: &Alloc) -> Correction {
        correction(row, self.since, Working, Unknown, None)
    }

    /// Returns false once the checks of a working allocation have had their time.
    pub(super) fn is_open(self, row: &Alloc, now: Mark) -> bool {
        let awaits_health_report =
            !row.deployment_id.is_empty() && row.health.is_none_or(|health| health.healthy.is_none());
        self.awaits_client()
            || awaits_health_report
            || self.is_on_trial(now)
            || now.is_within(UNRELATED_FAILURES, self.since)
    }
}

impl AllocUpdate<'_> {
    fn availability(&self) -> AllocAvailability {
        self.tracked.phase.map_or(NotWorking, AllocPhase::availability)
    }

    /// Returns the tasks that have failed in this allocation since a moment, by the servers' clock.
    fn failures_since(&self, since: Mark) -> impl Iterator<Item = (&TrackedTask, &FailureStreak)> {
        let runs = self.tracked.tasks.iter().filter_map(|task| Some((task, task.run.as_deref()?)));
        runs.filter(move |(task, run)| task.has_failed_here && run.latest.index > since.index)
    }

    /// Returns true if this entry reports a failure that happened a while ago. A client that starts again dates the
    /// ends of its tasks by the moment at which it notices them.
    fn is_reported_late(&self, run: &FailureStreak) -> bool {
        run.latest.index == self.now.index && self.now.elapsed(run.latest).is_some_and(|delay| delay > TIME_TO_REPORT)
    }

    /// Returns how the entry corrects the allocation's past, if it does. `doubt` is the one from before the entry.
    pub fn correction_of(&self, doubt: Option<Doubt>) -> Option<Correction> {
        if self.row.client_status().is_out_of_contact() {
            return None;
        }
        match doubt {
            Some(Doubt { since, counted_as: NotWorking, .. }) => self.of_lost(since),
            Some(Doubt { since, counted_as: Unknown, .. }) => self.of_late_failure(since, Unknown),
            _ if self.was == Working => self.of_working(doubt),
            _ => None,
        }
    }

    /// Returns the first correction that applies to an allocation that was counted as working.
    fn of_working(&self, doubt: Option<Doubt>) -> Option<Correction> {
        if let Some(correction) = doubt.and_then(|doubt| self.of_failed_checks(doubt.since)) {
            return Some(correction);
        }
        if let Some(correction) = self.of_late_failure(Mark::default(), Working) {
            return Some(correction);
        }
        let doubt = doubt?;
        let has_ended_during_trial = self.availability() != Working && doubt.is_on_trial(self.now);
        has_ended_during_trial.then(|| doubt.as_unknown(self.row))
    }

    fn of_failed_checks(&self, since: Mark) -> Option<Correction> {
        let from = if self.tracked.phase == Some(AllocPhase::Unhealthy) {
            since
        } else {
            let refuted_start = self.failures_since(since).find_map(|(_, run)| run.check.as_ref()?.refuted_start)?;
            since.max_by_entry(refuted_start)
        };
        Some(correction(self.row, from, Working, NotWorking, Some(LossKind::FailedChecks)))
    }

    /// Returns the correction for a failure that is reported late. If the client seemed to have contact, only a task
    /// that it could not restore proves that it has been away. Otherwise its clock may be wrong.
    fn of_late_failure(&self, since: Mark, was: AllocAvailability) -> Option<Correction> {
        let (task, run) = self.failures_since(since).find(|(_, run)| {
            self.is_reported_late(run) && (was == Unknown || run.failure == TaskFailure::NotRestored)
        })?;
        let from = Mark { or_earlier: run.failure == TaskFailure::NotRestored, ..run.latest };
        let until = task.last_start().filter(|start| start.elapsed(run.latest).is_some_and(|time| time.is_positive()));
        let loss = (was == Working).then_some(LossKind::Restart);
        Some(Correction { until, ..correction(self.row, from, was, NotWorking, loss) })
    }

    /// Returns the correction for a lost allocation whose client reports that it ran on.
    fn of_lost(&self, since: Mark) -> Option<Correction> {
        let ran_on = correction(self.row, since, NotWorking, Unknown, None);
        if let Some((_, run)) = self.failures_since(since).next() {
            let is_dated = self.is_reported_late(run) && run.failure != TaskFailure::NotRestored;
            return is_dated.then_some(Correction { until: Some(run.latest), ..ran_on });
        }
        (self.row.client_status() == ClientStatus::Complete && self.tracked.kill_message().is_some()).then_some(ran_on)
    }

    /// Returns what remains in doubt after the entry. `is_corrected` is true if it has ended the `earlier` doubt.
    pub fn doubt(&self, earlier: Option<Doubt>, is_corrected: bool) -> Option<Doubt> {
        let availability = self.availability();
        let unchanged = earlier.filter(|earlier| !is_corrected && earlier.counted_as == availability);
        let new_doubt = || {
            let end_of_trial = if availability == Working { self.tracked.end_of_trial(self.now) } else { None };
            Doubt { since: self.now, counted_as: availability, end_of_trial }
        };
        let is_now = |at: Option<Mark>| at.is_some_and(|at| at.index == self.now.index);
        let phase = self.tracked.phase?;
        if self.row.client_status().is_out_of_contact() {
            return if unchanged.is_none() && self.was != NotWorking { Some(new_doubt()) } else { unchanged };
        }
        match phase {
            // The client of a lost allocation has returned, and has yet to say how its tasks end.
            AllocPhase::Stopping => unchanged.filter(|doubt| self.failures_since(doubt.since).next().is_none()),
            AllocPhase::Working if !self.has_checks || is_now(self.tracked.healthy) => None,
            AllocPhase::Working if self.was == NotWorking || is_corrected || is_now(self.tracked.updated) => {
                Some(new_doubt())
            }
            AllocPhase::Working => unchanged,
            _ => None,
        }
    }
}
