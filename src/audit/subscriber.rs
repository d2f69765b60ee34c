//! Passes each state and each entry of a replay to the detectors.
//!
//! A replay starts from its *base*. At a *rebase*, it continues from a later snapshot, because entries are missing or
//! its state differs from that snapshot. A rebase or a restore closes the open findings, and the detectors start again
//! from the new state. Only the findings about counts of children stay open, if those counts were reconstructed in
//! between.

use std::sync::Arc;

use super::detect::children::ChildrenDetector;
use super::detect::detectors;
use super::fault::FaultEnd;
use super::finding::{Finding, FindingKind, Until};
use super::{Audit, restore};
use crate::cluster::words::counted;
use crate::evidence::{Damage, DamageKind, LogType, Record};
use crate::fsm::outcome::Outcome;
use crate::fsm::state::State;
use crate::replay::clock::{EntryRef, EntryTime, entry_name};
use crate::replay::committed;
use crate::replay::reconstruct::Reconstruction;
use crate::replay::{Rebased, Replayed, Subscriber};
use crate::types::{Index, Term};

impl Subscriber for Audit<'_> {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.findings.senders.base(state);
        if self.lacks_base {
            self.count_remaining();
            // The replay has yet to reach the elections among the entries that were just counted.
            self.findings.leader_change = None;
        } else {
            self.count_up_to(index, term, state);
        }
        self.term = term;
        if index > Index(0) {
            self.first_term = Some(term);
            self.proven = self.proven.max(index);
            self.last = index;
        }
        self.start(state, &EntryRef { time: self.time, ..EntryRef::snapshot(index, term) });
        if let Some((collector, _)) = &mut self.restarts {
            collector.base(state, index, term);
        }
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        let record = entry.record;
        self.time = EntryTime::of(&entry).or(self.time);
        if let Some(index) = self.undated_restore.take() {
            restore::date(self.findings.change_all(), index, EntryTime::of(&entry));
        }
        self.note_term(record);
        self.last = record.index;
        let term_start = self.term_start;
        if let Some(proven) = committed::proves(record, entry.message, || Some(term_start)) {
            self.proven = self.proven.max(proven);
        }
        self.commit_signs.entry(record);
        self.follow_jobs(&entry);
        self.has_seen_job |= !entry.net.jobs.is_empty();
        self.findings.senders.entry(&entry);
        self.audited.entries += 1;
        match entry.step.outcome {
            Outcome::Undecodable(_) | Outcome::Empty => self.audited.undecodable += 1,
            Outcome::Refused(_) | Outcome::PartiallyApplied(_) | Outcome::Crashed(_) => self.audited.rejected += 1,
            _ => {}
        }
        let at = EntryRef {
            index: record.index,
            term: record.term,
            entry: entry_name(record, &self.types),
            time: self.time,
        };
        if !self.lacks_base {
            self.children.replayed(&entry, &at, &mut self.findings);
        }
        for detector in &mut self.detectors {
            detector.entry(&entry, &at, &mut self.findings);
        }
        self.pass_on_changes(entry.state);
        if let Some((collector, _)) = &mut self.restarts {
            collector.entry(entry);
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        let reconstruction = self.reconstruction.clone();
        let range = reconstruction.between(self.last, rebased.index).last();
        // A count that is wrong in this snapshot can be younger than the last entry before a gap.
        let time = match range {
            Some(range) if range.end.index == rebased.index => range.end.time,
            _ if self.last < rebased.index => None,
            _ => self.time,
        };
        let at = EntryRef { time, ..EntryRef::snapshot(rebased.index, rebased.term) };
        self.findings.senders.base(rebased.state);
        self.count_up_to(at.index, at.term, rebased.state);
        // The accounts of the parents show whether a wrong count of children lasts up to the snapshot.
        let stays_open = |finding: &Finding| range.is_some() && finding.children_counter().is_some();
        if range.is_none() {
            self.children.end_faults_with_changed_sign(at.index, rebased.state, &mut self.findings);
            self.children = ChildrenDetector::default();
        }
        self.lacks_base = false;
        let open = self.findings.change_all().filter(|finding| finding.until == Some(Until::Never));
        self.audited.rebased.push(at.index);
        let between = (self.last, at.index);
        for finding in open.filter(|finding| !stays_open(finding)) {
            finding.close(&at);
            if self.last < at.index {
                finding.ended = Some(FaultEnd::Between { between });
            }
        }
        self.last = at.index;
        if !rebased.differences.is_empty() {
            let detail = Some(describe_mismatch(rebased.differences));
            self.findings.add(Finding { detail, ..Finding::new(FindingKind::SnapshotMismatch, at.clone()) });
        }
        // What the detectors remember belongs to the state before the snapshot.
        self.detectors = detectors();
        self.start(rebased.state, &at);
        if let Some((collector, _)) = &mut self.restarts {
            collector.rebase(rebased);
        }
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        let at = EntryRef { time: self.restores.get(&restored.index).copied().flatten(), ..restore::entry(&restored) };
        let open = self.findings.change_all().filter(|finding| finding.until == Some(Until::Never));
        for finding in open {
            finding.close(&at);
        }
        self.audited.rebased.push(at.index);
        self.last = at.index;
        self.undated_restore = Some(at.index);
        self.detectors = detectors();
        self.children = ChildrenDetector::default();
        self.lacks_base = false;
        self.findings.senders.base(restored.state);
        self.start(restored.state, &at);
        if let Some((collector, _)) = &mut self.restarts {
            collector.restore(restored);
        }
    }

    fn reconstructed(&mut self, reconstruction: &Arc<Reconstruction>) {
        let first_counted = reconstruction.ranges.first().map(|range| range.start.index.next());
        self.findings.first_unreplayed = self.findings.first_unreplayed.or(first_counted);
        self.reconstruction = reconstruction.clone();
    }

    fn damage(&mut self, damage: &Damage) {
        self.audited.undecodable += u64::from(damage.kind == DamageKind::UndecodableEntry);
        for detector in &mut self.detectors {
            detector.damage(damage, &mut self.findings);
        }
        if self.reconstruction.ends_replay(damage) {
            self.count_remaining();
        }
    }
}

impl Audit<'_> {
    /// Notes the start of a new term, and whether it is a change of leader.
    fn note_term(&mut self, record: &Record<'_>) {
        if record.term > self.term {
            // After a gap, only a leader's empty entry shows where its term begins.
            let is_first_of_term = self.last.next() == record.index || record.kind == LogType::Noop;
            let follows_known_term = self.term > Term(0);
            self.term = record.term;
            self.term_start = record.index;
            if self.findings.is_excerpt && !is_first_of_term {
                self.findings.leader_change = None;
            } else if self.first_term.is_some() && follows_known_term {
                let index = record.index;
                let term = record.term;
                self.findings.leader_change = Some(EntryRef { index, term, time: self.time, ..EntryRef::default() });
            }
        }
        // No leader wrote the bootstrap entry, so the first election is not a change of leader.
        if self.first_term.is_none() && record.index != Index(1) {
            self.first_term = Some(record.term);
        }
    }

    /// Lets the detectors inspect a state that the replay starts or continues from.
    fn start(&mut self, state: &State, at: &EntryRef) {
        self.commit_signs.skip_to(at.index);
        self.forecast.forget_jobs();
        self.has_seen_job |= state.jobs().next().is_some();
        if !self.lacks_base {
            self.children.snapshot(state, at, &mut self.findings);
        }
        for detector in &mut self.detectors {
            detector.base(state, at, &mut self.findings);
        }
        self.pass_on_changes(state);
    }

    /// Marks the faults whose descriptions the entry changes, because a job became or stopped being a parent, or
    /// because the remedy became safe or unsafe.
    fn follow_jobs(&mut self, entry: &Replayed<'_>) {
        for row in &entry.net.jobs {
            if row.before.map(|job| job.is_parent()) != row.after.map(|job| job.is_parent()) {
                self.findings.describe_again(row.key);
            }
        }
        if self.forecast.update(entry) {
            for job in self.findings.faults.keys().cloned().collect::<Vec<_>>() {
                self.findings.describe_again(&job);
            }
        }
    }
}

/// Lists the first few differences between the replay and a snapshot, and says how many there are.
fn describe_mismatch(differences: &[String]) -> String {
    const SHOWN: usize = 3;
    let shown: Vec<String> = differences.iter().take(SHOWN).cloned().collect();
    let more = differences.len().saturating_sub(SHOWN);
    let more = if more > 0 { format!("; and {more} more") } else { String::new() };
    format!(
        "the replay (here) and the snapshot (there) differ in {}: {}{more}. Other rules may have been in force; \
         the replay goes on from the snapshot",
        counted(differences.len(), "row"),
        shown.join("; ")
    )
}
