//! Finds what is wrong in a replayed history, since when, and which entry caused it.
//!
//! An [`Audit`] subscribes to a replay. Its detectors inspect the changes of each entry and record findings. Each
//! detector has its own file; to add one, list it in `detectors`. `children` checks the counts of parents, and also
//! reads the entries whose counts the engine has reconstructed.
//!
//! [`cause`](self) identifies the [`mechanism`] that made a count wrong, and [`prove`] tests that cause by replaying an
//! altered log. [`fault`] joins the findings about one job into a fault, and [`remedy`] tests whether reconciling the
//! summaries would repair it. [`report`] assembles the results, and [`words`] turns them into sentences. `verdict`
//! sums them up within the `scope` of what was checked. `rewind` prepares the findings of a ledger for the same report.
//! This module prints nothing and reads no files.

#[doc(hidden)]
pub mod answer;
mod detect;
pub mod fault;
pub mod finding;
mod lasting;
pub mod mechanism;
pub mod prove;
pub mod remedy;
pub mod report;
pub mod restarts;
pub mod restore;
pub mod words;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::acts::senders::Senders;
use crate::coverage::topics::{CHILD_COUNTS, GROUP_COUNTS};
use crate::entry::message_type::MessageTypes;
use crate::evidence::{Damage, DamageKind, Record};
use crate::fsm::outcome::Outcome;
use crate::fsm::state::State;
use crate::replay::base::Base;
use crate::replay::clock::{self, EntryRef, EntryTime, entry_name};
use crate::replay::committed::{self, Committed};
use crate::replay::reconstruct::Reconstruction;
use crate::replay::{Rebased, Replay, Replayed, Subscriber};
use crate::restarts::Collector;
use crate::restarts::threshold::Amount;
use crate::rows::Bodies;
use crate::types::{Index, JobKey, Term};
use crate::words::counted;
use detect::children::ChildrenDetector;
use detect::commitment::CommitSigns;
use detect::{Detector, detectors, jobs};
use fault::negative::NegativeChildren;
use fault::{Fault, FaultEnd, FinalJobs, JobsWithoutBase, WrongCount};
use finding::{Finding, FindingKind, Until};
use lasting::{FindingList, close};
use remedy::forecast::RemedyForecast;

#[derive(Default)]
pub struct Audit<'b> {
    children: ChildrenDetector,
    reconstruction: Arc<Reconstruction>,
    /// True if the replay starts from nothing. Its children counts are then wrong, and only reconstructed ones count.
    lacks_state: bool,
    detectors: Vec<Box<dyn Detector>>,
    findings: FindingList<'b>,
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
    commit_signs: CommitSigns,
    forecast: RemedyForecast,
    /// Finds restarts that left fewer allocations running.
    pub restarts: Option<(Collector, Amount)>,
    /// A restore that no entry has followed yet.
    undated_restore: Option<Index>,
    /// The range can end at a restore, and so before the entry that dates it.
    restore_times: BTreeMap<Index, EntryTime>,
    audited: Audited,
    forgotten: ForgottenFindings,
    /// Only for a ledger.
    pub(crate) fault_observer: Option<FaultObserver>,
    /// The revision of the findings that the observer has seen.
    observed: u64,
}

/// Gets the faults after each entry that changed a finding.
pub(crate) type FaultObserver = Box<dyn FnMut(Index, &[Fault])>;

/// What [`Audit::forget_settled`] has dropped.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct ForgottenFindings {
    /// The audit still has every finding that reaches this entry.
    pub before: Index,
    /// The number of faults.
    pub healed: usize,
    pub has_damage: bool,
}

impl<'b> Audit<'b> {
    pub fn new(types: MessageTypes) -> Self {
        Audit { detectors: detectors(), types, ..Audit::default() }
    }

    /// For a replay that has not run yet. With `min_running`, it also finds restarts that left fewer allocations running.
    pub fn of_log(replay: &Replay, bodies: &'b dyn Bodies, types: MessageTypes, min_running: Option<Amount>) -> Self {
        let base = replay.evidence.snapshots.iter().find(|snapshot| snapshot.info().index == replay.base.index());
        let mut audit = Audit {
            reconstruction: replay.reconstruction(),
            lacks_state: matches!(replay.base, Base::Nothing(_)),
            time: base.and_then(|snapshot| clock::taken_at(snapshot.info())),
            proven: replay.proven,
            restore_times: restore::times(replay),
            commit_signs: CommitSigns::of(replay),
            forecast: RemedyForecast::new(replay.chosen.rules.version),
            restarts: min_running.map(|least| (Collector::default(), least)),
            ..Audit::new(types).naming_senders(bodies)
        };
        audit.findings.first_unreplayed = replay.first_unreplayed();
        audit
    }

    /// Lets a test supply the counts before a state that no snapshot holds.
    #[doc(hidden)]
    pub fn with_reconstruction(self, reconstruction: Arc<Reconstruction>) -> Self {
        Audit { reconstruction, ..self }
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
        self.commit_signs.skip_to(at.index);
        self.forecast.forget_jobs();
        self.count_children_up_to(state, at);
        for detector in &mut self.detectors {
            detector.base(state, at, &mut self.findings);
        }
        self.show_faults(state);
    }

    fn count_children_up_to(&mut self, state: &State, at: &EntryRef) {
        if self.lacks_state {
            for stretch in &self.reconstruction.stretches {
                self.children.reconstructed(stretch, state, &mut self.findings);
            }
            // The replay is yet to come to the elections among those entries.
            self.findings.leader_change = None;
            return;
        }
        if let Some(stretch) = self.reconstruction.leading_to(at.index) {
            self.children.reconstructed(stretch, state, &mut self.findings);
            self.findings.senders.base(state);
        }
        self.children.snapshot(state, at, &mut self.findings);
    }

    fn show_faults(&mut self, state: &State) {
        let Some(observer) = self.fault_observer.as_mut().filter(|_| self.observed != self.findings.revision) else {
            return;
        };
        self.observed = self.findings.revision;
        let is_count = |finding: &&Finding| {
            matches!(finding.kind, FindingKind::Negative | FindingKind::Drift | FindingKind::GroupDrift)
        };
        let mut findings: Vec<Finding> = self.findings.list.values().filter(is_count).cloned().collect();
        findings.sort_by(|a, b| a.order().cmp(&b.order()));
        let (mut faults, _) = fault::join(findings, state);
        self.forecast.advise(&mut faults, state);
        observer(self.last, &faults);
    }

    pub fn finish(self, state: &State) -> Audited {
        self.into_results(state).audited
    }

    #[doc(hidden)]
    pub fn into_results(mut self, state: &State) -> AuditResults {
        let findings = std::mem::take(&mut self.findings.list);
        AuditResults { audited: self.sum_up(findings.into_values().collect(), state), children: self.findings.children }
    }

    /// What [`Audit::finish`] would return now.
    pub fn so_far(&self, state: &State) -> Audited {
        self.sum_up(self.findings.list.values().cloned().collect(), state)
    }

    pub(crate) fn results_so_far(&self, state: &State) -> AuditResults {
        AuditResults { audited: self.so_far(state), children: self.findings.children.clone() }
    }

    /// Stays the same as long as the findings do.
    pub fn revision(&self) -> u64 {
        // Any entry can change a restart.
        self.findings.revision + if self.restarts.is_some() { self.audited.entries } else { 0 }
    }

    /// Drops the findings that no later entry can change, so that an audit can run indefinitely.
    pub fn forget_settled(&mut self, state: &State) {
        // A wait is reported late, under the entry at which it began.
        self.forgotten.before = Index(self.last.0.saturating_sub(jobs::PATIENCE + 1));
        let (faults, findings) = fault::join(self.findings.take_before(self.forgotten.before), state);
        self.forgotten.healed += faults.len();
        self.forgotten.has_damage |= findings.iter().any(Finding::is_about_evidence);
        if let Some((collector, _)) = &mut self.restarts {
            collector.forget_settled(state);
        }
        self.audited.rebased.retain(|index| *index >= self.forgotten.before);
    }

    pub fn forgotten(&self) -> ForgottenFindings {
        self.forgotten
    }

    fn sum_up(&self, mut findings: Vec<Finding>, state: &State) -> Audited {
        if let Some((collector, amount)) = &self.restarts {
            let restarts = collector.finish(Some(*amount)).restarts;
            findings.extend(restarts.iter().filter_map(|restart| restarts::finding(restart, &self.types)));
        }
        findings.retain(|finding| finding.kind == FindingKind::Negative || is_supported(finding, state));
        // A count below zero is wrong without a recount, but the right count is then unknown.
        for finding in findings.iter_mut().filter(|finding| !is_supported(finding, state)) {
            finding.count = finding.count.map(|count| WrongCount { should_be: 0, ..count });
        }
        findings.iter_mut().for_each(|finding| finding.committed = self.committed(&finding.at));
        findings.sort_by(|a, b| a.order().cmp(&b.order()));
        let parents = state.jobs().filter(|job| job.is_parent() && CHILD_COUNTS.can_judge(&job.key, state.coverage()));
        let parents = parents.map(|job| job.key.clone());
        let parents: BTreeSet<JobKey> = findings.iter().filter_map(Finding::parent_key).chain(parents).collect();
        let jobs: &dyn FinalJobs = if self.lacks_state { &JobsWithoutBase(state) } else { state };
        let (mut faults, findings) = fault::join(findings, jobs);
        self.forecast.advise(&mut faults, state);
        Audited { faults, findings, parents: parents.into_iter().collect(), ..self.audited.clone() }
    }

    /// `None` for entries that the replay has not reached.
    pub fn committed(&self, at: &EntryRef) -> Option<Committed> {
        (at.index <= self.last).then(|| self.commit_signs.judge(at.index, self.proven, self.last))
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

/// All that an audit has found, including what the released [`Audited`] has no field for.
#[doc(hidden)]
#[derive(Default)]
pub struct AuditResults {
    pub audited: Audited,
    pub children: NegativeChildren,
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
            restore::date(self.findings.change_all(), index, EntryTime::of(&entry));
        }
        self.note_term(record);
        self.last = record.index;
        let term_start = self.term_start;
        if let Some(proven) = committed::proves(record, entry.message, || Some(term_start)) {
            self.proven = self.proven.max(proven);
        }
        self.commit_signs.entry(record);
        if self.forecast.update(&entry) {
            self.findings.revision += 1;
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
        if !self.lacks_state {
            self.children.replayed(&entry, &at, &mut self.findings);
        }
        for detector in &mut self.detectors {
            detector.entry(&entry, &at, &mut self.findings);
        }
        self.show_faults(entry.state);
        self.restarts.iter_mut().for_each(|(collector, _)| collector.entry(entry));
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        let stretch = self.reconstruction.leading_to(rebased.index);
        // A count that is wrong in this snapshot can be younger than the last entry before a gap.
        let time = if self.last < rebased.index { stretch.and_then(|stretch| stretch.end.time) } else { self.time };
        let at = EntryRef { time, ..EntryRef::snapshot(rebased.index, rebased.term) };
        let gap = self.last.next()..=stretch.map_or(at.index, |stretch| stretch.start.index);
        if !gap.is_empty() {
            self.children.cross_gap(gap, rebased.state, &mut self.findings);
        }
        // The reconstructed entries show whether a wrong count of children lasts up to the snapshot.
        let goes_on = |finding: &Finding| stretch.is_some() && finding.children_counter().is_some();
        if stretch.is_none() {
            self.children = ChildrenDetector::default();
        }
        self.lacks_state = false;
        let lasting = self.findings.change_all().filter(|finding| finding.until == Some(Until::Never));
        self.audited.rebased.push(at.index);
        let between = (self.last, at.index);
        for finding in lasting.filter(|finding| !goes_on(finding)) {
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
        let at = EntryRef { time: self.restore_times.get(&restored.index).copied(), ..restore::entry(&restored) };
        let lasting = self.findings.change_all().filter(|finding| finding.until == Some(Until::Never));
        lasting.for_each(|finding| close(finding, &at));
        self.audited.rebased.push(at.index);
        (self.last, self.undated_restore) = (at.index, Some(at.index));
        self.detectors = detectors();
        self.children = ChildrenDetector::default();
        self.lacks_state = false;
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

/// Returns true unless a row that the evidence may lack could refute the finding.
fn is_supported(finding: &Finding, state: &State) -> bool {
    let Some(coverage) = state.coverage() else { return true };
    let topic = match finding.kind {
        FindingKind::Negative if finding.group.is_some() => &GROUP_COUNTS,
        FindingKind::Negative | FindingKind::Drift | FindingKind::Orphan => &CHILD_COUNTS,
        FindingKind::GroupDrift => &GROUP_COUNTS,
        // These findings rest only on rows that are there.
        FindingKind::StatusMismatch | FindingKind::SummaryShape => return true,
        _ => return finding.is_about_evidence(),
    };
    let job = finding.namespace.clone().zip(finding.job.clone().or_else(|| finding.parent.clone()));
    job.is_some_and(|(namespace, id)| topic.can_judge(&JobKey::new(namespace, id), Some(coverage)))
}

/// The first few differences to a snapshot, and how many there are.
fn mismatch(differences: &[String]) -> String {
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
