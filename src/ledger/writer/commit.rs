//! Ends a transaction: saves the findings, tidies up, and says what changed.

use std::path::PathBuf;

use rusqlite::Result as Sqlite;

use super::rules::RulesFit;
use super::undone::{UndoneEntries, UndoneReason};
use super::{LedgerWriter, Written};
use crate::audit::Audited;
use crate::fsm::state::State;
use crate::ledger::alarms::{self, OpenAlarms, ReportedFindings};
use crate::ledger::findings::{self, AuditedSpan};
use crate::ledger::sql::{CachedQueries, index, int};
use crate::ledger::{Durability, Ledger, LedgerError, LedgerGap, LedgerSummary, coverage};
use crate::replay::notes::Notes;
use crate::types::{Index, IndexSpan};

impl LedgerWriter<'_> {
    pub(crate) fn summary(&self) -> Result<LedgerSummary, LedgerError> {
        LedgerSummary::read(&self.ledger.conn, &self.gaps).map_err(|error| self.ledger.failed(error.into()))
    }

    pub(crate) fn absolute_path(&self) -> PathBuf {
        std::path::absolute(&self.ledger.path).unwrap_or_else(|_| self.ledger.path.clone())
    }

    /// Whether an event is about an object whose ID begins with this text.
    pub(crate) fn knows_object(&self, id: &str) -> bool {
        let sql = "SELECT 1 FROM event WHERE object >= ?1 AND object < ?1 || char(0x10ffff)";
        self.ledger.conn.has(sql, [id]).unwrap_or(false)
    }

    /// Marks what an audit of the same replay found and the ledger knew before.
    pub fn mark_known(&mut self, audited: &mut Audited) {
        self.attempt(|writer| {
            Ok(alarms::mark_known(&writer.ledger.conn, audited, index(writer.last), &writer.handover)?)
        });
    }

    /// Treats all findings as reported with the next commit, for a caller that gets them as a value.
    pub(crate) fn take_as_reported(&mut self, audited: &Audited) {
        let reported = ReportedFindings { findings: audited.all_findings(), last: index(self.end) };
        self.attempt(|writer| Ok(reported.remove_from_unreported(&writer.ledger.conn)?));
    }

    /// Saves that these findings were reported. The replay must not be ahead of the last commit.
    pub(crate) fn mark_reported(&mut self, reported: &ReportedFindings<'_>) -> Result<(), LedgerError> {
        let removed = reported.remove_from_unreported(&self.ledger.conn).map_err(Into::into);
        removed
            .and_then(|()| self.ledger.commit(Durability::Deferred))
            .map_err(|problem| self.ledger.failed(problem))?;
        self.changes = self.ledger.conn.total_changes();
        Ok(())
    }

    /// Why [`LedgerWriter::finish`] will leave the ledger as it was, after a replay without an error.
    pub fn unsaved(&self) -> Option<String> {
        let (end, last) = (self.end, self.last);
        match self.stale.first() {
            _ if self.error.is_some() || self.has_changes() => None,
            Some(stale) => Some(format!("the cluster has overwritten this log from entry {} on", stale.start())),
            None if self.is_damaged => Some("this log has lost entries that the ledger has".into()),
            None if end < last => Some(format!("it already has this log, which ends at entry {end}")),
            None if self.rules.fit == RulesFit::Other => Some("it has these entries under other rules".into()),
            None => None,
        }
    }

    /// Saves what an audit of the same replay found, adds to it what only the ledger knows, and ends the transaction.
    /// `state` is where the replay ended. Also returns the first and last entry that the log has replaced since the last run.
    pub fn finish(mut self, state: &State, audited: &mut Audited) -> Result<(Ledger, IndexSpan), LedgerError> {
        self.attempt(|writer| writer.write_waiting(None));
        self.write_findings(audited, Index(0));
        self.take_as_reported(audited);
        let replaced = self.replaced;
        self.commit(state, Durability::Flushed, ())?;
        Ok((self.ledger, replaced))
    }

    /// For the writer of the next replay. What was not committed is dropped.
    pub(crate) fn into_ledger(mut self) -> Result<Ledger, LedgerError> {
        self.ledger.discard().map_err(|error| self.ledger.failed(error.into()))?;
        self.flush()?;
        Ok(self.ledger)
    }

    /// Writes the deferred commits to the file. The replay must not be ahead of the last of them.
    pub(crate) fn flush(&mut self) -> Result<(), LedgerError> {
        self.ledger.flush().map_err(|problem| self.ledger.failed(problem))
    }

    /// Fails if one of the ledger's files was removed or replaced.
    pub(crate) fn check_files(&self) -> Result<(), LedgerError> {
        self.ledger.check_files().map_err(|problem| self.ledger.failed(problem))
    }

    pub(super) fn has_changes(&self) -> bool {
        self.ledger.is_migrating || self.ledger.conn.total_changes() != self.changes
    }

    /// `audited` has every finding that reaches the entry `complete_from`. It gains what only the ledger knows.
    pub(crate) fn write_findings(&mut self, audited: &mut Audited, complete_from: Index) {
        self.attempt(|writer| {
            let conn = &writer.ledger.conn;
            let handover = std::mem::take(&mut writer.handover);
            let is_latest = writer.ledger_resumes()?.is_none();
            if is_latest {
                writer.warnings.extend(handover.unexplained_changes(conn, &audited.faults)?);
            }
            findings::recall(conn, audited.faults.iter_mut().filter(|fault| !handover.is_new(fault)))?;
            if !writer.has_committed {
                findings::complete(conn, &audited.faults)?;
            }
            if !writer.has_committed && is_latest && writer.rules.fit == RulesFit::Same {
                for fault in audited.faults.iter().filter(|fault| writer.reconstruction.covers(fault.since.at.index)) {
                    findings::backdate(conn, fault)?;
                }
            }
            let Some(span) = writer.audited_span(audited, int(complete_from.0))? else { return Ok(()) };
            let parents = handover.spans(conn, &audited.faults, span, index(writer.end))?;
            let earlier = OpenAlarms::read(conn)?;
            findings::replace(conn, audited, span, &parents)?;
            Ok(earlier.list_newer_as_unreported(conn)?)
        });
    }

    /// Where this run's findings replace the ledger's; `None` if it knows no better.
    fn audited_span(&self, audited: &Audited, complete_from: i64) -> Sqlite<Option<AuditedSpan>> {
        let resumes = self.ledger_resumes()?;
        let is_trusted = self.rules.fit == RulesFit::Same && !self.is_damaged;
        // A copy that began earlier can know a cause that this one lacks.
        let before_news = self.sources.first_won_after(self.base).into_iter().chain(self.first_written).min();
        // Damage after the last entry is news even if the ledger has all entries.
        let has_damaged_end =
            self.end == self.last && audited.findings.iter().any(|finding| int(finding.at.index.0) > self.end);
        let before_news = before_news.map(|first| self.base.max(first - 1)).or(has_damaged_end.then_some(self.end));
        let from = match before_news {
            _ if !is_trusted => self.first_written,
            _ if self.base == 0 && resumes.is_none() => Some(0),
            from => from,
        };
        let Some(from) = from else { return Ok(None) };
        // Older entries were audited when their rules were in force.
        let section = "SELECT max(idx) FROM snapshot WHERE role = 'rules' AND idx <= ?";
        let section = self.ledger.conn.value(section, [self.first_written.unwrap_or(self.end)])?.unwrap_or(0);
        let from = from.max(section).max(complete_from);
        Ok((from <= self.end).then_some(AuditedSpan {
            from,
            keeps_first: from == self.base || Some(from) == before_news,
            resumes,
        }))
    }

    /// The index from which the ledger knows later states than this run; `None` if it knows none.
    pub(super) fn ledger_resumes(&self) -> Sqlite<Option<i64>> {
        let sql = "SELECT min(idx) FROM (
                       SELECT min(idx) AS idx FROM snapshot WHERE idx > ?1
                       UNION ALL SELECT min(idx) - 1 FROM entry WHERE idx > ?1 AND outcome != 'unknown')";
        self.ledger.conn.value(sql, [self.end])
    }

    /// Returns the first error since the last commit, or keeps everything since then.
    pub(crate) fn commit(
        &mut self,
        state: &State,
        durability: Durability,
        notes: impl Notes,
    ) -> Result<(), LedgerError> {
        self.attempt(|writer| writer.try_commit(state, durability, notes));
        self.error.take().map_or(Ok(()), |problem| Err(self.ledger.failed(problem)))
    }

    fn try_commit(&mut self, state: &State, durability: Durability, mut notes: impl Notes) -> Written {
        self.check_cluster(state)?;
        self.indexes.build(&self.ledger.conn)?;
        self.finish_specs()?;
        self.sources.save(&self.ledger.conn)?;
        self.join_later_states()?;
        if let Some(pruner) = &mut self.pruner {
            pruner.prune(&self.ledger.conn)?;
        }
        match self.unsaved() {
            Some(_) if self.ledger.is_recording => {}
            Some(reason) => notes.note(format!("nothing was saved to the ledger: {reason}")),
            None => self.save_meta()?,
        }
        // The first commit creates or migrates the file.
        self.ledger.commit(if self.has_committed { durability } else { Durability::Flushed })?;
        (self.changes, self.has_committed) = (self.ledger.conn.total_changes(), true);
        for warning in self.warnings.drain(..) {
            notes.warn(warning);
        }
        if let Some((first, last)) = self.replaced.take() {
            notes.note(format!("removed entries {first} to {last} from the ledger: the log has others there now"));
        }
        if let Some(UndoneEntries { first, last, reason }) = self.undone.take() {
            let why = match reason {
                UndoneReason::Restore => "the cluster was rebuilt from a backup",
                UndoneReason::Replaced => "the cluster went back to an earlier state",
            };
            let entries = LedgerGap { first_index: first, last_index: last, ..LedgerGap::default() };
            notes.warn(format!("{why}; the ledger keeps {entries} as undone"));
        }
        if std::mem::take(&mut self.sources.has_new_run) || self.end <= self.last {
            self.report_gaps(notes)?;
        }
        Ok(())
    }

    fn save_meta(&mut self) -> Sqlite<()> {
        self.save_cluster_ids()?;
        let conn = &self.ledger.conn;
        if self.end > self.last && self.rules.fit != RulesFit::Vaguer {
            conn.put_meta("rules", &self.rules.name)?;
        }
        conn.put_meta("raftscope", env!("CARGO_PKG_VERSION"))?;
        let steps = [
            "UPDATE snapshot SET role = iif(role = 'base', 'gap', 'base')
              WHERE (role = 'base') != (id = (SELECT id FROM snapshot ORDER BY idx, id LIMIT 1))",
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

    fn report_gaps(&mut self, mut notes: impl Notes) -> Sqlite<()> {
        let gaps = coverage::gaps(&self.ledger.conn)?;
        let first = index(self.ledger.conn.value("SELECT min(first_idx) FROM source", [])?.unwrap_or(0));
        for old in self.gaps.iter().filter(|old| old.first_index >= first) {
            if !gaps.iter().any(|gap| gap.touches(old.first_index, old.last_index)) {
                notes.note(format!("filled the ledger's gap, {old}"));
            }
        }
        let is_known = |first, last| self.gaps.iter().any(|old| (old.first_index, old.last_index) == (first, last));
        for gap in gaps.iter().filter(|gap| !is_known(gap.first_index, gap.last_index)) {
            notes.warn(format!("the ledger lacks {gap}; add an older copy or another server's log to fill the gap"));
        }
        self.gaps = gaps;
        Ok(())
    }
}
