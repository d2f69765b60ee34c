//! What can be said of a problem that began or ended while no state is known.

use std::sync::Arc;

use super::problem::Problem;
use crate::doctor::checks::{CheckId, Symptom};
use crate::health::Mark;
use crate::health::thresholds::UNRELATED_FAILURES;

/// The stretch between a known state and the snapshot that has the next one.
#[derive(Clone, Copy)]
pub(crate) struct StateGap {
    pub last_known: Mark,
    /// Its time is not earlier than that of the snapshot's last entry.
    pub snapshot: Mark,
}

impl StateGap {
    /// A wrong count has no time for the snapshot, and the recorder of 0.4.0 gave it the last time before the gap.
    fn correct_time(self, mark: &mut Mark) {
        if mark.index == self.snapshot.index && (mark.time.is_none() || mark.time == self.last_known.time) {
            mark.time = self.snapshot.time;
        }
    }

    pub fn correct_times(self, problem: &mut Problem) {
        let facts = problem.links.facts.iter_mut().flat_map(|facts| &mut Arc::make_mut(facts).stages);
        let periods = facts
            .map(|stage| (&mut stage.since, &mut stage.until))
            .chain(problem.stages.iter_mut().map(|stage| (&mut stage.since, &mut stage.until)))
            .chain([(&mut problem.since, &mut problem.until)]);
        for (since, until) in periods {
            until.iter_mut().chain([since]).for_each(|mark| self.correct_time(mark));
        }
    }

    /// Whether the problem was open before the gap, and no entry after the gap ended it.
    pub fn hides_end_of(self, problem: &Problem) -> bool {
        problem.since.index <= self.last_known.index
            && problem.closed() > Some(self.last_known.index)
            && problem.until.is_some_and(|until| until.index <= self.snapshot.index)
    }

    /// Returns true for a crash loop that was seen to be over soon after the gap. It ended when its tasks last started.
    pub fn may_hide_last_start(self, problem: &Problem) -> bool {
        let is_soon_after =
            |until: Mark| until.index > self.snapshot.index && until.is_within(UNRELATED_FAILURES, self.snapshot);
        problem.check == CheckId::CrashLoop.name()
            && problem.since.index <= self.last_known.index
            && problem.until.is_some_and(is_soon_after)
    }

    /// Gives both bounds to an end that the gap hides. `recovered` is the moment since which everything of the job had
    /// worked before the gap. Its outage ended then, unless a task failed again.
    pub fn bound_end(self, problem: &mut Problem, recovered: Option<Mark>) {
        // A series ends with its last event, but stays open for some time after that.
        let is_series =
            matches!(CheckId::named(&problem.check), Some(CheckId::FrequentRestarts | CheckId::FrequentRollbacks));
        let presumed = problem.until.filter(|until| until.index <= self.last_known.index);
        let earliest = presumed
            .or(is_series.then_some(problem.since))
            .or(recovered.filter(|_| problem.is_outage()))
            .map_or(self.last_known, |end| end.max_by_entry(problem.since));
        problem.earliest_end = Some(Mark { or_earlier: false, ..earliest });
        problem.until = Some(problem.until.filter(|_| presumed.is_none()).unwrap_or(self.snapshot).at_the_latest());
        problem.links.lowest = problem.links.lowest.map(|lowest| lowest.interrupted(self.last_known));
        if !problem.links.is_in_past_tense {
            end_stages(problem);
        }
    }
}

/// What a snapshot must show, beside the lack of the symptom, to prove that a problem has ended. Garbage collection
/// removes symptoms without repairing anything.
pub(crate) enum ProofOfEnd {
    /// The object is not a batch job that has been removed.
    NotCollected,
    NodeIsUp,
    /// The job has another version, or is gone.
    JobHasChanged,
    /// The check counts events, which a snapshot may no longer show.
    Impossible,
}

impl ProofOfEnd {
    pub fn of(problem: &Problem) -> Self {
        match CheckId::named(&problem.check) {
            Some(CheckId::NodeDown) => ProofOfEnd::NodeIsUp,
            Some(CheckId::DeploymentFailed) => ProofOfEnd::JobHasChanged,
            Some(
                CheckId::EvalFlood
                | CheckId::FrequentElections
                | CheckId::FrequentRestarts
                | CheckId::FrequentRollbacks
                | CheckId::RunsFailing
                | CheckId::StoppedInBulk
                | CheckId::TokenExpired
                | CheckId::VoterLost,
            ) => ProofOfEnd::Impossible,
            _ => ProofOfEnd::NotCollected,
        }
    }
}

/// A ledger closes a problem at a gap with the description that it last had while it was open.
fn end_stages(problem: &mut Problem) {
    let Some(facts) = problem.links.facts.as_mut().map(Arc::make_mut) else { return };
    for stage in &mut facts.stages {
        stage.until = stage.until.or(problem.until);
    }
    problem.links.is_in_past_tense = facts.stages.iter().all(|stage| !matches!(stage.symptom, Symptom::Older(_)));
    *problem = problem.clone().worded();
}
