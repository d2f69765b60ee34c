//! Writes the section "What is unknown", which lists what the evidence does not show.

use super::ReportSource;
use super::text::plain;
use crate::cluster::words::capitalized;
use crate::cluster::words::first_of;
use crate::doctor::Incident;
use crate::report::outline::{NumberedIncident, lacks_cause};
use crate::report::postmortem::{PostMortem, ReportSubject};

const MAX_DOUBTS: usize = 20;

pub(super) fn section(mortem: &PostMortem, source: &ReportSource, incidents: &[NumberedIncident<'_>]) -> String {
    let mut lines: Vec<_> = source.doubts.iter().take(MAX_DOUBTS).map(|doubt| sentence(doubt)).collect();
    if source.doubts.len() > MAX_DOUBTS {
        let more = source.doubts.len() - MAX_DOUBTS;
        lines.push(format!("The evidence has {more} more such flaws; see `raftscope info --json`."));
    }
    if let Some(numbers) = incidents_that(lacks_cause, incidents) {
        lines.push(format!("Which act, if any, led to {numbers}: the evidence links none."));
    }
    if let Some(numbers) = incidents_that(lacks_common_cause, incidents) {
        lines.push(format!("Whether the problems of {numbers} have a common cause: the evidence shows none."));
    }
    if let Some(numbers) = incidents_that(lacks_proof, incidents) {
        let evidence = mortem.basis().noun();
        lines.push(format!("Whether the suspect of {numbers} is the cause: the {evidence} does not prove it."));
    }
    if let Some(numbers) = incidents_that(lacks_sender, incidents) {
        lines.push(format!("Who, if anyone, is behind the cause of {numbers}: the evidence names no sender."));
    }
    if let Some(numbers) = incidents_that(lacks_ending, incidents) {
        lines.push(format!("Which act, if any, ended {numbers}: the evidence links none."));
    }
    if let Some(numbers) = incidents_that(|incident| incident.since.or_earlier, incidents) {
        lines.push(format!("When {numbers} began: the evidence gives only the latest possible time."));
    }
    if source.is_filtered && mortem.subject == ReportSubject::Cluster {
        lines.push("The state of the jobs and nodes that the name or the filter leaves out.".to_owned());
    }
    lines.push(mortem.basis().unseen());
    format!("## What is unknown\n\n{}", lines.iter().map(|line| format!("- {line}\n")).collect::<String>())
}

/// Names the incidents that pass `test` and are not minor, as in `incident 3`. It returns `None` if there are none.
fn incidents_that(test: fn(&Incident<'_>) -> bool, incidents: &[NumberedIncident<'_>]) -> Option<String> {
    let matching = incidents.iter().filter(|numbered| !numbered.is_minor && test(&numbered.incident));
    let numbers: Vec<_> = matching.map(|numbered| numbered.number.to_string()).collect();
    let noun = if numbers.len() == 1 { "incident" } else { "incidents" };
    (!numbers.is_empty()).then(|| format!("{noun} {}", first_of(&numbers, 20)))
}

fn lacks_common_cause(incident: &Incident<'_>) -> bool {
    incident.objects > 1
        && incident.attributions().first().is_some_and(|main| main.names_nothing() && !main.is_unknown())
}

fn lacks_proof(incident: &Incident<'_>) -> bool {
    let mut causes = incident.problems.iter().filter_map(|problem| problem.cause.as_ref()).peekable();
    causes.peek().is_some() && causes.all(|cause| !cause.is_proven())
}

fn lacks_sender(incident: &Incident<'_>) -> bool {
    incident.cause.is_some_and(|cause| cause.is_proven() && cause.by.is_none())
}

fn lacks_ending(incident: &Incident<'_>) -> bool {
    incident.problems.iter().all(|problem| !problem.open && problem.ending.is_none())
}

fn sentence(clause: &str) -> String {
    plain(&capitalized(clause.trim_end_matches('.'))) + "."
}
