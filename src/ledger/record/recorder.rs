//! Fills a ledger during one replay, with the help of a history and a doctor that follow the same replay.
//!
//! The history and the doctor collect what they find. Every few thousand entries, the recorder hands that over to the
//! writer, inside the open transaction. So memory does not grow with the log, and a killed run still changes nothing.
//!
//! The replay begins at a snapshot, mostly before the ledger's end. On its way, the doctor takes over the memory in the
//! ledger's checkpoint, and then adopts any open problem that it still does not know.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::pacing::{CheckpointPacing, FlushPacing};
use crate::audit::fault::negative::NegativeChildren;
use crate::audit::{Audited, FaultObserver};
use crate::doctor::{
    CommandSource, DescriptionSource, Doctor, DoctorReport, IncidentWatch, ProblemRecord, ProblemRevision, wrong_count,
};
use crate::entry::message_type::MessageTypes;
use crate::error::Error;
use crate::evidence::server_files::ServerFiles;
use crate::evidence::{Damage, Evidence, Record};
use crate::fsm::state::State;
use crate::ledger::writer::{Commit, FoundFaults, FoundStretches, Observations};
use crate::ledger::{Durability, FindingBatch, Ledger, LedgerSummary, LedgerWriter, ReportedFindings, Retention};
use crate::query::history::ActHistory;
use crate::replay::base::Base;
use crate::replay::notes::Notes;
use crate::replay::reconstruct::Reconstruction;
use crate::replay::{Rebased, Replay, Replayed, Subscriber};
use crate::rows::Bodies;
use crate::types::{Index, JobKey, Term, Version};

const ENTRIES_PER_HANDOVER: usize = 2048;

/// The history looks for restarts and shortfalls that have become final only if a few hundred entries have come since
/// it last did. The commit must find all of them, so no handover looks for them this close to the end of the replay.
const UNSETTLED_ENTRIES: u64 = 1024;

#[derive(Clone, Copy, Debug, Default)]
pub struct LedgerOptions {
    /// Also save each submitted specification.
    pub keep_specs: bool,
    /// Remove the entries that are older than this.
    pub retention: Option<Retention>,
}

/// Decides when a saved fault stops being new to `--fail-on new`.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum FindingDelivery {
    /// The fault is known once it is saved, because the caller gets it as a value.
    Returned,
    /// The fault stays new until the caller confirms that it was reported.
    Confirmed,
}

/// The subscriber that saves a replay in a ledger.
pub struct Recorder<'b> {
    writer: LedgerWriter<'b>,
    history: ActHistory<'b>,
    doctor: Doctor<'b>,
    /// Each change in the description of a wrong count since the last handover.
    count_revisions: Rc<RefCell<Vec<ProblemRevision>>>,
    /// The problems that have ended since the last diagnosis.
    ended: Vec<ProblemRecord>,
    /// The entry of the checkpoint that the doctor is to resume from.
    checkpoint: Option<Index>,
    /// The entries of the snapshots that the log had when the replay began.
    snapshots: Vec<Index>,
    pacing: CheckpointPacing,
    /// This is `None` if every commit is flushed at once.
    flushes: Option<FlushPacing>,
    /// True once the doctor has adopted the ledger's open problems.
    has_adopted: bool,
    /// True once a diagnosis has read the ledger's ended problems after that.
    has_diagnosed: bool,
    entries_per_handover: usize,
    entries_since_handover: usize,
    /// The last entry of the replay, unless the log grows.
    last_entry: Index,
    nomad_version: Version,
    delivery: FindingDelivery,
}

impl<'b> Recorder<'b> {
    /// The replay must not have run yet.
    pub fn new(
        ledger: Ledger,
        replay: &Replay,
        bodies: &'b dyn Bodies,
        types: &MessageTypes,
        options: LedgerOptions,
    ) -> Result<Self, Error> {
        if ledger.is_kept() {
            super::check_recordable(&replay.evidence)?;
        }
        // A replay that starts from nothing would leave wrong counts in the ledger for good.
        if matches!(replay.base, Base::Nothing(_)) && ledger.is_kept() {
            return Err(Error::Usage("a ledger needs a state to start from; copy the log's snapshots as well".into()));
        }
        let mut writer = ledger.writer_for(replay, bodies, types.clone())?;
        if let Some(retention) = options.retention {
            writer.retain(retention);
        }
        if options.keep_specs {
            writer.keep_specs(bodies);
        }
        let mut history = ActHistory::recording(replay, bodies);
        let mut doctor = Doctor::new(replay, bodies);
        doctor.keep_revisions();
        doctor.share_shortfalls(history.share_shortfalls());
        let checkpoint = writer.choose_checkpoint(replay)?;
        Ok(Recorder {
            writer,
            history,
            doctor,
            count_revisions: Rc::default(),
            ended: Vec::new(),
            checkpoint,
            snapshots: replay.evidence.snapshots.iter().map(|snapshot| snapshot.info().index).collect(),
            pacing: CheckpointPacing::default(),
            flushes: None,
            has_adopted: false,
            has_diagnosed: false,
            entries_per_handover: ENTRIES_PER_HANDOVER,
            entries_since_handover: 0,
            last_entry: replay.range.1,
            nomad_version: replay.chosen.rules.version,
            delivery: FindingDelivery::Returned,
        })
    }

    pub(crate) fn with_delivery(self, delivery: FindingDelivery) -> Self {
        Recorder { delivery, ..self }
    }

    /// Saves that these findings were reported. The replay must not be ahead of the last commit.
    pub(crate) fn mark_reported(&mut self, reported: &ReportedFindings<'_>) -> Result<(), Error> {
        Ok(self.writer.mark_reported(reported)?)
    }

    /// Sets how many entries lie between two handovers. Tests use it to check that the ledger does not depend on that.
    #[doc(hidden)]
    pub fn hand_over_every(&mut self, entries: usize) {
        self.entries_per_handover = entries;
    }

    /// Lets the commits of a few seconds reach the disk together. The caller must then call
    /// [`Recorder::flush_if_due`] at least once in every `longest_turn`.
    #[doc(hidden)]
    pub fn deferring_flushes(mut self, longest_turn: Duration) -> Self {
        self.flushes = Some(FlushPacing::new(longest_turn, Instant::now()));
        self
    }

    /// Writes the deferred commits to the disk if it is time. The replay must not be ahead of the last commit.
    #[doc(hidden)]
    pub fn flush_if_due(&mut self, replay: &Replay) -> Result<(), Error> {
        if self.flushes.as_mut().is_some_and(|flushes| flushes.take_due(replay.range.1, Instant::now())) {
            self.writer.flush()?;
        }
        Ok(self.writer.check_files()?)
    }

    /// Returns an observer for the audit, which notes each change in the description of a wrong count.
    pub(super) fn fault_observer(&self) -> FaultObserver {
        let revisions = self.count_revisions.clone();
        let mut open: HashMap<JobKey, Arc<ProblemRecord>> = HashMap::new();
        Box::new(move |at, job, fault| {
            let earlier = open.remove(job);
            let Some(fault) = fault else { return };
            let revision = ProblemRevision::new(at, wrong_count::problem(fault));
            if fault.wrong_now {
                open.insert(job.clone(), revision.description.clone());
            }
            if earlier.as_ref() != Some(&revision.description) {
                revisions.borrow_mut().push(revision);
            }
        })
    }

    /// The doctor comes before the history, which takes its shortfalls from the doctor's record of health.
    fn subscribers(&mut self) -> [&mut dyn Subscriber; 3] {
        [&mut self.writer, &mut self.doctor, &mut self.history]
    }

    /// Gives the doctor the checkpoint of this entry, if there is one.
    fn resume_at(&mut self, entry: Index) {
        if self.checkpoint.take_if(|at| *at == entry).is_some()
            && let Some(checkpoint) = self.writer.read_checkpoint(entry)
        {
            self.hand_over();
            // If the checkpoint cannot be parsed, adopting the problems still keeps their IDs and starts.
            let _ = self.doctor.resume(entry, &checkpoint);
        }
    }

    /// Lets the doctor go on from what the ledger knows, if the replay has come to that point.
    fn continue_from_ledger(&mut self, state: &State) {
        self.resume_at(self.doctor.now().index);
        if !self.has_adopted
            && let Some(recorded) = self.writer.problems_to_adopt()
        {
            self.doctor.adopt(recorded, state);
            self.has_adopted = true;
            self.has_diagnosed = false;
            self.ended.clear();
        }
    }

    /// Counts an entry, and returns true if it is time for a handover.
    fn is_handover_due(&mut self) -> bool {
        self.entries_since_handover += 1;
        self.entries_since_handover >= self.entries_per_handover
    }

    /// Gives the writer the acts and observations that have accumulated. This can follow any entry, also one without a
    /// state.
    fn hand_over(&mut self) {
        let observations = self.take_observations();
        self.writer.write_ahead(&mut self.history.acts, observations);
    }

    fn take_observations(&mut self) -> Observations {
        self.entries_since_handover = 0;
        let mut revisions = self.doctor.take_revisions();
        revisions.append(&mut self.count_revisions.borrow_mut());
        Observations { revisions, health: self.doctor.take_statuses() }
    }

    /// Gives the writer the job restarts and shortfalls that have become final.
    fn settle_stretches(&mut self, state: &State) {
        let drained = self.history.drain_stretches(state);
        if let Some(revisions) = &mut self.history.revisions {
            self.writer.settle_stretches(drained.settled, revisions);
        }
    }

    /// Returns the last entry that the ledger had before this replay, or `None` for a new ledger.
    pub(crate) fn earlier_end(&self) -> Option<Index> {
        self.writer.earlier_end()
    }

    /// Marks the findings that the ledger had before this replay.
    pub fn mark_known(&mut self, audited: &mut Audited) {
        self.writer.mark_known(audited);
    }

    /// Does what [`Recorder::mark_known`] does, if `audited` has only the findings that reach the entry `first`.
    pub(crate) fn mark_known_from(&mut self, audited: &mut Audited, first: Index) {
        self.writer.mark_known_from(audited, first);
    }

    /// Saves what the replay has shown since the last commit. `state` is its latest state.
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
        let children = &NegativeChildren::default();
        let batch = audited
            .map(|audited| FindingBatch { complete_from: audited_from, ..FindingBatch::whole(audited, children) });
        self.commit_batch(state, batch, notes)
    }

    /// Returns false once a batch may consist of the changed findings alone.
    pub(crate) fn needs_all_findings(&self) -> bool {
        self.writer.needs_all_findings()
    }

    /// Commits a recorder's latest entries. `batch` is `None` if no finding has changed.
    pub(crate) fn commit_batch(
        &mut self,
        state: &State,
        batch: Option<FindingBatch<'_>>,
        notes: impl Notes,
    ) -> Result<(), Error> {
        self.commit_with(DescriptionSource::Revisions, state, batch, notes)
    }

    /// Hands all that has accumulated to the writer. The doctor takes the descriptions of its problems from `source`.
    fn commit_with(
        &mut self,
        source: DescriptionSource,
        state: &State,
        mut batch: Option<FindingBatch<'_>>,
        notes: impl Notes,
    ) -> Result<(), Error> {
        let problems = self.doctor.problems_after(Duration::ZERO, state, source);
        self.doctor.forget_resolved();
        self.note_ended(&problems);
        let acts = std::mem::take(&mut self.history.acts);
        let observations = self.take_observations();
        let drained = self.history.drain_stretches(state);
        let revisions = self.history.revisions.as_mut();
        let is_reported = self.delivery == FindingDelivery::Returned;
        let now = self.doctor.now().index;
        // A change of the files beside the log comes without a new entry, so no later flush would be due for it.
        let can_wait = self.flushes.as_ref().is_some_and(|flushes| !flushes.has_flushed(now));
        let commit = Commit {
            state,
            acts,
            observations,
            stretches: revisions.map(|revisions| FoundStretches {
                settled: drained.settled,
                open: drained.open,
                revisions,
            }),
            findings: batch.as_mut().map(|batch| FoundFaults { batch, version: self.nomad_version, is_reported }),
            problems,
            doctor: &mut self.doctor,
            wants_checkpoint: self.pacing.is_due() && !self.pacing.has_saved(now),
            durability: if can_wait { Durability::Deferred } else { Durability::Flushed },
        };
        let result = self.writer.commit(commit, notes)?;
        self.note_ended(&result.healed_counts);
        if let Some(took) = result.checkpoint_time {
            self.pacing.note_saved(now, took);
        }
        Ok(())
    }

    /// Keeps the ended ones among these problems for the next diagnosis. The first diagnosis reads them from the
    /// ledger.
    fn note_ended(&mut self, problems: &[ProblemRecord]) {
        if self.has_diagnosed {
            self.ended.extend(problems.iter().filter(|problem| !problem.open).cloned().map(ProblemRecord::identified));
        }
    }

    /// Says what is wrong now, under the IDs that the ledger has. The replay must not be ahead of the last commit.
    #[doc(hidden)]
    pub fn diagnose(&mut self, watch: &mut IncidentWatch, replay: &Replay) -> Result<DoctorReport, Error> {
        if !std::mem::replace(&mut self.has_diagnosed, true) {
            watch.inherit(self.writer.ended_problems()?);
        }
        let wrong_counts = self.writer.open_wrong_counts().cloned();
        let mut report = watch.report(&self.doctor, std::mem::take(&mut self.ended), wrong_counts, replay);
        // The server may have compacted its log by the time that somebody runs a suggested command.
        let path = &self.writer.absolute_path();
        report.suggest(CommandSource::Ledger { path, knows_id: &|id| self.writer.knows_object(id) });
        Ok(report)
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
    pub fn finish(self, state: &State, audited: &mut Audited, notes: impl Notes) -> Result<Ledger, Error> {
        self.finish_batch(state, FindingBatch::whole(audited, &NegativeChildren::default()), notes)
    }

    pub(crate) fn finish_batch(
        mut self,
        state: &State,
        batch: FindingBatch<'_>,
        notes: impl Notes,
    ) -> Result<Ledger, Error> {
        self.commit_with(DescriptionSource::Checks, state, Some(batch), notes)?;
        self.into_ledger()
    }

    /// Ends a run that has followed a log, with a checkpoint if everything up to `state` is committed.
    #[doc(hidden)]
    pub fn stop(mut self, state: &State) -> Result<Ledger, Error> {
        let needs_checkpoint = !self.pacing.has_saved(self.doctor.now().index);
        self.writer.commit_end(state, needs_checkpoint.then_some(&mut self.doctor))?;
        self.into_ledger()
    }

    /// Drops what was not committed.
    pub fn into_ledger(self) -> Result<Ledger, Error> {
        Ok(self.writer.into_ledger()?)
    }
}

impl Subscriber for Recorder<'_> {
    fn wants_unreplayed(&self) -> bool {
        true
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        for subscriber in self.subscribers() {
            subscriber.unreplayed(record);
        }
        // The entry of a snapshot is about to get its state, and the doctor resumes only then.
        if !self.snapshots.contains(&record.index) {
            self.resume_at(record.index);
        }
        if self.is_handover_due() {
            self.hand_over();
        }
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        for subscriber in self.subscribers() {
            subscriber.base(state, index, term);
        }
        self.continue_from_ledger(state);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        for subscriber in self.subscribers() {
            subscriber.entry(entry);
        }
        self.continue_from_ledger(entry.state);
        if self.is_handover_due() {
            self.hand_over();
            if entry.record.index.0.abs_diff(self.last_entry.0) > UNSETTLED_ENTRIES {
                self.settle_stretches(entry.state);
            }
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        for subscriber in self.subscribers() {
            subscriber.rebase(rebased);
        }
        self.continue_from_ledger(rebased.state);
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        for subscriber in self.subscribers() {
            subscriber.restore(restored);
        }
        self.continue_from_ledger(restored.state);
    }

    fn damage(&mut self, damage: &Damage) {
        for subscriber in self.subscribers() {
            subscriber.damage(damage);
        }
    }

    fn refreshed(&mut self, evidence: &Arc<Evidence>) {
        for subscriber in self.subscribers() {
            subscriber.refreshed(evidence);
        }
        self.pacing.note_snapshots(evidence);
    }

    fn server_files(&mut self, files: &ServerFiles, state: &State) {
        self.doctor.server_files(files, state);
    }

    fn reconstructed(&mut self, reconstruction: &Arc<Reconstruction>) {
        self.writer.reconstructed(reconstruction);
    }

    fn is_done(&self) -> bool {
        self.writer.is_done()
    }
}
