//! Writes the section "Causes": each incident with its reason, its cause and its problems.

use std::collections::BTreeSet;

use super::fault::entry_table;
use super::text::{fact, plain};
use crate::cluster::words::{counted, first_of};
use crate::doctor::{Incident, IncidentView, Problem, ProblemCause, ProblemObject, ProblemSeverity, ProblemView};
use crate::report::facts::{self, ReportFact};
use crate::report::faults::DescribedFault;
use crate::report::fit::Allowance;
use crate::report::outline::{IncidentRank, NumberedIncident, ReportClock, ReportOutline};

/// At most this many incidents get a subsection, and as many again get one line.
const INCIDENTS: usize = 40;
/// An incident describes this many problems besides the one in its headline. With more, it lists up to `NAMES` names.
const PROBLEMS: usize = 5;
const NAMES: usize = 30;
const REPAIRS: usize = 2;
/// Only this many hints are listed, because those for the jobs of one incident are much alike.
const HINTS: usize = 2;

/// The only incident of a report does not repeat its headline if that is the `report_title`.
pub(super) fn section(
    outline: &ReportOutline<'_>,
    faults: &[DescribedFault],
    report_title: &str,
    divisor: usize,
) -> String {
    let clock = outline.clock;
    if !outline.lists_problems() {
        return String::new();
    }
    let (major, minor) = outline.leading_and_rest();
    let (major, more_major) = Allowance::new(INCIDENTS, divisor).take(major);
    let (minor, more_minor) = Allowance::new(INCIDENTS, divisor).take(minor);
    let mut text = "## Causes\n".to_owned();
    let known_headline = outline.has_one_incident().then_some(report_title);
    for same_rank in major.chunk_by(|a, b| a.rank == b.rank).chain([minor]) {
        let heading = match same_rank.first().map(|numbered| numbered.rank) {
            Some(IncidentRank::NeverWorked) => "Open errors of jobs that have never worked",
            Some(IncidentRank::Rest) => "Warnings, and jobs that had not worked before",
            _ => {
                text.extend(same_rank.iter().map(|numbered| details(numbered, faults, known_headline, clock)));
                continue;
            }
        };
        text += &format!("\n### {heading}\n\n");
        text.extend(same_rank.iter().map(|numbered| line(numbered, clock)));
    }
    let more = more_major.len() + more_minor.len();
    if more > 0 {
        let open = more_major.iter().chain(more_minor).filter(|numbered| numbered.incident.open).count();
        let more = counted(more, "more incident");
        text += &format!("\nThere is no room for {more}, {open} of them open. `raftscope doctor --all` lists them.\n");
    }
    let drain_problems = outline.routine_drains.iter().flat_map(|drain| &drain.problems);
    let drained: BTreeSet<_> = drain_problems.map(|problem| &problem.object).collect();
    if !drained.is_empty() {
        let nodes = counted(drained.len(), "node");
        text += &format!("\nThe draining of {nodes} has ended, and is not listed as an incident.\n");
    }
    text
}

/// Returns a title such as `Incident 3: shop/cart and 2 others (open error)`.
fn title(NumberedIncident { number, incident, view, .. }: &NumberedIncident<'_>) -> String {
    let state = match view.severity {
        ProblemSeverity::Error if view.is_open => "open error",
        ProblemSeverity::Warning if view.is_open => "open warning",
        ProblemSeverity::Error => "error, ended",
        ProblemSeverity::Warning => "warning, ended",
    };
    let mut subject = incident.problems.first().map(|first| first.object_name()).unwrap_or_default();
    if !view.names.is_empty() && incident.objects > 1 {
        subject += &format!(" and {}", counted(incident.objects - 1, "other"));
    }
    format!("Incident {number}: {} ({state})", plain(&subject))
}

/// Returns the subsection of one incident. It omits the headline if that equals `known_headline`.
fn details(
    numbered: &NumberedIncident<'_>,
    faults: &[DescribedFault],
    known_headline: Option<&str>,
    clock: ReportClock,
) -> String {
    let view = &numbered.view;
    let headline = view.headline.to_string();
    let mut items = Vec::new();
    if Some(&*headline) != known_headline {
        items.push(format!("**What:** {}", plain(&headline)));
    }
    let fault = match numbered.incident.problems[..] {
        [only] => faults.iter().find(|fault| fault.is_same_as(only)),
        _ => None,
    };
    match fault {
        Some(fault) => items.extend(fault.facts.iter().map(|line| fact(line, clock))),
        None => items.extend(items_of_problems(numbered, clock)),
    }
    items.extend(view.next.map(|next| fact(&ReportFact::next(next), clock)));
    let list: String = items.iter().map(|item| format!("- {item}\n")).collect();
    let table = fault.map(|fault| entry_table(&fault.entries)).unwrap_or_default();
    format!("\n### {}\n\n{list}{table}", title(numbered))
}

/// Returns the facts, the problems and the advice of an incident.
fn items_of_problems(numbered: &NumberedIncident<'_>, clock: ReportClock) -> Vec<String> {
    let view = &numbered.view;
    let mut items = Vec::new();
    let account = facts::of_incident(view, clock);
    items.extend(account.iter().filter(|line| !line.is_routine).map(|line| fact(line, clock)));
    // The restarts within a crash loop would only be counted a second time.
    let is_repeated = |problem: &Problem| view.lead.is_some_and(|lead| problem.record.is_covered_by(&lead.record));
    let members: Vec<_> = view.members().filter(|member| !is_repeated(member.problem)).take(PROBLEMS + 1).collect();
    match members.len() {
        0 => {}
        1..=PROBLEMS => {
            let label = if view.lead.is_some() { "Also" } else { "Problems" };
            items.push(format!("**{label}:**{}", problems(&members, clock)));
        }
        _ => items.push(affected(&numbered.incident, NAMES)),
    }
    items.extend(repairs(view, clock));
    items.extend(view.hints.iter().take(HINTS).map(|hint| fact(&ReportFact::of_hint(hint), clock)));
    if view.hints.len() > HINTS
        && let Some(last) = items.last_mut()
    {
        *last += &format!(" `raftscope doctor --all` lists {}.", counted(view.hints.len() - HINTS, "more hint"));
    }
    items
}

/// Returns a minor incident as one item of a list.
fn line(numbered: &NumberedIncident<'_>, clock: ReportClock) -> String {
    let view = &numbered.view;
    let mut sentences = vec![format!("{} ({})", plain(&view.headline.to_string()), numbered.when(clock))];
    let mut facts: Vec<_> = view.reason.as_deref().map(ReportFact::of_reason).into_iter().collect();
    facts.extend(view.informative_attributions().map(|attribution| ReportFact::of_attribution(attribution, clock)));
    facts.extend(view.ending.map(ReportFact::of_ending_briefly));
    sentences.extend(facts.iter().map(|line| fact(line, clock)));
    if names(&numbered.incident).len() > 1 {
        sentences.push(affected(&numbered.incident, PROBLEMS));
    }
    sentences.extend(repairs(view, clock));
    format!("- **{}:** {}.\n", title(numbered), sentences.join(". "))
}

/// Returns the names of the affected objects. The jobs come last, because the table of the impact has them too. Nodes
/// that were only drained are left out, unless the incident has nothing else.
fn names(incident: &Incident<'_>) -> Vec<String> {
    let problems = incident.notable_problems().into_iter();
    let objects = problems.map(|problem| (problem.object_kind == ProblemObject::Job, problem.object_name()));
    let sorted: BTreeSet<_> = objects.collect();
    sorted.into_iter().map(|(_, name)| name).collect()
}

fn affected(incident: &Incident<'_>, most: usize) -> String {
    let names: Vec<_> = names(incident).iter().map(|name| plain(name)).collect();
    format!("**Affected:** {}", first_of(&names, most))
}

fn repairs(view: &IncidentView<'_>, clock: ReportClock) -> Vec<String> {
    let mut lines: Vec<_> =
        facts::repairs(view, REPAIRS).into_iter().map(|repair| fact(&ReportFact::of_repair(repair), clock)).collect();
    let more = view.repairs.len() - lines.len();
    if more > 0
        && let Some(last) = lines.last_mut()
    {
        *last += &format!("; `raftscope doctor --all` lists {}", counted(more, "more repair"));
    }
    lines
}

/// Returns the problems as a nested list. A proven cause that several problems in a row share is spelled out once.
fn problems(members: &[ProblemView<'_>], clock: ReportClock) -> String {
    let mut text = String::new();
    let mut last_causes = String::new();
    for member in members {
        text += &format!("\n  - {} ({})", plain(&member.headline.to_string()), clock.span(member.period));
        if let Some(reason) = &member.reason {
            text += &format!(". {}", plain(reason));
        }
        let causes: String = member
            .attributions
            .iter()
            .map(|attribution| {
                let words = attribution.words(clock.today.time);
                let at = words.at.map(|at| format!(" ({})", clock.time(at))).unwrap_or_default();
                format!(". {}{at}", plain(&words.sentence))
            })
            .collect();
        let is_proven = matches!(&member.attributions[..], [only] if only.act().is_some_and(ProblemCause::is_proven));
        text += if is_proven && causes == last_causes { ". It has the same cause" } else { &causes };
        last_causes = causes;
        if let Some(ending) = member.ending {
            text += &format!(". {}", plain(&ending.short_sentence()));
        }
    }
    text
}
