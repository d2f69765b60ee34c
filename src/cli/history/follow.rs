//! `history --follow`: one line for each act as it happens, and one more if a new leader takes it back.

use std::collections::VecDeque;
use std::path::Path;

use clap::{Arg, ArgAction, ArgMatches, Command};
use raftscope::error::Error;
use raftscope::evidence;
use raftscope::follow::{FollowPlan, StartCause};
use raftscope::history::senders::Namesakes;
use raftscope::history::subject::{Haystack, Subject};
use raftscope::history::{Event, EventId, History, Wanted};
use raftscope::ledger::LedgerFile;
use raftscope::render::Format;
use raftscope::render::text::visible;
use raftscope::replay::Replay;
use raftscope::replay::range::LogMoment;
use raftscope::types::Index;
use serde::Serialize;

use super::HistoryCommand;
use crate::cli::exit::Exit;
use crate::cli::flags::Output;
use crate::cli::follow::{self, Following};
use crate::cli::legacy;
use crate::cli::terminal::Reporter;

/// So many of the last lines can be retracted. A leader without a majority steps down within seconds.
const RETRACTABLE: usize = 4096;

/// Ends the ID of a retraction.
const RETRACTED: &str = "-retracted";

/// `--follow`, and the ID that `--since` may hold.
#[derive(Debug)]
pub struct FollowFlag {
    pub is_set: bool,
    after: Option<EventId>,
}

fn event_id(text: &str) -> Option<EventId> {
    text.strip_suffix(RETRACTED).unwrap_or(text).parse().ok()
}

/// Parses `--since`, which also takes the ID of a line.
pub fn since(text: &str) -> Result<LogMoment, String> {
    event_id(text).map_or_else(|| legacy::range::since(text), |id| Ok(LogMoment::At(id.index.0)))
}

impl clap::Args for FollowFlag {
    fn augment_args(command: Command) -> Command {
        let help = "Keep printing acts as a running server logs them. With --format ndjson each has an ID, and \
                    --since ID resumes after it";
        command.arg(Arg::new("follow").long("follow").action(ArgAction::SetTrue).help(help))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl clap::FromArgMatches for FollowFlag {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let after = matches.get_raw("since").and_then(|mut values| event_id(values.next()?.to_str()?));
        Ok(FollowFlag { is_set: matches.get_flag("follow"), after })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|flag| *self = flag)
    }
}

impl HistoryCommand {
    pub(super) fn follow(&self, what: Option<&str>, path: &Path, reporter: &Reporter) -> Result<Exit, Error> {
        follow::check_format(&self.output, "acts")?;
        // A directory that has no log yet looks like the name of a job.
        let (what, path) = match &self.ask.operands[..] {
            [only] if only.is_dir() && (only.is_absolute() || evidence::last_entry(path).is_err()) => {
                (None, only.as_path())
            }
            _ => (what, path),
        };
        let plan = FollowPlan { whole_log: true, ..self.replay.follow_plan(self.range.get(), &self.types.0)? };
        let mut following = Following::open(path, plan, reporter)?;
        if LedgerFile::open(path)?.is_some() {
            return Err(Error::Usage("--follow cannot watch a ledger; give the server's directory".into()));
        }
        let bodies = following.bodies();
        let Some(mut replay) = following.start()? else { return Ok(following.exit()) };
        let wanted = self.wanted(what, Haystack::Log(&replay))?;
        let spans_namespaces = matches!(wanted.subject, None | Some(Subject::Token(..)));
        let mut feed = Feed {
            output: &self.output,
            namespace: self.ask.one_namespace().filter(|_| spans_namespaces),
            wanted,
            since: replay.since().unwrap_or_default(),
            after: self.follow.after,
            printed: VecDeque::new(),
        };
        feed.report_missed(&replay, reporter)?;
        let mut heard = Index(0);
        loop {
            let mut history = History::of_log(&replay, &bodies, feed.wanted.scope());
            // A replay that starts over repeats entries.
            let mut first_new = heard;
            while following.advance(&mut replay, &mut [&mut history])? {
                feed.check_resumed(&replay)?;
                let mut events = history.news(replay.state());
                events.retain(|event| event.index >= first_new);
                feed.print(events, heard, history.namesakes())?;
                (heard, first_new) = (replay.range.1, Index(0));
            }
            drop((history, replay));
            let Some(next) = following.start()? else { return Ok(following.exit()) };
            replay = next;
            match following.cause() {
                StartCause::Overwritten(first) => {
                    feed.retract_from(first)?;
                    heard = first.prev();
                }
                StartCause::Replaced => (heard, feed.since, feed.after, feed.printed) = Default::default(),
                StartCause::First | StartCause::Reinterpreted => {}
            }
        }
    }
}

#[derive(Serialize)]
struct FeedLine<'l> {
    id: String,
    #[serde(flatten)]
    event: &'l Event,
    #[serde(flatten)]
    retraction: Option<Retraction>,
}

#[derive(Serialize)]
struct Retraction {
    retracts: EventId,
    overwritten_from: Index,
}

struct Feed<'f> {
    output: &'f Output,
    wanted: Wanted,
    namespace: Option<&'f str>,
    since: Index,
    /// The last line of an earlier run.
    after: Option<EventId>,
    printed: VecDeque<(EventId, Event)>,
}

impl Feed<'_> {
    /// Prints a gap if the server has compacted entries that `--since` asks for.
    fn report_missed(&self, replay: &Replay, reporter: &Reporter) -> Result<(), Error> {
        let from = if self.after.is_some() { self.since.next() } else { self.since };
        let last = replay.holdings.bounds.map_or(replay.last(), |(first, _)| first.prev());
        if from == Index(0) || from > last {
            return Ok(());
        }
        let text = format!("entries {from} to {last} are not in this log");
        reporter.immediate().warn(format!("{text}; the server has compacted them"));
        let gap = [Event { index: last, kind: "gap".into(), text, ..Event::default() }];
        let mut lines = EventId::of_all(&gap).into_iter().zip(&gap);
        lines.try_for_each(|(id, event)| self.write(&FeedLine { id: id.to_string(), event, retraction: None }, ""))
    }

    /// Retracts the last line of the earlier run if another term has taken its place.
    fn check_resumed(&mut self, replay: &Replay) -> Result<(), Error> {
        // The term of a compacted entry is unknown.
        let Some(id) = self.after.filter(|id| id.term.0 > 0) else { return Ok(()) };
        // A server that changes its store can fall back to an earlier term.
        let begun = replay.evidence.window.terms.iter().rev().skip_while(|span| span.first_index > id.index);
        let others = begun.take_while(|span| span.term > id.term || span.term < id.term && span.last_index >= id.index);
        let Some(first) = others.last().map(|span| span.first_index) else { return Ok(()) };
        (self.since, self.after) = (first, None);
        self.retract(id, Event { index: id.index, term: id.term, text: id.to_string(), ..Event::default() }, first)
    }

    /// Events up to `heard` may have been printed before.
    fn print(&mut self, events: Vec<Event>, heard: Index, namesakes: &Namesakes) -> Result<(), Error> {
        let ids = EventId::of_all(&events);
        let resumed = ids.iter().position(|id| Some(*id) == self.after).map_or(0, |place| place + 1);
        for (id, event) in ids.into_iter().zip(events).skip(resumed) {
            let is_in_namespace = self.namespace.is_none_or(|namespace| namespace == event.namespace);
            // A gap can hide acts of any sender and namespace.
            let is_wanted = event.kind == "gap" || is_in_namespace && self.wanted.takes(&event);
            let is_printed = || id.index <= heard && self.printed.iter().any(|(printed, _)| *printed == id);
            if id.index < self.since || !is_wanted || is_printed() {
                continue;
            }
            let line = FeedLine { id: id.to_string(), event: &event, retraction: None };
            self.write(&line, &namesakes.distinct(&event.by, &event.accessor))?;
            if self.printed.len() == RETRACTABLE {
                self.printed.pop_front();
            }
            self.printed.push_back((id, event));
        }
        Ok(())
    }

    fn retract_from(&mut self, first: Index) -> Result<(), Error> {
        let (void, valid): (VecDeque<_>, _) = self.printed.drain(..).partition(|(id, _)| id.index >= first);
        self.printed = valid;
        void.into_iter().try_for_each(|(id, event)| self.retract(id, event, first))
    }

    fn retract(&self, id: EventId, event: Event, first: Index) -> Result<(), Error> {
        let text = format!("retracted: {} ({})", event.text, follow::overwritten(first));
        let event = &Event { kind: "retracted".into(), text, ..event };
        let retraction = Some(Retraction { retracts: id, overwritten_from: first });
        self.write(&FeedLine { id: format!("{id}{RETRACTED}"), event, retraction }, &event.by)
    }

    /// Later lines are unknown, so the columns of the table have fixed widths.
    fn write(&self, line: &FeedLine<'_>, sender: &str) -> Result<(), Error> {
        if self.output.style.format != Format::Table {
            return self.output.document(line);
        }
        let event = line.event;
        let time = event.time.map(|at| at.time.strftime("%F %T").to_string()).unwrap_or_default();
        let text = format!("{time:<19}  {:>7}  {sender:<16}  {}", event.index.0, event.sentence());
        self.output.ready_text(&format!("{}\n", visible(&text)))
    }
}
