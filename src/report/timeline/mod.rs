//! Builds the rows of a timeline: what people did, and where problems began and ended. A row says only what was true at
//! its own time.

mod acts;
pub(super) mod problems;

use std::cmp::Reverse;

use super::fit::Allowance;
use super::outline::{ReportClock, ReportOutline, numbers};
use super::postmortem::PostMortem;
use crate::cluster::words::counted;
use crate::cluster::words::times::TimeStyle;
use crate::doctor::Mark;

const ROWS: usize = 200;
/// An incident with more problems gets one row for its start, and one for its end.
const FEW_PROBLEMS: usize = 4;

/// If there is no room for every row, other acts are left out first, then related ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RowKind {
    Cause,
    /// An act that added a symptom to a problem which has another cause.
    FurtherCause,
    Repair,
    /// An act that may have caused a problem.
    Suspect,
    Ended,
    Began,
    /// A problem got another symptom.
    Changed,
    /// An act that the reader asked about, or one on an object that has a problem or is about to.
    RelatedAct,
    OtherAct,
}

pub(super) struct PostMortemRow {
    at: Mark,
    pub kind: RowKind,
    text: String,
    /// The numbers of its incidents, in order. Rows of incidents with high numbers are left out first.
    incidents: Vec<usize>,
}

pub(super) struct TimelineTable {
    pub rows: Vec<PostMortemRow>,
    /// Says how many rows were left out, with commands in backticks.
    pub note: Option<String>,
}

impl TimelineTable {
    pub fn of(mortem: &PostMortem, outline: &ReportOutline<'_>, divisor: usize) -> Self {
        let mut rows = acts::rows(mortem, outline);
        rows.extend(outline.incidents.iter().flat_map(problems::rows));
        // Sort by importance to choose the rows that fit. All kinds up to `Began` are equally important.
        rows.sort_by_cached_key(|row| {
            (row.kind.max(RowKind::Began), row.incidents.first().copied(), Reverse(row.at.index), row.text.clone())
        });
        let left_out = Allowance::new(ROWS, divisor).truncate(&mut rows);
        // A problem can begin before the entry that reports it, so times decide where all rows have one.
        let has_times = rows.iter().all(|row| row.at.time.is_some());
        rows.sort_by_key(|row| {
            let second = if has_times { row.at.time.map(|time| time.as_second()) } else { None };
            (second, row.at.index, row.kind < RowKind::RelatedAct, row.kind)
        });
        let more = counted(left_out, "more row");
        let note = format!("There is no room for {more}. See `raftscope history` and `raftscope doctor --all`.");
        TimelineTable { rows, note: (left_out > 0).then_some(note) }
    }

    pub fn headings(clock: ReportClock) -> [String; 5] {
        let zone = clock.today.time.map(|time| format!(" ({})", TimeStyle::Zone.of(time))).unwrap_or_default();
        [&format!("Time{zone}"), "Entry", "Kind", "What", "Incident"].map(str::to_owned)
    }
}

impl RowKind {
    pub fn is_emphasized(self) -> bool {
        matches!(self, RowKind::Cause | RowKind::FurtherCause | RowKind::Repair)
    }
}

impl PostMortemRow {
    /// The cells are not escaped.
    pub fn cells(&self, clock: ReportClock) -> [String; 5] {
        let time = if self.at.time.is_some() { clock.time(self.at) } else { String::new() };
        let entry =
            format!("{}{}", self.at.index, if self.at.or_earlier && time.is_empty() { " or earlier" } else { "" });
        let kind = match self.kind {
            RowKind::Cause => "cause",
            RowKind::FurtherCause => "further cause",
            RowKind::Repair => "repair",
            RowKind::Suspect => "suspect",
            RowKind::Began => "problem began",
            RowKind::Changed => "symptom",
            RowKind::Ended => "problem ended",
            RowKind::RelatedAct | RowKind::OtherAct => "act",
        };
        [time, entry, kind.to_owned(), self.text.clone(), numbers(self.incidents.iter().copied())]
    }
}
