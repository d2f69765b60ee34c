//! Everything that fills a ledger during one replay.

use std::cell::RefCell;
use std::rc::Rc;

use crate::audit::fault::Fault;
use crate::audit::{Audited, FaultObserver};
use crate::doctor::{Doctor, DoctorReport, IncidentWatch, Problem, ProblemRevision, wrong_count};
use crate::entry::message_type::MessageTypes;
use crate::error::Error;
use crate::fsm::state::State;
use crate::history::ActHistory;
use crate::ledger::{Ledger, LedgerSummary, LedgerWriter, Retention};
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
    /// Each change in their description since then.
    count_revisions: Rc<RefCell<Vec<ProblemRevision>>>,
    /// The doctor's problems at the last commit, until a diagnosis takes them.
    committed: Option<Vec<Problem>>,
    has_diagnosed: bool,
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
        let (history, mut doctor) = (ActHistory::recording(replay, bodies), Doctor::new(replay, bodies));
        doctor.keep_revisions();
        let (wrong_counts, count_revisions, committed) = Default::default();
        Ok(Recorder { writer, history, doctor, wrong_counts, count_revisions, committed, has_diagnosed: false })
    }

    /// Notes each change in the description of a wrong count.
    pub(super) fn fault_observer(&self) -> FaultObserver {
        let (revisions, mut latest) = (self.count_revisions.clone(), Vec::new());
        Box::new(move |at, faults| {
            let is_news = |fault: &&Fault| fault.until.as_ref().is_none_or(|until| until.index() >= at);
            let now: Vec<Problem> = faults.iter().filter(is_news).map(wrong_count::problem).collect();
            let changed = now.iter().filter(|problem| !latest.contains(*problem));
            revisions.borrow_mut().extend(changed.map(|problem| ProblemRevision { at, problem: problem.clone() }));
            latest = now;
        })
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
        self.writer.write_acts(std::mem::take(&mut self.history.acts));
        if let Some(revisions) = &mut self.history.revisions {
            self.writer.write_stretches(&drained.settled, &drained.open, revisions);
            revisions.superseded.clear();
            drained.settled.iter().for_each(|stretch| revisions.forget(&stretch.act));
        }
        if let Some(audited) = audited {
            self.writer.write_findings(audited, audited_from);
            self.wrong_counts = audited.faults.iter().map(wrong_count::problem).collect();
        }
        let mut revisions = self.doctor.take_revisions();
        revisions.append(&mut self.count_revisions.borrow_mut());
        let problems = self.committed.insert(self.doctor.problems(state));
        self.writer.write_problems([&problems[..], &self.wrong_counts].concat(), revisions);
        self.doctor.forget_resolved();
        Ok(self.writer.commit(state, notes)?)
    }

    /// What is wrong now, under the IDs that the ledger has. Call it after each commit, and at will between two.
    #[doc(hidden)]
    pub fn diagnose(&mut self, watch: &mut IncidentWatch, replay: &Replay) -> Result<DoctorReport, Error> {
        if !std::mem::replace(&mut self.has_diagnosed, true) {
            watch.inherit(self.writer.problems_before_base()?);
        }
        Ok(watch.report(&self.doctor, self.committed.take(), self.wrong_counts.iter().cloned(), replay))
    }

    #[doc(hidden)]
    pub fn doctor(&self) -> &Doctor<'b> {
        &self.doctor
    }

    #[doc(hidden)]
    pub fn ledger_summary(&self) -> Result<LedgerSummary, Error> {
        Ok(self.writer.summary()?)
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
