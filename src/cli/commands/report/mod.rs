//! The `report` command writes a post-mortem for people who do not have raftscope, as one HTML page or as Markdown.
//!
//! The library assembles the report. This file declares the options, writes the file and prints the messages.

use std::fs::File;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use raftscope::audit::report::AuditVerdict;
use raftscope::ledger::OutputFile;
use raftscope::report::assembly::{AssembledReport, HtmlOptions, ReportEvidence, ReportReach, ReportRequest};
use raftscope::report::{html, markdown};

use super::export::cannot_write;
use crate::cli::args::ask::AskFlags;
use crate::cli::args::invocation::{Invocation, OptionId};
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::live::{LiveFlag, LiveNeed};
use crate::cli::args::source::{EvidenceSource, ReplayRequest, SourceRequest, ledger};
use crate::cli::error::CommandError;
use crate::cli::legacy::db::LedgerFlag;
use crate::cli::legacy::report::ChartFlags;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;
use crate::cli::print;

/// Write a post-mortem or a weekly review, as HTML or Markdown.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope report [OPTIONS] -o <FILE> [NAME] [PATH]
       raftscope report [OPTIONS] --format markdown [NAME] [PATH]",
    before_help = "Examples:
  # Write a page about every incident in a log.
  raftscope report -o report.html server/raft
  # Write the post-mortem of the job web as Markdown.
  raftscope report -o post-mortem.md web server/raft
  # Review the last week of a ledger: how much of the time each service worked.
  raftscope report --since 7d -o week.html ledger.db
  # Print Markdown with local times.
  raftscope report --format markdown --tz Europe/Berlin server/raft"
)]
pub struct ReportCommand {
    #[command(flatten)]
    ask: AskFlags,
    /// Write the report to this file; `-` is standard output. An existing file is overwritten only if it is a report.
    #[arg(
        short = 'o',
        long,
        value_name = "FILE",
        required_unless_present = "format",
        required_if_eq("format", "html")
    )]
    output: Option<PathBuf>,
    /// Write this format. The default is markdown if FILE ends in .md, and otherwise html.
    #[arg(long, value_name = "FORMAT", ignore_case = true)]
    format: Option<ReportFormat>,
    /// Test the cause of each wrong count by replaying the log without that entry, or with its fault removed.
    #[arg(long)]
    prove: bool,
    #[command(flatten)]
    charts: ChartFlags,
    #[command(flatten)]
    db: LedgerFlag,
    #[command(flatten)]
    live: LiveFlag,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    selection: Selection,
    /// Show tokens, keys, environments and other secrets.
    #[arg(long)]
    unsafe_show_secrets: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ReportFormat {
    /// One self-contained page with charts.
    Html,
    /// Text to paste into a ticket. Without -o, it goes to standard output.
    #[value(alias = "md")]
    Markdown,
}

impl ReportFormat {
    fn of_name(file: &Path) -> Option<Self> {
        match &*file.extension()?.to_str()?.to_ascii_lowercase() {
            "html" | "htm" => Some(ReportFormat::Html),
            "md" | "markdown" => Some(ReportFormat::Markdown),
            _ => None,
        }
    }
}

impl ReportCommand {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        self.selection.add_options(&self.ask);
        let request = SourceRequest::new(invocation, &self.replay, &self.ask.operands, OperandForm::Name);
        let source = request.or_cluster(&self.live, LiveNeed::Diagnosis).resolve(&mut self.selection, reporter)?;
        let name = self.output.as_deref().filter(|name| *name != Path::new("-"));
        // The file is created first, so that a wrong name fails before the replay.
        let destination = match name {
            Some(name) => Some((name, OutputFile::create(name, is_report).map_err(|e| cannot_write(name, e))?)),
            None => None,
        };
        let AssembledReport { text, reach } = self.assemble(&source, reporter)?;
        if let Some((name, mut output)) = destination {
            let written = output.file.write_all(text.as_bytes()).and_then(|()| output.finish());
            written.map_err(|e| cannot_write(name, e))?;
            let format = match self.format() {
                format if ReportFormat::of_name(name) == Some(format) => "",
                ReportFormat::Html => ", which is an HTML file",
                ReportFormat::Markdown => ", which is a Markdown file",
            };
            reporter.note(format!("the report is in {}{format}", name.display()));
        } else {
            print(text.as_bytes())?;
        }
        match reach {
            ReportReach::Complete => return Ok(source.exit(AuditVerdict::Clean)),
            ReportReach::Incomplete => {
                reporter.warn("the evidence is incomplete: a fault could hide where it cannot be read");
            }
            ReportReach::NoCounts => reporter.warn("the problems were checked, but no count was"),
            ReportReach::NothingChecked => reporter.warn("nothing was checked"),
        }
        Ok(source.exit(AuditVerdict::Inconclusive))
    }

    fn format(&self) -> ReportFormat {
        self.format.or(self.output.as_deref().and_then(ReportFormat::of_name)).unwrap_or(ReportFormat::Html)
    }

    fn assemble(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<AssembledReport, CommandError> {
        let options =
            HtmlOptions { charts: self.charts.choice(), prove: self.prove, shows_secrets: self.unsafe_show_secrets };
        let request = ReportRequest {
            path: source.path(),
            filter: &self.selection.filter,
            types: &self.selection.types,
            limit: self.selection.limit,
            checks: source.checks(),
            html: (self.format() == ReportFormat::Html).then_some(options),
        };
        if let Some(ledger) = source.ledger() {
            let span = ledger::asked_span(ledger, &self.selection, &self.replay, reporter)?;
            return Ok(request.assemble(ReportEvidence::Ledger(ledger, &span), reporter)?);
        }
        if self.format() == ReportFormat::Markdown {
            let unused = [OptionId::Job, OptionId::All, OptionId::Prove, OptionId::UnsafeShowSecrets];
            source.invocation().warn_of_unused(&unused, "on a Markdown report; the HTML report uses it", reporter);
        }
        let Some(mut replay) = self.db.open(source, &self.selection, ReplayRequest::HISTORY, reporter)? else {
            return Ok(request.assemble(ReportEvidence::Nothing, reporter)?);
        };
        Ok(request.assemble(ReportEvidence::Replay(&mut replay), reporter)?)
    }
}

/// Returns true if a file begins as a report does. No other file may be overwritten.
fn is_report(file: File) -> bool {
    let marks = [markdown::MARK, html::MARK];
    let mut head = Vec::new();
    let is_read = file.take(marks.concat().len() as u64).read_to_end(&mut head).is_ok();
    is_read && marks.iter().any(|mark| head.starts_with(mark.as_bytes()))
}
