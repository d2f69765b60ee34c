//! Prints a state as tables for people, or one of its tables as CSV.

use raftscope::cluster::words::times;
use raftscope::error::Error;
use raftscope::fsm::table::TableName;
use raftscope::query::questions::diff::TableRows;
use raftscope::render::card::Card;
use raftscope::render::csv::CsvRows;
use raftscope::render::table::{Clip, Heading, Table};
use raftscope::render::{Cell, Tone};
use raftscope::replay::Replay;
use raftscope::replay::clock::EntryTime;
use raftscope::rows::TablePrinter;
use serde_json::Value;

use crate::cli::output::format::Output;

/// The columns that a narrow terminal can leave out.
const SPARE: &[&str] = &[
    "CreateIndex",
    "DesiredStatus",
    "NodeID",
    "ParentID",
    "StatusDescription",
    "Stop",
    "TaskGroup",
    "TriggeredBy",
    "Type",
];

/// People look for these tables first. The summaries lead, because they name each job beside its counts.
const FIRST_TABLES: [TableName; 6] = [
    TableName::JobSummaries,
    TableName::Jobs,
    TableName::Nodes,
    TableName::Deployments,
    TableName::Allocs,
    TableName::Evals,
];

pub fn sort_for_people(tables: &mut [TableName]) {
    tables.sort_by_key(|table| FIRST_TABLES.iter().position(|first| first == table).unwrap_or(FIRST_TABLES.len()));
}

/// Says which state the tables show.
pub fn moment(replay: &Replay) -> Result<Card, Error> {
    let index = replay.reached.index;
    let time = EntryTime::at(&*replay.evidence.log, index)?;
    let time = time.map(|at| format!("at {}, ", times::of_entry(at))).unwrap_or_default();
    let scope = if replay.evidence.log.facts().excerpt.is_some() { " of the excerpt" } else { "" };
    Ok(Card::new(format!("The state {time}after entry {index}{scope}")))
}

/// Prints rows as CSV. A row leaves out the fields that do not apply, so the columns are collected from all rows.
pub fn print_csv(output: &Output, tables: &[TableRows], printer: &mut TablePrinter<'_>) -> Result<(), Error> {
    for (table, rows) in tables {
        let names = printer.field_names(*table, rows)?;
        let columns: Vec<&str> = names.iter().map(String::as_str).collect();
        let mut out = CsvRows::new(names.clone(), output.stdout());
        printer.cells(*table, rows, &columns, |values| out.values(values))?;
        out.finish()?;
    }
    Ok(())
}

/// Prints the moment, and then a heading and columns for each table that has rows. `sizes` has the number of rows that
/// each table had before `--limit`.
pub fn print_tables(
    output: &Output,
    moment: Option<Card>,
    tables: &[TableRows],
    sizes: &[usize],
    printer: &mut TablePrinter<'_>,
) -> Result<(), Error> {
    let mut is_first_part = moment.is_none();
    if let Some(moment) = moment {
        output.cards(&[moment])?;
    }
    let with_rows = tables.iter().zip(sizes).filter(|((_, rows), _)| !rows.is_empty());
    for ((table, rows), size) in with_rows {
        let whole = if *size > rows.len() { format!(" of {size}") } else { String::new() };
        let caption = Card::new(format!("{} ({}{whole})", table.name(), rows.len()));
        if is_first_part {
            output.caption(caption)?;
        } else {
            output.later_caption(caption)?;
        }
        is_first_part = false;
        // The name of a column of numbers begins with `#`.
        let heading = |column: &'static str| {
            let text = column.trim_start_matches('#');
            Heading { text, is_number: text != column, is_spare: SPARE.contains(&text) }
        };
        let headings: Vec<Heading> = table.columns().split(' ').map(heading).collect();
        let names: Vec<&str> = headings.iter().map(|heading| heading.text).collect();
        let mut last = LastRow::new(names.len());
        let clips = names.iter().map(|name| (*name == "JobID").then_some(Clip::Middle));
        let mut out = Table::new(&output.style, headings, output.stdout()).with_clips(clips);
        printer.cells(*table, rows, &names, |values| out.borrowed_row(last.update(values)))?;
        out.finish()?;
    }
    Ok(())
}

/// The cells of the previous row. Most cells repeat the one above them, and need not be parsed again.
struct LastRow {
    values: Vec<Vec<u8>>,
    cells: Vec<Cell>,
}

impl LastRow {
    fn new(columns: usize) -> Self {
        LastRow { values: vec![Vec::new(); columns], cells: vec![Cell::default(); columns] }
    }

    fn update(&mut self, values: &[Vec<u8>]) -> &[Cell] {
        for ((value, last), cell) in values.iter().zip(&mut self.values).zip(&mut self.cells) {
            if value != last {
                last.clone_from(value);
                *cell = for_people(value);
            }
        }
        &self.cells
    }
}

/// Turns a JSON value into a cell. Text stays as it is, null becomes a dash, and counts become `Pending 1 Running -1`.
fn for_people(value: &[u8]) -> Cell {
    let needs_no_parsing = match value {
        [b'"', text @ .., b'"'] if !text.contains(&b'\\') => Some(text),
        [] | [b'0'..=b'9', ..] => Some(value),
        _ => None,
    };
    if let Some(Ok(text)) = needs_no_parsing.map(std::str::from_utf8) {
        return text.into();
    }
    match serde_json::from_slice::<Value>(value) {
        Ok(Value::String(text)) => text.into(),
        Ok(Value::Null) => "-".into(),
        Ok(value @ Value::Object(_)) => {
            Cell::toned(counts(&value), if has_negative_count(&value) { Tone::Bad } else { Tone::Plain })
        }
        _ => String::from_utf8_lossy(value).into(),
    }
}

fn has_negative_count(value: &Value) -> bool {
    match value {
        Value::Object(object) => object.values().any(has_negative_count),
        value => value.as_i64().is_some_and(i64::is_negative),
    }
}

/// Lists the numbers of an object that are not zero. The numbers of an inner object follow its name.
fn counts(value: &Value) -> String {
    let Value::Object(object) = value else { return value.to_string() };
    let mut parts = Vec::new();
    for (key, value) in object {
        match value {
            Value::Number(n) if n.as_i64() == Some(0) => {}
            Value::Null => parts.push(format!("{key} ?")),
            Value::Object(_) => parts.push(format!("{key}: {}", counts(value))),
            other => parts.push(format!("{key} {other}")),
        }
    }
    if parts.is_empty() { "0".into() } else { parts.join(" ") }
}
