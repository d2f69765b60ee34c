//! Draws the step charts as SVG. A chart has three *lanes*, one for each counter, above one axis of indexes and times.
//! A *band* shades one raft term, and a *pin* labels the entry at which a count went wrong.
//!
//! Positions along the log are percentages of the picture's width, so that text keeps its size at any width. The steps
//! are drawn once, in entries and counts, and shown through a window (`viewBox`) that the script moves to zoom.
//! `data-i` is the index at which something begins, `data-j` the one at which it ends.

use std::fmt::Write;

use maud::{Markup, html};

use super::text::{signed, visible};
use crate::audit::finding::{Finding, FindingKind};
use crate::evidence::window::TermSpan;
use crate::report::track::CountChange;
use crate::report::{Chart, LogView};
use crate::types::Index;

/// The heights of a chart's rows in pixels, from the top down.
const TERMS: u32 = 20;
const PINS: u32 = 20;
const EVENTS: u32 = 16;
const LANE: u32 = 46;
const TALL_LANE: u32 = 86;
const GAP: u32 = 8;
const TICKS: u32 = 34;

/// Labels are placed for a chart of this width in pixels. The script moves them once it knows the real width.
const NOMINAL_WIDTH: f64 = 520.0;
const LETTER_WIDTH: f64 = 6.4;

/// The part of the log that a picture shows.
#[derive(Clone, Copy, Debug)]
pub struct ChartView {
    pub range: (Index, Index),
    pub caption: &'static str,
}

impl ChartView {
    /// The distance of an index from the left, in percent.
    fn at(&self, index: Index) -> f64 {
        let (from, to) = self.range;
        let span = (to.0.saturating_sub(from.0) + 1) as f64;
        (index.0 as f64 - from.0 as f64) / span * 100.0
    }

    fn shows(&self, index: Index) -> bool {
        index >= self.range.0 && index <= self.range.1
    }
}

fn percent(at: f64) -> String {
    format!("{at:.3}%")
}

/// Defines the path of each lane, which several figures can share, and the clipping areas below zero.
pub fn definitions(log: &LogView) -> Markup {
    html! {
        svg.definitions width="0" height="0" aria-hidden="true" focusable="false" { defs {
            clipPath id="below" { rect x="-10" y="0" width="1000000000000" height="1000000000000"; }
            // A line at zero is half below it, and no count lies between 0 and -1.
            clipPath id="far-below" { rect x="-10" y="0.5" width="1000000000000" height="1000000000000"; }
            @for (number, chart) in log.charts().enumerate() {
                @for lane in 0..3 {
                    path id=(path_id(number, lane)) vector-effect="non-scaling-stroke" d=(path(log, chart, lane));
                }
            }
        } }
    }
}

fn path_id(number: usize, lane: usize) -> String {
    format!("path-{number}-{lane}")
}

fn value(change: &CountChange, lane: usize) -> Option<i64> {
    change.counts.and_then(|counts| counts.get(lane).copied())
}

/// Returns the SVG path of a lane, in units of one entry and one count. Counts are negated, because the y axis of SVG
/// points down. Each run of known counts begins and ends on the zero line, so that its inside can be filled.
fn path(log: &LogView, chart: &Chart, lane: usize) -> String {
    let x = |index: Index| index.0.saturating_sub(log.range.0.0);
    let mut d = String::new();
    let mut last: Option<i64> = None;
    for change in &chart.changes {
        let x = x(change.index);
        let now = value(change, lane);
        // Writing to a String cannot fail.
        let _ = match (last, now) {
            (None, Some(now)) => write!(d, "M{x} 0V{}", now.saturating_neg()),
            (Some(before), Some(now)) if before != now => write!(d, "H{x}V{}", now.saturating_neg()),
            (Some(_), None) => write!(d, "H{x}V0"),
            _ => Ok(()),
        };
        last = now;
    }
    if last.is_some() {
        let _ = write!(d, "H{}V0", x(log.range.1) + 1);
    }
    d
}

/// Returns the counts of a chart if they stay the same after the entry `from`, so that a picture would show nothing.
pub fn constant_counts(chart: &Chart, from: Index) -> Option<[i64; 3]> {
    let first = chart.changes.partition_point(|change| change.index <= from).checked_sub(1)?;
    let (first, later) = chart.changes.get(first..)?.split_first()?;
    if later.iter().all(|change| change.counts == first.counts) { first.counts } else { None }
}

/// The part of a picture with one counter.
struct Lane {
    number: usize,
    name: &'static str,
    top: u32,
    height: u32,
    low: i64,
    high: i64,
}

impl Lane {
    /// Room above and below the steps, in counts.
    fn pad(&self) -> f64 {
        self.high.abs_diff(self.low) as f64 * 0.1
    }

    /// The distance of a count from the picture's top, in pixels.
    fn y(&self, count: i64) -> f64 {
        let pad = self.pad();
        let share = (self.high as f64 + pad - count as f64) / (self.high.abs_diff(self.low) as f64 + 2.0 * pad);
        f64::from(self.top) + share * f64::from(self.height)
    }
}

/// Returns the lowest and the highest count within the view. The range always includes 0 and 1.
fn bounds(chart: &Chart, lane: usize, view: &ChartView) -> (i64, i64) {
    let changes = &chart.changes;
    let first = changes.partition_point(|change| change.index <= view.range.0).saturating_sub(1);
    let shown = changes.iter().skip(first).take_while(|change| change.index <= view.range.1);
    let counts = shown.filter_map(|change| value(change, lane));
    counts.fold((0, 1), |(low, high), count| (low.min(count), high.max(count)))
}

fn lanes(chart: &Chart, view: &ChartView, mut top: u32) -> Vec<Lane> {
    let mut lanes = Vec::new();
    for (number, name) in chart.lanes().into_iter().enumerate() {
        let (low, high) = bounds(chart, number, view);
        let has_finding = chart.findings.iter().any(|finding| finding.counter == Some(name));
        let height = if low < 0 || chart.parent.is_none() || has_finding { TALL_LANE } else { LANE };
        lanes.push(Lane { number, name, top, height, low, high });
        top += height + GAP;
    }
    lanes
}

/// Renders a chart with its caption, and the elements that the script fills in.
pub fn figure(log: &LogView, number: usize, chart: &Chart, view: ChartView) -> Markup {
    let event = |(index, name): &(Index, _)| (*index, format!("\u{25c6} {name} {index}"));
    let events: Vec<(Index, String)> = log.events.iter().map(event).collect();
    let pins = pins(&chart.findings);
    let pin_row = if pins.is_empty() { 0 } else { PINS };
    let event_row = if events.is_empty() { 0 } else { EVENTS };
    let lanes = lanes(chart, &view, TERMS + pin_row + event_row + 4);
    let bottom = lanes.last().map_or(0, |lane| lane.top + lane.height + GAP);
    let height = bottom + TICKS;
    let (from, to) = view.range;
    let label = format!("{} of {}, entries {from} to {to}", chart.lanes().join(", "), visible(&chart.name()));
    html! {
        figure.chart data-track=(number) data-low=(log.range.0) data-from=(from) data-to=(to) {
            figcaption {
                strong { (view.caption) } " entries " span.shown { (from) " to " (to) }
                button type="button" hidden { "zoom out" }
            }
            div.plot {
                svg.axis width="84" height=(height) aria-hidden="true" { @for lane in &lanes { (scale(lane)) } }
                svg.area width="100%" height=(height) role="img" aria-label=(label) {
                    title { (label) }
                    (bands(log, &view, bottom))
                    (unknown_counts(log, chart, &view, bottom))
                    @for lane in &lanes { (steps(log, number, chart, lane, &view)) (intervals(lane, &chart.findings, &view)) }
                    (rules(log, &pins, &view, bottom))
                    (labels("pins", &pins, &view, TERMS + 14))
                    (labels("events", &events, &view, TERMS + pin_row + 12))
                    (ticks(log, &view, bottom))
                }
            }
            output.readout aria-live="polite" {}
        }
    }
}

/// Renders the name and the scale to the left of a lane.
fn scale(lane: &Lane) -> Markup {
    let middle = f64::from(lane.top) + f64::from(lane.height) / 2.0 + 4.0;
    let near = |count: i64| (lane.y(count) - lane.y(0)).abs() < 13.0;
    html! {
        g.scale {
            text.lane-name x="0" y=(format!("{middle:.1}")) { (lane.name) }
            text.tick.high x="80" y=(format!("{:.1}", lane.y(lane.high) + 4.0)) { (signed(lane.high)) }
            text.tick.zero x="80" y=(format!("{:.1}", lane.y(0) + 4.0)) visibility=[(near(lane.high) || (lane.low < 0 && near(lane.low))).then_some("hidden")] { "0" }
            text.tick.low.bad x="80" y=(format!("{:.1}", lane.y(lane.low) + 4.0)) visibility=[(lane.low == 0).then_some("hidden")] { (signed(lane.low)) }
        }
    }
}

/// Renders the terms as bands behind the lanes, each with a label if there is room.
fn bands(log: &LogView, view: &ChartView, bottom: u32) -> Markup {
    let mut row = LabelRow::new();
    html! {
        @for (i, span) in log.bands.iter().enumerate() {
            @let left = view.at(span.first_index).clamp(0.0, 100.0);
            @let right = view.at(span.last_index.next()).clamp(0.0, 100.0);
            @let text = term_label(log, span);
            @let room = (right - left) / 100.0 * NOMINAL_WIDTH;
            @let fits = right > left && room > width(&text) && row.try_place(left / 100.0 * NOMINAL_WIDTH, &text);
            rect.band.(if i % 2 == 0 { "even" } else { "odd" }) data-i=(span.first_index) data-j=(span.last_index.next()) x=(percent(left)) y="0"
                width=(percent(right - left)) height=(bottom) visibility=[(right <= left).then_some("hidden")] {}
            text.term data-i=(span.first_index) data-j=(span.last_index.next()) data-row="terms" x=(percent(left)) dx="4" y="14"
                visibility=[(!fits).then_some("hidden")] { (text) }
        }
    }
}

/// Places labels from left to right so that they do not overlap. Positions are in pixels.
struct LabelRow {
    free_from: f64,
}

impl LabelRow {
    fn new() -> Self {
        LabelRow { free_from: f64::MIN }
    }

    /// Reserves the room for a label, or returns false if the previous label is in the way.
    fn try_place(&mut self, left: f64, text: &str) -> bool {
        let is_free = left >= self.free_from;
        if is_free {
            self.free_from = left + width(text);
        }
        is_free
    }
}

/// Shades the entries after which the counts are unknown, so that they cannot pass for zero.
fn unknown_counts(log: &LogView, chart: &Chart, view: &ChartView, bottom: u32) -> Markup {
    let ends = chart.changes.iter().skip(1).map(|next| next.index).chain([log.range.1.next()]);
    html! {
        @for (change, end) in chart.changes.iter().zip(ends).filter(|(change, end)| change.is_unknown() && change.index < *end) {
            @let (left, right) = (view.at(change.index).clamp(0.0, 100.0), view.at(end).clamp(0.0, 100.0));
            rect.gap data-i=(change.index) data-j=(end) x=(percent(left)) y="0" width=(percent(right - left)) height=(bottom)
                visibility=[(right <= left).then_some("hidden")] {
                title { "the counts are unknown from entry " (change.index) " to " (end.prev()) }
            }
        }
    }
}

fn term_label(log: &LogView, span: &TermSpan) -> String {
    if leader_changes(log).any(|change| change == span) {
        format!("term {} from {}", span.term, span.first_index)
    } else {
        format!("term {}", span.term)
    }
}

fn width(text: &str) -> f64 {
    text.chars().count() as f64 * LETTER_WIDTH + 12.0
}

fn steps(log: &LogView, number: usize, chart: &Chart, lane: &Lane, view: &ChartView) -> Markup {
    let (from, to) = view.range;
    let x = from.0.saturating_sub(log.range.0.0);
    let top = lane.high as f64 + lane.pad();
    let pad = lane.pad();
    let span = to.0.saturating_sub(from.0) + 1;
    let window = format!("{x} {:.3} {span} {:.3}", -top, lane.high.abs_diff(lane.low) as f64 + 2.0 * pad);
    let falls_below = chart.changes.iter().any(|change| value(change, lane.number).is_some_and(|n| n < 0));
    let path = format!("#{}", path_id(number, lane.number));
    html! {
        svg.lane x="0" y=(lane.top) width="100%" height=(lane.height) viewBox=(window)
            preserveAspectRatio="none" {
            line.zero x1="-10" y1="0" x2="1000000000000" y2="0" vector-effect="non-scaling-stroke" {}
            use.steps.(format!("lane-{}", lane.number)) href=(path) {}
            @if falls_below {
                use.steps.below href=(path) clip-path="url(#below)" {}
                use.steps.negative href=(path) clip-path="url(#far-below)" {}
            }
        }
    }
}

/// Renders a bar below the lane wherever the audit says that its counter is wrong.
fn intervals(lane: &Lane, findings: &[Finding], view: &ChartView) -> Markup {
    let of_lane = findings.iter().filter(|f| f.counter == Some(lane.name));
    html! {
        @for finding in of_lane {
            @let end = finding.end().unwrap_or(view.range.1.next());
            @let left = view.at(finding.at.index).clamp(0.0, 100.0);
            @let right = view.at(end).clamp(0.0, 100.0);
            @let negative = finding.kind == FindingKind::Negative;
            rect.wrong.(finding.kind.name()) data-i=(finding.at.index) data-j=[finding.end()]
                x=(percent(left)) width=(percent((right - left).max(0.15))) y=(lane.top + lane.height + if negative { 0 } else { 4 })
                height="3" visibility=[(right <= left).then_some("hidden")] {
                title { (finding.kind.name()) " from " (finding.at.index) }
            }
        }
    }
}

/// Returns the entries at which faults begin, each with a label that says what is wrong there.
fn pins(findings: &[Finding]) -> Vec<(Index, String)> {
    let mut pins: Vec<(Index, String)> = Vec::new();
    let mut counters_of_pin = Vec::new();
    // A finding that begins before all earlier ones have ended belongs to the same fault, and gets no new pin. This is
    // the entry by which they have all ended, or `None` if one of them never ends.
    let mut healed = Some(Index(0));
    for finding in findings {
        let at = finding.at.index;
        let Some(counter) = finding.counter else { continue };
        let what = match (finding.stored.zip(finding.recount), finding.value) {
            (Some((stored, recount)), _) => format!("{counter} {} not {}", signed(stored), signed(recount)),
            (None, Some(value)) if finding.kind == FindingKind::Negative => format!("{counter} {}", signed(value)),
            (None, _) => format!("{counter} wrong"),
        };
        match pins.last_mut() {
            Some((index, text)) if *index == at && !counters_of_pin.contains(&counter) => {
                _ = write!(text, ", {what}");
                counters_of_pin.push(counter);
            }
            _ if healed.is_some_and(|healed| at > healed) => {
                pins.push((at, format!("{at}: {what}")));
                counters_of_pin = vec![counter];
            }
            _ => {}
        }
        healed = healed.zip(finding.end()).map(|(healed, end)| healed.max(end));
    }
    pins
}

/// Returns the drawn terms that began with an election, apart from the first leader's. The term of the bootstrap entry
/// has no leader.
pub fn leader_changes(log: &LogView) -> impl Iterator<Item = &TermSpan> {
    let bootstrap = log.terms.first().is_some_and(|span| span.last_index == Index(1));
    let first = log.terms.get(usize::from(bootstrap)).map_or(Index(0), |span| span.first_index);
    log.bands.iter().filter(move |span| span.first_index > first)
}

/// Renders vertical lines where a leader took over, and where findings begin.
fn rules(log: &LogView, pins: &[(Index, String)], view: &ChartView, bottom: u32) -> Markup {
    let hidden = |index: Index| (!view.shows(index)).then_some("hidden");
    html! {
        @for span in leader_changes(log) {
            line.leader data-i=(span.first_index) x1=(percent(view.at(span.first_index))) x2=(percent(view.at(span.first_index))) y1="0" y2=(bottom)
                visibility=[hidden(span.first_index)] { title { "leader election at " (span.first_index) ", term " (span.term) } }
        }
        @for (index, text) in pins {
            line.at data-i=(index) x1=(percent(view.at(*index))) x2=(percent(view.at(*index))) y1=(TERMS + PINS) y2=(bottom)
                visibility=[hidden(*index)] { title { (text) } }
        }
    }
}

/// Renders one row of labels, and hides those that would overlap the previous one.
fn labels(row: &str, texts: &[(Index, String)], view: &ChartView, y: u32) -> Markup {
    let mut label_row = LabelRow::new();
    html! {
        @for (index, text) in texts {
            @let at = view.at(*index) / 100.0 * NOMINAL_WIDTH;
            @let is_flipped = at + width(text) > NOMINAL_WIDTH;
            @let left = if is_flipped { at - width(text) } else { at };
            @let fits = view.shows(*index) && label_row.try_place(left, text);
            text.(row) data-i=(index) data-row=(row) x=(percent(view.at(*index))) dx=(if is_flipped { -5 } else { 5 }) y=(y)
                text-anchor=(if is_flipped { "end" } else { "start" }) visibility=[(!fits).then_some("hidden")] { (text) }
        }
    }
}

/// Indexes and times along the bottom.
fn ticks(log: &LogView, view: &ChartView, bottom: u32) -> Markup {
    let (from, to) = view.range;
    html! {
        g.ticks data-top=(bottom) {
            @for tick in round_numbers(from.0, to.0, 7) {
                @let at = view.at(Index(tick));
                @if at > 4.0 && at < 96.0 {
                    line.tick x1=(percent(at)) x2=(percent(at)) y1=(bottom) y2=(bottom + 4) {}
                    text.tick x=(percent(at)) y=(bottom + 16) { (tick) }
                    text.tick x=(percent(at)) y=(bottom + 30) { (log.clock(Index(tick)).unwrap_or_default()) }
                }
            }
        }
    }
}

/// Returns at most about `most` numbers between `from` and `to`, at a step of 1, 2, 5, 10, 20 and so on.
fn round_numbers(from: u64, to: u64, most: u64) -> impl Iterator<Item = u64> {
    let mut steps = (0..).flat_map(|power| [1, 2, 5].map(|n: u64| n.saturating_mul(10_u64.saturating_pow(power))));
    let step = steps.find(|step| to.saturating_sub(from) / step < most).unwrap_or(u64::MAX);
    (from.div_ceil(step)..=to / step).map(move |n| n * step)
}

#[cfg(test)]
mod tests {
    #[test]
    fn ticks_are_round_and_few() {
        let ticks = |from, to, most| super::round_numbers(from, to, most).collect::<Vec<_>>();
        assert_eq!(ticks(1, 3045, 7), [500, 1000, 1500, 2000, 2500, 3000]);
        assert_eq!(ticks(7, 7, 6), [7]);
        assert!(ticks(0, u64::MAX, 6).len() <= 6);
    }
}
