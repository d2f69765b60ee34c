//! What happened: each incident with its cause and its problems.

use super::NumberedIncident;
use super::text::{ReportClock, command, plain};
use crate::doctor::{CauseAttribution, Incident, Mark, Problem, ProblemSeverity};
use crate::report::fit::Allowance;
use crate::words::{counted, time_span};

const INCIDENTS: usize = 40;
/// The further problems of an incident are only counted.
const PROBLEMS: usize = 5;

pub(super) fn section(incidents: &[NumberedIncident<'_>], clock: ReportClock, parts: usize) -> String {
    if incidents.is_empty() {
        return String::new();
    }
    let (shown, rest) = Allowance::new(INCIDENTS, parts).take(incidents);
    let mut text = "## What happened\n".to_owned();
    shown.iter().for_each(|one| text += &incident(one, clock));
    if !rest.is_empty() {
        let open = rest.iter().filter(|one| one.incident.open).count();
        let more = counted(rest.len(), "more incident");
        text += &format!("\nThere is no room for {more}, {open} of them open. `raftscope doctor --all` lists them.\n");
    }
    text
}

fn incident(NumberedIncident { number, incident }: &NumberedIncident<'_>, clock: ReportClock) -> String {
    let Some(first) = incident.problems.first() else { return String::new() };
    let state = match incident.severity {
        ProblemSeverity::Error if incident.open => "open error",
        ProblemSeverity::Warning if incident.open => "open warning",
        ProblemSeverity::Error => "error, ended",
        ProblemSeverity::Warning => "warning, ended",
    };
    let subject = match incident.objects {
        0 | 1 => first.object_name(),
        all => format!("{} and {}", first.object_name(), counted(all - 1, "other")),
    };
    let mut text = format!("\n### Incident {number}: {} ({state})\n\n{}\n\n", plain(&subject), plain(incident.text));
    text += &format!("- **When:** {}\n", period(incident.since, end(incident), clock));
    // The sentence of a small incident is that of its first problem.
    let is_told = incident.objects == 1 && incident.quoted == Some(&first.id);
    let attributions = incident.attributions();
    for attribution in &attributions {
        let words = attribution.words(clock.today.time);
        let at = words.at.map(|at| format!(" ({})", clock.at(at))).unwrap_or_default();
        text += &format!("- **{}:** {}{at}\n", words.label, plain(&words.clause));
    }
    let others = incident.problems.get(usize::from(is_told)..).unwrap_or_default();
    if !others.is_empty() {
        text += if is_told { "- **Also:**\n" } else { "- **Problems:**\n" };
        for one in others.iter().take(PROBLEMS) {
            text += &format!("  - {}\n", problem(one, &attributions, clock));
        }
        if let more @ 1.. = others.len().saturating_sub(PROBLEMS) {
            text += &format!("  - and {more} more\n");
        }
    }
    let repairs = incident.repairs();
    if let Some(next) = incident.next_command().filter(|next| !repairs.contains(next)) {
        text += &format!("- **Next:** {}\n", command(next));
    }
    for repair in repairs.iter().take(PROBLEMS) {
        text += &format!("- **Repair:** {}\n", command(repair));
    }
    if let more @ 1.. = repairs.len().saturating_sub(PROBLEMS) {
        text += &format!("- `raftscope doctor --all` lists {}.\n", counted(more, "more repair"));
    }
    text
}

/// `None` while it is open.
pub(super) fn end(incident: &Incident<'_>) -> Option<Mark> {
    let ends = incident.problems.iter().filter_map(|problem| problem.until);
    ends.max_by_key(|until| until.index).filter(|_| !incident.open)
}

/// The incident's own lines have already printed the attributions `known`.
fn problem(problem: &Problem, known: &[CauseAttribution<'_>], clock: ReportClock) -> String {
    let when = match problem.until {
        Some(until) => format!("{} to {}", clock.time(problem.since), clock.time(until)),
        None => format!("since {}", clock.time(problem.since)),
    };
    let mut text = format!("{} ({when})", plain(&problem.text));
    for attribution in problem.attributions().iter().filter(|own| own.adds_to(known)) {
        let words = attribution.words(clock.today.time);
        let at = words.at.map(|at| format!(" ({})", clock.time(at))).unwrap_or_default();
        text += &format!(". {}{at}", plain(&words.sentence));
    }
    text
}

fn period(since: Mark, until: Option<Mark>, clock: ReportClock) -> String {
    let bound = match (since.or_earlier, until.is_some_and(|until| until.or_earlier)) {
        (false, false) => Some(""),
        (true, false) => Some("at least "),
        (false, true) => Some("at most "),
        (true, true) => None,
    };
    let nanos = until.unwrap_or(clock.today).since(since).filter(|nanos| *nanos > 0);
    let length = bound.zip(nanos).map(|(bound, nanos)| format!(" ({bound}{})", time_span(nanos))).unwrap_or_default();
    match until {
        Some(until) => format!("from {} to {}{length}", clock.at(since), clock.at(until)),
        None => format!("since {}{length}", clock.at(since)),
    }
}
