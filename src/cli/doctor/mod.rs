//! The `doctor` command reports what is wrong with jobs, nodes and the cluster, since when, and what led to it.
//!
//! This file runs a doctor and an audit on one replay and combines their results. `text.rs` writes the incidents as
//! text, `subject.rs` answers `doctor NAME` for a job without problems, and `follow.rs` implements `--follow`.

mod follow;
mod subject;
pub(super) mod text;

use std::path::Path;

use clap::Args;
use raftscope::audit::report::{AuditPlan, AuditReport, AuditVerdict, FailOn};
use raftscope::doctor::{Doctor, DoctorReport, Mark, Problem};
use raftscope::error::Error;
use raftscope::filter::Filter;
use raftscope::ledger::LedgerFile;
use raftscope::metrics::{self, Observation};
use raftscope::record::AuditOptions;
use raftscope::render::Format;
use raftscope::replay::{Purpose, Replay, Subscriber};
use raftscope::rows::LogBodies;
use raftscope::types::Index;

use super::ask::AskFlags;
use super::audit::audit_replay;
use super::exit::Exit;
use super::flags::{self, Output, Query};
use super::follow::metrics::MetricsFlags;
use super::terminal::Reporter;
use subject::SubjectState;
use text::ProblemText;

/// The columns of a problem in CSV.
const COLUMNS: &str = "check severity open namespace object since until seconds outage text cause next id incident";

/// What is wrong with jobs, nodes and the cluster, since when, and why.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope doctor [OPTIONS] [NAME] [PATH]",
    mut_arg("format", |format| format.value_parser(flags::formats_and_metrics())),
    before_help = "Examples:
  raftscope doctor server/raft
  raftscope doctor --all report server/raft
  raftscope doctor --until 120 --format json server/raft
  raftscope doctor --format prometheus server/raft"
)]
pub struct DoctorCommand {
    #[command(flatten)]
    ask: AskFlags,
    /// Also list the problems that ended, and every problem of an incident.
    #[arg(long)]
    all: bool,
    /// Keep printing problems as they open and end on a running server.
    #[arg(long, conflicts_with = "limit")]
    follow: bool,
    #[command(flatten)]
    query: Query,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    metrics: MetricsFlags,
}

impl DoctorCommand {
    pub fn run(mut self, reporter: &Reporter) -> Result<Exit, Error> {
        self.query.rows.filter.take_objects();
        let path = self.ask.narrow(&mut self.query, "doctor")?;
        match LedgerFile::open(&path)? {
            Some(_) if self.follow => {
                return Err(Error::Usage("--follow needs a server's directory, not a ledger".into()));
            }
            Some(ledger) => return self.of_ledger(&ledger, &path, reporter),
            None if self.follow => {
                self.query.look_up_name(&path, reporter)?;
                return self.follow_log(&path, reporter);
            }
            None => {}
        }
        let Some(mut replay) = self.query.open(&path, Purpose::History, reporter)? else {
            let report = DoctorReport::new(Vec::new(), &[], Mark::default(), false, &path);
            return match self.output.wants_metrics {
                true => self.print_metrics(&Observation::of_nothing(report)),
                false => self.print(report, None, None, None, reporter),
            };
        };
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut doctor = Doctor::new(&replay, &bodies);
        let plan = AuditPlan { fail_on: FailOn::default(), filter: &Filter::default(), types: &self.query.rows.types };
        let subject = self.subject_in_log(&replay);
        let mut watched = subject::watch_job(subject.as_ref(), &replay, &bodies);
        let mut subscribers: Vec<&mut dyn Subscriber> = vec![&mut doctor];
        if let Some((watch, history)) = &mut watched {
            subscribers.extend([watch as &mut dyn Subscriber, history]);
        }
        let audit = audit_replay(&plan, &mut replay, AuditOptions::default(), &mut subscribers, reporter)?;
        let idle = watched
            .and_then(|(watch, history)| watch.finish(&history.acts))
            .map(|idle| SubjectState::Idle(Box::new(idle)));
        let state = idle.or_else(|| doctor.health(subject.as_ref()?, replay.state()).map(SubjectState::Health));
        replay.reached.reasons().into_iter().for_each(|reason| reporter.warn(reason));
        if self.all && replay.base.index() > Index(0) {
            let has_earlier_entries = replay.holdings.bounds.is_some_and(|(first, _)| first < replay.base.index());
            let hint = if has_earlier_entries { "; an older backup with --backup FILE can show more" } else { "" };
            reporter.note(format!("problems that ended before entry {} are not listed{hint}", replay.base.index()));
        }
        let mut report = report(&doctor, &audit, &replay, &path);
        let exit = if self.output.wants_metrics {
            let filter = &self.query.rows.filter;
            report.filter(filter, Some(&replay))?;
            self.print_metrics(&Observation::of_replay(report, &doctor, &replay, filter))
        } else {
            self.print(report, state, Some(&replay), replay.since(), reporter)
        };
        if self.output.style.format == Format::Table && matches!(exit, Ok(Exit::Findings)) {
            super::pipe::explain_suggestions(&path, reporter);
        }
        // To free a large state takes a while, and the program ends now.
        std::mem::forget((replay, doctor));
        exit
    }

    fn of_ledger(&self, ledger: &LedgerFile, path: &Path, reporter: &Reporter) -> Result<Exit, Error> {
        let mut stored = super::ledger::diagnosis(ledger, path, &self.query, self.all, reporter)?;
        if self.output.wants_metrics {
            stored.report.filter(&self.query.rows.filter, None)?;
            return self.print_metrics(&Observation::of_ledger(stored.report, ledger)?);
        }
        let state = self.state_in_ledger(ledger, &stored)?;
        self.print(stored.report, state, None, stored.span.entries.map(|(first, _)| first), reporter)
    }

    /// The metrics carry the verdict. A failure would keep cron from publishing them just when they matter.
    fn print_metrics(&self, observation: &Observation) -> Result<Exit, Error> {
        let limit = self.metrics.limit().min(self.query.rows.limit.unwrap_or(usize::MAX));
        self.output.ready_text(&metrics::text(observation, limit)?)?;
        Ok(Exit::Success)
    }

    fn print(
        &self,
        mut report: DoctorReport,
        state: Option<SubjectState>,
        replay: Option<&Replay>,
        since: Option<Index>,
        reporter: &Reporter,
    ) -> Result<Exit, Error> {
        let open = |report: &DoctorReport| report.problems.iter().filter(|problem| problem.open).count();
        let (all_open, is_table) = (open(&report), self.output.style.format == Format::Table);
        report.filter(&self.query.rows.filter, replay)?;
        // A narrower filter can hide the problems of a job.
        let is_certain =
            |state: &SubjectState| matches!(state, SubjectState::Idle(_)) || self.query.rows.filter.has_only_names();
        let state = state.filter(is_certain);
        report.summary = state.as_ref().and_then(|state| state.sentence(&report));
        report.condition = state.filter(|_| replay.is_some()).and_then(|state| state.condition(&report));
        match report.summary.as_ref().filter(|_| !reporter.is_quiet()) {
            Some(summary) if is_table => self.output.text(&format!("{summary}.\n\n"))?,
            Some(summary) => reporter.note(summary),
            None => {}
        }
        let verdict = match report.problems.iter().any(Problem::is_open_error) {
            true => AuditVerdict::Findings,
            false if report.complete => AuditVerdict::Clean,
            false => AuditVerdict::Inconclusive,
        };
        let is_in_range = |problem: &Problem| problem.until.is_none_or(|until| Some(until.index) >= since);
        report.problems.retain(|problem| problem.open || ((self.all || is_table) && is_in_range(problem)));
        report.problems.truncate(self.query.rows.limit.unwrap_or(usize::MAX));
        match self.output.style.format {
            Format::Table if reporter.is_quiet() && verdict == AuditVerdict::Clean => {}
            Format::Table => {
                let mut words = ProblemText::new(&report, &self.output.style);
                words.open(self.all);
                if self.all {
                    words.resolved();
                }
                words.totals(all_open - open(&report), self.all);
                self.output.ready_text(&words.text)?;
            }
            Format::Json => self.output.document(&report)?,
            _ => self.output.records(COLUMNS, &report.problems)?,
        }
        Ok(self.query.replay.exit(verdict))
    }
}

/// Combines the results of a doctor and an audit that subscribed to the same replay.
pub(super) fn report(doctor: &Doctor<'_>, audit: &AuditReport, replay: &Replay, path: &Path) -> DoctorReport {
    let problems = doctor.problems(replay.state());
    DoctorReport::new(problems, &audit.faults, doctor.now(), audit.complete && doctor.is_complete(), path)
        .suggesting_backups(&replay.evidence)
}
