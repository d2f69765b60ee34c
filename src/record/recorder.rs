//! Everything that fills a ledger during one replay.

use crate::audit::Audited;
use crate::entry::message_type::MessageTypes;
use crate::error::Error;
use crate::fsm::state::State;
use crate::history::{History, Scope};
use crate::ledger::{Ledger, LedgerWriter};
use crate::replay::notes::Notes;
use crate::replay::{Replay, Subscriber};
use crate::rows::Bodies;

#[derive(Clone, Copy, Debug, Default)]
pub struct LedgerOptions {
    /// Also save each submitted specification.
    pub keep_specs: bool,
}

pub struct Recorder<'b> {
    writer: LedgerWriter<'b>,
    history: History<'b>,
}

impl<'b> Recorder<'b> {
    /// For a replay that has not run yet.
    pub fn new(
        ledger: Ledger,
        replay: &Replay,
        bodies: &'b dyn Bodies,
        types: &MessageTypes,
        options: LedgerOptions,
    ) -> Result<Self, Error> {
        let mut writer = ledger.writer(replay.chosen.rules.name(), types.clone())?;
        if options.keep_specs {
            writer.keep_specs(bodies);
        }
        Ok(Recorder { writer, history: History::of_log(replay, bodies, Scope::Job) })
    }

    pub(super) fn subscribers(&mut self) -> [&mut dyn Subscriber; 2] {
        [&mut self.writer, &mut self.history]
    }

    pub(super) fn mark_known(&mut self, audited: &mut Audited) {
        self.writer.mark_known(audited);
    }

    /// Saves the replay, which has ended at `state`, and adds to `audited` what only the ledger knows.
    pub fn finish(mut self, state: &State, audited: &mut Audited, mut notes: impl Notes) -> Result<Ledger, Error> {
        self.writer.write_events(&self.history.finish());
        if let Some(reason) = self.writer.unsaved() {
            notes.note(format!("nothing was saved to the ledger: {reason}"));
        }
        let (ledger, replaced) = self.writer.finish(state, audited)?;
        if let Some((first, last)) = replaced {
            notes.note(format!("removed entries {first} to {last} from the ledger: the log has others there now"));
        }
        Ok(ledger)
    }
}
