//! Reads a JSON file value by value, so that only one row is in memory at a time.

use std::io;

use serde::de::IgnoredAny;

use crate::evidence::file::{File, Pieces};

/// The longest row that is read, in bytes. A record of a snapshot has the same limit.
pub(super) const MAX_ROW_LEN: usize = 32 << 20;

/// If a row reaches beyond the bytes that have been read, at least this many are read for the next attempt.
const READ_AHEAD: usize = 1 << 20;

/// Why the rows cannot be read. No message quotes the JSON, because it holds secrets.
#[derive(Debug, thiserror::Error)]
pub(super) enum ListError {
    #[error("it is truncated: the JSON ends at byte {0}")]
    Truncated(u64),
    #[error("the JSON is invalid at or after byte {0}")]
    Invalid(u64),
    #[error("the row at byte {at} is longer than {} MiB", limit >> 20)]
    TooLarge { at: u64, limit: usize },
    #[error("{0}")]
    Io(#[from] io::Error),
}

/// The text of one value, and the byte at which it begins.
#[derive(Clone, Copy)]
pub(super) struct JsonText<'t> {
    pub text: &'t [u8],
    pub at: u64,
}

impl<'t> JsonText<'t> {
    pub fn parse<T: serde::Deserialize<'t>>(self) -> Result<T, ListError> {
        serde_json::from_slice(self.text).map_err(|_| ListError::Invalid(self.at))
    }
}

pub(super) struct JsonCursor {
    pieces: Pieces,
    at: u64,
}

impl JsonCursor {
    pub fn new(file: File, at: u64) -> Self {
        JsonCursor { pieces: Pieces::new(file), at }
    }

    pub fn position(&self) -> u64 {
        self.at
    }

    /// Skips white space, and returns the next byte. It is `None` at the end of the file.
    pub fn peek(&mut self) -> io::Result<Option<u8>> {
        loop {
            let text = self.pieces.ahead(self.at, 1)?;
            let rest = text.trim_ascii_start();
            self.at += (text.len() - rest.len()) as u64;
            if text.is_empty() || !rest.is_empty() {
                return Ok(rest.first().copied());
            }
        }
    }

    /// Skips the next byte and returns true if it is `byte`.
    pub fn take(&mut self, byte: u8) -> Result<bool, ListError> {
        let is_next = self.peek()?.ok_or(ListError::Truncated(self.at))? == byte;
        self.at += u64::from(is_next);
        Ok(is_next)
    }

    pub fn expect(&mut self, byte: u8) -> Result<(), ListError> {
        if self.take(byte)? { Ok(()) } else { Err(ListError::Invalid(self.at)) }
    }

    /// Returns the text of the next value, and moves past it.
    pub fn value(&mut self) -> Result<JsonText<'_>, ListError> {
        self.peek()?;
        let at = self.at;
        let end = self.pieces.file().len();
        let mut min_len = 1;
        // Read more and more of the file, until the value is complete.
        let len = loop {
            let text = self.pieces.ahead(at, min_len)?;
            let mut values = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
            let is_cut = match values.next() {
                Some(Ok(_)) => break values.byte_offset(),
                // The parser calls a number invalid if the text ends after its sign or its point.
                Some(Err(error)) => error.is_eof() || matches!(text.last(), Some(b'-' | b'+' | b'.' | b'e' | b'E')),
                None => true,
            };
            if !is_cut {
                return Err(ListError::Invalid(at));
            } else if at + text.len() as u64 == end {
                return Err(ListError::Truncated(end));
            } else if text.len() >= MAX_ROW_LEN {
                return Err(ListError::TooLarge { at, limit: MAX_ROW_LEN });
            }
            min_len = (2 * text.len()).clamp(READ_AHEAD, MAX_ROW_LEN);
        };
        self.at += len as u64;
        Ok(JsonText { text: self.pieces.read(at, len)?, at })
    }

    /// Calls `take` for each item of the next value, which must be a list, or `null` for an empty list.
    pub fn items(&mut self, take: &mut dyn FnMut(JsonText<'_>) -> Result<(), ListError>) -> Result<(), ListError> {
        if !self.take(b'[')? {
            return self.value()?.parse::<()>();
        }
        if self.take(b']')? {
            return Ok(());
        }
        loop {
            take(self.value()?)?;
            if !self.take(b',')? {
                return self.expect(b']');
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn items(text: &str) -> Result<Vec<String>, ListError> {
        let mut items = Vec::new();
        JsonCursor::new(File::from_memory("list.json", text.into()), 0).items(&mut |item| {
            items.push(String::from_utf8(item.text.to_vec()).unwrap());
            Ok(())
        })?;
        Ok(items)
    }

    #[test]
    fn rows_are_read_wherever_a_piece_of_the_file_ends() {
        let row = r#"{"a":-1.5e+3,"b":"\"]\u00e9","c":[null,true]}"#;
        for before in (0..120).map(|shift| (32 << 10) - shift) {
            let text = format!("{}[{row},\r\n {row}]", " ".repeat(before));
            assert_eq!(items(&text).unwrap(), [row, row]);
        }
    }

    #[test]
    fn every_cut_of_a_list_is_called_truncated() {
        let text = r#"[{"a":-1.5,"b":"x"}, {"c":[null]}]"#;
        for end in 0..text.len() {
            assert!(matches!(items(&text[..end]), Err(ListError::Truncated(_))), "{}", &text[..end]);
        }
        assert!(matches!(items("[{} {}]"), Err(ListError::Invalid(4))));
        assert!(items("null").unwrap().is_empty());
    }

    #[test]
    fn a_row_beyond_the_limit_is_refused() {
        let text = format!(r#"[{{"a":"{}"}}]"#, "x".repeat(MAX_ROW_LEN));
        assert!(matches!(items(&text), Err(ListError::TooLarge { at: 1, .. })));
    }
}
