//! What the evidence does not show.

use super::ReportSource;
use super::text::plain;
use crate::cluster::words::capitalized;
use crate::cluster::words::first_of;
use crate::doctor::Incident;
use crate::report::outline::NumberedIncident;
use crate::report::postmortem::{PostMortem, ReportSubject};

const DOUBTS: usize = 20;

pub(super) fn section(mortem: &PostMortem, source: &ReportSource, incidents: &[NumberedIncident<'_>]) -> String {
    let those = |test: fn(&Incident<'_>) -> bool| {
        let matching = incidents.iter().filter(|one| !one.is_minor && test(&one.incident));
        let numbers: Vec<_> = matching.map(|one| one.number.to_string()).collect();
        let noun = if numbers.len() == 1 { "incident" } else { "incidents" };
        (!numbers.is_empty()).then(|| format!("{noun} {}", first_of(&numbers, 20)))
    };
    let mut lines: Vec<_> = source.doubts.iter().take(DOUBTS).map(|doubt| sentence(doubt)).collect();
    if let more @ 1.. = source.doubts.len().saturating_sub(DOUBTS) {
        lines.push(format!("The evidence has {more} more such faults; see `raftscope info --json`."));
    }
    let without_cause = those(|incident| {
        incident.problems.iter().all(|problem| problem.cause.is_none() && problem.outside_log.is_none())
    });
    lines.extend(without_cause.map(|those| format!("What caused {those}: the evidence links no act to the problems.")));
    let without_common_cause = those(|incident| {
        incident.objects > 1
            && incident.attributions().first().is_some_and(|one| one.names_nothing() && !one.is_unknown())
    });
    lines.extend(
        without_common_cause
            .map(|those| format!("Whether the problems of {those} have a common cause: the evidence shows none.")),
    );
    let evidence = mortem.basis().noun();
    let without_proof = those(|incident| {
        let mut causes = incident.problems.iter().filter_map(|problem| problem.cause.as_ref()).peekable();
        causes.peek().is_some() && causes.all(|cause| !cause.is_proven())
    });
    lines.extend(
        without_proof
            .map(|those| format!("Whether what came before {those} is the cause: the {evidence} does not prove it.")),
    );
    let without_sender = those(|incident| incident.cause.is_some_and(|cause| cause.is_proven() && cause.by.is_none()));
    lines.extend(
        without_sender
            .map(|those| format!("Who, if anyone, is behind the cause of {those}: the evidence names no sender.")),
    );
    let without_ending =
        those(|incident| incident.problems.iter().all(|problem| !problem.open && problem.ending.is_none()));
    lines.extend(without_ending.map(|those| format!("What ended {those}: the evidence links no act to the end.")));
    let without_start = those(|incident| incident.since.or_earlier);
    lines.extend(
        without_start.map(|those| format!("When {those} began: the evidence gives only the latest possible time.")),
    );
    if source.is_filtered && mortem.subject == ReportSubject::Cluster {
        lines.push("The state of the jobs and nodes that the name or the filter leaves out.".to_owned());
    }
    lines.push(mortem.basis().unseen());
    format!("## What is unknown\n\n{}", lines.iter().map(|line| format!("- {line}\n")).collect::<String>())
}

fn sentence(clause: &str) -> String {
    plain(&capitalized(clause.trim_end_matches('.'))) + "."
}
