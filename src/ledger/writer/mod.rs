//! The one writer: listens to a replay and merges it into the ledger.
//!
//! A copy of the log can be newer or older than the ledger, or lie in one of its gaps. Each file here merges one kind
//! of row, and `commit.rs` ends the transaction.

mod checkpoints;
mod cluster;
mod commit;
mod entries;
mod events;
mod health;
mod indexes;
mod names;
mod problems;
mod reconstructed;
mod rules;
mod sources;
mod specs;
mod states;
mod stretches;
mod tokens;
mod undone;

use std::ops::RangeInclusive;
use std::sync::Arc;

use super::handover::CountHandover;
use super::retention::{Pruner, Retention};
use super::sql::{CachedQueries, int};
use super::{Ledger, LedgerError, LedgerGap, LedgerProblem, coverage};
use crate::acts::decode;
use crate::entry::message_type::MessageTypes;
use crate::evidence::{Damage, Evidence, Record};
use crate::fsm::state::State;
use crate::questions::spec::JobPasts;
use crate::replay::clock::EntryTime;
use crate::replay::reconstruct::Reconstruction;
use crate::replay::{Rebased, Replay, Replayed, Subscriber, committed};
use crate::rows::Bodies;
use crate::types::{Index, IndexSpan, Term};
use cluster::ClusterProof;
use entries::EntryRow;
use indexes::PostponedIndexes;
use problems::{PendingRevisions, SavedProblems};
use rules::RunRules;
use sources::RunSources;
use stretches::SavedStretches;
use undone::{Divergence, UndoneEntries};

/// Writes what a replay shows and the ledger lacks, or knows less well. [`LedgerWriter::finish`] returns the first error.
pub struct LedgerWriter<'b> {
    ledger: Ledger,
    types: MessageTypes,
    rules: RunRules,
    cluster: ClusterProof,
    sources: RunSources,
    stretches: SavedStretches,
    problems: Option<SavedProblems>,
    ended_problems: problems::ParsedProblems,
    /// The entry of a checkpoint whose doctor knew more than this run's does, even if this log has more entries.
    keeps_problems_through: Option<i64>,
    health: health::PendingHealth,
    revisions: PendingRevisions,
    indexes: PostponedIndexes,
    /// Those of the log; without them, no tokens are saved.
    bodies: Option<&'b dyn Bodies>,
    evidence: Option<Arc<Evidence>>,
    reconstruction: Arc<Reconstruction>,
    /// This serves only the first findings of a run, because the ledger then has a state for the base.
    handover: CountHandover,
    /// The next commit gives these warnings.
    warnings: Vec<String>,
    keeps_specs: bool,
    pruner: Option<Pruner>,
    /// The last entry or snapshot that the ledger had before this run; -1 for a new one.
    last: i64,
    /// The indexes of the replay's first state and of its latest.
    base: i64,
    end: i64,
    /// The log has every entry between this one and the base.
    before_log: i64,
    /// The term of the log's last entry, if known.
    last_term: Term,
    /// The first index whose state this run has written, and the first since the last commit.
    first_written: Option<i64>,
    first_uncommitted: Option<i64>,
    /// The next rows in the ledger came from a state that this run has corrected.
    is_rewriting: bool,
    /// The log has lost an entry that the ledger has.
    is_damaged: bool,
    /// Entries of this log that the cluster has since overwritten.
    stale: Vec<RangeInclusive<i64>>,
    /// Entries without a state wait here for the next one.
    waiting: Vec<EntryRow>,
    /// The last unbroken run of entries without a state, until the next state comes.
    last_unreplayed: Option<RangeInclusive<i64>>,
    /// The specifications in the entries without a state.
    pasts: JobPasts,
    /// Entries of the ledger that this log has overwritten since the last commit.
    replaced: IndexSpan,
    divergence: Divergence,
    undone: Option<UndoneEntries>,
    /// The replay has come to a state of the current history.
    has_base: bool,
    /// The gaps at the last commit, and SQLite's count of changed rows.
    gaps: Vec<LedgerGap>,
    changes: u64,
    has_committed: bool,
    error: Option<LedgerProblem>,
}

type Written = Result<(), LedgerProblem>;

impl Ledger {
    /// The writer for one replay. `rules` names all that decides what entries do.
    pub fn writer<'b>(self, rules: String, types: MessageTypes) -> Result<LedgerWriter<'b>, LedgerError> {
        let read = || Ok((RunRules::new(&self.conn, rules)?, self.conn.last_idx()?, coverage::gaps(&self.conn)?));
        let (rules, last, gaps) = read().map_err(|problem| self.failed(problem))?;
        let indexes = if last.is_none() { PostponedIndexes::remove(&self.conn) } else { Ok(Default::default()) };
        let indexes = indexes.map_err(|error| self.failed(error.into()))?;
        Ok(LedgerWriter {
            types,
            rules,
            cluster: ClusterProof::default(),
            sources: RunSources::default(),
            stretches: SavedStretches::default(),
            problems: None,
            ended_problems: problems::ParsedProblems::default(),
            keeps_problems_through: None,
            health: health::PendingHealth::default(),
            revisions: PendingRevisions::default(),
            indexes,
            bodies: None,
            evidence: None,
            reconstruction: Arc::default(),
            handover: CountHandover::default(),
            warnings: Vec::new(),
            keeps_specs: false,
            pruner: None,
            last: last.unwrap_or(-1),
            base: 0,
            end: 0,
            before_log: 0,
            last_term: Term(0),
            first_written: None,
            first_uncommitted: None,
            is_rewriting: false,
            is_damaged: false,
            stale: Vec::new(),
            waiting: Vec::new(),
            last_unreplayed: None,
            pasts: JobPasts::default(),
            replaced: None,
            divergence: Divergence::default(),
            undone: None,
            has_base: false,
            gaps,
            changes: self.conn.total_changes(),
            has_committed: false,
            error: None,
            ledger: self,
        })
    }

    /// The same with all that `replay` knows before it runs.
    pub(crate) fn writer_for<'b>(
        self,
        replay: &Replay,
        bodies: &'b dyn Bodies,
        types: MessageTypes,
    ) -> Result<LedgerWriter<'b>, LedgerError> {
        let divergence = Divergence::find(&self.conn, replay).map_err(|error| self.failed(error.into()))?;
        let mut writer = self.writer([&[replay.chosen.rules.name()], &*replay.altered].concat().join(", "), types)?;
        writer.divergence = divergence;
        writer.rules.allow_for_inference(&replay.chosen);
        writer.last_term = replay.evidence.window.terms.last().map(|span| span.term).unwrap_or_default();
        (writer.bodies, writer.evidence) = (Some(bodies), Some(replay.evidence.clone()));
        let anchor = writer.count_anchor(replay).map_err(|error| writer.ledger.failed(error.into()))?;
        writer.reconstruction = replay.reconstruction_with(anchor.as_ref());
        Ok(writer)
    }
}

impl<'b> LedgerWriter<'b> {
    /// Also keeps each submitted specification. `bodies` are those of the log. From now on only the file's owner can read
    /// it, since specifications hold secrets.
    pub fn keep_specs(&mut self, bodies: &'b dyn Bodies) {
        (self.bodies, self.keeps_specs) = (Some(bodies), true);
        self.attempt(|writer| Ok(writer.ledger.make_private()?));
    }

    pub(crate) fn retain(&mut self, retention: Retention) {
        self.pruner = Some(Pruner::new(retention));
    }

    fn attempt(&mut self, write: impl FnOnce(&mut Self) -> Written) {
        if self.error.is_none() {
            self.error = write(self).err();
        }
    }

    /// The replay starts or continues from a snapshot.
    fn reach_snapshot(&mut self, state: &State, index: Index) -> Written {
        self.end = int(index.0);
        self.write_waiting(Some(self.end))?;
        if let Some(evidence) = self.evidence.as_ref().filter(|_| self.sources.has_gap_before(self.end)) {
            self.sources.prove_earlier_runs(self.end, &committed::unproven_before_gaps(evidence));
        }
        self.sources.reach_state(&self.ledger.conn, self.end)?;
        self.sources.prove(self.end);
        self.write_snapshot_tokens(state)?;
        self.write_snapshot_specs(state, index)
    }
}

impl Subscriber for LedgerWriter<'_> {
    fn wants_unreplayed(&self) -> bool {
        true
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        let proves = committed::proves(record, decode(record).map(Ok).as_ref(), || None);
        let mut row = EntryRow::of(record, EntryTime::of_record(record));
        row.proves = proves.map_or(0, |last| int(last.0));
        let continued = self.last_unreplayed.take().filter(|run| *run.end() == row.idx - 1);
        self.last_unreplayed = Some(continued.map_or(row.idx, |run| *run.start())..=row.idx);
        self.waiting.push(row);
        self.attempt(|writer| Ok(writer.write_requested_tokens(record)?));
        if self.keeps_specs && !self.is_undone(int(record.index.0)) {
            self.pasts.unreplayed(record);
        }
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        if self.is_undone_state(int(index.0)) {
            return self.attempt(|writer| {
                // A copy of the old cluster's log can begin after the backup.
                if writer.divergence.restore.is_none() {
                    writer.note_cluster_id(state)?;
                }
                writer.write_waiting(None)
            });
        }
        (self.base, self.has_base) = (int(index.0), true);
        let up_to_base = self.last_unreplayed.as_ref().filter(|run| *run.end() == self.base);
        self.before_log = up_to_base.map_or(self.base, |run| run.start() - 1);
        self.attempt(|writer| {
            writer.recognise_base(state, term)?;
            writer.follow_rebuild(state, writer.base)?;
            writer.reach_snapshot(state, index)?;
            writer.write_unknown_state((index, term), state)
        });
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.attempt(|writer| writer.write_replayed(&entry));
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        if !self.has_base || self.is_undone_state(int(rebased.index.0)) {
            return self.base(rebased.state, rebased.index, rebased.term);
        }
        self.attempt(|writer| {
            let follows_hole = writer.end < int(rebased.index.0);
            writer.note_cluster_id(rebased.before)?;
            writer.reach_snapshot(rebased.state, rebased.index)?;
            match follows_hole {
                true => writer.write_unknown_state((rebased.index, rebased.term), rebased.state),
                false => writer.write_correction(rebased),
            }
        });
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        if !self.has_base || self.is_undone_state(int(restored.index.0)) {
            return self.base(restored.state, restored.index, restored.term);
        }
        self.attempt(|writer| {
            writer.note_cluster_id(restored.before)?;
            writer.write_restore(restored)?;
            writer.reach_snapshot(restored.state, restored.index)?;
            Ok(writer.note_cluster_id(restored.state)?)
        });
    }

    fn damage(&mut self, damage: &Damage) {
        self.attempt(|writer| {
            let Some(first) = damage.first else { return Ok(()) };
            let lost = [int(first.0), int(damage.last.unwrap_or(first).0).min(writer.last)];
            writer.is_damaged |= writer.ledger.conn.has("SELECT 1 FROM entry WHERE idx BETWEEN ? AND ?", lost)?;
            writer.is_rewriting = false;
            Ok(())
        });
    }

    fn refreshed(&mut self, evidence: &Arc<Evidence>) {
        self.evidence = Some(evidence.clone());
    }

    fn is_done(&self) -> bool {
        self.error.is_some()
    }
}
