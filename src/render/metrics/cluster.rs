//! Derives the metrics of the cluster: its incidents, problems, jobs and elections.
//!
//! In this file, an *error* is a problem of the highest severity, and a *page* is the group of alerts that one outage
//! sends. The *alert rules* are the rules for Prometheus that raftscope ships.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::Observation;
use super::families::{Families, Series, unix_seconds};
use crate::cluster::health::timeline::{JobAvailability, ServiceState};
use crate::cluster::words::first_of;
use crate::doctor::{DoctorReport, Incident, Problem, ProblemSeverity, ViewClock};
use crate::render::text::visible;
use crate::types::JobKey;

/// The maximum number of objects that an incident's description lists.
const MAX_OBJECT_NAMES: usize = 10;

/// Adds the metrics of the cluster. At most `limit` incidents, problems and jobs get series. Each list has its most
/// urgent items first, so the limit drops the least urgent ones.
pub(super) fn add(families: &mut Families, observation: &Observation, limit: usize) {
    let report = &observation.report;
    let mut incidents = report.incidents(true);
    let mut problems: Vec<_> = report.problems.iter().filter(|problem| problem.open).collect();
    let mut jobs: Vec<_> = observation.replayed.iter().flat_map(|replayed| &replayed.jobs).collect();
    jobs.sort_by_key(|(key, job)| (std::cmp::Reverse(job.state), key));
    let totals = [ProblemSeverity::Error, ProblemSeverity::Warning].map(|severity| {
        let count = incidents.iter().filter(|incident| worst_severity(incident) == severity).count();
        Series::new(count as f64).label("severity", severity.name())
    });
    families.gauges("open_incidents", "Open incidents, whatever the limit on series.", totals);
    let needed = needed_for_alerts(&incidents[..incidents.len().min(limit)]);
    let counts =
        [("incident", incidents.len()), ("problem", problems.len()), ("job", jobs.len()), ("namespace", needed.len())];
    let dropped = counts.map(|(kind, count)| Series::new(count.saturating_sub(limit) as f64).label("kind", kind));
    families.gauges(
        "dropped_objects",
        "Incidents, problems, jobs and namespaces of incidents that --metrics-limit leaves without series.",
        dropped,
    );
    let wrong_counts = problems.iter().filter(|problem| problem.is_wrong_count()).count();
    families.gauge("wrong_counts", "Jobs whose summary is wrong now.", wrong_counts as f64);
    incidents.truncate(limit);
    if problems.len() > limit {
        // Move the problems that alerts need to the front, so that the limit keeps them.
        let kept: HashSet<_> = needed.iter().take(limit).map(|problem| &problem.id).collect();
        problems.sort_by_key(|problem| !kept.contains(&problem.id));
        problems.truncate(limit);
    }
    jobs.truncate(limit);
    add_incidents(families, &incidents, report);
    add_problems(families, &problems);
    add_errors(families, &problems, &incidents);
    add_jobs(families, &jobs);
    if let Some(replayed) = &observation.replayed {
        families.gauge("raft_term", "The term of the last entry. Each election raises it.", replayed.term.0 as f64);
        families.gauge("recent_elections", "Leader elections in the last hour.", replayed.elections as f64);
    }
}

/// Returns one error for each incident and namespace, so that a large outage in one namespace cannot use up the limit
/// and hide the alert of another. Every incident has its first error in the list before any incident has its second.
fn needed_for_alerts<'r>(incidents: &[Incident<'r>]) -> Vec<&'r Problem> {
    let mut first_errors = Vec::new();
    let mut further_errors = Vec::new();
    for incident in incidents {
        let mut namespaces = HashSet::new();
        for error in incident.problems.iter().copied().filter(|problem| problem.is_open_error()) {
            let is_first = namespaces.is_empty();
            let is_new_namespace = namespaces.insert(&error.namespace);
            if is_first {
                first_errors.push(error);
            } else if is_new_namespace {
                further_errors.push(error);
            }
        }
    }
    first_errors.extend(further_errors);
    first_errors
}

/// Returns the worst severity among an incident's listed problems. That can differ from the incident's own severity,
/// because a filter can hide the problem that makes the whole incident an error.
fn worst_severity(incident: &Incident<'_>) -> ProblemSeverity {
    incident.problems.iter().map(|problem| problem.severity).min().unwrap_or(incident.severity)
}

fn add_incidents(families: &mut Families, incidents: &[Incident<'_>], report: &DoctorReport) {
    let open = incidents
        .iter()
        .map(|incident| incident_series(incident, 1.0).label("severity", worst_severity(incident).name()));
    families.gauges("incident_open", "An open incident. Its ID stays while its problems come and go.", open);
    let infos = incidents.iter().map(|incident| incident_info(incident, report));
    families.gauges("incident_info", "What an open incident is, and what led to it. The labels change.", infos);
    let starts =
        incidents.iter().filter_map(|incident| Some(incident_series(incident, unix_seconds(incident.since.time?))));
    families.gauges("incident_start_timestamp_seconds", "When an open incident began, at the latest.", starts);
    let durations = incidents.iter().filter_map(|incident| {
        let nanos = report.at.since(incident.since)?;
        Some(incident_series(incident, (nanos.max(0) / 1_000_000_000) as f64))
    });
    families.gauges("incident_duration_seconds", "How long an open incident has lasted, at least.", durations);
}

fn incident_series(incident: &Incident<'_>, value: f64) -> Series {
    Series::new(value).label("incident", incident.id)
}

/// Returns the series whose labels describe an incident in words, for the text of an alert.
fn incident_info(incident: &Incident<'_>, report: &DoctorReport) -> Series {
    // If only one of the incident's problems is listed, the text is that of the problem.
    let text = match incident.problems[..] {
        [only] if !incident.is_whole => &only.text,
        _ => incident.text,
    };
    let mut names: Vec<_> = incident.problems.iter().map(|problem| problem.object_name()).collect();
    let mut seen = HashSet::new();
    names.retain(|name| seen.insert(name.clone()));
    // The alert rules of 0.3.0 present `cause` and `sender` as facts, so a mere suspect stays out of those labels.
    let proven = incident.cause.filter(|cause| cause.is_proven());
    let suspect = incident.cause.filter(|cause| !cause.is_proven());
    let mut view = incident.view(ViewClock { today: None, ..report.clock() });
    // A label that changes with time would begin a new series at every scrape.
    view.headline.lasted = None;
    view.headline.time_of_count = None;
    // Without an explanation, the alert rules would assume that the series comes from raftscope 0.3.0.
    let attributions = if view.attributions.is_empty() { incident.attributions() } else { view.attributions };
    let sentences: Vec<_> = attributions.iter().map(|attribution| attribution.words(None).sentence).collect();
    let repair = if let [only] = view.repairs[..] { Some(only) } else { None };
    let hints = view.hints.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
    incident_series(incident, 1.0)
        .text("text", text)
        .text("headline", &view.headline.to_string())
        .text("reason", view.reason.as_deref().unwrap_or_default())
        .text("cause", proven.map_or("", |cause| &cause.text))
        .text("sender", proven.and_then(|cause| cause.by.as_deref()).unwrap_or_default())
        .text("suspect", suspect.map_or("", |cause| &cause.text))
        .text("explanation", &sentences.join(". "))
        .command("repair", repair.map_or("", |repair| &repair.command))
        .text("repair_note", repair.and_then(|repair| repair.note.as_deref()).unwrap_or_default())
        .text("hint", if names.len() == 1 { &hints } else { "" })
        .text("objects", &first_of(&names, MAX_OBJECT_NAMES))
        .text("next", incident.next_command().unwrap_or_default())
}

fn add_problems(families: &mut Families, problems: &[&Problem]) {
    let series = problems.iter().map(|problem| {
        Series::new(problem.since.time.map_or(f64::NAN, unix_seconds))
            .label("problem", &problem.id)
            .label("incident", &problem.incident)
            .label("check", &problem.check)
            .label("severity", problem.severity.name())
            .text("namespace", problem.namespace.as_deref().unwrap_or_default())
            .label("object_kind", problem.object_kind.name())
            .text("object", &problem.object)
    });
    let help = "When an open problem began, at the latest. NaN if the log has no times.";
    families.gauges("problem_start_timestamp_seconds", help, series);
}

/// Adds a series for each open error. The alert rules put errors that share an incident on one page. An error that is
/// part of two incidents is therefore given only to the one in which it began first, so that the other incident gets a
/// page of its own.
fn add_errors(families: &mut Families, problems: &[&Problem], incidents: &[Incident<'_>]) {
    let pages: HashMap<_, _> = incidents.iter().map(|incident| (incident.id, incident.page)).collect();
    let mut errors: Vec<_> = problems.iter().filter(|problem| problem.is_open_error()).collect();
    errors.sort_by_key(|problem| (problem.since.index, &problem.id));
    let mut series = BTreeMap::new();
    for problem in errors {
        let Some(page) = pages.get(&*problem.incident) else { continue };
        series.entry(problem.record.error_id()).or_insert_with_key(|error| {
            Series::new(problem.since.index.0 as f64)
                .label("error", error)
                .label("incident", &problem.incident)
                .label("page", page)
                .text("namespace", problem.namespace.as_deref().unwrap_or_default())
                .label("predates_cause", if problem.record.predates_cause() { "true" } else { "" })
        });
    }
    let help = "The entry at which an open error began, at the latest. `error` and `page` follow from what is broken.";
    families.gauges("error_start_index", help, series.into_values());
}

fn add_jobs(families: &mut Families, jobs: &[&(JobKey, JobAvailability)]) {
    // An ID with a control character can look like another once it is escaped, and no series may appear twice.
    let mut seen = HashSet::new();
    let mut jobs = jobs.to_vec();
    jobs.retain(|&(key, _)| seen.insert((visible(&key.namespace), visible(&key.id))));
    // The label is `job_id`, because Prometheus gives each target a `job` label of its own.
    let series = |number: fn(&JobAvailability) -> i64| {
        jobs.iter().map(move |(key, job)| {
            Series::new(number(job) as f64).label("namespace", &key.namespace).label("job_id", &key.id)
        })
    };
    let help = "The allocations that a service or system job asks for.";
    families.gauges("job_wanted_allocations", help, series(|job| job.capacity.wanted));
    let help = "The wanted allocations that run, with all their tasks started, and that the log does not show to have failed their checks.";
    families.gauges("job_working_allocations", help, series(|job| job.capacity.working));
    let help =
        "The wanted allocations that may or may not work, because they are out of contact or have failed their checks.";
    families.gauges("job_unknown_allocations", help, series(|job| job.capacity.unknown));
    let help = "1 if a group of the job has no allocation that works or that may work.";
    families.gauges("job_down", help, series(|job| i64::from(job.state == ServiceState::Down)));
}
