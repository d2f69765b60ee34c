//! Implements `logs --salvage`, which prints the entries of the log and then those that can be carved from its files.

use std::ops::ControlFlow;

use raftscope::error::Error;
use raftscope::evidence::salvage::Carver;
use raftscope::evidence::{self, Evidence, Log};
use raftscope::run::input::{NOTHING_TO_CARVE, OVERTAKEN};
use raftscope::types::{Index, IndexSpan};

use super::replayed::ListedLog;
use super::row::SalvageMark;
use super::{LogsCommand, Pass, columns};
use crate::cli::args::source::EvidenceSource;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

pub(super) fn print(command: &LogsCommand, source: &EvidenceSource, reporter: &Reporter) -> Result<Exit, CommandError> {
    let (evidence, carver) = source.open_to_carve(reporter)?;
    let (live, carved) = ranges(command, &evidence, reporter)?;
    let filter = &command.selection.filter;
    // The listing itself reports any damage that stops the check.
    if let Err(Error::Usage(unknown)) = filter.check(&evidence) {
        reporter.warn(format!("only a carved entry can match a value that the log lacks: {unknown}"));
    }
    let mut listed = ListedLog::new(command, evidence, reporter)?;
    let evidence = listed.evidence.clone();
    let log = &*evidence.log;
    let last = log.bounds().map_or(Index(u64::MAX), |(_, last)| last);
    let mut pass = Pass::new(command, last, command.output.rows(columns::WITH_CARVED), reporter);
    if let Some((from, to)) = live {
        let (from, to) = filter.index_bounds(from, to);
        listed.list(&mut pass, from, to)?;
        pass.check_end_of_log(log, to)?;
    }
    match (&carver, carved) {
        (Some(carver), Some((from, to))) => {
            // A log that cannot be read is damage, whatever is carved of it.
            pass.is_damaged |= log.bounds().is_none();
            listed.prepare_for_carved(&mut pass)?;
            carve(&mut pass, carver, log, filter.index_bounds(from, to))?;
        }
        (None, _) => reporter.note(NOTHING_TO_CARVE),
        (Some(_), None) => {}
    }
    pass.end()
}

/// Returns the range to list from the log, and the range to carve.
fn ranges(
    command: &LogsCommand,
    evidence: &Evidence,
    reporter: &Reporter,
) -> Result<(IndexSpan, IndexSpan), CommandError> {
    let plain = command.selection.range.plain();
    let Some((first, last)) = evidence.log.bounds() else {
        match evidence::check_empty(&*evidence.log, &evidence.window.path) {
            Ok(()) => reporter.note(format!("{}: the log is empty", evidence.window.path)),
            Err(error) => reporter.warn(error.to_string()),
        }
        let words = "without a log there is no last entry and no clock to count from; name plain indexes";
        return Ok((None, Some(plain.ok_or_else(|| CommandError::out_of_evidence(words))?)));
    };
    if let Some((from, to)) = plain {
        let from = from.max(first);
        let to = to.min(last);
        return Ok(((from <= to).then_some((from, to)), plain));
    }
    let range = command.selection.range.resolve(&*evidence.log, first, last, reporter)?;
    Ok((range, range))
}

fn carve(pass: &mut Pass<'_>, carver: &Carver, log: &dyn Log, (from, to): (Index, Index)) -> Result<(), CommandError> {
    let before = pass.printed;
    if from <= to && !pass.is_done() {
        carver.carve(log, from..=to, &mut |carved| {
            pass.entry(&carved.record, None, Some(SalvageMark::of(&carved)));
            if pass.is_done() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
    }
    pass.reporter.note(format!("{} entries are carved; they are not part of the log", pass.printed - before));
    if !carver.is_unchanged() {
        pass.reporter.warn(OVERTAKEN);
    }
    Ok(())
}
