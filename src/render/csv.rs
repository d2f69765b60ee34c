//! `--format csv`: a header line and one record a row; nested values are compact JSON.
//!
//! Names come from whoever may submit a job, so no cell may run as a formula or steer a terminal.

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
    has_header: bool,
}

impl<'w> CsvRows<'w> {
    pub fn new(keys: Vec<String>, out: Box<dyn Write + 'w>) -> Self {
        CsvRows { out: csv::Writer::from_writer(out), has_header: keys.is_empty(), keys }
    }

    fn begin(&mut self) -> Result<(), Error> {
        let is_due = !std::mem::replace(&mut self.has_header, true);
        if is_due { written(self.out.write_record(self.keys.iter().map(|key| text_cell(key)))) } else { Ok(()) }
    }

    pub fn row(&mut self, json: &[u8]) -> Result<(), Error> {
        self.begin()?;
        let members = members(json);
        written(self.out.write_record(self.keys.iter().map(|key| cell(member_of(&members, key)))))
    }

    /// Writes a row from the JSON value of each column.
    pub fn values(&mut self, values: &[Vec<u8>]) -> Result<(), Error> {
        self.begin()?;
        written(self.out.write_record(values.iter().map(|value| cell(value))))
    }

    pub fn finish(&mut self) -> Result<(), Error> {
        self.begin()?;
        io(self.out.flush())
    }
}

fn written(result: csv::Result<()>) -> Result<(), Error> {
    result.map_err(|error| match error.into_kind() {
        csv::ErrorKind::Io(error) => Error::Output(error),
        other => Error::Internal(format!("{other:?}")),
    })
}

fn cell(value: &[u8]) -> Cow<'_, [u8]> {
    let plain = plain(value);
    let escape = match value.first() {
        Some(b'"') => text_cell,
        _ if is_printable_ascii(&plain) => return plain,
        _ => json_cell,
    };
    escape(&String::from_utf8_lossy(&plain)).into_bytes().into()
}

/// Keeps line feeds and tabs inside the text, since templates and job files have them.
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
    text.starts_with('\t') || has_sign && !is_number()
}

/// Uses JSON's own escapes, so the cell still parses to the same value.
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

/// A JSON value as text: strings without quotes, null as nothing.
pub fn plain(value: &[u8]) -> Cow<'_, [u8]> {
    match value.first() {
        Some(b'n') => Cow::Borrowed(b""),
        Some(b'"') => Cow::Owned(serde_json::from_slice::<String>(value).unwrap_or_default().into_bytes()),
        _ => Cow::Borrowed(value),
    }
}
