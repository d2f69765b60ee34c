//! The `find` command finds the first entry after which a jq expression over the state is true.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use raftscope::audit::restore;
use raftscope::entry::message_type::{MessageTypes, short};
use raftscope::error::Error;
use raftscope::fsm::state::State;
use raftscope::fsm::table::TableName;
use raftscope::query::filter::attribution::Attribution;
use raftscope::query::filter::{Filter, carried};
use raftscope::query::history::senders::Senders;
use raftscope::query::history::subject::Subject;
use raftscope::query::history::why::EntrySender;
use raftscope::query::questions::find::{Finder, FoundValue};
use raftscope::render::table::Clip;
use raftscope::render::{Cell, Field};
use raftscope::replay::base::Base;
use raftscope::replay::clock::EntryRef;
use raftscope::replay::{Rebased, Replay, Replayed, Subscriber};
use raftscope::rows::LogBodies;
use raftscope::run::replaying;
use raftscope::support::jq::Program;
use raftscope::types::{Index, Term, suggest};
use serde::Serialize;

use crate::cli::args::invocation::Invocation;
use crate::cli::args::operands;
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::json_log::ExcerptFlag;
use crate::cli::args::source::partial;
use crate::cli::args::source::verdict::{self, Verdict};
use crate::cli::args::source::{EvidenceSource, ReplayRequest, SourceRequest};
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::{self, Reporter};

/// An entry after which the expression is true.
#[derive(Serialize)]
struct Hit {
    #[serde(flatten)]
    at: EntryRef,
    /// The sender of the entry, as `why` shows it.
    by: String,
    #[serde(flatten)]
    output: FoundValue,
}

static FIELDS: &[Field<Hit>] = &[
    Field::text("Time", "").shown(|hit| Cell::time(hit.at.time.map(|at| at.time))),
    Field::number("Index", "index"),
    Field::number("Term", "term").spare().shown(|hit| Cell::term(hit.at.term)),
    Field::text("Entry", "entry").spare().shown(|hit| short(&hit.at.entry).into()),
    Field::text("Table", "table").spare(),
    Field::text("Row", "row").clipped(Clip::Middle),
    Field::text("Value", "value").shown(|hit| String::from_utf8_lossy(&hit.output.value.0).into()),
    Field::text("By", "by"),
];

/// Find the entry at which a jq expression first became true.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope find [OPTIONS] EXPR [JOB] [PATH]",
    before_help = "Examples:
  # Find the entry at which a count first became negative.
  raftscope find '.JobSummaries[] | (.Children.Running // 0) < 0' server/raft
  # Find when the job web or one of its children was first dead.
  raftscope find '.Jobs[] | .Status == \"dead\"' web server/raft
  # Find when the cluster first had more than 100 allocations.
  raftscope find '.Allocs | length > 100' server/raft
  # List every change of the running children that web's summary counts.
  raftscope find --changes '.JobSummaries[].Children.Running' web server/raft",
    after_help = "The expression sees every table of `state`. It is true if any of its outputs is neither null nor false. \
JOB hides the rows of other jobs, whereas --filter and the range choose the moments at which the expression is tried.

Expressions that begin with a table's rows, such as `.Jobs[] | …`, are fast: they run only on changed rows. All others run on \
whole tables each time that one of these changes."
)]
pub struct FindCommand {
    /// EXPR is a jq expression. JOB limits the search to one job and its children. PATH is a server's data directory,
    /// a copy of its log or a log in JSON; it defaults to the current directory.
    #[arg(value_name = "EXPR JOB PATH")]
    operands: Vec<PathBuf>,
    /// Print every value that the expression ever had, each with the entry that set it.
    #[arg(long)]
    changes: bool,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    _excerpt: ExcerptFlag,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    output: Output,
}

impl FindCommand {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        let ([code], rest) = operands::split_off("find", &self.operands, ["EXPR"])?;
        let request = SourceRequest::new(invocation, &self.replay, rest, OperandForm::Job);
        let source = request.resolve(&mut self.selection, reporter)?;
        let verdict = self.answer(&code, &source, reporter)?;
        Ok(source.exit(verdict))
    }

    /// Prints the answer, and returns its verdict.
    fn answer(&self, code: &str, source: &EvidenceSource, reporter: &Reporter) -> Result<Verdict, CommandError> {
        let program =
            Program::compile(code, terminal::plain).map_err(|error| CommandError::usage(format!("find: {error}")))?;
        let out = self.output.rows(FIELDS);
        let Some(mut replay) = source.start_replay(&self.selection, ReplayRequest::HISTORY, reporter)? else {
            out.write_all([])?;
            return Ok(source.verdict_without_entries(Verdict::Findings, reporter));
        };
        let named: Vec<_> = TableName::ALL.iter().copied().filter(|table| program.mentions(table.name())).collect();
        partial::require_tables(replay.state(), &named, "find")?;
        let scope = self.selection.filter.scope();
        let has_tables = partial::check_tables(replay.state(), &named, &named, scope, reporter);
        let evidence = Arc::clone(&replay.evidence);
        let bodies = LogBodies::of(&evidence);
        let redactor = self.output.redactor_for(&[&replay]);
        let mut finder = Finder::new(&program, &bodies, redactor, self.changes).map_err(|name| {
            let hint = suggest::hint(&name, TableName::ALL.iter().map(|table| table.name()));
            CommandError::usage(format!("find: the state has no table `{name}`{hint}"))
        })?;
        if let Some(Subject::Job(job)) = self.selection.filter.subject() {
            finder.narrow_to(job.clone());
        }
        let moments = self.selection.filter.without_subject();
        let mut search = Search {
            finder,
            bodies: &bodies,
            senders: Senders::out_of(&bodies),
            types: &self.selection.types,
            attribution: moments.needs_jobs().then(|| Attribution::new(evidence.clone())),
            moments,
            from: replay.since().unwrap_or_default(),
            last: replay.last(),
            changes: self.changes,
            // The exit code says whether there is a hit, also with `--limit 0`.
            limit: self.selection.limit.unwrap_or(if self.changes { usize::MAX } else { 1 }).max(1),
            hits: Vec::new(),
            last_state: Index(0),
            gap_ends: Vec::new(),
            error: None,
        };
        replaying::run(&mut replay, &mut [&mut search], reporter)?;
        match search.error {
            Some(CommandError { cause: Error::Jq(text), .. }) => {
                let at = replay.reached.index;
                return Err(CommandError::usage(format!("find: the expression fails after entry {at}: {text}")));
            }
            Some(error) => return Err(error),
            None => out.write_all(search.hits.iter().take(self.selection.max_rows()))?,
        }
        if let Some(warning) = self.unsearched_entries(&search, &replay) {
            reporter.warn(warning);
        }
        if !search.hits.is_empty() {
            replaying::note_unused_entries(&replay, reporter);
            return Ok(Verdict::Clean);
        }
        // Finding nothing is a failure, but only evidence that is sure enough can show it.
        let of_evidence = verdict::with_checked_tables(replay, has_tables, reporter);
        Ok(if source.passes(of_evidence) { Verdict::Findings } else { of_evidence })
    }

    /// Returns a warning if the range has entries before the first match that could not be searched, because they are
    /// missing or have no state.
    fn unsearched_entries(&self, search: &Search<'_>, replay: &Replay) -> Option<String> {
        let first_match = search.hits.first().map_or(Index(u64::MAX), |hit| hit.at.index);
        let base = replay.base.index();
        let has_older_entries = replay.evidence.log.bounds().is_some_and(|(oldest, _)| oldest <= base);
        // Each of these indexes ends a run of entries that were not searched.
        let mut run_ends = Vec::new();
        if has_older_entries || matches!(replay.base, Base::Nothing(_)) {
            run_ends.push(base);
        }
        run_ends.extend(&search.gap_ends);
        let last = run_ends.into_iter().rfind(|last| search.from < *last && (self.changes || *last <= first_match))?;
        let earlier = if search.hits.is_empty() || self.changes { "one of them" } else { "an earlier entry" };
        Some(format!(
            "some entries up to index {last} have no state and were not searched, so {earlier} may match; to search \
             them, give an older backup with --backup FILE"
        ))
    }
}

/// Tries the expression along the replay.
struct Search<'s> {
    finder: Finder<'s>,
    bodies: &'s LogBodies<'s>,
    senders: Senders<'s>,
    types: &'s MessageTypes,
    /// Selects the entries and snapshots after which the expression is tried.
    moments: Filter,
    /// This is `None` unless the filter selects by parent, job or namespace.
    attribution: Option<Attribution>,
    /// The first index of the range.
    from: Index,
    /// The last index of the log.
    last: Index,
    /// True for `--changes`. The expression is then tried after every entry, even if the filter rejects it.
    changes: bool,
    limit: usize,
    hits: Vec<Hit>,
    /// The index of the last entry or snapshot that the replay has reached.
    last_state: Index,
    /// The snapshots from which the replay has continued after a hole.
    gap_ends: Vec<Index>,
    error: Option<CommandError>,
}

impl Search<'_> {
    /// Keeps the outputs of the expression as hits if the filter wants this moment, and an error in any case.
    fn add_hits(&mut self, at: &EntryRef, by: &str, is_wanted: bool, outputs: Result<Vec<FoundValue>, CommandError>) {
        match outputs {
            Err(error) => self.error = Some(error),
            Ok(outputs) if is_wanted => {
                let hits = outputs.into_iter().map(|output| Hit { at: at.clone(), by: by.into(), output });
                self.hits.extend(hits.take(self.limit - self.hits.len()));
            }
            Ok(_) => {}
        }
    }

    /// Returns true if the range and the filter select this entry. It must see every entry, to remember deleted rows.
    fn wants(&mut self, entry: Replayed<'_>) -> bool {
        let attributed = self.attribution.as_mut().map(|attribution| {
            attribution.remember_deleted(&entry);
            attribution.attribute(entry.record, Some(&entry)).facts
        });
        if entry.record.index < self.from {
            return false;
        }
        if self.moments.is_empty() {
            return true;
        }
        let mut facts = attributed.unwrap_or_else(|| carried::facts(entry.record).0);
        if self.moments.needs_sender() {
            let sender = EntrySender::of_entry(entry, self.bodies, &mut self.senders);
            facts.sender = Some(self.moments.shown_sender(&sender.by, &sender.accessor));
        }
        self.moments.matches(&facts, self.last)
    }

    /// Tries the expression on the whole state of a snapshot, from which the search then continues.
    fn start(&mut self, state: &State, at: &EntryRef) {
        let EntryRef { index, term, .. } = *at;
        self.last_state = index;
        if let Err(error) = self.finder.start(state) {
            self.error = Some(error.into());
            return;
        }
        self.senders.base(state);
        let is_wanted =
            index > Index(0) && index >= self.from && self.moments.matches_snapshot(state, index, term, self.last);
        if self.changes || is_wanted {
            let outputs = self.finder.try_all(state);
            self.add_hits(at, "", is_wanted, outputs.map_err(CommandError::from));
        }
    }
}

impl Subscriber for Search<'_> {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.start(state, &EntryRef::snapshot(index, term));
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.start(restored.state, &restore::entry(&restored));
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        if self.last_state < rebased.index {
            self.gap_ends.push(rebased.index);
        }
        self.base(rebased.state, rebased.index, rebased.term);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        if self.is_done() {
            return;
        }
        self.last_state = entry.record.index;
        self.senders.entry(&entry);
        let is_wanted = self.wants(entry);
        let outputs = self.finder.entry(&entry, is_wanted || self.changes);
        if !outputs.as_ref().is_ok_and(Vec::is_empty) {
            let sender = EntrySender::of_entry(entry, self.bodies, &mut self.senders);
            self.add_hits(
                &EntryRef::of(entry.record, self.types),
                &sender.by,
                is_wanted,
                outputs.map_err(CommandError::from),
            );
        }
    }

    fn is_done(&self) -> bool {
        self.error.is_some() || self.hits.len() >= self.limit
    }
}
