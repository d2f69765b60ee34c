//! Writes the table `entry`, and compares the log's entries with those that it has.

use jiff::Timestamp;
use rusqlite::{Connection, Result as Sqlite, params};

use super::cluster::ClusterProof;
use super::removal::{self, UndoneReason};
use super::run::Run;
use crate::entry::message::Message;
use crate::entry::split;
use crate::evidence::msgpack::Result as Decoded;
use crate::evidence::{LogType, Record};
use crate::ledger::LedgerProblem;
use crate::ledger::sql::{CachedQueries, indexes, insert, int, stored, time_at, time_text};
use crate::query::history::why::UNKNOWN_OUTCOME;
use crate::query::restarts::WriteLabel;
use crate::replay::clock::EntryTime;
use crate::replay::{Replay, committed};
use crate::types::{Index, Term};

/// An entry without its payload.
pub(super) struct EntryRow {
    pub index: Index,
    pub term: Term,
    kind: LogType,
    command: Option<u8>,
    bytes: usize,
    pub appended_at: Option<Timestamp>,
    /// The time in its body, which is kept only if the entry has no time of its own.
    body_time: Option<Timestamp>,
    pub hash: String,
    /// The last entry that it proves to be committed.
    pub proves: Index,
    pub restart_label: Option<Box<WriteLabel>>,
}

/// How an entry of the log relates to the ledger.
pub(super) enum EntryMatch {
    /// The ledger lacks the entry, or the comparison has just removed the one that it replaces.
    New,
    Same(KeptEntry),
    /// The same leader wrote it, but the bytes differ: one copy is damaged, or was printed as JSON.
    Variant(KeptEntry),
    /// A later leader has overwritten it.
    Stale,
}

impl EntryMatch {
    pub fn kept(&self) -> Option<&KeptEntry> {
        match self {
            EntryMatch::Same(kept) | EntryMatch::Variant(kept) => Some(kept),
            EntryMatch::New | EntryMatch::Stale => None,
        }
    }

    pub fn is_variant(&self) -> bool {
        matches!(self, EntryMatch::Variant(_))
    }
}

/// An entry as the ledger has it.
pub(super) struct KeptEntry {
    term: Term,
    hash: String,
    pub appended_at: Option<Timestamp>,
    is_noop: bool,
    pub outcome: String,
}

impl EntryRow {
    pub fn new(record: &Record<'_>, time: Option<EntryTime>, message: Option<&Decoded<Message<'_>>>) -> Self {
        let Record { index, term, kind, data, appended_at } = *record;
        EntryRow {
            index,
            term,
            kind,
            command: if kind == LogType::Command { split(data).map(|command| command.kind) } else { None },
            bytes: data.len(),
            appended_at,
            body_time: if appended_at.is_none() { time.map(|at| at.time) } else { None },
            hash: format!("{:016x}", record.hash()),
            proves: committed::proves(record, message, || None).unwrap_or_default(),
            restart_label: match message {
                Some(Ok(Message::VarApplyState(_))) => WriteLabel::read(data).map(Box::new),
                _ => None,
            },
        }
    }

    pub fn is_command(&self) -> bool {
        self.kind == LogType::Command
    }

    /// Gives the entry the time that another copy has for it.
    pub fn set_time(&mut self, appended_at: Timestamp) {
        self.appended_at = Some(appended_at);
        self.body_time = None;
    }

    /// Makes the ledger's row describe this entry's bytes, and keeps its outcome.
    pub fn replace_bytes(&self, conn: &Connection) -> Sqlite<()> {
        let values = params![int(self.bytes as u64), self.hash, stored(self.index)];
        conn.run("UPDATE entry SET bytes = ?, hash = ? WHERE idx = ?", values).map(drop)
    }

    pub fn insert(&self, run: &Run<'_>, outcome: &str, detail: Option<String>) -> Sqlite<()> {
        if let Some(time) = self.body_time {
            insert!(run.conn(), "INSERT OR REPLACE INTO entry_time", { idx: stored(self.index), time: time_text(time) })?;
        }
        self.insert_into(run, None, outcome, detail)
    }

    /// `undone` is the ID of the undone run that the entry belongs to, or `None` for the current history.
    pub fn insert_into(&self, run: &Run<'_>, undone: Option<i64>, outcome: &str, detail: Option<String>) -> Sqlite<()> {
        macro_rules! insert_into {
            ($into:literal $(, $column:ident: $value:expr)?) => {
                insert!(run.conn(), $into, {
                    $($column: $value,)?
                    idx: stored(self.index),
                    term: int(self.term.0),
                    log_type: self.kind.name(),
                    type: self.command.map(|number| run.copy.types.name(number)),
                    bytes: int(self.bytes as u64),
                    appended_at: self.appended_at.map(time_text),
                    outcome: outcome,
                    detail: detail,
                    hash: self.hash,
                })
            };
        }
        match undone {
            None => insert_into!("INSERT OR REPLACE INTO entry")?,
            Some(id) => insert_into!("INSERT INTO undone_entry", undone: id)?,
        };
        Ok(())
    }

    /// Removes the ledger's entries at this index and after it, if this log has overwritten them. The log ends in
    /// `last_term`.
    pub fn compare(
        &self,
        run: &mut Run<'_>,
        cluster: &mut ClusterProof,
        last_term: Term,
    ) -> Result<EntryMatch, LedgerProblem> {
        let Some(kept) = KeptEntry::read(run, self.index)? else { return Ok(EntryMatch::New) };
        let is_same_time = kept.appended_at.zip(self.appended_at).map(|(kept, here)| kept == here);
        let is_same = kept.term == self.term && kept.hash == self.hash;
        if is_same && self.identifies_cluster() && is_same_time != Some(false) {
            cluster.is_likely = true;
            cluster.is_certain |= is_same_time.is_some();
        }
        if is_same_time == Some(false) && cluster.is_certain && self.is_store_change(run, &kept)? {
            if self.appended_at.zip(kept.appended_at).is_some_and(|(here, kept)| here < kept) {
                return Ok(EntryMatch::Stale);
            }
            let sql = "SELECT min(idx) - 1 FROM entry WHERE idx > ? AND appended_at > ?";
            let last = run.conn().find_index(sql, params![stored(self.index), self.appended_at.map(time_text)])?;
            removal::undo(run, self.index, last, UndoneReason::Replaced)?;
            return Ok(EntryMatch::New);
        }
        // Each server writes the first configuration by itself.
        if is_same || (self.index == Index(1) && !self.is_command()) {
            return Ok(EntryMatch::Same(kept));
        }
        if kept.term == self.term && is_same_time != Some(false) {
            self.weigh_variant(run, cluster)?;
            return Ok(EntryMatch::Variant(kept));
        }
        if kept.term == self.term || !cluster.holds() {
            return cluster.refuse_entry(run, self.index);
        }
        let Some(last) = self.last_overwritten(run, &kept, last_term)? else { return Ok(EntryMatch::Stale) };
        // A snapshot holds only committed entries, and no leader overwrites those.
        let committed =
            "SELECT 1 FROM snapshot JOIN entry USING (idx, term) WHERE idx BETWEEN ? AND ? AND role != 'rules'";
        if run.conn().has(committed, indexes([self.index, last]))? {
            return cluster.refuse_entry(run, self.index);
        }
        removal::overwrite(run, self.index, last)?;
        Ok(EntryMatch::New)
    }

    /// Compares what JSON keeps of any entry: its type, and the time in its body.
    fn weigh_variant(&self, run: &Run<'_>, cluster: &mut ClusterProof) -> Sqlite<()> {
        let conn = run.conn();
        let command = self.command.map(|number| run.copy.types.name(number));
        let sql = "SELECT 1 FROM entry WHERE idx = ? AND log_type = ? AND type IS ?";
        let is_same_type = conn.has(sql, params![stored(self.index), self.kind.name(), command])?;
        let sql = "SELECT time = ? FROM entry_time WHERE idx = ?";
        let is_same_time: Option<bool> = conn.value(sql, params![self.body_time.map(time_text), stored(self.index)])?;
        if !is_same_type || is_same_time == Some(false) {
            cluster.doubt_entry(self.index);
        }
        cluster.is_likely |= is_same_time == Some(true);
        Ok(())
    }

    /// The first entries of all clusters are alike: a leader begins with an empty one.
    pub fn identifies_cluster(&self) -> bool {
        self.bytes > 16
    }

    /// As in an election, the log with the later leader wins. Returns `None` if that is the ledger's.
    fn last_overwritten(&self, run: &Run<'_>, kept: &KeptEntry, last_term: Term) -> Sqlite<Option<Index>> {
        let sql = "SELECT max(idx) FROM entry
                    WHERE idx <= coalesce((SELECT idx - 1 FROM entry WHERE idx > ?1 AND term > ?2 ORDER BY idx LIMIT 1), ?3)";
        let lost_term = int(kept.term.0).max(int(self.term.0) - 1);
        let last =
            run.conn().find_index(sql, params![stored(self.index), lost_term, run.ranges.ledger_last.map(stored)])?;
        let last = last.unwrap_or(self.index);
        let later_leader = "SELECT 1 FROM entry WHERE idx = ? + 1 AND term > ? AND log_type = 'LogNoop'";
        let wins = last_term > kept.term && !run.conn().has(later_leader, [stored(last), int(last_term.0)])?;
        Ok(wins.then_some(last))
    }

    /// Returns true if the later of two entries at one index is the election of a server that went back to an older log
    /// store. It has forgotten its term, so only the times tell which entry replaced the other (`docs/nomad/storage.md` 1).
    fn is_store_change(&self, run: &Run<'_>, kept: &KeptEntry) -> Sqlite<bool> {
        let is_later = self.appended_at.zip(kept.appended_at).is_some_and(|(here, kept)| here > kept);
        let (is_noop, term) =
            if is_later { (self.kind == LogType::Noop, self.term) } else { (kept.is_noop, kept.term) };
        // The empty entry after a restore can repeat a term too.
        if !is_noop || run.copy.evidence.as_ref().is_none_or(|log| log.ends_restore(self.index)) {
            return Ok(false);
        }
        let repeats_term = "SELECT 1 FROM entry WHERE idx = ? - 1 AND term >= ?";
        Ok(self.term == kept.term || run.conn().has(repeats_term, [stored(self.index), int(term.0)])?)
    }
}

impl KeptEntry {
    pub fn is_replayed(&self) -> bool {
        self.outcome != UNKNOWN_OUTCOME
    }

    pub fn is_unreadable(&self) -> bool {
        matches!(&*self.outcome, "undecodable" | "empty")
    }

    fn read(run: &Run<'_>, index: Index) -> Sqlite<Option<Self>> {
        if run.ranges.is_past_ledger(index) {
            return Ok(None);
        }
        let sql = "SELECT term, hash, appended_at, log_type = 'LogNoop', outcome FROM entry WHERE idx = ?";
        let mut kept = run.conn().rows(sql, indexes([index]), |row| {
            let term = Term(row.get::<_, i64>(0)?.unsigned_abs());
            Ok(KeptEntry {
                term,
                hash: row.get(1)?,
                appended_at: time_at(row, 2)?,
                is_noop: row.get(3)?,
                outcome: row.get(4)?,
            })
        })?;
        Ok(kept.pop())
    }
}

/// Returns true if the ledger has the same entry at this index as the log, or as a snapshot that has replaced the entry.
pub(super) fn shares_entry(conn: &Connection, at: Index, replay: &Replay) -> Sqlite<bool> {
    let mut own = None;
    // The replay reports a log that cannot be read.
    let _ = replay.evidence.log.entries(at..=at, &mut |record| own = Some(EntryRow::new(&record, None, None)));
    if let Some(own) = own {
        let sql = "SELECT 1 FROM entry WHERE idx = ? AND term = ? AND hash = ? AND appended_at IS ?";
        return conn.has(sql, params![stored(at), int(own.term.0), own.hash, own.appended_at.map(time_text)]);
    }
    let mut snapshots = replay.evidence.snapshots.iter().map(|snapshot| snapshot.info());
    let Some(snapshot) = snapshots.find(|snapshot| snapshot.index == at) else { return Ok(false) };
    let sql = "SELECT 1 FROM entry WHERE idx = ?1 AND term = ?2
               UNION ALL SELECT 1 FROM snapshot WHERE idx = ?1 AND term = ?2";
    conn.has(sql, [stored(at), int(snapshot.term.0)])
}
