//! The `state` command prints the whole server state right after an entry.
//!
//! In `state/`, `choice.rs` selects the rows. `columns.rs` prints them as tables or CSV, and `json.rs` prints them as
//! JSON. `claims.rs` lists the claims on volumes, and `counts.rs` prints what is known of an entry without a state.

mod choice;
mod claims;
mod columns;
mod counts;
mod json;

use clap::Args;
use raftscope::cluster::words::counted;
use raftscope::error::Error;
use raftscope::evidence::coverage::CoverageRow;
use raftscope::fsm::state::State;
use raftscope::fsm::table::{Printed, TableName};
use raftscope::query::questions::diff::TableRows;
use raftscope::render::Format;
use raftscope::render::card::Card;
use raftscope::replay::Replay;
use raftscope::rows::TablePrinter;
use raftscope::run::replaying;
use raftscope::support::jq::{Program, Reach};

pub use choice::RowChoice;
use counts::KnownCounts;
use json::StateLimits;

use crate::cli::args::ask::NamespaceFlag;
use crate::cli::args::invocation::Invocation;
use crate::cli::args::job_operand::JobOperands;
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::json_log::ExcerptFlag;
use crate::cli::args::source::live::{LiveFlag, LiveNeed};
use crate::cli::args::source::partial;
use crate::cli::args::source::verdict::{self, Verdict};
use crate::cli::args::source::{EvidenceSource, ReplayRequest, SourceRequest};
use crate::cli::error::CommandError;
use crate::cli::legacy::db::LedgerFlag;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

const OPERANDS: &str = "JOB selects one job and its children, as in `web` or `shop/web`. PATH is a server's data \
                        directory, a copy of its log, a log in JSON, a backup, a printed state or a debug bundle; \
                        it defaults to the current directory";

/// Print the whole state of the server at one moment.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope state [OPTIONS] [JOB] [PATH]",
    mut_arg("operands", |operands| operands.help(OPERANDS)),
    before_help = "Examples:
  # Print the state after entry 1608.
  raftscope state --last-index 1608 server/raft
  # Print two tables for the job web and its children.
  raftscope state --tables Jobs,JobSummaries --format table web server/raft
  # Print the summaries that have a negative count.
  raftscope state --jq '.JobSummaries[] | select((.Children.Running // 0) < 0)' server/raft"
)]
pub struct StateCommand {
    #[command(flatten)]
    operands: JobOperands,
    /// Print only these tables, as in Jobs,JobSummaries. Some tables, such as Variables, are printed only if you name
    /// them here. Without this option, --jq sees them all.
    #[arg(long, value_name = "TABLES", value_delimiter = ',')]
    tables: Vec<TableName>,
    /// Print the claims on CSI volumes and dynamic host volumes instead, each with its allocation, node and state.
    #[arg(long, conflicts_with = "tables")]
    claims: bool,
    #[command(flatten)]
    namespace: NamespaceFlag,
    #[command(flatten)]
    db: LedgerFlag,
    #[command(flatten)]
    live: LiveFlag,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    _excerpt: ExcerptFlag,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    output: Output,
}

/// Returns the tables of `--tables` in their usual order, or all tables if it names none.
pub fn tables(asked: &[TableName]) -> Vec<TableName> {
    TableName::ALL.iter().copied().filter(|table| asked.is_empty() || asked.contains(table)).collect()
}

/// Returns the coverage of each of these tables that is not whole, so that the output does not pass for a whole state.
fn limited_tables(tables: &[TableName], state: &State) -> Vec<CoverageRow> {
    let Some(coverage) = state.coverage() else { return Vec::new() };
    tables.iter().filter(|table| !coverage.of(**table).is_whole()).map(|table| coverage.row(*table)).collect()
}

impl StateCommand {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        if self.output.style.width.is_none() {
            self.output.by_default(Format::Json);
        }
        let mut tables = tables(&self.tables);
        if self.tables.is_empty() {
            tables.retain(|table| table.printed() != Printed::OnRequest || self.jq_can_reach(*table));
        }
        if self.output.style.format == Format::Table {
            columns::sort_for_people(&mut tables);
        }
        if self.output.style.format == Format::Csv && tables.len() != 1 && !self.claims {
            return Err(CommandError::usage("--format csv holds one table; name it, as in --tables Jobs"));
        }
        let need = LiveNeed::Tables(self.tables_to_read(&tables));
        self.selection.add_namespace(&self.namespace);
        let request = SourceRequest::new(invocation, &self.replay, &self.operands.operands, OperandForm::Job);
        let source = request.or_cluster(&self.live, need).resolve(&mut self.selection, reporter)?;
        let verdict = self.answer(tables, &source, reporter)?;
        Ok(source.exit(verdict))
    }

    /// Prints the answer, and returns its verdict.
    fn answer(
        &self,
        mut tables: Vec<TableName>,
        source: &EvidenceSource,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        if self.claims {
            return self.print_claims(source, reporter);
        }
        let replay = match self.replay_to_state(source, reporter) {
            Ok(Some(replay)) => replay,
            Ok(None) => {
                self.print_empty(&tables)?;
                return Ok(source.verdict_without_entries(Verdict::Clean, reporter));
            }
            Err(reason) if matches!(reason.cause, Error::OutOfEvidence(_)) => {
                return match self.known_counts(&tables, source, reporter) {
                    Some(counts) => self.print_counts(&counts, &reason.to_string(), reporter),
                    None => Err(reason),
                };
            }
            Err(error) => return Err(error),
        };
        if let Some(older) = replay.older_state()
            && self.prefers_counts_to_older_state()
            && let Some(counts) = self.known_counts(&tables, source, reporter)
        {
            for reason in replay.reached.reasons() {
                reporter.warn(reason);
            }
            return self.print_counts(&counts, &older.to_string(), reporter);
        }
        self.warn_of_hidden_tables(reporter);
        let has_tables = self.keep_known(&mut tables, replay.state(), reporter)?;
        self.print_state(&tables, &replay, reporter)?;
        Ok(verdict::with_checked_tables(replay, has_tables, reporter))
    }

    /// Prints the selected rows of these tables, in the state that the replay has reached.
    fn print_state(&self, tables: &[TableName], replay: &Replay, reporter: &Reporter) -> Result<(), CommandError> {
        let choice = RowChoice { rows: &self.selection, replay, since: replay.since() };
        let mut chosen = if self.output.style.jq.is_some() && self.selection.limit.is_some() {
            // The limit counts only the rows that --jq reads.
            choice.choose(&tables.iter().copied().filter(|table| self.jq_can_reach(*table)).collect::<Vec<_>>())?
        } else {
            choice.at_least(self.selection.max_rows(), tables)?
        };
        let sizes: Vec<_> = chosen.iter().map(|(_, rows)| rows.len()).collect();
        let removed = choice::keep_first(self.selection.max_rows(), &mut chosen);
        if removed > 0 && self.output.style.jq.is_some() {
            reporter.note(format!("--limit hides {} from --jq", counted(removed, "row")));
        }
        let printer = &mut TablePrinter::new(&replay.evidence, self.output.redactor_for(&[replay]));
        match self.output.style.format {
            Format::Table => {
                // Somebody who names the tables for a pipe gets only those.
                let has_moment = self.tables.is_empty() || self.output.style.width.is_some();
                let moment = if has_moment { Some(columns::moment(replay)?) } else { None };
                columns::print_tables(&self.output, moment, &chosen, &sizes, printer)?;
                let claims = claims::of_rows(&chosen, replay)?;
                if !claims.is_empty() {
                    self.output.later_caption(Card::new(format!("Claims of these volumes ({})", claims.len())))?;
                    self.output.rows(claims::FIELDS).write_all(&claims)?;
                }
            }
            Format::Csv => columns::print_csv(&self.output, &chosen, printer)?,
            Format::Ndjson => json::print_lines(&self.output, &chosen, printer)?,
            _ => {
                let coverage = limited_tables(tables, replay.state());
                let limits = StateLimits { coverage: &coverage, excerpt: replay.evidence.log.facts().excerpt };
                json::print(&self.output, &chosen, limits, printer)?;
            }
        }
        // The program ends sooner than it could free the rows.
        std::mem::forget(chosen);
        Ok(())
    }

    /// Returns `None` for an empty range.
    fn replay_to_state(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Option<Replay>, CommandError> {
        // The answer shows only the rows of one state and not the version, so the inference can wait for the replay.
        let request = ReplayRequest { infers_lazily: true, ..ReplayRequest::STATE };
        let Some(mut replay) = self.db.open(source, &self.selection, request, reporter)? else { return Ok(None) };
        replay.settle_rules(replay.range.1, &mut (), reporter)?;
        replaying::run(&mut replay, &mut [], reporter)?;
        Ok(Some(replay))
    }

    /// Returns true if the user has named a moment, and no table or field that reconstructed counts lack.
    fn prefers_counts_to_older_state(&self) -> bool {
        let jq = self.output.style.jq.as_ref();
        self.selection.range.until.is_some()
            && self.tables.iter().all(|table| *table == TableName::JobSummaries)
            && !jq.is_some_and(|jq| counts::UNKNOWN_FIELDS.iter().any(|field| jq.mentions(field)))
    }

    /// Prints the reconstructed counts of an entry. `reason` says why its state is not printed.
    fn print_counts(&self, counts: &KnownCounts, reason: &str, reporter: &Reporter) -> Result<Verdict, CommandError> {
        counts.print(&self.output, self.selection.max_rows())?;
        // The output looks like a whole state, so even a quiet run warns.
        reporter.immediate().warn(counts.warning());
        reporter.detail(reason);
        Ok(Verdict::Inconclusive)
    }

    /// Reconstructs the counts at the end of the range. Returns `None` if they cannot answer the question.
    fn known_counts(&self, tables: &[TableName], source: &EvidenceSource, reporter: &Reporter) -> Option<KnownCounts> {
        let Selection { filter, range, .. } = &self.selection;
        let jq = self.output.style.jq.as_ref();
        let is_other = |table: &&TableName| **table != TableName::JobSummaries;
        // Counts show neither another table, nor the entry that last changed a row.
        if !tables.contains(&TableName::JobSummaries)
            || jq.is_some_and(|jq| TableName::ALL.iter().filter(is_other).any(|table| jq.mentions(table.name())))
            || range.since.is_some()
            || !filter.selects_only_by_name()
        {
            return None;
        }
        let request = ReplayRequest { from_nothing: true, ..ReplayRequest::COUNTS };
        let replay = source.start_replay(&self.selection, request, &reporter.muted()).ok()??;
        KnownCounts::find(&replay, filter)
    }

    fn warn_of_hidden_tables(&self, reporter: &Reporter) {
        let Some(jq) = &self.output.style.jq else { return };
        let printed = tables(&self.tables);
        let reads = |name: &str| match &jq.reach {
            Reach::Rows(key) => key == name,
            Reach::Keys(keys) => keys.contains(name),
            Reach::Everything => jq.mentions(name),
        };
        for table in TableName::ALL.iter().filter(|table| !printed.contains(table) && reads(table.name())) {
            reporter.warn(format!("--jq does not see the table {}, because --tables leaves it out", table.name()));
        }
    }

    /// Returns the tables that a cluster must be asked for, if these are to be printed.
    fn tables_to_read(&self, printed: &[TableName]) -> Vec<TableName> {
        if self.claims || !self.selection.filter.is_empty() {
            return TableName::ALL.to_vec();
        }
        printed.iter().copied().filter(|table| self.output.style.jq.is_none() || self.jq_can_reach(*table)).collect()
    }

    /// Removes the tables that the evidence lacks, so that none is printed as empty. It returns false if rows that the
    /// user has asked for are missing.
    fn keep_known(
        &self,
        tables: &mut Vec<TableName>,
        state: &State,
        reporter: &Reporter,
    ) -> Result<bool, CommandError> {
        let Some(coverage) = state.coverage() else { return Ok(true) };
        let is_in_jq = |table: &TableName| self.output.style.jq.as_ref().is_some_and(|jq| jq.mentions(table.name()));
        if !self.replay.allow_incomplete {
            partial::require_tables(state, &tables.iter().copied().filter(is_in_jq).collect::<Vec<_>>(), "--jq")?;
        }
        let named: Vec<_> =
            tables.iter().copied().filter(|table| self.tables.contains(table) || is_in_jq(table)).collect();
        let scope = self.selection.filter.scope();
        // A token that may not read the jobs gets hardly any state.
        let denied = [TableName::Jobs, TableName::Allocs].into_iter().filter(|table| {
            named.is_empty() && coverage.of(*table).is_missing() && coverage.of(*table).missing_right.is_some()
        });
        let needed: Vec<_> = named.iter().copied().chain(denied).collect();
        let has_tables =
            partial::check_tables(state, if named.is_empty() { tables } else { &named }, &needed, scope, reporter);
        tables.retain(|table| !coverage.of(*table).is_missing());
        Ok(has_tables)
    }

    /// Prints the claims on the volumes that `--filter` and `--since` choose.
    fn print_claims(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Verdict, CommandError> {
        let Some(replay) = self.replay_to_state(source, reporter)? else {
            self.output.rows(claims::FIELDS).finish()?;
            return Ok(Verdict::Clean);
        };
        let choice = RowChoice { rows: &self.selection, replay: &replay, since: replay.since() };
        let claims = claims::of_rows(&choice.choose(&claims::TABLES)?, &replay)?;
        self.output.rows(claims::FIELDS).write_all(claims.iter().take(self.selection.max_rows()))?;
        let scope = self.selection.filter.scope();
        let has_tables = partial::check_tables(replay.state(), &claims::TABLES, &claims::TABLES, scope, reporter);
        Ok(verdict::with_checked_tables(replay, has_tables, reporter))
    }

    fn jq_can_reach(&self, table: TableName) -> bool {
        let style = &self.output.style;
        let sees_all = |jq: &Program| style.format == Format::Ndjson || jq.reach == Reach::Everything;
        style.jq.as_ref().is_some_and(|jq| sees_all(jq) || jq.mentions(table.name()))
    }

    /// Prints a state without rows, which is the answer for an empty range.
    fn print_empty(&self, tables: &[TableName]) -> Result<(), CommandError> {
        let tables: Vec<TableRows> = tables.iter().map(|table| (*table, Vec::new())).collect();
        match self.output.style.format {
            Format::Table | Format::Csv | Format::Ndjson => Ok(()),
            _ => Ok(json::print_document(&self.output, &tables, StateLimits::default(), &mut |_, _| Ok(()))?),
        }
    }
}
