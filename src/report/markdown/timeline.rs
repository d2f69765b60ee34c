//! The timeline: what people did, and where problems began and ended, in the order of the log.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::text::{ReportClock, cell, table};
use super::{NumberedIncident, ReportSource, check_words, incidents};
use crate::doctor::{Mark, Problem, ProblemCause};
use crate::report::fit::Allowance;
use crate::report::postmortem::{ActRole, LaneKey, PersonAct, PostMortem};
use crate::types::Index;
use crate::words::times::TimeStyle;
use crate::words::{counted, first_of};

const ROWS: usize = 200;
/// An incident with more problems gets one row for its start, and one for its end.
const PROBLEMS: usize = 6;

/// One row stands for a sender's acts on one object if there are more than these. The first is for objects that have a
/// problem.
const RELATED_ACTS: usize = 8;
const OTHER_ACTS: usize = 3;
/// Likewise for all of a sender's acts on objects without a problem, if those objects are more than these.
const OTHER_OBJECTS: usize = 20;

/// If there is no room for every row, other acts are left out first, then related ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RowKind {
    Cause,
    /// An act that may have caused a problem.
    Suspect,
    Ended,
    Began,
    /// An act on an object that has a problem.
    RelatedAct,
    OtherAct,
}

struct TimelineRow {
    at: Mark,
    kind: RowKind,
    /// Rows of incidents with high numbers are left out first.
    incident: usize,
    /// Escaped.
    text: String,
    incidents: String,
}

pub(super) fn section(
    mortem: &PostMortem,
    source: &ReportSource,
    incidents: &[NumberedIncident<'_>],
    parts: usize,
) -> String {
    let (mut rows, clock) = (acts(mortem, incidents), ReportClock { today: mortem.doctor.at });
    rows.retain(|row| row.kind != RowKind::OtherAct || !source.is_filtered);
    incidents.iter().for_each(|incident| rows.extend(effects(incident)));
    if rows.is_empty() {
        return String::new();
    }
    rows.sort_by_cached_key(|row| {
        (row.kind.max(RowKind::Began), row.incident, Reverse(row.at.index), row.text.clone())
    });
    let (kept, rest) = Allowance::new(ROWS, parts).take(&rows);
    let mut kept = Vec::from_iter(kept);
    // A problem can begin before the entry that reports it, so times decide where all rows have one.
    let has_times = kept.iter().all(|row| row.at.time.is_some());
    kept.sort_by_key(|row| {
        (
            row.at.time.filter(|_| has_times).map(|time| time.as_second()),
            row.at.index,
            row.kind < RowKind::RelatedAct,
            row.kind,
        )
    });
    let cells = Vec::from_iter(kept.iter().map(|row| {
        let time = row.at.time.map(|_| clock.time(row.at)).unwrap_or_default();
        let entry =
            format!("{}{}", row.at.index, if row.at.or_earlier && time.is_empty() { " or earlier" } else { "" });
        let kind = match row.kind {
            RowKind::Cause => "**cause**",
            RowKind::Suspect => "came before",
            RowKind::Began => "problem began",
            RowKind::Ended => "problem ended",
            RowKind::RelatedAct | RowKind::OtherAct => "act",
        };
        [time, entry, kind.to_owned(), row.text.clone(), row.incidents.clone()]
    }));
    let time =
        clock.today.time.map_or_else(|| "Time".to_owned(), |time| format!("Time ({})", TimeStyle::Zone.of(time)));
    let mut text = format!("## Timeline\n\n{}", table([&time, "Entry", "Kind", "What", "Incident"], &cells));
    if !rest.is_empty() {
        let more = counted(rest.len(), "more row");
        text += &format!("\nThere is no room for {more}. See `raftscope history` and `raftscope doctor --all`.\n");
    }
    text
}

fn acts(mortem: &PostMortem, incidents: &[NumberedIncident<'_>]) -> Vec<TimelineRow> {
    let problems = incidents.iter().flat_map(|one| &one.incident.problems);
    let affected: HashSet<LaneKey> = problems.map(|problem| LaneKey::of(problem)).collect();
    let mut caused = BTreeMap::<Index, (&ProblemCause, BTreeSet<usize>)>::new();
    for NumberedIncident { number, incident } in incidents {
        for cause in incident.cause.into_iter().chain(incident.problems.iter().flat_map(|problem| problem.all_causes()))
        {
            let (best, numbers) = caused.entry(mortem.line_of_cause(cause.index)).or_insert((cause, BTreeSet::new()));
            // The row of a proven cause lists only the incidents for which it is proven.
            if cause.basis > best.basis {
                (*best, *numbers) = (cause, BTreeSet::new());
            }
            numbers.extend((cause.basis == best.basis).then_some(*number));
        }
    }
    let cause_row = |at, text: &str, cause: &ProblemCause, numbers: &BTreeSet<usize>| TimelineRow {
        at,
        kind: if cause.is_proven() { RowKind::Cause } else { RowKind::Suspect },
        incident: numbers.first().copied().unwrap_or_default(),
        text: cell(text),
        incidents: first_of(&Vec::from_iter(numbers.iter().map(usize::to_string)), 4),
    };
    let (mut rows, mut others) = (Vec::new(), Vec::new());
    for act in mortem.acts.iter().filter(|act| !act.is_step()) {
        match caused.remove(&act.at.index) {
            Some((cause, numbers)) => rows.push(cause_row(act.at, &act.text, cause, &numbers)),
            None if mortem.start.is_some_and(|start| act.last_entry() < start.index) => {}
            None if act.role != ActRole::Single => rows.push(operation_row(act, mortem, &affected)),
            None => others.push(act),
        }
    }
    // Nobody sent these, such as a missed heartbeat. Those of a large incident would fill the table.
    let mut listed = BTreeMap::<Option<usize>, usize>::new();
    for (cause, numbers) in caused.values() {
        let count = listed.entry(numbers.first().copied()).or_default();
        *count += 1;
        rows.extend((*count <= PROBLEMS).then(|| cause_row(cause.at(), &cause.text, cause, numbers)));
    }
    rows.extend(folded(&others, &affected, ReportClock { today: mortem.doctor.at }));
    rows
}

fn operation_row(operation: &PersonAct, mortem: &PostMortem, affected: &HashSet<LaneKey>) -> TimelineRow {
    let from_first = mortem.acts.iter().skip(mortem.acts.partition_point(|act| act.at.index < operation.at.index));
    let during = from_first.take_while(|act| act.at.index <= operation.last_entry());
    let mut steps = during.filter(|act| act.role == ActRole::Step(operation.at.index)).peekable();
    // No person sends the acts of an upgrade or a replacement of nodes, and either can affect any job.
    let is_of_clients = steps.peek().is_none() && *operation.target == LaneKey::Several;
    let is_related = is_of_clients || steps.chain([operation]).any(|act| affected.contains(&*act.target));
    let kind = if is_related { RowKind::RelatedAct } else { RowKind::OtherAct };
    TimelineRow { at: operation.at, kind, incident: 0, text: cell(&operation.text), incidents: String::new() }
}

/// Routine work, such as that of an autoscaler, would bury the rest.
fn folded(acts: &[&PersonAct], affected: &HashSet<LaneKey>, clock: ReportClock) -> Vec<TimelineRow> {
    let mut other_objects = HashMap::<&str, HashSet<&LaneKey>>::new();
    for act in acts.iter().filter(|act| !affected.contains(&*act.target)) {
        other_objects.entry(&act.by).or_default().insert(&act.target);
    }
    let is_busy = |by: &str| !by.is_empty() && other_objects.get(by).is_some_and(|all| all.len() > OTHER_OBJECTS);
    let mut series = HashMap::<_, Vec<&PersonAct>>::new();
    for act in acts {
        let target = Some(&*act.target).filter(|target| affected.contains(target) || !is_busy(&act.by));
        series.entry((&act.by, target)).or_default().push(act);
    }
    let rows = series.into_iter().flat_map(|((_, target), acts)| {
        let (kind, most, objects) = match target {
            Some(target) if affected.contains(target) => (RowKind::RelatedAct, RELATED_ACTS, "it"),
            Some(_) => (RowKind::OtherAct, OTHER_ACTS, "it"),
            None => (RowKind::OtherAct, OTHER_ACTS, "objects without a problem"),
        };
        let row = |at, text: &str| TimelineRow { at, kind, incident: 0, text: cell(text), incidents: String::new() };
        match &acts[..] {
            [first, .., last] if acts.len() > most => {
                let (more, until) = (acts.len() - 1, clock.time(last.at));
                vec![row(
                    first.at,
                    &format!("{} (then {more} more acts on {objects}, the last at {until})", first.text),
                )]
            }
            _ => acts.iter().map(|act| row(act.at, &act.text)).collect(),
        }
    });
    rows.collect()
}

fn effects(NumberedIncident { number, incident }: &NumberedIncident<'_>) -> Vec<TimelineRow> {
    let row = |at, kind, text: String| TimelineRow {
        at,
        kind,
        incident: *number,
        text: cell(&text),
        incidents: number.to_string(),
    };
    let named = |problem: &Problem| format!("{}: {}", problem.object_name(), check_words(&problem.check));
    if incident.problems.len() <= PROBLEMS {
        let ends = |problem: &&Problem| {
            let began = row(problem.since, RowKind::Began, named(problem));
            [Some(began), problem.until.map(|until| row(until, RowKind::Ended, named(problem)))]
        };
        return incident.problems.iter().flat_map(ends).flatten().collect();
    }
    let (all, by_start) = (counted(incident.problems.len(), "problem"), |problem: &&&Problem| problem.since.index);
    let [first, last] = [incident.problems.iter().min_by_key(by_start), incident.problems.iter().max_by_key(by_start)];
    let rows = [
        first.map(|first| row(first.since, RowKind::Began, format!("{} (the first of {all})", named(first)))),
        last.map(|last| row(last.since, RowKind::Began, format!("{} (the last of {all})", named(last)))),
        incidents::end(incident).map(|end| row(end, RowKind::Ended, format!("the last of {all}"))),
    ];
    rows.into_iter().flatten().collect()
}
