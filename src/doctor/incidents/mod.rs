//! Incidents: problems that share a cause, an error, a node or a trait of their nodes.
//!
//! They are worked out from the problems alone, so a ledger gives the same ones as its log.

mod grouping;
mod nodes;
mod words;

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};

use serde::Serialize;

use super::checks::{CheckId, CheckRank};
use super::identity::short_hash;
use super::{Mark, Problem, ProblemCause, ProblemObject, ProblemSeverity};
use grouping::Bond;

/// Problems that share a cause, an error, a node or a trait of their nodes; or one problem alone.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Incident<'p> {
    /// `None` if it is unknown, or if the problems have different ones.
    pub cause: Option<&'p ProblemCause>,
    /// Not empty. The most telling is first.
    pub problems: Vec<&'p Problem>,
    /// It stays the same while problems join and end.
    pub id: &'p str,
    /// What the problems share. It also covers those that a filter left out.
    pub text: &'p str,
    pub severity: ProblemSeverity,
    /// Whether any of its problems is, also one that is not listed here.
    pub open: bool,
    pub since: Mark,
    /// How many jobs, nodes and other objects `text` is about.
    pub objects: usize,
    /// The names of those that it counts first.
    pub names: &'p [String],
    /// Whether `text` says the cause.
    #[doc(hidden)]
    pub names_cause: bool,
    /// Whether `text` is about these problems, and no others.
    #[doc(hidden)]
    pub is_whole: bool,
}

/// An incident without its problems.
#[derive(Clone, Debug, Serialize)]
pub(super) struct IncidentSummary {
    pub id: String,
    pub severity: ProblemSeverity,
    pub open: bool,
    /// About its open problems, if it has any.
    pub text: String,
    pub since: Mark,
    /// Null while it is open.
    pub until: Option<Mark>,
    pub cause: Option<ProblemCause>,
    #[serde(skip)]
    described: Described,
}

/// What the text of an incident is about.
#[derive(Clone, Debug, Default)]
struct Described {
    problems: usize,
    objects: usize,
    /// Jobs with an outage.
    down: usize,
    names: Vec<String>,
    names_cause: bool,
}

pub(super) fn rank(problem: &Problem) -> CheckRank {
    CheckId::named(&problem.check).map_or(CheckRank::Fault, |check| check.info().rank)
}

/// The problem that says most about an incident sorts first: that of a node before those of its jobs.
fn telling(problem: &Problem) -> impl Ord + use<'_> {
    let is_passed_on =
        problem.cause.as_ref().is_some_and(|cause| cause.through.is_some()) || problem.links.needs.is_some();
    let kind = match problem.object_kind {
        ProblemObject::Job => 1,
        ProblemObject::Service => 2,
        _ => 0,
    };
    (is_passed_on, kind, problem.severity, rank(problem), problem.since.index, &problem.id)
}

fn objects<'p>(problems: impl IntoIterator<Item = &'p &'p Problem>) -> BTreeSet<(ProblemObject, String)> {
    problems.into_iter().map(|problem| (problem.object_kind, problem.object_name())).collect()
}

/// Sets the `incident` of each problem. Open incidents are first, ranked by what is down.
pub(super) fn find(problems: &mut [Problem]) -> Vec<IncidentSummary> {
    let groups = grouping::group(problems);
    let (mut incidents, mut open_checks) = (Vec::new(), HashMap::<String, usize>::new());
    problems
        .iter()
        .filter(|problem| problem.open)
        .for_each(|problem| *open_checks.entry(problem.check.clone()).or_default() += 1);
    for group in groups {
        let [all, leads] =
            [&group.members, &group.leads].map(|list| Vec::from_iter(list.iter().filter_map(|at| problems.get(*at))));
        let Some(incident) = IncidentSummary::of(&all, &leads, &group.bond, &open_checks) else { continue };
        for at in group.members {
            problems.get_mut(at).into_iter().for_each(|problem| problem.incident.clone_from(&incident.id));
        }
        incidents.push(incident);
    }
    incidents.sort_by_cached_key(|incident| {
        let urgency = incident.open.then_some((
            incident.severity,
            Reverse(incident.described.down),
            Reverse(incident.described.objects),
        ));
        (!incident.open, urgency, incident.since.index, incident.text.clone())
    });
    incidents
}

/// The cause of all these problems, or the first of the acts by which one sender took away each of these nodes.
fn common_cause(problems: &[&Problem]) -> Option<ProblemCause> {
    let causes = problems.iter().map(|problem| problem.cause.as_ref()).collect::<Option<Vec<_>>>()?;
    let first = *causes.iter().min_by_key(|cause| cause.index)?;
    let others = causes.iter().filter(|cause| **cause != first).count();
    let is_one_sender =
        first.by.is_some() && causes.iter().all(|cause| (&cause.by, &cause.accessor) == (&first.by, &first.accessor));
    if others == 0 {
        return Some(first.clone());
    }
    let text = format!("{}, and acted on {others} more of these nodes", first.text);
    (is_one_sender && problems.iter().all(|problem| problem.object_kind == ProblemObject::Node))
        .then(|| ProblemCause { text, ..first.clone() })
}

impl IncidentSummary {
    /// `leads` are the problems that have the bond. The others follow from them. `open_checks` counts the open
    /// problems of the whole cluster.
    fn of(all: &[&Problem], leads: &[&Problem], bond: &Bond, open_checks: &HashMap<String, usize>) -> Option<Self> {
        let first = all.iter().min_by_key(|problem| (problem.since.index, &problem.id))?;
        let open = all.iter().any(|problem| problem.open);
        let is_of_nodes = leads.iter().all(|lead| lead.object_kind == ProblemObject::Node);
        let [mut current, mut leads] =
            [all, leads].map(|list| Vec::from_iter(list.iter().copied().filter(|problem| problem.open == open)));
        current.sort_by_cached_key(|problem| telling(problem));
        leads.sort_by_cached_key(|problem| telling(problem));
        // A drain gives way to ineligibility, and the nodes still belong together.
        let node = current.iter().find(|problem| problem.object_kind == ProblemObject::Node);
        if let Some(node) = node.filter(|_| is_of_nodes && matches!(bond, Bond::Place(_))) {
            let check = &leads.first().unwrap_or(node).check;
            leads = current.iter().copied().filter(|problem| problem.check == *check).collect();
        }
        let lead = *leads.first().or(current.first())?;
        let cause = match bond {
            Bond::Cause => lead
                .cause
                .clone()
                .or_else(|| all.iter().find_map(|problem| problem.cause.clone().filter(|_| leads.is_empty()))),
            _ => common_cause(if leads.is_empty() { &current } else { &leads }),
        };
        let is_alone = open && open_checks.get(&lead.check) == Some(&leads.len());
        let wording =
            words::of(&words::Parts { all, current: &current, leads: &leads, bond, cause: cause.as_ref(), is_alone })?;
        let down = objects(current.iter().filter(|problem| problem.outage)).len();
        Some(IncidentSummary {
            id: short_hash(&["incident", &first.id]),
            severity: current.iter().map(|problem| problem.severity).min()?,
            open,
            text: wording.text,
            since: first.since,
            until: all.iter().filter_map(|problem| problem.until).max_by_key(|until| until.index).filter(|_| !open),
            cause,
            described: Described {
                problems: current.len(),
                objects: objects(&current).len(),
                down,
                names: wording.names,
                names_cause: wording.names_cause,
            },
        })
    }

    /// `problems` are those of its own that are listed.
    pub fn with<'p>(&'p self, mut problems: Vec<&'p Problem>) -> Incident<'p> {
        problems.sort_by_cached_key(|problem| telling(problem));
        let is_whole =
            problems.len() == self.described.problems && problems.iter().all(|problem| problem.open == self.open);
        Incident {
            cause: self.cause.as_ref(),
            problems,
            id: &self.id,
            text: &self.text,
            severity: self.severity,
            open: self.open,
            since: self.since,
            objects: self.described.objects,
            names: &self.described.names,
            names_cause: self.described.names_cause,
            is_whole,
        }
    }
}

impl<'p> Incident<'p> {
    /// For a problem that was added to a report.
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
            names_cause: false,
            is_whole: true,
        }
    }
}
