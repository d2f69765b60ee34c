//! Saves the acts of a history.

use rusqlite::{Result as Sqlite, params};

use super::run::Run;
use super::sources::{self, SourceWriter};
use super::tokens::TokenWriter;
use super::undone::RebuildWriter;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, ActValidity, Action, ClusterAction};
use crate::cluster::words::{Event, kind};
use crate::ledger::act_row::{self, ActTable, VerbFacts};
use crate::ledger::sql::{CachedQueries, indexes, stored};
use crate::types::Index;

pub(super) struct ActWriter<'r> {
    pub run: &'r Run<'r>,
    pub sources: &'r SourceWriter,
    pub rebuild: &'r RebuildWriter,
}

impl ActWriter<'_> {
    pub fn merge(&self, mut acts: Vec<Act>) -> Sqlite<()> {
        // Readers work out the validity of an act, which a later copy can change.
        for act in &mut acts {
            act.validity = ActValidity::Current;
        }
        acts.chunk_by(|a, b| a.at.index == b.at.index).try_for_each(|acts| self.write_acts_at(acts))
    }

    /// All `acts` have the same index.
    fn write_acts_at(&self, acts: &[Act]) -> Sqlite<()> {
        let run = self.run;
        let conn = run.conn();
        let Some(at) = acts.first().map(|act| act.at.index) else { return Ok(()) };
        if run.ranges.is_undone(at) {
            return self.rebuild.write_acts(conn, at, acts.iter().filter(|act| !act.is_gap() && !is_older(act)));
        }
        if run.ranges.supplied.contains(at) {
            return acts.iter().try_for_each(|act| insert_act(run, act).map(drop));
        }
        let entry_before = self.sources.entry_up_to(at);
        if entry_before == Some(at) || run.ranges.stale.contains(at) {
            return Ok(());
        }
        // This copy has no entry here: it shows a restore, a recovery, a version in a snapshot, or its own gap.
        let is_restore = acts.iter().any(is_restore);
        if is_restore && !conn.has("SELECT 1 FROM snapshot WHERE idx = ? AND role = 'restored'", indexes([at]))? {
            let missed = run.copy.evidence.as_ref().and_then(|evidence| evidence.missed_before_restore(at));
            let before = if missed.is_none() { entry_before } else { None };
            sources::add_restore(conn, before.map_or(at, Index::next), at)?;
        }
        let acts: Vec<&Act> = acts.iter().filter(|act| is_restore || !act.is_gap()).collect();
        if conn.has("SELECT 1 FROM entry WHERE idx = ?", indexes([at]))? {
            // A recovery has the index of the last entry before it.
            for act in acts.into_iter().filter(|act| !is_older(act)) {
                if !conn
                    .has("SELECT 1 FROM event WHERE idx = ? AND kind = ?", params![stored(at), Event::from(act).kind])?
                {
                    insert_act(run, act)?;
                }
            }
            return Ok(());
        }
        let sql = format!("SELECT {} FROM event WHERE idx = ?", act_row::COLUMNS);
        let kept = conn.rows(&sql, indexes([at]), act_row::read)?;
        if detail(&acts) > detail(&kept.iter().map(|row| &row.act).collect::<Vec<_>>()) {
            conn.run("DELETE FROM event WHERE idx = ?", indexes([at]))?;
            acts.into_iter().try_for_each(|act| insert_act(run, act).map(drop))?;
        }
        Ok(())
    }
}

/// Notes that this run supplies the acts of an entry, and deletes those that the ledger has.
pub(super) fn take_over_acts(run: &mut Run<'_>, entry: Index) -> Sqlite<()> {
    run.ranges.supplied.add(entry..=entry);
    if !run.ranges.is_past_ledger(entry) {
        run.conn().run("DELETE FROM event WHERE idx = ? AND until_idx IS NULL", indexes([entry]))?;
        run.conn().run("DELETE FROM event_revision WHERE until_idx = ?", indexes([entry]))?;
    }
    Ok(())
}

/// Returns the ID of the row.
pub(super) fn insert_act(run: &Run<'_>, act: &Act) -> Sqlite<i64> {
    let id = act_row::insert(run.conn(), ActTable::Current, act)?;
    TokenWriter::new(run).name_tokens_of(act)?;
    Ok(id)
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
