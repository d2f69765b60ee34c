//! Counts the problems of a diagnosis before `--limit` shortens their list.

use raftscope::doctor::DoctorReport;
use raftscope::run::diagnosis::open_and_ended;

/// The phrases of the last line of a diagnosis.
pub struct ProblemTally {
    /// Says what is open, including the problems beyond the limit.
    pub outcome: String,
    /// Counts the problems that the filter or the limit leaves out.
    pub unlisted: Option<String>,
    /// Counts the problems that ended, unless they were asked for.
    pub ended: Option<String>,
    /// Names the jobs whose problems keep returning, unless the ended problems are listed.
    pub returning: Option<String>,
    /// Says which running cluster was read.
    pub origin: Option<String>,
}

impl ProblemTally {
    /// `filtered` is the number of open problems that the filter has removed. The limit must not have been applied yet.
    pub fn new(report: &DoctorReport, filtered: usize, limit: usize, lists_ended: bool) -> Self {
        let cut = report.problems.get(limit..).unwrap_or_default();
        let cut_open = cut.iter().filter(|problem| problem.open).count();
        let cut_ended = if lists_ended { cut.len() - cut_open } else { 0 };
        // Jobs that were not read rule out an all-clear, as problems that were filtered out do.
        let possibly_open = if report.is_for_one_object() { 1 } else { filtered };
        ProblemTally {
            outcome: report.outcome_words(possibly_open),
            origin: None,
            unlisted: open_and_ended(filtered + cut_open, cut_ended),
            returning: if lists_ended { None } else { report.returning_words() },
            ended: if lists_ended { None } else { report.totals().ended_words() },
        }
    }
}
