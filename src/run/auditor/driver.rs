//! Lets the caller of a whole task watch its replays.

use crate::error::Error;
use crate::replay::notes::Notes;
use crate::replay::{Replay, Subscriber, TrialOutcome};
use crate::types::Index;

/// Runs the replays of a task and receives its notes, so that a program can show both. `()` shows nothing.
pub trait ReplayDriver: Notes + Copy {
    /// Finishes a lazy inference of the version, as [`Replay::try_rules`] does.
    fn infer_rules(self, replay: &mut Replay, subscribers: &mut [&mut dyn Subscriber]) -> Result<TrialOutcome, Error>;

    /// Replays to the end of the range.
    fn replay_range(self, replay: &mut Replay, subscribers: &mut [&mut dyn Subscriber]) -> Result<(), Error>;

    /// Replays up to and including the entry `last`.
    fn replay_to(self, replay: &mut Replay, last: Index, subscribers: &mut [&mut dyn Subscriber]) -> Result<(), Error>;
}

impl ReplayDriver for () {
    fn infer_rules(self, replay: &mut Replay, subscribers: &mut [&mut dyn Subscriber]) -> Result<TrialOutcome, Error> {
        Ok(replay.try_rules(replay.range.1, subscribers)?)
    }

    fn replay_range(self, replay: &mut Replay, subscribers: &mut [&mut dyn Subscriber]) -> Result<(), Error> {
        Ok(replay.run(subscribers)?)
    }

    fn replay_to(self, replay: &mut Replay, last: Index, subscribers: &mut [&mut dyn Subscriber]) -> Result<(), Error> {
        Ok(replay.run_to(last, subscribers)?)
    }
}
