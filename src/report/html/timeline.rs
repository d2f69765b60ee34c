//! The timeline: a lane for each affected object, with its problems as bars and people's acts as dots.
//!
//! A lane unfolds into the same facts as a list, for keyboards, touch screens and screen readers. A report on a part of
//! the cluster also has the timeline as a table, and the report on one job needs no lanes.

use std::cmp::Reverse;

use maud::{Markup, html};

use super::PageContext;
use super::grid::{SHORTEST, TimeGrid, percent};
use super::look::{ENDED, ERROR, WARNING, look};
use super::section::PageSection;
use super::table::{TableRow, table};
use super::text::{Moments, command, more, visible, with_code};
use crate::cluster::words::{capitalized, counted};
use crate::doctor::{Mark, Problem, ProblemCause, ProblemObject};
use crate::report::axis::TimeAxis;
use crate::report::fit::Allowance;
use crate::report::lanes::{self, ActMark, TimelineLane};
use crate::report::outline::ReportClock;
use crate::report::postmortem::ReportSubject;
use crate::report::timeline::problems::problem_events;
use crate::report::timeline::{RowKind, TimelineTable};

/// The incidents after this many are folded.
const INCIDENTS: usize = 40;
/// The lanes of one incident after this many are folded.
const LANES_PER_INCIDENT: usize = 6;

/// Heights in pixels: the strip of dots, and each row of bars below it.
const DOTS: usize = 14;
const ROW: usize = 18;

/// The width of a letter as a percentage of the drawing, in a narrow window and in a wide one.
const NARROW_LETTER: f64 = 2.0;
const WIDE_LETTER: f64 = 0.68;

struct Drawing<'d> {
    grid: &'d TimeGrid<'d>,
    axis: &'d TimeAxis,
    moments: &'d Moments<'d>,
    divisor: usize,
}

struct Bar<'p> {
    problem: &'p Problem,
    left: f64,
    width: f64,
    row: usize,
}

pub fn section(context: &PageContext<'_>) -> Option<PageSection> {
    const ABOUT_LANES: &str = "the problems and the acts of each job and node";
    let PageContext { mortem, outline, divisor, .. } = *context;
    let events =
        outline.is_filtered.then(|| TimelineTable::of(mortem, outline, divisor)).filter(|table| !table.rows.is_empty());
    let has_lanes = outline.lists_problems() && !matches!(mortem.subject, ReportSubject::Job(_));
    let section = |body| PageSection::new("timeline", "Timeline", body);
    let Some(events) = events else {
        return has_lanes.then(|| section(all_lanes(context)).folded(ABOUT_LANES));
    };
    let body = html! {
        (rows(&events, outline.clock))
        @if has_lanes { (more(&capitalized(ABOUT_LANES), all_lanes(context))) }
    };
    Some(section(body).folded_if_long(events.rows.len(), counted(events.rows.len(), "event")))
}

fn rows(events: &TimelineTable, clock: ReportClock) -> Markup {
    let cells: Vec<_> = events.rows.iter().map(|row| row.cells(clock)).collect();
    let rows =
        events.rows.iter().zip(&cells).map(|(row, cells)| TableRow { cells, is_emphasized: row.kind.is_emphasized() });
    html! {
        (table("Timeline", &TimelineTable::headings(clock), rows))
        @if let Some(note) = &events.note { p.note { (with_code(note)) } }
    }
}

fn all_lanes(context: &PageContext<'_>) -> Markup {
    let PageContext { page, mortem, outline, moments, divisor, .. } = *context;
    let ends = |problem: &Problem| [Some(problem.since), problem.until, problem.cause.as_ref().map(ProblemCause::at)];
    let points: Vec<Mark> = mortem.doctor.problems.iter().flat_map(ends).flatten().chain([mortem.doctor.at]).collect();
    let grid = &TimeGrid::spanning(&points, page, mortem, divisor);
    let drawing = Drawing { grid, axis: &grid.axis, moments, divisor };
    let lanes = lanes::of(mortem, outline);
    let mut others = lanes::other_marks(&lanes, mortem);
    others.retain(|mark| !page.is_filtered && !drawing.axis.begins_after(mark.act.at));
    let groups: Vec<_> = lanes.chunk_by(|a, b| a.incident == b.incident).collect();
    let (shown, rest) = groups.split_at(groups.len().min(INCIDENTS));
    let (folded, left_out) = Allowance::new(400, divisor).take(rest);
    let lane_count = |groups: &[&[TimelineLane<'_>]]| groups.iter().map(|group| group.len()).sum();
    let mut room = Allowance::new(400, divisor);
    html! {
        p.legend {
            @for look in [ERROR, WARNING, ENDED] { span { span.key.(look.class) {} (look.sign) " " (look.name) } }
            span { span.dot { "●" } " proven cause of a problem" }
            span { span.dot { "○" } " other act" }
            span { "… may have begun earlier" }
            @if grid.has_gaps() { span { "dashed box: missing entries" } }
            span { "Open a lane to read it." }
        }
        (grid.ruler())
        @for group in shown { (drawing.group(group, &mut room)) }
        @if !rest.is_empty() {
            (more(&counted(lane_count(rest), "more lane"), html! {
                @for group in folded { (drawing.group(group, &mut room)) }
                (not_drawn(lane_count(left_out)))
            }))
        }
        @if !others.is_empty() { (drawing.lane(&[], &others)) }
    }
}

fn not_drawn(lanes: usize) -> Markup {
    html! {
        @if lanes > 0 {
            p.quiet { "This page has no room for " (counted(lanes, "more lane")) "; " (command("--filter job=NAME")) " draws one." }
        }
    }
}

fn lane_name(problem: &Problem) -> Markup {
    let kind = match problem.object_kind {
        ProblemObject::Job | ProblemObject::Scheduler | ProblemObject::Servers => "",
        ProblemObject::Node => "node ",
        ProblemObject::Service => "service ",
        ProblemObject::Variable => "variable ",
        ProblemObject::Volume => "volume ",
        ProblemObject::Plugin => "plugin ",
        ProblemObject::Token => "token ",
    };
    html! { @if !kind.is_empty() { span.quiet { (kind) } } (visible(&problem.object_name())) }
}

impl Drawing<'_> {
    fn group(&self, lanes: &[TimelineLane<'_>], room: &mut Allowance) -> Markup {
        let (shown, rest) = lanes.split_at(lanes.len().min(LANES_PER_INCIDENT));
        let (folded, left_out) = room.take(rest);
        html! {
            h3.quiet {
                @if let Some(number) = lanes.first().and_then(|lane| lane.incident) { "Incident " (number) } @else { "Routine drains" }
            }
            @for lane in shown { (self.lane(&lane.problems, &lane.marks)) }
            @if !rest.is_empty() {
                (more(&format!("{} of this incident", counted(rest.len(), "more lane")), html! {
                    @for lane in folded { (self.lane(&lane.problems, &lane.marks)) }
                    (not_drawn(left_out.len()))
                }))
            }
        }
    }

    fn lane(&self, all_problems: &[&Problem], all_marks: &[ActMark<'_>]) -> Markup {
        let problems = self.kept(all_problems, |problem| problem.open, |problem| problem.since);
        let marks = self.kept(all_marks, |mark| mark.is_cause, |mark| mark.act.at);
        let left_out = all_problems.len() - problems.len() + all_marks.len() - marks.len();
        let bars = self.bars(problems.into_iter().copied());
        let height = DOTS + bars.iter().map(|bar| (bar.row + 1) * ROW).max().unwrap_or_default();
        html! {
            details.track {
                summary {
                    span {
                        @if let Some(problem) = all_problems.first() { (lane_name(problem)) } @else { em { "Other acts" } }
                        @if left_out > 0 { span.quiet { " (in part)" } }
                    }
                    svg width="100%" height=(height) aria-hidden="true" {
                        (self.grid.background())
                        @for bar in &bars { (self.bar(bar, &bars)) }
                        (self.dots(&marks))
                    }
                }
                ol {
                    @if left_out > 0 {
                        li.quiet { (left_out) " more; see " (command("raftscope history")) " and " (command("raftscope doctor --all")) }
                    }
                    (self.event_list(&bars, &marks))
                }
            }
        }
    }

    /// Returns the items that a lane has room for, oldest first. It prefers important items, and then new ones.
    fn kept<'i, T>(&self, items: &'i [T], is_important: fn(&T) -> bool, at: fn(&T) -> Mark) -> Vec<&'i T> {
        let mut items: Vec<&T> = items.iter().collect();
        items.sort_by_key(|item| Reverse((is_important(item), at(item).index)));
        Allowance::new(128, self.divisor).truncate(&mut items);
        items.sort_by_key(|item| at(item).index);
        items
    }

    /// Lays out the problems as bars. Problems that overlap get separate rows.
    fn bars<'p>(&self, problems: impl Iterator<Item = &'p Problem>) -> Vec<Bar<'p>> {
        let mut row_ends: Vec<f64> = Vec::new();
        let mut bars = Vec::new();
        for problem in problems {
            let left = self.axis.percent(problem.since).min(100.0 - SHORTEST);
            let right = problem.until.map_or(100.0, |until| self.axis.percent(until));
            let row = row_ends.iter().position(|end| *end <= left).unwrap_or(row_ends.len());
            match row_ends.get_mut(row) {
                Some(end) => *end = right,
                None => row_ends.push(right),
            }
            bars.push(Bar { problem, left, width: (right - left).max(SHORTEST), row });
        }
        bars
    }

    fn bar(&self, &Bar { problem, left, width, row }: &Bar<'_>, all: &[Bar<'_>]) -> Markup {
        let look = look(problem);
        let top = DOTS + row * ROW;
        let older = if problem.since.or_earlier || self.axis.begins_after(problem.since) { "… " } else { "" };
        let label = format!("{older}{} {}", look.sign, problem.record.check.noun());
        let letters = (label.chars().count() + 1) as f64;
        let is_alone = all.iter().filter(|bar| bar.row == row).count() == 1;
        let fits = width > letters * WIDE_LETTER;
        html! {
            svg.(look.class) x=(percent(left)) y=(top) width=(percent(width)) height=(ROW - 3) {
                title { (visible(&problem.record.local_text())) }
                rect width="100%" height="100%" {}
                @if fits { text.long[width < letters * NARROW_LETTER] x="4" y="11" { (label) } }
            }
            @if is_alone && !fits {
                @if left + width / 2.0 > 50.0 {
                    text x=(percent(left)) dx="-4" y=(top + 11) text-anchor="end" { (label) }
                } @else {
                    text x=(percent(left + width)) dx="4" y=(top + 11) { (label) }
                }
            }
        }
    }

    fn dots(&self, marks: &[&ActMark<'_>]) -> Markup {
        let marks = marks.iter().filter(|mark| !self.axis.begins_after(mark.act.at));
        let mut dots: Vec<_> = marks.map(|mark| (self.axis.percent(mark.act.at), mark)).collect();
        dots.sort_by(|(a, _), (b, _)| a.total_cmp(b));
        html! {
            @for (i, (x, mark)) in dots.iter().enumerate() {
                @let by = visible(&mark.act.by);
                @let free = dots.get(i + 1).map_or(100.0, |(next_x, _)| *next_x) - x;
                // Beside overlapping dots, one name would seem to stand for all of them.
                @let is_clear = dots.iter().all(|(at, other)| (at - x).abs() > WIDE_LETTER || other.act.by == mark.act.by);
                @if is_clear && free > (by.len() + 1) as f64 * WIDE_LETTER { text.by x=(percent(*x)) dx="7" y="11" { (by) } }
            }
            // Causes are drawn last, so that they lie on top.
            @for is_cause in [false, true] {
                @for (x, mark) in dots.iter().filter(|(_, mark)| mark.is_cause == is_cause) {
                    circle.led[is_cause] cx=(percent(*x)) cy="7" r="3.5" { title { (visible(&mark.act.text)) } }
                }
            }
        }
    }

    /// Lists a lane's acts and the starts and ends of its problems, in the order of the log.
    fn event_list(&self, bars: &[Bar<'_>], marks: &[&ActMark<'_>]) -> Markup {
        let act = |mark: &ActMark<'_>| {
            html! {
                span.dot { @if mark.is_cause { "● " } @else { "○ " } }
                (visible(&mark.act.text))
                @if mark.times > 1 { " (" (mark.times) " times)" }
            }
        };
        let mut lines: Vec<(Mark, Markup)> = marks.iter().map(|mark| (mark.act.at, act(mark))).collect();
        for Bar { problem, .. } in bars {
            lines.extend(problem_events(problem).into_iter().map(|event| {
                let sign = if event.kind == RowKind::Ended { "ended:" } else { look(problem).sign };
                (event.at, html! { (sign) " " (event.words) })
            }));
        }
        lines.sort_by_key(|(at, _)| at.index);
        html! { @for (at, line) in lines { li { span.quiet { (self.moments.at(at)) } " " (line) } } }
    }
}
