//! What the time bar marks: incidents, and what people did.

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

/// The number of marks of each kind that a page gets on either side of its moment. Beyond those, it gets one mark in
/// each slot of the time bar.
const NEARBY: usize = 100;
const SLOTS: u64 = 300;
const LONGEST_TEXT: usize = 400;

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
    /// The entry to go to. For an incident that began in a gap or before the evidence, the first one after that.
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
        TimeMark { kind, index, until: None, time, when: start.words(None), text: cut(text, LONGEST_TEXT).into_owned() }
    }

    fn is_open_at(&self, index: Index) -> bool {
        self.kind != MarkKind::Act && self.index <= index && self.until.is_none_or(|until| index < until)
    }
}

/// The marks, once another thread has found them. That takes several times as long as the first page.
#[derive(Default)]
pub struct PendingMarks(Arc<OnceLock<Result<TimeMarks, Error>>>);

impl PendingMarks {
    /// `replay` must be at its base.
    pub fn find(replay: Replay, types: MessageTypes, range: MomentRange) -> Self {
        let pending = PendingMarks::default();
        let found = pending.0.clone();
        thread::spawn(move || {
            let marks = catch_unwind(AssertUnwindSafe(|| TimeMarks::find(replay, &types, &range)));
            found.get_or_init(|| marks.unwrap_or_else(|_| Err(Error::Internal("see the terminal".into()))));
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

/// Each list is in order of index.
pub(super) struct TimeMarks {
    acts: Vec<TimeMark>,
    incidents: Vec<TimeMark>,
    pub writers: VariableWriters,
}

/// The marks as one page gets them.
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
    /// Runs the replay, which must be at its base.
    fn find(mut replay: Replay, types: &MessageTypes, range: &MomentRange) -> Result<Self, Error> {
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut doctor = Doctor::new(&replay, &bodies);
        let mut history = ActHistory::answering(&Wanted::default(), &replay, &bodies);
        let everything = Filter::default();
        let request = AuditRequest::new(&everything, types);
        let audit = audit_all_jobs(&mut replay, &request, &mut [&mut doctor, &mut history], ())?.draft;
        let report = doctor.report(&replay, &audit, DoctorQuestion::CLUSTER, Path::new(&evidence.window.path));
        // `finish` folds the variables that `nomad-restart` wrote into its restarts.
        let writers = VariableWriters::among(&history.acts, history.namesakes());
        Ok(TimeMarks::new(&report, &history.finish(), writers, range))
    }

    /// Acts without a state are left out: no page could show their moment.
    fn new(report: &DoctorReport, history: &[Act], writers: VariableWriters, range: &MomentRange) -> Self {
        let namesakes = Namesakes::among(&history.iter().map(Event::from).collect::<Vec<_>>());
        let is_marked = |act: &&Act| {
            !matches!(act.sender, Sender::Server | Sender::Client)
                && !act.is_gap()
                && act.validity <= ActValidity::Unproven
                && range.contains(act.index())
        };
        let act_mark = |act: &Act| {
            let event = Event::from(act);
            let by = namesakes.distinct(&event.by, &event.accessor);
            let text = if by.is_empty() { event.sentence() } else { format!("{by}: {}", event.sentence()) };
            let at = Mark { index: event.index, time: event.time.map(|at| at.time), or_earlier: false };
            TimeMark::new(MarkKind::Act, event.index, at, &text)
        };
        let clock = ViewClock { today: None, ..report.clock() };
        // An open incident is also listed with those of its problems that ended.
        let mut listed = HashSet::new();
        let incidents = [true, false].into_iter().flat_map(|open| report.incidents(open));
        let incidents = incidents.filter(|incident| listed.insert((incident.id, incident.text)));
        let mut incidents: Vec<_> = incidents.filter_map(|incident| incident_mark(&incident, clock, range)).collect();
        incidents.sort_by_key(|mark| mark.index);
        TimeMarks { acts: history.iter().filter(is_marked).map(act_mark).collect(), incidents, writers }
    }

    pub(super) fn around(&self, index: Index, range: &MomentRange) -> MarksAround<'_> {
        let slot = (range.last().0.saturating_sub(range.first().0) / SLOTS).max(1);
        let mut marks: Vec<_> = thinned(&self.incidents, index, slot).chain(thinned(&self.acts, index, slot)).collect();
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

fn incident_mark(incident: &Incident<'_>, clock: ViewClock, range: &MomentRange) -> Option<TimeMark> {
    let kind = if incident.severity == ProblemSeverity::Error { MarkKind::Error } else { MarkKind::Warning };
    let ends = incident.problems.iter().filter_map(|problem| problem.until).map(|until| until.index);
    let until = ends.max().filter(|_| !incident.open);
    let index = range.after(incident.since.index.prev()).filter(|index| until.is_none_or(|until| *index <= until))?;
    Some(TimeMark { until, ..TimeMark::new(kind, index, incident.since, &incident.view(clock).headline.to_string()) })
}

/// Keeps every incident that is open at `index`.
fn thinned(marks: &[TimeMark], index: Index, slot: u64) -> impl Iterator<Item = &TimeMark> {
    let here = marks.partition_point(|mark| mark.index < index);
    let mut slots = HashSet::new();
    let is_kept = move |(i, mark): &(usize, &TimeMark)| {
        slots.insert(mark.index.0 / slot) || i.abs_diff(here) <= NEARBY || mark.is_open_at(index)
    };
    marks.iter().enumerate().filter(is_kept).map(|(_, mark)| mark)
}
