//! Runs `audit --follow` on one server's log. The library has the loop, and this file prints what it finds.

use std::path::Path;

use raftscope::audit::finding::Finding;
use raftscope::error::Error;
use raftscope::replay::follow::StartCause;
use raftscope::run::auditor::AuditAnswer;
use raftscope::run::auditor::continuous::{ContinuousAudit, FindingListener};
use raftscope::types::Index;

use super::AuditCommand;
use super::follow::{FindingLines, INTERVAL};
use crate::cli::commands::follow::check_format;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

impl AuditCommand {
    pub(super) fn follow_log(&self, path: &Path, reporter: &Reporter) -> Result<Exit, CommandError> {
        check_format(&self.output, "findings")?;
        let reporter = &reporter.immediate();
        let plan = self.replay.follow_plan(&self.selection)?;
        let mut following = self.replay.follow(path, plan, reporter)?;
        following.interval = self.old.interval.unwrap_or(INTERVAL);
        let server = self.metrics.serve(reporter)?;
        let audit = ContinuousAudit { path, request: self.request(), metrics: server.as_ref() };
        let mut printer = FindingPrinter { lines: FindingLines::new(&self.output, self.fail_on) };
        let answer = match audit.run(&mut following, &mut printer, reporter)? {
            Some(answer) => answer,
            None => AuditAnswer::of_nothing(path)?,
        };
        printer.lines.print_verdict(answer.scoped_verdict(), reporter)?;
        Ok(following.exit())
    }
}

struct FindingPrinter<'c> {
    lines: FindingLines<'c>,
}

impl FindingListener for FindingPrinter<'_> {
    fn start_over(&mut self, cause: StartCause) {
        self.lines.feed.start_over(cause);
    }

    fn found(&mut self, answer: &AuditAnswer) -> Result<(), Error> {
        self.lines.print_new(answer)
    }

    fn compacted(&mut self, first: Index, remembered: &[&Finding]) {
        self.lines.feed.forget_before(first, remembered);
    }
}
