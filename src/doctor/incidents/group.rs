//! A *group* is an incident while it is being formed. This file has the one way in which groups are joined.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::can_be_continued;
use super::members::{CauseKey, IncidentMember};
use super::nodes::SharedPlace;
use crate::cluster::acts::operations::Operation;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::{DECISION_MEMORY, JOINT_ONSET};
use crate::doctor::problems::record::ProblemRecord;

/// What the leading problems of a group have in common.
#[derive(Clone, Debug)]
pub(super) enum Commonality {
    /// The problems have one cause, or there is only one of them.
    Cause,
    /// The problems have one error, and may be confined to one place as well.
    Error(Option<SharedPlace>),
    Place(SharedPlace),
    /// The problems began in the same way at the same time.
    Onset,
}

pub(super) struct Group<'m> {
    pub members: Vec<&'m IncidentMember<'m>>,
    /// The members that have the commonality. The others follow from them.
    pub leads: Vec<&'m IncidentMember<'m>>,
    /// The one of `leads` that stands for the group.
    pub lead: &'m IncidentMember<'m>,
    pub commonality: Commonality,
    /// The problem from which the incident takes its ID.
    pub founder: &'m ProblemRecord,
    since: Mark,
    /// `None` while a member is open.
    until: Option<Mark>,
}

/// How close in time groups must be for a rule to join them.
#[derive(Clone, Copy)]
pub(super) enum Timing {
    Overlap,
    /// The groups overlap, or one comes soon after the other and their cause is proven or is an operation.
    SameDecision,
    /// The groups overlap, and each began within seconds of the last.
    SameOnset,
}

impl<'m> Group<'m> {
    /// Returns the group of one problem. `members` has `lead`, and the problems that follow from it.
    pub fn new(lead: &'m IncidentMember<'m>, members: Vec<&'m IncidentMember<'m>>) -> Self {
        let problems = || members.iter().map(|member| member.problem);
        let since = problems().map(|problem| problem.since).fold(lead.problem.since, first);
        let until = problems().map(|problem| problem.until).fold(lead.problem.until, last);
        let founder = problems().fold(lead.problem, older);
        Group { members, leads: vec![lead], lead, commonality: Commonality::Cause, founder, since, until }
    }

    /// Returns true if nothing but a cause holds the group together so far.
    pub fn is_plain(&self) -> bool {
        matches!(self.commonality, Commonality::Cause)
    }

    /// Returns the problems that are compared with those of other groups. If only a cause holds the group together, its
    /// leading problems can be of any kind, so only one of them counts.
    pub fn subjects(&self) -> &[&'m IncidentMember<'m>] {
        if self.is_plain() { std::slice::from_ref(&self.lead) } else { &self.leads }
    }

    /// Returns the operation, such as a wave of drains, that is the cause of most leading problems.
    pub fn operation(&self) -> Option<&'m Arc<Operation>> {
        let cause = majority_cause(self.subjects())?;
        self.members.iter().find(|member| member.cause == Some(cause))?.operation
    }

    /// Returns when the leading problem's failures began.
    pub fn onset(&self) -> Mark {
        self.lead.first_failure().map_or(self.lead.problem.since, |stage| stage.since)
    }

    /// Returns one group of them all, or `None` if there are none.
    pub fn merge(groups: Vec<Self>, commonality: Commonality) -> Option<Self> {
        let is_by_cause = matches!(commonality, Commonality::Cause);
        let mut narrowed = groups
            .into_iter()
            .map(|group| if is_by_cause { group } else { Group { leads: group.subjects().to_vec(), ..group } });
        let mut all = narrowed.next()?;
        for mut group in narrowed {
            all.leads.append(&mut group.leads);
            all.absorb(group);
        }
        // Whether a problem is an error changes with time, and the group must not change with it.
        all.lead = all.leads.iter().min_by_key(|member| {
            let problem = member.problem;
            (member.is_job(), member.error().is_none(), member.rank, problem.since.index, &problem.id)
        })?;
        Some(Group { commonality, ..all })
    }

    /// Adds the members of another group as followers.
    pub fn absorb(&mut self, other: Self) {
        self.founder = older(self.founder, other.founder);
        self.attach(other);
    }

    /// Adds the members of another group as followers, and keeps this group's ID even if they are older.
    pub fn attach(&mut self, other: Self) {
        self.members.extend(other.members);
        self.since = first(self.since, other.since);
        self.until = last(self.until, other.until);
    }
}

fn older<'p>(a: &'p ProblemRecord, b: &'p ProblemRecord) -> &'p ProblemRecord {
    std::cmp::min_by_key(a, b, |problem| (problem.since.index, &problem.id))
}

fn first(a: Mark, b: Mark) -> Mark {
    if b.index < a.index { b } else { a }
}

/// Returns the later of two ends. `None` stands for an end that has not come.
fn last(a: Option<Mark>, b: Option<Mark>) -> Option<Mark> {
    Some(a?.max_by_entry(b?))
}

/// Returns the cause that more than half of these members have.
pub(super) fn majority_cause(members: &[&IncidentMember<'_>]) -> Option<CauseKey> {
    let mut counts = BTreeMap::<CauseKey, usize>::new();
    for cause in members.iter().filter_map(|member| member.likely_cause()) {
        *counts.entry(cause).or_default() += 1;
    }
    counts.into_iter().find(|(_, count)| 2 * count > members.len()).map(|(cause, _)| cause)
}

/// Finds each series of two or more groups that have one key and fit the timing, and replaces it with what `combine`
/// makes of it. Groups without a key stay as they are.
pub(super) fn join<'m, K: Ord>(
    groups: Vec<Group<'m>>,
    timing: Timing,
    key: impl Fn(&Group<'m>) -> Option<K>,
    combine: impl Fn(Vec<Group<'m>>) -> Vec<Group<'m>>,
) -> Vec<Group<'m>> {
    let mut result = Vec::new();
    let mut by_key = BTreeMap::<K, Vec<Group<'m>>>::new();
    for group in groups {
        match key(&group) {
            Some(key) => by_key.entry(key).or_default().push(group),
            None => result.push(group),
        }
    }
    for series in by_key.into_values().flat_map(|groups| timing.split(groups)) {
        result.extend(if series.len() > 1 { combine(series) } else { series });
    }
    result
}

impl Timing {
    /// Sorts the groups by time, and cuts them into series in which each group continues those before it.
    fn split(self, mut groups: Vec<Group<'_>>) -> Vec<Vec<Group<'_>>> {
        groups.sort_by_cached_key(|group| {
            let onset = matches!(self, Timing::SameOnset).then(|| group.onset().time);
            (onset, group.since.index, &group.lead.problem.id)
        });
        let mut all: Vec<Vec<Group<'_>>> = Vec::new();
        let mut until = None;
        for group in groups {
            match all.last_mut().filter(|series| series.last().is_some_and(|last| self.continues(last, until, &group)))
            {
                Some(series) => {
                    until = last(until, group.until);
                    series.push(group);
                }
                None => {
                    until = group.until;
                    all.push(vec![group]);
                }
            }
        }
        all
    }

    /// Returns true if `next` belongs to the series whose newest group is `previous`, and that lasts until `until`.
    fn continues(self, previous: &Group<'_>, until: Option<Mark>, next: &Group<'_>) -> bool {
        let overlaps = until.is_none_or(|until| next.since.index <= until.index);
        match self {
            Timing::Overlap => overlaps,
            Timing::SameDecision => {
                let is_decision = [previous, next].iter().any(|group| can_be_continued(group.lead.problem));
                overlaps || (is_decision && until.is_some_and(|until| next.since.is_within(DECISION_MEMORY, until)))
            }
            Timing::SameOnset => overlaps && next.onset().is_within(JOINT_ONSET, previous.onset()),
        }
    }
}
