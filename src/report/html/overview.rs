//! The first screen: the serious incidents on one time axis, with their causes and repairs, and a short list of them.

use maud::{Markup, html};

use super::grid::{SHORTEST, TimeGrid, percent};
use super::problems::{ENDED, ERROR, INCIDENTS, WARNING, look_of};
use super::text::{counted, visible};
use crate::doctor::{JobStop, Mark};
use crate::report::ReportPage;
use crate::report::outline::{NumberedIncident, ReportClock, ReportOutline};
use crate::report::postmortem::PostMortem;
use crate::types::text::cut;

/// With up to this many rows, there is room to write the cause above each bar and the repair below it.
const FEW_ROWS: usize = 4;
const MAX_CAPTION_CHARS: usize = 60;
const MAX_STOPS: usize = 10;

/// An incident, or the stop of a job.
struct OverviewRow<'p> {
    number: Option<usize>,
    headline: String,
    when: String,
    explanation: Vec<String>,
    /// The CSS class that gives the bar its colour.
    class: &'static str,
    since: Mark,
    until: Option<Mark>,
    cause: Option<OverviewAct<'p>>,
    repair: Option<OverviewAct<'p>>,
}

struct OverviewAct<'p> {
    at: Mark,
    text: &'p str,
    sign: &'static str,
}

impl<'p> OverviewRow<'p> {
    fn of_incident(one: &NumberedIncident<'p>, clock: ReportClock) -> Self {
        let view = &one.view;
        let cause = view.attributions.first().and_then(|first| first.act());
        let ending = view.ending.map(|view| view.ending);
        OverviewRow {
            number: Some(one.number),
            headline: view.headline.to_string(),
            when: one.when(clock),
            explanation: one.explanation(clock),
            class: look_of(true, view.severity).class,
            since: view.earlier_start.unwrap_or(view.period.since),
            until: view.period.until,
            cause: cause.map(|cause| OverviewAct {
                at: cause.at(),
                text: &cause.text,
                sign: if cause.is_proven() { "●" } else { "○" },
            }),
            repair: ending.and_then(|ending| {
                let act = ending.act.as_ref()?;
                Some(OverviewAct {
                    at: act.at,
                    text: &act.text,
                    sign: if ending.repair().is_some() { "◆" } else { "◇" },
                })
            }),
        }
    }

    fn of_stop(stop: &JobStop, clock: ReportClock) -> Self {
        OverviewRow {
            number: None,
            headline: stop.headline(clock),
            when: stop.span(clock),
            explanation: Vec::new(),
            class: ENDED.class,
            since: stop.act.at,
            until: stop.until,
            cause: None,
            repair: None,
        }
    }

    fn link(&self) -> String {
        self.number.map_or_else(|| "#impact".to_owned(), |number| format!("#incident-{number}"))
    }

    fn label(&self) -> String {
        self.number.map(|number| format!("{number}. ")).unwrap_or_default() + &visible(&self.headline)
    }
}

pub fn section(page: &ReportPage, mortem: &PostMortem, outline: &ReportOutline<'_>) -> Markup {
    let shown = outline.shown_first(INCIDENTS);
    let mut rows = Vec::from_iter(shown.iter().map(|one| OverviewRow::of_incident(one, outline.clock)));
    rows.extend(mortem.doctor.stops.iter().take(MAX_STOPS).map(|stop| OverviewRow::of_stop(stop, outline.clock)));
    if rows.is_empty() {
        return html! {};
    }
    let grid = TimeGrid::spanning(&extent(&rows, mortem.doctor.at), page, mortem, 1);
    let more_stops = mortem.doctor.stops.len().saturating_sub(MAX_STOPS);
    let rest = outline.incidents.len() - shown.len();
    html! {
        section #overview aria-label="Overview" {
            (grid.ruler())
            @for row in &rows { (bar(row, &grid, rows.len() <= FEW_ROWS)) }
            p.legend {
                @for look in [ERROR, WARNING] { span { span.key.(look.class) {} (look.name) } }
                @if !mortem.doctor.stops.is_empty() { span { span.key.(ENDED.class) {} "stopped" } }
                span { "▸ still open" }
                span { span.dot { "●" } " cause" }
                span { span.dot { "○" } " came before" }
                span { span.good { "◆" } " repair" }
                span { span.good { "◇" } " other act before the end" }
                @if grid.has_gaps() { span { "dashed box: missing entries" } }
            }
            ul {
                @for row in &rows {
                    li {
                        a href=(row.link()) { (row.label()) } " " span.quiet { "(" (row.when) ")" }
                        p { @for sentence in &row.explanation { (visible(sentence)) ". " } }
                    }
                }
                @if more_stops > 0 { li { a href="#impact" { (counted(more_stops, "more stop")) } } }
                @if rest > 0 { li { a href="#more-incidents" { (counted(rest, "more incident")) } } }
            }
        }
    }
}

/// Returns the points that the axis must span. It ends soon after the last incident, however long the evidence goes on.
fn extent(rows: &[OverviewRow<'_>], now: Mark) -> Vec<Mark> {
    let mut points = Vec::new();
    for row in rows {
        points.extend(row.cause.iter().chain(&row.repair).map(|act| act.at));
        let end = row.until.unwrap_or(now);
        let after_end = end.after(end.elapsed(row.since).unwrap_or_default().unsigned_abs() / 8);
        points.extend([row.since, end, std::cmp::min_by_key(after_end, now, |at| at.time)]);
    }
    points
}

fn bar(row: &OverviewRow<'_>, grid: &TimeGrid<'_>, has_captions: bool) -> Markup {
    let left = grid.axis.percent(row.since).min(100.0 - SHORTEST);
    let right = row.until.map_or(100.0, |until| grid.axis.percent(until));
    let (height, top) = if has_captions { (58, 22) } else { (22, 4) };
    html! {
        a.span.(row.class) href=(row.link()) title=(row.label()) {
            span.short[!has_captions] { (row.label()) }
            svg width="100%" height=(height) aria-hidden="true" {
                (grid.background())
                rect x=(percent(left)) y=(top) width=(percent((right - left).max(SHORTEST))) height="14" {}
                @if row.until.is_none() { text.open x="100%" y=(top + 12) { "▸" } }
                @for (act, class, caption_y) in [(&row.cause, "began", 16), (&row.repair, "ended", 51)] {
                    @if let Some(act) = act.as_ref().filter(|act| !grid.axis.begins_after(act.at)) {
                        @let x = grid.axis.percent(act.at);
                        text.act.(class) x=(percent(x)) y=(top + 12) { title { (visible(act.text)) } (act.sign) }
                        @if has_captions {
                            text.caption x=(percent(x)) y=(caption_y) text-anchor=(if x > 50.0 { "end" } else { "start" }) {
                                (visible(&cut(act.text, MAX_CAPTION_CHARS)))
                            }
                        }
                    }
                }
            }
        }
    }
}
