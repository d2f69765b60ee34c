//! Everything that fills a ledger during one replay.

use std::path::Path;

use crate::audit::Audited;
use crate::doctor::{Doctor, DoctorReport, Problem};
use crate::entry::message_type::MessageTypes;
use crate::error::Error;
use crate::fsm::state::State;
use crate::history::{ActHistory, Event, Scope, Stretch};
use crate::ledger::{Ledger, LedgerWriter, Retention};
use crate::replay::base::Base;
use crate::replay::notes::Notes;
use crate::replay::{Replay, Subscriber};
use crate::rows::Bodies;
use crate::types::Index;

#[derive(Clone, Copy, Debug, Default)]
pub struct LedgerOptions {
    /// Also save each submitted specification.
    pub keep_specs: bool,
    pub retention: Option<Retention>,
}

pub struct Recorder<'b> {
    writer: LedgerWriter<'b>,
    history: ActHistory<'b>,
    doctor: Doctor<'b>,
    /// The audit's faults at the last commit.
    wrong_counts: Vec<Problem>,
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
        // A replay that starts from nothing would leave wrong counts in the ledger for good.
        if matches!(replay.base, Base::Nothing(_)) && ledger.is_kept() {
            return Err(Error::Usage("--db needs a state to start from; copy the log's snapshots as well".into()));
        }
        let mut writer = ledger.writer_for(replay, bodies, types.clone())?;
        if let Some(retention) = options.retention {
            writer.retain(retention);
        }
        if options.keep_specs {
            writer.keep_specs(bodies);
        }
        let history = ActHistory::with_older_acts(None, replay, bodies, Scope::Job);
        Ok(Recorder { writer, history, doctor: Doctor::new(replay, bodies), wrong_counts: Vec::new() })
    }

    pub(super) fn subscribers(&mut self) -> [&mut dyn Subscriber; 3] {
        [&mut self.writer, &mut self.history, &mut self.doctor]
    }

    /// Marks the findings that the ledger had before this replay.
    pub fn mark_known(&mut self, audited: &mut Audited) {
        self.writer.mark_known(audited);
    }

    /// Saves what the replay has shown since the last commit; it has come to `state`.
    ///
    /// `audited` is `None` if no finding has changed. Otherwise it has every finding that reaches the entry
    /// `audited_from`, and gains what only the ledger knows.
    pub fn commit(
        &mut self,
        state: &State,
        audited: Option<&mut Audited>,
        audited_from: Index,
        notes: impl Notes,
    ) -> Result<(), Error> {
        let drained = self.history.drain_stretches(state);
        self.writer.write_events(&Vec::from_iter(self.history.acts.drain(..).map(|act| Event::from(&act))));
        let [settled, open] = [drained.settled, drained.open]
            .map(|all| Vec::from_iter(all.iter().map(|one| Stretch { event: Event::from(&one.act), last: one.last })));
        self.writer.write_stretches(&settled, &open);
        if let Some(audited) = audited {
            self.writer.write_findings(audited, audited_from);
            self.wrong_counts =
                DoctorReport::new(Vec::new(), &audited.faults, self.doctor.now(), true, Path::new("PATH")).problems;
        }
        self.writer.write_problems([self.doctor.problems(state), self.wrong_counts.clone()].concat());
        self.doctor.forget_resolved();
        Ok(self.writer.commit(state, notes)?)
    }

    /// Saves a whole replay.
    pub fn finish(mut self, state: &State, audited: &mut Audited, notes: impl Notes) -> Result<Ledger, Error> {
        self.commit(state, Some(audited), Index(0), notes)?;
        self.into_ledger()
    }

    /// Drops what was not committed.
    pub fn into_ledger(self) -> Result<Ledger, Error> {
        Ok(self.writer.into_ledger()?)
    }
}
