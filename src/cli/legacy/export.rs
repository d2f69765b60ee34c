//! Implements `export --format`, and writes the tables of a ledger as CSV or NDJSON.

use std::fs::File;
use std::io::{BufWriter, Read, Write};
use std::path::Path;

use clap::{Args, ValueEnum};
use raftscope::error::Error;
use raftscope::ledger::{ExportTable, Ledger, LedgerFile, OutputFile};
use raftscope::render::csv::CsvRows;

use crate::cli::commands::export::cannot_write;
use crate::cli::error::CommandError;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ExportFormat {
    /// A folder for each table, with a file for each server.
    Parquet,
    /// One ledger; -o names the file.
    Sqlite,
    /// A file for each table, with a header; NULL is an empty cell.
    Csv,
    /// A file for each table, with an object on each line; NULL has no key.
    Ndjson,
}

#[derive(Args, Debug)]
pub struct ExportFormatFlag {
    /// Write this format. The default is parquet, or sqlite if -o is a ledger or ends in .db, .sqlite or .sqlite3.
    #[arg(long, value_name = "FORMAT", ignore_case = true)]
    format: Option<ExportFormat>,
}

impl ExportFormatFlag {
    /// `has_owner` is true with `--cluster` or `--server`, for which only Parquet has columns.
    pub fn choose(&self, output: &Path, has_owner: bool) -> Result<ExportFormat, CommandError> {
        match self.format {
            Some(format) if has_owner && format != ExportFormat::Parquet => {
                Err(CommandError::usage("--cluster and --server need --format parquet"))
            }
            Some(format) => Ok(format),
            None if !has_owner && names_database(output) => Ok(ExportFormat::Sqlite),
            None => Ok(ExportFormat::Parquet),
        }
    }
}

fn names_database(output: &Path) -> bool {
    match output.metadata() {
        Ok(file) => file.is_file() && (file.len() == 0 || matches!(LedgerFile::open(output), Ok(Some(_)))),
        Err(_) => [".db", ".sqlite", ".sqlite3"].iter().any(|ending| output.to_string_lossy().ends_with(ending)),
    }
}

pub fn write_csv(ledger: &Ledger, dir: &Path) -> Result<(), CommandError> {
    write_tables(ledger, dir, "csv", |table, file| {
        let mut out = CsvRows::new(table.columns.clone(), Box::new(file));
        table.each_row(|json| out.row(json.as_bytes()))?;
        Ok(out.finish()?)
    })
}

pub fn write_ndjson(ledger: &Ledger, dir: &Path) -> Result<(), CommandError> {
    write_tables(ledger, dir, "ndjson", |table, file| {
        let mut out = BufWriter::new(file);
        table.each_row(|json| writeln!(out, "{json}").map_err(Error::Output))?;
        out.flush().map_err(CommandError::output)
    })
}

/// Writes `DIR/TABLE.EXTENSION` for each table. The files get their names when all are complete.
fn write_tables(
    ledger: &Ledger,
    dir: &Path,
    extension: &str,
    write: impl Fn(&ExportTable<'_>, &File) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    let mut complete = Vec::new();
    for table in ledger.export_tables()? {
        let path = dir.join(table.name).with_extension(extension);
        let output =
            OutputFile::create(&path, |file| is_export_of(&table, file)).map_err(|e| cannot_write(&path, e))?;
        write(&table, &output.file).map_err(|error| match error {
            CommandError { cause: Error::Output(e), .. } => cannot_write(&path, e),
            error => error,
        })?;
        complete.push((output, path));
    }
    for (output, path) in complete {
        output.finish().map_err(|e| cannot_write(&path, e))?;
    }
    Ok(())
}

/// Returns true if a file is an earlier export of the table. In both formats, it begins with the first two columns.
fn is_export_of(table: &ExportTable<'_>, file: File) -> bool {
    let [first, second, ..] = table.columns.as_slice() else { return false };
    let mut head = Vec::new();
    let is_read = file.take(256).read_to_end(&mut head).is_ok();
    let head = String::from_utf8_lossy(&head);
    let is_ndjson = head.starts_with(&format!("{{\"{first}\":")) && head.contains(&format!(",\"{second}\":"));
    is_read && (is_ndjson || head.starts_with(&format!("{first},{second}")))
}
