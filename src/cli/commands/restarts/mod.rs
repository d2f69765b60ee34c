//! The `restarts` command lists every job restart in the log.
//!
//! `restarts/follow.rs` implements `--follow`, which prints the steps of restarts as they happen.

use clap::Args;
use jiff::Timestamp;
use raftscope::audit::words::job_name;
use raftscope::cluster::words::times;
use raftscope::entry::message_type::numbers;
use raftscope::entry::message_type::numbers::DESIRED_TRANSITION;
use raftscope::query::filter::{EntryType, Facts, JobFact};
use raftscope::query::restarts::json::SCHEMA_VERSION;
use raftscope::query::restarts::listing::{ListedRestart, RestartList, RestartLister};
use raftscope::query::restarts::story::RestartStep;
use raftscope::query::restarts::threshold::Amount;
use raftscope::query::restarts::{Batch, Below, Restart, RestartKind, RestartStatus};
use raftscope::render::table::Clip;
use raftscope::render::{Cell, Field, Format, Tone};
use raftscope::replay::Replay;
use raftscope::rows::LogBodies;
use raftscope::run::replaying;
use raftscope::types::{ChildId, Term};
use serde_json::json;

use crate::cli::args::ask::AskFlags;
use crate::cli::args::invocation::Invocation;
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::verdict::{self, Verdict};
use crate::cli::args::source::{EvidenceSource, ReplayRequest, SourceRequest};
use crate::cli::error::CommandError;
use crate::cli::legacy::plan::PlanFlags;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

mod follow;

const BELOW: Field<ListedRestart> = Field::text("Below", "below").shown(|listed| {
    let Some(Below { threshold, longest, .. }) = listed.restart.below else { return "-".into() };
    let group = in_group(&listed.restart, listed.below_group.as_deref());
    let longest = longest.map(|longest| format!(" for {}", short_duration(longest))).unwrap_or_default();
    format!("{threshold}{group}{longest}").into()
});

const BY: Field<ListedRestart> = Field::text("By", "by").shown(|listed| {
    let names = listed.restart.driver.by.iter().chain(&listed.restart.driver.continued_by);
    let names = names.map(String::as_str).collect::<Vec<_>>().join(", then ");
    listed.stopped_by_other().map_or_else(|| names.clone(), |stop| format!("{names}; {stop}")).into()
});

const RESTARTS: [Field<ListedRestart>; 19] = [
    Field::hidden("namespace"),
    Field::text("Job", "job")
        .clipped(Clip::Middle)
        .shown(|ListedRestart { restart, .. }| job_name(&restart.job).into()),
    Field::hidden("group"),
    Field::text("Kind", "kind").spare().shown(|ListedRestart { restart, .. }| match restart.variable {
        Some(_) => "nomad-restart".into(),
        None => restart.kind.into(),
    }),
    Field::hidden("variable"),
    Field::hidden("id"),
    Field::hidden("status"),
    Field::text("Entries", "")
        .spare()
        .shown(|ListedRestart { restart, .. }| format!("{}-{}", restart.first, restart.last).into()),
    Field::hidden("first_index"),
    Field::hidden("last_index"),
    Field::text("Started", "started").shown(|listed| time_cell(listed.restart.started.and_then(to_the_second))),
    Field::hidden("finished"),
    Field::text("Took", "duration_s")
        .spare()
        .shown(|ListedRestart { restart, .. }| restart.duration.map(short_duration).unwrap_or_default().into()),
    Field::hidden("batch_size"),
    Field::hidden("batch_wait_s"),
    Field::text("Batches", "batches").shown(|ListedRestart { restart, .. }| batches(restart).into()),
    Field::text("Least", "").shown(least),
    Field::text("Early", "").shown(|ListedRestart { restart, .. }| early(&restart.batches)),
    Field::text("Status", "").shown(|ListedRestart { restart, .. }| {
        let tone = match restart.status {
            RestartStatus::Complete => Tone::Plain,
            RestartStatus::Failed => Tone::Bad,
            _ => Tone::Doubtful,
        };
        Cell::toned(&restart.status, tone)
    }),
];

static STEPS: &[Field<RestartStep>] = &[
    Field::number("Index", "index"),
    Field::number("Term", "term").spare(),
    Field::text("Time", "time").shown(|step| time_cell(step.time.as_ref().and_then(|time| time.parse().ok()))),
    Field::number("Batch", "batch"),
    Field::text("Alloc", "alloc").shown(|step| short_alloc_id(step).into()),
    Field::text("What", "what"),
];

fn short_alloc_id(step: &RestartStep) -> &str {
    let alloc = step.alloc.as_deref().unwrap_or_default();
    alloc.get(..8).unwrap_or(alloc)
}

const OPERANDS: &str = "NAME is a job, as in `web` or `shop/web`, or a node. PATH is a server's data directory, a copy of \
                        its log or a backup; it defaults to the current directory";

/// List job restarts, with their batches and the fewest running allocations.
///
/// A running allocation may not be serving yet: the log has no results of checks.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope restarts [OPTIONS] [NAME] [PATH]",
    mut_arg("operands", |operands| operands.help(OPERANDS)),
    before_help = "Examples:
  # List every restart.
  raftscope restarts server/raft
  # Print the steps of one restart.
  raftscope restarts --id web@80 server/raft
  # Show how long web ran less than 75% of its allocations.
  raftscope restarts --min-running 75% web server/raft"
)]
pub struct RestartsCommand {
    #[command(flatten)]
    ask: AskFlags,
    /// Print the steps of one restart. Give an ID from the list or from nomad-restart, or the beginning of one.
    #[arg(long, value_name = "ID")]
    id: Option<String>,
    /// Show how long a group ran fewer allocations than this number, or than this percentage of its count.
    #[arg(long, value_name = "N|P%")]
    min_running: Option<Amount>,
    /// Also list restarts of single allocations, which look like `nomad alloc restart` and `alloc stop`.
    #[arg(long)]
    single: bool,
    /// Keep printing the steps of restarts as a running server logs them; with --id, until that restart ends.
    #[arg(long, conflicts_with = "plan")]
    follow: bool,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    planning: PlanFlags,
}

impl RestartsCommand {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        self.planning.namespace.clone_from(&self.ask.namespace.namespace);
        self.selection.add_options(&self.ask);
        let request = SourceRequest::new(invocation, &self.replay, &self.ask.operands, OperandForm::Name);
        let source = request.resolve(&mut self.selection, reporter)?;
        if self.follow {
            source.look_up_name(&self.selection, reporter)?;
            return self.follow(&source, reporter);
        }
        let verdict = match &self.id {
            Some(id) => self.print_steps(&source, id, reporter)?,
            None if self.planning.plan => self.planning.run(&source, &self.selection, &self.output, reporter)?,
            None => self.list(&source, reporter)?,
        };
        Ok(source.exit(verdict))
    }

    fn list(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Verdict, CommandError> {
        let Some((list, replay)) = self.find(source, reporter)? else {
            self.print(&[])?;
            return Ok(source.verdict_without_entries(Verdict::Clean, reporter));
        };
        if replay.evidence.log.bounds().is_none() {
            reporter.warn("a state has no entries, so it cannot show past restarts; give a server's data directory");
        }
        let RestartList { mut restarts, mut singles, notes, .. } = list;
        if self.single {
            restarts.append(&mut singles);
            restarts.sort_by(|a, b| (a.restart.first, &a.restart.job).cmp(&(b.restart.first, &b.restart.job)));
        } else if let [ListedRestart { restart: first, .. }, ..] = singles.as_slice() {
            let what = match singles.len() {
                1 => format!("{}, a restart of a single allocation", first.id),
                n => format!("{n} restarts of single allocations, the first of which is {}", first.id),
            };
            reporter.note(format!(
                "--single also lists {what}; that can be a `nomad alloc restart` or a `nomad alloc stop`"
            ));
        }
        restarts.truncate(self.selection.max_rows());
        for note in &notes {
            reporter.note(note.as_str());
        }
        for ListedRestart { restart, .. } in &restarts {
            for note in &restart.notes {
                reporter.note(format!("{}: {note}", restart.id));
            }
        }
        self.print(&restarts)?;
        if !restarts.is_empty() {
            reporter.note("the counts are of running allocations, which may not be serving yet");
        }
        Ok(verdict::of_replay(replay, reporter))
    }

    fn print(&self, restarts: &[ListedRestart]) -> Result<(), CommandError> {
        match self.output.style.format {
            Format::Json => {
                Ok(self.output.document(&json!({"schema_version": SCHEMA_VERSION, "restarts": restarts}))?)
            }
            _ => {
                let mut fields = Vec::from(RESTARTS);
                if self.min_running.is_some() {
                    fields.push(BELOW);
                }
                let has_sender = restarts.iter().any(|listed| listed.restart.driver.by.is_some());
                fields.push(if has_sender { BY } else { Field::hidden("by") });
                Ok(self.output.rows(fields.leak()).write_all(restarts)?)
            }
        }
    }

    fn print_steps(&self, source: &EvidenceSource, id: &str, reporter: &Reporter) -> Result<Verdict, CommandError> {
        let (listed, notes, replay) = self.find_one(source, id, reporter)?;
        for note in notes.iter().chain(&listed.restart.notes) {
            reporter.note(note.as_str());
        }
        let steps = &listed.story()[..];
        match self.output.style.format {
            Format::Json => {
                let document = json!({"schema_version": SCHEMA_VERSION, "restart": listed, "steps": steps});
                self.output.document(&document)?;
            }
            _ => self.output.rows(STEPS).write_all(steps)?,
        }
        Ok(verdict::of_replay(replay, reporter))
    }

    /// Replays the log and returns the selected restarts, or `None` for an empty range.
    fn find(
        &self,
        source: &EvidenceSource,
        reporter: &Reporter,
    ) -> Result<Option<(RestartList, Replay)>, CommandError> {
        let Some(mut replay) = source.start_replay(&self.selection, ReplayRequest::HISTORY, reporter)? else {
            return Ok(None);
        };
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut lister = RestartLister::new(&bodies);
        replaying::run(&mut replay, &mut [&mut lister], reporter)?;
        Ok(Some((self.selected_restarts(&lister, &replay), replay)))
    }

    fn selected_restarts(&self, lister: &RestartLister<'_>, replay: &Replay) -> RestartList {
        let mut list = lister.list(self.min_running);
        if self.id.is_none() {
            list.restarts.retain(|listed| self.wants(listed, replay));
            list.singles.retain(|listed| self.wants(listed, replay));
        }
        list
    }

    /// Replays the log, and returns the restart that `id` names with the notes on the whole log.
    fn find_one(
        &self,
        source: &EvidenceSource,
        id: &str,
        reporter: &Reporter,
    ) -> Result<(ListedRestart, Vec<String>, Replay), CommandError> {
        let Some((list, replay)) = self.find(source, reporter)? else { return Err(no_such(id, &[])) };
        Ok((pick(&list, id)?, list.notes, replay))
    }

    /// Returns true if the range and the filter select a restart.
    fn wants(&self, listed: &ListedRestart, replay: &Replay) -> bool {
        let restart = &listed.restart;
        if replay.since().is_some_and(|since| restart.last < since) {
            return false;
        }
        if self.selection.filter.is_empty() {
            return true;
        }
        // A restart without an entry of its own has the type of the entries that show it.
        let number = match restart.kind {
            RestartKind::InPlace => Some(numbers::CLIENT_UPDATE),
            RestartKind::Reschedule => Some(DESIRED_TRANSITION),
            RestartKind::Entry => self.selection.types.lookup("JobRestart"),
        };
        let term =
            restart.batches.first().and_then(|batch| batch.members.first()).map_or(Term(0), |member| member.asked.term);
        let mut facts = Facts::of(restart.first, term, number.map_or(EntryType::Snapshot, EntryType::Command));
        facts.sender = listed.sender_for(&self.selection.filter).map(Into::into);
        let stored = replay.state().job(&restart.job).map(|job| &*job.parent_id);
        let parent = stored.or_else(|| ChildId::parent_of(&restart.job.id)).unwrap_or_default();
        facts.add_job(JobFact {
            parent: Some(parent.into()),
            status: Some(restart.status.to_string().into()),
            ..JobFact::of(&restart.job)
        });
        for member in restart.batches.iter().flat_map(|batch| &batch.members) {
            if let Some(alloc) = replay.state().alloc(&member.alloc) {
                facts.nodes.push(alloc.node_id.to_string().into());
            }
            facts.allocs.push(member.alloc.to_string().into());
            if let Some(replacement) = &member.replacement {
                facts.allocs.push(replacement.to_string().into());
            }
        }
        self.selection.filter.matches(&facts, replay.last())
    }
}

/// Returns the restart with this ID, or the only restart whose ID or run ID begins with it.
fn pick(list: &RestartList, id: &str) -> Result<ListedRestart, CommandError> {
    let restarts: Vec<&ListedRestart> = list.restarts.iter().chain(&list.singles).collect();
    let exact = restarts.iter().find(|listed| listed.restart.id == id);
    let has_prefix = |ListedRestart { restart, .. }: &&ListedRestart| {
        restart.driver.run_id.iter().chain([&restart.id]).any(|whole_id| whole_id.starts_with(id))
    };
    let candidates: Vec<&ListedRestart> = restarts.iter().copied().filter(has_prefix).collect();
    match (exact, candidates.as_slice()) {
        (Some(listed), _) | (None, [listed]) => Ok((*listed).clone()),
        (None, []) => Err(no_such(id, &restarts)),
        (None, several) => {
            let ids = several.iter().map(|listed| listed.restart.id.as_str()).collect::<Vec<_>>().join(", ");
            Err(CommandError::usage(format!("--id: `{id}` is the beginning of several: {ids}")))
        }
    }
}

fn no_such(id: &str, restarts: &[&ListedRestart]) -> CommandError {
    const MAX_IDS_SHOWN: usize = 5;
    let mut ids: Vec<&str> = restarts.iter().map(|listed| listed.restart.id.as_str()).take(MAX_IDS_SHOWN).collect();
    if restarts.len() > MAX_IDS_SHOWN {
        ids.push("…");
    }
    let there =
        if ids.is_empty() { "this log has none".to_owned() } else { format!("this log has {}", ids.join(", ")) };
    CommandError::usage(format!("--id: no restart `{id}`; {there}"))
}

fn to_the_second(nanos: i64) -> Option<Timestamp> {
    Timestamp::from_second(nanos.div_euclid(1_000_000_000)).ok()
}

fn time_cell(time: Option<Timestamp>) -> Cell {
    Cell::from(time.map(|time| times::rfc3339(time, None)).unwrap_or_default()).at(time)
}

/// Formats a duration in a few characters.
fn short_duration(nanos: i64) -> String {
    let seconds = nanos as f64 / 1e9;
    match seconds {
        s if s < 0.05 => "0s".to_owned(),
        s if s < 10.0 => format!("{s:.1}s"),
        s if s < 600.0 => format!("{s:.0}s"),
        s if s < 36_000.0 => format!("{:.0}m", s / 60.0),
        s => format!("{:.0}h", s / 3600.0),
    }
}

/// Says how many allocations each batch has, and the wait between batches, as in `2+2, 3.0s` or `3x1`.
fn batches(restart: &Restart) -> String {
    let sizes: Vec<usize> = restart.batches.iter().map(|batch| batch.members.len()).collect();
    let text = match sizes.as_slice() {
        [] => return String::new(),
        [first, middle @ .., last] if !middle.is_empty() && middle.iter().all(|size| size == first) => {
            let full_batches = if last == first { sizes.len() } else { sizes.len() - 1 };
            let rest = if last == first { String::new() } else { format!("+{last}") };
            format!("{full_batches}x{first}{rest}")
        }
        [head @ .., _] if head.len() > 5 => format!("{} of up to {}", sizes.len(), sizes.iter().max().unwrap_or(&0)),
        sizes => sizes.iter().map(usize::to_string).collect::<Vec<_>>().join("+"),
    };
    match restart.batch_wait {
        Some(wait) => format!("{text}, {}", short_duration(wait)),
        None => text,
    }
}

/// Shows the fewest allocations of a group that ran at once, out of the group's count.
fn least(listed: &ListedRestart) -> Cell {
    let Some(least) = &listed.least else { return Cell::default() };
    let worst = least.value;
    let group = in_group(&listed.restart, Some(&least.group));
    let tone = if worst.running == 0 && worst.count > 0 { Tone::Bad } else { Tone::Plain };
    Cell::toned(format!("{}/{}{group}", worst.running, worst.count), tone)
}

/// Names the group of a count, if the restart touched several.
fn in_group(restart: &Restart, group: Option<&str>) -> String {
    match group {
        Some(group) if restart.groups.len() > 1 => format!(" {group}"),
        _ => String::new(),
    }
}

/// Shows whether some batch began before the previous batch was `running`, or else before it was `healthy`.
fn early(batches: &[Batch]) -> Cell {
    if batches.iter().any(|batch| batch.next_before_running == Some(true)) {
        return Cell::toned("running", Tone::Doubtful);
    }
    if batches.iter().any(|batch| batch.next_before_healthy == Some(true)) {
        return Cell::toned("healthy", Tone::Doubtful);
    }
    Cell::from("-")
}
