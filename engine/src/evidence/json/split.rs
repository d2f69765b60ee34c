//! Finds the entries of a JSON text that is too large to be held, past what is damaged.
//!
//! An object ends where its braces are closed. Where one is not closed, the next entry still shows: it begins with the
//! key `LogType`, which nothing inside of an entry has, or a line.

use std::io;

use super::super::file::{File, Pieces};

/// An object longer than this is not held, and so is no entry: a raft log takes none of the size.
const LARGEST: usize = 32 << 20;

pub const FIRST_KEY: &[u8] = b"\"LogType\"";

/// Why the text at an offset is not an object that can be read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ObjectFault {
    LacksBeginning,
    TooLong,
    BreaksOff,
}

impl ObjectFault {
    pub fn words(self, at: u64) -> String {
        match self {
            ObjectFault::LacksBeginning => format!("the object around byte {at} does not begin"),
            ObjectFault::TooLong => {
                format!("the object at byte {at} is longer than {} MiB, which is the limit for an entry", LARGEST >> 20)
            }
            ObjectFault::BreaksOff => format!("the JSON breaks off at byte {at}"),
        }
    }
}

/// Calls `found` with the offset of each object that is not inside another, and its text or what is wrong with it. What
/// stands between them (an array's brackets, commas, line ends) is passed over. Returns how the file ends.
pub fn objects(file: &File, mut found: impl FnMut(u64, Result<&[u8], ObjectFault>)) -> io::Result<FileEnd> {
    let mut pieces = Pieces::new(file.clone());
    let mut at = 0;
    let mut least = 1;
    let mut punctuation = Punctuation::default();
    let mut is_last_whole = false;
    while at < file.len() {
        let text = pieces.ahead(at, least)?;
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
            found(at, Err(ObjectFault::LacksBeginning));
        }
        let is_all = text.len() as u64 == file.len() - at;
        let object_end = end_of(text);
        is_last_whole = matches!(object_end, ObjectEnd::Here(_));
        let end = match object_end {
            ObjectEnd::Here(end) => {
                found(at, Ok(text.get(..end).unwrap_or_default()));
                end
            }
            ObjectEnd::Beyond if !is_all && text.len() < LARGEST => {
                least = (2 * text.len()).min(LARGEST);
                continue;
            }
            ObjectEnd::Beyond if !is_all => {
                found(at, Err(ObjectFault::TooLong));
                text.len()
            }
            ObjectEnd::Beyond => {
                found(at, Err(ObjectFault::BreaksOff));
                text.len()
            }
            ObjectEnd::Missing(next) => {
                found(at, Err(ObjectFault::BreaksOff));
                next
            }
        };
        at += end as u64;
        least = 1;
    }
    // An object that breaks off has been reported, and can have swallowed the end of its array.
    Ok(if is_last_whole && punctuation.open_brackets > 0 { FileEnd::InsideArray } else { FileEnd::Closed })
}

#[derive(Debug, PartialEq, Eq)]
pub enum FileEnd {
    Closed,
    /// The file ends between two objects of an array.
    InsideArray,
}

/// Follows the text between the objects.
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

    /// Returns the last byte before the object.
    fn begin_object(&mut self) -> Option<u8> {
        if self.last == Some(b'[') {
            self.open_brackets = 1;
        }
        self.last.take()
    }
}

enum ObjectEnd {
    Here(usize),
    /// The text ends first.
    Beyond,
    /// The next entry begins first.
    Missing(usize),
}

/// Where the object ends that a text begins with.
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
            // Inside of an object nobody begins a line so.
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

/// The start of the entry whose first key begins at `at`, if it is another one. In a text its quotes would be escaped.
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

    /// The whole objects, and where one does not end or is too long. Spaces before the text let pieces end elsewhere.
    fn found(text: &str, before: usize) -> (Vec<String>, Vec<u64>) {
        let mut all = Vec::new();
        let mut rest = Vec::new();
        let file = File::from_memory("logs.json", [" ".repeat(before).as_bytes(), text.as_bytes()].concat());
        objects(&file, |at, object| match object {
            Ok(text) => all.push(String::from_utf8(text.to_vec()).unwrap()),
            Err(_) => rest.push(at - before as u64),
        })
        .unwrap();
        (all, rest)
    }

    #[test]
    fn objects_are_split_at_their_braces_and_where_the_next_entry_begins() {
        let whole = r#"{"LogType":"LogNoop","Body":{"a":"{\"LogType\""}}"#;
        assert_eq!(found(&format!("[ \"LogType\":\"LogNoop\",\"Body\": {{}}}},{whole}]"), 0).1, [30]);
        let broken = |object: &str, between: &str| {
            let text = [whole, object, whole, whole].join(between);
            (text, vec![whole; 3], vec![(whole.len() + between.len()) as u64])
        };
        let two = || vec![r#"{"a":1}"#, r#"{"b":[{}]}"#];
        for (text, objects, rest) in [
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
                let (all, others) = found(&text, before);
                assert_eq!((all.iter().map(String::as_str).collect(), &others), (objects.clone(), &rest), "{text}");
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
    fn an_object_too_long_to_be_held_is_passed_over() {
        let long = format!(r#"{{"a":"{}"}}"#, "x".repeat(LARGEST));
        let got = found(&format!("[{{}},{long},{{\"b\":1}}]"), 0);
        assert_eq!(got, (vec!["{}".into(), r#"{"b":1}"#.into()], vec![4]));
    }
}
