//! The timeline: what people did, and where problems began and ended, in the order of the log.

use std::cmp::Reverse;

use super::text::{cell, table};
use super::{ReportSource, acts};
use crate::doctor::{Mark, Problem};
use crate::report::fit::Allowance;
use crate::report::outline::{NumberedIncident, ReportClock, check_words, numbers};
use crate::report::postmortem::PostMortem;
use crate::words::counted;
use crate::words::times::TimeStyle;

const ROWS: usize = 200;
/// An incident with more problems gets one row for its start, and one for its end.
pub(super) const FEW_PROBLEMS: usize = 4;

/// If there is no room for every row, other acts are left out first, then related ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RowKind {
    Cause,
    /// An act that may have caused a problem.
    Suspect,
    Ended,
    Began,
    /// An act on an object that has a problem, or is about to.
    RelatedAct,
    OtherAct,
}

pub(super) struct PostMortemRow {
    pub at: Mark,
    pub kind: RowKind,
    pub text: String,
    /// The numbers of its incidents, in order. Rows of incidents with high numbers are left out first.
    pub incidents: Vec<usize>,
}

pub(super) fn section(
    mortem: &PostMortem,
    source: &ReportSource,
    incidents: &[NumberedIncident<'_>],
    parts: usize,
) -> String {
    let major = Vec::from_iter(incidents.iter().filter(|one| !one.is_minor));
    let (mut rows, clock) = (acts::rows(mortem, &major, source.is_filtered), ReportClock { today: mortem.doctor.at });
    rows.extend(major.iter().flat_map(|incident| effects(incident)));
    if rows.is_empty() {
        return String::new();
    }
    rows.sort_by_cached_key(|row| {
        (row.kind.max(RowKind::Began), row.incidents.first().copied(), Reverse(row.at.index), row.text.clone())
    });
    let (kept, rest) = Allowance::new(ROWS, parts).take(&rows);
    let mut kept = Vec::from_iter(kept);
    // A problem can begin before the entry that reports it, so times decide where all rows have one.
    let has_times = kept.iter().all(|row| row.at.time.is_some());
    kept.sort_by_key(|row| {
        let second = row.at.time.filter(|_| has_times).map(|time| time.as_second());
        (second, row.at.index, row.kind < RowKind::RelatedAct, row.kind)
    });
    let cells = Vec::from_iter(kept.iter().map(|row| row.cells(clock)));
    let time =
        clock.today.time.map_or_else(|| "Time".to_owned(), |time| format!("Time ({})", TimeStyle::Zone.of(time)));
    let mut text = format!("## Timeline\n\n{}", table([&time, "Entry", "Kind", "What", "Incident"], &cells));
    if !rest.is_empty() {
        let more = counted(rest.len(), "more row");
        text += &format!("\nThere is no room for {more}. See `raftscope history` and `raftscope doctor --all`.\n");
    }
    text
}

impl PostMortemRow {
    fn cells(&self, clock: ReportClock) -> [String; 5] {
        let time = self.at.time.map(|_| clock.time(self.at)).unwrap_or_default();
        let entry =
            format!("{}{}", self.at.index, if self.at.or_earlier && time.is_empty() { " or earlier" } else { "" });
        let kind = match self.kind {
            RowKind::Cause => "**cause**",
            RowKind::Suspect => "came before",
            RowKind::Began => "problem began",
            RowKind::Ended => "problem ended",
            RowKind::RelatedAct | RowKind::OtherAct => "act",
        };
        [time, entry, kind.to_owned(), cell(&self.text), numbers(self.incidents.iter().copied())]
    }
}

fn effects(NumberedIncident { number, incident, .. }: &NumberedIncident<'_>) -> Vec<PostMortemRow> {
    let row = |at, kind, text| PostMortemRow { at, kind, text, incidents: vec![*number] };
    let named = |problem: &Problem| format!("{}: {}", problem.object_name(), check_words(&problem.check));
    let problems = incident.notable_problems();
    if problems.len() <= FEW_PROBLEMS {
        let ends = |problem: &&Problem| {
            let began = row(problem.since, RowKind::Began, named(problem));
            [Some(began), problem.until.map(|until| row(until, RowKind::Ended, named(problem)))]
        };
        return problems.iter().flat_map(ends).flatten().collect();
    }
    let all = counted(problems.len(), "problem");
    let first = problems.iter().min_by_key(|problem| (problem.since.time, problem.since.index));
    let last = problems.iter().max_by_key(|problem| (problem.open, problem.until.map(|until| until.index)));
    let began = first.map(|first| row(first.since, RowKind::Began, format!("{} (the first of {all})", named(first))));
    let ended =
        last.and_then(|last| Some(row(last.until?, RowKind::Ended, format!("{} (the last of {all})", named(last)))));
    began.into_iter().chain(ended).collect()
}
