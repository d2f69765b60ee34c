//! Saves the acts of a history.

use rusqlite::{Result as Sqlite, params};

use super::{LedgerWriter, sources};
use crate::acts::senders::Sender;
use crate::acts::{Act, ActStanding, Action, ClusterAction};
use crate::ledger::act_row::{self, ActTable, VerbFacts};
use crate::ledger::sql::{CachedQueries, index, int};
use crate::ledger::unrecorded::Unrecorded;
use crate::words::{Event, kind};

impl LedgerWriter<'_> {
    /// Saves what people did, except at entries that a better-informed copy has described.
    pub fn write_events(&mut self, events: &[Event]) {
        self.write_acts(events.iter().cloned().map(Act::of_event).collect());
    }

    /// Saves the last acts before a commit.
    pub(crate) fn write_acts(&mut self, acts: Vec<Act>) {
        self.attempt(|writer| {
            writer.write_waiting(None)?;
            writer.merge_acts(acts)?;
            let (conn, end) = (&writer.ledger.conn, index(writer.end));
            Unrecorded::Events.filled(conn, index(writer.before_log), end)?;
            Ok(Unrecorded::Accessors.filled(conn, index(writer.base), end)?)
        });
    }

    /// Saves acts while the replay goes on. Those that depend on later entries stay in `acts`.
    pub(crate) fn write_acts_ahead(&mut self, acts: &mut Vec<Act>) {
        if !self.can_write_ahead() {
            return;
        }
        // The acts at one index are saved together, and the last index can get more.
        let last = acts.last().map(Act::index);
        let complete = acts.iter().rposition(|act| Some(act.index()) != last).map_or(0, |position| position + 1);
        self.attempt(|writer| {
            writer.write_waiting_ahead()?;
            let later = acts.split_off(complete);
            Ok(writer.merge_acts(std::mem::replace(acts, later))?)
        });
    }

    fn merge_acts(&mut self, mut acts: Vec<Act>) -> Sqlite<()> {
        // Readers work out the standing, which a later copy can change.
        acts.iter_mut().for_each(|act| act.standing = ActStanding::Current);
        acts.chunk_by(|a, b| a.at.index == b.at.index).try_for_each(|acts| self.write_acts_at(acts))
    }

    /// This run's acts replace those that the ledger has of an entry.
    pub(super) fn take_over_events(&mut self, idx: i64) -> Sqlite<()> {
        self.sources.win(idx);
        if idx <= self.last {
            self.ledger.conn.run("DELETE FROM event WHERE idx = ? AND until_idx IS NULL", [idx])?;
            self.ledger.conn.run("DELETE FROM event_revision WHERE until_idx = ?", [idx])?;
        }
        Ok(())
    }

    /// All `acts` have the same index.
    fn write_acts_at(&mut self, acts: &[Act]) -> Sqlite<()> {
        let idx = acts.first().map_or(0, |act| int(act.at.index.0));
        if self.is_undone(idx) {
            return self.write_undone_acts(idx, acts.iter().filter(|act| !act.is_gap() && !is_older(act)));
        }
        let conn = &self.ledger.conn;
        if self.sources.has_won(idx) {
            return acts.iter().try_for_each(|act| self.insert_act(act).map(drop));
        }
        let entry_before = self.sources.entry_up_to(idx);
        if entry_before == Some(idx) || sources::covers(&self.stale, idx) {
            return Ok(());
        }
        // This copy has no entry here: it shows a restore, a recovery, a version in a snapshot, or its own gap.
        let is_restore = acts.iter().any(is_restore);
        if is_restore && !conn.has("SELECT 1 FROM snapshot WHERE idx = ? AND role = 'restored'", [idx])? {
            let missed = self.evidence.as_ref().and_then(|evidence| evidence.missed_before_restore(index(idx)));
            let before = entry_before.filter(|_| missed.is_none());
            sources::add_restore(conn, before.map_or(idx, |before| before + 1), idx)?;
        }
        let acts: Vec<&Act> = acts.iter().filter(|act| is_restore || !act.is_gap()).collect();
        if conn.has("SELECT 1 FROM entry WHERE idx = ?", [idx])? {
            // A recovery has the index of the last entry before it.
            for act in acts.into_iter().filter(|act| !is_older(act)) {
                if !conn.has("SELECT 1 FROM event WHERE idx = ? AND kind = ?", params![idx, Event::from(act).kind])? {
                    self.insert_act(act)?;
                }
            }
            return Ok(());
        }
        let sql = format!("SELECT {} FROM event WHERE idx = ?", act_row::COLUMNS);
        let kept = conn.rows(&sql, [idx], act_row::read)?;
        if detail(&acts) > detail(&Vec::from_iter(kept.iter().map(|row| &row.act))) {
            conn.run("DELETE FROM event WHERE idx = ?", [idx])?;
            acts.into_iter().try_for_each(|act| self.insert_act(act).map(drop))?;
        }
        Ok(())
    }

    /// Returns the ID of the row.
    pub(super) fn insert_act(&self, act: &Act) -> Sqlite<i64> {
        let id = act_row::insert(&self.ledger.conn, ActTable::Current, act)?;
        self.name_tokens_of(act)?;
        Ok(id)
    }
}

fn is_older(act: &Act) -> bool {
    !act.effect.has_entry() || matches!(&act.action, Action::Released(event) if event.kind == kind::OLDER)
}

fn is_restore(act: &Act) -> bool {
    matches!(act.action, Action::Cluster(ClusterAction::Restored { .. }))
        || matches!(&act.action, Action::Released(event) if event.kind == kind::RESTORED)
}

/// Ranks accounts of an index without an entry: a complete one first, then one with a sender, then the one with more
/// acts, then with more facts.
fn detail(acts: &[&Act]) -> impl Ord + use<> {
    let is_complete = acts.iter().all(|act| !act.is_gap());
    let has_sender = acts.iter().any(|act| act.sender != Sender::Unnamed);
    // An older schema's account stays unless this one is clearly better.
    let size = |act: &&Act| VerbFacts::of(act).facts.map_or(usize::MAX, |facts| facts.len());
    let facts = acts.iter().map(size).fold(0, usize::saturating_add);
    (!acts.is_empty(), is_complete, has_sender, acts.len(), facts)
}
