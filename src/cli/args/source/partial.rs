//! Reports the tables that partial evidence lacks. Such evidence is a printed state, a debug bundle or a running
//! cluster.

use raftscope::cluster::coverage::{self, QuestionScope};
use raftscope::evidence::Evidence;
use raftscope::evidence::coverage::PartialSource;
use raftscope::fsm::state::State;
use raftscope::fsm::table::TableName;

use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

/// Fails if the evidence lacks one of these tables. `asker` is the command or option that would take it for empty.
pub fn require_tables(state: &State, tables: &[TableName], asker: &str) -> Result<(), CommandError> {
    let Some(coverage) = state.coverage() else { return Ok(()) };
    let missing: Vec<_> = tables.iter().copied().filter(|table| coverage.of(*table).is_missing()).collect();
    match coverage::tables_in_words(coverage, &missing) {
        Some(lack) => Err(CommandError::out_of_evidence(format!("{asker}: {lack}"))),
        None => Ok(()),
    }
}

/// Returns what messages call evidence that has a state and no entries, and `None` for a log.
pub fn name_without_log(evidence: &Evidence) -> Option<String> {
    match evidence.coverage().map(|coverage| coverage.source) {
        Some(PartialSource::Live) => Some("Nomad's API".to_owned()),
        Some(source) => Some(format!("this {source}")),
        None => evidence.log.bounds().is_none().then(|| "this backup".to_owned()),
    }
}

pub fn note_missing_tables(state: &State, reporter: &Reporter) {
    if let Some(lack) = state.coverage().and_then(coverage::main_lack_in_words) {
        reporter.note(format!("{lack}, so the answer may leave something out"));
    }
}

/// Says which of the `tables` are not whole. It returns false if the user has `named` one that lacks rows, or if a
/// namespace of the question is missing.
pub fn check_tables(
    state: &State,
    tables: &[TableName],
    named: &[TableName],
    scope: QuestionScope<'_>,
    reporter: &Reporter,
) -> bool {
    let Some(coverage) = state.coverage() else { return true };
    let is_answered = coverage::has_rows(state, named, scope);
    let is_whole_for_job = |table: &TableName| {
        let table_coverage = coverage.of(*table);
        !table_coverage.stubs && scope.job().is_some_and(|job| table_coverage.covers_job(job))
    };
    let incomplete: Vec<_> = tables.iter().copied().filter(|table| !is_whole_for_job(table)).collect();
    match coverage::tables_in_words(coverage, &incomplete) {
        Some(lack) if is_answered => reporter.note(lack),
        Some(lack) => reporter.warn(lack),
        None => {}
    }
    is_answered
}
