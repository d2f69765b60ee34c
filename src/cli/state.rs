//! The `state` command prints the whole server state right after an entry.
//!
//! In `state/`, `choice.rs` selects the rows. `columns.rs` prints them as tables or CSV, and `json.rs` prints them as
//! JSON. `claims.rs` lists the claims on volumes.

mod choice;
mod claims;
mod columns;
mod json;

use std::path::Path;

use clap::Args;
use raftscope::error::Error;
use raftscope::fsm::table::{Printed, TableName};
use raftscope::jq::{Program, Reach};
use raftscope::questions::diff::TableRows;
use raftscope::render::Format;
use raftscope::replay::Purpose;
use raftscope::rows::TablePrinter;

pub use choice::RowChoice;

use super::exit::Exit;
use super::flags::{Output, Query};
use super::job_operand::JobOperands;
use super::legacy::db::LedgerFlag;
use super::terminal::Reporter;

/// Print the whole state of the server at one moment.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope state [OPTIONS] [JOB] [PATH]",
    before_help = "Examples:
  raftscope state --last-index 1608 server/raft
  raftscope state --tables Jobs,JobSummaries --format table report server/raft
  raftscope state --jq '.JobSummaries[] | select(.Children.Running < 0) | .JobID' server/raft"
)]
pub struct StateCommand {
    #[command(flatten)]
    operands: JobOperands,
    /// Print only these tables, as in Jobs,JobSummaries. Some tables, such as Variables, are printed only if you name
    /// them here, but --jq sees them all.
    #[arg(long, value_name = "TABLES", value_delimiter = ',')]
    tables: Vec<TableName>,
    /// Print the claims on CSI volumes and dynamic host volumes instead, each with its allocation, node and state.
    #[arg(long, conflicts_with = "tables")]
    claims: bool,
    #[command(flatten)]
    db: LedgerFlag,
    #[command(flatten)]
    query: Query,
    #[command(flatten)]
    output: Output,
}

/// The tables of `--tables` in order, or all tables if it names none.
pub fn tables(asked: &[TableName]) -> Vec<TableName> {
    TableName::ALL.iter().copied().filter(|table| asked.is_empty() || asked.contains(table)).collect()
}

impl StateCommand {
    pub fn run(mut self, reporter: &Reporter) -> Result<Exit, Error> {
        if self.output.style.width.is_none() {
            self.output.by_default(Format::Json);
        }
        let path = self.query.rows.take_job("state", &self.operands.operands)?;
        if self.claims {
            return self.print_claims(&path, reporter);
        }
        let mut tables = tables(&self.tables);
        if self.tables.is_empty() {
            tables.retain(|table| table.printed() != Printed::OnRequest || self.jq_can_reach(*table));
        }
        if self.output.style.format == Format::Csv && tables.len() != 1 {
            return Err(Error::Usage("--format csv holds one table; name it, as in --tables Jobs".into()));
        }
        let Some(mut replay) = self.db.open(&self.query, &path, Purpose::State, reporter)? else {
            self.print_empty(&tables)?;
            return Ok(Exit::Success);
        };
        reporter.run(&mut replay, &mut [])?;
        let choice = RowChoice { rows: &self.query.rows, replay: &replay, since: replay.since() };
        let wanted = choice.first(self.query.rows.limit.unwrap_or(usize::MAX), &tables)?;
        let print = match self.output.style.format {
            Format::Table => columns::print_tables,
            Format::Csv => columns::print_csv,
            Format::Ndjson => json::print_lines,
            _ => json::print,
        };
        print(&self.output, &wanted, &mut TablePrinter::new(&replay.evidence, self.output.redactor_for(&[&replay])))?;
        if self.output.style.format == Format::Table {
            let claims = claims::of_rows(&wanted, &replay)?;
            if !claims.is_empty() {
                self.output.ready_text(&format!("\nClaims of these volumes ({})\n\n", claims.len()))?;
                self.output.rows(claims::FIELDS).write_all(&claims)?;
            }
        }
        // The program ends sooner than it could free the rows.
        std::mem::forget(wanted);
        Ok(self.query.replay.judge(replay, reporter))
    }

    /// `--filter` and `--since` choose the volumes.
    fn print_claims(&self, path: &Path, reporter: &Reporter) -> Result<Exit, Error> {
        let Some(mut replay) = self.db.open(&self.query, path, Purpose::State, reporter)? else {
            return self.output.rows(claims::FIELDS).finish().map(|()| Exit::Success);
        };
        reporter.run(&mut replay, &mut [])?;
        let choice = RowChoice { rows: &self.query.rows, replay: &replay, since: replay.since() };
        let claims = claims::of_rows(&choice.choose(&claims::TABLES)?, &replay)?;
        self.output.rows(claims::FIELDS).write_all(claims.iter().take(self.query.rows.limit.unwrap_or(usize::MAX)))?;
        Ok(self.query.replay.judge(replay, reporter))
    }

    fn jq_can_reach(&self, table: TableName) -> bool {
        let style = &self.output.style;
        let sees_all = |jq: &Program| style.format == Format::Ndjson || jq.reach == Reach::Everything;
        style.jq.as_ref().is_some_and(|jq| sees_all(jq) || jq.mentions(table.name()))
    }

    /// Without a log, the state has no rows.
    fn print_empty(&self, tables: &[TableName]) -> Result<(), Error> {
        let tables: Vec<TableRows> = tables.iter().map(|table| (*table, Vec::new())).collect();
        match self.output.style.format {
            Format::Table | Format::Csv | Format::Ndjson => Ok(()),
            _ => json::print_document(&self.output, &tables, &mut |_, _| Ok(())),
        }
    }
}
