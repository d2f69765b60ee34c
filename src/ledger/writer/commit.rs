//! Ends a transaction: tidies up, commits, and says what changed.

use std::collections::HashSet;
use std::mem::take;

use rusqlite::{Connection, Result as Sqlite};

use super::indexes::PostponedIndexes;
use super::rules::RulesFit;
use super::run::Run;
use super::{LedgerWriter, Written};
use crate::audit::Audited;
use crate::audit::fault::negative::NegativeChildren;
use crate::cluster::words::abridged;
use crate::fsm::state::State;
use crate::ledger::ranges::EntryRanges;
use crate::ledger::retention::Pruner;
use crate::ledger::sql::CachedQueries;
use crate::ledger::{CountGap, Durability, FindingBatch, Ledger, LedgerError, LedgerGap, RangeCoverage, coverage};
use crate::replay::notes::Notes;
use crate::types::{Index, IndexSpan};

/// The work of a commit that concerns the whole file.
pub(super) struct Upkeep {
    indexes: PostponedIndexes,
    pub pruner: Option<Pruner>,
    /// The missing entries at the last commit.
    pub gaps: Vec<LedgerGap>,
}

impl Upkeep {
    pub fn new(conn: &Connection, is_new_ledger: bool) -> Sqlite<Self> {
        let indexes = if is_new_ledger { PostponedIndexes::remove(conn)? } else { PostponedIndexes::default() };
        Ok(Upkeep { indexes, pruner: None, gaps: coverage::gaps(conn)? })
    }

    fn report_gaps(&mut self, conn: &Connection, mut notes: impl Notes) -> Sqlite<()> {
        let gaps = coverage::gaps(conn)?;
        let first = conn.find_index("SELECT min(first_idx) FROM source", [])?.unwrap_or_default();
        let missing: EntryRanges = gaps.iter().map(|gap| gap.first_index..=gap.last_index).collect();
        let is_filled =
            |old: &&LedgerGap| old.first_index >= first && !missing.touches(old.first_index, old.last_index);
        let filled: Vec<_> = self.gaps.iter().filter(is_filled).collect();
        let count_gaps = if filled.is_empty() { Vec::new() } else { CountGap::read_all(conn)? };
        let mut news = Vec::new();
        for old in filled {
            news.push(format!("filled the ledger's gap, {old}"));
            for rest in CountGap::touching(&count_gaps, old.first_index, old.last_index.next()) {
                if rest.coverage == RangeCoverage::EntriesOnly {
                    news.push(format!(
                        "{} could not be replayed; a copy with an older snapshot adds all counts",
                        rest.entries()
                    ));
                }
            }
        }
        for note in abridged(news, |count| format!("{count} more notes on filled gaps are left out")) {
            notes.note(note);
        }
        let known: HashSet<_> = self.gaps.iter().map(|old| (old.first_index, old.last_index)).collect();
        let new = gaps.iter().filter(|gap| !known.contains(&(gap.first_index, gap.last_index)));
        let warnings =
            new.map(|gap| format!("the ledger lacks {gap}; add an older copy or another server's log to fill the gap"));
        for warning in abridged(warnings.collect(), |count| format!("the ledger has {count} more new gaps")) {
            notes.warn(warning);
        }
        self.gaps = gaps;
        Ok(())
    }
}

impl LedgerWriter<'_> {
    /// Says why [`LedgerWriter::finish`] will leave the ledger as it was, after a replay without an error.
    pub fn unsaved(&self) -> Option<String> {
        let Run { ranges, copy, rules, .. } = &self.run;
        match ranges.stale.first_after(Index(0)) {
            _ if self.error.is_some() || self.run.has_changes() => None,
            Some(stale) => Some(format!("the cluster has overwritten this log from entry {stale} on")),
            None if copy.is_damaged => Some("this log has lost entries that the ledger has".into()),
            None if !ranges.reaches_ledger_end(ranges.end) => {
                Some(format!("it already has this log, which ends at entry {}", ranges.end))
            }
            None if rules.fit == RulesFit::Other => Some("it has these entries under other rules".into()),
            None => None,
        }
    }

    /// Saves what an audit of the same replay found, adds to it what only the ledger knows, and ends the transaction.
    /// `state` is where the replay ended. Also returns the first and last entry that the log has replaced since the last run.
    pub fn finish(mut self, state: &State, audited: &mut Audited) -> Result<(Ledger, IndexSpan), LedgerError> {
        self.attempt(|writer| writer.write_waiting(None));
        self.write_findings(&mut FindingBatch::whole(audited, &NegativeChildren::default()), None);
        self.take_as_reported(audited);
        let overwritten = self.run.removed.overwritten;
        self.commit(state, Durability::Flushed, ())?;
        Ok((self.run.ledger, overwritten))
    }

    /// Returns the ledger for the writer of the next replay. What was not committed is dropped.
    pub(crate) fn into_ledger(mut self) -> Result<Ledger, LedgerError> {
        self.run.ledger.checked(self.run.ledger.discard())?;
        self.flush()?;
        Ok(self.run.ledger)
    }

    /// Writes the deferred commits to the file. The replay must not be ahead of the last of them.
    pub(crate) fn flush(&mut self) -> Result<(), LedgerError> {
        let flushed = self.run.ledger.flush();
        self.run.ledger.checked(flushed)
    }

    /// Fails if one of the ledger's files was removed or replaced.
    pub(crate) fn check_files(&self) -> Result<(), LedgerError> {
        self.run.ledger.checked(self.run.ledger.check_files())
    }

    /// Returns the first error since the last commit, or keeps everything since then.
    pub(crate) fn commit(
        &mut self,
        state: &State,
        durability: Durability,
        notes: impl Notes,
    ) -> Result<(), LedgerError> {
        self.attempt(|writer| writer.try_commit(state, durability, notes));
        self.error.take().map_or(Ok(()), |problem| Err(self.run.ledger.failed(problem)))
    }

    fn try_commit(&mut self, state: &State, durability: Durability, mut notes: impl Notes) -> Written {
        self.cluster.check(&self.run, state)?;
        self.run.details.complete_rows(&self.run.ledger.conn)?;
        let run = &self.run;
        self.disagreement.save(run)?;
        self.upkeep.indexes.build(run.conn())?;
        self.specs.finish(run)?;
        self.sources.save(run.conn())?;
        self.states.join_later_rows(run)?;
        if let Some(pruner) = &mut self.upkeep.pruner {
            pruner.prune(run.conn())?;
        }
        match self.unsaved() {
            Some(_) if run.ledger.is_recording => {}
            Some(reason) => notes.note(format!("nothing was saved to the ledger: {reason}")),
            None => {
                self.cluster.save_ids(run)?;
                save_meta(run)?;
            }
        }
        let may_change_gaps = take(&mut self.sources.has_new_row)
            || !run.removed.is_empty()
            || !run.ranges.is_past_ledger(run.ranges.end);
        let is_first_commit = !run.has_committed;
        let committed = self.run.commit(durability);
        // A recorder's first commit can fail after it has created the file.
        take(&mut self.run.ledger.old_companions).report(&mut notes);
        committed?;
        self.disagreement.report(&self.run, is_first_commit, &mut notes)?;
        for warning in self.findings.warnings.drain(..) {
            notes.warn(warning);
        }
        take(&mut self.run.removed).report(&mut notes);
        if may_change_gaps {
            self.upkeep.report_gaps(self.run.conn(), notes)?;
        }
        Ok(())
    }
}

fn save_meta(run: &Run<'_>) -> Sqlite<()> {
    let conn = run.conn();
    if run.ranges.is_past_ledger(run.ranges.end) && run.rules.fit != RulesFit::Vaguer {
        conn.put_meta("rules", &run.rules.name)?;
    }
    if let Some(rivals) = &run.rules.rivals_of_guess
        && run.ranges.first_state.is_some()
    {
        conn.put_meta("rivals_of_guess", rivals)?;
    }
    conn.put_meta("raftscope", env!("CARGO_PKG_VERSION"))?;
    let steps = [
        "UPDATE snapshot SET role = 'gap' WHERE role = 'base' AND id != (SELECT id FROM snapshot ORDER BY idx, id LIMIT 1)",
        "UPDATE snapshot SET role = 'base' WHERE role != 'base' AND id = (SELECT id FROM snapshot ORDER BY idx, id LIMIT 1)",
        "INSERT OR REPLACE INTO meta SELECT 'first_idx', min(idx) FROM entry",
        "INSERT OR REPLACE INTO meta SELECT 'last_idx', max(idx) FROM entry",
        "INSERT OR REPLACE INTO meta
         SELECT 'base_kind', iif(idx = 0, 'empty', 'snapshot') FROM snapshot WHERE role = 'base'
         UNION ALL SELECT 'base_idx', idx FROM snapshot WHERE role = 'base'
         UNION ALL SELECT 'base_term', term FROM snapshot WHERE role = 'base'",
        "DELETE FROM meta WHERE key = 'expired_through' AND value >= (SELECT min(idx) FROM entry)",
    ];
    steps.into_iter().try_for_each(|sql| conn.run(sql, []).map(drop))
}
