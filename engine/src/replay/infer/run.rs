//! Takes a probe through the log, from snapshot to snapshot. On an intact log, it can pause after any entry.

use std::ops::{ControlFlow, RangeInclusive};

use super::probe::Probe;
use super::survey::Era;
use super::terms::Exclusion;
use super::{Inference, candidates, likeliest};
use crate::entry::message::Message;
use crate::evidence::msgpack::Result as Decoded;
use crate::evidence::snapshot::Snapshot;
use crate::evidence::{DamageKind, EvidenceError, Record, Scanned};
use crate::fsm::Fsm;
use crate::fsm::outcome::FsmStep;
use crate::fsm::rules::Rules;
use crate::replay::ahead;
use crate::replay::base::Base;
use crate::replay::lookup::LogLookup;
use crate::replay::rules::distinct;
use crate::types::{Index, Version};

/// A longer log is probed only as far as something in it can rule out a version. Default servers keep fewer entries.
const LONG_LOG: u64 = 32_768;

/// Rejoining branches compares whole states, so it is tried only after this many entries, and then at each doubling.
const FIRST_REJOIN: u64 = 4096;

/// A probe with its position in the log.
pub(super) struct ProbeRun {
    pub probe: Probe,
    /// The entries whose version is sought.
    pub stretch: RangeInclusive<Index>,
    /// The rules of the version that was the likeliest at the start. The lead branch applies them while they fit.
    pub rules: Rules,
    /// The versions that cannot read a snapshot. The probe starts without them.
    pub unable_to_read: Vec<Exclusion>,
    /// The state that the probe starts from. It is `None` if there is none, or if all candidates have the same rules.
    pub base: Option<Base>,
    /// The last index that the probe has passed.
    pub position: Index,
    /// The last index that the probe has to pass.
    pub end: Index,
}

impl ProbeRun {
    pub fn is_finished(&self) -> bool {
        self.position >= self.end
    }
}

/// An entry as the lead branch of a probe has applied it.
pub(super) struct ProbedEntry<'e> {
    pub record: &'e Record<'e>,
    pub message: Option<&'e Decoded<Message<'e>>>,
    pub step: &'e FsmStep,
    pub fsm: &'e Fsm,
}

impl Inference<'_> {
    /// Creates a probe for a stretch of an era, and loads the state that it starts from.
    pub(super) fn begin(&mut self, era: &Era, stretch: RangeInclusive<Index>) -> Result<ProbeRun, EvidenceError> {
        let first = *stretch.start();
        let last = *stretch.end();
        let mut versions = candidates(&era.signs);
        // Take the later of the two bases, or the only one that exists. With one set of rules, no probe is needed.
        let base = self.holdings.oldest_in(self.evidence).max(self.holdings.newest_for(first.prev()));
        let base = base.filter(|base| base.index() <= last && distinct(&versions).len() > 1);
        let unable_to_read = match base {
            Some(base) => self.keep_readers(era, &mut versions, base.index()..=last)?,
            None => Vec::new(),
        };
        let rules = self.rules(likeliest(&versions, &era.signs));
        let all_rules = versions.iter().map(|version| self.rules(*version)).collect();
        let mut probe = Probe::new(all_rules, rules.version, first);

        let position = base.map_or(last, Base::index);
        let entries = self.evidence.log.facts().excerpt.map_or(last.0 - position.0, |excerpt| excerpt.entries);
        let end = if entries > LONG_LOG { last.min(self.survey.last_witness) } else { last };
        if let Some(base) = base
            && position < end
        {
            probe.go_on_from(self.snapshots.state(self.evidence, base, &rules)?);
        }
        Ok(ProbeRun { probe, stretch, rules, unable_to_read, base, position, end })
    }

    /// Keeps the versions that can read the snapshots which the leader's release wrote in `range`. Returns the others.
    fn keep_readers(
        &mut self,
        era: &Era,
        versions: &mut Vec<Version>,
        range: RangeInclusive<Index>,
    ) -> Result<Vec<Exclusion>, EvidenceError> {
        let rules = self.rules(likeliest(versions, &era.signs));
        let mut indexes = self.holdings.snapshots.clone();
        indexes.retain(|index| range.contains(index) && !self.survey.foreign_snapshots.contains(index));
        let is_wanted = |snapshot: &&Snapshot| indexes.contains(&snapshot.info().index) && snapshot.is_usable();
        self.snapshots.preload(self.evidence.snapshots.iter().filter(is_wanted).collect(), &|_| rules.clone());
        let mut exclusions = Vec::new();
        for index in indexes {
            let snapshot = self.snapshots.get(self.evidence, index, &rules)?;
            let can_read = |version: &Version| snapshot.is_known_to(&Rules::for_version(*version));
            let (able, unable): (Vec<Version>, Vec<Version>) = versions.iter().copied().partition(can_read);
            if !able.is_empty() && !unable.is_empty() {
                *versions = able;
                exclusions.push(Exclusion { at: index, versions: unable });
            }
        }
        Ok(exclusions)
    }

    /// Takes the probe past `to`, or to its end if that comes first.
    pub(super) fn advance(&mut self, run: &mut ProbeRun, to: Index) -> Result<(), EvidenceError> {
        let to = to.min(run.end);
        while run.position < to {
            let snapshot = self.snapshot_after(run.position).filter(|index| *index <= to);
            let stop = snapshot.unwrap_or(to);
            self.feed(run, stop, &mut |_| ControlFlow::Continue(()))?;
            if let Some(index) = snapshot {
                self.pass_snapshot(run, index)?;
            }
            run.position = stop;
        }
        Ok(())
    }

    pub(super) fn snapshot_after(&self, index: Index) -> Option<Index> {
        self.holdings.snapshots.iter().copied().find(|snapshot| *snapshot > index)
    }

    /// Compares the probe with a snapshot. After a hole, or if another release wrote it, the probe continues from it.
    fn pass_snapshot(&mut self, run: &mut ProbeRun, index: Index) -> Result<(), EvidenceError> {
        let snapshot = self.snapshots.get(self.evidence, index, &run.rules)?;
        if run.position != index || self.survey.foreign_snapshots.contains(&index) {
            run.probe.go_on_from(snapshot.state.clone());
        } else if snapshot.damage.is_none() {
            run.probe.snapshot(index, &snapshot.state);
        }
        Ok(())
    }

    /// Applies the entries up to `to`, without looking at snapshots. A hole ends that early, and so can `observe`.
    pub(super) fn feed(
        &self,
        run: &mut ProbeRun,
        to: Index,
        observe: &mut dyn FnMut(ProbedEntry<'_>) -> ControlFlow<()>,
    ) -> Result<(), EvidenceError> {
        let from = run.position.next();
        if from > to || self.holdings.bounds.is_none_or(|(first, _)| first > from) {
            return Ok(());
        }
        let log = &*self.evidence.log;
        // A snapshot can also tell two branches apart by the switches on which the probe does not branch, so
        // branches rejoin only after the last snapshot.
        let may_rejoin = self.snapshot_after(run.position).is_none();
        let base = run.base.map_or(run.position, Base::index);
        ahead::scan(log, from..=to, &run.rules, &mut |scanned, message| match scanned {
            Scanned::Entry(record) => {
                let passed = run.position.0.saturating_sub(base.0);
                if may_rejoin && passed >= FIRST_REJOIN && passed.is_power_of_two() {
                    run.probe.rejoin_equivalent_branches();
                }
                run.position = record.index;
                match run.probe.entry(&record, message, &LogLookup::new(log, &self.evidence.snapshots)) {
                    Some((fsm, step)) => observe(ProbedEntry { record: &record, message, step: &step, fsm }),
                    None => ControlFlow::Break(()),
                }
            }
            Scanned::Damaged(damage) if damage.kind == DamageKind::UndecodableEntry => ControlFlow::Continue(()),
            Scanned::Damaged(_) => ControlFlow::Break(()),
        })
    }
}
