//! Compares the log's entries with the table `entry`, and writes those that are new or better known.

use jiff::Timestamp;
use rusqlite::{Result as Sqlite, params};

use super::cluster::other;
use super::rules::RulesFit;
use super::undone::UndoneReason;
use super::{LedgerWriter, Written, sources};
use crate::entry::split;
use crate::evidence::{LogType, Record};
use crate::fsm::outcome::Outcome;
use crate::history::why::UNKNOWN_OUTCOME;
use crate::ledger::sql::{CachedQueries, index, insert, int, time_at, time_text};
use crate::ledger::{LedgerProblem, revisions};
use crate::replay::clock::EntryTime;
use crate::replay::{Replayed, committed};

/// An entry without its payload.
pub(super) struct EntryRow {
    pub idx: i64,
    pub term: i64,
    kind: LogType,
    command: Option<u8>,
    bytes: usize,
    pub appended_at: Option<Timestamp>,
    /// The time in its body, which is kept only if the entry has no time of its own.
    body_time: Option<Timestamp>,
    pub hash: String,
    /// The last entry that it proves to be committed.
    pub proves: i64,
}

impl EntryRow {
    pub fn of(record: &Record<'_>, time: Option<EntryTime>) -> Self {
        let Record { index, term, kind, data, appended_at } = *record;
        let command = split(data).filter(|_| kind == LogType::Command).map(|command| command.kind);
        let hash = format!("{:016x}", record.hash());
        EntryRow {
            idx: int(index.0),
            term: int(term.0),
            kind,
            command,
            bytes: data.len(),
            appended_at,
            body_time: time.filter(|_| appended_at.is_none()).map(|at| at.time),
            hash,
            proves: 0,
        }
    }

    /// The first entries of all clusters are alike: a leader begins with an empty one.
    fn identifies_cluster(&self) -> bool {
        self.bytes > 16
    }
}

struct KeptEntry {
    term: i64,
    hash: String,
    appended_at: Option<Timestamp>,
    is_replayed: bool,
    is_noop: bool,
}

/// How an entry of the log relates to the ledger.
#[derive(Clone, Copy, PartialEq)]
enum Match {
    New,
    Same {
        is_replayed: bool,
    },
    /// The same leader wrote it, but the bytes differ: one copy is damaged, or was printed as JSON.
    Variant,
    /// A later leader has overwritten it.
    Stale,
}

impl LedgerWriter<'_> {
    pub(super) fn write_replayed(&mut self, entry: &Replayed<'_>) -> Written {
        let row = EntryRow::of(entry.record, EntryTime::of(entry));
        let idx = row.idx;
        if self.is_undone(idx) {
            return Ok(self.write_undone_entry(&row, entry.step.outcome.word())?);
        }
        if let Some(stale) = self.stale.pop_if(|stale| *stale.end() == idx - 1 && self.end < idx - 1) {
            self.stale.push(*stale.start()..=idx);
            return Ok(());
        }
        if !self.cluster.is_certain {
            self.note_cluster_id(entry.state)?;
        }
        let is_news = match self.compare(&row, row.term.max(int(self.last_term.0)))? {
            Match::Stale => {
                self.stale.push(idx..=idx);
                return Ok(());
            }
            // Different clusters can have the same first entries, but not the same ID.
            Match::Variant if !entry.state.cluster_id().map_or(Ok(false), |id| self.knows_id(id))? => {
                return self.refuse(idx);
            }
            Match::Variant if matches!(entry.step.outcome, Outcome::Undecodable(_) | Outcome::Empty) => {
                (self.is_damaged, self.is_rewriting) = (true, false);
                false
            }
            Match::Same { is_replayed: true } => self.is_rewriting,
            Match::New | Match::Variant | Match::Same { is_replayed: false } => true,
        };
        self.end = idx;
        self.sources.reach(&self.ledger.conn, idx, Some(idx - 1))?;
        self.sources.prove(committed::proves(entry.record, entry.message, || None).map_or(0, |last| int(last.0)));
        let is_trusted = self.rules.fit != RulesFit::Other && !self.is_damaged;
        if is_news || ((is_trusted || self.ledger.is_migrating) && self.sources.knows_better(idx, true)) {
            self.take_over_events(idx)?;
        }
        if is_news {
            self.insert_entry(&row, entry.step.outcome.word(), entry.detail())?;
            self.write_changes(idx, entry)?;
        }
        self.write_changed_tokens(entry)?;
        self.write_entry_specs(entry, is_news)
    }

    /// Writes the entries without a state. `next_state` is the index of the snapshot after them.
    pub(super) fn write_waiting(&mut self, next_state: Option<i64>) -> Written {
        self.last_unreplayed = None;
        self.sources.lead_to(next_state.unwrap_or(i64::MAX));
        let (undone, waiting): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.waiting).into_iter().partition(|row| self.is_undone(row.idx));
        undone.iter().try_for_each(|row| self.write_undone_entry(row, UNKNOWN_OUTCOME))?;
        for run in waiting.chunk_by(|a, b| a.idx == b.idx - 1) {
            let Some(last) = run.last() else { continue };
            // Only entries that lead to a snapshot share the standing of the log's end.
            let last_term = if next_state == Some(last.idx) { last.term.max(int(self.last_term.0)) } else { last.term };
            for row in run {
                let found = self.compare(row, last_term)?;
                if found == Match::Stale {
                    self.stale.push(row.idx..=last.idx);
                    break;
                }
                self.sources.reach(&self.ledger.conn, row.idx, Some(next_state.unwrap_or(i64::MAX)))?;
                self.sources.prove(row.proves);
                if found == Match::New {
                    self.insert_entry(row, UNKNOWN_OUTCOME, None)?;
                }
                if found == Match::New || (found != Match::Variant && self.sources.knows_better(row.idx, false)) {
                    self.take_over_events(row.idx)?;
                }
            }
        }
        Ok(())
    }

    /// Whether all that this run has seen can be saved now. Where the ledger has entries of its own, only the next
    /// state shows whose account of them is the better one, and whether the cluster was rebuilt.
    pub(super) fn can_write_ahead(&self) -> bool {
        let is_new = |row: &EntryRow| row.idx > self.last && !self.is_undone(row.idx);
        (self.has_base || self.last < 0) && self.waiting.iter().all(is_new)
    }

    /// Writes the entries without a state before the next state is known. It needs [`Self::can_write_ahead`].
    pub(super) fn write_waiting_ahead(&mut self) -> Sqlite<()> {
        for row in std::mem::take(&mut self.waiting) {
            self.sources.reach(&self.ledger.conn, row.idx, None)?;
            self.sources.prove(row.proves);
            self.sources.win(row.idx);
            self.insert_entry(&row, UNKNOWN_OUTCOME, None)?;
        }
        Ok(())
    }

    fn insert_entry(&self, row: &EntryRow, outcome: &str, detail: Option<String>) -> Sqlite<usize> {
        if let Some(time) = row.body_time {
            insert!(&self.ledger.conn, "INSERT OR REPLACE INTO entry_time", { idx: row.idx, time: time_text(time) })?;
        }
        self.insert_entry_into(None, row, outcome, detail)
    }

    /// `undone` is the ID of the undone run that the entry belongs to; `None` for the current history.
    pub(super) fn insert_entry_into(
        &self,
        undone: Option<i64>,
        row: &EntryRow,
        outcome: &str,
        detail: Option<String>,
    ) -> Sqlite<usize> {
        macro_rules! insert_into {
            ($into:literal $(, $column:ident: $value:expr)?) => {
                insert!(&self.ledger.conn, $into, {
                    $($column: $value,)?
                    idx: row.idx,
                    term: row.term,
                    log_type: row.kind.name(),
                    type: row.command.map(|number| self.types.name(number)),
                    bytes: int(row.bytes as u64),
                    appended_at: row.appended_at.map(time_text),
                    outcome: outcome,
                    detail: detail,
                    hash: row.hash,
                })
            };
        }
        match undone {
            None => insert_into!("INSERT OR REPLACE INTO entry"),
            Some(run) => insert_into!("INSERT INTO undone_entry", undone: run),
        }
    }

    /// Removes the ledger's entries from here on if this log, which ends in `last_term`, has overwritten them.
    fn compare(&mut self, row: &EntryRow, last_term: i64) -> Result<Match, LedgerProblem> {
        let Some(kept) = self.kept_entry(row.idx)? else { return Ok(Match::New) };
        let is_same_time = kept.appended_at.zip(row.appended_at).map(|(kept, here)| kept == here);
        let is_same = kept.term == row.term && kept.hash == row.hash;
        if is_same && row.identifies_cluster() && is_same_time != Some(false) {
            self.cluster.is_likely = true;
            self.cluster.is_certain |= is_same_time.is_some();
        }
        if is_same_time == Some(false) && self.is_store_change(row, &kept)? {
            if row.appended_at < kept.appended_at {
                return Ok(Match::Stale);
            }
            let sql = "SELECT min(idx) - 1 FROM entry WHERE idx > ? AND appended_at > ?";
            let last = self.ledger.conn.value(sql, params![row.idx, row.appended_at.map(time_text)])?;
            self.undo_entries(row.idx, last.unwrap_or(self.last), UndoneReason::Replaced)?;
            return Ok(Match::New);
        }
        // Each server writes the first configuration by itself.
        if is_same || row.idx == 1 {
            return Ok(Match::Same { is_replayed: kept.is_replayed });
        }
        if !self.cluster.holds() || (kept.term == row.term && is_same_time == Some(false)) {
            return self.refuse(row.idx);
        }
        if kept.term == row.term {
            return Ok(Match::Variant);
        }
        let conn = &self.ledger.conn;
        let sql = "SELECT max(idx) FROM entry
                    WHERE idx <= coalesce((SELECT idx - 1 FROM entry WHERE idx > ?1 AND term > ?2 ORDER BY idx LIMIT 1), ?3)";
        let last = conn.value(sql, [row.idx, kept.term.max(row.term - 1), self.last])?.unwrap_or(row.idx);
        // As in an election, the log with the later leader wins.
        let later_leader = "SELECT 1 FROM entry WHERE idx = ? + 1 AND term > ? AND log_type = 'LogNoop'";
        if last_term <= kept.term || conn.has(later_leader, [last, last_term])? {
            return Ok(Match::Stale);
        }
        self.overwrite(row.idx, last)
    }

    /// Whether the later of two entries at one index is the election of a server that went back to an older log store.
    /// It has forgotten its term, so only the times tell which entry replaced the other (`docs/nomad/storage.md` 1).
    fn is_store_change(&self, row: &EntryRow, kept: &KeptEntry) -> Sqlite<bool> {
        let is_later = row.appended_at > kept.appended_at;
        let (is_noop, term) = if is_later { (row.kind == LogType::Noop, row.term) } else { (kept.is_noop, kept.term) };
        // The empty entry after a restore can repeat a term too.
        let follows_restore = || self.evidence.as_ref().is_none_or(|log| log.ends_restore(index(row.idx)));
        if !is_noop || !self.cluster.is_certain || follows_restore() {
            return Ok(false);
        }
        let repeats_term = "SELECT 1 FROM entry WHERE idx = ? - 1 AND term >= ?";
        Ok(row.term == kept.term || self.ledger.conn.has(repeats_term, [row.idx, term])?)
    }

    fn overwrite(&mut self, first: i64, last: i64) -> Result<Match, LedgerProblem> {
        // A snapshot holds only committed entries, and no leader overwrites those.
        let committed =
            "SELECT 1 FROM snapshot JOIN entry USING (idx, term) WHERE idx BETWEEN ? AND ? AND role != 'rules'";
        if self.ledger.conn.has(committed, [first, last])? {
            return self.refuse(first);
        }
        self.remove_entries(first, last)?;
        self.replaced = Some((self.replaced.map_or(index(first), |(first, _)| first), index(last)));
        Ok(Match::New)
    }

    fn kept_entry(&self, idx: i64) -> Sqlite<Option<KeptEntry>> {
        if idx > self.last {
            return Ok(None);
        }
        let sql = "SELECT term, hash, appended_at, outcome != 'unknown', log_type = 'LogNoop' FROM entry WHERE idx = ?";
        let mut kept = self.ledger.conn.rows(sql, [idx], |row| {
            Ok(KeptEntry {
                term: row.get(0)?,
                hash: row.get(1)?,
                appended_at: time_at(row, 2)?,
                is_replayed: row.get(3)?,
                is_noop: row.get(4)?,
            })
        })?;
        Ok(kept.pop())
    }

    fn refuse<T>(&self, idx: i64) -> Result<T, LedgerProblem> {
        self.check_cluster_id()?;
        other(format!("entry {idx} has other content"))
    }

    pub(super) fn remove_entries(&mut self, first: i64, last: i64) -> Sqlite<()> {
        let conn = &self.ledger.conn;
        for table in [
            "entry",
            "count_row",
            "job_row",
            "health",
            "snapshot",
            "event",
            "spec",
            "unknown_token",
            "fault",
            "finding",
            "problem",
            "event_link",
            "entry_time",
            "checkpoint",
        ] {
            conn.execute(&format!("DELETE FROM {table} WHERE idx BETWEEN ? AND ?"), [first, last])?;
        }
        for reopen in [
            "UPDATE event SET until_idx = ?1, lasts = 1 WHERE until_idx - 1 BETWEEN ?1 AND ?2",
            "DELETE FROM event_revision WHERE known_idx BETWEEN ?1 AND ?2",
            "UPDATE token SET until_idx = NULL WHERE until_idx BETWEEN ?1 AND ?2",
        ] {
            conn.execute(reopen, [first, last])?;
        }
        revisions::remove(conn, first, last)?;
        sources::remove(conn, first, last)?;
        self.sources.has_new_run = true;
        if last >= self.last {
            self.last = first - 1;
        }
        Ok(())
    }
}
