//! The problems, each incident beside its cause.

use maud::{Markup, html};

use super::text::{Moments, counted, more, visible};
use crate::doctor::{CauseAttribution, Incident, Problem, ProblemSeverity};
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
    match problem.severity {
        _ if !problem.open => ENDED,
        ProblemSeverity::Error => ERROR,
        ProblemSeverity::Warning => WARNING,
    }
}

pub fn section(mortem: &PostMortem, moments: &Moments<'_>, parts: usize) -> Markup {
    let (open, ended) = (mortem.doctor.incidents(true), mortem.doctor.incidents(false));
    html! {
        section #problems {
            div.columns {
                h2 { @if open.is_empty() { "Problems that ended" } @else { "Open problems" } }
                span.quiet { "Cause, or what came before" }
            }
            @if open.is_empty() {
                (list(&ended, moments, parts))
            } @else {
                (list(&open, moments, parts))
                @if !ended.is_empty() {
                    (more(&format!("{} ended", counted(size(&ended), "earlier problem")), list(&ended, moments, parts)))
                }
            }
        }
    }
}

fn size(incidents: &[Incident<'_>]) -> usize {
    incidents.iter().map(|incident| incident.problems.len()).sum()
}

fn list(incidents: &[Incident<'_>], moments: &Moments<'_>, parts: usize) -> Markup {
    let (shown, rest) = incidents.split_at(incidents.len().min(INCIDENTS));
    let (folded, left_out) = Allowance::new(400, parts).take(rest);
    let mut room = Allowance::new(800, parts);
    html! {
        @for one in shown { (incident(one, moments, &mut room)) }
        @if !rest.is_empty() {
            (more(&counted(size(rest), "more problem"), html! {
                @for one in folded { (incident(one, moments, &mut room)) }
                (not_listed(size(left_out)))
            }))
        }
    }
}

fn incident(incident: &Incident<'_>, moments: &Moments<'_>, room: &mut Allowance) -> Markup {
    let (shown, rest) = incident.problems.split_at(incident.problems.len().min(PER_INCIDENT));
    let (folded, left_out) = room.take(rest);
    let shared = incident.attributions();
    let problem = |one| problem(one, &shared, moments);
    html! {
        article.incident {
            div {
                @if incident.objects > 1 && incident.is_whole && !incident.names_cause {
                    p { strong { (visible(incident.text)) } }
                }
                @for one in shown { (problem(one)) }
                @if !rest.is_empty() {
                    (more(&format!("{} of this incident", counted(rest.len(), "more problem")), html! {
                        @for one in folded { (problem(one)) }
                        (not_listed(left_out.len()))
                    }))
                }
            }
            div.cause {
                @for attribution in &shared {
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

/// The attributions `shared` are printed beside the problem's incident.
fn problem(problem: &Problem, shared: &[CauseAttribution<'_>], moments: &Moments<'_>) -> Markup {
    let look = look(problem);
    let repair = problem.repair.as_ref().map(|repair| &repair.command);
    html! {
        div.problem.(look.class) {
            span.sign role="img" aria-label=(look.name) { (look.sign) }
            @match problem.subject_and_predicate() {
                Some((subject, predicate)) => p { strong { (visible(subject)) } (visible(&predicate)) },
                None => p { (visible(&problem.text)) },
            }
            p.quiet {
                @if problem.open { "since " } @else { "from " }
                (moments.at(problem.since))
                @if let Some(until) = problem.until { " to " (moments.at(until)) }
                @if let Some(duration) = problem.duration().filter(|_| problem.seconds > Some(0)) {
                    " (" @if problem.since.or_earlier { "at least " } (duration) ")"
                }
                @if problem.open && repair != Some(&problem.next) { ". Next: " code { (visible(&problem.next)) } }
            }
            @for attribution in problem.attributions().iter().filter(|own| own.adds_to(shared)) {
                @let words = attribution.words(moments.today);
                p.quiet { (visible(&words.sentence)) @if let Some(at) = words.at { " (" (moments.at(at)) ")" } "." }
            }
            @if let Some(repair) = repair { p { "Repair: " code { (visible(repair)) } } }
        }
    }
}

fn not_listed(problems: usize) -> Markup {
    html! {
        @if problems > 0 {
            p.quiet { "This page has no room for " (counted(problems, "more problem")) "; see " code { "raftscope doctor --all" } "." }
        }
    }
}
