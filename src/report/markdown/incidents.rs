//! The causes: each incident with its reason, its cause and its problems.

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

/// At most this many incidents get a section, and as many get a line.
const INCIDENTS: usize = 40;
/// If an incident has more problems besides the one in its headline, it lists up to `NAMES` names instead.
const PROBLEMS: usize = 5;
const NAMES: usize = 30;
const REPAIRS: usize = 3;
/// The hints for the jobs of one incident are much alike.
const HINTS: usize = 2;

/// The only incident of a report does not repeat its headline if that is the `report_title`.
pub(super) fn section(outline: &ReportOutline<'_>, report_title: &str, parts: usize) -> String {
    let &ReportOutline { routine_drains: ref drains, clock, .. } = outline;
    if !outline.lists_problems() {
        return String::new();
    }
    let (major, minor) = outline.split();
    let [(major, more_major), (minor, more_minor)] =
        [major, minor].map(|all| Allowance::new(INCIDENTS, parts).take(all));
    let mut text = "## Causes\n".to_owned();
    let told = outline.has_one_incident().then_some(report_title);
    for equals in major.chunk_by(|a, b| a.rank == b.rank).chain([minor]) {
        let heading = match equals.first().map(|one| one.rank) {
            Some(IncidentRank::NeverWorked) => "Open errors of jobs that have never worked",
            Some(IncidentRank::Rest) => "Warnings, and jobs that had not worked before",
            _ => {
                text.extend(equals.iter().map(|one| details(one, told, clock)));
                continue;
            }
        };
        text += &format!("\n### {heading}\n\n");
        text.extend(equals.iter().map(|one| line(one, clock)));
    }
    if let more @ 1.. = more_major.len() + more_minor.len() {
        let open = more_major.iter().chain(more_minor).filter(|one| one.incident.open).count();
        let more = counted(more, "more incident");
        text += &format!("\nThere is no room for {more}, {open} of them open. `raftscope doctor --all` lists them.\n");
    }
    let drained: BTreeSet<_> = drains.iter().flat_map(|drain| &drain.problems).map(|problem| &problem.object).collect();
    if !drained.is_empty() {
        let nodes = counted(drained.len(), "node");
        text += &format!("\nThe draining of {nodes} has ended, and is not listed as an incident.\n");
    }
    text
}

/// `Incident 3: shop/cart and 2 others (open error)`.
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

/// `told` is a headline that the reader has just seen.
fn details(one: &NumberedIncident<'_>, told: Option<&str>, clock: ReportClock) -> String {
    let view = &one.view;
    let headline = view.headline.to_string();
    let mut items = Vec::new();
    if Some(&*headline) != told {
        items.push(format!("**What:** {}", plain(&headline)));
    }
    items.extend(view.reason.iter().map(|reason| format!("**Reason:** {}", plain(reason))));
    let earlier = view.earlier_start.map(|start| format!("; the incident began at {}", clock.at(start)));
    let beyond = earlier.unwrap_or_default() + &view.later_end_words(|end| clock.time(end));
    items.push(format!("**When:** {}{beyond}", period(view.period, clock)));
    items.extend(view.attributions.iter().filter(|one| !one.is_routine()).map(|attribution| cause(attribution, clock)));
    items.extend(view.ending.map(|ending| format!("**End:** {}", plain(&ending.sentence(clock.today.time)))));
    // The restarts within a crash loop would only be counted a second time.
    let is_repeated = |problem: &Problem| view.lead.is_some_and(|lead| problem.is_covered_by(lead));
    let members: Vec<_> = view.members().filter(|member| !is_repeated(member.problem)).take(PROBLEMS + 1).collect();
    match members.len() {
        0 => {}
        1..=PROBLEMS => {
            let label = if view.lead.is_some() { "Also" } else { "Problems" };
            items.push(format!("**{label}:**{}", problems(&members, clock)));
        }
        _ => items.push(affected(&one.incident, NAMES)),
    }
    items.extend(view.part_of.iter().map(|whole| format!("**Part of:** {}", plain(whole))));
    items.extend(view.next.map(|next| format!("**Next:** {}", command(next))));
    items.extend(repairs(view));
    items.extend(view.hints.iter().take(HINTS).map(hint));
    if let (more @ 1.., Some(last)) = (view.hints.len().saturating_sub(HINTS), items.last_mut()) {
        *last += &format!(" `raftscope doctor --all` lists {}.", counted(more, "more hint"));
    }
    format!("\n### {}\n\n{}", title(one), items.iter().map(|item| format!("- {item}\n")).collect::<String>())
}

fn hint(hint: &ProblemHint) -> String {
    let mut parts = vec!["**Hint:**".to_owned(), plain(&hint.before)];
    parts.extend(hint.command.as_deref().map(command));
    parts.retain(|part| !part.is_empty());
    let space = if hint.after.starts_with(' ') { " " } else { "" };
    format!("{}{space}{}", parts.join(" "), plain(&hint.after))
}

fn line(one: &NumberedIncident<'_>, clock: ReportClock) -> String {
    let view = &one.view;
    let mut sentences = vec![format!("{} ({})", plain(&view.headline.to_string()), one.when(clock))];
    sentences.extend(view.reason.iter().map(|reason| format!("**Reason:** {}", plain(reason))));
    sentences.extend(view.informative_attributions().map(|attribution| cause(attribution, clock)));
    sentences.extend(view.ending.map(|ending| plain(&ending.short_sentence())));
    if names(&one.incident).len() > 1 {
        sentences.push(affected(&one.incident, PROBLEMS));
    }
    sentences.extend(repairs(view));
    format!("- **{}:** {}.\n", title(one), sentences.join(". "))
}

fn cause(attribution: &CauseAttribution<'_>, clock: ReportClock) -> String {
    let words = attribution.words(clock.today.time);
    let at = words.at.map(|at| format!(" ({})", clock.at(at))).unwrap_or_default();
    format!("**{}:** {}{at}", words.label, plain(&words.clause))
}

/// The jobs come last, because the table of the impact has them too. Nodes that were only drained are left out, unless the incident has nothing else.
fn names(incident: &Incident<'_>) -> Vec<String> {
    let problems = incident.notable_problems().into_iter();
    let objects = problems.map(|problem| (problem.object_kind == ProblemObject::Job, problem.object_name()));
    objects.into_iter().collect::<BTreeSet<_>>().into_iter().map(|(_, name)| name).collect()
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
    let commands = view.repairs.iter().take(REPAIRS).map(|one| repair(one)).collect::<Vec<_>>().join(", ");
    let more = match view.repairs.len().saturating_sub(REPAIRS) {
        0 => String::new(),
        more => format!("; `raftscope doctor --all` lists {}", counted(more, "more repair")),
    };
    (!commands.is_empty()).then(|| format!("**Repair:** {commands}{more}"))
}

/// A nested list. A cause that several problems in a row have is spelled out for the first of them.
fn problems(members: &[ProblemView<'_>], clock: ReportClock) -> String {
    let mut text = String::new();
    let mut last_causes = String::new();
    for member in members {
        text += &format!("\n  - {} ({})", plain(&member.headline.to_string()), clock.span(member.period));
        text.extend(member.reason.iter().map(|reason| format!(". {}", plain(reason))));
        let causes: String = member
            .attributions
            .iter()
            .map(|attribution| {
                let words = attribution.words(clock.today.time);
                let at = words.at.map(|at| format!(" ({})", clock.time(at))).unwrap_or_default();
                format!(". {}{at}", plain(&words.sentence))
            })
            .collect();
        let is_proven = matches!(&member.attributions[..], [one] if one.act().is_some_and(ProblemCause::is_proven));
        text += if is_proven && causes == last_causes { ". It has the same cause" } else { &causes };
        last_causes = causes;
        text.extend(member.ending.map(|ending| format!(". {}", plain(&ending.short_sentence()))));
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
