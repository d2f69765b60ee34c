//! Prints the events of a restart, and asks the user questions.
//!
//! Each event is one line: text with a time, or JSON with `--json`. The reporter also collects the events for the
//! record, from which `--attach` prints them on other machines.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeSet;
use std::io::{self, BufRead, IsTerminal, Write};

use jiff::civil::Date;
use jiff::tz::TimeZone;
use serde_json::json;

use crate::args::Args;
use crate::connect::variable;
use crate::detach::Launcher;
use crate::event::{Event, EventKind};
use crate::http::Error;
use crate::model::{JobName, short};
use crate::reading::Reading;
use crate::record::{Record, Status};
use crate::slot::Slot;
use crate::versions::Rollout;
use crate::wanted;

/// A list has at most this many names, so that the command after it fits into the note of the record.
pub const MAX_LISTED_NAMES: usize = 10;

pub struct Reporter {
    json: bool,
    /// With `--yes`, every question is answered with yes.
    pub yes: bool,
    pub verbose: bool,
    /// With `--detach`, events go to stderr, because stdout is for the restart's ID.
    pub detach: bool,
    /// The launcher of a detached restart, for as long as it waits.
    launcher: Cell<Option<Launcher>>,
    pub job: String,
    namespace: String,
    region: Option<String>,
    restart_id: OnceCell<String>,
    /// The date of the last line. A new date gets a line of its own.
    day: Cell<Option<Date>>,
    /// The events that the driver has not yet put into the record.
    unrecorded: RefCell<Vec<Event>>,
}

impl Reporter {
    pub fn new(args: &Args, JobName { id: job, namespace }: JobName, launcher: Option<Launcher>) -> Reporter {
        let Args { json, yes, verbose, detach, .. } = *args;
        let region = args.cluster.region().map(str::to_owned);
        Reporter {
            json,
            yes,
            verbose,
            detach,
            launcher: Cell::new(launcher),
            job,
            namespace,
            region,
            restart_id: OnceCell::new(),
            day: Cell::new(None),
            unrecorded: RefCell::default(),
        }
    }

    pub fn set_restart_id(&self, id: &str) {
        self.restart_id.get_or_init(|| id.to_owned());
    }

    /// Returns an allocation's ID as it is printed.
    pub fn id<'i>(&self, id: &'i str) -> &'i str {
        if self.verbose { id } else { short(id) }
    }

    /// Prints an event about `allocs`, and keeps it for the record.
    pub fn report(&self, kind: EventKind, allocs: &[&str], text: &str) {
        let event = Event::new(kind, allocs, text);
        self.print(&event);
        self.unrecorded.borrow_mut().push(event);
    }

    /// Prints an event without recording it, because it concerns only this command or is already in the record.
    pub fn report_locally(&self, kind: EventKind, allocs: &[&str], text: &str) {
        self.print(&Event::new(kind, allocs, text));
    }

    /// Adds a note to the record without printing it. This terminal shows the same thing as an error or a question.
    pub fn note_for_followers(&self, text: &str) {
        self.unrecorded.borrow_mut().push(Event::new(EventKind::Note, &[], text));
    }

    pub fn take_unrecorded(&self) -> Vec<Event> {
        self.unrecorded.take()
    }

    pub fn print(&self, event: &Event) {
        self.print_with_status(event, None);
    }

    /// Prints an event. Only JSON shows the `status`.
    pub fn print_with_status(&self, event: &Event, status: Option<Status>) {
        let Event { time, kind, allocs, text } = event;
        if self.json {
            let mut object = json!({
                "time": time, "event": kind, "job": self.job, "restart": self.restart_id.get(), "allocs": allocs,
                "text": text,
            });
            if let Some(status) = status {
                object["status"] = status.name().into();
            }
            return self.line(&object.to_string());
        }
        if *kind == EventKind::Advice {
            return self.line(text);
        }
        let time = time.to_zoned(TimeZone::UTC);
        if self.day.get() != Some(time.date()) {
            self.day.set(Some(time.date()));
            self.line(&format!("{}, times are UTC", time.date()));
        }
        let ids: Vec<_> = allocs.iter().map(|alloc| self.id(alloc)).collect();
        let ids =
            if ids.is_empty() || kind.describes_allocs() { String::new() } else { format!("{} ", ids.join(", ")) };
        self.line(&format!("{}  {ids}{text}", time.strftime("%H:%M:%S")));
    }

    /// Prints a line without a time, unless the output is JSON.
    pub fn hint(&self, text: &str) {
        if !self.json {
            self.line(text);
        }
    }

    /// Ignores errors, because a closed pipe must not stop a restart.
    fn line(&self, text: &str) {
        let _ = if self.detach { writeln!(io::stderr(), "{text}") } else { writeln!(io::stdout(), "{text}") };
    }

    /// If a launcher waits, prints `message` and lets it return with the restart's ID. Later output is discarded.
    pub fn release_launcher(&self, id: &str, message: &str) -> Result<(), Error> {
        let Some(launcher) = self.launcher.take() else { return Ok(()) };
        self.report_locally(EventKind::Detached, &[], message);
        self.hint(&format!("To follow it or see its result: nomad-restart --attach {}{id}", self.location_options()));
        launcher.release(id).map_err(|e| Error::Other(format!("cannot detach: {e}")))
    }

    /// Reports the allocations whose restarts have been requested, and which a pause therefore cannot stop.
    pub fn still_restarting(&self, slots: &[Slot]) {
        let allocs: Vec<_> = slots.iter().map(|slot| &*slot.alloc).collect();
        if !allocs.is_empty() {
            self.report(EventKind::Restarting, &allocs, "still restarting; Nomad finishes that by itself");
        }
    }

    /// Returns the options that lead a suggested command to the job, each followed by a space.
    pub fn location_options(&self) -> String {
        let mut options = String::new();
        if let Some(region) = &self.region {
            options += &format!("--region {} ", quoted(region));
        }
        if self.namespace != "default" || variable("NOMAD_NAMESPACE").is_some_and(|namespace| namespace != "default") {
            options += &format!("--namespace {} ", quoted(&self.namespace));
        }
        options
    }

    /// Names the ways to go on if `--replace` would change the version of an allocation.
    pub fn how_to_keep_versions(&self, reading: &Reading) {
        let Rollout::Abandoned(versions) = &reading.rollout else { return };
        let advise = |text: &str| self.report(EventKind::Advice, &[], text);
        let job = format!("{}{}", self.location_options(), quoted(&self.job));
        for version in &versions.running {
            advise(&format!("To go back to version {version}: nomad job revert {job} {version}"));
        }
        advise("To keep the version of each allocation, restart in place: begin a new restart without --replace.");
    }

    /// Lists the slots and the empty nodes that the next run inherits from a failed run, and says how to fill them or
    /// give them up.
    pub fn how_to_settle(&self, record: &Record, reading: &Reading) {
        let state = &reading.state;
        let advise = |text: &str| self.report(EventKind::Advice, &[], text);
        let job = format!("{}{}", self.location_options(), quoted(&self.job));
        let mut nodes: BTreeSet<_> =
            record.groups(state).flat_map(|group| wanted::vacant_nodes(&group.name, state, record)).collect();
        if state.job.is_system() && !nodes.is_empty() {
            advise(&format!("To place the job again after the repair: nomad job eval {job}"));
            if reading.nodes.is_none() {
                advise("A token that can read nodes would show whether the job still wants its empty nodes.");
            }
        }
        nodes.retain(|node| record.owed_slots().all(|slot| slot.node() != Some(node)));
        let mut names: BTreeSet<_> = record.owed_slots().map(Slot::to_string).collect();
        names.extend(nodes.iter().map(|node| format!("node {}", self.id(node))));
        if !names.is_empty() {
            advise(&format!(
                "Further restarts expect a healthy allocation for {}. To give that up: nomad-restart --cancel {job}",
                short_list(names)
            ));
        }
    }

    /// Lists the slots that a cancellation has given up.
    pub fn slots_given_up(&self, record: &Record) {
        let names: BTreeSet<_> = record.owed_slots().map(Slot::to_string).collect();
        if !names.is_empty() {
            self.report_locally(
                EventKind::Note,
                &[],
                &format!("further restarts will not wait for {}", short_list(names)),
            );
        }
    }

    pub fn how_to_go_on(&self) {
        self.hint(&format!("To go on: nomad-restart --resume {}{}", self.location_options(), quoted(&self.job)));
    }

    pub fn how_to_look_back(&self) {
        let job = quoted(&self.job);
        self.hint(&format!("To see it in a server's log: raftscope restarts --filter job={job} /opt/nomad/data"));
    }

    /// Asks the user a question whose answer is yes or no. Without `--yes`, this fails if there is no terminal.
    pub fn ask(&self, question: &str) -> Result<bool, String> {
        if self.yes {
            return Ok(true);
        }
        if !has_terminal() {
            return Err(format!("{question} Nobody can answer here; use --yes"));
        }
        Ok(is_yes(&prompt(&format!("{question} [y/N]"))))
    }
}

/// Joins the first names with commas, and counts the rest.
pub fn short_list(names: impl IntoIterator<Item = String>) -> String {
    let mut names = names.into_iter();
    let text = names.by_ref().take(MAX_LISTED_NAMES).collect::<Vec<_>>().join(", ");
    match names.count() {
        0 => text,
        rest => format!("{text} and {rest} more"),
    }
}

pub fn has_terminal() -> bool {
    io::stdin().is_terminal()
}

/// Asks a question, and returns the answer in lower case. A closed terminal counts as the answer no.
pub fn prompt(question: &str) -> String {
    let _ = write!(io::stderr(), "{question} ");
    let answer = io::stdin().lock().lines().next().and_then(Result::ok);
    answer.map_or_else(|| "no".into(), |answer| answer.trim().to_lowercase())
}

pub fn is_yes(answer: &str) -> bool {
    ["y", "yes"].contains(&answer)
}

/// Quotes a word for a shell.
pub fn quoted(word: &str) -> Cow<'_, str> {
    shlex::try_quote(word).unwrap_or_default()
}

/// Returns about the first `bytes` of a text, on one line. An ellipsis shows that the text was longer.
pub fn excerpt(text: &str, bytes: usize) -> String {
    let kept = text.char_indices().take_while(|(at, _)| *at < bytes);
    let mut excerpt: String = kept.map(|(_, c)| if c.is_control() { ' ' } else { c }).collect();
    if text.len() > bytes {
        excerpt.push('…');
    }
    excerpt
}
