//! The `blame` command lists the entries that a parent job's counters come from.
//!
//! `units.rs` traces each unit of a counter to the entry that added it, and this file prints the result.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use raftscope::entry::message_type::short;
use raftscope::fsm::row::Children;
use raftscope::fsm::state::State;
use raftscope::query::filter::JobFact;
use raftscope::render::card::Card;
use raftscope::render::table::Clip;
use raftscope::render::{Cell, Field, Format, Tone};
use raftscope::run::replaying;
use raftscope::types::{JobKey, suggest};
use serde::Serialize;

use crate::cli::args::invocation::Invocation;
use crate::cli::args::operands;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::verdict;
use crate::cli::args::source::{EvidenceSource, ReplayRequest};
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

mod units;

use units::{CountUnit, UnitTracer};

static FIELDS: &[Field<CountUnit>] = &[
    Field::text("Counter", "counter"),
    Field::number("Change", "change")
        .shown(|unit| if unit.change < 0 { Cell::toned("-1", Tone::Bad) } else { "+1".into() }),
    Field::number("Index", "index"),
    Field::number("Term", "term").spare(),
    Field::text("Entry", "entry").spare().shown(|unit| short(&unit.at.entry).into()),
    Field::text("Child", "child")
        .clipped(Clip::Middle)
        .shown(|unit| unit.child.as_deref().unwrap_or("not known").into()),
    Field::text("Child now", "child_status").shown(|unit| match (&unit.child, &unit.child_status) {
        (_, Some(status)) => status.as_str().into(),
        (Some(_), None) => Cell::toned("(gone)", Tone::Dim),
        (None, None) => Cell::default(),
    }),
];

#[derive(Serialize)]
struct BlameDocument<'d> {
    schema_version: u32,
    namespace: &'d str,
    job: &'d str,
    #[serde(skip_serializing_if = "Option::is_none")]
    children: Option<Children>,
    units: &'d [CountUnit],
}

/// List the entries that a parent's counts of children come from.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope blame [OPTIONS] JOB [PATH]",
    before_help = "Examples:
  # List the entries behind the counts of the job web.
  raftscope blame web server/raft
  # List those up to entry 1700.
  raftscope blame web --namespace default --until 1700 server/raft
  # Print the entries that lowered a count.
  raftscope blame web --jq '.units[] | select(.change < 0) | .index' server/raft"
)]
pub struct BlameCommand {
    /// JOB is the ID of a periodic or parameterized job. PATH is a log; it defaults to the current directory.
    #[arg(value_name = "JOB PATH")]
    operands: Vec<PathBuf>,
    /// The job's namespace, if several have a job with that ID.
    #[arg(long, value_name = "NAME")]
    namespace: Option<String>,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    output: Output,
}

impl BlameCommand {
    pub fn run(self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        let ([id], path) = operands::split("blame", &self.operands, ["JOB"])?;
        let source = EvidenceSource::at(invocation, &self.replay, &path, reporter)?;
        let replay = source.start_replay(&self.selection, ReplayRequest::HISTORY, reporter)?;
        let mut replay = replay.ok_or_else(|| CommandError::out_of_evidence("there are no entries to blame"))?;
        let selection = &self.selection;
        let mut tracer = UnitTracer { id: &id, types: &selection.types, parents: BTreeMap::new() };
        replaying::run(&mut replay, &mut [&mut tracer], reporter)?;
        let parent = self.choose(&tracer, replay.state())?;
        let mut units = tracer.parents.remove(&parent).unwrap_or_default().into_units(&parent, replay.state());
        units.retain(|unit| {
            let child = JobFact {
                job: unit.child.as_deref().map(Into::into),
                parent: Some((&*parent.id).into()),
                status: unit.child_status.as_deref().map(Into::into),
                ..JobFact::of(&parent)
            };
            replay.since().is_none_or(|since| unit.at.index >= since)
                && selection.wants_job(child, &unit.at, replay.last())
        });
        units.truncate(selection.limit.unwrap_or(usize::MAX));
        self.print(&parent, replay.state().summary(&parent).and_then(|summary| summary.children), &units)?;
        Ok(source.exit(verdict::of_replay(replay, reporter)))
    }

    /// Chooses among the jobs that have the ID in different namespaces. A job that still exists wins over a purged one.
    fn choose(&self, tracer: &UnitTracer<'_>, end: &State) -> Result<JobKey, CommandError> {
        let fits = |key: &&JobKey| self.namespace.as_deref().is_none_or(|namespace| *namespace == *key.namespace);
        let (existing, purged): (Vec<&JobKey>, Vec<&JobKey>) =
            tracer.parents.keys().filter(fits).partition(|key| end.summary(key).is_some());
        if let ([only], _) | ([], [only]) = (existing.as_slice(), purged.as_slice()) {
            return Ok((*only).clone());
        }
        let id = tracer.id;
        let namespaces = tracer.parents.keys().map(|key| &*key.namespace).collect::<Vec<_>>();
        Err(CommandError::usage(if namespaces.is_empty() {
            let parents = end.jobs().filter(|job| job.is_parent()).map(|job| &*job.key.id);
            format!("blame: there is no job `{id}` in this log{}", suggest::hint(id, parents))
        } else {
            format!("blame: the job `{id}` needs --namespace {}", namespaces.join(" or "))
        }))
    }

    fn print(&self, parent: &JobKey, children: Option<Children>, units: &[CountUnit]) -> Result<(), CommandError> {
        if self.output.style.format == Format::Json {
            let namespace = &*parent.namespace;
            let job = &*parent.id;
            return Ok(self.output.document(&BlameDocument { schema_version: 1, namespace, job, children, units })?);
        }
        if self.output.style.format == Format::Table {
            let counts = children.map_or("no children counts".into(), counts);
            self.output.caption(Card::new(format!("{parent}: {counts}")))?;
        }
        Ok(self.output.rows(FIELDS).write_all(units)?)
    }
}

pub fn counts(Children { pending, running, dead }: Children) -> String {
    format!("Pending {pending}, Running {running}, Dead {dead}")
}
