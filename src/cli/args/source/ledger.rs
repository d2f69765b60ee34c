//! What commands share when they answer from a ledger, and `info LEDGER`.

use raftscope::error::Error;
use raftscope::evidence::EvidenceError;
use raftscope::ledger::{LedgerFile, LedgerGap, LedgerInfo, LedgerSpan};
use raftscope::render::Format;
use raftscope::replay::range::{LogMoment, Range};

use crate::cli::args::flags::Query;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

/// The columns of `info` in CSV.
const COLUMNS: &str = "path store size ledger_schema cluster_id rules first_index last_index first_time last_time entries \
                       entries_without_state complete gaps expired_through events specs problems";

/// Names the gaps that an answer touches.
pub fn judge(gaps: &[LedgerGap], flags: &ReplayFlags, reporter: &Reporter) -> Exit {
    const SHOWN: usize = 5;
    gaps.iter().take(SHOWN).for_each(|gap| reporter.warn(format!("the ledger lacks {gap}")));
    if gaps.len() > SHOWN {
        reporter.warn(format!("there are {} gaps; `raftscope info` lists them all", gaps.len()));
    }
    if gaps.is_empty() || flags.allow_incomplete { Exit::Success } else { Exit::Incomplete }
}

/// Rewords the error of a command that was given a readable ledger in place of a log.
pub fn explain_refusal(error: Error) -> Error {
    if let Error::Room(cause) = &error
        && let Some(EvidenceError::NotEvidence { path, .. }) = cause.downcast_ref()
        && !super::pipe::is_pipe(path.as_ref())
        && let Ok(Some(_)) = LedgerFile::open(path.as_ref())
    {
        return Error::Usage(format!(
            "{path}: this is a ledger, but this command needs a raft log or a backup; to read a ledger, use `doctor`, \
             `history`, `why`, `spec`, `report`, `info` or `export`"
        ));
    }
    error
}

/// Something was not found. That is no mistake of the user's if it can be in one of the gaps.
pub fn unless_in_gap(error: Error, gaps: &[LedgerGap], flags: &ReplayFlags, reporter: &Reporter) -> Error {
    match error {
        Error::Usage(text) if judge(gaps, flags, reporter) == Exit::Incomplete => Error::OutOfEvidence(text),
        error => error,
    }
}

/// With `--committed-only`, the range ends at the last entry that is proven.
pub fn committed(ledger: &LedgerFile, range: Range, flags: &ReplayFlags, reporter: &Reporter) -> Result<Range, Error> {
    if !flags.committed_only {
        return Ok(range);
    }
    let (proven, asked) = (ledger.proven()?, ledger.event_span(&range, ())?.entries);
    let Some((_, last)) = asked.filter(|(_, last)| *last > proven) else { return Ok(range) };
    reporter.note(format!("entries {} to {last} are left out: nothing proves that they were committed", proven.next()));
    Ok(Range { until: Some(LogMoment::AtMost(proven.0)), ..range })
}

/// The range of a ledger that a query asks about. Warns of the gaps in it.
pub fn asked_span(ledger: &LedgerFile, query: &Query, reporter: &Reporter) -> Result<LedgerSpan, Error> {
    let span = ledger.span(&committed(ledger, query.range.get(), &query.replay, reporter)?, reporter)?;
    judge(&span.gaps, &query.replay, reporter);
    Ok(span)
}

pub fn info(ledger: &LedgerFile, output: &Output, reporter: &Reporter) -> Result<Exit, Error> {
    let info = ledger.info()?;
    ledger.unrecorded()?.into_iter().for_each(|warning| reporter.warn(warning));
    match output.style.format {
        Format::Json => output.document(&info),
        Format::Ndjson | Format::Csv => output.records(COLUMNS, [&info]),
        _ => output.exact_text(&summary(&info)),
    }?;
    Ok(if info.complete { Exit::Success } else { Exit::Incomplete })
}

fn summary(info: &LedgerInfo) -> String {
    let mut text = String::new();
    let mut line = |label: &str, value: &str| text += &format!("{label:<10} {value}\n");
    line("Path", &info.path);
    line("Store", &format!("ledger, schema {}, {} bytes", info.ledger_schema, info.size));
    line("Cluster", info.cluster_id.as_deref().unwrap_or("unknown"));
    match info.first_index.zip(info.last_index) {
        Some((first, last)) => line("Entries", &format!("{}, from index {first} to {last}", info.entries)),
        None => line("Entries", "none"),
    }
    if info.entries_without_state > 0 {
        line("", &format!("{} of them with less detail, for lack of a state", info.entries_without_state));
    }
    if let Some((first, last)) = info.first_time.zip(info.last_time) {
        line("Time", &raftscope::words::times::span(first, last));
    }
    if let Some(last) = info.expired_through {
        line("Expired", &format!("entries up to {last}"));
    }
    if info.gaps.is_empty() {
        line("Gaps", "none");
    }
    for (at, gap) in info.gaps.iter().enumerate() {
        line(if at == 0 { "Gaps" } else { "" }, &gap.to_string());
    }
    for (label, rows) in [("Events", info.events), ("Specs", info.specs), ("Problems", info.problems)] {
        line(label, &rows.to_string());
    }
    text
}
