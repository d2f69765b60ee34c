//! The `diff` command shows what changed in the state between two moments or two backups. It can also show where the
//! rules of two Nomad versions diverge on one log.
//!
//! `evidence.rs` compares the last states of two backups or logs. `overview.rs` prints one line for each changed object
//! that people manage, and `sides.rs` chooses the rows to compare.

mod evidence;
mod overview;
mod sides;

use std::path::PathBuf;

use clap::Args;
use raftscope::cluster::words::{counted, times};
use raftscope::entry::message_type::short;
use raftscope::entry::redact::Redactor;
use raftscope::fsm::table::TableName;
use raftscope::query::questions::changes::ChangeLine;
use raftscope::query::questions::diff::{self, PatchOperation, StateChange};
use raftscope::query::questions::parting::{FieldApart, Parting};
use raftscope::render::card::Card;
use raftscope::render::table::Clip;
use raftscope::render::{Field, Format};
use raftscope::replay::clock::EntryRef;
use raftscope::replay::{Purpose, Replay, StartOptions};
use raftscope::rows::LogBodies;
use raftscope::run::replaying;
use raftscope::types::Index;
use serde::Serialize;

use super::at::entry_words;
use super::state::{RowChoice, tables};
use crate::cli::args::ask::AskedName;
use crate::cli::args::invocation::Invocation;
use crate::cli::args::invocation::OptionId;
use crate::cli::args::operands;
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::verdict::{self, Verdict};
use crate::cli::args::source::{ReplayRequest, SourceRequest};
use crate::cli::error::CommandError;
use crate::cli::legacy::diff::{JobApart, jobs_apart};
use crate::cli::output::changes;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

/// The columns for the fields in which two sets of rules leave different values.
static RULE_DIFFERENCES: &[Field<FieldApart>] = &[
    Field::hidden("table"),
    Field::text("Row", "row").clipped(Clip::Middle).shown(|row| format!("{} {}", row.id.table.name(), row.id).into()),
    Field::number("Since", "since").shown(|row| row.since.index.into()),
    Field::text("Entry", "").spare().shown(|row| short(&row.since.entry).into()),
    Field::text("Field", "field").shown(|row| row.line.field_text().into()),
    Field::text("A", "a").shown(|row| if row.a.is_none() { "not there".into() } else { row.line.before_text().into() }),
    Field::text("B", "b").shown(|row| if row.b.is_none() { "not there".into() } else { row.line.after_text().into() }),
];

#[derive(Serialize)]
struct RulesDocument<'d> {
    schema_version: u32,
    a: &'d str,
    b: &'d str,
    first: &'d Option<EntryRef>,
    last_index: Index,
    differences: &'d [FieldApart],
    jobs: &'d [JobApart],
}

/// Compare two moments, two backups, or the rules of two Nomad versions.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope diff [OPTIONS] A B [JOB] [PATH]
       raftscope diff [OPTIONS] [JOB] PATH PATH
       raftscope diff [OPTIONS] --rules A --rules B [JOB] [PATH]",
    before_help = "Examples:
  # Show what entry 1609 changed.
  raftscope diff 1608 1609 server/raft
  # Print the latest changes to two tables as JSON.
  raftscope diff -10 -1 --tables Jobs,JobSummaries --json server/raft
  # Compare two backups.
  raftscope diff monday.snap tuesday.snap
  # Show where two versions of Nomad count differently.
  raftscope diff --rules 1.0.3 --rules 2.0.5 --tables JobSummaries server/raft"
)]
pub struct DiffCommand {
    /// A and B are two moments, such as 15:30, 10m or 1609. JOB limits the comparison to one job and its children. PATH
    /// is a log or a backup; it defaults to the current directory. Given two PATHs, `diff` compares their last states.
    #[arg(value_name = "A B JOB PATH", allow_negative_numbers = true)]
    operands: Vec<PathBuf>,
    /// Compare only these tables, as in Jobs,JobSummaries.
    #[arg(long, value_name = "TABLES", value_delimiter = ',')]
    tables: Vec<TableName>,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    output: Output,
}

impl DiffCommand {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        match self.replay.rules.len() {
            0 | 1 => {
                evidence::put_moments_first(&mut self.operands);
                let (job, paths) = evidence::job_and_rest(&self.operands);
                let Some(paths) = evidence::two_paths(paths) else { return self.compare_indexes(invocation, reporter) };
                if let Some(job) = job {
                    self.selection.name = Some(AskedName::new("diff", job)?.of_job(None));
                }
                self.compare_evidence(paths, invocation, reporter)
            }
            2 => self.compare_rules(invocation, reporter),
            _ => Err(CommandError::usage("diff: --rules is given more than twice; give it twice")),
        }
    }

    fn refuse_range(&self) -> Result<(), CommandError> {
        let range = self.selection.range;
        if range.since.or(range.until).is_some() {
            return Err(CommandError::usage("diff: A and B are the range; leave the range options out"));
        }
        Ok(())
    }

    fn compare_indexes(&mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        if self.replay.rules.is_empty() && self.operands.len() < 2 {
            let text = "diff: name two moments, as in `diff 1608 1609 PATH` or `diff 15:30 15:40 PATH`, or two backups, or give --rules twice";
            return Err(CommandError::usage(text));
        }
        let ([a, b], rest) = operands::split_off("diff", &self.operands, ["A", "B"])?;
        self.refuse_range()?;
        let ends = [operands::moment("diff", "A", &a)?, operands::moment("diff", "B", &b)?];
        let request = SourceRequest::new(invocation, &self.replay, rest, OperandForm::Job);
        let source = request.resolve(&mut self.selection, reporter)?;
        let tables = tables(&self.tables);
        let replay = source.start_replay(&self.selection, ReplayRequest::HISTORY, reporter)?;
        let mut replay = replay.ok_or_else(|| CommandError::out_of_evidence("there are no entries to compare"))?;
        let [a, b] = ends.map(|end| operands::resolve(end, &mut replay, reporter));
        let a = a?;
        let b = b?;
        reporter.detail(&format!("from the state after entry {a} to that after entry {b}"));
        let compared_state =
            |replay: &Replay| sides::ComparedState::new(replay, &tables, &self.selection, self.output.style.format);
        replaying::run_to(&mut replay, a.min(b), &mut [], reporter)?;
        let first = compared_state(&replay)?;
        if replay.reached.stopped_by.is_none() && a != b {
            replaying::run_to(&mut replay, a.max(b), &mut [], reporter)?;
        }
        let second = compared_state(&replay)?;
        let (mut before, mut after) = if a <= b { (first, second) } else { (second, first) };
        let selects_other_rows = sides::align(&mut before, &mut after);
        if self.output.style.format == Format::Table {
            let words = |index| entry_words(&replay, index);
            self.output.caption(Card::new(format!("from {} to {}", words(a)?, words(b)?)))?;
        }
        let bodies = LogBodies::of(&replay.evidence);
        let changes =
            diff::changes(&before.selected, &after.selected, &bodies, &mut self.output.redactor_for(&[&replay]))?;
        let are_equal = sides::are_equal(&changes, selects_other_rows, reporter);
        self.print_changes(changes, reporter)?;
        let evidence_verdict = verdict::of_replay(replay, reporter);
        Ok(source.exit(if are_equal { evidence_verdict } else { Verdict::Findings }))
    }

    fn print_changes(&self, mut changes: Vec<StateChange>, reporter: &Reporter) -> Result<(), CommandError> {
        let limit = self.selection.max_rows();
        if self.output.style.format != Format::Table {
            changes.truncate(limit);
            let operations: Vec<PatchOperation> = changes.into_iter().map(PatchOperation::from).collect();
            return Ok(self.output.records("op path value was table row", &operations)?);
        }
        let change_count = changes.len();
        let line = |change| match change {
            StateChange::Row(_, line) if !line.is_index_only() => Some(line),
            _ => None,
        };
        let lines: Vec<ChangeLine> = changes.into_iter().filter_map(line).collect();
        self.output.rows(changes::FIELDS).write_all(lines.iter().take(limit))?;
        note_left_out(change_count - lines.len(), "change", reporter);
        Ok(())
    }

    fn compare_rules(&mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        let invocation = &invocation.in_form("diff --rules A --rules B");
        let request = SourceRequest::new(invocation, &self.replay, &self.operands, OperandForm::Job);
        let source = request.resolve(&mut self.selection, reporter)?;
        invocation.warn_of_unused(
            &[OptionId::Since, OptionId::FromIndex],
            "with two sets of rules, which are compared from the start",
            reporter,
        );
        let open = |rules, reporter| {
            let plan = self.replay.plan_with_rules(&self.selection, Purpose::History, rules);
            let opened = source.open(&self.selection.types, reporter)?;
            let started = opened.start_replay(&plan, StartOptions::default(), reporter);
            let replay = started.map_err(|error| source.with_advice_on_gaps(error.into()))?;
            replay.ok_or_else(|| CommandError::out_of_evidence("there are no entries to compare"))
        };
        let [a, b] = self.replay.rules[..] else { return Err(CommandError::internal("two rule books")) };
        let mut replays = [open(a, reporter)?, open(b, &reporter.muted())?];
        self.selection.filter.check(&replays[0].evidence)?;
        self.selection.look_up_name(&mut replays[0])?;
        let base = replays[0].reached.index;
        let last = replays[0].range.1;
        if last <= base {
            reporter.warn("no entry follows the state, so the two sets of rules were not put to any test");
        }
        let mut progress = reporter.progress("replaying", base.next(), last);
        let tables = tables(&self.tables);
        let parting = Parting::of(&mut replays, &tables, &self.selection.types, |index| progress.tick(index))?;
        drop(progress);
        replaying::describe_end(&replays[0], reporter);
        let is_json = self.output.style.format == Format::Json;
        let jobs = if is_json { jobs_apart(&mut replays, &self.selection)? } else { Vec::new() };
        self.print_parting(&parting, &jobs, &replays, reporter)?;
        let [replay, _] = replays;
        let evidence_verdict = verdict::of_replay(replay, reporter);
        Ok(source.exit(if parting.first.is_some() { Verdict::Findings } else { evidence_verdict }))
    }

    /// Prints the entry at which two sets of rules first lead to different states, and the fields that differ at the
    /// end.
    fn print_parting(
        &self,
        parting: &Parting,
        jobs: &[JobApart],
        replays: &[Replay; 2],
        reporter: &Reporter,
    ) -> Result<(), CommandError> {
        let [a, b] = replays.each_ref().map(|replay| replay.chosen.rules.name());
        let is_table = self.output.style.format == Format::Table;
        let mut redactor = self.output.redactor_for(&replays.each_ref());
        let bodies = LogBodies::of(&replays[0].evidence);
        let filter = &self.selection.filter;
        let choice = RowChoice { rows: &self.selection, replay: &replays[0], since: None };
        let mut fields = Vec::new();
        let mut differing_rows = 0;
        let mut left_out = 0;
        let mut unselected = 0;
        for row in parting.rows() {
            let Some((id, either)) = row.either() else { continue };
            if !filter.is_empty() && !choice.wants(id.table, &either.build(&bodies)?) {
                if is_table && !row.fields(&bodies, &mut Redactor::showing())?.is_empty() {
                    unselected += 1;
                }
                continue;
            }
            let mut row_fields = row.fields(&bodies, &mut redactor)?;
            differing_rows += usize::from(!row_fields.is_empty());
            if is_table {
                let field_count = row_fields.len();
                row_fields.retain(|field| !field.line.is_index_only());
                left_out += field_count - row_fields.len();
            }
            fields.append(&mut row_fields);
        }
        fields.truncate(self.selection.max_rows());
        if self.output.style.format == Format::Json {
            let first = &parting.first;
            let last_index = replays[0].last();
            let document =
                RulesDocument { schema_version: 1, a: &a, b: &b, first, last_index, differences: &fields, jobs };
            return Ok(self.output.document(&document)?);
        }
        if is_table {
            let heading = self.parting_heading(parting, [&a, &b], differing_rows, unselected);
            if fields.is_empty() {
                self.output.cards(&[heading])?;
            } else {
                self.output.caption(heading)?;
            }
            note_left_out(left_out, "difference", reporter);
            if fields.is_empty() {
                return Ok(());
            }
        }
        Ok(self.output.rows(RULE_DIFFERENCES).write_all(&fields)?)
    }

    /// Says where the rules `a` and `b` first differ. The two numbers count the rows that differ at the end.
    fn parting_heading(&self, parting: &Parting, [a, b]: [&str; 2], selected: usize, unselected: usize) -> Card {
        let scope = if self.tables.is_empty() { "" } else { " in these tables" };
        let Some(first) = &parting.first else {
            return Card::new(format!("{a} and {b} come to the same state after every entry{scope}"));
        };
        let time = first.time.map(|at| format!(", {}", times::of_entry(at))).unwrap_or_default();
        let outcome = match selected + unselected {
            0 => "agree again".to_owned(),
            1 => "1 row differs".to_owned(),
            rows => format!("{rows} rows differ"),
        };
        let omission = if unselected > 0 {
            format!("; the selection leaves out {}", counted(unselected, "row"))
        } else {
            String::new()
        };
        Card::new(format!(
            "A is {a}, B is {b}; they first differ{scope} at entry {} ({}{time}), and {outcome} at the end{omission}",
            first.index,
            short(&first.entry),
        ))
    }
}

fn note_left_out(number: usize, what: &str, reporter: &Reporter) {
    if number > 0 {
        reporter.note(format!("the table omits {} affecting only indexes; see --format json", counted(number, what)));
    }
}
