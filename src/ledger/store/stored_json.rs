//! Writes the doctor's problems and memory as the JSON that a ledger stores.
//!
//! These have hundreds of types, and serde compiles each of them again for every kind of writer. All therefore go
//! through the one writer in this file.

use std::io::{self, BufWriter, Write};

use serde::Serialize;

pub(super) fn write(out: &mut dyn Write, value: &impl Serialize) -> io::Result<()> {
    let mut buffer = BufWriter::new(out);
    serde_json::to_writer(&mut buffer, value)?;
    // `flush` would also make a compressor end its block.
    buffer.into_inner()?;
    Ok(())
}

pub(super) fn to_string(value: &impl Serialize) -> io::Result<String> {
    let mut json = Vec::new();
    write(&mut json, value)?;
    String::from_utf8(json).map_err(io::Error::other)
}

/// Returns an error of encoding as one of SQLite.
pub(super) fn failed(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> rusqlite::Error {
    rusqlite::Error::ToSqlConversionFailure(error.into())
}
