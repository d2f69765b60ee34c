//! Splits a JSON log into its top-level objects, without loading the whole file, and continues after damage.
//!
//! An object ends where its braces are closed. If they are never closed, two signs still show where the next entry
//! begins: a brace that is followed by the key `LogType`, which no object inside an entry has, and a brace at the start
//! of a line.

use std::io;

use super::super::file::{File, Pieces};

/// A longer object is not loaded, and so is not read as an entry. No real log has an entry of this size.
const MAX_OBJECT_LEN: usize = 32 << 20;

/// The first key of every entry that Nomad or raftscope has printed.
pub const FIRST_KEY: &[u8] = b"\"LogType\"";

/// Why the text at an offset is not an object that can be read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ObjectFault {
    LacksBeginning,
    TooLong,
    BreaksOff,
}

impl ObjectFault {
    pub fn describe(self, at: u64) -> String {
        match self {
            ObjectFault::LacksBeginning => format!("the object around byte {at} does not begin"),
            ObjectFault::TooLong => {
                format!(
                    "the object at byte {at} is longer than {} MiB, which is the limit for an entry",
                    MAX_OBJECT_LEN >> 20
                )
            }
            ObjectFault::BreaksOff => format!("the JSON breaks off at byte {at}"),
        }
    }
}

/// Calls `visit` for each top-level object, with its offset and either its text or its fault. The text between the
/// objects, such as an array's brackets and commas, is skipped. Returns how the file ends.
pub fn objects(file: &File, mut visit: impl FnMut(u64, Result<&[u8], ObjectFault>)) -> io::Result<FileEnd> {
    let mut pieces = Pieces::new(file.clone());
    let mut at = 0;
    let mut min_len = 1;
    let mut punctuation = Punctuation::default();
    let mut is_last_whole = false;
    while at < file.len() {
        let text = pieces.ahead(at, min_len)?;
        let Some(b'{') = text.first() else {
            let between = text.split(|byte| *byte == b'{').next().unwrap_or_default();
            punctuation.read(between);
            at += between.len() as u64;
            continue;
        };
        // A prompt such as `Password:` can precede an entry.
        let is_entry = || text.get(1..).is_some_and(|fields| fields.trim_ascii_start().starts_with(FIRST_KEY));
        // An object after a colon is a field of an object whose own brace is damaged.
        if punctuation.begin_object() == Some(b':') && !is_entry() {
            visit(at, Err(ObjectFault::LacksBeginning));
        }
        let reaches_file_end = text.len() as u64 == file.len() - at;
        let object_end = end_of(text);
        is_last_whole = matches!(object_end, ObjectEnd::Here(_));
        let end = match object_end {
            ObjectEnd::Here(end) => {
                visit(at, Ok(text.get(..end).unwrap_or_default()));
                end
            }
            ObjectEnd::Beyond if !reaches_file_end && text.len() < MAX_OBJECT_LEN => {
                // Read twice as much, and try this object again.
                min_len = (2 * text.len()).min(MAX_OBJECT_LEN);
                continue;
            }
            ObjectEnd::Beyond if !reaches_file_end => {
                visit(at, Err(ObjectFault::TooLong));
                text.len()
            }
            ObjectEnd::Beyond => {
                visit(at, Err(ObjectFault::BreaksOff));
                text.len()
            }
            ObjectEnd::Missing(next) => {
                visit(at, Err(ObjectFault::BreaksOff));
                next
            }
        };
        at += end as u64;
        min_len = 1;
    }
    // An object that breaks off has already been reported, and its text may include the end of its array.
    Ok(if is_last_whole && punctuation.open_brackets > 0 { FileEnd::InsideArray } else { FileEnd::Closed })
}

#[derive(Debug, PartialEq, Eq)]
pub enum FileEnd {
    Closed,
    /// The file ends between two objects of an array.
    InsideArray,
}

/// Tracks the text between the objects, to find out whether they are inside an array.
#[derive(Default)]
struct Punctuation {
    /// The last byte since the previous object, apart from white space.
    last: Option<u8>,
    /// Brackets count only inside an array of objects, because stray text before it can have any.
    open_brackets: u64,
}

impl Punctuation {
    fn read(&mut self, text: &[u8]) {
        for &byte in text.iter().filter(|byte| !byte.is_ascii_whitespace()) {
            match byte {
                b'[' if self.open_brackets > 0 => self.open_brackets += 1,
                b']' if self.open_brackets > 0 => self.open_brackets -= 1,
                _ => {}
            }
            self.last = Some(byte);
        }
    }

    /// Notes that an object begins, and returns the last byte before it.
    fn begin_object(&mut self) -> Option<u8> {
        if self.last == Some(b'[') {
            self.open_brackets = 1;
        }
        self.last.take()
    }
}

enum ObjectEnd {
    /// The object ends at this offset.
    Here(usize),
    /// The text ends before the object does.
    Beyond,
    /// The object is not closed, and the next entry begins at this offset.
    Missing(usize),
}

/// Finds the end of the object with which `text` begins.
fn end_of(text: &[u8]) -> ObjectEnd {
    let mut at = 0;
    let mut depth = 0;
    let mut in_string = false;
    while let Some(byte) = text.get(at) {
        match byte {
            b'"' => {
                if let Some(next) = next_entry(text, at) {
                    return ObjectEnd::Missing(next);
                }
                in_string = !in_string;
            }
            b'\\' if in_string => at += 1,
            _ if in_string => {}
            // No formatter puts the brace of a nested object at the start of a line.
            b'{' if depth > 0 && text.get(at - 1) == Some(&b'\n') => return ObjectEnd::Missing(at),
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth -= 1,
            _ => {}
        }
        at += 1;
        if depth == 0 {
            return ObjectEnd::Here(at);
        }
    }
    ObjectEnd::Beyond
}

/// If `at` is the first key of an entry other than the one that `text` begins with, returns the offset of that entry's
/// brace. The key cannot be part of a string, because its quotes would then be escaped.
fn next_entry(text: &[u8], at: usize) -> Option<usize> {
    if !text.get(at..)?.starts_with(FIRST_KEY) {
        return None;
    }
    let brace = text.get(..at)?.iter().rposition(|byte| !byte.is_ascii_whitespace())?;
    (brace > 0 && text.get(brace) == Some(&b'{')).then_some(brace)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the whole objects, and the offsets of those with a fault. `before` spaces are put before the text, to
    /// move the ends of the pieces in which the file is read.
    fn split(text: &str, before: usize) -> (Vec<String>, Vec<u64>) {
        let mut all = Vec::new();
        let mut faults = Vec::new();
        let file = File::from_memory("logs.json", [" ".repeat(before).as_bytes(), text.as_bytes()].concat());
        objects(&file, |at, object| match object {
            Ok(text) => all.push(String::from_utf8(text.to_vec()).unwrap()),
            Err(_) => faults.push(at - before as u64),
        })
        .unwrap();
        (all, faults)
    }

    #[test]
    fn objects_are_split_at_their_braces_and_where_the_next_entry_begins() {
        let whole = r#"{"LogType":"LogNoop","Body":{"a":"{\"LogType\""}}"#;
        assert_eq!(split(&format!("[ \"LogType\":\"LogNoop\",\"Body\": {{}}}},{whole}]"), 0).1, [30]);
        let broken = |object: &str, between: &str| {
            let text = [whole, object, whole, whole].join(between);
            (text, vec![whole; 3], vec![(whole.len() + between.len()) as u64])
        };
        let two = || vec![r#"{"a":1}"#, r#"{"b":[{}]}"#];
        for (text, objects, faults) in [
            ("[{\"a\":1},\n {\"b\":[{}]}]\n".into(), two(), vec![]),
            ("{\"a\":1}\n{\"b\":[{}]}\n".into(), two(), vec![]),
            ("{\"a\":1}{\"b\":[{}]}".into(), two(), vec![]),
            (r#"{"a":"}\"{\\"} {"b":"#.into(), vec![r#"{"a":"}\"{\\"}"#], vec![15]),
            broken(r#"{"LogType":"LogNoop","Body":{"a":"x"}"#, ","),
            broken(r#"{"LogType":"LogNoop","Bo"#, "\n"),
            broken(r#"{"LogType":"LogNoop","Body":{"a":"x}}"#, ",\n  "),
            broken(r#"{"Index":7,"Body":{"a":1}"#, "\n"),
        ] {
            for before in (0..150).map(|n| (32 << 10) - n) {
                let (all, found_faults) = split(&text, before);
                assert_eq!(
                    (all.iter().map(String::as_str).collect(), &found_faults),
                    (objects.clone(), &faults),
                    "{text}"
                );
            }
        }
    }

    #[test]
    fn an_array_must_be_closed_whatever_text_surrounds_it() {
        let end = |text: &str| objects(&File::from_memory("logs.json", text.into()), |_, _| {}).unwrap();
        for text in ["[{}", "[\n{},\n", "[sudo] password:\n[{}, {}", "[{},\n[truncated]", "[{}]\n[{}"] {
            assert_eq!(end(text), FileEnd::InsideArray, "{text}");
        }
        for text in ["{}\n{}", "[{}]", "[{},]\n$ [", "x[1: {}", "[{}\n[WARN] slow\n]", "[{},\n[{}]", "[{}, {\"a\":"] {
            assert_eq!(end(text), FileEnd::Closed, "{text}");
        }
    }

    #[test]
    fn an_object_that_is_too_long_is_skipped() {
        let long = format!(r#"{{"a":"{}"}}"#, "x".repeat(MAX_OBJECT_LEN));
        let got = split(&format!("[{{}},{long},{{\"b\":1}}]"), 0);
        assert_eq!(got, (vec!["{}".into(), r#"{"b":1}"#.into()], vec![4]));
    }
}
