//! Implements `--format csv`, which writes a header line and one record for each row. Nested values are compact JSON.
//!
//! Anybody who may submit a job can choose its names, so no cell may run as a spreadsheet formula or control a
//! terminal.

use std::borrow::Cow;
use std::io::Write;

use super::text::is_printable_ascii;
use super::{io, member_of};
use crate::entry::json_text::members;
use crate::error::Error;
use crate::types::text::is_tricky;

/// Writes a column for each key of the rows' JSON objects.
pub struct CsvRows<'w> {
    out: csv::Writer<Box<dyn Write + 'w>>,
    keys: Vec<String>,
    needs_header: bool,
}

impl<'w> CsvRows<'w> {
    pub fn new(keys: Vec<String>, out: Box<dyn Write + 'w>) -> Self {
        CsvRows { out: csv::Writer::from_writer(out), needs_header: !keys.is_empty(), keys }
    }

    fn write_header_once(&mut self) -> Result<(), Error> {
        if !self.needs_header {
            return Ok(());
        }
        self.needs_header = false;
        self.out.write_record(self.keys.iter().map(|key| text_cell(key))).map_err(write_error)
    }

    /// Writes a row from a compact JSON object.
    pub fn row(&mut self, json: &[u8]) -> Result<(), Error> {
        self.write_header_once()?;
        let members = members(json);
        self.out.write_record(self.keys.iter().map(|key| cell(member_of(&members, key)))).map_err(write_error)
    }

    /// Writes a row from the JSON value of each column.
    pub fn values(&mut self, values: &[Vec<u8>]) -> Result<(), Error> {
        self.write_header_once()?;
        self.out.write_record(values.iter().map(|value| cell(value))).map_err(write_error)
    }

    pub fn finish(&mut self) -> Result<(), Error> {
        self.write_header_once()?;
        io(self.out.flush())
    }
}

fn write_error(error: csv::Error) -> Error {
    match error.into_kind() {
        csv::ErrorKind::Io(error) => Error::Output(error),
        other => Error::Internal(format!("{other:?}")),
    }
}

/// Converts a JSON value to the content of a cell.
fn cell(value: &[u8]) -> Cow<'_, [u8]> {
    let content = plain(value);
    let is_string = value.starts_with(b"\"");
    if !is_string && is_printable_ascii(&content) {
        return content;
    }
    let text = String::from_utf8_lossy(&content);
    let escaped = if is_string { text_cell(&text) } else { json_cell(&text) };
    escaped.into_bytes().into()
}

/// Escapes a string, and puts a quote before a formula. Line feeds and tabs stay, because templates and job files have
/// them.
fn text_cell(text: &str) -> String {
    let mut cell = String::with_capacity(text.len());
    if is_formula(text) {
        cell.push('\'');
    }
    for c in text.chars() {
        if is_tricky(c) && !matches!(c, '\n' | '\t') { cell.extend(c.escape_default()) } else { cell.push(c) }
    }
    cell
}

fn is_formula(text: &str) -> bool {
    let is_number = || text.parse::<serde_json::Number>().is_ok();
    // Spreadsheets in East Asian locales also accept the full-width signs.
    let has_sign = text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']);
    text.starts_with('\t') || (has_sign && !is_number())
}

/// Escapes a nested value with JSON's own escapes, so that the cell still parses to the same value.
fn json_cell(json: &str) -> String {
    let mut cell = String::with_capacity(json.len());
    for c in json.chars() {
        if is_tricky(c) {
            cell.extend(c.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")));
        } else {
            cell.push(c);
        }
    }
    cell
}

/// Converts a JSON value to text. A string loses its quotes, and null becomes empty.
pub fn plain(value: &[u8]) -> Cow<'_, [u8]> {
    match value.first() {
        Some(b'n') => Cow::Borrowed(b""),
        Some(b'"') => Cow::Owned(serde_json::from_slice::<String>(value).unwrap_or_default().into_bytes()),
        _ => Cow::Borrowed(value),
    }
}
