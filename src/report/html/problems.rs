//! The problems, each incident beside its cause.

use maud::{Markup, html};

use super::text::{Moments, counted, more, visible};
use crate::doctor::{Incident, Problem, ProblemSeverity, ProblemView, ViewClock, ViewHeadline, ViewPeriod};
use crate::report::fit::Allowance;
use crate::report::postmortem::PostMortem;

/// Further incidents, and further problems of one incident, are folded.
const INCIDENTS: usize = 15;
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

fn look_of(is_open: bool, severity: ProblemSeverity) -> ProblemLook {
    match severity {
        _ if !is_open => ENDED,
        ProblemSeverity::Error => ERROR,
        ProblemSeverity::Warning => WARNING,
    }
}

pub fn section(mortem: &PostMortem, moments: &Moments<'_>, parts: usize) -> Markup {
    let (open, ended) = (mortem.doctor.incidents(true), mortem.doctor.incidents(false));
    let list = |incidents| list(incidents, mortem.doctor.clock(), moments, parts);
    html! {
        section #problems {
            div.columns {
                h2 { @if open.is_empty() { "Problems that ended" } @else { "Open problems" } }
                span.quiet { "Cause, or what came before" }
            }
            @if open.is_empty() {
                (list(ended.as_slice()))
            } @else {
                (list(open.as_slice()))
                @if !ended.is_empty() {
                    (more(&format!("{} ended", counted(size(&ended), "earlier problem")), list(ended.as_slice())))
                }
            }
        }
    }
}

fn size(incidents: &[Incident<'_>]) -> usize {
    incidents.iter().map(|incident| incident.problems.len()).sum()
}

fn list(incidents: &[Incident<'_>], clock: ViewClock, moments: &Moments<'_>, parts: usize) -> Markup {
    let (shown, rest) = incidents.split_at(incidents.len().min(INCIDENTS));
    let (folded, left_out) = Allowance::new(400, parts).take(rest);
    let mut room = Allowance::new(800, parts);
    html! {
        @for one in shown { (incident(one, clock, moments, &mut room)) }
        @if !rest.is_empty() {
            (more(&counted(size(rest), "more problem"), html! {
                @for one in folded { (incident(one, clock, moments, &mut room)) }
                (not_listed(size(left_out)))
            }))
        }
    }
}

fn incident(incident: &Incident<'_>, clock: ViewClock, moments: &Moments<'_>, room: &mut Allowance) -> Markup {
    let view = incident.view(clock);
    let members = Vec::from_iter(view.members());
    let (shown, rest) = members.split_at(members.len().min(PER_INCIDENT));
    let (folded, left_out) = room.take(rest);
    let look = look_of(view.is_open, view.severity);
    html! {
        article.incident {
            div {
                div.problem.(look.class) {
                    (account(&look, &view.headline, view.reason.as_deref(), view.lead))
                    p.quiet {
                        (period(view.period, moments))
                        @if let Some(start) = view.earlier_start { "; the incident began at " (moments.at(start)) }
                        @if let Some(next) = view.next { ". Next: " code { (visible(next)) } }
                    }
                    @if let Some(whole) = &view.part_of { p.quiet { "Part of an incident: " (visible(whole)) "." } }
                    @if let Some(lead) = view.lead { (advice(lead)) }
                    @for one in shown { (member(one, moments)) }
                }
                @if !rest.is_empty() {
                    (more(&format!("{} of this incident", counted(rest.len(), "more problem")), html! {
                        div.problem { @for one in folded { (member(one, moments)) } }
                        (not_listed(left_out.len()))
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
            }
        }
    }
}

fn member(view: &ProblemView<'_>, moments: &Moments<'_>) -> Markup {
    let problem = view.problem;
    let look = look(problem);
    let repair = problem.repair.as_ref().map(|repair| &repair.command);
    html! {
        div.problem.(look.class) {
            (account(&look, &view.headline, view.reason.as_deref(), Some(problem)))
            p.quiet {
                (period(view.period, moments))
                @if problem.open && repair != Some(&problem.next) { ". Next: " code { (visible(&problem.next)) } }
            }
            @for attribution in &view.attributions {
                @let words = attribution.words(moments.today);
                p.quiet { (visible(&words.sentence)) @if let Some(at) = words.at { " (" (moments.at(at)) ")" } "." }
            }
            (advice(problem))
        }
    }
}

fn advice(problem: &Problem) -> Markup {
    html! {
        @if let Some(repair) = &problem.repair {
            p { "Repair: " code { (visible(&repair.command)) } }
            @if let Some(note) = &repair.note { p.quiet { (visible(note)) } }
        }
        @for hint in &problem.hints { p.quiet { "Hint: " (visible(hint)) } }
    }
}

/// The sign, the headline and the reason. The whole text of the `problem` is the tooltip of the headline.
fn account(look: &ProblemLook, headline: &ViewHeadline, reason: Option<&str>, problem: Option<&Problem>) -> Markup {
    html! {
        span.sign role="img" aria-label=(look.name) { (look.sign) }
        p title=[problem.map(|problem| visible(&problem.local_text()))] {
            strong { (visible(&headline.subject)) } (visible(&headline.predicate()))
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
        @if let Some(length) = period.length() { " (" (length) ")" }
    }
}

fn not_listed(problems: usize) -> Markup {
    html! {
        @if problems > 0 {
            p.quiet { "This page has no room for " (counted(problems, "more problem")) "; see " code { "raftscope doctor --all" } "." }
        }
    }
}
