//! Sorts problems and people's acts into the lanes of a timeline. A *lane* shows one object, such as a job or a node.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::outline::{ReportOutline, worst_first};
use super::postmortem::{LaneKey, PersonAct, PostMortem};
use crate::doctor::Problem;
use crate::types::Index;

pub(super) struct TimelineLane<'p> {
    pub target: LaneKey,
    /// The number of the first incident that it has a problem in; `None` for a node that was only drained.
    pub incident: Option<usize>,
    pub problems: Vec<&'p Problem>,
    pub marks: Vec<ActMark<'p>>,
}

/// An act, with its immediate repetitions.
pub(super) struct ActMark<'p> {
    pub act: &'p PersonAct,
    pub times: usize,
    /// The act is the proven cause of a problem of this lane.
    pub is_cause: bool,
}

/// Returns one lane for each object, most urgent first. A lane has the acts on its object, and the causes of its
/// problems.
pub(super) fn of<'p>(mortem: &'p PostMortem, outline: &ReportOutline<'p>) -> Vec<TimelineLane<'p>> {
    let mut lanes = Vec::new();
    let mut positions = HashMap::new();
    let numbered = outline.incidents.iter().map(|numbered| (Some(numbered.number), numbered.incident.problems.clone()));
    let drains = outline.routine_drains.iter().map(|drain| (None, drain.problems.clone()));
    for (incident, mut problems) in numbered.chain(drains) {
        problems.sort_by_key(|problem| worst_first(problem));
        for problem in problems {
            let position = *positions.entry(LaneKey::of(problem)).or_insert_with_key(|target| {
                lanes.push(TimelineLane { target: target.clone(), incident, problems: Vec::new(), marks: Vec::new() });
                lanes.len() - 1
            });
            if let Some(lane) = lanes.get_mut(position) {
                lane.problems.push(problem);
            }
        }
    }
    let mut by_target: HashMap<&LaneKey, Vec<&PersonAct>> = HashMap::new();
    for act in &mortem.acts {
        by_target.entry(&act.target).or_default().push(act);
    }
    for lane in &mut lanes {
        let mut acts = by_target.remove(&lane.target).unwrap_or_default();
        let mut causes = BTreeSet::new();
        let mut cause_acts = Vec::new();
        for cause in lane.problems.iter().flat_map(|problem| problem.all_causes()) {
            // A cause on another object is shown as its whole operation, if it is part of one.
            let is_on_this_object = acts.binary_search_by_key(&cause.index, |act| act.at.index).is_ok();
            let line = if is_on_this_object { cause.index } else { mortem.line_of_cause(cause.index) };
            if cause.is_proven() {
                causes.insert(line);
            }
            if let Some(act) = mortem.listed_act_at(line) {
                cause_acts.push(act);
            }
        }
        acts.append(&mut cause_acts);
        acts.sort_by_key(|act| act.at.index);
        acts.dedup_by_key(|act| act.at.index);
        lane.marks = marks(acts, &causes);
    }
    lanes
}

/// Returns the marks for the operations and the single acts whose objects have no lane.
pub(super) fn other_marks<'p>(lanes: &[TimelineLane<'_>], mortem: &'p PostMortem) -> Vec<ActMark<'p>> {
    let targets: HashSet<&LaneKey> = lanes.iter().map(|lane| &lane.target).collect();
    marks(mortem.acts.iter().filter(|act| !act.is_step() && !targets.contains(&*act.target)), &BTreeSet::new())
}

/// Returns true if `act` repeats `first` within a minute. Without times, the text alone decides.
fn repeats(first: &PersonAct, act: &PersonAct) -> bool {
    let is_soon = match (first.at.time, act.at.time) {
        (Some(earlier), Some(later)) => later.as_second() - earlier.as_second() < 60,
        _ => true,
    };
    is_soon && first.text == act.text
}

/// Gives each act a mark, apart from repetitions. An act at one of the entries in `causes` always gets its own.
fn marks<'p>(acts: impl IntoIterator<Item = &'p PersonAct>, causes: &BTreeSet<Index>) -> Vec<ActMark<'p>> {
    let mut marks: Vec<ActMark<'p>> = Vec::new();
    for act in acts {
        let is_cause = causes.contains(&act.at.index);
        match marks.last_mut() {
            Some(last) if !is_cause && repeats(last.act, act) => last.times += 1,
            _ => marks.push(ActMark { act, times: 1, is_cause }),
        }
    }
    marks
}
