//! Prints events, one line each.

use std::ops::RangeInclusive;

use raftscope::error::Error;
use raftscope::evidence::Record;
use raftscope::fsm::state::State;
use raftscope::history::senders::Namesakes;
use raftscope::history::subject::Subject;
use raftscope::history::{Act, ActHistory, Event, Scope, Standing, Wanted, fold};
use raftscope::render::{Cell, Field, Format, RowWriter, Tone};
use raftscope::replay::clock::EntryTime;
use raftscope::replay::{Rebased, Replay, Replayed, Subscriber};
use raftscope::types::{Index, Term};

use crate::cli::flags::Output;
use crate::cli::terminal::Reporter;

#[derive(serde::Serialize)]
struct Line {
    #[serde(flatten)]
    event: Event,
    #[serde(skip_serializing_if = "Option::is_none")]
    standing: Option<Standing>,
    #[serde(skip)]
    is_new_day: bool,
    /// The sender, with the accessor if another token has the same name.
    #[serde(skip)]
    sender: String,
}

macro_rules! fields {
    ($($job:expr)?) => {
        &[
            Field::number("Time", "time").shown(|line| time(line).into()),
            Field::number("Index", "index"),
            Field::hidden("term"),
            Field::hidden("kind"),
            Field::hidden("namespace"),
            $($job,)?
            Field::hidden("object"),
            Field::text("What", "text"),
            Field::text("By", "by").shown(|line| Cell::toned(&line.sender, Tone::Dim)),
            Field::hidden("accessor"),
        ]
    };
}

static OF_CLUSTER: &[Field<Line>] =
    fields!(Field::text("Job", "job").shown(|line| match line.event.namespace.as_str() {
        "default" | "" => line.event.job.as_str().into(),
        namespace if line.event.job.is_empty() => namespace.into(),
        namespace => format!("{namespace}/{}", line.event.job).into(),
    }));

static OF_ONE: &[Field<Line>] = fields!(Field::hidden("job"));

fn time(line: &Line) -> String {
    let Some(EntryTime { time, .. }) = line.event.time else { return String::new() };
    time.strftime(if line.is_new_day { "%F %T" } else { "%T" }).to_string()
}

/// Prints the wanted events of a log or a ledger.
pub struct EventLines<'p> {
    wanted: Wanted,
    pub range: RangeInclusive<Index>,
    /// Leaves out the events of other namespaces, and those without one.
    pub namespace: Option<String>,
    any: bool,
    /// That of the last line; empty before the first.
    day: String,
    output: &'p Output,
    rows: RowWriter<'p, Line>,
}

impl<'p> EventLines<'p> {
    pub fn new(wanted: Wanted, output: &'p Output) -> Self {
        let spans_jobs = matches!(wanted.subject, None | Some(Subject::Token(..) | Subject::Node(..)));
        let rows = output.rows(if spans_jobs || wanted.only.is_some() { OF_CLUSTER } else { OF_ONE });
        let range = Index(0)..=Index(u64::MAX);
        EventLines { wanted, range, namespace: None, any: false, day: String::new(), output, rows }
    }

    fn takes(&self, act: &Act) -> bool {
        let is_in_namespace = self.namespace.as_ref().is_none_or(|namespace| *namespace == act.namespace());
        self.range.contains(&act.index()) && is_in_namespace && self.wanted.takes_act(act)
    }

    pub fn print(&mut self, acts: Vec<Act>, namesakes: &Namesakes) -> Result<(), Error> {
        let acts = acts.into_iter().filter(|act| self.takes(act));
        let is_table = self.output.style.format == Format::Table;
        for line in if is_table { fold(acts.collect()) } else { acts.map(Into::into).collect() } {
            let (event, standing) = (line.event(), Some(line.act.standing()).filter(|s| *s != Standing::Current));
            let day = event.time.map(|at| at.time.strftime("%F").to_string()).unwrap_or_default();
            let is_new_day = day != self.day && !day.is_empty();
            if is_new_day {
                self.day = day;
            }
            self.any = true;
            self.rows.row(&Line {
                sender: namesakes.distinct(&event.by, &event.accessor),
                event,
                standing,
                is_new_day,
            })?;
        }
        Ok(())
    }

    /// How far back the evidence reaches: the log of a busy server has minutes.
    pub fn begin(&mut self, time: Option<EntryTime>, what: &str) -> Result<(), Error> {
        let has_heading = self.output.style.format == Format::Table && self.wanted.only.is_none();
        let Some(EntryTime { time, time_from }) = time.filter(|_| has_heading) else { return Ok(()) };
        self.day = time.strftime("%F").to_string();
        let about = if time_from.is_some() { "about " } else { "" };
        self.output.ready_text(&format!("{}, the {what} begins at {about}{}\n", self.day, time.strftime("%T")))
    }

    /// False if no event was printed.
    pub fn finish(mut self) -> Result<bool, Error> {
        if self.any || self.wanted.only.is_none() {
            self.rows.finish()?;
        }
        Ok(self.any)
    }

    /// Runs a replay and prints its events; false if there are none.
    pub fn of_replay(
        mut self,
        history: ActHistory<'p>,
        replay: &mut Replay,
        reporter: &Reporter,
    ) -> Result<bool, Error> {
        self.range = replay.since().unwrap_or_default()..=replay.range.1;
        // Only the end of the log shows restarts and shortfalls, and which names a table has to tell apart.
        let streams = self.wanted.scope() == Scope::Cluster && self.output.style.format != Format::Table;
        let mut printer = Printer { history, lines: self, streams, held: Vec::new(), began: None, failed: None };
        reporter.run(replay, &mut [&mut printer])?;
        let Printer { mut history, mut lines, mut held, began, failed, .. } = printer;
        failed.map_or(Ok(()), Err)?;
        held.append(&mut history.acts);
        history.acts = held;
        lines.begin(began, "log")?;
        lines.print(history.finish(), history.namesakes())?;
        lines.finish()
    }
}

/// Prints or holds the wanted events as the replay comes to them.
struct Printer<'p> {
    history: ActHistory<'p>,
    lines: EventLines<'p>,
    streams: bool,
    held: Vec<Act>,
    began: Option<EntryTime>,
    failed: Option<Error>,
}

impl Printer<'_> {
    fn pass_on(&mut self) {
        self.began = self.began.or(self.history.time());
        let acts = std::mem::take(&mut self.history.acts);
        if !self.streams {
            self.held.extend(acts.into_iter().filter(|act| self.lines.takes(act)));
        } else if self.failed.is_none() {
            self.failed = self.lines.print(acts, self.history.namesakes()).err();
        }
    }
}

impl Subscriber for Printer<'_> {
    fn wants_unreplayed(&self) -> bool {
        self.history.wants_unreplayed()
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        self.history.unreplayed(record);
        self.pass_on();
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.history.base(state, index, term);
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.history.rebase(rebased);
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.history.restore(restored);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.history.entry(entry);
        self.pass_on();
    }

    fn is_done(&self) -> bool {
        self.failed.is_some()
    }
}
