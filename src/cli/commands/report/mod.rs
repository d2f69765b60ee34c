//! The `report` command writes a post-mortem for people who do not have raftscope, as one HTML page or as Markdown.
//!
//! This file declares the options and gathers the data for the HTML page from a log. `report/text.rs` makes the
//! Markdown report of a log, and `report/ledger.rs` makes the report of a ledger.

mod ledger;
mod text;

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use raftscope::audit::report::{AuditPlan, AuditReport, FailOn};
use raftscope::audit::words;
use raftscope::diagnosis::{ClusterDiagnosis, DiagnosisQuestion, DiagnosisSource, diagnose};
use raftscope::doctor::DoctorReport;
use raftscope::entry::redact::{CredentialVariables, Redactor};
use raftscope::error::Error;
use raftscope::filter::{EntryType, Facts, JobFact};
use raftscope::history::why::{EntryProbe, Explanation};
use raftscope::ledger::OutputFile;
use raftscope::replay::clock::EntryTime;
use raftscope::replay::{Purpose, Replay, Subscriber};
use raftscope::report::acts::PersonActReader;
use raftscope::report::postmortem::{PostMortem, start_at};
use raftscope::report::track::Tracks;
use raftscope::report::{Chart, ExplainedEntry, LogView, ReportPage, html, markdown};
use raftscope::rows::LogBodies;
use raftscope::types::text::cut;
use raftscope::types::{Index, JobKey, Term};

use super::audit;
use super::export::cannot_write;
use crate::cli::args::ask::AskFlags;
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::live::LiveFlag;
use crate::cli::args::source::live::LiveNeed;
use crate::cli::args::source::options::CommandLine;
use crate::cli::args::source::{Source, SourceRequest};
use crate::cli::legacy::db::LedgerFlag;
use crate::cli::legacy::report::ChartFlags;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;
use crate::cli::print;

/// Of a page, in bytes, so that it can be sent around.
const LARGEST: usize = 2_000_000;
/// The page explains up to `ENTRIES` entries. Each shows up to `CHANGES` changes, whose cells are cut to `LETTERS`
/// characters.
const ENTRIES: usize = 60;
const CHANGES: usize = 24;
const LETTERS: usize = 160;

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

struct MadePage {
    text: String,
    complete: bool,
    /// Nothing was checked.
    is_empty: bool,
}

/// Draws a page with its full size budget, then with half of it, and so on, until the page is small enough. `draw`
/// receives the divisor of the budget.
fn fitted(draw: impl Fn(usize) -> String) -> String {
    [1, 2, 4, 8, 16, 32].into_iter().map(&draw).find(|page| page.len() < LARGEST).unwrap_or_else(|| draw(64))
}

impl ReportCommand {
    pub fn run(mut self, line: &CommandLine, reporter: &Reporter) -> Result<Exit, Error> {
        self.selection.add_options(&self.ask);
        let request = SourceRequest::new(line, &self.replay, &self.ask.operands, OperandForm::Name);
        let source = request.or_cluster(&self.live, LiveNeed::Diagnosis).resolve(&mut self.selection, reporter)?;
        let marks = [markdown::MARK, html::MARK];
        let is_report = |report: File| {
            let mut first = Vec::new();
            let is_read = report.take(marks.concat().len() as u64).read_to_end(&mut first).is_ok();
            is_read && marks.iter().any(|mark| first.starts_with(mark.as_bytes()))
        };
        let name = self.output.as_deref().filter(|name| *name != Path::new("-"));
        let create = |name| OutputFile::create(name, is_report).map_err(|e| cannot_write(name, e));
        let output = name.map(create).transpose()?;
        let MadePage { text, complete, is_empty } = match source.ledger() {
            Some(ledger) => self.of_ledger(ledger, source.path(), reporter)?,
            None if self.is_markdown() => self.markdown_of_log(&source, reporter)?,
            None => self.of_log(&source, reporter)?,
        };
        if let Some((name, mut output)) = name.zip(output) {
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
        if is_empty {
            reporter.warn("nothing was checked");
        } else if !complete {
            reporter.warn("the evidence is incomplete: a fault could hide where it cannot be read");
        }
        Ok(if complete || self.replay.allow_incomplete { Exit::Success } else { Exit::Incomplete })
    }

    fn format(&self) -> ReportFormat {
        self.format.or(self.output.as_deref().and_then(ReportFormat::of_name)).unwrap_or(ReportFormat::Html)
    }

    fn is_markdown(&self) -> bool {
        self.format() == ReportFormat::Markdown
    }

    fn of_log(&self, source: &Source, reporter: &Reporter) -> Result<MadePage, Error> {
        let replay = self.db.open(source, &self.selection, Purpose::History, reporter)?;
        let (full, mortem) = match replay {
            Some(mut replay) => {
                let (report, mortem) = self.examine(&mut replay, source, reporter)?;
                (self.page(report, &mortem, &mut replay, reporter)?, Some(mortem))
            }
            None => (ReportPage::new(audit::of_nothing(source.path())?, LogView::default()), None),
        };
        let text = fitted(|parts| {
            mortem.as_ref().map_or_else(|| html::page(&full), |mortem| html::post_mortem(&full, mortem, parts))
        });
        let complete = mortem.is_some_and(|mortem| mortem.diagnosis().is_answered());
        Ok(MadePage { text, complete, is_empty: full.report.nothing_checked.is_some() })
    }

    /// The first replay: wrong counts, problems and acts.
    fn examine(
        &self,
        replay: &mut Replay,
        source: &Source,
        reporter: &Reporter,
    ) -> Result<(AuditReport, PostMortem), Error> {
        let Selection { filter, types, limit, .. } = &self.selection;
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut history = PersonActReader::new(replay, &bodies, filter);
        let plan = AuditPlan { fail_on: FailOn::default(), filter, types };
        let run =
            &mut |replay: &mut Replay, own: &mut [&mut dyn Subscriber]| reporter.run_with(replay, own, &mut history);
        let log = DiagnosisSource::Log { replay, plan: &plan, prove: self.prove, run };
        let question =
            DiagnosisQuestion { checks: source.checks(), ..DiagnosisQuestion::for_report(filter, source.path()) };
        let ClusterDiagnosis { report: mut diagnosis, unlisted, audit, .. } = diagnose(log, &question, reporter)?;
        let mut report = audit.map_or_else(|| audit::of_nothing(source.path()), Ok)?;
        let open = |diagnosis: &DoctorReport| diagnosis.problems.iter().filter(|problem| problem.open).count();
        let all_open = unlisted + open(&diagnosis) + report.wrong_outside_filter.len();
        diagnosis.problems.retain(|problem| problem.until.is_none_or(|until| Some(until.index) >= replay.since()));
        let limit = limit.unwrap_or(usize::MAX);
        diagnosis.problems.truncate(limit);
        report.faults.truncate(limit);
        report.findings.truncate(limit);
        let start = match evidence.log.bounds() {
            Some((first, _)) => {
                let index = replay.since().unwrap_or_default().max(first);
                Some(start_at(index, |index| EntryTime::at(&*evidence.log, index).map(|at| at.map(|at| at.time)))?)
            }
            None => None,
        };
        let unlisted = all_open - open(&diagnosis);
        Ok((
            report,
            PostMortem::of_person_acts(diagnosis, unlisted, history.finish(), start)
                .with_checks(source.checks())
                .about(filter, self.selection.limit),
        ))
    }

    /// The second replay: the charts, and the entries that the page links to.
    fn page(
        &self,
        report: AuditReport,
        mortem: &PostMortem,
        replay: &mut Replay,
        reporter: &Reporter,
    ) -> Result<ReportPage, Error> {
        let Selection { filter, types, .. } = &self.selection;
        let mut tracks = Tracks::new(types.clone()).since(replay.since().unwrap_or_default()).thinned_for(&report);
        let entries = self.explained(&report, mortem, replay, &mut tracks, reporter)?;
        let left_out = Vec::from_iter(tracks.finish_thinning());
        self.charts.check(&tracks)?;
        let first = replay.since().unwrap_or(replay.base.index().max(Index(1)));
        let events = events(&report, &tracks, replay);
        let mut found: Vec<Chart> = Vec::new();
        for fault in &report.faults {
            let parent = Some(fault.key());
            let findings = fault.findings.iter().cloned();
            match found.iter_mut().find(|chart| chart.parent == parent) {
                Some(chart) => chart.findings.extend(findings),
                None => {
                    let changes = tracks.parents.remove(&fault.key()).unwrap_or_default();
                    found.push(Chart { parent, changes, findings: findings.collect() });
                }
            }
        }
        found.iter_mut().for_each(|chart| chart.findings.sort_by_key(|finding| finding.at.index));
        // Each child of a job that is periodic and dispatched counts as a parent too.
        tracks.parents.retain(|parent, changes| {
            self.charts.wants(parent)
                || changes.iter().any(|change| change.counts.is_some_and(|counts| counts != [0; 3]))
        });
        let is_asked_for = |(parent, changes): (JobKey, _)| {
            let mut facts = Facts::of(first, Term(0), EntryType::Snapshot);
            let [namespace, job] = [&parent.namespace, &parent.id].map(|text| Some(Cow::Borrowed(&**text)));
            facts.add_job(JobFact { namespace, parent: job.clone(), job, status: None });
            let is_asked_for = self.charts.wants(&parent) || filter.is_empty() || filter.matches(&facts, first);
            is_asked_for.then_some(Chart { parent: Some(parent), changes, findings: Vec::new() })
        };
        let mut others: Vec<Chart> = std::mem::take(&mut tracks.parents).into_iter().filter_map(is_asked_for).collect();
        let is_named = |chart: &Chart| chart.parent.as_ref().is_some_and(|parent| self.charts.names(parent));
        let changes = |chart: &Chart| chart.changes.len() + tracks.dropped_changes(chart.parent.as_ref());
        others.sort_by_cached_key(|chart| Reverse((is_named(chart), changes(chart))));
        let mut types: Vec<_> = tracks.types.into_iter().map(|(name, tally)| (name.to_string(), tally)).collect();
        types.sort_by_key(|(_, tally)| Reverse(tally.bytes));
        let mut jobs: Vec<_> = tracks.jobs.iter().map(|(job, tally)| (words::job_name(job), *tally)).collect();
        jobs.sort_by_key(|(_, tally)| Reverse(tally.entries));
        let log = LogView {
            range: (first, tracks.reached.unwrap_or(first).max(first)),
            cluster: Chart { changes: tracks.cluster, ..Chart::default() },
            found,
            others,
            terms: tracks.terms.into_iter().filter(|span| span.last_index >= first).collect(),
            bands: Vec::new(),
            times: tracks.times.into_iter().filter(|(index, _)| *index >= first).collect(),
            events,
            types,
            jobs,
            entries,
        };
        let (is_filtered, secrets_shown) = (!filter.is_empty(), self.unsafe_show_secrets);
        Ok(ReportPage { is_filtered, secrets_shown, left_out, ..ReportPage::new(report, log) })
    }

    /// Replays again for the tracks, and stops at each entry behind a finding to explain it.
    fn explained(
        &self,
        report: &AuditReport,
        mortem: &PostMortem,
        replay: &mut Replay,
        tracks: &mut Tracks,
        reporter: &Reporter,
    ) -> Result<Vec<ExplainedEntry>, Error> {
        // What the cards link to: the causes and symptoms first, in case there are too many.
        let of_faults =
            || report.faults.iter().flat_map(|fault| fault.findings.first().into_iter().chain(fault.later_negatives()));
        let findings = || of_faults().chain(&report.findings);
        let first = findings().flat_map(|f| [f.cause.as_ref().map(|cause| cause.at.index), Some(f.at.index)]);
        let then = findings().flat_map(|f| [f.leader_change.as_ref().map(|change| change.index), f.end()]);
        let mut indexes = BTreeSet::new();
        for index in first.chain(then).flatten().chain(mortem.entries()).filter(|index| *index > replay.base.index()) {
            if indexes.len() < ENTRIES {
                indexes.insert(index);
            }
        }
        let mut redactor = if self.unsafe_show_secrets { Redactor::showing() } else { Redactor::hiding() };
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut entries = Vec::new();
        let mut variables = CredentialVariables::default();
        variables.learn_replay(replay);
        redactor.learn_variables(|known| known.clone_from(&variables));
        replay.rewind()?;
        for index in indexes {
            let mut probe = EntryProbe::new(index, &bodies).knowing(variables);
            reporter.run_to(replay, index, &mut [&mut probe, tracks])?;
            variables = probe.take_variables();
            // An entry that is lost or cannot be decoded has a finding that says so.
            let Some(entry) = &probe.entry else { continue };
            let explanation = Explanation::new(entry, &bodies, &self.selection.types, &mut redactor, &replay.altered)?;
            let changes: Vec<_> = explanation.changes.iter().filter(|line| !line.is_index_only()).collect();
            entries.push(ExplainedEntry {
                index,
                lines: explanation.lines().iter().map(|line| cut(line, 8 * LETTERS).into_owned()).collect(),
                changes: changes
                    .iter()
                    .take(CHANGES)
                    .map(|line| line.texts().iter().map(|text| cut(text, LETTERS).into_owned()).collect())
                    .collect(),
                left_out: changes.len().saturating_sub(CHANGES),
            });
        }
        reporter.run_to(replay, replay.range.1, &mut [tracks])?;
        Ok(entries)
    }
}

/// Snapshots beside the log, restores and reconciles in it, and holes.
fn events(report: &AuditReport, tracks: &Tracks, replay: &Replay) -> Vec<(Index, &'static str)> {
    let usable = replay.evidence.snapshots.iter().filter(|snapshot| snapshot.is_usable());
    let mut events: Vec<_> = usable.map(|snapshot| (snapshot.info().index, "snapshot")).collect();
    events.retain(|(index, _)| !report.restores.contains(index));
    events.extend(report.restores.iter().map(|index| (*index, "restore")));
    events.extend(tracks.reconciles.iter().map(|index| (*index, "reconcile")));
    events.extend(report.evidence.gaps.iter().map(|gap| (gap.first_index, "gap")));
    events.sort();
    events.dedup();
    events
}
