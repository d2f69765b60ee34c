//! Runs replays with their progress shown, and warns of what they come across.

use raftscope::cluster::words::entry_and_term;
use raftscope::error::Error;
use raftscope::replay::{Replay, Subscriber, TrialOutcome, preceded_by};
use raftscope::run::auditor::ReplayDriver;
use raftscope::types::Index;

use super::terminal::Reporter;
use crate::cli::args::source::{json_log, salvage};

impl Reporter {
    /// Finishes a lazy inference of the version, with the progress shown.
    pub fn try_rules(
        &self,
        replay: &mut Replay,
        subscribers: &mut [&mut dyn Subscriber],
    ) -> Result<TrialOutcome, Error> {
        if !replay.is_on_trial() {
            return Ok(TrialOutcome::Confirmed);
        }
        let mut progress = self.progress("replaying", replay.reached.index.next(), replay.range.1);
        let outcome = replay.try_rules(replay.range.1, &mut preceded_by(&mut progress, subscribers))?;
        drop(progress);
        replay.explain_rules(self);
        Ok(outcome)
    }

    /// Replays to the end of the range, with the progress shown.
    pub fn run(&self, replay: &mut Replay, subscribers: &mut [&mut dyn Subscriber]) -> Result<(), Error> {
        let mut progress = self.progress("replaying", replay.reached.index.next(), replay.range.1);
        replay.run(&mut preceded_by(&mut progress, subscribers))?;
        drop(progress);
        replay.warn_of_mismatches(self);
        json_log::warn_of_miscased_keys(replay, self);
        if !self.is_unsure() && salvage::can_help(replay) {
            self.note("--salvage replays the entries that can be carved from the damaged log");
        }
        self.describe_end(replay);
        Ok(())
    }

    /// Replays up to and with `to`, with the progress shown; a further run goes on from there.
    pub fn run_to(&self, replay: &mut Replay, to: Index, subscribers: &mut [&mut dyn Subscriber]) -> Result<(), Error> {
        let mut progress = self.progress("replaying", replay.reached.index.next(), to);
        replay.run_to(to, &mut preceded_by(&mut progress, subscribers))?;
        drop(progress);
        replay.warn_of_mismatches(self);
        json_log::warn_of_miscased_keys(replay, self);
        Ok(())
    }

    /// With `--verbose`, says how far a replay went.
    pub fn describe_end(&self, replay: &Replay) {
        self.detail(&format!("the state after {}", entry_and_term(replay.reached.index, replay.reached.term)));
    }
}

impl ReplayDriver for &Reporter {
    fn infer_rules(self, replay: &mut Replay, subscribers: &mut [&mut dyn Subscriber]) -> Result<TrialOutcome, Error> {
        self.try_rules(replay, subscribers)
    }

    fn replay_range(self, replay: &mut Replay, subscribers: &mut [&mut dyn Subscriber]) -> Result<(), Error> {
        self.run(replay, subscribers)
    }

    fn replay_to(self, replay: &mut Replay, last: Index, subscribers: &mut [&mut dyn Subscriber]) -> Result<(), Error> {
        self.run_to(replay, last, subscribers)
    }
}
