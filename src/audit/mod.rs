//! Judgement: what is wrong in a replayed history, since when, and which entry did it.
//!
//! An [`Audit`] subscribes to a replay. Its detectors watch the changes of each entry, one file each; a new one goes into
//! the list of [`detectors`]. [`cause`](self) names the mechanism behind a wrong count, and [`prove`] tests it by an altered
//! replay. [`fault`] joins what was wrong with one job, [`remedy`] tests the repair, [`words`] says it in sentences, and
//! [`report`] sums up. This room prints nothing and reads no files.

pub mod fault;
pub mod finding;
pub mod prove;
pub mod remedy;
pub mod report;
pub mod restarts;
pub mod restore;
pub mod words;

mod cause;
mod children;
mod entries;
mod groups;
mod jobs;

use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;

use foldhash::fast::RandomState;

use crate::entry::message_type::MessageTypes;
use crate::evidence::{Damage, DamageKind, Record};
use crate::fsm::outcome::Outcome;
use crate::fsm::state::State;
use crate::history::senders::Senders;
use crate::replay::clock::{EntryRef, EntryTime, entry_name};
use crate::replay::committed::{self, Committed};
use crate::replay::{Rebased, Replayed, Subscriber};
use crate::restarts::Collector;
use crate::restarts::threshold::Amount;
use crate::rows::Bodies;
use crate::types::{Index, JobKey, Term};
use fault::{Fault, FaultEnd};
use finding::{Finding, FindingKind, Until};

/// Watches a replay for one kind of fault, or a few that belong together.
trait Detector {
    /// The state that the replay starts from.
    fn base(&mut self, _state: &State, _at: &EntryRef, _findings: &mut Findings) {}

    fn entry(&mut self, entry: &Replayed<'_>, at: &EntryRef, findings: &mut Findings);

    fn damage(&mut self, _damage: &Damage, _findings: &mut Findings) {}
}

/// Every detector, in the order in which they look at an entry.
fn detectors() -> Vec<Box<dyn Detector>> {
    vec![
        Box::new(children::ChildrenDetector::default()),
        Box::new(groups::GroupDetector::default()),
        Box::new(entries::EntryDetector::default()),
        Box::new(jobs::JobDetector::default()),
    ]
}

#[derive(Default)]
struct Findings<'b> {
    list: Vec<Finding>,
    /// The first entry of the present leader, without its type.
    leader_change: Option<EntryRef>,
    senders: Senders<'b>,
}

impl Findings<'_> {
    /// Whether the replay disagreed with the snapshot `at`.
    fn has_mismatch(&self, at: &EntryRef) -> bool {
        let mut here = self.list.iter().rev().take_while(|finding| finding.at == *at);
        here.any(|finding| finding.kind == FindingKind::SnapshotMismatch)
    }

    fn add(&mut self, finding: Finding) {
        self.list.push(Finding { leader_change: self.leader_change.clone(), ..finding });
    }
}

/// A detector's findings that still last, by what they are about: their positions in the list of all findings.
struct Lasting<K>(HashMap<K, usize, RandomState>);

impl<K> Default for Lasting<K> {
    fn default() -> Self {
        Lasting(HashMap::default())
    }
}

impl<K: Eq + Hash> Lasting<K> {
    /// Opens a finding when something becomes wrong, and closes it when that is over. Returns the finding if it was open
    /// before.
    fn update<'f>(
        &mut self,
        key: impl FnOnce() -> K,
        is_wrong: bool,
        at: &EntryRef,
        findings: &'f mut Findings,
        finding: impl FnOnce() -> Finding,
    ) -> Option<&'f mut Finding> {
        if !is_wrong && self.0.is_empty() {
            return None;
        }
        let key = key();
        let Some(position) = self.0.get(&key).copied() else {
            if is_wrong {
                self.0.insert(key, findings.list.len());
                findings.add(Finding { until: Some(Until::Never), ..finding() });
            }
            return None;
        };
        let finding = findings.list.get_mut(position)?;
        if !is_wrong {
            self.0.remove(&key);
            close(finding, at);
        }
        Some(finding)
    }

    fn close(&mut self, at: &EntryRef, findings: &mut Findings, is_over: impl Fn(&K) -> bool) {
        self.0.retain(|key, position| {
            let is_over = is_over(key);
            findings.list.get_mut(*position).filter(|_| is_over).into_iter().for_each(|finding| close(finding, at));
            !is_over
        });
    }
}

fn close(finding: &mut Finding, at: &EntryRef) {
    finding.until = Some(Until::Index(at.index));
    finding.until_entry = Some(at.entry.clone());
    finding.ended = Some(FaultEnd::Entry(at.into()));
}

#[derive(Default)]
pub struct Audit<'b> {
    detectors: Vec<Box<dyn Detector>>,
    findings: Findings<'b>,
    types: MessageTypes,
    term: Term,
    first_term: Option<Term>,
    /// The first entry of `term`.
    term_start: Index,
    last: Index,
    /// Of the last entry that has one; at first that of the state that the replay starts from.
    pub time: Option<EntryTime>,
    /// The last entry that is known to be committed.
    pub proven: Index,
    /// Finds restarts that left fewer allocations running.
    pub restarts: Option<(Collector, Amount)>,
    /// A restore that no entry has followed yet.
    undated_restore: Option<Index>,
    audited: Audited,
}

impl<'b> Audit<'b> {
    pub fn new(types: MessageTypes) -> Self {
        Audit { detectors: detectors(), types, ..Audit::default() }
    }

    /// Names the senders of guilty entries too. `bodies` are those of the replayed log.
    pub fn naming_senders(mut self, bodies: &'b dyn Bodies) -> Self {
        self.findings.senders = Senders::out_of(bodies);
        self
    }

    fn note_term(&mut self, record: &Record<'_>) {
        if record.term > self.term {
            self.term = record.term;
            self.term_start = record.index;
            if self.first_term.is_some() {
                let (index, term) = (record.index, record.term);
                self.findings.leader_change = Some(EntryRef { index, term, time: self.time, ..EntryRef::default() });
            }
        }
        // No leader wrote the bootstrap entry, so the first election changes none.
        if self.first_term.is_none() && record.index != Index(1) {
            self.first_term = Some(record.term);
        }
    }

    fn start(&mut self, state: &State, at: &EntryRef) {
        self.findings.senders.base(state);
        for detector in &mut self.detectors {
            detector.base(state, at, &mut self.findings);
        }
    }

    pub fn finish(mut self, state: &State) -> Audited {
        let mut findings = std::mem::take(&mut self.findings.list);
        if let Some((collector, amount)) = &self.restarts {
            let restarts = collector.finish(Some(*amount)).restarts;
            findings.extend(restarts.iter().filter_map(|restart| restarts::finding(restart, &self.types)));
        }
        findings.iter_mut().for_each(|finding| finding.committed = self.committed(&finding.at));
        findings.sort_by(|a, b| a.order().cmp(&b.order()));
        let parents = state.jobs().filter(|job| job.is_parent()).map(|job| job.key.clone());
        let parents: BTreeSet<JobKey> = findings.iter().filter_map(Finding::parent_key).chain(parents).collect();
        let (faults, findings) = fault::join(findings, state);
        Audited { faults, findings, parents: parents.into_iter().collect(), ..self.audited }
    }

    /// `None` for entries that the replay has not reached.
    pub fn committed(&self, at: &EntryRef) -> Option<Committed> {
        (at.index <= self.last).then(|| Committed::of(at.index, self.proven, self.last))
    }
}

#[derive(Clone, Debug, Default)]
pub struct Audited {
    /// In order of index.
    pub faults: Vec<Fault>,
    /// Those about anything else, in order of index.
    pub findings: Vec<Finding>,
    pub entries: u64,
    pub undecodable: u64,
    pub rejected: u64,
    /// Every parent that exists at the end or has a finding, in order.
    pub parents: Vec<JobKey>,
    /// The snapshots that the replay went on from.
    pub rebased: Vec<Index>,
}

impl Audited {
    pub fn all_findings(&self) -> Vec<&Finding> {
        finding::all(&self.faults, &self.findings)
    }
}

impl Subscriber for Audit<'_> {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.term = term;
        if index > Index(0) {
            self.first_term = Some(term);
            self.proven = self.proven.max(index);
            self.last = index;
        }
        self.start(state, &EntryRef { time: self.time, ..EntryRef::snapshot(index, term) });
        self.restarts.iter_mut().for_each(|(collector, _)| collector.base(state, index, term));
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        let record = entry.record;
        self.time = EntryTime::of(&entry).or(self.time);
        if let Some(index) = self.undated_restore.take() {
            restore::date(&mut self.findings.list, index, EntryTime::of(&entry));
        }
        self.note_term(record);
        self.last = record.index;
        let term_start = self.term_start;
        if let Some(proven) = committed::proves(record, entry.message, || Some(term_start)) {
            self.proven = self.proven.max(proven);
        }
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
        for detector in &mut self.detectors {
            detector.entry(&entry, &at, &mut self.findings);
        }
        self.restarts.iter_mut().for_each(|(collector, _)| collector.entry(entry));
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        let at = EntryRef { time: self.time, ..EntryRef::snapshot(rebased.index, rebased.term) };
        let lasting = self.findings.list.iter_mut().filter(|finding| finding.until == Some(Until::Never));
        self.audited.rebased.push(at.index);
        let between = (self.last, at.index);
        for finding in lasting {
            close(finding, &at);
            if self.last < at.index {
                finding.ended = Some(FaultEnd::Between { between });
            }
        }
        self.last = at.index;
        if at.term > self.term {
            // The election is among the lost entries.
            self.term = at.term;
            self.findings.leader_change = None;
        }
        if !rebased.differences.is_empty() {
            let detail = Some(mismatch(rebased.differences));
            self.findings.add(Finding { detail, ..Finding::new(FindingKind::SnapshotMismatch, at.clone()) });
        }
        // The detectors know a history that led elsewhere.
        self.detectors = detectors();
        self.start(rebased.state, &at);
        self.restarts.iter_mut().for_each(|(collector, _)| collector.rebase(rebased));
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        let at = restore::entry(&restored);
        let lasting = self.findings.list.iter_mut().filter(|finding| finding.until == Some(Until::Never));
        lasting.for_each(|finding| close(finding, &at));
        self.audited.rebased.push(at.index);
        (self.last, self.undated_restore) = (at.index, Some(at.index));
        self.detectors = detectors();
        self.start(restored.state, &at);
        self.restarts.iter_mut().for_each(|(collector, _)| collector.restore(restored));
    }

    fn damage(&mut self, damage: &Damage) {
        self.audited.undecodable += u64::from(damage.kind == DamageKind::UndecodableEntry);
        for detector in &mut self.detectors {
            detector.damage(damage, &mut self.findings);
        }
    }
}

/// The first few differences to a snapshot, and how many there are.
fn mismatch(differences: &[String]) -> String {
    const SHOWN: usize = 3;
    let shown: Vec<String> = differences.iter().take(SHOWN).cloned().collect();
    let more = differences.len().saturating_sub(SHOWN);
    let more = if more > 0 { format!("; and {more} more") } else { String::new() };
    format!(
        "the replay (here) and the snapshot (there) differ in {} rows: {}{more}. Other rules may have been in force; \
         the replay goes on from the snapshot",
        differences.len(),
        shown.join("; ")
    )
}
