//! Merges a replay into the ledger.
//!
//! ```text
//! what the ledger has + what this copy has → a plan of ranges → one writer for each kind of row
//! ```
//!
//! A copy of the log can be newer or older than the ledger, or lie in one of its gaps. `plan.rs` says for each range
//! whether the run keeps, adds or replaces its rows. `replay.rs` follows that plan from entry to entry, and `run.rs`
//! records the ranges that were written. Problems and restarts replace the ledger's only within those ranges, and are
//! joined to the ledger's at both ends. Faults and reconstructed counts are merged fact by fact. `commit.rs` ends the transaction.

mod authority;
mod checkpoints;
mod cluster;
mod commit;
mod count_rows;
mod details;
mod disagreement;
mod effect;
mod entries;
mod events;
mod faults;
mod health;
mod indexes;
mod names;
mod plan;
mod problem_rows;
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
mod unreplayed;
mod wrong_counts;

use std::path::PathBuf;

use rusqlite::Result as Sqlite;
use serde::Serialize;

use super::alarms::ReportedFindings;
use super::retention::{Pruner, Retention};
use super::sql::{CachedQueries, index};
use super::unrecorded::Unrecorded;
use super::{Durability, FindingBatch, Ledger, LedgerError, LedgerProblem, LedgerSummary, excerpt};
use crate::audit::Audited;
use crate::cluster::acts::Act;
use crate::cluster::words::Event;
use crate::doctor::{ProblemRecord, ProblemRevision, RecordedProblems, StatusChange};
use crate::entry::message_type::MessageTypes;
use crate::evidence::excerpt::Excerpt;
use crate::query::history::StretchAct;
use crate::query::history::revisions::SummaryRevisions;
use crate::replay::Replay;
use crate::rows::Bodies;
use crate::types::{Index, Version};
use cluster::ClusterProof;
use commit::Upkeep;
use disagreement::Disagreement;
use events::ActWriter;
use faults::FindingWriter;
use problems::{ProblemForecast, ProblemWriter};
use replay::WaitingEntries;
use rules::RunRules;
use run::Run;
use sources::SourceWriter;
use specs::SpecWriter;
use states::StateWriter;
use stretches::StretchWriter;
use undone::RebuildWriter;

/// Writes what a replay shows and the ledger lacks, or knows less well. [`LedgerWriter::finish`] returns the first error.
pub struct LedgerWriter<'b> {
    run: Run<'b>,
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
    error: Option<LedgerProblem>,
}

type Written = Result<(), LedgerProblem>;

impl Ledger {
    /// Returns the writer for one replay. `rules` names all that decides what entries do.
    pub fn writer<'b>(self, rules: String, types: MessageTypes) -> Result<LedgerWriter<'b>, LedgerError> {
        self.writer_of(None, rules, types)
    }

    fn writer_of<'b>(
        self,
        excerpt: Option<&Excerpt>,
        rules: String,
        types: MessageTypes,
    ) -> Result<LedgerWriter<'b>, LedgerError> {
        excerpt::admit(&self.conn, excerpt).map_err(|problem| self.failed(problem))?;
        let rules = RunRules::new(&self.conn, rules).map_err(|problem| self.failed(problem))?;
        let last = self.checked(self.conn.last_idx())?.map(index);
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
        run.copy.evidence = Some(replay.evidence.clone());
        let anchor = run.ledger.checked(reconstructed::count_anchor(run, replay))?;
        run.copy.reconstruction = replay.reconstruction_with(anchor.as_ref());
        Ok(writer)
    }

    fn checked<T>(&self, result: Result<T, impl Into<LedgerProblem>>) -> Result<T, LedgerError> {
        result.map_err(|error| self.failed(error.into()))
    }
}

impl<'b> LedgerWriter<'b> {
    /// Also keeps each submitted specification. `bodies` are those of the log. From now on only the file's owner can read
    /// it, since specifications hold secrets.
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
        self.write_acts(events.iter().cloned().map(Act::of_event).collect());
    }

    /// Saves the last acts before a commit.
    pub(crate) fn write_acts(&mut self, acts: Vec<Act>) {
        self.attempt(|writer| {
            writer.write_waiting(None)?;
            writer.merge_acts(acts)?;
            let run = &writer.run;
            Unrecorded::Events.filled(run.conn(), run.ranges.before_log, run.ranges.end)?;
            Ok(Unrecorded::Accessors.filled(run.conn(), run.ranges.base, run.ranges.end)?)
        });
    }

    /// Saves acts while the replay goes on. Those that depend on later entries stay in `acts`.
    pub(crate) fn write_acts_ahead(&mut self, acts: &mut Vec<Act>) {
        // The acts at one index are saved together, and the last index can get more.
        let last = acts.last().map(Act::index);
        let complete = acts.iter().rposition(|act| Some(act.index()) != last).map_or(0, |position| position + 1);
        self.attempt(|writer| {
            if writer.write_waiting_ahead()? {
                let later = acts.split_off(complete);
                writer.merge_acts(std::mem::replace(acts, later))?;
            }
            Ok(())
        });
    }

    fn merge_acts(&self, acts: Vec<Act>) -> Sqlite<()> {
        ActWriter { run: &self.run, sources: &self.sources, rebuild: &self.rebuild }.merge(acts)
    }

    /// Takes the restarts and shortfalls that have become final, and saves and removes the superseded `revisions`.
    pub(crate) fn settle_stretches(&mut self, settled: Vec<StretchAct>, revisions: &mut SummaryRevisions) {
        self.attempt(|writer| Ok(writer.stretches.settle(&writer.run, settled, revisions)?));
    }

    /// Saves the restarts and shortfalls before a commit. `open` replace those of the last call.
    pub(crate) fn write_stretches(&mut self, open: Vec<StretchAct>, revisions: &SummaryRevisions) {
        self.attempt(|writer| Ok(writer.stretches.write(&writer.run, open, revisions)?));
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

    /// With the `version` of Nomad, this also saves the problems that `doctor` makes of the faults.
    pub(crate) fn write_findings(&mut self, batch: &mut FindingBatch<'_>, version: Option<Version>) {
        self.attempt(|writer| Ok(writer.findings.write(&writer.run, batch, version)?));
    }

    /// Returns false once a batch may consist of the changed findings alone.
    pub(crate) fn needs_all_findings(&self) -> bool {
        !self.findings.is_up_to_date
    }

    /// Treats all findings as reported with the next commit, for a caller that gets them as a value.
    pub(crate) fn take_as_reported(&mut self, audited: &Audited) {
        let reported = ReportedFindings { findings: audited.all_findings(), last: self.run.ranges.end };
        self.attempt(|writer| Ok(reported.remove_from_unreported(writer.run.conn())?));
    }

    /// Saves that these findings were reported. The replay must not be ahead of the last commit.
    pub(crate) fn mark_reported(&mut self, reported: &ReportedFindings<'_>) -> Result<(), LedgerError> {
        self.run.ledger.checked(reported.remove_from_unreported(self.run.conn()))?;
        let committed = self.run.commit(Durability::Deferred);
        self.run.ledger.checked(committed)
    }

    /// Takes what the doctor has noted since the last call, at any point of the replay.
    pub(crate) fn write_observations(&mut self, revisions: Vec<ProblemRevision>, health: Vec<StatusChange>) {
        self.attempt(|writer| Ok(writer.problems.write_observations(&writer.run, revisions, health)?));
    }

    /// `problems` are the open ones, and at least those that ended since the last call.
    pub(crate) fn write_problems(&mut self, problems: Vec<ProblemRecord>, forecast: ProblemForecast<'_>) {
        self.attempt(|writer| {
            // A gap can end a problem, and the gaps follow from the sources.
            writer.sources.save(writer.run.conn())?;
            Ok(writer.problems.write(&writer.run, problems, forecast)?)
        });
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
        self.run.ledger.checked(problem_rows::recently_ended(self.run.conn()))
    }

    /// Returns the entry of the checkpoint that the doctor is to resume from.
    pub(crate) fn choose_checkpoint(&mut self, replay: &Replay) -> Result<Option<Index>, LedgerError> {
        let checkpoint = self.run.ledger.checked(checkpoints::choose(self.run.conn(), replay))?;
        self.problems.kept_through = checkpoint.filter(|found| found.knows_more).map(|found| found.at);
        Ok(checkpoint.map(|found| found.at))
    }

    /// Returns the checkpoint of the entry that the replay has come to, unless the run already knows more than the ledger.
    pub(crate) fn read_checkpoint(&self, at: Index) -> Option<String> {
        if self.problems.replaced_after(&self.run).is_some() {
            return None;
        }
        checkpoints::read(self.run.conn(), at)
    }

    /// Returns true if the ledger has this run's problems at the given entry.
    pub(crate) fn accepts_checkpoint(&self, at: Index) -> bool {
        self.problems.saved_through().is_some() && self.run.ranges.end == at
    }

    /// Saves a checkpoint of the current entry with the next commit.
    pub(crate) fn write_checkpoint(&mut self, base: Index, checkpoint: &impl Serialize) {
        self.attempt(|writer| Ok(checkpoints::write(&writer.run, base, checkpoint)?));
    }

    /// Returns true if the last commit has the problems of the replay's latest entry, and nothing was written since.
    pub(crate) fn is_committed(&self) -> bool {
        self.error.is_none() && !self.run.has_changes() && self.problems.saved_through() == Some(self.run.ranges.end)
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
        let sql = "SELECT 1 FROM event WHERE object >= ?1 AND object < ?1 || char(0x10ffff)";
        self.run.conn().has(sql, [id]).unwrap_or(false)
    }
}
