//! Implements `restarts --plan`, which prints what `nomad job restart` would do.

use clap::Args;
use jiff::SignedDuration;
use raftscope::fsm::state::State;
use raftscope::query::restarts::Collector;
use raftscope::query::restarts::json::SCHEMA_VERSION;
use raftscope::query::restarts::plan::{
    EmitPosition, PlanError, PlannedEnd, RestartPlan, RestartRequest, SkippedAlloc, entries, plan,
};
use raftscope::query::restarts::threshold::Amount;
use raftscope::render::{Cell, Field, Format, RowWriter, Tone};
use raftscope::run::replaying;
use raftscope::types::JobKey;
use serde::Serialize;
use serde_json::json;

use crate::cli::args::selection::Selection;
use crate::cli::args::source::verdict::{self, Verdict};
use crate::cli::args::source::{EvidenceSource, ReplayRequest};
use crate::cli::error::CommandError;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

#[derive(Args, Debug)]
pub struct PlanFlags {
    /// Print what `nomad job restart` would do after the last entry. No cluster is contacted.
    #[arg(long, requires = "job", conflicts_with_all = ["id", "min_running", "single"])]
    pub plan: bool,
    /// Plan the restart of this job.
    #[arg(long, requires = "plan")]
    job: Option<String>,
    /// The value of `--namespace`, which is needed if several namespaces have a job of that name.
    #[arg(skip)]
    pub namespace: Option<String>,
    /// Restart only this task group.
    #[arg(long, requires = "plan")]
    group: Option<String>,
    /// Restart this number or percentage of the allocations in each batch. The default is 1.
    #[arg(long, requires = "plan", value_name = "N|P%")]
    batch_size: Option<Amount>,
    /// Wait this long between batches, as in 30s or 1m30s.
    #[arg(long, requires = "plan", value_name = "DURATION", value_parser = nanoseconds)]
    batch_wait: Option<i64>,
    /// Stop and replace allocations instead of restarting their tasks.
    #[arg(long, requires = "plan")]
    reschedule: bool,
    /// Print the plan as log entries, for --append with --message-type NUMBER=JobRestartRequestType.
    #[arg(long, requires = "plan")]
    emit: bool,
    /// With --emit, cancel the restart after this batch.
    #[arg(long, requires = "emit", value_name = "BATCH", conflicts_with = "pause_after")]
    cancel_after: Option<usize>,
    /// With --emit, pause the restart after this batch.
    #[arg(long, requires = "emit", value_name = "BATCH")]
    pause_after: Option<usize>,
}

fn nanoseconds(text: &str) -> Result<i64, String> {
    let nanos = text.parse::<SignedDuration>().ok().and_then(|wait| i64::try_from(wait.as_nanos()).ok());
    nanos.filter(|nanos| *nanos >= 0).ok_or_else(|| format!("invalid duration {text:?}; try 30s or 1m30s"))
}

impl PlanFlags {
    pub fn run(
        &self,
        source: &EvidenceSource,
        selection: &Selection,
        output: &Output,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        let replay = source.start_replay(selection, ReplayRequest::STATE, reporter)?;
        let mut replay = replay.ok_or_else(|| CommandError::out_of_evidence("there is no state to plan on"))?;
        let mut collector = Collector::default();
        replaying::run(&mut replay, &mut [&mut collector], reporter)?;
        let request = RestartRequest {
            job: self.key(replay.state())?,
            group: self.group.clone(),
            batch_size: self.batch_size.unwrap_or(Amount::Number(1)),
            batch_wait: self.batch_wait.unwrap_or(0),
            reschedule: self.reschedule,
        };
        let usage = |error: PlanError| CommandError::usage(format!("--plan: {error}"));
        let plan = plan(replay.state(), replay.reached.index, &request).map_err(usage)?;
        if let Some(why) = &plan.refused {
            reporter.warn(format!("nothing would be restarted: {why}"));
        }
        for note in &plan.notes {
            reporter.note(note.as_str());
        }
        if self.emit {
            let now = collector.now();
            let term = replay.evidence.window.terms.last().map_or(now.term, |span| span.term);
            let entries = entries(&plan, self.end(), EmitPosition { last: replay.last(), term, now }).map_err(usage)?;
            output.ready_text(&entries.iter().map(|entry| entry.to_string() + "\n").collect::<String>())?;
        } else {
            print(&plan, output, reporter)?;
        }
        Ok(verdict::of_replay(replay, reporter))
    }

    fn end(&self) -> PlannedEnd {
        match (self.cancel_after, self.pause_after) {
            (Some(batch), _) => PlannedEnd::CancelAfter(batch),
            (None, Some(batch)) => PlannedEnd::PauseAfter(batch),
            (None, None) => PlannedEnd::default(),
        }
    }

    /// Returns the job in the given namespace, or else in the only namespace that has it.
    fn key(&self, state: &State) -> Result<JobKey, CommandError> {
        let id = self.job.as_deref().unwrap_or_default();
        let mut namespaces: Vec<&str> = match &self.namespace {
            Some(namespace) => vec![namespace],
            None => state.jobs().filter(|job| *job.key.id == *id).map(|job| &*job.key.namespace).collect(),
        };
        namespaces.sort();
        match namespaces[..] {
            [] => Ok(JobKey::new("default", id)),
            [namespace] => Ok(JobKey::new(namespace, id)),
            _ => Err(CommandError::usage(format!("--job {id}: found in {}; add --namespace", namespaces.join(", ")))),
        }
    }
}

/// An allocation with its batch, or with the reason to skip it.
#[derive(Serialize)]
struct PlanRow<'p> {
    #[serde(skip_serializing_if = "Option::is_none")]
    batch: Option<usize>,
    alloc: &'p str,
    group: &'p str,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'p str>,
}

fn print(plan: &RestartPlan, output: &Output, reporter: &Reporter) -> Result<(), CommandError> {
    if output.style.format == Format::Json {
        return Ok(output.document(&json!({"schema_version": SCHEMA_VERSION, "plan": plan}))?);
    }
    let fields: [Field<PlanRow<'_>>; 4] = [
        Field::text("Batch", "batch")
            .shown(|row: &PlanRow<'_>| row.batch.map_or(Cell::toned("-", Tone::Dim), Cell::from)),
        Field::text("Alloc", "alloc"),
        Field::text("Group", "group"),
        Field::text("Why", "reason"),
    ];
    let mut rows = RowWriter::new(&output.style, &fields, output.stdout());
    for (number, (allocs, groups)) in (1..).zip(plan.batches.iter().zip(&plan.groups)) {
        for (alloc, group) in allocs.iter().zip(groups) {
            rows.row(&PlanRow { batch: Some(number), alloc, group, reason: None })?;
        }
    }
    for SkippedAlloc { alloc, group, reason } in &plan.skipped {
        rows.row(&PlanRow { batch: None, alloc, group, reason: Some(reason) })?;
    }
    rows.finish()?;
    let RestartPlan { running, count, lowest_running, .. } = plan;
    reporter.note(format!("running allocations: {running} of {count} now, {lowest_running} during the largest batch"));
    Ok(())
}
