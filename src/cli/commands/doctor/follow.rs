//! `doctor --follow` prints a problem when it opens, when its severity or its check changes, and when it ends.

use std::path::Path;

use raftscope::doctor::{Doctor, DoctorReport, IncidentWatch};
use raftscope::error::Error;
use raftscope::render::Format;
use raftscope::render::metrics::Observation;
use raftscope::run::auditor::continuous::{GrowingLog, Turn};
use raftscope::run::auditor::{AuditRequest, Auditor};
use raftscope::run::diagnosis::ProblemSource;
use raftscope::run::feed::ProblemFeed;
use raftscope::types::Index;

use super::cards::DiagnosisCards;
use super::{COLUMNS, DoctorCommand};
use crate::cli::commands::follow::check_format;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

impl DoctorCommand {
    pub(super) fn follow_log(&self, path: &Path, reporter: &Reporter) -> Result<Exit, CommandError> {
        if self.output.wants_metrics {
            return Err(CommandError::usage("--format prometheus prints once; with --follow, use --metrics-listen"));
        }
        check_format(&self.output, "problems")?;
        let selection = &self.selection;
        let reporter = &reporter.immediate();
        let plan = self.replay.follow_plan(&self.selection)?;
        let mut following = self.replay.follow(path, plan, reporter)?;
        let bodies = following.bodies();
        let mut feed = None;
        let server = self.metrics.serve(reporter)?;
        let mut watch = IncidentWatch::new(path.to_owned());
        while let Some(mut replay) = following.start()? {
            if feed.is_none() {
                selection.filter.check(&replay.evidence)?;
            }
            // Problems that have ended by this entry are not printed.
            let skipped_until = if self.all { replay.since().unwrap_or_default().prev() } else { Index(u64::MAX) };
            let feed = feed.get_or_insert_with(|| ProblemFeed::after(skipped_until));
            feed.start_over(following.cause());
            watch.start_over(following.cause(), &replay);
            let mut doctor = Doctor::new(&replay, &bodies);
            // The metrics quote the same problems, and must never hold a secret.
            if server.is_none() {
                doctor.set_secret_values(self.output.secret_values());
            }
            let mut auditor =
                Auditor::start(AuditRequest::new(&selection.filter, &selection.types), &replay, &bodies, None)?;
            let mut faults = Vec::new();
            while let Some(turn) =
                following.advance_or_wait(&mut replay, &mut auditor.subscribers(&mut [&mut doctor]))?
            {
                if turn == Turn::Unknown {
                    if let Some(server) = &server {
                        server.publish(None, following.failed_reads());
                    }
                    continue;
                }
                auditor.renew_faults(&mut faults, replay.state());
                let mut report = watch.diagnose(&mut doctor, &faults, &replay);
                ProblemSource::Log(&replay).select(&mut report, &selection.filter)?;
                if let Some(server) = &server {
                    let observation = Observation::of_replay(report.clone(), &doctor, &replay, &selection.filter);
                    server.publish(Some(observation), following.failed_reads());
                }
                report.problems = feed.news(report.problems, report.at);
                self.print_news(&report, reporter)?;
            }
        }
        Ok(following.exit())
    }

    fn print_news(&self, news: &DoctorReport, reporter: &Reporter) -> Result<(), Error> {
        if news.problems.is_empty() {
            return Ok(());
        }
        if self.output.style.format != Format::Table {
            return self.output.records(COLUMNS, &news.problems);
        }
        self.output.cards(&DiagnosisCards::new(news, reporter.is_verbose()).news())
    }
}
