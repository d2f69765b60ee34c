//! Works out which releases fit each term of a stretch.
//!
//! A stretch joins the terms that one release *can* have written. That does not show that one release did write them: a
//! server can be upgraded at any election, and a short term shows few keys. So each term starts with the releases that
//! its own evidence allows. Unless the log shows a downgrade, a term is then taken to be no older than those before it,
//! and no newer than those after it.
//!
//! The end of a log is an exception. A server that was rolled back often crashes after a few entries, which show
//! nothing of its version. So terms after the last job keep their older releases, unless a later term rules those out
//! too.

use super::survey::TermSigns;
use crate::entry::writer::WriterSigns;
use crate::replay::rules::{VersionStretch, releases};
use crate::types::{Index, Version};

/// Versions that a later entry or a snapshot has ruled out.
pub(super) struct Exclusion {
    pub at: Index,
    pub versions: Vec<Version>,
}

/// The releases that can have written one term.
#[derive(Clone, Debug)]
pub(in crate::replay) struct TermFit {
    pub first_index: Index,
    /// Oldest first. They include all that fit the whole stretch.
    pub fitting: Vec<Version>,
    /// True if the term has a job. The keys of a job show the line of releases, so they would also show a downgrade.
    has_job: bool,
}

impl TermFit {
    /// Starts with all releases. `shared` are those that fit the whole stretch, which can include one of Enterprise.
    fn new(first_index: Index, shared: &[Version]) -> Self {
        let mut fitting: Vec<Version> = releases().chain(shared.iter().copied()).collect();
        fitting.sort();
        fitting.dedup();
        TermFit { first_index, fitting, has_job: false }
    }

    fn oldest(&self) -> Version {
        self.fitting.first().copied().unwrap_or(Version::OLDEST)
    }

    fn add_signs(&mut self, shared: &[Version], signs: &WriterSigns) {
        let writer = signs.possible();
        self.narrow(shared, |version| writer.contains(version));
        self.has_job |= signs.include_a_job();
    }

    fn narrow(&mut self, shared: &[Version], is_allowed: impl Fn(Version) -> bool) {
        self.fitting.retain(|version| is_allowed(*version) || shared.contains(version));
    }
}

/// Returns what each of the `terms` of a stretch shows by itself.
pub(super) fn fit_each(terms: &[&TermSigns], shared: &[Version], exclusions: &[Exclusion]) -> Vec<TermFit> {
    // A server writes entry 1 when it bootstraps, right before the election that begins with entry 2.
    let terms = match terms {
        [bootstrap, next, ..] if (bootstrap.first, next.first) == (Index(1), Index(2)) => &terms[1..],
        _ => terms,
    };
    let term_of = |index: Index| terms.partition_point(|term| term.first <= index).saturating_sub(1);
    let mut fits = Vec::new();
    for (position, term) in terms.iter().enumerate() {
        let mut fit = TermFit::new(term.first, shared);
        fit.add_signs(shared, &term.signs);
        for exclusion in exclusions.iter().filter(|exclusion| term_of(exclusion.at) == position) {
            fit.narrow(shared, |version| !exclusion.versions.contains(&version));
        }
        fits.push(fit);
    }
    fits
}

/// Narrows each term by the terms before and after it.
pub(in crate::replay) fn narrow_by_order(stretches: &mut [VersionStretch]) {
    if !stretches.is_sorted_by_key(|stretch| stretch.version) {
        return;
    }
    // The first pass goes backwards, and removes the releases that are newer than any that fits the next term. It also
    // notes for each term the highest lower bound that the term may take over from earlier terms.
    let mut limits = Vec::new();
    let mut limit = Version::OLDEST;
    let mut newest = Version::NEWEST;
    for stretch in stretches.iter_mut().rev() {
        for term in stretch.terms.iter_mut().rev() {
            term.narrow(&stretch.fitting, |version| version <= newest);
            newest = term.fitting.last().copied().unwrap_or(newest);
            limit = if term.has_job { Version::NEWEST } else { limit.max(term.oldest()) };
            limits.push(limit);
        }
    }
    // The second pass goes forwards, and applies those lower bounds.
    let mut oldest = Version::OLDEST;
    for stretch in stretches.iter_mut() {
        for term in &mut stretch.terms {
            let bound = limits.pop().unwrap_or(Version::OLDEST).min(oldest);
            term.narrow(&stretch.fitting, |version| version >= bound);
            oldest = oldest.max(term.oldest());
        }
    }
}

impl VersionStretch {
    /// Adds a term that began after the inference.
    pub(in crate::replay) fn begin_term(&mut self, first_index: Index) {
        self.terms.push(TermFit::new(first_index, &self.fitting));
    }

    /// Narrows the last term by entries that came after the inference.
    pub(in crate::replay) fn narrow_last_term(&mut self, signs: &WriterSigns) {
        if let Some(term) = self.terms.last_mut() {
            term.add_signs(&self.fitting, signs);
        }
    }
}
