//! Prints the front page of a ledger, with its open problems and its last acts.

use std::path::Path;

use raftscope::audit::report::AuditVerdict;
use raftscope::cluster::words::times::TimeStyle;
use raftscope::doctor::DoctorReport;
use raftscope::ledger::LedgerFile;
use raftscope::render::Format;
use raftscope::render::card::Card;
use raftscope::run::diagnosis::{ClusterDiagnosis, DiagnosisQuestion, DiagnosisSource, diagnose};
use raftscope::support::shell;

use super::FrontPage;
use crate::cli::args::source::ledger;
use crate::cli::commands::doctor::cards::DiagnosisCards;
use crate::cli::commands::doctor::tally::ProblemTally;
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

impl FrontPage {
    pub(super) fn of_ledger(
        &self,
        ledger: &LedgerFile,
        path: &Path,
        reporter: &Reporter,
    ) -> Result<AuditVerdict, CommandError> {
        let span = &ledger::asked_span(ledger, &self.selection, &self.replay, reporter)?;
        let source = DiagnosisSource::Ledger { ledger, span, has_ended_too: false };
        let question = DiagnosisQuestion::about_problems(&self.selection.filter, path);
        let ClusterDiagnosis { mut report, unlisted, .. } = diagnose(source, &question, reporter)?;
        report.problems.retain(|problem| problem.open);
        let verdict = verdict(&report);
        if self.output.style.format != Format::Table {
            self.output.document(&report)?;
        } else if !(reporter.is_quiet() && verdict == AuditVerdict::Clean) {
            let time = report.at.time.map(|time| format!(", {}", TimeStyle::Full.of(time))).unwrap_or_default();
            let heading = Card::new(format!("{}: a ledger, up to entry {}{time}", path.display(), report.at.index));
            let diagnosis = DiagnosisCards::new(&report, false);
            let tally = ProblemTally::new(&report, unlisted, usize::MAX, false);
            self.output.cards(&[heading, diagnosis.overview(), diagnosis.totals(&tally)])?;
            self.print_changes_of_ledger(ledger, span)?;
            let path = shell::quote(&path.to_string_lossy()).into_owned();
            let next = ["doctor --all", "history", "info", "report -o report.html"];
            self.print_next(&next.map(|command| format!("raftscope {command} {path}")))?;
        }
        Ok(verdict)
    }
}

/// As for a log, only a wrong count that does harm makes the exit code 1.
fn verdict(report: &DoctorReport) -> AuditVerdict {
    if report.problems.iter().any(|problem| problem.is_wrong_count() && problem.is_open_error()) {
        AuditVerdict::Findings
    } else if report.complete {
        AuditVerdict::Clean
    } else {
        AuditVerdict::Inconclusive
    }
}
