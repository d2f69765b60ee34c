//! `audit --follow` prints each finding once, and the verdict at the end.
//!
//! `continuous.rs` follows one server's log with a single replay. A replay cannot continue over several logs or an
//! altered one, so this file audits those from the start whenever they change.

use std::collections::HashSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use raftscope::audit::answer::json::FindingJson;
use raftscope::audit::fault::Fault;
use raftscope::audit::finding::Finding;
use raftscope::audit::report::FailOn;
use raftscope::audit::words;
use raftscope::audit::words::names::JobNames;
use raftscope::audit::words::verdict::ScopedVerdict;
use raftscope::error::Error;
use raftscope::evidence::{self, LogEnd};
use raftscope::render::Format;
use raftscope::render::card::Card;
use raftscope::replay::follow::StartCause;
use raftscope::run::auditor::AuditAnswer;
use raftscope::run::feed::{FindingFeed, HarmlessRefusals};

use super::print::COLUMNS;
use super::text::{AuditCards, TextOptions};
use super::{AuditCommand, text};
use crate::cli::args::source::EvidenceSource;
use crate::cli::commands::follow::{self, StopSignal};
use crate::cli::error::CommandError;
use crate::cli::legacy::baseline;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::pager;
use crate::cli::output::terminal::Reporter;

/// The time between two reads of the log.
pub const INTERVAL: Duration = Duration::from_millis(500);

/// Where the newest of the followed logs ended at the previous read, and where it ends now.
pub type LogEnds = [Option<LogEnd>; 2];

/// Calls `on_change` once, and again whenever the log has changed, until it returns an exit code or a signal comes.
pub fn on_each_change(
    interval: Duration,
    paths: &[PathBuf],
    reporter: &Reporter,
    mut on_change: impl FnMut(LogEnds) -> Result<Option<Exit>, CommandError>,
) -> Result<Exit, CommandError> {
    pager::never();
    let signal = StopSignal::listen()?;
    // The end is read before the first call, so that an entry that arrives during the call counts as a change.
    let mut previous_end = newest_end(paths)?;
    let mut previous_failure = None;
    let mut exit = on_change([None, previous_end])?;
    while exit.is_none() {
        if signal.wait(interval) {
            return Ok(signal.exit());
        }
        match call_if_changed(paths, &mut previous_end, &mut on_change) {
            Ok(requested_exit) => {
                exit = requested_exit;
                previous_failure = None;
            }
            Err(error) if matches!(error.cause, Error::Output(_)) => return Err(error),
            // A read can fail because the server restarts, or writes too fast.
            Err(error) => {
                let failure = error.to_string();
                if previous_failure.as_ref() != Some(&failure) {
                    reporter.warn(format!("{failure}; it is tried again"));
                }
                previous_failure = Some(failure);
            }
        }
    }
    Ok(exit.unwrap_or(Exit::Success))
}

/// Updates `previous_end` only if the call succeeds, so that a failed call is repeated.
fn call_if_changed(
    paths: &[PathBuf],
    previous_end: &mut Option<LogEnd>,
    on_change: &mut impl FnMut(LogEnds) -> Result<Option<Exit>, CommandError>,
) -> Result<Option<Exit>, CommandError> {
    let end = newest_end(paths)?;
    if end == *previous_end {
        return Ok(None);
    }
    let exit = on_change([*previous_end, end])?;
    *previous_end = end;
    Ok(exit)
}

/// Returns the end of the most up-to-date log, or `None` if every log is empty.
fn newest_end(paths: &[PathBuf]) -> Result<Option<LogEnd>, Error> {
    let ends = paths.iter().map(|path| evidence::last_entry(path)).collect::<Result<Vec<_>, _>>()?;
    Ok(ends.into_iter().flatten().max_by_key(|end| (end.term, end.index)))
}

impl AuditCommand {
    pub(super) fn follow(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Exit, CommandError> {
        if let [path] = source.paths()
            && self.replay.can_continue(self.selection.range)
        {
            source.look_up_name(&self.selection, reporter)?;
            return self.follow_log(path, reporter);
        }
        if self.db.is_some() {
            return Err(CommandError::usage("--follow --db records one server's log; give one PATH and no --until"));
        }
        if source.paths().iter().any(|path| path.as_os_str() == "-") {
            return Err(CommandError::usage("--follow cannot watch standard input; give the server's directory"));
        }
        let reporter = if reporter.is_quiet() { reporter.muted() } else { reporter.clone() };
        self.audit_each_change(source, &reporter)
    }

    fn audit_each_change(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Exit, CommandError> {
        follow::check_format(&self.output, "findings")?;
        let mut previous: Option<AuditAnswer> = None;
        let mut findings = FindingLines::new(&self.output, self.fail_on);
        // The notes about the evidence are the same each time.
        let quiet = reporter.quieter();
        let exit = on_each_change(self.old.interval.unwrap_or(INTERVAL), source.paths(), reporter, |ends| {
            let answer = self.ask(source, if previous.is_some() { &quiet } else { reporter })?.answer;
            let evidence = &answer.report().evidence;
            if let Some(previous) = &previous
                && let Some(why) =
                    why_replaced(ends, previous.report().evidence.cluster.as_deref(), evidence.cluster.as_deref())
            {
                reporter.warn(format!("{}: {why}", evidence.path));
                findings.feed.start_over(StartCause::Replaced);
            }
            findings.feed.forget_before(evidence.first_index.unwrap_or_default(), &answer.report().all_findings());
            findings.print_new(&answer)?;
            if previous.is_none() {
                reporter.note("waiting for new entries; Ctrl-C ends with the summary");
            }
            previous = Some(answer);
            Ok(None)
        })?;
        if let Some(answer) = previous {
            findings.print_verdict(answer.scoped_verdict(), reporter)?;
        }
        Ok(exit)
    }
}

/// Says why a changed log is not a continuation of the previous one, or returns `None` if it is one.
fn why_replaced([old_end, new_end]: LogEnds, old_cluster: Option<&str>, new_cluster: Option<&str>) -> Option<String> {
    if let Some(before) = old_cluster
        && new_cluster != old_cluster
    {
        let now = new_cluster.unwrap_or("unknown");
        return Some(format!("this is the log of another cluster now: its ID was {before} and is {now}"));
    }
    let has_advanced = match (old_end, new_end) {
        // A new leader can shorten the log, but raises the term. Another server's log can be longer at a lower term.
        (Some(old), Some(new)) => new.term > old.term || new.index > old.index,
        (None, Some(_)) => true,
        (_, None) => false,
    };
    if has_advanced {
        return None;
    }
    Some(format!("the log was replaced: it ended with {} and ends with {}", end_words(old_end), end_words(new_end)))
}

fn end_words(end: Option<LogEnd>) -> String {
    end.map_or("no entry".into(), |end| format!("entry {} of term {}", end.index, end.term))
}

/// Prints the findings of a growing log, each only once.
pub(super) struct FindingLines<'o> {
    output: &'o Output,
    fail_on: FailOn,
    pub feed: FindingFeed,
    refusals: HarmlessRefusals,
}

impl<'o> FindingLines<'o> {
    pub fn new(output: &'o Output, fail_on: FailOn) -> Self {
        FindingLines { output, fail_on, feed: FindingFeed::default(), refusals: HarmlessRefusals::default() }
    }

    pub fn print_verdict(&self, verdict: ScopedVerdict<'_>, reporter: &Reporter) -> Result<(), Error> {
        if self.output.style.format == Format::Table {
            return self.output.cards(&[text::verdict(verdict)]);
        }
        // Each line of stdout must be a finding, so the verdict goes to stderr.
        for line in verdict.lines() {
            reporter.note(line);
        }
        Ok(())
    }

    /// Prints the findings that have not been printed yet.
    pub fn print_new(&mut self, answer: &AuditAnswer) -> Result<(), Error> {
        if self.output.style.format == Format::Table {
            let cards = self.new_cards(answer);
            return self.output.cards(&cards);
        }
        let mut rows = Vec::new();
        for finding in answer.report().all_findings() {
            if self.feed.is_new(finding) {
                rows.push(FindingJson::new(finding, answer.negative_children()));
            }
        }
        if rows.is_empty() { Ok(()) } else { self.output.records(COLUMNS, &rows) }
    }

    /// Returns a line for each update of an earlier fault, then the new faults in full, and then the other findings.
    /// `FindingFeed::is_new` remembers each finding that it is asked about.
    fn new_cards(&mut self, answer: &AuditAnswer) -> Vec<Card> {
        let report = answer.report();
        let fail_on = self.fail_on;
        let mut text = AuditCards::new(answer, TextOptions { fail_on, explains_all: true, ..TextOptions::default() });
        let mut updates = Card::default();
        let mut new_faults: Vec<&Fault> = Vec::new();
        for fault in &report.faults {
            let is_new_fault = fault.findings.first().is_some_and(|first| self.feed.is_new(first));
            if is_new_fault {
                new_faults.push(fault);
            }
            for finding in fault.later_negatives().chain(first_of_each_group(fault)) {
                let is_new_finding = self.feed.is_new(finding);
                if is_new_finding
                    && !is_new_fault
                    && let Some(line) = update_line(fault, finding, text.names())
                {
                    updates.sentences(line);
                }
            }
        }
        text.cards.push(updates);
        if report.has_baseline {
            text.cards.push(Card::of_sentences(baseline::comparison(&new_faults, fail_on).lines()));
        }
        text.add_faults(new_faults);

        let mut others: Vec<_> = report.findings.iter().filter(|finding| self.feed.is_new(finding)).collect();
        let folded_refusals = self.refusals.fold(&mut others, Instant::now());
        text.add_findings(others, true);
        text.cards.push(Card::of_sentences(folded_refusals));
        text.cards
    }
}

/// Returns the first finding of each task group in a fault.
fn first_of_each_group(fault: &Fault) -> impl Iterator<Item = &Finding> {
    let mut seen = HashSet::new();
    fault.findings.iter().filter(move |finding| finding.group.as_ref().is_some_and(|group| seen.insert(group)))
}

/// Describes a later finding of a fault that has already been printed.
fn update_line(fault: &Fault, finding: &Finding, names: &JobNames) -> Option<String> {
    if finding.group.is_some() {
        return Some(words::finding_among(finding, names));
    }
    Some(format!("{}: {}", names.of(&fault.key()), words::negative_sentence(finding)?))
}
