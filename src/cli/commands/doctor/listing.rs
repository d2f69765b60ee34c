//! Prints a diagnosis in the chosen format, and decides its verdict.

use raftscope::cluster::words::counted;
use raftscope::doctor::{DoctorReport, GateOutcome, GateVerdict, Problem};
use raftscope::render::Format;
use raftscope::render::card::Card;
use raftscope::run::diagnosis::{ClusterDiagnosis, UnmatchedId};
use raftscope::types::Index;
use serde::Serialize;

use super::COLUMNS;
use super::cards::DiagnosisCards;
use super::tally::ProblemTally;
use crate::cli::args::source::live::{EarlierFailure, LiveOrigin};
use crate::cli::args::source::verdict::Verdict;
use crate::cli::error::CommandError;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

fn verdict_of_report(report: &DoctorReport) -> Verdict {
    match &report.answer.gate {
        Some(gate) => verdict_of_gate(gate),
        None if report.problems.iter().any(Problem::is_open_error) => Verdict::Findings,
        None if report.is_answered() && report.is_examined => Verdict::Clean,
        None => Verdict::Inconclusive,
    }
}

pub fn verdict_of_gate(gate: &GateVerdict) -> Verdict {
    match gate.outcome {
        GateOutcome::Passed => Verdict::Clean,
        GateOutcome::Failed => Verdict::Findings,
        GateOutcome::Unknown => Verdict::Inconclusive,
    }
}

/// Prints the outcome of `--wait` and the status of the named object on stderr, for a format that has only problems.
fn note_answer(report: &DoctorReport, reporter: &Reporter) {
    match &report.answer.gate {
        Some(gate) if gate.outcome != GateOutcome::Passed => reporter.warn(gate.text.as_str()),
        Some(gate) if !reporter.is_quiet() => reporter.note(gate.text.as_str()),
        _ => {}
    }
    if let Some(summary) = &report.answer.summary {
        reporter.note(summary);
    }
}

fn gate_card(gate: &GateVerdict) -> Card {
    Card::new(&gate.text).abbreviated()
}

/// What a running cluster adds to a diagnosis.
#[derive(Default)]
pub struct LiveDetails<'l> {
    pub origin: Option<LiveOrigin<'l>>,
    pub earlier_failure: Option<EarlierFailure>,
}

impl LiveDetails<'_> {
    /// Names the cluster on stderr, for an answer that has no line of totals.
    pub fn note_origin(&self, reporter: &Reporter) {
        if let Some(origin) = self.origin {
            origin.note(reporter);
        }
    }
}

#[derive(Serialize)]
struct DoctorDocument<'d> {
    #[serde(flatten)]
    report: &'d DoctorReport,
    #[serde(skip_serializing_if = "Option::is_none")]
    earlier_failure: Option<&'d EarlierFailure>,
}

/// Prints a diagnosis, with the problems that `--all` and `--limit` choose.
#[derive(Default)]
pub struct ProblemListing<'l> {
    /// True to list the problems that ended too, and every problem of an incident.
    pub all: bool,
    pub limit: Option<usize>,
    pub live: LiveDetails<'l>,
}

impl ProblemListing<'_> {
    /// Prints the diagnosis, and returns its verdict.
    pub fn print(
        &self,
        diagnosis: ClusterDiagnosis,
        output: &Output,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        let ClusterDiagnosis { mut report, unlisted, since, unmatched_id, .. } = diagnosis;
        if let Some(UnmatchedId::PageOf(object)) = unmatched_id {
            reporter.warn(format!("that page is named after {object}, but the evidence shows no problem of it"));
        }
        let is_table = output.style.format == Format::Table;
        let is_empty = report.at.index == Index(0) && report.problems.is_empty();
        if !is_table || !report.is_examined || is_empty {
            self.live.note_origin(reporter);
        }
        let earlier_failure = self.live.earlier_failure.as_ref();
        if earlier_failure.is_some() && !is_table && output.style.format != Format::Json {
            reporter.note("this format has only problems; use --json to see the output of the earlier failure");
        }
        let verdict = verdict_of_report(&report);
        if !is_table {
            note_answer(&report, reporter);
        }
        // A table keeps the ended problems even without --all, because its totals count them.
        let is_in_range = |problem: &Problem| match (problem.until, since) {
            (Some(until), Some(since)) => until.index >= since,
            _ => true,
        };
        report.problems.retain(|problem| problem.open || ((self.all || is_table) && is_in_range(problem)));
        let limit = self.limit.unwrap_or(usize::MAX);
        let mut tally = ProblemTally::new(&report, unlisted, limit, self.all);
        tally.origin = self.live.origin.map(LiveOrigin::sentence);
        if !is_table && report.problems.len() > limit {
            reporter.note(format!("--limit leaves out {}", counted(report.problems.len() - limit, "problem")));
        }
        report.problems.truncate(limit);
        if reporter.is_verbose() {
            for problem in &mut report.problems {
                problem.add_reasoning();
            }
        }
        match output.style.format {
            Format::Table if reporter.is_quiet() && verdict == Verdict::Clean => {}
            Format::Table => output.cards(&self.cards(&report, &tally, is_empty, reporter))?,
            Format::Json => output.document(&DoctorDocument { report: &report, earlier_failure })?,
            _ => output.records(COLUMNS, &report.problems)?,
        }
        Ok(verdict)
    }

    /// `is_empty` is true if the evidence has no entries.
    fn cards(&self, report: &DoctorReport, tally: &ProblemTally, is_empty: bool, reporter: &Reporter) -> Vec<Card> {
        let diagnosis = DiagnosisCards::new(report, reporter.is_verbose());
        let gate = report.answer.gate.as_ref();
        let mut cards = vec![gate.map(gate_card).unwrap_or_default()];
        if is_empty && report.is_examined {
            cards.push(Card::new("There are no entries to examine, so there is no diagnosis."));
            return cards;
        }
        if !reporter.is_quiet() {
            cards.push(diagnosis.status());
        }
        if !report.is_examined {
            return cards;
        }
        cards.extend(diagnosis.findings(self.all, self.live.earlier_failure.as_ref()));
        cards.push(diagnosis.totals(tally));
        // After a rollback, no error is open, and the totals alone would read as a success.
        if let Some(gate) = gate
            && gate.outcome != GateOutcome::Passed
            && !report.problems.iter().any(Problem::is_open_error)
        {
            cards.push(gate_card(gate));
        }
        cards
    }
}
