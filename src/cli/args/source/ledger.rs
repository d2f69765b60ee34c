//! What commands share when they answer from a ledger.

use clap::{ArgMatches, Args};
use raftscope::error::Error;
use raftscope::filter::{Filter, JobFact};
use raftscope::ledger::{LedgerFile, LedgerGap, LedgerSpan, StoredCounts};
use raftscope::replay::range::{LogMoment, Range, parse_number};
use raftscope::types::suggest;

use super::SourceKind;
use super::options::lack_of_log;
use crate::cli::args::flags::group;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

/// Names the gaps that an answer touches.
pub fn judge(gaps: &[LedgerGap], flags: &ReplayFlags, reporter: &Reporter) -> Exit {
    const SHOWN: usize = 5;
    gaps.iter().take(SHOWN).for_each(|gap| reporter.warn(format!("the ledger lacks {gap}")));
    if gaps.len() > SHOWN {
        reporter.warn(format!("there are {} gaps; `raftscope info` lists them all", gaps.len()));
    }
    if gaps.is_empty() || flags.allow_incomplete { Exit::Success } else { Exit::Incomplete }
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

/// The range of a ledger that a selection covers. Warns of the gaps in it.
pub fn asked_span(
    ledger: &LedgerFile,
    selection: &Selection,
    flags: &ReplayFlags,
    reporter: &Reporter,
) -> Result<LedgerSpan, Error> {
    let span = ledger.span(&committed(ledger, selection.range, flags, reporter)?, reporter)?;
    judge(&span.gaps, flags, reporter);
    Ok(span)
}

/// The values of `--filter`, as they were typed.
#[derive(Debug, Default)]
pub struct FilterTerms(Vec<String>);

// `Selection` declares the option.
#[derive(Args)]
struct NoFlags {}

group!(NoFlags => FilterTerms);

impl FilterTerms {
    fn from_flags(_: NoFlags, matches: &ArgMatches) -> Result<Self, String> {
        let terms = matches.try_get_many::<String>("filter").map_err(|error| error.to_string())?;
        Ok(FilterTerms(terms.into_iter().flatten().cloned().collect()))
    }
}

/// Opens the counts that a selection covers. Returns `None` for an empty range, which a note explains.
pub fn asked_counts<'l>(
    ledger: &'l LedgerFile,
    selection: &Selection,
    terms: &FilterTerms,
    flags: &ReplayFlags,
    reporter: &Reporter,
) -> Result<Option<StoredCounts<'l>>, Error> {
    let namespace = selection.one_namespace().map(|name| format!("namespace={name}"));
    for term in terms.0.iter().chain(&namespace) {
        check_term(term, ledger, selection)?;
    }
    ledger.counts(&committed(ledger, selection.range, flags, reporter)?, reporter)
}

/// Refuses a key that the stored counts lack, and a value that is nowhere in the ledger. A typo must not look like a
/// clean result.
fn check_term(term: &str, ledger: &LedgerFile, selection: &Selection) -> Result<(), Error> {
    let Some((key, value)) = term.split_once('=') else { return Ok(()) };
    let is_negated = key.ends_with('!');
    let key = key.trim_end_matches('!').trim().to_ascii_lowercase();
    let hint = match key.as_str() {
        "type" | "status" => return Ok(()),
        "index" | "term" => {
            let (index, term) = ledger.last_position()?;
            let last = if key == "term" { term.0 } else { index.0 };
            if is_negated || parse_number(value).is_none_or(|number| number <= last) {
                return Ok(());
            }
            format!("; the last {key} is {last}")
        }
        "job" | "parent" | "namespace" => {
            if is_negated || value.trim_matches('*').is_empty() {
                return Ok(());
            }
            let filter = Filter::parse([term], &selection.types).map_err(Error::Usage)?;
            let jobs = ledger.job_facts()?;
            if jobs.iter().any(|job| filter.asks_for(job)) {
                return Ok(());
            }
            suggest::hint(value, jobs.iter().filter_map(|job| name_for(&key, job)))
        }
        _ => {
            let lack = lack_of_log(&format!("filter {key}="), SourceKind::Ledger);
            return Err(Error::Usage(format!("{lack}; use job, parent, namespace, status, type, term or index")));
        }
    };
    Err(Error::Usage(format!("--filter {key}={value}: not found{hint}")))
}

fn name_for<'j>(key: &str, job: &'j JobFact<'_>) -> Option<&'j str> {
    match key {
        "job" => job.job.as_deref(),
        "parent" => job.parent.as_deref(),
        _ => job.namespace.as_deref(),
    }
}
