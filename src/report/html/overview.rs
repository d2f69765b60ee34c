//! The first screen: the serious incidents on one time axis, each with its cause and its repair.

use maud::{Markup, html};

use super::grid::{SHORTEST, TimeGrid, percent};
use super::problems::{ENDED, ERROR, INCIDENTS, WARNING, look_of};
use super::text::visible;
use crate::cluster::words::counted;
use crate::doctor::Mark;
use crate::report::ReportPage;
use crate::report::outline::{NumberedIncident, ReportClock, ReportOutline};
use crate::report::postmortem::PostMortem;
use crate::report::stops::ReportStop;

const MAX_STOPS: usize = 10;

/// An incident, or the stop of a job.
struct OverviewRow<'p> {
    number: Option<usize>,
    /// `None` if the details of the incident follow the chart at once.
    headline: Option<String>,
    when: String,
    explanation: Vec<String>,
    /// The CSS class that gives the bar its colour.
    class: &'static str,
    since: Mark,
    until: Option<Mark>,
    cause: Option<OverviewAct<'p>>,
    repair: Option<OverviewAct<'p>>,
}

/// A cause or a repair, which is drawn as a sign on the bar.
struct OverviewAct<'p> {
    at: Mark,
    text: &'p str,
    sign: &'static str,
}

impl<'p> OverviewRow<'p> {
    fn of_incident(incident: &NumberedIncident<'p>, clock: ReportClock) -> Self {
        let view = &incident.view;
        let cause = view.attributions.first().and_then(|first| first.act());
        let ending = view.ending.map(|view| view.ending);
        OverviewRow {
            number: Some(incident.number),
            headline: Some(view.headline.to_string()),
            when: incident.when(clock),
            explanation: incident.explanation(clock),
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

    fn of_stop(stop: &ReportStop, clock: ReportClock) -> Self {
        OverviewRow {
            number: None,
            headline: Some(stop.headline(clock)),
            when: stop.span(clock),
            explanation: Vec::new(),
            class: ENDED.class,
            since: stop.at,
            until: stop.until(),
            cause: None,
            repair: None,
        }
    }

    /// Removes the words that the details of the incident would repeat.
    fn drop_words(&mut self) {
        self.headline = None;
        self.explanation.clear();
    }

    fn link(&self) -> String {
        self.number.map_or_else(|| "#impact".to_owned(), |number| format!("#incident-{number}"))
    }

    fn label(&self) -> String {
        let Some(headline) = &self.headline else { return "The incident".to_owned() };
        self.number.map(|number| format!("{number}. ")).unwrap_or_default() + &visible(headline)
    }
}

pub fn section(page: &ReportPage, mortem: &PostMortem, outline: &ReportOutline<'_>) -> Markup {
    let shown = outline.shown_first(INCIDENTS);
    let mut rows: Vec<_> = shown.iter().map(|incident| OverviewRow::of_incident(incident, outline.clock)).collect();
    if outline.has_one_incident() {
        for row in &mut rows {
            row.drop_words();
        }
    }
    rows.extend(mortem.stops.iter().take(MAX_STOPS).map(|stop| OverviewRow::of_stop(stop, outline.clock)));
    if rows.is_empty() {
        return html! {};
    }
    let grid = TimeGrid::spanning(&moments_to_show(&rows, mortem.doctor.at), page, mortem, 1);
    let more_stops = mortem.stops.len().saturating_sub(MAX_STOPS);
    let rest = outline.incidents.len() - shown.len();
    html! {
        section #overview aria-label="Overview" {
            @if mortem.begins_with_review() { h2 { "Overview of the incidents" } }
            (grid.ruler())
            @for row in &rows { (bar(row, &grid)) }
            p.legend {
                @for look in [ERROR, WARNING] { span { span.key.(look.class) {} (look.name) } }
                @if !mortem.stops.is_empty() { span { span.key.(ENDED.class) {} "stopped" } }
                span { "▸ still open" }
                span { span.dot { "●" } " cause" }
                span { span.dot { "○" } " came before" }
                span { span.good { "◆" } " repair" }
                span { span.good { "◇" } " other act before the end" }
                @if grid.has_gaps() { span { "dashed box: missing entries" } }
            }
            @if more_stops > 0 { p { a href="#impact" { (counted(more_stops, "more stop")) } } }
            @if rest > 0 { p { a href="#more-incidents" { (counted(rest, "more incident")) } } }
        }
    }
}

/// Returns the points that the axis must span. It ends soon after the last incident, however long the evidence goes on.
fn moments_to_show(rows: &[OverviewRow<'_>], now: Mark) -> Vec<Mark> {
    let mut points = Vec::new();
    for row in rows {
        points.extend(row.cause.iter().chain(&row.repair).map(|act| act.at));
        let end = row.until.unwrap_or(now);
        let after_end = end.after(end.elapsed(row.since).unwrap_or_default().unsigned_abs() / 8);
        // An eighth of the row's length is added as a margin, but not beyond the end of the evidence.
        points.extend([row.since, end, std::cmp::min_by_key(after_end, now, |at| at.time)]);
    }
    points
}

fn bar(row: &OverviewRow<'_>, grid: &TimeGrid<'_>) -> Markup {
    let left = grid.axis.percent(row.since).min(100.0 - SHORTEST);
    let right = row.until.map_or(100.0, |until| grid.axis.percent(until));
    html! {
        a.span.(row.class) href=(row.link()) {
            span { span.headline { (row.label()) } " " span.quiet { "(" (row.when) ")" } }
            svg width="100%" height="22" aria-hidden="true" {
                (grid.background())
                rect x=(percent(left)) y="4" width=(percent((right - left).max(SHORTEST))) height="14" {}
                @if row.until.is_none() { text.open x="100%" y="16" { "▸" } }
                @for (act, class) in [(&row.cause, "began"), (&row.repair, "ended")] {
                    @if let Some(act) = act.as_ref().filter(|act| !grid.axis.begins_after(act.at)) {
                        text.act.(class) x=(percent(grid.axis.percent(act.at))) y="16" { title { (visible(act.text)) } (act.sign) }
                    }
                }
            }
            @if !row.explanation.is_empty() {
                span.explanation { @for sentence in &row.explanation { (visible(sentence)) ". " } }
            }
        }
    }
}
