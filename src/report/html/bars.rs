//! Draws incidents and stops as bars on one time axis, with their causes and repairs as signs.

use maud::{Markup, html};

use super::grid::{SHORTEST, TimeGrid, percent};
use super::look::{ENDED, ERROR, WARNING, look_of};
use super::text::visible;
use crate::doctor::{IncidentView, Mark};
use crate::report::stops::ReportStop;

pub struct TimeBar<'p> {
    /// The CSS class that gives the bar its colour.
    class: &'static str,
    since: Mark,
    until: Option<Mark>,
    acts: Vec<BarAct<'p>>,
}

struct BarAct<'p> {
    at: Mark,
    text: &'p str,
    sign: ActSign,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct ActSign {
    glyph: &'static str,
    class: &'static str,
    name: &'static str,
}

const CAUSE: ActSign = ActSign { glyph: "●", class: "began", name: "cause" };
const SUSPECT: ActSign = ActSign { glyph: "○", class: "began", name: "suspect" };
const REPAIR: ActSign = ActSign { glyph: "◆", class: "ended", name: "repair" };
const LAST_ACT: ActSign = ActSign { glyph: "◇", class: "ended", name: "other act before the end" };

impl<'p> TimeBar<'p> {
    pub fn of_incident(view: &IncidentView<'p>) -> Self {
        let mut acts = Vec::new();
        if let Some(cause) = view.attributions.first().and_then(|first| first.act()) {
            let sign = if cause.is_proven() { CAUSE } else { SUSPECT };
            acts.push(BarAct { at: cause.at(), text: &cause.text, sign });
        }
        if let Some(ending) = view.ending.map(|view| view.ending)
            && let Some(act) = &ending.act
        {
            let sign = if ending.repair().is_some() { REPAIR } else { LAST_ACT };
            acts.push(BarAct { at: act.at, text: &act.text, sign });
        }
        TimeBar {
            class: look_of(true, view.severity).class,
            since: view.earlier_start.unwrap_or(view.period.since),
            until: view.period.until,
            acts,
        }
    }

    pub fn of_stop(stop: &ReportStop) -> Self {
        TimeBar { class: ENDED.class, since: stop.at, until: stop.until(), acts: Vec::new() }
    }

    pub fn draw(&self, grid: &TimeGrid<'_>) -> Markup {
        let left = grid.axis.percent(self.since).min(100.0 - SHORTEST);
        let right = self.until.map_or(100.0, |until| grid.axis.percent(until));
        html! {
            svg.bar.(self.class) width="100%" height="22" aria-hidden="true" {
                (grid.background())
                rect x=(percent(left)) y="4" width=(percent((right - left).max(SHORTEST))) height="14" {}
                @if self.until.is_none() { text.open x="100%" y="16" { "▸" } }
                @for act in self.acts.iter().filter(|act| !grid.axis.begins_after(act.at)) {
                    text.act.(act.sign.class) x=(percent(grid.axis.percent(act.at))) y="16" {
                        title { (visible(act.text)) } (act.sign.glyph)
                    }
                }
            }
        }
    }
}

/// Returns the points that the axis must span. It ends soon after the last bar, however long the evidence goes on.
pub fn moments_to_show(bars: &[TimeBar<'_>], now: Mark) -> Vec<Mark> {
    let mut points = Vec::new();
    for bar in bars {
        points.extend(bar.acts.iter().map(|act| act.at));
        let end = bar.until.unwrap_or(now);
        let after_end = end.after(end.elapsed(bar.since).unwrap_or_default().unsigned_abs() / 8);
        // An eighth of the bar's length is added as a margin, but not beyond the end of the evidence.
        points.extend([bar.since, end, std::cmp::min_by_key(after_end, now, |at| at.time)]);
    }
    points
}

/// Explains the colours and the signs that the bars have.
pub fn legend(bars: &[TimeBar<'_>], grid: &TimeGrid<'_>) -> Markup {
    let colours = [(ERROR.class, ERROR.name), (WARNING.class, WARNING.name), (ENDED.class, "stopped")];
    html! {
        p.legend {
            @for (class, name) in colours {
                @if bars.iter().any(|bar| bar.class == class) { span { span.key.(class) {} (name) } }
            }
            @if bars.iter().any(|bar| bar.until.is_none()) { span { "▸ still open" } }
            @for sign in [CAUSE, SUSPECT, REPAIR, LAST_ACT] {
                @if bars.iter().flat_map(|bar| &bar.acts).any(|act| act.sign == sign) {
                    span { span.(sign.class) { (sign.glyph) } " " (sign.name) }
                }
            }
            @if grid.has_gaps() { span { "dashed box: missing entries" } }
        }
    }
}
