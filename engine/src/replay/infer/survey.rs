//! Divides the evidence by the release that wrote it, without replaying anything.
//!
//! One leader writes all entries of a term, so the version can only change with the term.

use std::ops::ControlFlow;

use crate::entry::body::restart;
use crate::entry::message_type::{MAX_NUMBER, MessageTypes};
use crate::entry::split;
use crate::entry::writer::WriterSigns;
use crate::evidence::snapshot::Snapshot;
use crate::evidence::window::StoreKind;
use crate::evidence::{Evidence, EvidenceError, LogType, Record, Scanned};
use crate::types::{Index, Term};

/// How many entries of each type and term have their keys read. One would do, but parts of a request can be nil.
const SAMPLES: u64 = 16;

/// What the entries and snapshots of one term show of their writer.
pub(super) struct TermSigns {
    term: Term,
    pub first: Index,
    pub signs: WriterSigns,
    has_entries: bool,
}

/// Consecutive terms that one release can have written.
#[derive(Default)]
pub(super) struct Era {
    pub first: Index,
    pub terms: Vec<TermSigns>,
    /// The signs of all its terms together.
    pub signs: WriterSigns,
}

impl Era {
    pub fn has_entries(&self) -> bool {
        self.terms.iter().any(|term| term.has_entries)
    }
}

pub(super) struct Survey {
    /// In order; the first begins at index 0.
    pub eras: Vec<Era>,
    /// Snapshots that another release wrote than the leader's, as in a rolling upgrade.
    pub foreign_snapshots: Vec<Index>,
    /// The last entry or snapshot that can contradict a replay.
    pub last_witness: Index,
    /// True for a JSON log that lacks keys which every release writes.
    pub is_abridged: bool,
    /// The message type that is read as a job restart.
    pub restart_type: Option<u8>,
    /// True if the log has a gap, or a place that cannot be read.
    has_damage: bool,
}

impl Survey {
    /// Reads the log, unless `log` has seen its entries already.
    pub fn of(evidence: &Evidence, mut log: LogSurvey<'_>) -> Result<Self, EvidenceError> {
        if let Some((first, last)) = evidence.log.bounds()
            && log.terms.is_empty()
        {
            evidence.log.scan(first..=last, &mut |scanned| {
                log.add(&scanned);
                ControlFlow::Continue(())
            })?;
        }
        let LogSurvey { types, mut terms, last_witness, has_damage, .. } = log;
        let is_abridged = evidence.window.store == StoreKind::Json && terms.iter().any(|term| term.signs.is_abridged);
        if is_abridged {
            for term in &mut terms {
                term.signs.ignore_missing_keys();
            }
        }
        let mut survey = Survey {
            eras: vec![Era::default()],
            foreign_snapshots: Vec::new(),
            last_witness,
            is_abridged,
            restart_type: types.lookup(restart::NAME),
            has_damage,
        };
        // A restored backup can come from any older release, so it says nothing about this cluster's version.
        let is_from_this_cluster =
            |snapshot: &&Snapshot| snapshot.is_usable() && !evidence.restored_at(snapshot.info().index);
        for snapshot in evidence.snapshots.iter().filter(is_from_this_cluster) {
            let info = snapshot.info();
            let signs = signs_of(snapshot)?;
            survey.last_witness = survey.last_witness.max(info.index);
            match terms.iter_mut().find(|known| known.term == info.term) {
                Some(term) if term.has_entries && term.signs.contradict(&signs) => {
                    survey.foreign_snapshots.push(info.index);
                }
                Some(term) => {
                    term.first = term.first.min(info.index);
                    term.signs.add(&signs);
                }
                None => terms.push(TermSigns { term: info.term, first: info.index, signs, has_entries: false }),
            }
        }
        terms.sort_by_key(|term| term.first);
        for term in terms {
            match survey.eras.last_mut() {
                Some(era) if !era.signs.contradict(&term.signs) => {
                    era.signs.add(&term.signs);
                    era.terms.push(term);
                }
                _ => survey.eras.push(Era { first: term.first, signs: term.signs, terms: vec![term] }),
            }
        }
        Ok(survey)
    }

    /// Returns the era of an undamaged log, if one release can have written that log and its snapshots.
    pub fn only_intact_era(&self) -> Option<&Era> {
        match self.eras.as_slice() {
            [era] if !self.has_damage && self.foreign_snapshots.is_empty() => Some(era),
            _ => None,
        }
    }
}

/// Collects what the entries of a log show of their writers. It takes them one by one, so that it can share a scan.
pub(in crate::replay) struct LogSurvey<'t> {
    types: &'t MessageTypes,
    terms: Vec<TermSigns>,
    /// The number of entries of each type in the current term.
    counts: [u64; MAX_NUMBER as usize + 1],
    last_witness: Index,
    has_damage: bool,
}

impl<'t> LogSurvey<'t> {
    pub fn new(types: &'t MessageTypes) -> Self {
        LogSurvey {
            types,
            terms: Vec::new(),
            counts: [0; MAX_NUMBER as usize + 1],
            last_witness: Index(0),
            has_damage: false,
        }
    }

    pub fn add(&mut self, scanned: &Scanned<'_>) {
        match scanned {
            Scanned::Entry(record) => self.add_entry(record),
            Scanned::Damaged(_) => self.has_damage = true,
        }
    }

    fn add_entry(&mut self, record: &Record<'_>) {
        if self.terms.last().is_none_or(|last| last.term != record.term) {
            let signs = WriterSigns::default();
            self.terms.push(TermSigns { term: record.term, first: record.index, signs, has_entries: true });
            self.counts.fill(0);
        }
        if record.kind == LogType::Command
            && let Some(command) = split(record.data)
            && let Some(since) = self.types.since(command.kind)
            && let Some(term) = self.terms.last_mut()
            && let Some(count) = self.counts.get_mut(usize::from(command.kind))
        {
            *count += 1;
            if *count <= SAMPLES {
                term.signs.read_keys(command, since);
            }
            term.signs.read_values(command);
            if super::witness::can_testify(command) {
                self.last_witness = record.index;
            }
        }
    }
}

/// Reads up to the first job, which follows the nodes and has the most informative keys.
pub(super) fn signs_of(snapshot: &Snapshot) -> Result<WriterSigns, EvidenceError> {
    let mut signs = WriterSigns::default();
    snapshot.records(&mut |record| {
        // The keys of a print or a bundle are those of the command that wrote it, and not those of the server.
        if snapshot.coverage().is_some() {
            signs.read_record_values(record.kind, record.value);
            return ControlFlow::Continue(());
        }
        signs.read_record(record.kind, record.value);
        if signs.include_a_job() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    Ok(signs)
}
