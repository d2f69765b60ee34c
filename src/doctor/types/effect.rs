//! What a symptom does, as far as its check can see. The severity is derived from that in `severity/`.

use jiff::SignedDuration;

use crate::cluster::health::Mark;
use crate::cluster::health::series::EventSeries;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum SymptomEffect {
    /// The symptom holds up no work, or Nomad is about to remove it.
    Nothing,
    /// Something that normally ends by itself takes long. The job's own settings account for the time `expected`.
    Delay { since: Mark, expected: SignedDuration },
    /// A run waits for the room that other runs of its job hold.
    Queued { since: Mark },
    /// A batch job waits for an evaluation that its node pool may hold back on purpose.
    HeldByPool,
    /// An allocation waits for a node that can take it.
    Unplaced { since: Mark },
    /// A task waits for a value that somebody else has to provide.
    Blocked { since: Mark },
    /// A task or a node has failed, and gets another attempt. `longest_run` is its longest time between two failures.
    Failures { since: Mark, count: usize, longest_run: SignedDuration },
    /// Somebody has to act: work has stopped, most runs fail, data is unreadable, or Nomad's state contradicts itself.
    Stuck,
    /// Launches of a periodic job were skipped.
    SkippedLaunches(usize),
    /// The last runs of a periodic job have failed. `next_launch` is the time from the last failure to the next launch.
    FailedLaunches { since: Mark, count: usize, next_launch: Option<SignedDuration> },
    /// The last dispatched runs to end have failed, while others are `running`. `chance` is how likely that is at the
    /// job's usual rate of failures. `is_usual` is true if the job has not failed more often than it usually does.
    FailedDispatches { since: Mark, count: usize, running: usize, chance: f64, is_usual: bool },
    /// The servers have had this many elections in a short time.
    Elections(usize),
    /// A voter has left, and this many remain.
    VotersLeft(usize),
}

impl SymptomEffect {
    pub fn delay(since: Mark) -> Self {
        SymptomEffect::Delay { since, expected: SignedDuration::ZERO }
    }

    pub fn failures(series: EventSeries) -> Self {
        SymptomEffect::Failures { since: series.first, count: series.count, longest_run: series.longest_gap }
    }

    /// Returns true if something has gone wrong, rather than being under way. Such a symptom leads its problem.
    pub fn is_fault(self) -> bool {
        !matches!(
            self,
            SymptomEffect::Nothing
                | SymptomEffect::Delay { .. }
                | SymptomEffect::Queued { .. }
                | SymptomEffect::HeldByPool
        )
    }
}
