//! Follows a replay, and writes its entries and snapshots.
//!
//! Each entry is compared with the ledger's, and `decision.rs` then says which rows it adds or replaces. An entry
//! without a state waits for the next snapshot, because only that shows whether this copy knows more than the ledger's
//! did.

use std::ops::RangeInclusive;
use std::sync::Arc;

use rusqlite::Result as Sqlite;

use super::decision::{
    self, ClusterSign, Conclusion, CopyFacts, EffectComparison, EntryDecision, EntryFacts, ReplayOutcome,
    StoredEntryFacts,
};
use super::effect::{self, EffectDifference};
use super::entries::{EntryMatch, LogEntry};
use super::plan::{RangeActions, RowAction};
use super::run::Run;
use super::tokens::TokenWriter;
use super::{LedgerWriter, Written, events};
use crate::cluster::acts::decode;
use crate::evidence::{Damage, Evidence, Record};
use crate::fsm::outcome::Outcome;
use crate::fsm::state::State;
use crate::ledger::LedgerProblem;
use crate::ledger::store::entry::KeptEntry;
use crate::ledger::store::{self, NEVER};
use crate::query::history::why::UNKNOWN_OUTCOME;
use crate::replay::clock::EntryTime;
use crate::replay::reconstruct::Reconstruction;
use crate::replay::{Rebased, Replayed, Subscriber};
use crate::types::{Index, Position, Term};

/// The entries without a state that have not been written yet.
#[derive(Default)]
pub(super) struct WaitingEntries {
    entries: Vec<LogEntry>,
    /// The last unbroken run of such entries, including those that were written ahead.
    last_range: Option<RangeInclusive<Index>>,
}

impl WaitingEntries {
    fn push(&mut self, entry: LogEntry) {
        let continued = self.last_range.take().filter(|range| range.end().next() == entry.index);
        self.last_range = Some(continued.map_or(entry.index, |range| *range.start())..=entry.index);
        self.entries.push(entry);
    }
}

impl Subscriber for LedgerWriter<'_> {
    fn wants_unreplayed(&self) -> bool {
        true
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        let message = decode(record).map(Ok);
        self.waiting.push(LogEntry::new(record, EntryTime::of_record(record), message.as_ref()));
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
            run.copy.is_damaged |= store::entry::has_any(run.conn(), first..=last)?;
            states.is_correcting = false;
            Ok(())
        });
    }

    fn refreshed(&mut self, evidence: &Arc<Evidence>) {
        self.run.copy.set_evidence(evidence);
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

    /// Begins the run at a snapshot, unless a rebuild has undone that state.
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

    /// Moves the run's end to a snapshot, and saves the waiting entries, and the snapshot's tokens and specifications.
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

    /// Writes the counts before a snapshot that the replay starts or continues from. The snapshot itself is written
    /// too, unless the ledger's own rows lead there.
    fn write_state_after_gap(&mut self, state: &State, at: Position) -> Written {
        self.states.is_correcting = false;
        if self.run.ranges.end == self.run.ranges.base {
            self.findings.prepare_handover(&self.run, state)?;
        }
        self.states.lead_to_snapshot(&self.run, self.run.ranges.end)?;
        if store::states::is_known(self.run.conn(), self.run.ranges.end)? {
            return Ok(());
        }
        self.sources.contribute();
        Ok(self.states.write_after_gap(&mut self.run, at, state)?)
    }

    fn write_replayed(&mut self, replayed: &Replayed<'_>) -> Written {
        let mut entry = LogEntry::new(replayed.record, EntryTime::of(replayed), replayed.message);
        let at = entry.index;
        let outcome = replayed.step.outcome.word();
        if self.run.ranges.is_undone(at) {
            return Ok(self.rebuild.write_entry(&self.run, &entry, outcome)?);
        }
        let matched = self.compare_replayed(&entry, replayed.state)?;
        if matches!(matched, EntryMatch::Stale) {
            self.run.ranges.stale.add(at..=at);
            return Ok(());
        }
        self.run.ranges.end = at;
        self.sources.reach_entry(at, Some(at.prev()));
        let decision = self.decide_replayed(replayed, &entry, &matched)?;

        let writes_counts = decision.actions.entries != RowAction::Keep;
        if writes_counts {
            self.states.prepare_state(&self.run, at)?;
        }
        self.write_entry(&mut entry, &matched, decision.actions, outcome, replayed.detail())?;
        if writes_counts {
            self.states.write_changes(&mut self.run, replayed)?;
            if matched.kept().is_some_and(KeptEntry::is_replayed) {
                self.run.ranges.replaced.add(at..=at);
            }
        }
        TokenWriter::new(&self.run).write_changed(replayed)?;
        if decision.replaces_bytes {
            entry.replace_bytes(self.run.conn())?;
        }
        Ok(self.specs.write_entry(&self.run, replayed, decision.specs)?)
    }

    fn compare_replayed(&mut self, entry: &LogEntry, state: &State) -> Result<EntryMatch, LedgerProblem> {
        let LedgerWriter { run, cluster, .. } = self;
        // The entries after an overwritten one were overwritten too.
        if run.ranges.end < entry.index.prev() && run.ranges.stale.contains(entry.index.prev()) {
            return Ok(EntryMatch::Stale);
        }
        if !cluster.is_certain {
            cluster.note_id(run, state)?;
        }
        let matched = entry.compare(run, cluster, entry.term.max(run.copy.last_term))?;
        if matched.is_variant() {
            cluster.check_variant(run, state, entry.index)?;
        }
        Ok(matched)
    }

    /// Gathers the facts for the decision about an entry, and remembers what that has shown.
    fn decide_replayed(
        &mut self,
        replayed: &Replayed<'_>,
        entry: &LogEntry,
        matched: &EntryMatch,
    ) -> Sqlite<EntryDecision> {
        let copy = self.copy_facts();
        let mut stored = None;
        let mut difference = None;
        if let Some(kept) = matched.kept() {
            if kept.is_replayed() && copy.needs_comparison() {
                difference = effect::difference(self.run.conn(), replayed, kept)?;
            }
            let effect = match difference {
                None if kept.is_replayed() => EffectComparison::Same,
                None => EffectComparison::Unknown,
                Some(_) if self.disagreement.explains_difference(&self.run, kept)? => EffectComparison::Explained,
                Some(_) => EffectComparison::Unexplained,
            };
            let planned = self.sources.planned_actions(&self.run)?;
            stored = Some(StoredEntryFacts { has_other_bytes: matched.is_variant(), effect, planned });
        }
        let outcome = match replayed.step.outcome {
            Outcome::Undecodable(_) | Outcome::Empty => ReplayOutcome::Unreadable,
            Outcome::Refused(_) => ReplayOutcome::Refused,
            _ => ReplayOutcome::Other,
        };
        let identifies_cluster = entry.identifies_cluster();
        let decision = decision::decide(EntryFacts { stored, outcome, identifies_cluster, copy });

        self.disagreement.has_other_bytes |= matched.is_variant() && decision.conclusion != Conclusion::CopyIsDamaged;
        self.note_conclusions(decision, replayed, difference);
        Ok(decision)
    }

    fn copy_facts(&self) -> CopyFacts {
        CopyFacts {
            is_json: self.run.copy.is_json,
            is_trusted: self.run.is_trusted(),
            has_other_bytes: self.disagreement.has_other_bytes,
            has_explained_difference: self.disagreement.has_explained_difference,
            is_correcting: self.states.is_correcting,
        }
    }

    fn note_conclusions(
        &mut self,
        decision: EntryDecision,
        replayed: &Replayed<'_>,
        difference: Option<EffectDifference>,
    ) {
        match (decision.conclusion, difference) {
            (Conclusion::CopyIsDamaged, _) => {
                self.run.copy.is_damaged = true;
                self.states.is_correcting = false;
            }
            (Conclusion::DifferenceIsExplained, _) => self.disagreement.has_explained_difference = true,
            (Conclusion::Disputed, Some(difference)) => self.disagreement.note_disputed(replayed, difference),
            (Conclusion::Disputed | Conclusion::Nothing, _) => {}
        }
        match decision.cluster {
            ClusterSign::LikelySame => self.cluster.is_likely = true,
            ClusterSign::Doubtful => self.cluster.doubt_entry(replayed.record.index),
            ClusterSign::Nothing => {}
        }
    }

    /// Writes an entry's own row, and makes room for its acts, as far as the `actions` say so.
    fn write_entry(
        &mut self,
        entry: &mut LogEntry,
        matched: &EntryMatch,
        actions: RangeActions,
        outcome: &str,
        detail: Option<String>,
    ) -> Sqlite<()> {
        self.sources.prove(entry.proves);
        self.disagreement.shares_bytes |= matches!(matched, EntryMatch::Same(_)) && entry.is_command();
        let Run { ledger, details, .. } = &mut self.run;
        if let Some(kept) = matched.kept() {
            details.share_time(&ledger.conn, entry, kept)?;
        }
        if actions.acts != RowAction::Keep {
            if matched.is_variant() {
                details.keep_sender(&ledger.conn, entry.index)?;
            }
            self.sources.contribute();
            events::take_over_acts(&mut self.run, entry.index)?;
        }
        if actions.entries != RowAction::Keep {
            store::entry::put(self.run.conn(), &entry.to_row(&self.run.copy.types, outcome, detail))?;
        }
        if let Some(label) = &entry.restart_label {
            store::restart_write::add(self.run.conn(), entry.index, label)?;
        }
        Ok(())
    }

    /// Writes the entries without a state. `next_state` is the index of the snapshot after them.
    pub(super) fn write_waiting(&mut self, next_state: Option<Index>) -> Written {
        let base = next_state.unwrap_or(NEVER);
        self.sources.lead_to(base);
        let mut waiting = std::mem::take(&mut self.waiting).entries;
        for entry in waiting.extract_if(.., |entry| self.run.ranges.is_undone(entry.index)) {
            self.rebuild.write_entry(&self.run, &entry, UNKNOWN_OUTCOME)?;
        }
        for unbroken in waiting.chunk_by_mut(|a, b| a.index.next() == b.index) {
            let Some(&LogEntry { index: last, term, .. }) = unbroken.last() else { continue };
            // The log's later terms speak for these entries only if they lead to the snapshot without a gap.
            let last_term = if last == base { term.max(self.run.copy.last_term) } else { term };
            for entry in unbroken {
                let matched = entry.compare(&mut self.run, &mut self.cluster, last_term)?;
                if matches!(matched, EntryMatch::Stale) {
                    self.run.ranges.stale.add(entry.index..=last);
                    break;
                }
                self.sources.reach_entry(entry.index, Some(base));
                let actions = match matched {
                    EntryMatch::New => RangeActions::ADD,
                    EntryMatch::Same(_) => self.sources.planned_actions(&self.run)?,
                    EntryMatch::Variant(ref kept) if self.may_name_sender(entry.index, kept)? => {
                        entry.replace_bytes(self.run.conn())?;
                        RangeActions::REPLACE_ACTS
                    }
                    EntryMatch::Variant(_) | EntryMatch::Stale => RangeActions::KEEP,
                };
                self.write_entry(entry, &matched, actions, UNKNOWN_OUTCOME, None)?;
            }
        }
        Ok(())
    }

    /// Returns true if the ledger may have this entry only from JSON that has hidden its sender's secret.
    fn may_name_sender(&self, entry: Index, kept: &KeptEntry) -> Sqlite<bool> {
        if self.run.copy.is_json || kept.is_replayed() {
            return Ok(false);
        }
        store::event::has_unknown_token_at(self.run.conn(), entry)
    }

    /// Writes the entries without a state before the next state is known, and returns false if that is not possible.
    /// Where the ledger has entries of its own, only that state shows which copy is better, and whether the cluster was
    /// rebuilt.
    pub(super) fn write_waiting_ahead(&mut self) -> Sqlite<bool> {
        let ranges = &self.run.ranges;
        let is_new = |entry: &LogEntry| ranges.is_past_ledger(entry.index) && !ranges.is_undone(entry.index);
        if (!ranges.has_base && ranges.ledger_last.is_some()) || !self.waiting.entries.iter().all(is_new) {
            return Ok(false);
        }
        for mut entry in std::mem::take(&mut self.waiting.entries) {
            self.sources.reach_entry(entry.index, None);
            self.write_entry(&mut entry, &EntryMatch::New, RangeActions::ADD, UNKNOWN_OUTCOME, None)?;
        }
        Ok(true)
    }
}
