//! What happened: each incident with its cause and its problems.

use super::NumberedIncident;
use super::text::{ReportClock, command, plain};
use crate::doctor::{Incident, Mark, ProblemSeverity, ProblemView, ViewClock, ViewPeriod};
use crate::report::fit::Allowance;
use crate::words::counted;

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
    let view = incident.view(ViewClock { now: clock.today, today: clock.today.time });
    let state = match view.severity {
        ProblemSeverity::Error if view.is_open => "open error",
        ProblemSeverity::Warning if view.is_open => "open warning",
        ProblemSeverity::Error => "error, ended",
        ProblemSeverity::Warning => "warning, ended",
    };
    let subject = match view.names.is_empty() || incident.objects < 2 {
        true => first.object_name(),
        false => format!("{} and {}", first.object_name(), counted(incident.objects - 1, "other")),
    };
    let headline = plain(&view.headline.to_string());
    let mut text = format!("\n### Incident {number}: {} ({state})\n\n{headline}\n\n", plain(&subject));
    if let Some(reason) = &view.reason {
        text += &format!("- **Reason:** {}\n", plain(reason));
    }
    let earlier = view.earlier_start.map(|start| format!("; the incident began at {}", clock.at(start)));
    text += &format!("- **When:** {}{}\n", period(view.period, clock), earlier.unwrap_or_default());
    for attribution in &view.attributions {
        let words = attribution.words(clock.today.time);
        let at = words.at.map(|at| format!(" ({})", clock.at(at))).unwrap_or_default();
        text += &format!("- **{}:** {}{at}\n", words.label, plain(&words.clause));
    }
    if let count @ 1.. = view.members().len() {
        text += if view.lead.is_some() { "- **Also:**\n" } else { "- **Problems:**\n" };
        for member in view.members().take(PROBLEMS) {
            text += &format!("  - {}\n", problem(&member, clock));
        }
        if let more @ 1.. = count.saturating_sub(PROBLEMS) {
            text += &format!("  - and {more} more\n");
        }
    }
    if let Some(whole) = &view.part_of {
        text += &format!("- **Part of:** {}\n", plain(whole));
    }
    if let Some(next) = view.next {
        text += &format!("- **Next:** {}\n", command(next));
    }
    for repair in view.repairs.iter().take(PROBLEMS) {
        text += &format!("- **Repair:** {}\n", command(repair));
    }
    if let more @ 1.. = view.repairs.len().saturating_sub(PROBLEMS) {
        text += &format!("- `raftscope doctor --all` lists {}.\n", counted(more, "more repair"));
    }
    text
}

/// `None` while it is open.
pub(super) fn end(incident: &Incident<'_>) -> Option<Mark> {
    let ends = incident.problems.iter().filter_map(|problem| problem.until);
    ends.max_by_key(|until| until.index).filter(|_| !incident.open)
}

fn problem(view: &ProblemView<'_>, clock: ReportClock) -> String {
    let when = match view.period.until {
        Some(until) => format!("{} to {}", clock.time(view.period.since), clock.time(until)),
        None => format!("since {}", clock.time(view.period.since)),
    };
    let mut text = format!("{} ({when})", plain(&view.headline.to_string()));
    if let Some(reason) = &view.reason {
        text += &format!(". {}", plain(reason));
    }
    for attribution in &view.attributions {
        let words = attribution.words(clock.today.time);
        let at = words.at.map(|at| format!(" ({})", clock.time(at))).unwrap_or_default();
        text += &format!(". {}{at}", plain(&words.sentence));
    }
    text
}

fn period(period: ViewPeriod, clock: ReportClock) -> String {
    let length = period.length().map(|length| format!(" ({length})")).unwrap_or_default();
    match period.until {
        Some(until) => format!("from {} to {}{length}", clock.at(period.since), clock.at(until)),
        None => format!("since {}{length}", clock.at(period.since)),
    }
}
