//! Lists the incidents on one time axis. An *incident* is a group of problems that belong together.
//!
//! Each row has a headline, a bar and a preview, and unfolds into the incident's facts, which replace the preview. Its
//! first repair is always visible.

use maud::{Markup, html};

use super::PageContext;
use super::bars::{self, TimeBar};
use super::grid::TimeGrid;
use super::look::{look, look_of};
use super::section::PageSection;
use super::text::{command, more, visible};
use crate::cluster::words::{counted, first_of};
use crate::doctor::{IncidentView, Problem, ProblemRepair, ProblemView, ViewHeadline};
use crate::report::facts::{self, ReportFact};
use crate::report::fit::Allowance;
use crate::report::outline::{NumberedIncident, lacks_cause, worst_first};
use crate::report::stops::ReportStop;

/// The incidents after this many are folded.
const INCIDENTS: usize = 40;
/// If a page has at most this many incidents, their rows are unfolded.
const FEW_INCIDENTS: usize = 3;
/// The problems of one incident after this many are folded.
const PER_INCIDENT: usize = 4;
const MAX_STOPS: usize = 10;

enum ListRow<'r, 'p> {
    Incident(&'r NumberedIncident<'p>),
    RoutineDrain(&'r IncidentView<'p>),
    Stop(&'r ReportStop),
}

struct IncidentList<'c> {
    context: &'c PageContext<'c>,
    /// A row does not repeat its headline if that equals the heading of the page.
    page_heading: Option<&'c str>,
    is_unfolded: bool,
    /// The room for the folded problems of all incidents.
    room: Allowance,
}

pub fn section(context: &PageContext<'_>) -> Option<PageSection> {
    let PageContext { mortem, outline, divisor, .. } = *context;
    let is_charted = |incident: &NumberedIncident<'_>| context.charted.chart_of(incident.number).is_some();
    // A page that begins with the wrong counts has said all about their incidents.
    let is_listed = |incident: &&NumberedIncident<'_>| !(mortem.is_about_counts() && is_charted(incident));
    let (leading, rest) = outline.incidents.split_at(outline.shown_first(INCIDENTS).len());
    let leading: Vec<_> = leading.iter().filter(is_listed).collect();
    let rest: Vec<_> = rest.iter().filter(is_listed).collect();
    let count = leading.len() + rest.len();
    if count == 0 && mortem.stops.is_empty() && outline.routine_drains.is_empty() {
        return None;
    }
    let mut allowance = Allowance::new(400, divisor);
    let (folded, left_out) = allowance.take(&rest);
    let (drains, drains_left_out) = allowance.take(&outline.routine_drains);
    let drains: Vec<_> = drains.iter().map(|drain| drain.view(mortem.doctor.clock())).collect();
    let (stops, more_stops) = mortem.stops.split_at(mortem.stops.len().min(MAX_STOPS));
    let may_repeat_title = outline.has_one_incident() && !mortem.is_about_counts() && !mortem.begins_with_review();
    let mut list = IncidentList {
        context,
        page_heading: may_repeat_title.then_some(outline.title.as_str()),
        is_unfolded: count <= FEW_INCIDENTS,
        room: Allowance::new(800, divisor),
    };
    let first_rows = leading.iter().copied().map(ListRow::Incident).chain(stops.iter().map(ListRow::Stop));
    let body = html! {
        (list.rows(first_rows))
        @if !more_stops.is_empty() { p { a href="#impact" { (counted(more_stops.len(), "more stop")) } } }
        @if !rest.is_empty() {
            (more(&rest_title(&rest), html! {
                (list.rows(folded.iter().copied().map(ListRow::Incident)))
                (not_listed(left_out.len(), "more incident"))
            }))
        }
        @if !outline.routine_drains.is_empty() {
            (more(&counted(outline.routine_drains.len(), "finished drain"), html! {
                (list.rows(drains.iter().map(ListRow::RoutineDrain)))
                (not_listed(drains_left_out.len(), "more drain"))
            }))
        }
        (unknown_causes(leading.iter().chain(folded).copied().filter(|incident| !is_charted(incident))))
    };
    let title = if count < outline.incidents.len() { "Other incidents" } else { "Incidents" };
    Some(PageSection::new("incidents", title, body))
}

fn rest_title(rest: &[&NumberedIncident<'_>]) -> String {
    let incidents = counted(rest.len(), "more incident");
    match rest.iter().filter(|incident| incident.view.is_open).count() {
        0 => incidents,
        open => format!("{incidents} ({open} open)"),
    }
}

fn unknown_causes<'r, 'p: 'r>(incidents: impl Iterator<Item = &'r NumberedIncident<'p>>) -> Markup {
    let unknown = incidents.filter(|incident| lacks_cause(&incident.incident));
    let numbers: Vec<_> = unknown.map(|incident| incident.number.to_string()).collect();
    let noun = if numbers.len() == 1 { "incident" } else { "incidents" };
    html! {
        @if !numbers.is_empty() { p.note { "The evidence links no act to " (noun) " " (first_of(&numbers, 20)) "." } }
    }
}

impl<'p> ListRow<'_, 'p> {
    fn bar(&self) -> TimeBar<'p> {
        match self {
            ListRow::Incident(incident) => TimeBar::of_incident(&incident.view),
            ListRow::RoutineDrain(view) => TimeBar::of_incident(view),
            ListRow::Stop(stop) => TimeBar::of_stop(stop),
        }
    }
}

impl IncidentList<'_> {
    /// Renders rows between their ruler and their legend.
    fn rows<'r, 'p: 'r>(&mut self, rows: impl Iterator<Item = ListRow<'r, 'p>>) -> Markup {
        let PageContext { page, mortem, divisor, .. } = *self.context;
        let rows: Vec<_> = rows.collect();
        if rows.is_empty() {
            return html! {};
        }
        let bars: Vec<_> = rows.iter().map(ListRow::bar).collect();
        let grid = TimeGrid::spanning(&bars::moments_to_show(&bars, mortem.doctor.at), page, mortem, divisor);
        html! {
            (grid.ruler())
            @for (row, bar) in rows.iter().zip(&bars) { (self.row(row, &bar.draw(&grid))) }
            (bars::legend(&bars, &grid))
        }
    }

    fn row(&mut self, row: &ListRow<'_, '_>, bar: &Markup) -> Markup {
        let clock = self.context.outline.clock;
        match row {
            ListRow::Stop(stop) => {
                let title = html! { span.sign {} strong { (visible(&stop.headline(clock))) } };
                link_row("#impact", &title, &stop.span(clock), bar)
            }
            ListRow::RoutineDrain(view) => {
                let summary = html! { span { (self.title(view, None)) " " (when(&clock.span(view.period))) } (bar) };
                self.unfolding_row(view, None, &summary)
            }
            ListRow::Incident(incident) => {
                let title = self.title(&incident.view, Some(incident.number));
                if let Some(chart) = self.context.charted.chart_of(incident.number) {
                    return link_row(&format!("#job-{chart}"), &title, &incident.when(clock), bar);
                }
                let summary = html! {
                    span { (title) @if !self.is_unfolded { " " (when(&incident.when(clock))) } }
                    (bar)
                    @if !self.is_unfolded { span.preview.minor[incident.is_minor] { (self.context.moments.facts(&incident.explanation(clock))) } }
                };
                self.unfolding_row(&incident.view, Some(incident.number), &summary)
            }
        }
    }

    fn title(&self, view: &IncidentView<'_>, number: Option<usize>) -> Markup {
        html! {
            (look_of(view.is_open, view.severity).sign())
            @if self.page_heading == Some(&view.headline.to_string()) { strong { "The incident" } } @else {
                @if let Some(number) = number { span.quiet { (number) ". " } }
                (headline(&view.headline, view.lead))
            }
        }
    }

    fn unfolding_row(&mut self, view: &IncidentView<'_>, number: Option<usize>, summary: &Markup) -> Markup {
        let PageContext { outline, moments, .. } = *self.context;
        let problems = view.lead.into_iter().chain(view.members().map(|member| member.problem));
        let repairs = facts::repairs(view, 1).first().map(|repair| with_hints(repair, problems)).unwrap_or_default();
        let mut advice = view.lead.map(hints).unwrap_or_default();
        advice.retain(|hint| !repairs.contains(hint));
        advice.extend(view.next.map(ReportFact::next));
        html! {
            article.incident {
                details open[self.is_unfolded] {
                    summary.row { (summary) }
                    div id=[number.map(|number| format!("incident-{number}"))] {
                        (moments.facts(&facts::of_incident(view, outline.clock)))
                        (self.members(view, &repairs))
                        (moments.facts(&advice))
                    }
                }
                (moments.facts(&repairs))
                @if view.repairs.len() > 1 {
                    @let others = counted(view.repairs.len() - 1, "more repair");
                    (moments.facts(&[ReportFact::new("Also", format!("the problems of this incident have {others}"))]))
                }
            }
        }
    }

    /// Renders the problems that the headline does not describe. They do not repeat the `repairs` of the incident.
    fn members(&mut self, view: &IncidentView<'_>, repairs: &[ReportFact]) -> Markup {
        let mut members: Vec<_> = view.members().collect();
        members.sort_by_key(|member| worst_first(member.problem));
        let (shown, rest) = members.split_at(members.len().min(PER_INCIDENT));
        let (folded, left_out) = self.room.take(rest);
        html! {
            @for member in shown { (self.member(member, repairs)) }
            @if !rest.is_empty() {
                (more(&format!("{} of this incident", counted(rest.len(), "more problem")), html! {
                    @for member in folded { (self.member(member, repairs)) }
                    (not_listed(left_out.len(), "more problem"))
                }))
            }
        }
    }

    fn member(&self, view: &ProblemView<'_>, repairs: &[ReportFact]) -> Markup {
        let mut facts = facts::of_member(view, self.context.outline.clock);
        facts.extend(view.problem.repair.as_ref().map(ReportFact::of_repair));
        facts.extend(hints(view.problem));
        facts.retain(|fact| !repairs.contains(fact));
        html! {
            div.member {
                p { (look(view.problem).sign()) (headline(&view.headline, Some(view.problem))) }
                (self.context.moments.facts(&facts))
            }
        }
    }
}

/// Returns a repair, and the hints of the first of the `problems` that has this repair. A hint can say what a repair
/// needs or risks, so it is not folded while the repair is visible.
fn with_hints<'p>(repair: &ProblemRepair, mut problems: impl Iterator<Item = &'p Problem>) -> Vec<ReportFact> {
    let owner = problems.find(|problem| problem.repair.as_ref() == Some(repair));
    let mut facts = vec![ReportFact::of_repair(repair)];
    facts.extend(owner.map(hints).unwrap_or_default());
    facts
}

fn hints(problem: &Problem) -> Vec<ReportFact> {
    problem.record.links.hints.iter().map(ReportFact::of_hint).collect()
}

/// Renders a row whose details are in another section.
fn link_row(target: &str, title: &Markup, period: &str, bar: &Markup) -> Markup {
    html! { a.row href=(target) { span { (title) " " (when(period)) } (bar) } }
}

fn when(period: &str) -> Markup {
    html! { span.when { "(" (period) ")" } }
}

/// The whole text of the `problem` is the tooltip of the headline.
fn headline(headline: &ViewHeadline, problem: Option<&Problem>) -> Markup {
    html! { strong title=[problem.map(|problem| visible(&problem.record.local_text()))] { (visible(&headline.to_string())) } }
}

fn not_listed(count: usize, noun: &str) -> Markup {
    html! {
        @if count > 0 {
            p.quiet { "This page has no room for " (counted(count, noun)) "; see " (command("raftscope doctor --all")) "." }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::doctor::{CheckId, Mark, ProblemHint, ProblemObject, ProblemRecord, RepairKind};
    use crate::fsm::table::RowKey;

    #[test]
    fn a_repair_has_the_hints_of_its_own_problem() {
        let problem = |job: &str| {
            let job_key = RowKey::new("default", job);
            let record = ProblemRecord::new(CheckId::TaskFailed, ProblemObject::Job, &job_key, Mark::default());
            let mut problem = record.render(Mark::default());
            problem.record.links.hints = vec![ProblemHint::plain(format!("Look at {job} first."))];
            problem
        };
        let repair = ProblemRepair { kind: RepairKind::Revert, command: "nomad job revert cart 1".into(), note: None };
        let lead = problem("web");
        let mut member = problem("cart");
        member.repair = Some(repair.clone());
        let expected = [ReportFact::of_repair(&repair), ReportFact::new("Hint", "Look at cart first.")];
        assert_eq!(with_hints(&repair, [&lead, &member].into_iter()), expected);
    }
}
