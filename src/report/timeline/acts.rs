//! Makes the timeline's rows for *acts*, which are the events of `raftscope history`.
//!
//! Causes, repairs and acts on affected objects get their own rows. An *operation*, which is a series of acts that
//! belong together, gets one row. Routine work is folded, and a report on a part of the cluster leaves it out.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use jiff::SignedDuration;

use super::{FEW_PROBLEMS, PostMortemRow, RowKind};
use crate::cluster::words::counted;
use crate::doctor::{Incident, Mark, Problem, ProblemCause};
use crate::report::outline::{NumberedIncident, ReportClock, ReportOutline};
use crate::report::postmortem::{ActRole, LaneKey, PersonAct, PostMortem, ReportSubject};
use crate::types::Index;

/// A series of related acts is folded into one row if it has more acts than this.
const RELATED_ACTS: usize = 8;
/// A series of routine acts is folded into one row if it has more acts than this.
const ROUTINE_ACTS: usize = 2;
/// An act on an object is related to a problem that begins within this time.
const LEAD_TIME: SignedDuration = SignedDuration::from_mins(30);

/// The acts of one sender that can share a row.
#[derive(PartialEq, Eq, Hash)]
enum ActSeries<'a> {
    /// All acts on one affected object.
    Related(&'a LaneKey),
    /// The acts with this verb that the reader asked about, on objects that are neither jobs nor affected.
    Asked(&'a str),
    /// The registrations of jobs that had been removed.
    Returns,
    /// The acts with this verb on jobs.
    OnJobs(&'a str),
    /// The acts with this verb on anything else.
    OnObjects(&'a str),
}

struct AffectedObjects<'p> {
    problems: HashMap<LaneKey, Vec<&'p Problem>>,
}

/// The row of a cause or a repair, whose text is used only if nobody sent the act.
struct KeyAct<'p> {
    at: Mark,
    kind: RowKind,
    text: &'p str,
    incidents: BTreeSet<usize>,
}

impl<'p> AffectedObjects<'p> {
    /// A problem affects its own object, and those that its causes changed.
    fn of(mortem: &PostMortem, incidents: &[NumberedIncident<'p>]) -> Self {
        let mut problems = HashMap::<LaneKey, Vec<&Problem>>::new();
        for problem in incidents.iter().flat_map(|numbered| &numbered.incident.problems) {
            let causes = problem.all_causes().filter_map(|cause| mortem.act_of_entry(cause.index));
            let changed = causes.filter(|act| act.role == ActRole::Single).map(|act| LaneKey::clone(&act.target));
            for object in changed.chain([LaneKey::of(problem)]) {
                problems.entry(object).or_default().push(problem);
            }
        }
        AffectedObjects { problems }
    }

    /// Returns true if the act is on an object that is neither a job nor affected. A report on a namespace or a sender
    /// asks about every variable, for example, even if most have nothing to do with a problem.
    fn is_routine(&self, act: &PersonAct) -> bool {
        matches!(*act.target, LaneKey::Other { .. }) && !self.problems.contains_key(&*act.target)
    }

    /// Returns true if the user asked about the act, or if it happened shortly before or during a problem of its
    /// object. The first registration of a job causes nothing, so it is related only to a problem that it could repair.
    fn is_related(&self, act: &PersonAct) -> bool {
        let is_near = |problem: &&Problem| {
            if act.at.index <= problem.since.index {
                !act.is_registration && (act.at.time.is_none() || problem.since.is_within(LEAD_TIME, act.at))
            } else {
                problem.until.is_none_or(|until| act.at.index <= until.index)
            }
        };
        act.is_asked || self.problems.get(&*act.target).is_some_and(|problems| problems.iter().any(is_near))
    }
}

pub(super) fn rows(mortem: &PostMortem, outline: &ReportOutline<'_>) -> Vec<PostMortemRow> {
    let (leading_incidents, _) = outline.leading_and_rest();
    let affected = AffectedObjects::of(mortem, leading_incidents);
    // The report on one job has that job's step of an operation, in place of the whole operation.
    let is_on_job = matches!(mortem.subject, ReportSubject::Job(_));
    let is_listed = |act: &PersonAct| match act.role {
        ActRole::Step(_) => is_on_job && act.is_asked,
        _ => !(is_on_job && act.is_asked && *act.target == LaneKey::Several),
    };
    let mut key_acts = key_acts(mortem, &outline.incidents, |index| match mortem.act_of_entry(index) {
        Some(act) if is_listed(act) => index,
        _ => mortem.line_of_cause(index),
    });
    let mut rows = Vec::new();
    let mut asked = Vec::new();
    let mut others = Vec::new();
    for act in mortem.acts.iter().filter(|act| is_listed(act)) {
        match key_acts.remove(&act.at.index) {
            Some(key) => rows.push(KeyAct { at: act.at, text: &act.text, ..key }.into_row()),
            None if mortem.start.is_some_and(|start| act.last_entry() < start.index) => {}
            None if act.role == ActRole::Single && affected.is_routine(act) => others.push(act),
            None if act.is_asked => asked.push(act),
            None if act.role != ActRole::Single => {
                rows.push(operation_row(act, mortem, &affected, outline.is_filtered));
            }
            None => others.push(act),
        }
    }
    // Nobody sent the causes and repairs that remain, such as a missed heartbeat.
    rows.extend(key_acts.into_values().map(KeyAct::into_row));
    for repeats in asked.chunk_by(|a, b| (&a.by, &a.verb, &a.target) == (&b.by, &b.verb, &b.target)) {
        rows.extend(folded(repeats, &affected, outline.clock));
    }
    rows.extend(folded(&others, &affected, outline.clock));
    rows.retain(|row| row.kind != RowKind::OtherAct || !outline.is_filtered);
    rows
}

impl KeyAct<'_> {
    fn into_row(self) -> PostMortemRow {
        PostMortemRow {
            at: self.at,
            kind: self.kind,
            text: self.text.to_owned(),
            incidents: self.incidents.into_iter().collect(),
        }
    }
}

/// Returns the causes and the repairs, keyed by the entry of their row. `line_of` maps an act's entry to that entry.
fn key_acts<'p>(
    mortem: &PostMortem,
    incidents: &[NumberedIncident<'p>],
    line_of: impl Fn(Index) -> Index,
) -> BTreeMap<Index, KeyAct<'p>> {
    let mut acts = BTreeMap::new();
    for NumberedIncident { number, incident, view, .. } in incidents {
        let mut add = |at: Mark, kind, text| {
            let new = || KeyAct { at, kind, text, incidents: BTreeSet::new() };
            let key_act = acts.entry(line_of(at.index)).or_insert_with(new);
            // An act can have several roles. Its row has the strongest, which sorts first, and lists only the incidents
            // in which it had that role.
            if kind < key_act.kind {
                *key_act = new();
            }
            if kind == key_act.kind {
                key_act.incidents.insert(*number);
            }
        };
        for cause in causes(mortem, incident) {
            add(cause.shown_at(), kind_of_cause(cause, incident), &cause.text);
        }
        let mut endings: Vec<_> = view.ending.map(|view| view.ending).into_iter().collect();
        let problems = incident.notable_problems();
        let problem_endings = problems.iter().filter_map(|problem| problem.ending.as_deref());
        if problems.len() <= FEW_PROBLEMS {
            endings.extend(problem_endings);
        } else if !view.is_open && endings.iter().all(|ending| ending.repair().is_none()) {
            // The last problem can outlast the repair of the others.
            let repaired = problem_endings.filter(|ending| ending.repair().is_some());
            if let Some(last) = repaired.max_by_key(|ending| ending.act.as_ref().map(|act| act.at.index)) {
                endings.push(last);
            }
        }
        for ending in endings {
            if let Some(retry) = &ending.retry {
                add(retry.at, RowKind::RelatedAct, &retry.text);
            }
            let Some(act) = &ending.act else { continue };
            add(act.at, if ending.repair().is_some() { RowKind::Repair } else { RowKind::RelatedAct }, &act.text);
        }
    }
    acts
}

fn kind_of_cause(cause: &ProblemCause, incident: &Incident<'_>) -> RowKind {
    let mut main_causes = incident.problems.iter().filter_map(|problem| problem.cause.as_ref()).chain(incident.cause);
    if !cause.is_proven() {
        RowKind::Suspect
    } else if cause.index <= incident.since.index || main_causes.any(|main| main.index == cause.index) {
        RowKind::Cause
    } else {
        RowKind::FurtherCause
    }
}

/// Returns the causes that get a row. A large incident lists only people's acts, because events such as missed
/// heartbeats would crowd out the rest.
fn causes<'p>(mortem: &PostMortem, incident: &Incident<'p>) -> Vec<&'p ProblemCause> {
    let is_small = incident.notable_problems().len() <= FEW_PROBLEMS || incident.objects == 1;
    let all_causes = incident.problems.iter().flat_map(|problem| problem.all_causes());
    let listed =
        all_causes.filter(|cause| is_small || cause.by.is_some() || mortem.act_of_entry(cause.index).is_some());
    incident.cause.into_iter().chain(listed).collect()
}

fn operation_row(
    operation: &PersonAct,
    mortem: &PostMortem,
    affected: &AffectedObjects<'_>,
    is_filtered: bool,
) -> PostMortemRow {
    let from_first = mortem.acts.iter().skip(mortem.acts.partition_point(|act| act.at.index < operation.at.index));
    let during = from_first.take_while(|act| act.at.index <= operation.last_entry());
    let mut steps = during.filter(|act| act.role == ActRole::Step(operation.at.index)).peekable();
    // No person sends the acts of an upgrade or a replacement of nodes, and either can affect any job.
    let is_of_clients = steps.peek().is_none() && *operation.target == LaneKey::Several;
    let is_related = (is_of_clients && !is_filtered) || steps.chain([operation]).any(|act| affected.is_related(act));
    let kind = if is_related { RowKind::RelatedAct } else { RowKind::OtherAct };
    PostMortemRow { at: operation.at, kind, text: operation.text.to_string(), incidents: Vec::new() }
}

/// Returns the rows of `acts`, with each long series folded into one row. Routine work, such as that of an autoscaler,
/// would otherwise crowd out the rest.
fn folded(acts: &[&PersonAct], affected: &AffectedObjects<'_>, clock: ReportClock) -> Vec<PostMortemRow> {
    let mut series = HashMap::<_, Vec<&PersonAct>>::new();
    let mut known_targets = HashSet::new();
    for act in acts {
        // A job that returns after a purge must not disappear into the row of the first registrations.
        let is_return = !known_targets.insert(&act.target) && act.is_registration;
        let key = match &*act.target {
            _ if act.is_asked && affected.is_routine(act) => ActSeries::Asked(&act.verb),
            target if affected.is_related(act) => ActSeries::Related(target),
            _ if is_return => ActSeries::Returns,
            LaneKey::Job(_) => ActSeries::OnJobs(&act.verb),
            _ => ActSeries::OnObjects(&act.verb),
        };
        series.entry((&act.by, key)).or_default().push(act);
    }
    series.into_iter().flat_map(|((_, series), acts)| rows_of_series(&series, &acts, clock)).collect()
}

fn rows_of_series(series: &ActSeries<'_>, acts: &[&PersonAct], clock: ReportClock) -> Vec<PostMortemRow> {
    let (kind, max_rows) = match series {
        ActSeries::Related(_) | ActSeries::Asked(_) => (RowKind::RelatedAct, RELATED_ACTS),
        _ => (RowKind::OtherAct, ROUTINE_ACTS),
    };
    let row = |at, text| PostMortemRow { at, kind, text, incidents: Vec::new() };
    match acts {
        [first, .., last] if acts.len() > max_rows => {
            let more = acts.len() - 1;
            let later_targets: HashSet<&LaneKey> = acts.iter().skip(1).map(|act| &*act.target).collect();
            let target_count = later_targets.len();
            let objects = match series {
                _ if target_count == 1 && last.target == first.target => match *first.target {
                    LaneKey::Job(_) => "on this job".to_owned(),
                    _ => "on it".to_owned(),
                },
                ActSeries::OnJobs(_) if target_count < more => {
                    format!("of this kind on {}", counted(target_count, "job"))
                }
                ActSeries::OnObjects(_) | ActSeries::Asked(_) => format!("on {}", counted(target_count, "object")),
                _ => "of this kind".to_owned(),
            };
            let until = clock.time(last.at);
            vec![row(first.at, format!("{} (then {more} more acts {objects}, the last at {until})", first.text))]
        }
        _ => acts.iter().map(|act| row(act.at, act.text.to_string())).collect(),
    }
}
