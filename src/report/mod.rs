//! Writes reports to share with others: an HTML page, Markdown, SARIF and JUnit.
//!
//! The audit and the doctor decide what is wrong, and this module only shows it. `assembly/` gathers the data of a
//! report from the evidence. [`postmortem`] joins problems and acts, [`track`] follows the counters along a replay,
//! [`fit`] shortens what is too long, and [`html`] draws the page.

use jiff::Timestamp;

use crate::audit::finding::Finding;
use crate::audit::report::AuditReport;
use crate::audit::words;
use crate::cluster::words::times::TimeStyle;
use crate::evidence::window::TermSpan;
use crate::types::{Index, JobKey};

#[doc(hidden)]
pub mod acts;
#[doc(hidden)]
pub mod assembly;
mod axis;
mod basis;
mod facts;
mod faults;
pub mod fit;
pub mod html;
mod impact;
pub mod junit;
mod lanes;
mod length;
#[doc(hidden)]
pub mod markdown;
mod outline;
pub mod postmortem;
#[doc(hidden)]
pub mod review;
pub mod sarif;
mod sections;
mod stops;
mod thinning;
mod timeline;
mod title;
pub mod track;
mod unexamined;

use track::{CountChange, EntryTally};

/// The audit's data for an HTML page.
#[derive(Debug)]
pub struct ReportPage {
    pub report: AuditReport,
    /// This sentence says how many jobs are counted wrong, including those that the page does not list.
    pub totals: String,
    pub log: LogView,
    /// Each sentence says what the page leaves out, and how to get it.
    pub left_out: Vec<String>,
    /// True if the user asked about some jobs only.
    pub is_filtered: bool,
    pub secrets_shown: bool,
}

impl ReportPage {
    pub fn new(report: AuditReport, log: LogView) -> Self {
        let totals = words::totals(&report);
        let left_out = Vec::new();
        ReportPage { totals, report, log, left_out, is_filtered: false, secrets_shown: false }
    }
}

/// What the page shows of the log itself.
#[derive(Clone, Debug, Default)]
pub struct LogView {
    /// The first and last index of the charts.
    pub range: (Index, Index),
    pub cluster: Chart,
    /// The charts of the jobs with faults, beginning with those that are wrong now. Only periodic and parameterized
    /// jobs have changes to draw.
    pub found: Vec<Chart>,
    /// The charts of the other periodic and parameterized jobs, the busiest first.
    pub others: Vec<Chart>,
    pub terms: Vec<TermSpan>,
    /// The terms that the charts draw as shaded bands.
    pub bands: Vec<TermSpan>,
    pub times: Vec<(Index, Timestamp)>,
    /// Marks above the charts: snapshots, restores, reconciles and gaps.
    pub events: Vec<(Index, &'static str)>,
    /// Message types, those with the most bytes first.
    pub types: Vec<(String, EntryTally)>,
    /// Jobs, those with the most entries first.
    pub jobs: Vec<(String, EntryTally)>,
    /// The entries behind the findings, in order.
    pub entries: Vec<ExplainedEntry>,
}

impl LogView {
    /// Returns all charts, in the order of their numbers on the page.
    fn charts(&self) -> impl Iterator<Item = &Chart> {
        std::iter::once(&self.cluster).chain(&self.found).chain(&self.others)
    }

    /// Returns when an entry was written, as an axis shows it. It has the date if the log is longer than a day.
    fn clock(&self, index: Index) -> Option<String> {
        let position = self.times.partition_point(|(at, _)| *at <= index).checked_sub(1)?;
        let (_, time) = self.times.get(position)?;
        let style = if self.is_longer_than_a_day() { TimeStyle::DayAndMinute } else { TimeStyle::Clock };
        Some(style.of(*time))
    }

    fn is_longer_than_a_day(&self) -> bool {
        let (Some((_, first)), Some((_, last))) = (self.times.first(), self.times.last()) else { return false };
        last.as_second() - first.as_second() > 86_400
    }
}

/// Three counters along the log.
#[derive(Clone, Debug, Default)]
pub struct Chart {
    /// The job whose children are counted, or `None` for the chart of the whole cluster.
    pub parent: Option<JobKey>,
    pub changes: Vec<CountChange>,
    /// The findings that the chart marks.
    pub findings: Vec<Finding>,
}

impl Chart {
    pub fn lanes(&self) -> [&'static str; 3] {
        if self.parent.is_some() { ["Pending", "Running", "Dead"] } else { ["Jobs", "Allocations", "Evaluations"] }
    }

    pub fn name(&self) -> String {
        self.parent.as_ref().map_or_else(|| "all jobs".into(), words::job_name)
    }
}

/// An entry as `raftscope why` explains it; secrets are hidden already.
#[derive(Clone, Debug)]
pub struct ExplainedEntry {
    pub index: Index,
    /// The sentences of the explanation. The first one names the entry.
    pub lines: Vec<String>,
    /// The changed rows: table, row, change, field, before, after.
    pub changes: Vec<Vec<String>>,
    /// How many changes are not listed.
    pub left_out: usize,
}
