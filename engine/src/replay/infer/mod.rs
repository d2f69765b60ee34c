//! This module infers the version of Nomad from the evidence (docs/internals/evidence.md).
//!
//! [`survey`] finds the releases that write the keys in the evidence. [`probe`] replays the log, and keeps the releases
//! whose state fits the later entries and snapshots. `witness` extracts what an entry shows about the state it was
//! written from. [`terms`] works out how much of the result holds for each term. Inference finishes before any
//! subscriber receives an entry.

mod probe;
mod survey;
pub(super) mod terms;
pub(super) mod witness;

use std::ops::ControlFlow;

use super::ahead;
use super::base::{Base, Holdings};
use super::lookup::LogLookup;
use super::rules::{Chosen, OldWriter, RulesFrom, VersionStretch, distinct, releases};
use super::snapshots::SnapshotCache;
use crate::entry::body::restart;
use crate::entry::message_type::MessageTypes;
use crate::entry::writer::WriterSigns;
use crate::evidence::snapshot::Snapshot;
use crate::evidence::{DamageKind, Evidence, EvidenceError, Scanned};
use crate::fsm::rules::Rules;
use crate::types::{Index, Version};
use probe::Probe;
pub(super) use survey::LogSurvey;
use survey::{Era, Survey, TermSigns};
use terms::Exclusion;

/// A longer log is probed only as far as something in it can rule out a version. Default servers keep fewer entries.
const LONG_LOG: u64 = 32_768;

pub(super) fn infer(
    evidence: &Evidence,
    holdings: &Holdings,
    log: LogSurvey<'_>,
    snapshots: &mut SnapshotCache,
) -> Result<Chosen, EvidenceError> {
    let restart_type = log.types.lookup(restart::NAME);
    let survey = Survey::of(evidence, log)?;
    let mut inference = Inference { evidence, holdings, survey: &survey, restart_type, snapshots };
    let ends = survey.eras.iter().skip(1).map(|era| era.first.prev()).chain([holdings.last().unwrap_or_default()]);
    let mut stretches = Vec::new();
    for (era, last) in survey.eras.iter().zip(ends) {
        stretches.extend(inference.stretches(era, last)?);
    }
    terms::narrow_by_order(&mut stretches);
    Ok(Chosen::inferred(stretches, survey.foreign_snapshots))
}

/// The releases that write the keys found around an index, oldest first.
pub(super) fn writers_at(evidence: &Evidence, index: Index) -> Result<Vec<Version>, EvidenceError> {
    let survey = Survey::of(evidence, LogSurvey::new(&MessageTypes::new()))?;
    let era = survey.eras.iter().rfind(|era| era.first <= index).filter(|era| era.signs.include_keys());
    Ok(era.map(|era| candidates(&era.signs)).unwrap_or_default())
}

/// Guesses the rules from a snapshot alone. If the inferred ones restore it differently, it is decoded again.
pub(super) fn likely_rules(snapshot: &Snapshot) -> Rules {
    let signs = survey::signs_of(snapshot).unwrap_or_default();
    Rules::for_version(likeliest(&candidates(&signs), &signs))
}

/// The clients' version counts too, since Enterprise continues lines after their last community release.
fn candidates(signs: &WriterSigns) -> Vec<Version> {
    if signs.predate_known_rules() {
        return vec![Version::OLDEST];
    }
    let client = signs.newest_client.filter(|client| (Version::OLDEST..=Version::NEWEST).contains(client));
    let writer = signs.possible();
    let mut versions: Vec<Version> = releases().chain(client).filter(|version| writer.contains(*version)).collect();
    versions.sort();
    versions.dedup();
    versions
}

/// The clients' version if it fits, else the newest release that is known to write such keys.
fn likeliest(fitting: &[Version], signs: &WriterSigns) -> Version {
    let known = signs.known();
    let client = signs.newest_client.filter(|client| fitting.contains(client));
    let newest = fitting.iter().rfind(|version| known.contains(**version)).or(fitting.last());
    client.or(newest.copied()).unwrap_or(Version::NEWEST)
}

struct Inference<'e> {
    evidence: &'e Evidence,
    holdings: &'e Holdings,
    survey: &'e Survey,
    restart_type: Option<u8>,
    snapshots: &'e mut SnapshotCache,
}

/// A stretch, and the sign that one version may not explain all of it.
struct Fit {
    stretch: VersionStretch,
    conflict: Option<Index>,
    /// The last election between the evidence for the stretch's versions and the conflict.
    election: Option<Index>,
}

/// The entries that a probe replays.
#[derive(Clone, Copy)]
struct ProbeSpan {
    base: Base,
    /// Earlier entries only build the state.
    first: Index,
    last: Index,
}

impl Inference<'_> {
    /// Divides an era where only an upgrade explains it. Patch releases rarely change a key.
    fn stretches(&mut self, era: &Era, last: Index) -> Result<Vec<VersionStretch>, EvidenceError> {
        let mut stretches = Vec::new();
        let mut rest = self.fit(era, era.first, last)?;
        while let Some(election) = rest.election {
            let earlier = self.fit(era, rest.stretch.first_index, election.prev())?;
            let later = self.fit(era, election, last)?;
            if later.conflict == rest.conflict || later.stretch.oldest() <= earlier.stretch.newest() {
                break;
            }
            stretches.push(earlier.stretch);
            rest = later;
        }
        stretches.push(rest.stretch);
        Ok(stretches)
    }

    fn fit(&mut self, era: &Era, first: Index, last: Index) -> Result<Fit, EvidenceError> {
        let mut versions = candidates(&era.signs);
        let rules = self.rules(likeliest(&versions, &era.signs));
        let base = self.holdings.oldest_in(self.evidence).max(self.holdings.newest_for(first.prev()));
        let base = base.filter(|base| base.index() <= last && distinct(&versions).len() > 1);
        let mut exclusions = Vec::new();
        let mut probe = match base {
            Some(base) => {
                let is_long = last.0 - base.index().0 > LONG_LOG;
                let span =
                    ProbeSpan { base, first, last: if is_long { last.min(self.survey.last_witness) } else { last } };
                let own = self.own_snapshots(base.index(), last);
                self.keep_readers(&mut versions, &mut exclusions, &own, &rules)?;
                self.run_probe(&versions, span, &rules)?
            }
            None => self.new_probe(&versions, first),
        };
        let fitting = probe.fitting();
        let version = likeliest(&fitting, &era.signs);
        let from = if probe.narrowed_by_snapshot || !era.has_entries() {
            RulesFrom::Snapshot
        } else if era.signs.include_keys() {
            RulesFrom::Writer
        } else {
            RulesFrom::Default
        };
        let is_between = |index: &Index| probe.narrowed_at < Some(*index) && Some(*index) <= probe.conflict;
        let client = era.signs.newest_client.filter(|client| *client < Version::OLDEST);
        let too_old = era.signs.predate_known_rules().then_some(OldWriter { client });
        let dissents = probe.dissents(version);
        exclusions.append(&mut probe.exclusions);
        let own: Vec<&TermSigns> = era.terms.iter().filter(|term| (first..=last).contains(&term.first)).collect();
        let terms = terms::fit_each(&own, &fitting, &exclusions);
        let fit = Fit {
            stretch: VersionStretch {
                first_index: first,
                version,
                fitting,
                terms,
                from,
                dissents,
                too_old,
                is_guess: self.survey.is_abridged,
            },
            conflict: probe.conflict,
            election: era.terms.iter().map(|term| term.first).rfind(is_between),
        };
        if base.is_some_and(|base| self.snapshots.is_superseded(base)) {
            // The probe is the only owner of its rows, and freeing them takes nearly as long as replaying the log.
            rayon::spawn(move || drop(probe));
        }
        Ok(fit)
    }

    fn rules(&self, version: Version) -> Rules {
        Rules { restart_type: self.restart_type, ..Rules::for_version(version) }
    }

    fn new_probe(&self, versions: &[Version], first: Index) -> Probe {
        Probe::new(versions.iter().map(|version| self.rules(*version)).collect(), first)
    }

    /// Returns the snapshots from `first` to `last` that the leader's release wrote.
    fn own_snapshots(&self, first: Index, last: Index) -> Vec<Index> {
        let is_own = |index: &&Index| (first..=last).contains(index) && !self.survey.foreign_snapshots.contains(index);
        self.holdings.snapshots.iter().filter(is_own).copied().collect()
    }

    /// Keeps the versions that can read the `own` snapshots, and adds the others to `exclusions`.
    fn keep_readers(
        &mut self,
        versions: &mut Vec<Version>,
        exclusions: &mut Vec<Exclusion>,
        own: &[Index],
        rules: &Rules,
    ) -> Result<(), EvidenceError> {
        let is_own = |snapshot: &&Snapshot| own.contains(&snapshot.info().index) && snapshot.is_usable();
        self.snapshots.preload(self.evidence.snapshots.iter().filter(is_own).collect(), &|_| rules.clone());
        for index in own {
            let snapshot = self.snapshots.get(self.evidence, *index, rules)?;
            let can_read = |version: &Version| snapshot.is_known_to(&Rules::for_version(*version));
            if versions.iter().any(can_read) {
                let unable = versions.extract_if(.., |version| !can_read(version)).collect();
                exclusions.push(Exclusion { at: *index, versions: unable });
            }
        }
        Ok(())
    }

    /// Returns the first snapshot after `at`, unless it comes after `last`.
    fn next_snapshot(&self, at: Index, last: Index) -> Option<Index> {
        self.holdings.snapshots.iter().copied().find(|index| at < *index && *index <= last)
    }

    /// Takes a probe from snapshot to snapshot, and on to the end of its span. `rules` only serve to decode.
    fn run_probe(&mut self, versions: &[Version], span: ProbeSpan, rules: &Rules) -> Result<Probe, EvidenceError> {
        let ProbeSpan { base, first, last } = span;
        let mut probe = self.new_probe(versions, first);
        if base.index() < last {
            probe.go_on_from(self.snapshots.state(self.evidence, base, rules)?);
        }
        let mut at = base.index();
        let mut has_arrived = self.feed(&mut probe, at, last, rules)?;
        while let Some(index) = self.next_snapshot(at, last) {
            let snapshot = self.snapshots.get(self.evidence, index, rules)?;
            if !has_arrived || self.survey.foreign_snapshots.contains(&index) {
                probe.go_on_from(snapshot.state.clone());
            } else if snapshot.damage.is_none() {
                probe.snapshot(index, &snapshot.state);
            }
            has_arrived = self.feed(&mut probe, index, last, rules)?;
            at = index;
        }
        Ok(probe)
    }

    /// Applies the entries after `at`, up to the next snapshot or to `last`. False if a hole comes first.
    fn feed(&self, probe: &mut Probe, mut at: Index, last: Index, rules: &Rules) -> Result<bool, EvidenceError> {
        let last = self.next_snapshot(at, last).unwrap_or(last);
        if at < last && self.holdings.bounds.is_some_and(|(first, _)| first <= at.next()) {
            ahead::scan(&*self.evidence.log, at.next()..=last, rules, &mut |scanned, message| {
                match scanned {
                    Scanned::Entry(record) => {
                        probe.entry(&record, message, &LogLookup::new(&*self.evidence.log, &self.evidence.snapshots));
                        at = record.index;
                    }
                    Scanned::Damaged(damage) if damage.kind == DamageKind::UndecodableEntry => {}
                    Scanned::Damaged(_) => return ControlFlow::Break(()),
                }
                ControlFlow::Continue(())
            })?;
        }
        Ok(at == last)
    }
}
