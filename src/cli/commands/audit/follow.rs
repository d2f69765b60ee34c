//! `audit --follow` prints each finding once, and the summary at the end.
//!
//! A replay cannot continue over several logs or an altered one. Those are audited again whenever they change.

use std::collections::HashSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftscope::audit::answer::json::FindingJson;
use raftscope::audit::fault::Fault;
use raftscope::audit::finding::Finding;
use raftscope::audit::report::FailOn;
use raftscope::audit::words;
use raftscope::audit::words::verdict::ScopedVerdict;
use raftscope::error::Error;
use raftscope::evidence::{self, LogEnd};
use raftscope::render::Format;
use raftscope::replay::follow::StartCause;
use raftscope::run::auditor::AuditAnswer;
use raftscope::run::feed::{FindingFeed, HarmlessRefusals};

use super::print::COLUMNS;
use super::{AuditCommand, text};
use crate::cli::args::source::EvidenceSource;
use crate::cli::commands::follow::{self, StopSignal};
use crate::cli::error::CommandError;
use crate::cli::legacy::baseline;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::pager;
use crate::cli::output::terminal::Reporter;

pub const INTERVAL: Duration = Duration::from_millis(500);

/// Where the newest of the followed logs ended at the last look, and where it ends now.
pub type LogEnds = [Option<LogEnd>; 2];

/// Calls `look`, and again whenever the log has grown, until it returns an exit code or somebody presses Ctrl-C.
pub fn on_each_change(
    interval: Duration,
    paths: &[PathBuf],
    reporter: &Reporter,
    mut look: impl FnMut(LogEnds) -> Result<Option<Exit>, CommandError>,
) -> Result<Exit, CommandError> {
    pager::never();
    let signal = StopSignal::listen()?;
    let end = || {
        let ends = paths.iter().map(|path| evidence::last_entry(path)).collect::<Result<Vec<_>, _>>()?;
        Ok::<_, CommandError>(ends.into_iter().flatten().max_by_key(|end| (end.term, end.index)))
    };
    // Before the first look: what comes in between is looked at again.
    let mut last = end()?;
    let mut failure = None;
    let mut done = look([None, last])?;
    while done.is_none() {
        if signal.wait(interval) {
            return Ok(signal.exit());
        }
        let looked = end().and_then(|now| {
            done = if now == last { None } else { look([last, now])? };
            last = now;
            Ok(())
        });
        // A server may restart, or write too fast for one read.
        let words = match looked {
            Err(error) if matches!(error.cause, Error::Output(_)) => return Err(error),
            looked => looked.err().map(|error| error.to_string()),
        };
        if let Some(words) = words.as_ref().filter(|_| words != failure) {
            reporter.warn(format!("{words}; it is tried again"));
        }
        failure = words;
    }
    Ok(done.unwrap_or(Exit::Success))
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
        self.audit_each_change(source, &if reporter.is_quiet() { reporter.muted() } else { reporter.clone() })
    }

    fn audit_each_change(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Exit, CommandError> {
        follow::check_format(&self.output, "findings")?;
        let mut last: Option<AuditAnswer> = None;
        let mut findings = FindingLines::new(&self.output, self.fail_on);
        // The notes about the evidence are the same each time.
        let quiet = reporter.quieter();
        let exit = on_each_change(self.old.interval.unwrap_or(INTERVAL), source.paths(), reporter, |ends| {
            let answer = self.ask(source, if last.is_some() { &quiet } else { reporter })?.answer;
            let evidence = &answer.report().evidence;
            if let Some(last) = &last
                && let Some(why) = exchanged(ends, [last.report().evidence.cluster.clone(), evidence.cluster.clone()])
            {
                reporter.warn(format!("{}: {why}", evidence.path));
                findings.feed.start_over(StartCause::Replaced);
            }
            findings.feed.forget_before(evidence.first_index.unwrap_or_default(), &answer.report().all_findings());
            findings.print_new(&answer)?;
            if last.replace(answer).is_none() {
                reporter.note("waiting for new entries; Ctrl-C ends with the summary");
            }
            Ok(None)
        })?;
        if let Some(answer) = last {
            findings.summary(answer.scoped_verdict(), reporter)?;
        }
        Ok(exit)
    }
}

/// Why the log is another one than before. `ids` are those of the cluster.
fn exchanged([before, now]: LogEnds, ids: [Option<Arc<str>>; 2]) -> Option<String> {
    if let [Some(before), now] = &ids
        && now.as_ref() != Some(before)
    {
        let now = now.as_deref().unwrap_or("unknown");
        return Some(format!("this is the log of another cluster now: its ID was {before} and is {now}"));
    }
    let place = |end: LogEnd| (end.term, end.index);
    // A new leader may take entries back, and adds others of a higher term. Another store can have a lower term.
    let is_older = now.map(place) <= before.map(place) && now.map(|end| end.index) <= before.map(|end| end.index);
    let end =
        |end: Option<LogEnd>| end.map_or("no entry".into(), |end| format!("entry {} of term {}", end.index, end.term));
    is_older.then(|| format!("the log was replaced: it ended with {} and ends with {}", end(before), end(now)))
}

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

    pub fn summary(&self, verdict: ScopedVerdict<'_>, reporter: &Reporter) -> Result<(), CommandError> {
        if self.output.style.format == Format::Table {
            return Ok(self.output.ready_text(&text::summary(verdict, &self.output.style))?);
        }
        // Each line of stdout is a finding.
        for line in verdict.lines() {
            reporter.note(line);
        }
        Ok(())
    }

    /// Prints the findings that are new. People see faults.
    pub fn print_new(&mut self, answer: &AuditAnswer) -> Result<(), Error> {
        let report = answer.report();
        let FindingLines { output, fail_on, feed, refusals } = self;
        let mut is_new = |finding: &Finding| feed.is_new(finding);
        if output.style.format != Format::Table {
            let new = report.all_findings().into_iter().filter(|finding| is_new(finding));
            let new: Vec<_> = new.map(|finding| FindingJson::new(finding, answer.negative_children())).collect();
            return if new.is_empty() { Ok(()) } else { Ok(output.records(COLUMNS, &new)?) };
        }
        let mut new: Vec<&Fault> = Vec::new();
        let mut updates = String::new();
        for fault in &report.faults {
            let is_new_fault = fault.findings.first().is_some_and(&mut is_new);
            let later = fault.later_negatives().chain(first_of_each_group(fault));
            let later: Vec<_> = later.filter(|finding| is_new(finding)).collect();
            if is_new_fault {
                new.push(fault);
                continue;
            }
            for line in later.into_iter().filter_map(|finding| update_line(fault, finding)) {
                text::line(&mut updates, 0, &line, &output.style);
            }
        }
        if report.has_baseline {
            updates += &baseline::comparison(&new, *fail_on);
        }
        let mut text = updates
            + &text::faults(new, |fault| *fail_on == FailOn::New && fail_on.fails_by(fault), answer, &output.style);
        let mut others: Vec<_> = report.findings.iter().filter(|finding| is_new(finding)).collect();
        let folded = refusals.fold(&mut others, Instant::now());
        text::others(&mut text, others, true, &output.style);
        for sentence in &folded {
            text::line(&mut text, 0, sentence, &output.style);
        }
        if text.is_empty() { Ok(()) } else { Ok(output.ready_text(&text)?) }
    }
}

fn first_of_each_group(fault: &Fault) -> impl Iterator<Item = &Finding> {
    let mut seen = HashSet::new();
    fault.findings.iter().filter(move |finding| finding.group.as_ref().is_some_and(|group| seen.insert(group)))
}

/// Words a later finding of a fault that was printed before.
fn update_line(fault: &Fault, finding: &Finding) -> Option<String> {
    if finding.group.is_some() {
        return Some(words::finding(finding));
    }
    Some(format!("{}: {}", words::job_name(&fault.key()), words::negative_sentence(finding)?))
}
