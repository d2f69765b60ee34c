//! Compares an entry of the log with the one that the ledger has at the same index.
//!
//! Two entries with the same term come from the same leader, and so are the same entry, whatever their bytes. If their
//! terms differ, the later leader's entry wins, as it does in raft. If neither can follow from the other in one
//! cluster, the log is refused.

use std::cmp::Ordering;

use jiff::Timestamp;
use rusqlite::{Connection, Result as Sqlite};

use super::cluster::ClusterProof;
use super::removal;
use super::run::Run;
use crate::entry::message::Message;
use crate::entry::message_type::MessageTypes;
use crate::entry::split;
use crate::evidence::msgpack::Result as Decoded;
use crate::evidence::{LogType, Record};
use crate::ledger::LedgerProblem;
use crate::ledger::store::entry::{EntryRow, KeptEntry};
use crate::ledger::store::undone::UndoneReason;
use crate::ledger::store::{self, NEVER};
use crate::query::restarts::WriteLabel;
use crate::replay::clock::EntryTime;
use crate::replay::{Replay, committed};
use crate::types::{Index, Term};

/// An entry of the log, without its payload.
pub(super) struct LogEntry {
    pub index: Index,
    pub term: Term,
    kind: LogType,
    /// The number of a command's message type.
    command: Option<u8>,
    bytes: usize,
    /// The time on the leader's clock.
    pub appended_at: Option<Timestamp>,
    /// The time in its body, which is kept only if the entry has no time of its own.
    body_time: Option<Timestamp>,
    pub hash: String,
    /// The last entry that it proves to be committed.
    pub proves: Index,
    /// This is set if `nomad-restart` wrote its record with this entry.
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

impl LogEntry {
    pub fn new(record: &Record<'_>, time: Option<EntryTime>, message: Option<&Decoded<Message<'_>>>) -> Self {
        let Record { index, term, kind, data, appended_at } = *record;
        LogEntry {
            index,
            term,
            kind,
            command: if kind == LogType::Command { split(data).map(|command| command.kind) } else { None },
            bytes: data.len(),
            appended_at,
            body_time: if appended_at.is_none() { time.map(|at| at.time) } else { None },
            hash: store::entry::hash_of(record),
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

    /// The first entries of all clusters are alike: a leader begins with an empty one.
    pub fn identifies_cluster(&self) -> bool {
        self.bytes > 16
    }

    /// Gives the entry the time that another copy has for it.
    pub fn set_time(&mut self, appended_at: Timestamp) {
        self.appended_at = Some(appended_at);
        self.body_time = None;
    }

    /// Makes the ledger's row describe this entry's bytes, and keeps its outcome.
    pub fn replace_bytes(&self, conn: &Connection) -> Sqlite<()> {
        store::entry::set_bytes(conn, self.index, self.bytes, &self.hash)
    }

    pub fn to_row<'r>(&'r self, types: &'r MessageTypes, outcome: &'r str, detail: Option<String>) -> EntryRow<'r> {
        EntryRow {
            index: self.index,
            term: self.term,
            log_type: self.kind.name(),
            message_type: self.command.map(|number| types.name(number)),
            bytes: self.bytes,
            appended_at: self.appended_at,
            body_time: self.body_time,
            outcome: outcome.into(),
            detail,
            hash: (&*self.hash).into(),
        }
    }

    /// Compares the entry with the ledger's. If this log has overwritten the ledger's entry, that is removed together
    /// with those that followed from it. The log ends in `last_term`.
    pub fn compare(
        &self,
        run: &mut Run<'_>,
        cluster: &mut ClusterProof,
        last_term: Term,
    ) -> Result<EntryMatch, LedgerProblem> {
        if run.ranges.is_past_ledger(self.index) {
            return Ok(EntryMatch::New);
        }
        let Some(kept) = store::entry::get(run.conn(), self.index)? else { return Ok(EntryMatch::New) };
        // This is `None` unless both have the leader's time.
        let time_order = self.appended_at.zip(kept.appended_at).map(|(here, kept)| here.cmp(&kept));
        let has_other_time = time_order.is_some_and(Ordering::is_ne);
        let is_same = kept.term == self.term && kept.hash == self.hash;
        if is_same && self.identifies_cluster() && !has_other_time {
            cluster.is_likely = true;
            cluster.is_certain |= time_order.is_some();
        }
        let is_later = time_order == Some(Ordering::Greater);
        if has_other_time && cluster.is_certain && self.is_store_change(run, &kept, is_later)? {
            return if is_later { Ok(self.replace_older_history(run)?) } else { Ok(EntryMatch::Stale) };
        }
        // Each server writes the first configuration by itself.
        if is_same || (self.index == Index(1) && !self.is_command()) {
            return Ok(EntryMatch::Same(kept));
        }
        if kept.term == self.term && !has_other_time {
            self.weigh_variant(run, &kept, cluster);
            return Ok(EntryMatch::Variant(kept));
        }
        if kept.term == self.term || !cluster.holds() {
            return cluster.refuse_entry(run, self.index);
        }
        let Some(last) = self.last_overwritten(run, &kept, last_term)? else { return Ok(EntryMatch::Stale) };
        // A snapshot holds only committed entries, and no leader overwrites those.
        if store::states::has_entry_in_snapshot(run.conn(), self.index, last)? {
            return cluster.refuse_entry(run, self.index);
        }
        removal::overwrite(run, self.index, last)?;
        Ok(EntryMatch::New)
    }

    /// Keeps the ledger's entries as undone, from this index up to the first one that is later than this entry.
    fn replace_older_history(&self, run: &mut Run<'_>) -> Sqlite<EntryMatch> {
        let time = self.appended_at.unwrap_or(Timestamp::MAX);
        let first_later = store::times::first_appended_after(run.conn(), self.index.next()..=NEVER, time)?;
        removal::undo(run, self.index, first_later.map(Index::prev), UndoneReason::Replaced)?;
        Ok(EntryMatch::New)
    }

    /// Looks for a sign of the cluster in what JSON keeps of any entry, which is its type and the time in its body.
    fn weigh_variant(&self, run: &Run<'_>, kept: &KeptEntry, cluster: &mut ClusterProof) {
        let message_type = self.command.map(|number| run.copy.types.name(number));
        let is_same_type = kept.log_type == self.kind.name() && kept.message_type == message_type;
        let is_same_time = self.body_time.zip(kept.body_time).map(|(here, kept)| here == kept);
        if !is_same_type || is_same_time == Some(false) {
            cluster.doubt_entry(self.index);
        }
        cluster.is_likely |= is_same_time == Some(true);
    }

    /// Returns the last of the ledger's entries that this log has overwritten. As in an election, the log with the
    /// later leader wins, so the result is `None` if that is the ledger's.
    fn last_overwritten(&self, run: &Run<'_>, kept: &KeptEntry, last_term: Term) -> Sqlite<Option<Index>> {
        let conn = run.conn();
        // The overwritten entries end where the ledger has one of this entry's term, or of a later term than their own.
        let lost_term = kept.term.max(Term(self.term.0.saturating_sub(1)));
        let last = store::entry::last_before_later_term(conn, self.index, lost_term, run.ranges.ledger_last)?
            .unwrap_or(self.index);
        let next = store::entry::get(conn, last.next())?;
        let has_later_leader = next.is_some_and(|next| next.term > last_term && next.is_noop());
        Ok((last_term > kept.term && !has_later_leader).then_some(last))
    }

    /// Returns true if the later of two entries at one index is the election of a server that went back to an older log
    /// store. It has forgotten its term, so only the times tell which entry replaced the other (`docs/nomad/storage.md`
    /// 1). `is_later` is true if the later one is this entry.
    fn is_store_change(&self, run: &Run<'_>, kept: &KeptEntry, is_later: bool) -> Sqlite<bool> {
        let is_noop = if is_later { self.kind == LogType::Noop } else { kept.is_noop() };
        // The empty entry after a restore can repeat a term too.
        if !is_noop || run.copy.evidence.as_ref().is_none_or(|log| log.ends_restore(self.index)) {
            return Ok(false);
        }
        if self.term == kept.term {
            return Ok(true);
        }
        // An election that does not raise the term shows that the server has forgotten it.
        let term = if is_later { self.term } else { kept.term };
        Ok(store::entry::get(run.conn(), self.index.prev())?.is_some_and(|previous| previous.term >= term))
    }
}

/// Returns true if the ledger has the same entry at this index as the log, or as a snapshot that has replaced the
/// entry.
pub(super) fn shares_entry(conn: &Connection, at: Index, replay: &Replay) -> Sqlite<bool> {
    let kept = store::entry::get(conn, at)?;
    let mut in_log = None;
    // The replay reports a log that cannot be read.
    let _ = replay.evidence.log.entries(at..=at, &mut |record| in_log = Some(LogEntry::new(&record, None, None)));
    if let Some(entry) = in_log {
        return Ok(kept.is_some_and(|kept| {
            kept.term == entry.term && kept.hash == entry.hash && kept.appended_at == entry.appended_at
        }));
    }
    let mut snapshots = replay.evidence.snapshots.iter().map(|snapshot| snapshot.info());
    let Some(snapshot) = snapshots.find(|snapshot| snapshot.index == at) else { return Ok(false) };
    Ok(kept.is_some_and(|kept| kept.term == snapshot.term) || store::snapshot::has_position(conn, at, snapshot.term)?)
}
