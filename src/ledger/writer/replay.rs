//! Compares each entry of a replay with the ledger's, and hands entries and snapshots to the writers. The plan decides
//! only for entries that have the same effect in both.

use std::ops::RangeInclusive;
use std::sync::Arc;

use rusqlite::Result as Sqlite;

use super::entries::{EntryMatch, EntryRow, KeptEntry};
use super::plan::{RangeActions, RowAction};
use super::run::{NEVER, Run};
use super::tokens::TokenWriter;
use super::{LedgerWriter, Written, effect, events, restart_writes};
use crate::cluster::acts::decode;
use crate::evidence::{Damage, Evidence, Record};
use crate::fsm::outcome::Outcome;
use crate::fsm::state::State;
use crate::ledger::sql::{CachedQueries, indexes};
use crate::query::history::why::UNKNOWN_OUTCOME;
use crate::replay::clock::EntryTime;
use crate::replay::reconstruct::Reconstruction;
use crate::replay::{Rebased, Replayed, Subscriber};
use crate::types::{Index, Position, Term};

/// Entries without a state wait for the next state, because that decides the rank of their copy.
#[derive(Default)]
pub(super) struct WaitingEntries {
    rows: Vec<EntryRow>,
    /// The last unbroken run of such entries, including those that were written ahead.
    last_range: Option<RangeInclusive<Index>>,
}

impl WaitingEntries {
    fn push(&mut self, row: EntryRow) {
        let continued = self.last_range.take().filter(|range| range.end().next() == row.index);
        self.last_range = Some(continued.map_or(row.index, |range| *range.start())..=row.index);
        self.rows.push(row);
    }
}

impl Subscriber for LedgerWriter<'_> {
    fn wants_unreplayed(&self) -> bool {
        true
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        let message = decode(record).map(Ok);
        self.waiting.push(EntryRow::new(record, EntryTime::of_record(record), message.as_ref()));
        self.attempt(|writer| Ok(TokenWriter::new(&writer.run).write_requested(record)?));
        self.specs.note_unreplayed(&self.run, record);
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.attempt(|writer| writer.write_base(state, (index, term)));
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.attempt(|writer| writer.write_replayed(&entry));
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        if self.starts_anew_at(rebased.index) {
            return self.base(rebased.state, rebased.index, rebased.term);
        }
        self.attempt(|writer| {
            let follows_gap = writer.run.ranges.end < rebased.index;
            writer.cluster.note_id(&writer.run, rebased.before)?;
            writer.reach_snapshot(rebased.state, rebased.index)?;
            if follows_gap {
                return writer.write_state_after_gap(rebased.state, (rebased.index, rebased.term));
            }
            Ok(writer.states.write_correction(&mut writer.run, rebased)?)
        });
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        if self.starts_anew_at(restored.index) {
            return self.base(restored.state, restored.index, restored.term);
        }
        self.attempt(|writer| {
            writer.cluster.note_id(&writer.run, restored.before)?;
            writer.states.write_restore(&mut writer.run, restored)?;
            writer.reach_snapshot(restored.state, restored.index)?;
            Ok(writer.cluster.note_id(&writer.run, restored.state)?)
        });
    }

    fn damage(&mut self, damage: &Damage) {
        self.attempt(|LedgerWriter { run, states, .. }| {
            let Some(first) = damage.first else { return Ok(()) };
            let last = damage.last.unwrap_or(first).min(run.ranges.ledger_last.unwrap_or_default());
            run.copy.is_damaged |=
                run.conn().has("SELECT 1 FROM entry WHERE idx BETWEEN ? AND ?", indexes([first, last]))?;
            states.is_correcting = false;
            Ok(())
        });
    }

    fn refreshed(&mut self, evidence: &Arc<Evidence>) {
        self.run.copy.evidence = Some(evidence.clone());
    }

    fn reconstructed(&mut self, reconstruction: &Arc<Reconstruction>) {
        self.run.copy.reconstruction = reconstruction.clone();
    }

    fn is_done(&self) -> bool {
        self.error.is_some()
    }
}

impl LedgerWriter<'_> {
    /// Returns true unless the snapshot at this index continues a replay of the current history.
    fn starts_anew_at(&self, index: Index) -> bool {
        !self.run.ranges.has_base || self.rebuild.is_undone_state(&self.run, index)
    }

    fn write_base(&mut self, state: &State, (index, term): Position) -> Written {
        if self.rebuild.is_undone_state(&self.run, index) {
            // A copy of the old cluster's log can begin after the backup.
            if !self.rebuild.awaits_restore() {
                self.cluster.note_id(&self.run, state)?;
            }
            return self.write_waiting(None);
        }
        let ranges = &mut self.run.ranges;
        let up_to_base = self.waiting.last_range.as_ref().filter(|range| *range.end() == index);
        ranges.has_base = true;
        ranges.base = index;
        ranges.before_log = up_to_base.map_or(index, |range| range.start().prev());
        self.cluster.recognise_base(&self.run, state, term)?;
        self.rebuild.follow(&mut self.run, state)?;
        self.reach_snapshot(state, index)?;
        self.write_state_after_gap(state, (index, term))
    }

    fn reach_snapshot(&mut self, state: &State, index: Index) -> Written {
        if self.run.ranges.end.next() < index {
            self.run.ranges.gaps.add(self.run.ranges.end.next()..=index.prev());
        }
        self.run.ranges.end = index;
        self.write_waiting(Some(index))?;
        self.sources.reach_snapshot(&self.run);
        TokenWriter::new(&self.run).write_snapshot(state, &self.run.ranges)?;
        Ok(self.specs.write_snapshot(&self.run, state)?)
    }

    /// Writes the counts before a snapshot that the replay starts or continues from. The snapshot itself is written too,
    /// unless the ledger's own rows lead there.
    fn write_state_after_gap(&mut self, state: &State, at: Position) -> Written {
        self.states.is_correcting = false;
        if self.run.ranges.end == self.run.ranges.base {
            self.findings.prepare_handover(&self.run, state)?;
        }
        self.states.lead_to_snapshot(&self.run, self.run.ranges.end)?;
        if self.run.conn().knows_state(self.run.ranges.end)? {
            return Ok(());
        }
        self.sources.contribute();
        Ok(self.states.write_after_gap(&mut self.run, at, state)?)
    }

    fn write_replayed(&mut self, entry: &Replayed<'_>) -> Written {
        let mut row = EntryRow::new(entry.record, EntryTime::of(entry), entry.message);
        let at = row.index;
        let outcome = entry.step.outcome.word();
        if self.run.ranges.is_undone(at) {
            return Ok(self.rebuild.write_entry(&self.run, &row, outcome)?);
        }
        let found = self.compare_replayed(&row, entry.state)?;
        if matches!(found, EntryMatch::Stale) {
            self.run.ranges.stale.add(at..=at);
            return Ok(());
        }
        self.run.ranges.end = at;
        self.sources.reach_entry(at, Some(at.prev()));
        let actions = self.decide_replayed(entry, &row, &found)?;
        if actions.entries != RowAction::Keep {
            self.states.prepare_state(&self.run, at)?;
        }
        self.write_entry(&mut row, &found, actions, outcome, entry.detail())?;
        let was_replayed = found.kept().is_some_and(KeptEntry::is_replayed);
        if actions.entries != RowAction::Keep {
            self.states.write_changes(&mut self.run, entry)?;
            if was_replayed {
                self.run.ranges.replaced.add(at..=at);
            }
        }
        TokenWriter::new(&self.run).write_changed(entry)?;

        // JSON can hide the secrets in a specification, so the server's own bytes win unless the copies disagree.
        let mut specs = actions.entries;
        if found.is_variant() && !self.run.copy.is_json() && actions.acts != RowAction::Keep {
            row.replace_bytes(self.run.conn())?;
            specs = RowAction::Replace;
        } else if found.is_variant() && !was_replayed && !matches!(entry.step.outcome, Outcome::Refused(_)) {
            specs = RowAction::Keep;
        }
        Ok(self.specs.write_entry(&self.run, entry, specs)?)
    }

    fn compare_replayed(&mut self, row: &EntryRow, state: &State) -> Result<EntryMatch, crate::ledger::LedgerProblem> {
        let LedgerWriter { run, cluster, .. } = self;
        // The entries after an overwritten one were overwritten too.
        if run.ranges.end < row.index.prev() && run.ranges.stale.contains(row.index.prev()) {
            return Ok(EntryMatch::Stale);
        }
        if !cluster.is_certain {
            cluster.note_id(run, state)?;
        }
        let found = row.compare(run, cluster, row.term.max(run.copy.last_term))?;
        if found.is_variant() {
            cluster.check_variant(run, state, row.index)?;
        }
        Ok(found)
    }

    /// The plan knows only ranges. It cannot foresee an entry whose content differs, or the counts that follow it.
    fn decide_replayed(&mut self, entry: &Replayed<'_>, row: &EntryRow, found: &EntryMatch) -> Sqlite<RangeActions> {
        let Some(kept) = found.kept() else { return Ok(RangeActions::ADD) };
        if found.is_variant() && matches!(entry.step.outcome, Outcome::Undecodable(_) | Outcome::Empty) {
            self.cluster.doubt_entry(row.index);
            self.run.copy.is_damaged = true;
            self.states.is_correcting = false;
            return Ok(RangeActions::KEEP);
        }
        self.disagreement.has_variant |= found.is_variant();
        if self.states.is_correcting || (found.is_variant() && !kept.is_replayed()) {
            return Ok(RangeActions::REPLACE);
        }
        if self.disagreement.is_explained || !kept.is_replayed() {
            return self.sources.planned_actions(&self.run);
        }
        if let Some(difference) = effect::difference(self.run.conn(), entry, kept)? {
            if self.disagreement.has_variant {
                self.cluster.doubt_entry(row.index);
            }
            self.disagreement.note_difference(&self.run, entry, kept, difference)?;
            if self.disagreement.is_explained {
                return self.sources.planned_actions(&self.run);
            }
            return Ok(RangeActions::REPLACE);
        }
        self.cluster.is_likely |= found.is_variant() && row.identifies_cluster();
        // The ledger's acts may have come from JSON, which knows less than a server's own log.
        if self.disagreement.has_variant && self.run.is_trusted() && !self.run.copy.is_json() {
            return Ok(RangeActions::REPLACE_ACTS);
        }
        self.sources.planned_actions(&self.run)
    }

    fn write_entry(
        &mut self,
        row: &mut EntryRow,
        found: &EntryMatch,
        actions: RangeActions,
        outcome: &str,
        detail: Option<String>,
    ) -> Sqlite<()> {
        self.sources.prove(row.proves);
        self.disagreement.shares_bytes |= matches!(found, EntryMatch::Same(_)) && row.is_command();
        let Run { ledger, details, .. } = &mut self.run;
        if let Some(kept) = found.kept() {
            details.share_time(&ledger.conn, row, kept)?;
        }
        if actions.acts != RowAction::Keep {
            if found.is_variant() {
                details.keep_sender(&ledger.conn, row.index)?;
            }
            self.sources.contribute();
            events::take_over_acts(&mut self.run, row.index)?;
        }
        if actions.entries != RowAction::Keep {
            row.insert(&self.run, outcome, detail)?;
        }
        if let Some(label) = &row.restart_label {
            restart_writes::write(self.run.conn(), row.index, label)?;
        }
        Ok(())
    }

    /// Writes the entries without a state. `next_state` is the index of the snapshot after them.
    pub(super) fn write_waiting(&mut self, next_state: Option<Index>) -> Written {
        let base = next_state.unwrap_or(NEVER);
        self.sources.lead_to(base);
        let mut waiting = std::mem::take(&mut self.waiting).rows;
        for row in waiting.extract_if(.., |row| self.run.ranges.is_undone(row.index)) {
            self.rebuild.write_entry(&self.run, &row, UNKNOWN_OUTCOME)?;
        }
        for rows in waiting.chunk_by_mut(|a, b| a.index.next() == b.index) {
            let Some(&EntryRow { index: last, term, .. }) = rows.last() else { continue };
            // Only entries that lead to a snapshot are as uncertain as the log's end.
            let last_term = if last == base { term.max(self.run.copy.last_term) } else { term };
            for row in rows {
                let found = row.compare(&mut self.run, &mut self.cluster, last_term)?;
                if matches!(found, EntryMatch::Stale) {
                    self.run.ranges.stale.add(row.index..=last);
                    break;
                }
                self.sources.reach_entry(row.index, Some(base));
                let actions = match found {
                    EntryMatch::New => RangeActions::ADD,
                    EntryMatch::Same(_) => self.sources.planned_actions(&self.run)?,
                    EntryMatch::Variant(ref kept) if self.may_name_sender(row.index, kept)? => {
                        row.replace_bytes(self.run.conn())?;
                        RangeActions::REPLACE_ACTS
                    }
                    EntryMatch::Variant(_) | EntryMatch::Stale => RangeActions::KEEP,
                };
                self.write_entry(row, &found, actions, UNKNOWN_OUTCOME, None)?;
            }
        }
        Ok(())
    }

    /// Returns true if the ledger may have this entry only from JSON that has hidden its sender's secret.
    fn may_name_sender(&self, entry: Index, kept: &KeptEntry) -> Sqlite<bool> {
        if self.run.copy.is_json() || kept.is_replayed() {
            return Ok(false);
        }
        self.run.conn().has("SELECT 1 FROM event WHERE idx = ? AND sender_kind = 'unknown_token'", indexes([entry]))
    }

    /// Writes the entries without a state before the next state is known, and returns false if that is not possible.
    /// Where the ledger has entries of its own, only that state shows which copy is better, and whether the cluster was
    /// rebuilt.
    pub(super) fn write_waiting_ahead(&mut self) -> Sqlite<bool> {
        let ranges = &self.run.ranges;
        let is_new = |row: &EntryRow| ranges.is_past_ledger(row.index) && !ranges.is_undone(row.index);
        if (!ranges.has_base && ranges.ledger_last.is_some()) || !self.waiting.rows.iter().all(is_new) {
            return Ok(false);
        }
        for mut row in std::mem::take(&mut self.waiting.rows) {
            self.sources.reach_entry(row.index, None);
            self.write_entry(&mut row, &EntryMatch::New, RangeActions::ADD, UNKNOWN_OUTCOME, None)?;
        }
        Ok(true)
    }
}
