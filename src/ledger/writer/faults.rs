//! Decides for which entries a run's faults and findings replace the ledger's. `ledger/findings/` has the statements.

use rusqlite::Result as Sqlite;

use super::problem_rows;
use super::rules::RulesFit;
use super::run::{Run, RunRanges};
use crate::audit::Audited;
use crate::doctor::wrong_count;
use crate::fsm::state::State;
use crate::ledger::alarms::{self, OpenAlarms};
use crate::ledger::findings::{self, AuditedSpan, FindingBatch};
use crate::ledger::handover::CountHandover;
use crate::ledger::reader::gaps::state_before;
use crate::ledger::sql::{CachedQueries, indexes};
use crate::types::Index;

#[derive(Default)]
pub(super) struct FindingWriter {
    /// This serves only the first findings of a run, because the ledger then has a state for the base.
    handover: CountHandover,
    /// True if the ledger ends with the findings of this run, so that the next commit needs only their changes.
    pub is_up_to_date: bool,
    /// The next commit gives these warnings.
    pub warnings: Vec<String>,
}

impl FindingWriter {
    /// Takes the run's first state, which the ledger does not have yet.
    pub fn prepare_handover(&mut self, run: &Run<'_>, state: &State) -> Sqlite<()> {
        let base = run.ranges.base;
        let known = state_before(run.conn(), base)?;
        self.handover = CountHandover::new(known, base, state, run.copy.reconstruction.between(known, base));
        Ok(())
    }

    pub fn mark_known(&self, run: &Run<'_>, audited: &mut Audited) -> Sqlite<()> {
        alarms::mark_known(run.conn(), audited, run.ranges.ledger_last.unwrap_or_default(), &self.handover)
    }

    pub fn write(&mut self, run: &Run<'_>, batch: &mut FindingBatch<'_>) -> Sqlite<()> {
        let audited = &mut *batch.audited;
        let conn = run.conn();
        let handover = std::mem::take(&mut self.handover);
        let resumes = run.ledger_resumes()?;
        if resumes.is_none() {
            self.warnings.extend(handover.unexplained_changes(conn, &audited.faults)?);
        }
        findings::recall(conn, audited.faults.iter_mut().filter(|fault| !handover.is_new(fault)))?;
        if !run.has_committed {
            findings::complete(conn, &audited.faults)?;
        }
        if !run.has_committed && resumes.is_none() && run.rules.fit == RulesFit::Same {
            for fault in audited.faults.iter().filter(|fault| run.copy.reconstruction.covers(fault.since.at.index)) {
                findings::backdate(conn, fault, batch.children)?;
            }
        }
        let span = audited_span(run, audited, batch.complete_from, resumes)?;
        self.is_up_to_date = span.is_some() && resumes.is_none();
        if let Some(span) = span {
            let parents = handover.spans(conn, &audited.faults, span, run.ranges.end)?;
            let jobs = batch.job_ids();
            let earlier = OpenAlarms::read(conn, &jobs)?;
            findings::replace(conn, batch, span, &parents)?;
            earlier.list_newer_as_unreported(conn, &jobs)?;
        }
        if span.is_some() || run.replays_alike() {
            write_older_parts(run, batch)?;
        }
        Ok(())
    }
}

/// The older copies come last, because the ledger can have seen the entries between them and the run.
fn write_older_parts(run: &Run<'_>, batch: &mut FindingBatch<'_>) -> Sqlite<()> {
    let Some(older) = &mut batch.older else { return Ok(()) };
    older.apply(&mut batch.audited.faults, |fault, last| {
        if !findings::backdate(run.conn(), fault, batch.children)? {
            // The ledger can have the beginning already, from a copy that ended sooner.
            findings::add_findings_up_to(run.conn(), fault, last, batch.children)?;
        }
        problem_rows::backdate(run.conn(), wrong_count::problem(fault))
    })
}

/// Returns `None` if the run knows no better than the ledger.
fn audited_span(
    run: &Run<'_>,
    audited: &Audited,
    complete_from: Index,
    resumes: Option<Index>,
) -> Sqlite<Option<AuditedSpan>> {
    let RunRanges { base, end, first_state, ledger_last, .. } = run.ranges;
    // A copy that began earlier can know a cause that this one lacks.
    let first_news = run.ranges.supplied.first_after(base).into_iter().chain(first_state).min();
    // Damage after the last entry is news even if the ledger has all entries.
    let has_damaged_end = ledger_last == Some(end) && audited.findings.iter().any(|finding| finding.at.index > end);
    let before_news = first_news.map(|first| base.max(first.prev())).or(has_damaged_end.then_some(end));
    let from = if !run.replays_alike() {
        first_state
    } else if base == Index(0) && resumes.is_none() {
        Some(base)
    } else {
        before_news
    };
    let Some(from) = from else { return Ok(None) };
    // Older entries were audited when their rules were in force.
    let section = "SELECT max(idx) FROM snapshot WHERE role = 'rules' AND idx <= ?";
    let section = run.conn().find_index(section, indexes([first_state.unwrap_or(end)]))?.unwrap_or_default();
    let from = from.max(section).max(complete_from);
    Ok((from <= end).then_some(AuditedSpan { from, keeps_first: from == base || Some(from) == before_news, resumes }))
}
