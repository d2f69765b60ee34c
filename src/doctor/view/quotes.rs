//! Adds the output of tasks to a report, and keeps it short.

use std::collections::BTreeMap;

use super::report::DoctorReport;
use crate::cluster::acts::short;
use crate::doctor::problems::output::{OutputOrigin, QuotedOutput, keep_best_lines};
use crate::doctor::problems::problem::Problem;
use crate::doctor::types::commands::{LiveDetail, NomadCommand};
use crate::fsm::id::Id;
use crate::support::task_output::{MOST_LINES, SHORT_LINES, StreamExcerpt};

impl DoctorReport {
    /// Limits the number of quoted lines for each job. The `earlier` quotations have a separate limit.
    pub(crate) fn limit_quotes(&mut self, is_job_named: bool, earlier: &mut [QuotedOutput]) {
        let mut by_job = BTreeMap::<String, Vec<&mut QuotedOutput>>::new();
        for problem in &mut self.problems {
            let job = if is_job_named { String::new() } else { problem.object_name() };
            by_job.entry(job).or_default().extend(&mut problem.output);
        }
        let rolled_back = self.answer.rolled_back.iter_mut().flat_map(|version| &mut version.output);
        by_job.entry(String::new()).or_default().extend(rolled_back);
        for quotes in by_job.into_values().chain([earlier.iter_mut().collect()]) {
            keep_best_lines(quotes, if is_job_named { MOST_LINES } else { SHORT_LINES });
        }
    }
}

impl Problem {
    /// Stores the quotations, and suggests the stream that has the reason.
    pub(crate) fn quote(&mut self, quotes: Vec<QuotedOutput>, region: &str) {
        self.output = quotes;
        let namespace = self.namespace.as_deref().unwrap_or_default();
        if (self.quotes_error() || matches!(self.live_detail(), Some(LiveDetail::TaskLogs(_))))
            && let Some(command) = QuotedOutput::logs_command(&self.output, region, namespace)
        {
            self.record.links.live_detail = Some(Box::new(LiveDetail::TaskLogs(command)));
        }
    }

    pub(crate) fn note_deleted_logs(&mut self, alloc: &Id) {
        if matches!(self.live_detail(), Some(LiveDetail::TaskLogs(_))) {
            self.record.links.live_detail = Some(Box::new(LiveDetail::DeletedLogs { alloc: short(alloc) }));
        }
    }
}

impl QuotedOutput {
    /// Returns the command that prints the best stream, or `None` if no task has printed anything.
    pub(crate) fn logs_command(quotes: &[QuotedOutput], region: &str, namespace: &str) -> Option<NomadCommand> {
        let streams = quotes.iter().filter(|quote| quote.origin != OutputOrigin::Check);
        let best = streams.min_by_key(|quote| (!quote.has_reason, !quote.has_best_line()))?;
        let subcommand = if best.origin == OutputOrigin::Stdout { "alloc logs -stdout" } else { "alloc logs -stderr" };
        let command = NomadCommand::new(subcommand).in_region(region).in_namespace(namespace);
        Some(command.with(&best.allocation).with(&best.name))
    }

    pub(crate) fn new(allocation: String, origin: OutputOrigin, name: &str, excerpt: StreamExcerpt) -> Self {
        let StreamExcerpt { lines, has_reason, last_lines, condensed_lines } = excerpt;
        let (excerpt, ranks) = lines.into_iter().map(|line| (line.text, line.rank)).unzip();
        QuotedOutput {
            allocation,
            origin,
            name: name.to_owned(),
            lines: condensed_lines,
            excerpt,
            last_lines,
            ranks,
            has_reason,
        }
    }
}
