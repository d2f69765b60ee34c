//! Runs `audit --follow` on one server's log. The library has the loop, and this file prints what it finds.

use std::path::Path;

use raftscope::audit::answer::scope::AuditScope;
use raftscope::audit::fault::negative::NegativeTracker;
use raftscope::audit::report::AuditReport;
use raftscope::audit::words::verdict::ScopedVerdict;
use raftscope::error::Error;
use raftscope::follow::StartCause;
use raftscope::record::continuous::{ContinuousAudit, FindingListener};

use super::AuditCommand;
use super::follow::{FindingLines, INTERVAL};
use crate::cli::commands::follow::check_format;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

impl AuditCommand {
    pub(super) fn follow_log(&self, path: &Path, reporter: &Reporter) -> Result<Exit, Error> {
        check_format(&self.output, "findings")?;
        let reporter = &reporter.immediate();
        let plan = self.replay.follow_plan(&self.selection)?;
        let mut following = self.replay.follow(path, plan, reporter)?;
        following.interval = self.old.interval.unwrap_or(INTERVAL);
        let server = self.metrics.serve(reporter)?;
        let audit = ContinuousAudit { path, plan: self.plan(), options: self.options(), metrics: server.as_ref() };
        let mut printer = FindingPrinter { command: self, lines: FindingLines::new(&self.output, self.fail_on) };
        let (scope, report) = match audit.run(&mut following, &mut printer, reporter)? {
            Some(last) => last,
            None => (AuditScope::default(), AuditReport::of_nothing(path)?),
        };
        printer.lines.summary(ScopedVerdict { report: &report, scope: &scope }, reporter)?;
        Ok(following.exit())
    }
}

struct FindingPrinter<'c> {
    command: &'c AuditCommand,
    lines: FindingLines<'c>,
}

impl FindingListener for FindingPrinter<'_> {
    fn start_over(&mut self, cause: StartCause) {
        self.lines.feed.start_over(cause);
    }

    fn mark_known(&self, report: &mut AuditReport) {
        self.command.apply_baseline(report);
    }

    fn found(&mut self, report: &AuditReport, negatives: &NegativeTracker) -> Result<(), Error> {
        self.lines.print_new(report, negatives)
    }
}
