//! The title of a report says what happened to whatever the reader asked about.

use super::length;
use super::outline::ReportOutline;
use super::postmortem::{PostMortem, ReportSubject};
use crate::cluster::acts::job_name;
use crate::cluster::words::counted;

/// Returns a sentence without its full stop. It is not escaped.
pub(super) fn of(mortem: &PostMortem, outline: &ReportOutline<'_>) -> String {
    let mut clauses: Vec<_> =
        incident_clause(&mortem.subject, outline).into_iter().chain(stop_clause(mortem, outline)).collect();
    // The headline of an open incident is about the present, so it claims nothing about the rest of the period.
    if let [only] = &clauses[..]
        && outline.incidents.iter().any(|incident| incident.view.is_open && incident.view.headline.to_string() == *only)
    {
        return only.clone();
    }
    if clauses.is_empty() && (!mortem.unexamined.has_findings() || mortem.doctor.has_relevant_gap()) {
        clauses.push(without_incident(mortem, outline));
    }
    clauses.extend(mortem.unexamined.title_clause(outline.clock));
    clauses.join("; ")
}

fn stop_clause(mortem: &PostMortem, outline: &ReportOutline<'_>) -> Option<String> {
    match &mortem.stops[..] {
        [] => None,
        // A report on the whole cluster has only the stops that caused its incidents.
        _ if mortem.subject == ReportSubject::Cluster && !outline.is_filtered => None,
        [first, others @ ..]
            if others.iter().all(|other| (&other.job, other.until()) == (&first.job, first.until())) =>
        {
            Some(first.headline(outline.clock))
        }
        [first, others @ ..] if others.iter().all(|other| other.job == first.job) => Some(format!(
            "{} was stopped, purged or scaled to 0 on {} occasions",
            job_name(&first.job),
            others.len() + 1
        )),
        stops => Some(format!("jobs were stopped, purged or scaled to 0 on {} occasions", stops.len())),
    }
}

fn without_incident(mortem: &PostMortem, outline: &ReportOutline<'_>) -> String {
    if mortem.has_no_entries() {
        return "There are no entries to examine".to_owned();
    }
    if mortem.doctor.has_relevant_gap() {
        return "The evidence is incomplete".to_owned();
    }
    match &mortem.subject {
        ReportSubject::Job(job) if !mortem.has_examined_period() => format!("{} has no open incident", job_name(job)),
        ReportSubject::Job(job) => format!("The evidence shows no incident of {} in this period", job_name(job)),
        ReportSubject::Sender(sender) => format!("The evidence links no incident to {sender}"),
        ReportSubject::Cluster if outline.is_filtered || mortem.unlisted > 0 => {
            "The evidence shows no matching incident".to_owned()
        }
        ReportSubject::Cluster if !mortem.doctor.complete => "No problem was found".to_owned(),
        ReportSubject::Cluster => "No problem is open".to_owned(),
    }
}

fn incident_clause(subject: &ReportSubject, outline: &ReportOutline<'_>) -> Option<String> {
    let ReportOutline { incidents, impact, .. } = outline;
    let first = incidents.iter().find(|incident| incident.view.is_open).or(incidents.first())?;
    let count = counted(incidents.len(), "incident");
    let open = match incidents.iter().filter(|incident| incident.view.is_open).count() {
        0 => String::new(),
        open if open < incidents.len() => {
            format!("; {open} of the incidents {} still open", if open == 1 { "is" } else { "are" })
        }
        1 => ", and is still open".to_owned(),
        _ => ", and are still open".to_owned(),
    };
    let headline = first.view.headline.to_string();
    Some(match subject {
        ReportSubject::Sender(sender) => format!("{count} followed acts of {sender}{open}"),
        _ if incidents.len() == 1 && !first.view.is_open => impact.past_outages_of_only_job().unwrap_or_else(|| {
            let length = length::of_period(first.view.period);
            headline + &length.map(|length| format!("; the incident lasted {length}")).unwrap_or_default()
        }),
        ReportSubject::Job(job) if !first.view.is_open => {
            impact.past_outages_of_only_job().unwrap_or_else(|| format!("{} had {count}", job_name(job)))
        }
        ReportSubject::Cluster if incidents.len() > 1 && impact.job_count() > 0 => {
            format!("{count} affected {}{open}", counted(impact.job_count(), "job"))
        }
        ReportSubject::Cluster if incidents.len() > 1 => format!("{count} occurred{open}"),
        _ => headline,
    })
}
