//! What can be said of a problem that began or ended in a *gap*, which is a range of entries for which a ledger has no
//! state.

use std::sync::Arc;

use jiff::SignedDuration;

use super::{HealthStatus, IdleReason};
use crate::cluster::health::Mark;
use crate::cluster::health::runs::RunOutcome;
use crate::cluster::health::thresholds::{STEADY_RUN, UNRELATED_FAILURES};
use crate::doctor::checks::{CheckId, CheckRole, EndInGap, HidingTime};
use crate::doctor::problems::record::ProblemRecord;
use crate::types::Index;

/// The range between a known state and the snapshot that has the next one.
#[derive(Clone, Copy)]
pub(crate) struct StateGap {
    /// The last entry before the gap.
    pub last_known: Mark,
    /// The snapshot after the gap. Its time is not earlier than that of the snapshot's last entry.
    pub snapshot: Mark,
}

impl StateGap {
    /// Returns the gap that ends with the snapshot at this index. The `gaps` must be in order.
    pub fn ending_at(gaps: &[StateGap], snapshot: Index) -> Option<&StateGap> {
        gaps.get(gaps.binary_search_by_key(&snapshot, |gap| gap.snapshot.index).ok()?)
    }

    /// Gives a mark at the end of a gap the snapshot's time. A wrong count has no time there, and the recorder of 0.4.0
    /// stored the last time before the gap.
    fn correct_time(gaps: &[StateGap], mark: &mut Mark) {
        if let Some(gap) = StateGap::ending_at(gaps, mark.index)
            && (mark.time.is_none() || mark.time == gap.last_known.time)
        {
            mark.time = gap.snapshot.time;
        }
    }

    /// Corrects the start and the end of a problem and of its stages. The `gaps` must be in order.
    pub fn correct_times(gaps: &[StateGap], problem: &mut ProblemRecord) {
        let correct = |since: &mut Mark, until: &mut Option<Mark>| {
            StateGap::correct_time(gaps, since);
            if let Some(until) = until {
                StateGap::correct_time(gaps, until);
            }
        };
        correct(&mut problem.since, &mut problem.until);
        if let Some(facts) = &mut problem.links.facts {
            for stage in &mut Arc::make_mut(facts).stages {
                correct(&mut stage.since, &mut stage.until);
            }
        }
    }

    /// Returns true if the problem was open before the gap, and no entry after the gap ended it.
    pub fn hides_end_of(self, problem: &ProblemRecord) -> bool {
        problem.since.index <= self.last_known.index
            && problem.closed().is_some_and(|closed| closed > self.last_known.index)
            && problem.until.is_some_and(|until| until.index <= self.snapshot.index)
    }

    /// Returns true for a crash loop that was seen to be over soon after the gap. It ended when its tasks last started.
    pub fn may_hide_last_start(self, problem: &ProblemRecord) -> bool {
        let is_soon_after =
            |until: Mark| until.index > self.snapshot.index && until.is_within(UNRELATED_FAILURES, self.snapshot);
        end_in_gap(problem) == EndInGap::AtLastStart
            && problem.since.index <= self.last_known.index
            && problem.until.is_some_and(is_soon_after)
    }

    /// Gives both bounds to an end that the gap hides. `recovered` is the moment since which everything of the job had
    /// worked before the gap. Its outage ended then, unless a task failed again.
    pub fn bound_end(self, problem: &mut ProblemRecord, recovered: Option<Mark>) {
        // The doctor dates an end back to the recovery, but the gap can hide a relapse.
        let end_before_gap = problem.until.filter(|until| until.index <= self.last_known.index);
        let earliest = match (end_before_gap, recovered) {
            (Some(end), _) => end.max_by_entry(problem.since),
            _ if end_in_gap(problem) == EndInGap::AtLastEvent => problem.since,
            (None, Some(recovered)) if problem.is_outage() => recovered.max_by_entry(problem.since),
            _ => self.last_known,
        };
        let latest = if end_before_gap.is_some() { self.snapshot } else { problem.until.unwrap_or(self.snapshot) };
        problem.ending = None;
        problem.earliest_end = Some(Mark { or_earlier: false, ..earliest });
        problem.until = Some(latest.as_upper_bound());
        if let Some(lowest) = &mut problem.links.lowest {
            lowest.end(self.last_known);
            lowest.mark_partial();
        }
        if !problem.links.is_in_past_tense {
            end_stages(problem);
        }
    }
}

/// What a ledger knows of an object whose problem was closed by the snapshot after a gap.
///
/// A missing symptom proves little: garbage collection removes symptoms, and a task runs between its crashes. An end is
/// therefore proven only if the object has been well for as long as each of the problem's symptoms can stay hidden.
pub(crate) struct EndEvidence {
    /// The status of the job or the node at the snapshot, if the ledger has one.
    pub status: Option<HealthStatus>,
    /// The object is known to have kept its status until this moment.
    pub unchanged_until: Mark,
    /// True if the object was a service or a system job before the gap.
    pub is_long_running: bool,
    pub has_new_version: bool,
    /// True if the object has an open problem of the same kind under another ID.
    pub has_similar_problem: bool,
}

impl EndEvidence {
    pub fn proves_end_of(&self, problem: &ProblemRecord) -> bool {
        if self.has_similar_problem {
            return false;
        }
        let Some(leading) = problem.check.id() else { return problem.is_wrong_count() };
        self.disproves(leading) && problem.stage_facts().all(|stage| self.disproves(stage.symptom.check()))
    }

    fn disproves(&self, check: CheckId) -> bool {
        let limit = match check.continuity().hiding_time {
            HidingTime::Never => return true,
            HidingTime::Unknown if check.info().role == CheckRole::Other => return false,
            HidingTime::UpTo(limit) => limit,
            HidingTime::UntilNewVersion if !self.has_new_version => SignedDuration::MAX,
            HidingTime::UntilNewVersion | HidingTime::Unknown => STEADY_RUN,
        };
        self.time_well().is_some_and(|time| time >= limit)
    }

    /// Returns the least time for which the object has been well. That has no limit if a job has nothing left to run.
    fn time_well(&self) -> Option<SignedDuration> {
        match self.status.as_ref()? {
            HealthStatus::Working(working) => working.steady_time(self.unchanged_until),
            HealthStatus::ReadyNode { since, .. } => {
                Some(self.unchanged_until.elapsed(*since).unwrap_or_default().max(SignedDuration::ZERO))
            }
            HealthStatus::Ended(Some(end)) if end.outcome == RunOutcome::Succeeded => Some(SignedDuration::MAX),
            HealthStatus::Idle(idle) if idle.live_children == 0 && self.is_deliberate(idle.reason) => {
                Some(SignedDuration::MAX)
            }
            _ => None,
        }
    }

    /// Returns true if somebody has taken the job down, so that its problem cannot go on.
    fn is_deliberate(&self, reason: IdleReason) -> bool {
        match reason {
            IdleReason::Stopped | IdleReason::Purged | IdleReason::ScaledToZero | IdleReason::HasZero => true,
            // Nomad collects failed batch jobs and dead nodes by itself, but other jobs only after a stop.
            IdleReason::Collected | IdleReason::Gone => self.is_long_running,
            _ => false,
        }
    }
}

fn end_in_gap(problem: &ProblemRecord) -> EndInGap {
    problem.check.id().map_or(EndInGap::Within, |check| check.continuity().end_in_gap)
}

/// A ledger closes a problem at a gap with the description that it last had while it was open.
fn end_stages(problem: &mut ProblemRecord) {
    let Some(facts) = problem.links.facts.as_mut().map(Arc::make_mut) else { return };
    for stage in &mut facts.stages {
        stage.until = stage.until.or(problem.until);
    }
    problem.links.is_in_past_tense = facts.stages.iter().all(|stage| !stage.symptom.is_older());
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn ago(seconds: i64) -> Mark {
        Mark::at(Index(1), (10_000 - seconds) * 1_000_000_000)
    }

    fn evidence(status: HealthStatus) -> EndEvidence {
        EndEvidence {
            status: Some(status),
            unchanged_until: ago(0),
            is_long_running: true,
            has_new_version: false,
            has_similar_problem: false,
        }
    }

    fn working(seconds: i64) -> EndEvidence {
        evidence(serde_json::from_value(json!({"working": {"since": ago(seconds)}})).unwrap())
    }

    fn idle(reason: IdleReason) -> EndEvidence {
        evidence(HealthStatus::idle(reason, None))
    }

    #[test]
    fn a_symptom_is_disproved_only_after_the_time_for_which_it_can_hide() {
        use CheckId::*;
        let cases = [
            (TaskFailed, working(599), false),
            (TaskFailed, working(600), true),
            (CrashLoop, EndEvidence { has_new_version: true, ..working(60) }, false),
            (CrashLoop, idle(IdleReason::Stopped), true),
            (CrashLoop, idle(IdleReason::Gone), true),
            (CrashLoop, EndEvidence { is_long_running: false, ..idle(IdleReason::Gone) }, false),
            (Unplaceable, working(14), false),
            (Unplaceable, working(15), true),
            (Unplaceable, evidence(HealthStatus::Starting(None)), false),
            (Unplaceable, EndEvidence { status: None, ..working(600) }, false),
            (DeploymentFailed, working(600), false),
            (DeploymentFailed, EndEvidence { has_new_version: true, ..working(60) }, true),
            (NodeDown, evidence(HealthStatus::ReadyNode { since: ago(1), is_backdated: false }), true),
            (NodeFlapping, evidence(HealthStatus::ReadyNode { since: ago(1), is_backdated: false }), false),
            (SchedulerPaused, EndEvidence { status: None, ..working(0) }, true),
            (FrequentRestarts, working(600), false),
        ];
        for (row, (check, evidence, expected)) in cases.into_iter().enumerate() {
            assert_eq!(evidence.disproves(check), expected, "row {row}: {}", check.name());
        }
    }
}
