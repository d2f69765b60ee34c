//! Incidents: problems that share a cause, an error, a place or the way in which they began.
//!
//! They are worked out from the problems alone, so a ledger gives the same ones as its log. `grouping.rs` decides which
//! problems belong together, `summary.rs` and `words.rs` describe each group, and `loss.rs` ranks them. `pages.rs`
//! names them for alerts.

mod followers;
mod group;
mod grouping;
mod harm;
mod loss;
mod members;
mod nodes;
mod operations;
mod pages;
mod summary;
mod words;

use std::collections::BTreeSet;

use foldhash::HashMap;

use crate::cluster::health::Mark;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::checks::CheckRank;
use crate::doctor::problems::identity::short_hash;
use crate::doctor::problems::problem::Problem;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::types::terms::{ProblemObject, ProblemSeverity};
use loss::LossLevel;
use members::IncidentMember;
pub(crate) use pages::page_id;
pub(super) use summary::IncidentSummary;
use words::IncidentWords;

/// Problems that share a cause, an error, a place or the way in which they began; or one problem alone.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Incident<'p> {
    /// The cause that the problems share. It is `None` if it is unknown, or if they have different ones. It is proven
    /// only if it is proven for the incident as a whole. If it is an operation, it stands for all the operation's acts.
    pub cause: Option<&'p ProblemCause>,
    /// The problems, of which there is at least one. The one that says most about the incident is first.
    pub problems: Vec<&'p Problem>,
    /// The ID stays the same while problems join and end.
    pub id: &'p str,
    /// What the problems share. It also covers those that a filter left out.
    pub text: &'p str,
    pub severity: ProblemSeverity,
    /// True if any problem of the incident is open, even one that is not listed here.
    pub open: bool,
    pub since: Mark,
    /// How many jobs, nodes and other objects `text` is about.
    pub objects: usize,
    /// The names of the objects that `text` counts first.
    pub names: &'p [String],
    /// What a person reads in place of `text`. `None` for a problem that was added to a report.
    pub(super) brief: Option<&'p IncidentWords>,
    /// True if all the problems that `text` is about are listed.
    pub(crate) is_whole: bool,
    /// The command that shows the operation, if the cause is one.
    pub(super) operation_history: Option<&'p str>,
    /// The ID under which an alert pages somebody. It follows from the object of the first problem.
    pub(crate) page: &'p str,
}

/// Returns the ID of an incident whose first problem is `founder`.
pub(super) fn incident_id(founder: &ProblemRecord) -> String {
    short_hash(&["incident", &founder.id])
}

/// The problem that says most about an incident sorts first: that of a node before those of its jobs.
fn prominence(problem: &ProblemRecord) -> impl Ord + use<'_> {
    let is_passed_on =
        problem.cause.as_ref().is_some_and(|cause| cause.through.is_some()) || problem.links.clues.needs.is_some();
    let kind = match problem.object_kind {
        ProblemObject::Job => 1,
        ProblemObject::Service => 2,
        _ => 0,
    };
    let rank = match problem.check.id() {
        Some(check) if !problem.is_early_check_failure() => check.info().rank,
        _ => CheckRank::Fault,
    };
    let distance = problem.cause.iter().flat_map(|cause| &cause.links).filter(|link| link.is_dependency()).count();
    (problem.never_worked, is_passed_on, kind, distance, problem.severity, rank, problem.since.index, &problem.id)
}

/// Identifies the job, node or other object of a problem.
type ObjectKey<'p> = (ProblemObject, Option<&'p str>, &'p str);

fn object_of(problem: &ProblemRecord) -> ObjectKey<'_> {
    (problem.object_kind, problem.namespace.as_deref(), &problem.object)
}

fn count_objects(members: &[&IncidentMember<'_>]) -> usize {
    members.iter().map(|member| object_of(member.problem)).collect::<BTreeSet<_>>().len()
}

/// Returns true if a problem that begins after this one has ended can still join its incident. That takes a proven
/// cause or an operation, and must happen within
/// [`DECISION_MEMORY`](crate::cluster::health::thresholds::DECISION_MEMORY).
pub(super) fn can_be_continued(problem: &ProblemRecord) -> bool {
    problem.cause.as_ref().is_some_and(|cause| cause.is_proven() || cause.operation.is_some())
}

/// Sets the `incident` of each problem, and sorts both lists: what is open by its loss, then the rest by start.
pub(super) fn find(problems: &mut [Problem]) -> Vec<IncidentSummary> {
    let cluster = words::ClusterProblems::new(problems);
    let members = members::of(problems);
    let mut found: Vec<_> = grouping::group(&members)
        .iter()
        .filter_map(|group| {
            let positions: Vec<_> = group.members.iter().map(|member| member.position).collect();
            Some((IncidentSummary::of(group, &cluster)?, positions))
        })
        .collect();
    found.sort_by_cached_key(|(incident, _)| {
        (!incident.open, incident.loss, incident.since.index, incident.text.clone())
    });
    let incidents = found.iter_mut().map(|(incident, _)| incident);
    pages::make_distinct(incidents.filter(|incident| incident.open && incident.severity == ProblemSeverity::Error));
    let mut ranks = HashMap::default();
    for (rank, (incident, positions)) in found.iter().enumerate() {
        ranks.insert(&incident.id, rank);
        for position in positions {
            if let Some(problem) = problems.get_mut(*position) {
                problem.incident.clone_from(&incident.id);
            }
        }
    }
    problems.sort_by_cached_key(|problem| {
        let urgency = problem.open.then(|| (LossLevel::of(&problem.record), ranks.get(&problem.incident).copied()));
        (!problem.open, urgency, problem.since.index, problem.object_name(), problem.check.clone())
    });
    found.into_iter().map(|(incident, _)| incident).collect()
}

impl<'p> Incident<'p> {
    /// Returns the incident of a problem that a caller has added to a finished report.
    pub(super) fn alone(problem: &'p Problem) -> Self {
        Incident {
            cause: problem.cause.as_ref(),
            problems: vec![problem],
            id: &problem.incident,
            text: &problem.text,
            severity: problem.severity,
            open: problem.open,
            since: problem.since,
            objects: 1,
            names: &[],
            brief: None,
            is_whole: true,
            operation_history: None,
            page: &problem.incident,
        }
    }
}
