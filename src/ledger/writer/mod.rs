//! Merges a replay into the ledger.
//!
//! ```text
//! what the ledger has + what this copy has → a plan of ranges → one writer for each kind of row
//! ```
//!
//! A *run* is one replay of one *copy* of the log, which can be newer or older than the ledger, or lie in one of its
//! gaps.
//!
//! 1. `plan.rs` says for each range whether the run keeps, adds or replaces the ledger's rows.
//! 2. `replay.rs` goes from entry to entry. It compares each with the ledger's (`entries.rs`, `effect.rs`), lets
//!    `decision.rs` decide, and writes the entry with its counts. `run.rs` records the ranges that were written.
//! 3. `commit.rs` saves the rest, and ends the transaction. Problems and restarts replace the ledger's only within the
//!    run's ranges, and are joined to the ledger's at both ends. Faults and reconstructed counts are merged fact by
//!    fact.

mod authority;
mod checkpoints;
mod cluster;
mod commit;
mod count_rows;
mod decision;
mod details;
mod disagreement;
mod effect;
mod entries;
mod events;
mod faults;
mod later_copies;
mod names;
mod plan;
mod problems;
mod reconstructed;
mod removal;
mod replay;
mod restart_writes;
mod rules;
mod run;
mod sources;
mod specs;
mod states;
mod stretches;
mod tokens;
mod undone;
mod upkeep;
mod wrong_counts;

use std::path::PathBuf;

use rusqlite::Result as Sqlite;

use self::cluster::ClusterProof;
use self::disagreement::Disagreement;
use self::events::ActWriter;
use self::faults::FindingWriter;
use self::problems::ProblemWriter;
use self::replay::WaitingEntries;
use self::rules::RunRules;
use self::run::Run;
use self::sources::SourceWriter;
use self::specs::SpecWriter;
use self::states::StateWriter;
use self::stretches::StretchWriter;
use self::undone::RebuildWriter;
use self::upkeep::Upkeep;
use super::retention::Pruner;
use super::{Ledger, LedgerError, LedgerProblem, LedgerSummary, Retention, excerpt, store};
use crate::audit::Audited;
use crate::cluster::acts::Act;
use crate::cluster::words::Event;
use crate::doctor::{ProblemRecord, RecordedProblems};
use crate::entry::message_type::MessageTypes;
use crate::evidence::excerpt::Excerpt;
use crate::query::history::StretchAct;
use crate::query::history::revisions::SummaryRevisions;
use crate::replay::Replay;
use crate::rows::Bodies;
use crate::types::Index;

pub(crate) use self::commit::{Commit, FoundFaults, FoundStretches, Observations};

/// Writes what a replay shows and the ledger lacks, or knows less well. [`LedgerWriter::finish`] returns the first
/// error.
pub struct LedgerWriter<'b> {
    run: Run<'b>,
    /// This collects the proof that the log is of the ledger's cluster.
    cluster: ClusterProof,
    disagreement: Disagreement,
    waiting: WaitingEntries,
    sources: SourceWriter,
    rebuild: RebuildWriter,
    states: StateWriter,
    specs: SpecWriter,
    stretches: StretchWriter,
    findings: FindingWriter,
    problems: ProblemWriter,
    upkeep: Upkeep,
    /// The first error since the last commit.
    error: Option<LedgerProblem>,
}

type Written = Result<(), LedgerProblem>;

impl Ledger {
    /// Returns the writer for one replay. `rules` names all that decides what entries do.
    pub fn writer<'b>(self, rules: String, types: MessageTypes) -> Result<LedgerWriter<'b>, LedgerError> {
        self.writer_of(None, rules, types)
    }

    /// Refuses the run if its `excerpt` or its rules do not fit the ledger.
    fn writer_of<'b>(
        self,
        excerpt: Option<&Excerpt>,
        rules: String,
        types: MessageTypes,
    ) -> Result<LedgerWriter<'b>, LedgerError> {
        excerpt::admit(&self.conn, excerpt).map_err(|problem| self.failed(problem))?;
        let rules = RunRules::new(&self.conn, rules).map_err(|problem| self.failed(problem))?;
        let last = self.checked(store::states::last_index(&self.conn))?;
        Ok(LedgerWriter {
            upkeep: self.checked(Upkeep::new(&self.conn, last.is_none()))?,
            run: Run::new(self, rules, types, last),
            cluster: ClusterProof::default(),
            disagreement: Disagreement::default(),
            waiting: WaitingEntries::default(),
            sources: SourceWriter::new(excerpt.is_some()),
            rebuild: RebuildWriter::default(),
            states: StateWriter::default(),
            specs: SpecWriter::default(),
            stretches: StretchWriter::default(),
            findings: FindingWriter::default(),
            problems: ProblemWriter::default(),
            error: None,
        })
    }

    /// Returns a writer that also has what `replay` knows before it runs.
    pub(crate) fn writer_for<'b>(
        self,
        replay: &Replay,
        bodies: &'b dyn Bodies,
        types: MessageTypes,
    ) -> Result<LedgerWriter<'b>, LedgerError> {
        if i64::try_from(replay.last().0).is_err() {
            let refusal = format!("index {} is too large for SQLite, whose largest is {}", replay.last(), i64::MAX);
            return Err(self.failed(std::io::Error::other(refusal).into()));
        }
        let rules = [&[replay.chosen.rules.name()], &*replay.altered].concat().join(", ");
        let mut writer = self.writer_of(replay.evidence.log.facts().excerpt, rules, types)?;
        let run = &mut writer.run;
        let rebuild = RebuildWriter::find(run, replay);
        writer.rebuild = run.ledger.checked(rebuild)?;
        run.rules.allow_for_inference(&replay.chosen);
        run.copy.last_term = replay.evidence.window.terms.last().map(|span| span.term).unwrap_or_default();
        run.copy.bodies = Some(bodies);
        run.copy.set_evidence(&replay.evidence);
        let anchor = run.ledger.checked(reconstructed::count_anchor(run, replay))?;
        run.copy.reconstruction = replay.reconstruction_with(anchor.as_ref());
        Ok(writer)
    }

    /// Names the ledger in an error.
    fn checked<T>(&self, result: Result<T, impl Into<LedgerProblem>>) -> Result<T, LedgerError> {
        result.map_err(|error| self.failed(error.into()))
    }
}

impl<'b> LedgerWriter<'b> {
    /// Also keeps each submitted specification. `bodies` are those of the log. From now on only the file's owner can
    /// read it, since specifications hold secrets.
    pub fn keep_specs(&mut self, bodies: &'b dyn Bodies) {
        self.run.copy.bodies = Some(bodies);
        self.specs.is_enabled = true;
        self.attempt(|writer| Ok(writer.run.ledger.make_private()?));
    }

    pub(crate) fn retain(&mut self, retention: Retention) {
        self.upkeep.pruner = Some(Pruner::new(retention));
    }

    /// A subscriber cannot return an error, so the first one waits for the commit, and nothing more is written.
    fn attempt(&mut self, write: impl FnOnce(&mut Self) -> Written) {
        if self.error.is_none() {
            self.error = write(self).err();
        }
    }

    /// Saves what people did, except at entries that a better-informed copy has described.
    pub fn write_events(&mut self, events: &[Event]) {
        let acts = events.iter().cloned().map(Act::of_event).collect();
        self.attempt(|writer| writer.write_last_acts(acts));
    }

    /// Saves acts and observations while the replay goes on. The acts that depend on later entries stay in `acts`.
    pub(crate) fn write_ahead(&mut self, acts: &mut Vec<Act>, observations: Observations) {
        // The acts at one index are saved together, and the last index can get more.
        let last = acts.last().map(Act::index);
        let complete = acts.iter().rposition(|act| Some(act.index()) != last).map_or(0, |position| position + 1);
        self.attempt(|writer| {
            if writer.write_waiting_ahead()? {
                let later = acts.split_off(complete);
                writer.merge_acts(std::mem::replace(acts, later))?;
            }
            Ok(writer.problems.write_observations(&writer.run, observations)?)
        });
    }

    fn merge_acts(&self, acts: Vec<Act>) -> Sqlite<()> {
        ActWriter { run: &self.run, sources: &self.sources, rebuild: &self.rebuild }.merge(acts)
    }

    /// Takes the restarts and shortfalls that have become final, and saves and removes the superseded `revisions`.
    pub(crate) fn settle_stretches(&mut self, settled: Vec<StretchAct>, revisions: &mut SummaryRevisions) {
        self.attempt(|writer| Ok(writer.stretches.settle(&writer.run, settled, revisions)?));
    }

    /// Returns the last entry of the current history that the ledger had before this run.
    pub(crate) fn earlier_end(&self) -> Option<Index> {
        self.run.ranges.ledger_last
    }

    /// Marks what an audit of the same replay found and the ledger knew before.
    pub fn mark_known(&mut self, audited: &mut Audited) {
        self.mark_known_from(audited, Index(0));
    }

    /// Does what [`LedgerWriter::mark_known`] does, if `audited` has only the findings that reach the entry `first`.
    pub(crate) fn mark_known_from(&mut self, audited: &mut Audited, first: Index) {
        self.attempt(|writer| Ok(writer.findings.mark_known(&writer.run, audited, first)?));
    }

    /// Returns false once a batch may consist of the changed findings alone.
    pub(crate) fn needs_all_findings(&self) -> bool {
        !self.findings.is_up_to_date
    }

    /// Returns the problems of the faults that were open at the last commit.
    pub(crate) fn open_wrong_counts(&self) -> impl Iterator<Item = &ProblemRecord> {
        self.findings.open_problems()
    }

    /// Returns the ledger's open problems once the replay has come to the entry from which it knows better, or to the
    /// ledger's end. Until then, it returns `None`.
    pub(crate) fn problems_to_adopt(&mut self) -> Option<RecordedProblems> {
        let mut recorded = None;
        self.attempt(|writer| {
            recorded = writer.problems.to_adopt(&writer.run)?;
            Ok(())
        });
        recorded
    }

    /// Returns the problems that have ended most recently.
    pub(crate) fn ended_problems(&self) -> Result<Vec<ProblemRecord>, LedgerError> {
        self.run.ledger.checked(store::problem::recently_ended(self.run.conn()))
    }

    /// Returns the entry of the checkpoint that the doctor is to resume from.
    pub(crate) fn choose_checkpoint(&mut self, replay: &Replay) -> Result<Option<Index>, LedgerError> {
        let checkpoint = self.run.ledger.checked(checkpoints::choose(self.run.conn(), replay))?;
        self.problems.kept_through = checkpoint.filter(|chosen| chosen.knows_more).map(|chosen| chosen.at);
        Ok(checkpoint.map(|chosen| chosen.at))
    }

    /// Returns the checkpoint of the entry that the replay has come to, unless the run already knows more than the
    /// ledger.
    pub(crate) fn read_checkpoint(&self, at: Index) -> Option<String> {
        if self.problems.replaced_after(&self.run).is_some() {
            return None;
        }
        store::checkpoint::memory_at(self.run.conn(), at)
    }

    pub(crate) fn summary(&self) -> Result<LedgerSummary, LedgerError> {
        self.run.ledger.checked(LedgerSummary::read(self.run.conn(), &self.upkeep.gaps))
    }

    pub(crate) fn absolute_path(&self) -> PathBuf {
        let path = &self.run.ledger.path;
        std::path::absolute(path).unwrap_or_else(|_| path.clone())
    }

    /// Returns true if an event is about an object whose ID begins with this text.
    pub(crate) fn knows_object(&self, id: &str) -> bool {
        store::event::search::has_object(self.run.conn(), id).unwrap_or(false)
    }
}
