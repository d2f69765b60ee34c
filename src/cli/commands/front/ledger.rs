//! `raftscope LEDGER`: the open problems and the last acts that it has.

use std::collections::VecDeque;
use std::path::Path;

use raftscope::diagnosis::{DiagnosisQuestion, DiagnosisSource, diagnose};
use raftscope::doctor::Problem;
use raftscope::error::Error;
use raftscope::history::Wanted;
use raftscope::ledger::LedgerFile;
use raftscope::render::Format;
use raftscope::replay::range::{LogMoment, Range};
use raftscope::shell;
use raftscope::words::times::TimeStyle;

use super::FrontPage;
use crate::cli::args::source::ledger;
use crate::cli::commands::doctor::text::ProblemText;
use crate::cli::commands::history::EventLines;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

/// The page lists up to `LAST_ACTS` acts, and looks for them in the last `LAST_ENTRIES` entries.
const LAST_ACTS: usize = 5;
const LAST_ENTRIES: u64 = 100_000;

impl FrontPage {
    pub(super) fn of_ledger(&self, ledger: &LedgerFile, path: &Path, reporter: &Reporter) -> Result<Exit, Error> {
        let span = &ledger::asked_span(ledger, &self.selection, &self.replay, reporter)?;
        let source = DiagnosisSource::Ledger { ledger, span, has_ended_too: false };
        let found =
            &mut diagnose(source, &DiagnosisQuestion::about_problems(&self.selection.filter, path), reporter)?.report;
        found.problems.retain(|problem| problem.open);
        if self.output.style.format != Format::Table {
            self.output.document(&found)?;
        } else {
            let time = found.at.time.map(|time| format!(", {}", TimeStyle::Full.of(time))).unwrap_or_default();
            self.output.text(&format!("{}: a ledger, up to entry {}{time}\n\n", path.display(), found.at.index))?;
            let mut words = ProblemText::new(found, &self.output.style);
            words.headlines(&found.incidents(true), "`raftscope doctor`");
            words.totals(0, true);
            self.output.ready_text(&words.text)?;
            self.print_last_acts(ledger, found.at.index.0)?;
            let path = shell::quote(&path.to_string_lossy()).into_owned();
            let next = ["doctor --all", "history", "info", "report -o report.html"];
            let next: String = next.iter().map(|command| format!("  raftscope {command} {path}\n")).collect();
            self.output.ready_text(&format!("\nNext:\n{next}"))?;
        }
        // As for a log, only a wrong count that does harm makes the exit code 1.
        if found.problems.iter().any(|problem| problem.check == Problem::WRONG_COUNT && problem.is_open_error()) {
            return Ok(Exit::Findings);
        }
        Ok(if found.complete || self.replay.allow_incomplete { Exit::Success } else { Exit::Incomplete })
    }

    fn print_last_acts(&self, ledger: &LedgerFile, last: u64) -> Result<(), Error> {
        let since = last.checked_sub(LAST_ENTRIES).map(LogMoment::At);
        let span = ledger.event_span(&Range { since, ..self.selection.range }, ())?;
        let (wanted, mut acts) = (Wanted::default(), VecDeque::new());
        ledger.acts(&wanted, &span, &mut |page| {
            acts.extend(page.into_iter().filter(|act| wanted.takes_act(act)));
            acts.drain(..acts.len().saturating_sub(LAST_ACTS));
            Ok(())
        })?;
        if acts.is_empty() {
            return Ok(());
        }
        self.output.text("\nLast changes:\n")?;
        let mut lines = EventLines::new(wanted, &self.output);
        lines.print(acts.into(), &ledger.namesakes(&span)?)?;
        lines.finish().map(drop)
    }
}
