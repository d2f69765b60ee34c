//! Chooses the range of a ledger that a command answers from, and warns of the gaps in it.

use raftscope::error::Error;
use raftscope::ledger::{LedgerFile, LedgerSpan, StoredCounts};
use raftscope::replay::range::{LogMoment, Range};

use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::verdict::{self, Verdict};
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

/// Warns of the gaps in a range and of its entries that could not be replayed, and returns the verdict of an answer
/// without findings.
pub fn judge(span: &LedgerSpan, reporter: &Reporter) -> Verdict {
    const MAX_GAPS_SHOWN: usize = 5;
    for reason in span.unreadable.reasons() {
        reporter.warn(reason);
    }
    let gaps = &span.gaps;
    for gap in gaps.iter().take(MAX_GAPS_SHOWN) {
        reporter.warn(format!("the ledger lacks {gap}"));
    }
    if gaps.len() > MAX_GAPS_SHOWN {
        reporter.warn(format!("there are {} gaps; `raftscope info --json` lists them all", gaps.len()));
    }
    verdict::clean_if(span.is_sure())
}

/// Turns the error for an unknown name into a lack of evidence if the ledger has gaps, because the name can be in one.
pub fn unless_in_gap(error: CommandError, span: &LedgerSpan, flags: &ReplayFlags, reporter: &Reporter) -> CommandError {
    let is_unknown_name = matches!(error.cause, Error::Usage(_)) && error.mistake.is_none();
    if !is_unknown_name || span.gaps.is_empty() {
        return error;
    }
    judge(span, reporter);
    if flags.allow_incomplete { error } else { CommandError::out_of_evidence(error.to_string()) }
}

/// Refuses a filter that names something which the ledger lacks.
pub fn check_filter(
    ledger: &LedgerFile,
    selection: &Selection,
    flags: &ReplayFlags,
    reporter: &Reporter,
) -> Result<(), CommandError> {
    ledger.check_numbers_of(&selection.filter)?;
    let Err(error) = ledger.check_names_of(&selection.filter) else { return Ok(()) };
    Err(unless_in_gap(error.into(), &ledger.event_span(&selection.range, ())?, flags, reporter))
}

/// Returns the range as it is, or with `--committed-only` ends it at the last entry that is proven to be committed.
pub fn committed(
    ledger: &LedgerFile,
    range: Range,
    flags: &ReplayFlags,
    reporter: &Reporter,
) -> Result<Range, CommandError> {
    if !flags.committed_only {
        return Ok(range);
    }
    let proven = ledger.proven()?;
    let Some((_, last)) = ledger.event_span(&range, ())?.entries else { return Ok(range) };
    if last <= proven {
        return Ok(range);
    }
    reporter.note(format!("entries {} to {last} are left out: nothing proves that they were committed", proven.next()));
    Ok(Range { until: Some(LogMoment::AtMost(proven.0)), ..range })
}

/// Returns the range of a ledger that a selection covers, and warns of its gaps and unreadable entries.
pub fn asked_span(
    ledger: &LedgerFile,
    selection: &Selection,
    flags: &ReplayFlags,
    reporter: &Reporter,
) -> Result<LedgerSpan, CommandError> {
    let span = ledger.span(&committed(ledger, selection.range, flags, reporter)?, reporter)?;
    judge(&span, reporter);
    Ok(span)
}

/// Opens the counts that a selection covers. Returns `None` for an empty range, which a note explains.
pub fn asked_counts<'l>(
    ledger: &'l LedgerFile,
    selection: &Selection,
    flags: &ReplayFlags,
    reporter: &Reporter,
) -> Result<Option<StoredCounts<'l>>, CommandError> {
    Ok(ledger.counts(&committed(ledger, selection.range, flags, reporter)?, reporter)?)
}
