//! Saves the acts that a run has found, except where the ledger has them from a copy that knew more.
//!
//! Most acts belong to an entry, and the decision about that entry says whose acts stay. Some have an index at which
//! this copy has no entry: a restore, a recovery, a version in a snapshot, or the copy's own gap. For those, the more
//! detailed account stays.

use rusqlite::Result as Sqlite;

use super::run::Run;
use super::sources::SourceWriter;
use super::tokens::TokenWriter;
use super::undone::RebuildWriter;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, ActValidity, Action, ClusterAction};
use crate::cluster::words::{Event, kind};
use crate::ledger::store;
use crate::ledger::store::event::facts::VerbFacts;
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
            let of_entry = acts.iter().filter(|act| !act.is_gap() && !is_from_snapshot(act));
            return self.rebuild.write_acts(conn, at, of_entry);
        }
        if run.ranges.supplied.contains(at) {
            return acts.iter().try_for_each(|act| insert_act(run, act).map(drop));
        }
        let entry_before = self.sources.entry_up_to(at);
        if entry_before == Some(at) || run.ranges.stale.contains(at) {
            return Ok(());
        }
        // This copy has no entry here.
        let is_restore = acts.iter().any(is_restore);
        if is_restore {
            self.note_restore(at, entry_before)?;
        }
        let acts: Vec<&Act> = acts.iter().filter(|act| is_restore || !act.is_gap()).collect();
        if store::entry::has_any(conn, at..=at)? {
            self.add_missing_kinds(at, &acts)
        } else {
            self.replace_if_more_detailed(at, &acts)
        }
    }

    /// Notes the indexes that a restore has skipped, unless the ledger has its state and so knows them already.
    fn note_restore(&self, at: Index, entry_before: Option<Index>) -> Sqlite<()> {
        let conn = self.run.conn();
        if store::states::first_restored_state(conn, at..=at)?.is_some() {
            return Ok(());
        }
        let evidence = self.run.copy.evidence.as_ref();
        let has_missed_entries = evidence.is_some_and(|evidence| evidence.missed_before_restore(at).is_some());
        let first_skipped = match entry_before {
            Some(entry) if !has_missed_entries => entry.next(),
            _ => at,
        };
        store::source::add_restore(conn, first_skipped, at)
    }

    /// Adds acts beside those of an entry that the ledger has. A recovery has the index of the last entry before it.
    fn add_missing_kinds(&self, at: Index, acts: &[&Act]) -> Sqlite<()> {
        for act in acts.iter().filter(|act| !is_from_snapshot(act)) {
            if !store::event::has_kind_at(self.run.conn(), at, &Event::from(*act).kind)? {
                insert_act(self.run, act)?;
            }
        }
        Ok(())
    }

    fn replace_if_more_detailed(&self, at: Index, acts: &[&Act]) -> Sqlite<()> {
        let conn = self.run.conn();
        let kept = store::event::all_at(conn, at)?;
        if detail(acts) > detail(&kept.iter().map(|row| &row.act).collect::<Vec<_>>()) {
            store::event::delete_all_at(conn, at)?;
            for act in acts {
                insert_act(self.run, act)?;
            }
        }
        Ok(())
    }
}

/// Notes that this run supplies the acts of an entry, and deletes those that the ledger has.
pub(super) fn take_over_acts(run: &mut Run<'_>, entry: Index) -> Sqlite<()> {
    run.ranges.supplied.add(entry..=entry);
    if !run.ranges.is_past_ledger(entry) {
        store::event::delete_of_entry(run.conn(), entry)?;
    }
    Ok(())
}

/// Returns the ID of the row.
pub(super) fn insert_act(run: &Run<'_>, act: &Act) -> Sqlite<i64> {
    let id = store::event::insert(run.conn(), act)?;
    TokenWriter::new(run).name_tokens_of(act)?;
    Ok(id)
}

/// Returns true for an act whose entry the copy lacks, such as an older version of a job in a snapshot.
fn is_from_snapshot(act: &Act) -> bool {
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
