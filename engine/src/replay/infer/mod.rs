//! This module infers the version of Nomad from the evidence (docs/internals/evidence.md).
//!
//! [`survey`] finds the releases that write the keys in the evidence, and divides the log into *eras*, which are runs
//! of terms that one release can have written. [`probe`] replays the log, and keeps the releases whose state fits the
//! later entries and snapshots. `witness` extracts what an entry shows about the state it was written from. [`run`]
//! takes the probe through the log, and [`terms`] works out how much of the result holds for each term.
//!
//! [`infer`] does all of that before a replay starts. Two modules avoid replaying the log twice: [`trial`] lets a
//! replay's subscribers follow the probe, and [`early`] stops the probe once a state no longer depends on it.

mod early;
mod probe;
mod run;
mod survey;
pub(super) mod terms;
pub(super) mod trial;
pub(super) mod witness;

use std::ops::RangeInclusive;

use super::base::Holdings;
use super::rules::{Chosen, OldWriter, RulesFrom, VersionStretch, releases};
use super::snapshots::SnapshotCache;
use crate::entry::message_type::MessageTypes;
use crate::entry::writer::WriterSigns;
use crate::evidence::snapshot::Snapshot;
use crate::evidence::{Evidence, EvidenceError};
use crate::fsm::rules::Rules;
use crate::types::{Index, Version};
use run::ProbeRun;
pub(super) use survey::LogSurvey;
use survey::{Era, Survey, TermSigns};

pub(super) fn infer(
    evidence: &Evidence,
    holdings: &Holdings,
    log: LogSurvey<'_>,
    snapshots: &mut SnapshotCache,
) -> Result<Chosen, EvidenceError> {
    Inference { evidence, holdings, survey: &Survey::of(evidence, log)?, snapshots }.finish(None)
}

/// The releases that write the keys found around an index, oldest first.
pub(super) fn writers_at(evidence: &Evidence, index: Index) -> Result<Vec<Version>, EvidenceError> {
    let survey = Survey::of(evidence, LogSurvey::new(&MessageTypes::new()))?;
    match survey.eras.iter().rfind(|era| era.first <= index) {
        Some(era) if era.signs.include_keys() => Ok(candidates(&era.signs)),
        _ => Ok(Vec::new()),
    }
}

/// Guesses the rules from a snapshot alone. If the inferred ones restore it differently, it is decoded again.
pub(super) fn likely_rules(snapshot: &Snapshot) -> Rules {
    let signs = survey::signs_of(snapshot).unwrap_or_default();
    Rules::for_version(likeliest(&candidates(&signs), &signs))
}

/// Returns the releases that can leave these signs, oldest first. The clients' version is a candidate too, because
/// Enterprise continues a line after its last community release.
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

/// Returns the clients' version if it fits, and otherwise the newest release that is known to write such keys.
fn likeliest(fitting: &[Version], signs: &WriterSigns) -> Version {
    if let Some(client) = signs.newest_client
        && fitting.contains(&client)
    {
        return client;
    }
    let known_writers = signs.known();
    let newest = fitting.iter().rfind(|version| known_writers.contains(**version)).or(fitting.last());
    newest.copied().unwrap_or(Version::NEWEST)
}

struct Inference<'e> {
    evidence: &'e Evidence,
    holdings: &'e Holdings,
    survey: &'e Survey,
    snapshots: &'e mut SnapshotCache,
}

/// The versions that fit a stretch, with any sign that one version does not explain all of it.
struct Fit {
    stretch: VersionStretch,
    /// The first index that contradicts all versions which the earlier evidence had left.
    conflict: Option<Index>,
    /// The last election between the evidence for the stretch's versions and the conflict.
    election: Option<Index>,
}

impl Inference<'_> {
    /// Infers the versions of all eras. `begun` is the probe of the first era, if it has been started.
    fn finish(&mut self, mut begun: Option<ProbeRun>) -> Result<Chosen, EvidenceError> {
        let eras = &self.survey.eras;
        let ends = eras.iter().skip(1).map(|era| era.first.prev()).chain([self.holdings.last().unwrap_or_default()]);
        let mut stretches = Vec::new();
        for (era, last) in eras.iter().zip(ends) {
            let whole = match begun.take() {
                Some(run) => self.conclude(era, run)?,
                None => self.fit(era, era.first..=last)?,
            };
            stretches.extend(self.divide(era, whole, last)?);
        }
        terms::narrow_by_order(&mut stretches);
        Ok(Chosen::inferred(stretches, self.survey.foreign_snapshots.clone()))
    }

    /// Divides an era where only an upgrade explains it. Patch releases rarely change a key.
    fn divide(&mut self, era: &Era, whole: Fit, last: Index) -> Result<Vec<VersionStretch>, EvidenceError> {
        let mut stretches = Vec::new();
        let mut rest = whole;
        while let Some(election) = rest.election {
            let earlier = self.fit(era, rest.stretch.first_index..=election.prev())?;
            let later = self.fit(era, election..=last)?;
            if later.conflict == rest.conflict || later.stretch.oldest() <= earlier.stretch.newest() {
                break;
            }
            stretches.push(earlier.stretch);
            rest = later;
        }
        stretches.push(rest.stretch);
        Ok(stretches)
    }

    fn fit(&mut self, era: &Era, stretch: RangeInclusive<Index>) -> Result<Fit, EvidenceError> {
        let run = self.begin(era, stretch)?;
        self.conclude(era, run)
    }

    /// Takes a probe to its end, and sums up what it has found.
    fn conclude(&mut self, era: &Era, mut run: ProbeRun) -> Result<Fit, EvidenceError> {
        let end = run.end;
        self.advance(&mut run, end)?;
        let ProbeRun { mut probe, stretch, unable_to_read: mut exclusions, base, .. } = run;
        let fitting = probe.fitting();
        let version = likeliest(&fitting, &era.signs);
        let from = if probe.narrowed_by_snapshot || !era.has_entries() {
            RulesFrom::Snapshot
        } else if era.signs.include_keys() {
            RulesFrom::Writer
        } else {
            RulesFrom::Default
        };
        let is_after_narrowing = |index: Index| probe.narrowed_at.is_none_or(|narrowed_at| narrowed_at < index);
        let is_between =
            |index: &Index| is_after_narrowing(*index) && probe.conflict.is_some_and(|conflict| *index <= conflict);
        let client = era.signs.newest_client.filter(|client| *client < Version::OLDEST);
        let too_old = era.signs.predate_known_rules().then_some(OldWriter { client });
        let dissents = probe.dissents(version);
        exclusions.append(&mut probe.exclusions);
        let term_signs: Vec<&TermSigns> = era.terms.iter().filter(|term| stretch.contains(&term.first)).collect();
        let terms = terms::fit_each(&term_signs, &fitting, &exclusions);
        let fit = Fit {
            stretch: VersionStretch {
                first_index: *stretch.start(),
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
        Rules { restart_type: self.survey.restart_type, ..Rules::for_version(version) }
    }
}
