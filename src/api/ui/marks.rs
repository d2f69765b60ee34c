//! Finds the marks on the web UI's time bar. They show incidents, and the acts of people and their tools.

use std::collections::HashSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use serde::Serialize;

use super::moments::MomentRange;
use super::writers::VariableWriters;
use crate::cluster::acts::senders::{Namesakes, Sender};
use crate::cluster::acts::{Act, ActValidity};
use crate::cluster::words::Event;
use crate::cluster::words::times::TimeStyle;
use crate::doctor::{Doctor, DoctorQuestion, DoctorReport, Incident, Mark, ProblemSeverity, ViewClock};
use crate::entry::message_type::MessageTypes;
use crate::error::Error;
use crate::query::filter::Filter;
use crate::query::history::{ActHistory, Wanted};
use crate::replay::Replay;
use crate::rows::LogBodies;
use crate::run::auditor::{AuditRequest, audit_all_jobs};
use crate::types::Index;
use crate::types::text::cut;

/// A page gets this many marks of each kind on either side of its moment. Beyond those, it gets one mark in each slot
/// of the time bar.
const NEARBY_MARKS: usize = 100;
/// The number of equal slots into which the time bar is divided.
const SLOTS: u64 = 300;
const MAX_TEXT_LENGTH: usize = 400;

#[derive(Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
enum MarkKind {
    Act,
    Warning,
    Error,
}

#[derive(Serialize)]
pub(super) struct TimeMark {
    kind: MarkKind,
    /// The entry that a click on the mark goes to. If an incident began in a gap or before the evidence, this is the
    /// next entry that has a state.
    index: Index,
    /// The entry at which an incident ended.
    until: Option<Index>,
    time: Option<String>,
    /// When the act happened or the incident began, as `doctor` words it.
    when: String,
    text: String,
}

impl TimeMark {
    fn new(kind: MarkKind, index: Index, start: Mark, text: &str) -> Self {
        let time = start.time.map(|time| TimeStyle::DateAndClock.of(time));
        TimeMark {
            kind,
            index,
            until: None,
            time,
            when: start.words(None),
            text: cut(text, MAX_TEXT_LENGTH).into_owned(),
        }
    }

    fn is_open_at(&self, index: Index) -> bool {
        self.kind != MarkKind::Act && self.index <= index && self.until.is_none_or(|until| index < until)
    }
}

/// The marks that another thread is still finding. That takes several times as long as loading the first page.
#[derive(Default)]
pub struct PendingMarks(Arc<OnceLock<Result<TimeMarks, Error>>>);

impl PendingMarks {
    /// Starts the thread. `replay` must not have run yet.
    pub fn find(replay: Replay, types: MessageTypes, range: MomentRange) -> Self {
        let pending = PendingMarks::default();
        let shared = pending.0.clone();
        thread::spawn(move || {
            let marks = catch_unwind(AssertUnwindSafe(|| TimeMarks::find(replay, &types, &range)));
            shared.get_or_init(|| marks.unwrap_or_else(|_| Err(Error::Internal("see the terminal".into()))));
        });
        pending
    }

    pub(super) async fn wait(&self) -> &Result<TimeMarks, Error> {
        loop {
            match self.0.get() {
                Some(marks) => return marks,
                None => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        }
    }
}

/// All marks of a log. Each list is in order of index.
pub(super) struct TimeMarks {
    acts: Vec<TimeMark>,
    incidents: Vec<TimeMark>,
    pub writers: VariableWriters,
}

/// The marks that one page gets for its moment.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct MarksAround<'m> {
    previous_act: Option<&'m TimeMark>,
    next_act: Option<&'m TimeMark>,
    open_incidents: usize,
    marks: Vec<&'m TimeMark>,
    left_out: usize,
}

impl TimeMarks {
    /// Runs the replay, which must not have run yet, and collects its marks.
    fn find(mut replay: Replay, types: &MessageTypes, range: &MomentRange) -> Result<Self, Error> {
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut doctor = Doctor::new(&replay, &bodies);
        let mut history = ActHistory::answering(&Wanted::default(), &replay, &bodies);
        let everything = Filter::default();
        let request = AuditRequest::new(&everything, types);
        let audit = audit_all_jobs(&mut replay, &request, &mut [&mut doctor, &mut history], ())?.draft;
        let report = doctor.report(&replay, &audit, DoctorQuestion::CLUSTER, Path::new(&evidence.window.path));
        // The writers are collected before `finish`, which merges the variable writes of `nomad-restart` into its
        // restarts.
        let writers = VariableWriters::among(&history.acts, history.namesakes());
        Ok(TimeMarks::new(&report, &history.finish(), writers, range))
    }

    /// Acts at entries without a state are left out, because no page could show their moment.
    fn new(report: &DoctorReport, history: &[Act], writers: VariableWriters, range: &MomentRange) -> Self {
        let namesakes = Namesakes::among(&history.iter().map(Event::from).collect::<Vec<_>>());
        let is_marked = |act: &&Act| {
            !matches!(act.sender, Sender::Server | Sender::Client)
                && !act.is_gap()
                && act.validity <= ActValidity::Unproven
                && range.contains(act.index())
        };
        let acts = history.iter().filter(is_marked).map(|act| act_mark(act, &namesakes)).collect();
        TimeMarks { acts, incidents: incident_marks(report, range), writers }
    }

    /// Returns the marks for the page that shows the entry `index`.
    pub(super) fn around(&self, index: Index, range: &MomentRange) -> MarksAround<'_> {
        let slot_width = (range.last().0.saturating_sub(range.first().0) / SLOTS).max(1);
        let mut marks = thin_out(&self.incidents, index, slot_width);
        marks.extend(thin_out(&self.acts, index, slot_width));
        marks.sort_by_key(|mark| mark.index);
        MarksAround {
            previous_act: self.acts.iter().rfind(|act| act.index < index),
            next_act: self.acts.iter().find(|act| act.index > index),
            open_incidents: self.incidents.iter().filter(|mark| mark.is_open_at(index)).count(),
            left_out: self.acts.len() + self.incidents.len() - marks.len(),
            marks,
        }
    }
}

fn act_mark(act: &Act, namesakes: &Namesakes) -> TimeMark {
    let event = Event::from(act);
    let sender = namesakes.distinct(&event.by, &event.accessor);
    let text = if sender.is_empty() { event.sentence() } else { format!("{sender}: {}", event.sentence()) };
    let at = Mark { index: event.index, time: event.time.map(|at| at.time), or_earlier: false };
    TimeMark::new(MarkKind::Act, event.index, at, &text)
}

/// Returns a mark for each open or ended incident, in order of index.
fn incident_marks(report: &DoctorReport, range: &MomentRange) -> Vec<TimeMark> {
    let clock = ViewClock { today: None, ..report.clock() };
    let mut seen = HashSet::new();
    let mut marks = Vec::new();
    for is_open in [true, false] {
        for incident in report.incidents(is_open) {
            // An open incident is also listed among the ended ones if some of its problems have ended.
            if seen.insert((incident.id, incident.text))
                && let Some(mark) = incident_mark(&incident, clock, range)
            {
                marks.push(mark);
            }
        }
    }
    marks.sort_by_key(|mark| mark.index);
    marks
}

/// Returns `None` if no entry during the incident has a state.
fn incident_mark(incident: &Incident<'_>, clock: ViewClock, range: &MomentRange) -> Option<TimeMark> {
    let kind = if incident.severity == ProblemSeverity::Error { MarkKind::Error } else { MarkKind::Warning };
    let ends = incident.problems.iter().filter_map(|problem| problem.until).map(|until| until.index);
    let until = if incident.open { None } else { ends.max() };
    // This is the first entry with a state at or after the start of the incident.
    let index = range.after(incident.since.index.prev())?;
    if until.is_some_and(|until| until < index) {
        return None;
    }
    Some(TimeMark { until, ..TimeMark::new(kind, index, incident.since, &incident.view(clock).headline.to_string()) })
}

/// Keeps the first mark in each slot, the marks near `index`, and every incident that is open at `index`.
fn thin_out(marks: &[TimeMark], index: Index, slot_width: u64) -> Vec<&TimeMark> {
    let current = marks.partition_point(|mark| mark.index < index);
    let mut used_slots = HashSet::new();
    let mut kept = Vec::new();
    for (position, mark) in marks.iter().enumerate() {
        let is_first_in_slot = used_slots.insert(mark.index.0 / slot_width);
        if is_first_in_slot || position.abs_diff(current) <= NEARBY_MARKS || mark.is_open_at(index) {
            kept.push(mark);
        }
    }
    kept
}
