//! Renders each incident beside its cause. An *incident* is a group of problems that belong together.

use maud::{Markup, html};

use super::text::{Moments, more, visible};
use crate::cluster::words::counted;
use crate::doctor::{IncidentView, Problem, ProblemSeverity, ProblemView, ViewHeadline, ViewPeriod};
use crate::report::fit::Allowance;
use crate::report::length;
use crate::report::outline::{ReportOutline, worst_first};
use crate::report::postmortem::PostMortem;

/// The incidents after this many are folded.
pub const INCIDENTS: usize = 40;
/// The problems of one incident after this many are folded.
const PER_INCIDENT: usize = 4;

/// How a problem is drawn. The sign repeats what the colour says.
pub struct ProblemLook {
    pub class: &'static str,
    pub sign: &'static str,
    pub name: &'static str,
}

pub const ERROR: ProblemLook = ProblemLook { class: "is-error", sign: "✗", name: "error" };
pub const WARNING: ProblemLook = ProblemLook { class: "is-warning", sign: "!", name: "warning" };
pub const ENDED: ProblemLook = ProblemLook { class: "is-resolved", sign: "–", name: "ended" };

pub fn look(problem: &Problem) -> ProblemLook {
    look_of(problem.open, problem.severity)
}

pub fn look_of(is_open: bool, severity: ProblemSeverity) -> ProblemLook {
    if !is_open {
        return ENDED;
    }
    match severity {
        ProblemSeverity::Error => ERROR,
        ProblemSeverity::Warning => WARNING,
    }
}

/// An incident does not repeat its headline if that equals `page_heading`.
pub fn section(
    mortem: &PostMortem,
    outline: &ReportOutline<'_>,
    page_heading: Option<&str>,
    moments: &Moments<'_>,
    divisor: usize,
) -> Markup {
    if !outline.lists_problems() {
        return html! {};
    }
    let (shown, rest) = outline.incidents.split_at(outline.shown_first(INCIDENTS).len());
    let mut allowance = Allowance::new(400, divisor);
    let (folded, left_out) = allowance.take(rest);
    let (drains, drains_left_out) = allowance.take(&outline.routine_drains);
    let mut room = Allowance::new(800, divisor);
    html! {
        section #problems {
            div.columns { h2 { "Incidents" } span.quiet { "How each began and ended" } }
            @for numbered in shown { (incident(&numbered.view, Some(numbered.number), page_heading, moments, &mut room)) }
            @if !rest.is_empty() {
                (more(&counted(rest.len(), "more incident"), html! {
                    div #more-incidents { @for numbered in folded { (incident(&numbered.view, Some(numbered.number), None, moments, &mut room)) } }
                    (not_listed(left_out.len(), "more incident"))
                }))
            }
            @if !outline.routine_drains.is_empty() {
                (more(&counted(outline.routine_drains.len(), "finished drain"), html! {
                    @for drain in drains { (incident(&drain.view(mortem.doctor.clock()), None, None, moments, &mut room)) }
                    (not_listed(drains_left_out.len(), "more drain"))
                }))
            }
        }
    }
}

fn incident(
    view: &IncidentView<'_>,
    number: Option<usize>,
    page_heading: Option<&str>,
    moments: &Moments<'_>,
    room: &mut Allowance,
) -> Markup {
    let mut members: Vec<_> = view.members().collect();
    members.sort_by_key(|member| worst_first(member.problem));
    let (shown, rest) = members.split_at(members.len().min(PER_INCIDENT));
    let (folded, left_out) = room.take(rest);
    let look = look_of(view.is_open, view.severity);
    let is_in_heading = page_heading == Some(&view.headline.to_string());
    let headline = if is_in_heading { None } else { Some(&view.headline) };
    html! {
        article.incident {
            div {
                @if let Some(number) = number { h3.quiet id={ "incident-" (number) } { "Incident " (number) } }
                div.problem.(look.class) {
                    (headline_and_reason(&look, headline, view.reason.as_deref(), view.lead))
                    p.quiet {
                        (period(view.period, moments))
                        @if let Some(start) = view.earlier_start { "; the incident began at " (moments.at(start)) }
                        (view.later_end_words(|end| end.words(moments.today)))
                        @if let Some(next) = view.next { ". Next: " code { (visible(next)) } }
                    }
                    @if let Some(whole) = &view.part_of { p.quiet { "Part of an incident: " (visible(whole)) "." } }
                    @if let Some(lead) = view.lead { (advice(lead)) }
                    @for view_of_member in shown { (member(view_of_member, moments)) }
                }
                @if !rest.is_empty() {
                    (more(&format!("{} of this incident", counted(rest.len(), "more problem")), html! {
                        div.problem { @for view_of_member in folded { (member(view_of_member, moments)) } }
                        (not_listed(left_out.len(), "more problem"))
                    }))
                }
            }
            div.cause {
                @for attribution in &view.attributions {
                    @let words = attribution.words(moments.today);
                    @match words.at {
                        Some(at) => {
                            p { strong { (words.label) ":" } " " (visible(&words.clause)) }
                            p.quiet { (moments.at(at)) }
                        }
                        None => p.quiet { (words.sentence) "." },
                    }
                }
                @if let Some(ending) = view.ending { p { strong { "End:" } " " (visible(&ending.sentence(moments.today))) "." } }
            }
        }
    }
}

fn member(view: &ProblemView<'_>, moments: &Moments<'_>) -> Markup {
    let look = look(view.problem);
    html! {
        div.problem.(look.class) {
            (headline_and_reason(&look, Some(&view.headline), view.reason.as_deref(), Some(view.problem)))
            p.quiet { (period(view.period, moments)) }
            @for attribution in &view.attributions {
                @let words = attribution.words(moments.today);
                p.quiet { (visible(&words.sentence)) @if let Some(at) = words.at { " (" (moments.at(at)) ")" } "." }
            }
            @if let Some(ending) = view.ending { p.quiet { (visible(&ending.sentence(moments.today))) "." } }
            (advice(view.problem))
        }
    }
}

fn advice(problem: &Problem) -> Markup {
    html! {
        @if let Some(repair) = &problem.repair {
            p { "Repair: " code { (visible(&repair.command)) } }
            @if let Some(note) = &repair.note { p.quiet { (visible(note)) } }
        }
        @for hint in &problem.links.hints {
            p.quiet {
                "Hint: " (visible(&hint.before))
                @if let Some(command) = &hint.command { code { (visible(command)) } }
                (visible(&hint.after))
            }
        }
    }
}

/// Renders the sign, the headline and the reason. The whole text of the `problem` is the tooltip of the headline.
fn headline_and_reason(
    look: &ProblemLook,
    headline: Option<&ViewHeadline>,
    reason: Option<&str>,
    problem: Option<&Problem>,
) -> Markup {
    html! {
        span.sign role="img" aria-label=(look.name) { (look.sign) }
        @if let Some(headline) = headline {
            p title=[problem.map(|problem| visible(&problem.local_text()))] {
                strong { (visible(&headline.subject)) } (visible(&headline.predicate()))
            }
        }
        @if let Some(reason) = reason { p { (visible(reason)) } }
    }
}

fn period(period: ViewPeriod, moments: &Moments<'_>) -> Markup {
    html! {
        @match (period.ended_between(), period.until) {
            (Some([earliest, latest]), _) => {
                "from " (moments.at(period.since)) " to between " (moments.at(earliest)) ", and " (moments.at(latest))
                (period.doubt())
            }
            (None, Some(until)) => { "from " (moments.at(period.since)) " to " (moments.at(until)) }
            (None, None) => { "since " (moments.at(period.since)) }
        }
        @if let Some(length) = length::of_period(period) { " (" (length) ")" }
    }
}

fn not_listed(count: usize, noun: &str) -> Markup {
    html! {
        @if count > 0 {
            p.quiet { "This page has no room for " (counted(count, noun)) "; see " code { "raftscope doctor --all" } "." }
        }
    }
}
