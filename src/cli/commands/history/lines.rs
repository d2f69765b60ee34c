//! Prints the events of a history, one line each.
//!
//! An *act* is something that a person or a tool did, and an `Event` is an act in words. An *operation* is a series of
//! acts that belong together, which a table of the whole cluster prints as one line.

use std::collections::{HashMap, HashSet, VecDeque};
use std::ops::RangeInclusive;

use jiff::Timestamp;
use raftscope::cluster::words::times::TimeStyle;
use raftscope::entry::message_type::MessageTypes;
use raftscope::error::Error;
use raftscope::evidence::{LogType, Record};
use raftscope::fsm::state::State;
use raftscope::fsm::table::TableName;
use raftscope::ledger::LedgerFile;
use raftscope::query::filter::{EntryType, Filter, carried};
use raftscope::query::history::senders::Namesakes;
use raftscope::query::history::subject::Subject;
use raftscope::query::history::{Act, ActHistory, ActValidity, Event, Folded, OperationList, Scope, Wanted, fold};
use raftscope::render::card::{Card, Value};
use raftscope::render::table::Clip;
use raftscope::render::{Cell, Field, Format, RowWriter, Tone};
use raftscope::replay::base::Base;
use raftscope::replay::clock::EntryTime;
use raftscope::replay::range::Range;
use raftscope::replay::{Rebased, Replay, Replayed, Subscriber};
use raftscope::run::replaying;
use raftscope::types::{Index, Term};

use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

/// A history that is printed while the replay runs waits for this many acts at a time.
const BATCH: usize = 1024;

#[derive(serde::Serialize)]
struct Line {
    #[serde(flatten)]
    event: Event,
    #[serde(rename = "standing", skip_serializing_if = "Option::is_none")]
    validity: Option<ActValidity>,
    /// The first entry of the operation that the act is part of.
    #[serde(skip_serializing_if = "Option::is_none")]
    operation: Option<Index>,
    /// The table shows the date and the zone only where they change.
    #[serde(skip)]
    time_style: TimeStyle,
    /// The sender, with the accessor if another token has the same name.
    #[serde(skip)]
    sender: String,
}

macro_rules! fields {
    ($job:expr, $what:expr) => {
        &[
            Field::number("Time", "time").shown(time_cell),
            Field::number("Index", "index"),
            Field::hidden("term"),
            Field::hidden("kind"),
            Field::hidden("namespace"),
            $job,
            Field::hidden("object"),
            $what,
            Field::text("By", "by").shown(|line| Cell::toned(&line.sender, Tone::Dim)),
            Field::hidden("accessor"),
        ]
    };
}

static FIELDS_WITH_JOB: &[Field<Line>] = fields!(
    Field::text("Job", "job").clipped(Clip::Middle).shown(job_cell),
    Field::text("What", "text").shown(text_cell)
);

static FIELDS_WITHOUT_JOB: &[Field<Line>] = fields!(Field::hidden("job"), Field::text("What", "text"));

/// The namespace of an event, unless it is the default one.
fn other_namespace(event: &Event) -> Option<&str> {
    match event.namespace.as_str() {
        "default" | "" => None,
        namespace => Some(namespace),
    }
}

/// A terminal gives a new date a line of its own, because one long time would widen the whole column.
fn time_cell(line: &Line) -> Cell {
    let Some(EntryTime { time, .. }) = line.event.time else { return Cell::default() };
    let has_date = line.time_style != TimeStyle::Clock;
    Cell::from(line.time_style.of(time)).at(has_date.then_some(time))
}

fn job_cell(Line { event, .. }: &Line) -> Cell {
    match other_namespace(event) {
        Some(namespace) if !event.job.is_empty() => format!("{namespace}/{}", event.job).into(),
        _ => event.job.as_str().into(),
    }
}

/// An event without a job, as of a variable or a volume, has no other column that could show its namespace.
fn text_cell(Line { event, .. }: &Line) -> Cell {
    match other_namespace(event) {
        Some(namespace) if event.job.is_empty() => format!("{} (namespace {namespace})", event.text).into(),
        _ => event.text.as_str().into(),
    }
}

/// Prints the wanted events of a log or a ledger.
pub struct EventLines<'p> {
    wanted: Wanted,
    pub range: RangeInclusive<Index>,
    /// The entry that `--since` names. It can be older than the log, because a snapshot still shows some acts.
    pub asked_entry: Option<Index>,
    /// Leaves out the events of other namespaces, and those without one.
    pub namespace: Option<String>,
    pub filter: Filter,
    /// The end of the evidence, for the filter.
    pub last: Index,
    /// The allocation that `why` traces. The end of its run belongs to the answer, although it is an act of the job.
    pub traced: Option<String>,
    /// The lines of operations that are yet to be printed. This is `None` if every act gets its own line.
    operation_lines: Option<VecDeque<Event>>,
    /// The operations that an earlier line has described.
    described: HashSet<Index>,
    /// The types of the entries, if the filter asks for them.
    types: HashMap<Index, EntryType>,
    has_printed: bool,
    /// True if some line has had no sender.
    lacks_sender: bool,
    /// The last time that the reader has seen.
    pub shown_time: Option<Timestamp>,
    output: &'p Output,
    rows: RowWriter<'p, Line>,
}

impl<'p> EventLines<'p> {
    pub fn new(wanted: Wanted, output: &'p Output) -> Self {
        let spans_jobs = matches!(wanted.subject, None | Some(Subject::Token(..) | Subject::Node(..)));
        let rows = output.rows(if spans_jobs || wanted.only.is_some() { FIELDS_WITH_JOB } else { FIELDS_WITHOUT_JOB });
        EventLines {
            wanted,
            range: Index(0)..=Index(u64::MAX),
            asked_entry: None,
            namespace: None,
            filter: Filter::default(),
            last: Index::default(),
            traced: None,
            operation_lines: None,
            described: HashSet::new(),
            types: HashMap::new(),
            has_printed: false,
            lacks_sender: false,
            shown_time: None,
            output,
            rows,
        }
    }

    fn is_selected(&self, act: &Act) -> bool {
        let is_in_namespace = self.namespace.as_ref().is_none_or(|namespace| *namespace == act.namespace());
        let kind = self.types.get(&act.index()).copied().unwrap_or(EntryType::Snapshot);
        self.range.contains(&act.index())
            && is_in_namespace
            && (self.wanted.takes_act(act) || self.traced.as_ref().is_some_and(|id| act.is_related_to(id)))
            && self.filter.matches_act(act, kind, self.last)
    }

    fn is_table(&self) -> bool {
        self.output.style.format == Format::Table
    }

    /// Prints one line in place of each operation's acts, if this is a table of the whole cluster without a filter.
    pub fn fold_operations(
        &mut self,
        operations: &OperationList,
        entries: &RangeInclusive<Index>,
        namesakes: &Namesakes,
    ) {
        let is_everything = matches!(self.wanted, Wanted { subject: None, by: None, all: false, only: None })
            && self.namespace.is_none()
            && self.filter.is_empty();
        if is_everything && self.is_table() {
            self.operation_lines = Some(operations.lines(entries, namesakes).into());
        }
    }

    /// Reads from a ledger what the filter needs to know about the entries of these acts.
    pub fn learn_entries(&mut self, acts: &[Act], ledger: &LedgerFile) -> Result<(), Error> {
        if !self.filter.is_empty() && self.last == Index(0) {
            (_, self.last) = ledger.span(&Range::default(), ())?.entries.unwrap_or_default();
        }
        if !self.filter.needs_type() {
            return Ok(());
        }
        let commands = MessageTypes::new();
        for act in acts {
            let Some(stored) = ledger.entry(act.index(), &[])? else { continue };
            if let Some(number) = commands.lookup(&stored.entry) {
                self.types.insert(act.index(), EntryType::Command(number));
            } else if let Some((kind, _)) = LogType::NAMED.into_iter().find(|(_, name)| *name == stored.entry) {
                self.types.insert(act.index(), EntryType::Raft(kind));
            }
        }
        Ok(())
    }

    pub fn print(&mut self, acts: Vec<Act>, namesakes: &Namesakes) -> Result<(), Error> {
        self.print_with(acts, &OperationList::default(), namesakes)
    }

    /// Prints acts that can be part of the `operations`.
    pub fn print_with(
        &mut self,
        mut acts: Vec<Act>,
        operations: &OperationList,
        namesakes: &Namesakes,
    ) -> Result<(), Error> {
        acts.retain(|act| self.is_selected(act) && !(self.operation_lines.is_some() && operations.sums_up(act)));
        if self.is_table() {
            self.print_lines(fold(acts), operations, namesakes)
        } else {
            self.print_lines(acts.into_iter().map(Folded::from), operations, namesakes)
        }
    }

    fn print_lines(
        &mut self,
        lines: impl Iterator<Item = Folded>,
        operations: &OperationList,
        namesakes: &Namesakes,
    ) -> Result<(), Error> {
        let has_remarks = self.is_table() && matches!(self.wanted.subject, Some(Subject::Job(_) | Subject::Node(..)));
        for line in lines {
            let mut event = line.event();
            let validity = line.act.validity();
            if validity <= ActValidity::Unproven {
                self.print_operations(event.index, namesakes)?;
            }
            let operation = operations.id_of(&line.act);
            if has_remarks && let Some(id) = operation {
                let is_repeated = !self.described.insert(id);
                if let Some(remark) = operations.remark(&line.act, is_repeated, namesakes) {
                    event.text += &remark;
                }
            }
            self.write(event, validity, operation, namesakes)?;
        }
        Ok(())
    }

    /// Prints the operations that begin no later than the entry `last`.
    pub fn print_operations(&mut self, last: Index, namesakes: &Namesakes) -> Result<(), Error> {
        let Some(lines) = &mut self.operation_lines else { return Ok(()) };
        let count = lines.partition_point(|line| line.index <= last);
        let due: Vec<_> = lines.drain(..count).collect();
        for event in due {
            self.write(event, ActValidity::Current, None, namesakes)?;
        }
        Ok(())
    }

    fn write(
        &mut self,
        event: Event,
        validity: ActValidity,
        operation: Option<Index>,
        namesakes: &Namesakes,
    ) -> Result<(), Error> {
        let mut time_style = TimeStyle::Clock;
        if let Some(at) = event.time {
            time_style = TimeStyle::beside(at.time, self.shown_time);
            self.shown_time = Some(at.time);
        }
        let validity = if validity == ActValidity::Current { None } else { Some(validity) };
        self.lacks_sender |= event.by.is_empty();
        self.has_printed = true;
        let sender = namesakes.distinct(&event.by, &event.accessor);
        self.rows.row(&Line { event, validity, operation, time_style, sender })
    }

    /// Prints when the log or the ledger begins, because the log of a busy server covers only minutes.
    pub fn print_heading(&mut self, time: Option<EntryTime>, what: &str) -> Result<(), Error> {
        if !self.is_table() || self.wanted.only.is_some() {
            return Ok(());
        }
        let Some(EntryTime { time, time_from }) = time else { return Ok(()) };
        self.shown_time = Some(time);
        let about = if time_from.is_some() { "about " } else { "" };
        let [day, clock, zone] = [TimeStyle::Date, TimeStyle::Clock, TimeStyle::Zone].map(|style| style.of(time));
        let beginning = Value::from(format!("{day}, the {what} begins at {about}{clock} {zone}"));
        self.output.cards(&[Card::of_sentences([beginning.toned(Tone::Dim)])])
    }

    /// Ends the table. Returns false if no event was printed.
    pub fn finish(mut self) -> Result<bool, Error> {
        if self.has_printed || self.wanted.only.is_none() {
            self.rows.finish()?;
        }
        Ok(self.has_printed)
    }

    /// Runs a replay and prints its events. Returns false if there are none.
    pub fn print_replay(
        mut self,
        history: ActHistory<'p>,
        replay: &mut Replay,
        reporter: &Reporter,
    ) -> Result<bool, Error> {
        self.range = self.asked_entry.or(replay.since()).unwrap_or_default()..=replay.range.1;
        self.last = replay.last();
        if self.filter.needs_type() {
            replay.evidence.log.entries(self.range.clone(), &mut |record| {
                let (facts, ..) = carried::facts(&record);
                self.types.insert(record.index, facts.kind);
            })?;
        }
        // Only the end of the log shows restarts and shortfalls, and which names a table has to tell apart.
        let is_streaming = self.wanted.scope() == Scope::Cluster && self.output.style.format != Format::Table;
        let mut printer = Printer {
            history,
            lines: self,
            is_streaming,
            pending: Vec::new(),
            batch_end: BATCH,
            began: None,
            failure: None,
        };
        replaying::run(replay, &mut [&mut printer], reporter)?;
        let Printer { mut history, mut lines, mut pending, began, failure, .. } = printer;
        if let Some(error) = failure {
            return Err(error);
        }
        pending.append(&mut history.acts);
        history.acts = pending;
        lines.print_heading(began, "log")?;
        let operations = history.operations.take().unwrap_or_default();
        lines.fold_operations(&operations, &lines.range.clone(), history.namesakes());
        lines.print_with(history.finish(), &operations, history.namesakes())?;
        lines.print_operations(*lines.range.end(), history.namesakes())?;
        let is_anonymous = lines.is_table() && lines.lacks_sender && has_no_acls(replay);
        let has_printed = lines.finish()?;
        if is_anonymous {
            reporter.note(
                "By is empty because the cluster has no ACL tokens; only with ACLs does Nomad log who sent a request",
            );
        }
        Ok(has_printed)
    }
}

fn has_no_acls(replay: &Replay) -> bool {
    let has_table = replay.state().coverage().is_none_or(|coverage| coverage.of(TableName::AclTokens).has_all_rows());
    has_table && !matches!(replay.base, Base::Nothing(_)) && replay.state().rows(TableName::AclTokens).next().is_none()
}

/// Collects the selected acts during a replay, and prints them in batches if they need not wait for its end.
struct Printer<'p> {
    history: ActHistory<'p>,
    lines: EventLines<'p>,
    /// True if acts can be printed before the replay ends.
    is_streaming: bool,
    pending: Vec<Act>,
    /// The pending acts are printed when there are this many.
    batch_end: usize,
    began: Option<EntryTime>,
    failure: Option<Error>,
}

impl Printer<'_> {
    fn collect_acts(&mut self) {
        self.began = self.began.or(self.history.time());
        let acts = std::mem::take(&mut self.history.acts);
        self.is_streaming &= !self.history.may_revise();
        self.pending.extend(acts.into_iter().filter(|act| self.lines.is_selected(act)));
        if self.is_streaming && self.failure.is_none() && self.pending.len() >= self.batch_end {
            self.failure = self.print_decided().err();
            self.batch_end = self.pending.len() + BATCH;
        }
    }

    /// Prints the pending acts up to the first that may yet become part of an operation.
    fn print_decided(&mut self) -> Result<(), Error> {
        let no_operations = OperationList::default();
        let operations = self.history.operations.as_ref().unwrap_or(&no_operations);
        let undecided = operations.first_undecided();
        let count = self.pending.iter().take_while(|act| undecided.is_none_or(|first| act.index() < first)).count();
        self.lines.print_with(self.pending.drain(..count).collect(), operations, self.history.namesakes())
    }
}

impl Subscriber for Printer<'_> {
    fn wants_unreplayed(&self) -> bool {
        self.history.wants_unreplayed()
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        self.history.unreplayed(record);
        self.collect_acts();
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
        self.collect_acts();
    }

    fn is_done(&self) -> bool {
        self.failure.is_some()
    }
}
