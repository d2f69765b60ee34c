//! Prints a state as one JSON document or as one line for each row, and passes it through `--jq`.

use std::io::Write;

use raftscope::entry::json_text::{self, Object};
use raftscope::error::Error;
use raftscope::evidence::coverage::CoverageRow;
use raftscope::evidence::excerpt::Excerpt;
use raftscope::fsm::table::{Printed, TableName};
use raftscope::query::questions::diff::TableRows;
use raftscope::render::{self, JsonWriter, Style};
use raftscope::rows::TablePrinter;
use raftscope::support::jq::Reach;

use crate::cli::output::format::Output;

/// Passes each row of a table to a callback, as JSON with its secrets hidden.
type EachJson<'j> = dyn FnMut(&TableRows, &mut dyn FnMut(&[u8]) -> Result<(), Error>) -> Result<(), Error> + 'j;

/// The ways in which a state is incomplete. A document lists them, so that it is not taken for a server's whole state.
#[derive(Clone, Copy, Default)]
pub struct StateLimits<'l> {
    pub coverage: &'l [CoverageRow],
    pub excerpt: Option<&'l Excerpt>,
}

impl StateLimits<'_> {
    /// Returns the keys that follow the tables, with their JSON. Each is a list, as a table is.
    fn lists(self) -> serde_json::Result<Vec<(&'static str, String)>> {
        let mut lists = Vec::new();
        if !self.coverage.is_empty() {
            lists.push((CoverageRow::LIST, serde_json::to_string(self.coverage)?));
        }
        if let Some(excerpt) = self.excerpt {
            lists.push(("Excerpt", serde_json::to_string(&[excerpt])?));
        }
        Ok(lists)
    }
}

pub fn print_lines(output: &Output, tables: &[TableRows], printer: &mut TablePrinter<'_>) -> Result<(), Error> {
    let mut out = JsonWriter::new(&output.style, output.stdout());
    let mut line = Vec::new();
    for (table, rows) in tables {
        printer.json(*table, rows, |row| {
            line.clear();
            let mut object = Object::open(&mut line);
            object.text("table", table.name());
            object.key("row").extend_from_slice(row);
            object.close();
            out.document(&line)
        })?;
    }
    out.flush()
}

/// Prints the state as one document. `--jq` holds its input in memory, so it gets only the tables that it reads, and
/// one row at a time if that is enough.
pub fn print(
    output: &Output,
    tables: &[TableRows],
    limits: StateLimits<'_>,
    printer: &mut TablePrinter<'_>,
) -> Result<(), Error> {
    let reach = output.style.jq.as_ref().map_or(&Reach::Everything, |jq| &jq.reach);
    let is_read = |table: TableName| match reach {
        Reach::Rows(key) => key == table.name(),
        Reach::Keys(keys) => keys.contains(table.name()),
        Reach::Everything => true,
    };
    // The tables after the last one that is read need no work at all.
    let needed = tables.iter().rposition(|(table, _)| is_read(*table)).map_or(0, |last| last + 1);
    let (tables, _) = tables.split_at(needed);
    if let (Reach::Rows(_), [before @ .., (table, rows)]) = (reach, tables) {
        for (table, rows) in before {
            printer.skip(*table, rows)?;
        }
        let mut out = JsonWriter::new(&output.style, output.stdout());
        let start = format!("{{\"{}\":[", table.name());
        printer.json(*table, rows, |row| out.document(&[start.as_bytes(), row, b"]}"].concat()))?;
        return out.flush();
    }
    print_document(output, tables, limits, &mut |(table, rows), take| {
        if is_read(*table) { printer.json(*table, rows, take) } else { Ok(printer.skip(*table, rows)?) }
    })
}

pub fn print_document(
    output: &Output,
    tables: &[TableRows],
    limits: StateLimits<'_>,
    each_json: &mut EachJson<'_>,
) -> Result<(), Error> {
    let style = &output.style;
    if style.jq.is_none() {
        return write_document(tables, limits, style, each_json, &mut output.stdout());
    }
    let mut json = Vec::new();
    write_document(tables, limits, style, each_json, &mut json)?;
    render::document(style, &json, output.stdout())
}

/// Writes one object with a list for each table. It writes row by row, because a state can be larger than the memory.
fn write_document(
    tables: &[TableRows],
    limits: StateLimits<'_>,
    style: &Style,
    each_json: &mut EachJson<'_>,
    out: &mut dyn Write,
) -> Result<(), Error> {
    let pretty = style.pretty && style.jq.is_none();
    // `.Variables[]` would fail on a table that is left out for being empty.
    let is_named = |table: &TableName| style.jq.as_ref().is_some_and(|jq| jq.mentions(table.name()));
    let [table_break, row_break, space] = if pretty { ["\n  ", "\n    ", " "] } else { [""; 3] };
    let printed =
        tables.iter().filter(|(table, rows)| !rows.is_empty() || table.printed() == Printed::Always || is_named(table));
    let mut before = "{";
    let mut end = "{}\n";
    for table_rows in printed {
        let (table, rows) = table_rows;
        write!(out, "{before}{table_break}\"{}\":{space}[", table.name()).map_err(Error::Output)?;
        let mut comma = "";
        let mut indented = Vec::new();
        each_json(table_rows, &mut |compact| {
            if pretty {
                indented.clear();
                json_text::indent(compact, &mut indented, 2);
            }
            let json = if pretty { &indented } else { compact };
            let written = write!(out, "{comma}{row_break}").and_then(|()| out.write_all(json));
            comma = ",";
            written.map_err(Error::Output)
        })?;
        let last_break = if rows.is_empty() { "" } else { table_break };
        write!(out, "{last_break}]").map_err(Error::Output)?;
        before = ",";
        end = if pretty { "\n}\n" } else { "}\n" };
    }
    for (key, rows) in limits.lists().map_err(|error| Error::Internal(error.to_string()))? {
        write!(out, "{before}{table_break}\"{key}\":{space}{rows}").map_err(Error::Output)?;
        before = ",";
        end = if pretty { "\n}\n" } else { "}\n" };
    }
    write!(out, "{end}").and_then(|()| out.flush()).map_err(Error::Output)
}
