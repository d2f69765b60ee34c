//! Divides the evidence by the release that wrote it, without replaying anything.
//!
//! One leader writes all entries of a term, so the version can only change with the term.

use std::ops::ControlFlow;

use crate::entry::message_type::{MAX_NUMBER, MessageTypes};
use crate::entry::split;
use crate::entry::writer::WriterSigns;
use crate::evidence::snapshot::Snapshot;
use crate::evidence::{Evidence, EvidenceError, LogType};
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
}

impl Survey {
    pub fn of(evidence: &Evidence, types: &MessageTypes) -> Result<Self, EvidenceError> {
        let mut survey = Survey { eras: vec![Era::default()], foreign_snapshots: Vec::new(), last_witness: Index(0) };
        let mut terms = survey.read_log(evidence, types)?;
        // A restored backup can come from any older release.
        let is_own = |snapshot: &&Snapshot| snapshot.is_usable() && !evidence.restored_at(snapshot.info().index);
        for snapshot in evidence.snapshots.iter().filter(is_own) {
            let (info, signs) = (snapshot.info(), signs_of(snapshot)?);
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

    fn read_log(&mut self, evidence: &Evidence, types: &MessageTypes) -> Result<Vec<TermSigns>, EvidenceError> {
        let mut terms: Vec<TermSigns> = Vec::new();
        let Some((first, last)) = evidence.log.bounds() else { return Ok(terms) };
        let mut counts = [0; MAX_NUMBER as usize + 1];
        evidence.log.entries(first..=last, &mut |record| {
            if terms.last().is_none_or(|last| last.term != record.term) {
                let signs = WriterSigns::default();
                terms.push(TermSigns { term: record.term, first: record.index, signs, has_entries: true });
                counts.fill(0);
            }
            if record.kind == LogType::Command
                && let Some(command) = split(record.data)
                && let Some(since) = types.since(command.kind)
                && let Some(term) = terms.last_mut()
                && let Some(count) = counts.get_mut(usize::from(command.kind))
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
        })?;
        Ok(terms)
    }
}

/// Reads up to the first job, which follows the nodes and has the most telling keys.
fn signs_of(snapshot: &Snapshot) -> Result<WriterSigns, EvidenceError> {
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
