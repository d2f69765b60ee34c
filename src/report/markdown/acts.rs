//! The acts on the timeline. Causes and acts on affected objects get their own rows, and routine work is folded.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use jiff::SignedDuration;

use super::timeline::{FEW_PROBLEMS, PostMortemRow, RowKind};
use crate::doctor::{Incident, Problem, ProblemCause};
use crate::report::outline::{NumberedIncident, ReportClock};
use crate::report::postmortem::{ActRole, LaneKey, PersonAct, PostMortem};
use crate::types::Index;
use crate::words::counted;

/// One row stands for a series of acts that has more than these.
const RELATED_ACTS: usize = 8;
const ROUTINE_ACTS: usize = 2;
/// An act on an object is related to a problem that begins within this time.
const LEAD_TIME: SignedDuration = SignedDuration::from_mins(30);

/// The acts of one sender that can share a row.
#[derive(PartialEq, Eq, Hash)]
enum ActSeries<'a> {
    /// All acts on one affected object.
    Related(&'a LaneKey),
    /// The acts with this verb on jobs.
    OnJobs(&'a str),
    /// The acts with this verb on anything else.
    OnObjects(&'a str),
}

struct AffectedObjects<'p> {
    problems: HashMap<LaneKey, Vec<&'p Problem>>,
    /// A reader who asked about some objects wants all acts on them.
    is_filtered: bool,
}

impl AffectedObjects<'_> {
    /// The first registration of a job causes nothing, so it is related only to a problem that it could repair.
    fn is_related(&self, act: &PersonAct) -> bool {
        let is_near = |problem: &&Problem| match act.at.index <= problem.since.index {
            true => !act.is_registration && (act.at.time.is_none() || problem.since.is_within(LEAD_TIME, act.at)),
            false => problem.until.is_none_or(|until| act.at.index <= until.index),
        };
        self.problems.get(&*act.target).is_some_and(|problems| self.is_filtered || problems.iter().any(is_near))
    }
}

pub(super) fn rows(mortem: &PostMortem, incidents: &[&NumberedIncident<'_>], is_filtered: bool) -> Vec<PostMortemRow> {
    let mut affected = AffectedObjects { problems: HashMap::new(), is_filtered };
    for problem in incidents.iter().flat_map(|one| &one.incident.problems) {
        affected.problems.entry(LaneKey::of(problem)).or_default().push(problem);
    }
    let mut caused = BTreeMap::<Index, (&ProblemCause, BTreeSet<usize>)>::new();
    for NumberedIncident { number, incident, .. } in incidents {
        for cause in causes(incident) {
            let (best, numbers) = caused.entry(mortem.line_of_cause(cause.index)).or_insert((cause, BTreeSet::new()));
            // The row of a proven cause lists only the incidents for which it is proven.
            if cause.basis > best.basis {
                (*best, *numbers) = (cause, BTreeSet::new());
            }
            numbers.extend((cause.basis == best.basis).then_some(*number));
        }
    }
    let cause_row = |at, text: &str, cause: &ProblemCause, numbers: BTreeSet<usize>| PostMortemRow {
        at,
        kind: if cause.is_proven() { RowKind::Cause } else { RowKind::Suspect },
        text: text.to_owned(),
        incidents: Vec::from_iter(numbers),
    };
    let (mut rows, mut others) = (Vec::new(), Vec::new());
    for act in mortem.acts.iter().filter(|act| !act.is_step()) {
        match caused.remove(&act.at.index) {
            Some((cause, numbers)) => rows.push(cause_row(act.at, &act.text, cause, numbers)),
            None if mortem.start.is_some_and(|start| act.last_entry() < start.index) => {}
            None if act.role != ActRole::Single => rows.push(operation_row(act, mortem, &affected)),
            None => others.push(act),
        }
    }
    // Nobody sent the causes that remain, such as a missed heartbeat.
    rows.extend(caused.into_values().map(|(cause, numbers)| cause_row(cause.at(), &cause.text, cause, numbers)));
    rows.extend(folded(&others, &affected, ReportClock { today: mortem.doctor.at }));
    rows.retain(|row| row.kind != RowKind::OtherAct || !is_filtered);
    rows
}

/// A large incident has its own cause on the timeline. Without one, it has the requests behind its first problems.
fn causes<'p>(incident: &Incident<'p>) -> Vec<&'p ProblemCause> {
    let problems = incident.notable_problems();
    let own = problems.iter().flat_map(|problem| problem.all_causes());
    match incident.cause {
        _ if problems.len() <= FEW_PROBLEMS || incident.objects == 1 => incident.cause.into_iter().chain(own).collect(),
        Some(cause) => vec![cause],
        None => own.filter(|cause| cause.by.is_some()).take(FEW_PROBLEMS).collect(),
    }
}

fn operation_row(operation: &PersonAct, mortem: &PostMortem, affected: &AffectedObjects<'_>) -> PostMortemRow {
    let from_first = mortem.acts.iter().skip(mortem.acts.partition_point(|act| act.at.index < operation.at.index));
    let during = from_first.take_while(|act| act.at.index <= operation.last_entry());
    let mut steps = during.filter(|act| act.role == ActRole::Step(operation.at.index)).peekable();
    // No person sends the acts of an upgrade or a replacement of nodes, and either can affect any job.
    let is_of_clients = steps.peek().is_none() && *operation.target == LaneKey::Several;
    let is_related = is_of_clients || steps.chain([operation]).any(|act| affected.is_related(act));
    let kind = if is_related { RowKind::RelatedAct } else { RowKind::OtherAct };
    PostMortemRow { at: operation.at, kind, text: operation.text.to_string(), incidents: Vec::new() }
}

/// Routine work, such as that of an autoscaler, would bury the rest.
fn folded(acts: &[&PersonAct], affected: &AffectedObjects<'_>, clock: ReportClock) -> Vec<PostMortemRow> {
    let mut series = HashMap::<_, Vec<&PersonAct>>::new();
    for act in acts {
        let key = match &*act.target {
            target if affected.is_related(act) => ActSeries::Related(target),
            LaneKey::Job(_) => ActSeries::OnJobs(&act.verb),
            _ => ActSeries::OnObjects(&act.verb),
        };
        series.entry((&act.by, key)).or_default().push(act);
    }
    let rows = series.into_iter().flat_map(|((_, series), acts)| {
        let (kind, most) = match series {
            ActSeries::Related(_) => (RowKind::RelatedAct, RELATED_ACTS),
            _ => (RowKind::OtherAct, ROUTINE_ACTS),
        };
        let row = |at, text| PostMortemRow { at, kind, text, incidents: Vec::new() };
        match &acts[..] {
            [first, later @ .., last] if acts.len() > most => {
                let targets = HashSet::<&LaneKey>::from_iter(later.iter().chain([last]).map(|act| &*act.target));
                let objects = match series {
                    _ if targets.len() == 1 && last.target == first.target => "on it".to_owned(),
                    ActSeries::OnJobs(_) if targets.len() <= later.len() => {
                        format!("of this kind on {}", counted(targets.len(), "job"))
                    }
                    _ => "of this kind".to_owned(),
                };
                let (more, until) = (acts.len() - 1, clock.time(last.at));
                vec![row(first.at, format!("{} (then {more} more acts {objects}, the last at {until})", first.text))]
            }
            _ => acts.iter().map(|act| row(act.at, act.text.to_string())).collect(),
        }
    });
    rows.collect()
}
