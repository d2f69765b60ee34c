//! Writes the section "Causes": each incident with its reason, its cause and its problems.

use std::collections::BTreeSet;

use super::text::{command, plain};
use crate::cluster::words::{counted, first_of};
use crate::doctor::{
    CauseAttribution, Incident, IncidentView, Problem, ProblemCause, ProblemHint, ProblemObject, ProblemRepair,
    ProblemSeverity, ProblemView, ViewPeriod,
};
use crate::report::fit::Allowance;
use crate::report::length;
use crate::report::outline::{IncidentRank, NumberedIncident, ReportClock, ReportOutline};

/// At most this many incidents get a subsection, and as many again get one line.
const INCIDENTS: usize = 40;
/// An incident describes this many problems besides the one in its headline. With more, it lists up to `NAMES` names.
const PROBLEMS: usize = 5;
const NAMES: usize = 30;
const REPAIRS: usize = 3;
/// Only this many hints are listed, because those for the jobs of one incident are much alike.
const HINTS: usize = 2;

/// The only incident of a report does not repeat its headline if that is the `report_title`.
pub(super) fn section(outline: &ReportOutline<'_>, report_title: &str, divisor: usize) -> String {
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
                text.extend(same_rank.iter().map(|numbered| details(numbered, known_headline, clock)));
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
fn details(numbered: &NumberedIncident<'_>, known_headline: Option<&str>, clock: ReportClock) -> String {
    let view = &numbered.view;
    let headline = view.headline.to_string();
    let mut items = Vec::new();
    if Some(&*headline) != known_headline {
        items.push(format!("**What:** {}", plain(&headline)));
    }
    if let Some(reason) = &view.reason {
        items.push(format!("**Reason:** {}", plain(reason)));
    }
    let earlier_start = view.earlier_start.map(|start| format!("; the incident began at {}", clock.at(start)));
    let beyond_period = earlier_start.unwrap_or_default() + &view.later_end_words(|end| clock.time(end));
    items.push(format!("**When:** {}{beyond_period}", period(view.period, clock)));
    for attribution in view.attributions.iter().filter(|attribution| !attribution.is_routine()) {
        items.push(cause(attribution, clock));
    }
    if let Some(ending) = view.ending {
        items.push(format!("**End:** {}", plain(&ending.sentence(clock.today.time))));
    }
    // The restarts within a crash loop would only be counted a second time.
    let is_repeated = |problem: &Problem| view.lead.is_some_and(|lead| problem.is_covered_by(lead));
    let members: Vec<_> = view.members().filter(|member| !is_repeated(member.problem)).take(PROBLEMS + 1).collect();
    match members.len() {
        0 => {}
        1..=PROBLEMS => {
            let label = if view.lead.is_some() { "Also" } else { "Problems" };
            items.push(format!("**{label}:**{}", problems(&members, clock)));
        }
        _ => items.push(affected(&numbered.incident, NAMES)),
    }
    if let Some(whole) = &view.part_of {
        items.push(format!("**Part of:** {}", plain(whole)));
    }
    if let Some(next) = view.next {
        items.push(format!("**Next:** {}", command(next)));
    }
    if let Some(repairs) = repairs(view) {
        items.push(repairs);
    }
    items.extend(view.hints.iter().take(HINTS).map(hint));
    if view.hints.len() > HINTS
        && let Some(last) = items.last_mut()
    {
        *last += &format!(" `raftscope doctor --all` lists {}.", counted(view.hints.len() - HINTS, "more hint"));
    }
    format!("\n### {}\n\n{}", title(numbered), items.iter().map(|item| format!("- {item}\n")).collect::<String>())
}

fn hint(hint: &ProblemHint) -> String {
    let mut parts = vec!["**Hint:**".to_owned(), plain(&hint.before)];
    if let Some(text) = &hint.command {
        parts.push(command(text));
    }
    parts.retain(|part| !part.is_empty());
    let space = if hint.after.starts_with(' ') { " " } else { "" };
    format!("{}{space}{}", parts.join(" "), plain(&hint.after))
}

/// Returns a minor incident as one item of a list.
fn line(numbered: &NumberedIncident<'_>, clock: ReportClock) -> String {
    let view = &numbered.view;
    let mut sentences = vec![format!("{} ({})", plain(&view.headline.to_string()), numbered.when(clock))];
    if let Some(reason) = &view.reason {
        sentences.push(format!("**Reason:** {}", plain(reason)));
    }
    sentences.extend(view.informative_attributions().map(|attribution| cause(attribution, clock)));
    if let Some(ending) = view.ending {
        sentences.push(plain(&ending.short_sentence()));
    }
    if names(&numbered.incident).len() > 1 {
        sentences.push(affected(&numbered.incident, PROBLEMS));
    }
    if let Some(repairs) = repairs(view) {
        sentences.push(repairs);
    }
    format!("- **{}:** {}.\n", title(numbered), sentences.join(". "))
}

fn cause(attribution: &CauseAttribution<'_>, clock: ReportClock) -> String {
    let words = attribution.words(clock.today.time);
    let at = words.at.map(|at| format!(" ({})", clock.at(at))).unwrap_or_default();
    format!("**{}:** {}{at}", words.label, plain(&words.clause))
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

fn repair(repair: &ProblemRepair) -> String {
    match &repair.note {
        Some(note) => format!("{} ({})", command(&repair.command), plain(note)),
        None => command(&repair.command),
    }
}

fn repairs(view: &IncidentView<'_>) -> Option<String> {
    let commands =
        view.repairs.iter().take(REPAIRS).map(|suggestion| repair(suggestion)).collect::<Vec<_>>().join(", ");
    let more = match view.repairs.len().saturating_sub(REPAIRS) {
        0 => String::new(),
        more => format!("; `raftscope doctor --all` lists {}", counted(more, "more repair")),
    };
    (!commands.is_empty()).then(|| format!("**Repair:** {commands}{more}"))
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

fn period(period: ViewPeriod, clock: ReportClock) -> String {
    let length = length::of_period(period).map(|length| format!(" ({length})")).unwrap_or_default();
    if let Some([earliest, latest]) = period.ended_between().map(|ends| ends.map(|end| clock.at(end))) {
        return format!(
            "from {} to between {earliest}, and {latest}{}{length}",
            clock.at(period.since),
            period.doubt()
        );
    }
    match period.until {
        Some(until) => format!("from {} to {}{length}", clock.at(period.since), clock.at(until)),
        None => format!("since {}{length}", clock.at(period.since)),
    }
}
