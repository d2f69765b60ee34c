//! A msgpack value that can be edited. Scalars keep their bytes, because JSON would lose the form of times and numbers.

use std::borrow::Cow;

use raftscope::evidence::msgpack::{Reader, Token};

use crate::support::doctor_json::Subject;
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::msgpack::{Encode, List, Pairs};

#[derive(Clone, PartialEq)]
pub enum Packed<'a> {
    Scalar(Cow<'a, [u8]>),
    List(Vec<Packed<'a>>),
    Map(Vec<(Packed<'a>, Packed<'a>)>),
}

static NIL: Packed<'static> = Packed::Scalar(Cow::Borrowed(&[0xc0]));

impl<'a> Packed<'a> {
    pub fn of(value: impl Encode) -> Self {
        let mut bytes = Vec::new();
        value.encode(&mut bytes);
        Packed::Scalar(bytes.into())
    }

    /// Reads the request of a command.
    pub fn body(entry: &'a Entry) -> Option<Self> {
        if entry.kind != LogType::Command {
            return None;
        }
        Packed::read(&mut Reader::at(&entry.data, 1))
    }

    /// Reads the request of a command if it has this message type.
    pub fn request(entry: &'a Entry, message_type: u8) -> Option<Self> {
        if entry.data.first() != Some(&message_type) {
            return None;
        }
        Packed::body(entry)
    }

    /// Reads the state of a snapshot. The byte that gives a record's type reads as a number.
    pub fn records(state: &'a [u8]) -> impl Iterator<Item = Self> {
        let mut reader = Reader::new(state);
        std::iter::from_fn(move || Packed::read(&mut reader))
    }

    fn read(reader: &mut Reader<'a>) -> Option<Self> {
        let start = reader.position();
        Some(match reader.token().ok()? {
            Token::Array(count) => Packed::List((0..count).map(|_| Packed::read(reader)).collect::<Option<_>>()?),
            Token::Map(count) => {
                let mut pairs = Vec::with_capacity(count as usize);
                for _ in 0..count {
                    pairs.push((Packed::read(reader)?, Packed::read(reader)?));
                }
                Packed::Map(pairs)
            }
            _ => Packed::Scalar(reader.between(start, reader.position()).into()),
        })
    }

    /// Returns a copy of the entry that has this value as its request.
    pub fn to_entry(&self, entry: &Entry) -> Entry {
        let mut data = vec![entry.data[0]];
        self.encode(&mut data);
        Entry { data, ..*entry }
    }

    fn token(&self) -> Option<Token<'_>> {
        let Packed::Scalar(bytes) = self else { return None };
        Reader::new(bytes).token().ok()
    }

    /// The text is empty if the value is of another type.
    pub fn text(&self) -> &str {
        let Some(Token::Raw(bytes)) = self.token() else { return "" };
        str::from_utf8(bytes).unwrap_or_default()
    }

    pub fn number(&self) -> Option<u64> {
        match self.token()? {
            Token::Int(number) => number.try_into().ok(),
            Token::Uint(number) => Some(number),
            _ => None,
        }
    }

    pub fn is_true(&self) -> bool {
        self.token() == Some(Token::True)
    }

    pub fn items(&self) -> &[Self] {
        if let Packed::List(items) = self { items } else { &[] }
    }

    pub fn pairs(&self) -> &[(Self, Self)] {
        if let Packed::Map(pairs) = self { pairs } else { &[] }
    }

    /// A missing field reads as nil.
    pub fn get(&self, field: &str) -> &Self {
        self.pairs().iter().find(|(key, _)| key.text() == field).map_or(&NIL, |(_, value)| value)
    }

    pub fn get_mut(&mut self, field: &str) -> Option<&mut Self> {
        let Packed::Map(pairs) = self else { return None };
        pairs.iter_mut().find(|(key, _)| key.text() == field).map(|(_, value)| value)
    }

    /// Replaces a field if it exists. A new field would make the request look like that of a newer Nomad.
    pub fn set(&mut self, field: &str, value: impl Encode) {
        if let Some(old) = self.get_mut(field) {
            *old = Packed::of(value);
        }
    }

    /// The job whose ID is in this field of a struct.
    pub fn job(&self, field: &str) -> Subject {
        Subject::job(self.get("Namespace").text(), self.get(field).text())
    }

    /// Visits this value and all values within it, each with the name of the field that holds it.
    pub fn walk(&mut self, field: &str, visit: &mut impl FnMut(&str, &mut Self)) {
        visit(field, self);
        match self {
            Packed::Scalar(_) => {}
            Packed::List(items) => {
                for item in items.iter_mut() {
                    item.walk(field, visit);
                }
            }
            Packed::Map(pairs) => {
                for (key, value) in pairs {
                    key.walk(field, visit);
                    value.walk(key.text(), visit);
                }
            }
        }
    }
}

impl Encode for Packed<'_> {
    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Packed::Scalar(bytes) => out.extend_from_slice(bytes),
            Packed::List(items) => List(items).encode(out),
            Packed::Map(pairs) => Pairs(pairs.iter().map(|(key, value)| (key, value)).collect()).encode(out),
        }
    }
}

impl Encode for &Packed<'_> {
    fn encode(&self, out: &mut Vec<u8>) {
        Packed::encode(self, out);
    }
}
