//! Describes a group of problems as an incident: its ID, its state and its cause.

use serde::Serialize;

use super::group::{Group, majority_cause};
use super::loss::IncidentLoss;
use super::members::IncidentMember;
use super::pages::PageName;
use super::words::{ClusterProblems, IncidentFacts, IncidentWords};
use super::{Incident, count_objects, incident_id, operations, prominence};
use crate::cluster::health::Mark;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::problems::problem::Problem;
use crate::doctor::types::terms::ProblemSeverity;

/// An incident without its problems.
#[derive(Clone, Debug, Serialize)]
pub(in crate::doctor) struct IncidentSummary {
    pub id: String,
    pub severity: ProblemSeverity,
    pub open: bool,
    pub text: String,
    pub since: Mark,
    /// `None` while the incident is open.
    pub until: Option<Mark>,
    pub cause: Option<ProblemCause>,
    /// `None` if the incident has ended.
    #[serde(skip)]
    pub(super) loss: Option<IncidentLoss>,
    #[serde(skip)]
    words: IncidentWords,
    /// How many problems the text is about: the open ones, or all of them if none is open.
    #[serde(skip)]
    problems: usize,
    #[serde(skip)]
    objects: usize,
    /// The command that shows the operation, if the cause is one.
    #[serde(skip)]
    pub operation_history: Option<String>,
    #[serde(skip)]
    pub(super) page: PageName,
}

impl IncidentSummary {
    pub(super) fn of(group: &Group<'_>, cluster: &ClusterProblems<'_>) -> Option<Self> {
        let problems = || group.members.iter().map(|member| member.problem);
        let first = problems().min_by_key(|problem| (problem.since.index, &problem.id))?;
        let open = problems().any(|problem| problem.open);
        let [current, current_leads] = [&group.members, &group.leads].map(|members| {
            let mut current: Vec<_> = members.iter().copied().filter(|member| member.problem.open == open).collect();
            current.sort_by_cached_key(|member| prominence(member.problem));
            current
        });
        let cause = cause_of(group, if current_leads.is_empty() { &group.leads } else { &current_leads }, &current);
        let facts =
            IncidentFacts { group, current: &current, current_leads: &current_leads, cause: cause.as_ref(), cluster };
        let words = facts.headline()?;
        // A snapshot has only the last entry that changed a row, so the order of entries need not be that of times.
        let bounds = problems().map(|problem| problem.since).filter(|since| since.or_earlier);
        let last_end = problems().filter_map(|problem| problem.until).max_by_key(|until| until.index);
        Some(IncidentSummary {
            id: incident_id(group.founder),
            severity: current.iter().map(|member| member.problem.severity).min()?,
            open,
            text: words.text.clone(),
            since: Mark { index: first.since.index, ..bounds.fold(first.since, Mark::earliest) },
            until: if open { None } else { last_end },
            cause,
            loss: IncidentLoss::of(problems()),
            words,
            problems: current.len(),
            objects: count_objects(&current),
            operation_history: None,
            page: PageName::of(group),
        })
    }

    /// Returns the incident with those of its problems that a report lists.
    pub fn with<'p>(&'p self, mut problems: Vec<&'p Problem>) -> Incident<'p> {
        problems.sort_by_cached_key(|problem| prominence(&problem.record));
        let is_whole = problems.iter().filter(|problem| problem.open == self.open).count() == self.problems;
        Incident {
            cause: self.cause.as_ref(),
            problems,
            id: &self.id,
            text: &self.text,
            severity: self.severity,
            open: self.open,
            since: self.since,
            objects: self.objects,
            names: &self.words.names,
            brief: Some(&self.words),
            is_whole,
            operation_history: self.operation_history.as_deref(),
            page: &self.page.id,
        }
    }
}

/// Returns the cause that most of the `leads` have. It is proven only if it explains every one of them: a wave of
/// drains is the proven cause of its own warnings, but that proves nothing about the jobs that fail on the new nodes.
fn cause_of<'m>(
    group: &Group<'m>,
    leads: &[&'m IncidentMember<'m>],
    current: &[&'m IncidentMember<'m>],
) -> Option<ProblemCause> {
    let Some(key) = majority_cause(leads) else {
        // What remains of an incident without a cause can have a cause of its own.
        let is_one_object = group.is_plain() && count_objects(current) == 1;
        return if is_one_object { current.first()?.origin.cloned() } else { None };
    };
    let with_cause = |members: &[&'m IncidentMember<'m>]| {
        members.iter().filter(|member| member.cause == Some(key)).filter_map(|member| member.origin).collect::<Vec<_>>()
    };
    // The headline of one object is its own problem, so that problem's cause belongs under it.
    if count_objects(current) == 1
        && let Some(cause) = with_cause(current).first()
    {
        return Some((*cause).clone());
    }
    let causes = with_cause(&group.members);
    // That a job names a service and exits with 1 proves nothing, whatever is proven for other users of the service.
    let is_only_dependent = |lead: &IncidentMember<'_>| {
        lead.origin.is_some_and(|cause| cause.through.is_some() && !cause.is_proven())
            && lead.problem.has_only_generic_exits()
    };
    // A job that reads the service of another follows from it, even if it lost an allocation first.
    let is_dependent = |lead: &IncidentMember<'_>| lead.origin.is_some_and(|cause| cause.through.is_some());
    let is_explained = |lead: &&IncidentMember<'_>| {
        (lead.explanation == Some(key) || (lead.cause == Some(key) && is_dependent(lead))) && !is_only_dependent(lead)
    };
    let explains_all = causes.iter().any(|cause| cause.is_proven()) && leads.iter().all(is_explained);
    let cause = match group.members.iter().find(|member| member.cause == Some(key))?.operation {
        Some(operation) => operations::as_cause(operation),
        None => causes
            .into_iter()
            .min_by_key(|cause| {
                (cause.through.is_some(), cause.through.is_some() && !cause.is_proven(), cause.links.len(), &cause.text)
            })?
            .clone(),
    };
    Some(cause.judged_by(if explains_all { CauseEvidence::ExplainsAll } else { CauseEvidence::CameBefore }))
}
