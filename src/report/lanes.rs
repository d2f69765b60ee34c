//! Sorts problems and people's acts into the lanes of a timeline.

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

/// One lane for each object, most urgent first. A lane has the acts on its object, and the causes of its problems.
pub(super) fn of<'p>(mortem: &'p PostMortem, outline: &ReportOutline<'p>) -> Vec<TimelineLane<'p>> {
    let mut lanes = Vec::new();
    let mut positions = HashMap::new();
    let numbered = outline.incidents.iter().map(|one| (Some(one.number), one.incident.problems.clone()));
    for (incident, mut problems) in
        numbered.chain(outline.routine_drains.iter().map(|drain| (None, drain.problems.clone())))
    {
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
        let is_own = |index: Index| acts.binary_search_by_key(&index, |act| act.at.index).is_ok();
        let line_of = |index| if is_own(index) { index } else { mortem.line_of_cause(index) };
        let all = lane.problems.iter().flat_map(|problem| problem.all_causes());
        let lines: Vec<_> = all.map(|cause| (line_of(cause.index), cause.is_proven())).collect();
        let causes: BTreeSet<_> = lines.iter().filter(|(_, is_proven)| *is_proven).map(|(line, _)| *line).collect();
        acts.extend(lines.iter().filter_map(|(line, _)| mortem.act_at(*line)));
        acts.sort_by_key(|act| act.at.index);
        acts.dedup_by_key(|act| act.at.index);
        lane.marks = marks(acts, &causes);
    }
    lanes
}

/// The operations, and the other acts on objects without a lane.
pub(super) fn other_marks<'p>(lanes: &[TimelineLane<'_>], mortem: &'p PostMortem) -> Vec<ActMark<'p>> {
    let targets: HashSet<&LaneKey> = lanes.iter().map(|lane| &lane.target).collect();
    marks(mortem.acts.iter().filter(|act| !act.is_step() && !targets.contains(&*act.target)), &BTreeSet::new())
}

fn marks<'p>(acts: impl IntoIterator<Item = &'p PersonAct>, causes: &BTreeSet<Index>) -> Vec<ActMark<'p>> {
    /// A repetition gets a mark of its own after so many seconds.
    const BURST: i64 = 60;
    let repeats = |first: &PersonAct, act: &PersonAct| {
        let is_soon =
            first.at.time.zip(act.at.time).is_none_or(|(first, then)| then.as_second() - first.as_second() < BURST);
        is_soon && first.text == act.text
    };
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
