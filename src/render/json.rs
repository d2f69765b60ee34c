//! `--format json` and `ndjson`, and what `--jq` makes of them.

use std::io::Write;

use super::{Format, Style, io};
use crate::entry::json_text;
use crate::error::Error;
use crate::support::jq::Value;

/// Writes rows as one JSON array, or as a document each.
pub struct JsonRows<'w> {
    out: JsonWriter<'w>,
    lines: bool,
    begun: bool,
    /// For a `--jq` expression that needs the whole array.
    held: Vec<Value>,
}

impl<'w> JsonRows<'w> {
    pub fn new(style: &'w Style, out: Box<dyn Write + 'w>) -> Self {
        let out = JsonWriter { out, style };
        JsonRows { out, lines: style.format == Format::Ndjson, begun: false, held: Vec::new() }
    }

    pub fn row(&mut self, json: &[u8]) -> Result<(), Error> {
        match &self.out.style.jq {
            _ if self.lines => self.out.document(json),
            None => {
                let before: &[u8] = if std::mem::replace(&mut self.begun, true) { b",\n" } else { b"[\n" };
                self.out.write(before, json, 1, b"")
            }
            // An array of one row yields the same as its part of the whole array.
            Some(program) if program.streams_rows => self.out.run(Value::array(vec![Value::parse(json)?])),
            Some(_) => {
                self.held.push(Value::parse(json)?);
                Ok(())
            }
        }
    }

    pub fn finish(&mut self) -> Result<(), Error> {
        match &self.out.style.jq {
            _ if self.lines => {}
            None => io(self.out.out.write_all(if self.begun { b"\n]\n" } else { b"[]\n" }))?,
            Some(program) if program.streams_rows => {}
            Some(_) => self.out.run(Value::array(std::mem::take(&mut self.held)))?,
        }
        self.out.flush()
    }
}

/// Writes one compact JSON document, indented or through `--jq` if the user asked for that.
pub fn document<'w>(style: &'w Style, json: &[u8], out: Box<dyn Write + 'w>) -> Result<(), Error> {
    let mut out = JsonWriter { out, style };
    out.document(json)?;
    out.flush()
}

/// Writes any number of documents as [`document`] does.
pub struct JsonWriter<'w> {
    out: Box<dyn Write + 'w>,
    style: &'w Style,
}

impl<'w> JsonWriter<'w> {
    pub fn new(style: &'w Style, out: Box<dyn Write + 'w>) -> Self {
        JsonWriter { out, style }
    }

    pub fn flush(&mut self) -> Result<(), Error> {
        io(self.out.flush())
    }

    pub fn document(&mut self, json: &[u8]) -> Result<(), Error> {
        match &self.style.jq {
            Some(_) => self.run(Value::parse(json)?),
            None => self.write(b"", json, 0, b"\n"),
        }
    }

    /// Writes compact JSON, indented from `level` on if that was asked for.
    fn write(&mut self, before: &[u8], json: &[u8], level: usize, after: &[u8]) -> Result<(), Error> {
        let mut indented = Vec::new();
        if self.style.pretty {
            indented.resize(2 * level, b' ');
            json_text::indent(json, &mut indented, level);
        }
        let json = if self.style.pretty { &indented[..] } else { json };
        io([before, json, after].into_iter().try_for_each(|part| self.out.write_all(part)))
    }

    /// Writes what the `--jq` expression yields, a line each.
    fn run(&mut self, input: Value) -> Result<(), Error> {
        let style = self.style;
        let Some(program) = &style.jq else { return Ok(()) };
        let mut json = Vec::new();
        program.run(input, |value| match value.as_text().filter(|_| style.raw) {
            Some(text) => io(self.out.write_all(text).and_then(|()| self.out.write_all(b"\n"))),
            None => {
                json.clear();
                value.write_json(&mut json);
                self.write(b"", &json, 0, b"\n")
            }
        })
    }
}
