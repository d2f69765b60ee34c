//! Implements `--format json` and `--format ndjson`, with or without `--jq`.

use std::io::Write;

use super::{Format, Style, io};
use crate::entry::json_text;
use crate::error::Error;
use crate::support::jq::Value;

/// Writes rows as one JSON array, or for NDJSON as one document for each row.
pub struct JsonRows<'w> {
    writer: JsonWriter<'w>,
    is_ndjson: bool,
    /// True once the opening bracket of the array has been written.
    is_array_open: bool,
    /// The rows so far, if the `--jq` expression needs the whole array.
    buffered: Vec<Value>,
}

impl<'w> JsonRows<'w> {
    pub fn new(style: &'w Style, out: Box<dyn Write + 'w>) -> Self {
        let writer = JsonWriter { out, style };
        JsonRows { writer, is_ndjson: style.format == Format::Ndjson, is_array_open: false, buffered: Vec::new() }
    }

    pub fn row(&mut self, json: &[u8]) -> Result<(), Error> {
        if self.is_ndjson {
            return self.writer.document(json);
        }
        match &self.writer.style.jq {
            None => {
                let before: &[u8] = if self.is_array_open { b",\n" } else { b"[\n" };
                self.is_array_open = true;
                self.writer.write(before, json, 1, b"")
            }
            // For such an expression, an array of one row yields the same as that row does in the whole array.
            Some(program) if program.streams_rows => self.writer.run_jq(Value::array(vec![Value::parse(json)?])),
            Some(_) => {
                self.buffered.push(Value::parse(json)?);
                Ok(())
            }
        }
    }

    pub fn finish(&mut self) -> Result<(), Error> {
        if !self.is_ndjson {
            match &self.writer.style.jq {
                None => io(self.writer.out.write_all(if self.is_array_open { b"\n]\n" } else { b"[]\n" }))?,
                Some(program) if program.streams_rows => {}
                Some(_) => self.writer.run_jq(Value::array(std::mem::take(&mut self.buffered)))?,
            }
        }
        self.writer.flush()
    }
}

/// Writes one document, which is given as compact JSON. It is indented or passed through `--jq` if `style` says so.
pub fn document<'w>(style: &'w Style, json: &[u8], out: Box<dyn Write + 'w>) -> Result<(), Error> {
    let mut writer = JsonWriter { out, style };
    writer.document(json)?;
    writer.flush()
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
            Some(_) => self.run_jq(Value::parse(json)?),
            None => self.write(b"", json, 0, b"\n"),
        }
    }

    /// Writes compact JSON between `before` and `after`. In the pretty style, it is indented, starting at the depth
    /// `level`.
    fn write(&mut self, before: &[u8], json: &[u8], level: usize, after: &[u8]) -> Result<(), Error> {
        let mut indented = Vec::new();
        if self.style.pretty {
            indented.resize(2 * level, b' ');
            json_text::indent(json, &mut indented, level);
        }
        let json = if self.style.pretty { &indented[..] } else { json };
        for part in [before, json, after] {
            io(self.out.write_all(part))?;
        }
        Ok(())
    }

    /// Runs the `--jq` expression, and writes each of its outputs followed by a line feed.
    fn run_jq(&mut self, input: Value) -> Result<(), Error> {
        let style = self.style;
        let Some(program) = &style.jq else { return Ok(()) };
        let mut json = Vec::new();
        program.run(input, |value| {
            if style.raw
                && let Some(text) = value.as_text()
            {
                io(self.out.write_all(text))?;
                return io(self.out.write_all(b"\n"));
            }
            json.clear();
            value.write_json(&mut json);
            self.write(b"", &json, 0, b"\n")
        })
    }
}
