//! Writes answers as cards, and rows and documents as a table, JSON, NDJSON or CSV.
//!
//! A command declares each field of its rows once, as a [`Field`] with a heading, a key and a cell. `table/`, `json.rs`
//! and `csv.rs` write the formats, and `Style` holds the output options. All other text is a card from `card/`.
//! `text.rs` makes untrusted text safe to display, and `wrap.rs` decides where a line may break. This module does not
//! know what the answers mean.

use std::cell::LazyCell;
use std::collections::HashMap;
use std::io::{self, Write};

use jiff::Timestamp;
use serde::Serialize;
use serde_json::value::RawValue;

use crate::cluster::words::times;
use crate::entry::json_text::members;
use crate::error::Error;
use crate::support::jq::Program;
use crate::types::Term;

#[doc(hidden)]
pub mod card;
pub mod csv;
mod json;
#[doc(hidden)]
pub mod metrics;
pub mod table;
pub mod text;
mod wrap;

pub use crate::compat::render::*;
pub use json::{JsonWriter, document};
use table::{Clip, Heading};

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    /// Columns for people.
    Table,
    /// One JSON document.
    Json,
    /// One JSON object a line, one line a row.
    Ndjson,
    /// Comma-separated values with a header line.
    Csv,
    /// SARIF 2.1.0, for code-scanning views.
    Sarif,
    /// JUnit XML, one test case for each parent.
    Junit,
}

/// The output options, which are decided before the first row is written.
#[derive(Debug)]
pub struct Style {
    /// If `jq` is set, this must be JSON or NDJSON.
    pub format: Format,
    pub pretty: bool,
    /// Writes the strings that `--jq` yields without quotes.
    pub raw: bool,
    pub color: bool,
    /// The width of the terminal in columns, or `None` if the output is not a terminal.
    pub width: Option<usize>,
    pub jq: Option<Program>,
}

/// A field of the rows of type `R`. It becomes a column in a table and in CSV.
#[derive(Debug)]
pub struct Field<R: ?Sized> {
    /// The heading in a table. Its text is empty if tables leave the field out.
    heading: Heading,
    /// The field's key in the row's JSON object, and its heading in CSV. It is empty if CSV leaves the field out.
    key: &'static str,
    /// Makes the table's cell. If this is `None`, the table shows the JSON value under `key`.
    cell: Option<fn(&R) -> Cell>,
    clip: Option<Clip>,
}

impl<R: ?Sized> Field<R> {
    /// Creates a field that is left-aligned in a table.
    pub const fn text(heading: &'static str, key: &'static str) -> Self {
        Field { heading: Heading::text(heading), key, cell: None, clip: None }
    }

    /// Creates a field that is right-aligned in a table.
    pub const fn number(heading: &'static str, key: &'static str) -> Self {
        Field { heading: Heading::number(heading), key, cell: None, clip: None }
    }

    /// Creates a field that CSV has, but tables leave out.
    pub const fn hidden(key: &'static str) -> Self {
        Field::text("", key)
    }

    /// Makes the table show the result of `cell` instead of the JSON value under the field's key.
    pub const fn shown(mut self, cell: fn(&R) -> Cell) -> Self {
        self.cell = Some(cell);
        self
    }

    /// Lets the table leave this field out on a terminal that is too narrow for all columns.
    pub const fn spare(mut self) -> Self {
        self.heading.is_spare = true;
        self
    }

    /// Lets a narrow terminal shorten the long names in this field.
    #[doc(hidden)]
    pub const fn clipped(mut self, clip: Clip) -> Self {
        self.clip = Some(clip);
        self
    }

    fn is_in_table(&self) -> bool {
        !self.heading.text.is_empty()
    }
}

/// A row that [`RowWriter`] can write. Every type that implements `Serialize` has this trait.
pub trait JsonRow {
    /// Appends the row as one compact JSON object.
    fn write_json(&self, out: &mut Vec<u8>);
}

impl<R: Serialize> JsonRow for R {
    fn write_json(&self, out: &mut Vec<u8>) {
        // Our own structs have only text keys and plain values, so this cannot fail.
        let _ = serde_json::to_writer(out, self);
    }
}

/// The emphasis of a cell. The cell's text must convey the same without colour.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Tone {
    #[default]
    Plain,
    Heading,
    /// Something is wrong.
    Bad,
    /// Something may be wrong.
    Doubtful,
    Dim,
}

/// A cell of a table. Its text may be untrusted, because the table escapes it.
#[derive(Clone, Debug, Default)]
pub struct Cell {
    pub text: String,
    pub tone: Tone,
    /// A terminal shows this as a time of day instead of `text`, and prints the date on its own line whenever it
    /// changes.
    time: Option<Timestamp>,
    is_starred: bool,
}

impl Cell {
    pub fn toned(text: impl ToString, tone: Tone) -> Self {
        Cell { text: text.to_string(), tone, ..Cell::default() }
    }

    pub fn time(time: Option<Timestamp>) -> Self {
        Cell { text: time.map(|time| times::rfc3339(time, Some(3))).unwrap_or_default(), time, ..Cell::default() }
    }

    /// Makes a terminal show this time in place of the text, as for [`Cell::time`].
    #[doc(hidden)]
    pub fn at(self, time: Option<Timestamp>) -> Self {
        Cell { time, ..self }
    }

    /// Puts a `*` after the text. It goes into the gap between the columns, so that digits stay aligned.
    #[doc(hidden)]
    pub fn starred(self) -> Self {
        Cell { is_starred: true, ..self }
    }

    /// Creates the cell for a term. It is empty for the term 0, which an entry in a JSON log has if its term is
    /// unknown.
    #[doc(hidden)]
    pub fn term(term: Term) -> Self {
        if term > Term(0) { term.into() } else { Cell::default() }
    }
}

impl<T: ToString> From<T> for Cell {
    fn from(text: T) -> Self {
        Cell::toned(text, Tone::Plain)
    }
}

enum Target<'w> {
    Json(json::JsonRows<'w>),
    Csv(Box<csv::CsvRows<'w>>),
    Table(table::Table<'w>),
}

/// Writes rows of type `R` in the format that the user chose.
pub struct RowWriter<'w, R: ?Sized> {
    fields: &'w [Field<R>],
    target: Target<'w>,
    json: Vec<u8>,
}

impl<'w, R: JsonRow + ?Sized> RowWriter<'w, R> {
    pub fn new(style: &'w Style, fields: &'w [Field<R>], out: Box<dyn Write + 'w>) -> Self {
        let target = match style.format {
            Format::Csv => {
                let keys = fields.iter().map(|field| field.key.to_owned()).filter(|key| !key.is_empty()).collect();
                Target::Csv(Box::new(csv::CsvRows::new(keys, out)))
            }
            Format::Table => {
                let shown = fields.iter().filter(|field| field.is_in_table());
                let table = table::Table::new(style, shown.clone().map(|field| field.heading).collect(), out);
                Target::Table(table.with_clips(shown.map(|field| field.clip)))
            }
            _ => Target::Json(json::JsonRows::new(style, out)),
        };
        RowWriter { fields, target, json: Vec::new() }
    }

    /// Keeps each row of a table on one line of `width` columns, if it can. The width is `None` for a pipe.
    #[doc(hidden)]
    pub fn on_one_line(mut self, width: Option<usize>) -> Self {
        if let Target::Table(table) = &mut self.target {
            table.keep_on_one_line(width);
        }
        self
    }

    pub fn write_all<'r>(mut self, rows: impl IntoIterator<Item = &'r R>) -> Result<(), Error>
    where
        R: 'r,
    {
        for row in rows {
            self.row(row)?;
        }
        self.finish()
    }

    pub fn row(&mut self, row: &R) -> Result<(), Error> {
        self.json.clear();
        let needs_json = match self.target {
            Target::Json(_) | Target::Csv(_) => true,
            Target::Table(_) => self.fields.iter().any(|field| field.is_in_table() && field.cell.is_none()),
        };
        if needs_json {
            row.write_json(&mut self.json);
        }
        match &mut self.target {
            Target::Json(json) => json.row(&self.json),
            Target::Csv(csv) => csv.row(&self.json),
            Target::Table(table) => {
                let members = LazyCell::new(|| members(&self.json));
                let cell = |field: &Field<R>| match field.cell {
                    Some(cell) => cell(row),
                    None => String::from_utf8_lossy(&csv::plain(member_of(&members, field.key))).into(),
                };
                table.row(self.fields.iter().filter(|field| field.is_in_table()).map(cell).collect())
            }
        }
    }

    /// Writes the rows that are still buffered. Call it once, after the last row.
    pub fn finish(&mut self) -> Result<(), Error> {
        match &mut self.target {
            Target::Json(json) => json.finish(),
            Target::Csv(csv) => csv.finish(),
            Target::Table(table) => table.finish(),
        }
    }
}

/// Returns the JSON value under a key of a compact JSON object. The result is empty if the key is missing.
pub fn member<'j>(json: &'j [u8], key: &str) -> &'j [u8] {
    member_of(&members(json), key)
}

fn member_of<'j>(members: &HashMap<String, &'j RawValue>, key: &str) -> &'j [u8] {
    members.get(key).map_or(b"", |value| value.get().as_bytes())
}

fn io(result: io::Result<()>) -> Result<(), Error> {
    result.map_err(Error::Output)
}
