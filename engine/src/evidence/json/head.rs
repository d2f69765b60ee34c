//! Reads the top-level keys of one entry in a JSON log, and says which of them is wrong.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

use super::{TypeNumber, encode};
use crate::evidence::log::LogType;
use crate::types::{Index, Term, text};

/// The message type whose body has maps as keys.
const BATCH_DEREGISTER: u8 = 26;

/// This bit of the message type tells a server to ignore the entry if it does not know the type.
const IGNORE_UNKNOWN_TYPE: u8 = 0x80;

/// A message quotes at most this many characters of an unknown name.
const MAX_NAME_CHARS: usize = 60;

/// The top-level keys of an entry. Its types are given by name, or by number if Nomad knows no name for them.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Head<'a> {
    #[serde(rename = "LogType")]
    kind: Option<NameOrNumber>,
    pub index: Index,
    pub term: Option<Term>,
    command_type: Option<NameOrNumber>,
    ignore_unknown_type_flag: Option<bool>,
    pub appended_at: Option<Timestamp>,
    #[serde(borrow)]
    body: Option<&'a RawValue>,
    error: Option<String>,
}

impl<'a> Head<'a> {
    /// An entry with a CommandType needs no LogType, because it can only be a command.
    pub fn parse(text: &'a [u8]) -> serde_json::Result<Self> {
        let head: Head<'_> = serde_json::from_slice(text)?;
        if head.kind.is_none() && head.command_type.is_none() {
            return Err(serde::de::Error::custom("the entry has neither a CommandType nor a LogType"));
        }
        Ok(head)
    }

    pub fn is_command(&self) -> bool {
        self.log_type() == Ok(LogType::Command)
    }

    fn log_type(&self) -> Result<LogType, String> {
        let Some(kind) = &self.kind else { return Ok(LogType::Command) };
        kind.log_type().ok_or_else(|| format!("unknown LogType {}; most entries are LogCommand", kind.quoted()))
    }

    /// Returns the type of the entry, and appends its payload to `data`.
    pub fn decode(&self, numbers: TypeNumber, data: &mut Vec<u8>) -> Result<LogType, String> {
        let kind = self.log_type()?;
        let mut is_batch = false;
        if kind == LogType::Command {
            let Some(command) = &self.command_type else {
                return Err(match &self.error {
                    Some(error) => format!("the entry was already printed with an error: {error}"),
                    None => "the entry is a LogCommand, but has no CommandType".into(),
                });
            };
            let Some(number) = command.message_type(numbers) else {
                return Err(format!("unknown CommandType {}; use a name that `logs --json` prints", command.quoted()));
            };
            is_batch = number == BATCH_DEREGISTER;
            let flag = if self.ignore_unknown_type_flag == Some(true) { IGNORE_UNKNOWN_TYPE } else { 0 };
            data.push(number | flag);
        } else if self.command_type.is_some() {
            return Err(format!(
                "the entry has a CommandType, so its LogType must be LogCommand and not {}",
                kind.name()
            ));
        }
        if let Some(body) = self.body {
            encode::encode(body.get().as_bytes(), is_batch, data)
                .map_err(|error| format!("Body cannot be read: {}", without_position(&error)))?;
        }
        Ok(kind)
    }
}

#[derive(Deserialize)]
#[serde(untagged)]
enum NameOrNumber {
    Number(u64),
    Name(String),
}

impl NameOrNumber {
    fn log_type(&self) -> Option<LogType> {
        match self {
            NameOrNumber::Number(n) => Some(LogType::from_number(*n)),
            NameOrNumber::Name(name) => match LogType::NAMED.iter().find(|(_, type_name)| type_name == name) {
                Some((kind, _)) => Some(*kind),
                None => name.parse().ok().map(LogType::from_number),
            },
        }
    }

    fn message_type(&self, numbers: TypeNumber) -> Option<u8> {
        let number = match self {
            NameOrNumber::Number(n) => u8::try_from(*n).ok(),
            NameOrNumber::Name(name) => numbers(name),
        };
        number.filter(|number| *number < IGNORE_UNKNOWN_TYPE)
    }

    fn quoted(&self) -> String {
        match self {
            NameOrNumber::Number(number) => number.to_string(),
            NameOrNumber::Name(name) => format!("{:?}", text::cut(name, MAX_NAME_CHARS)),
        }
    }
}

/// A key, a function that accepts its valid values, and a description of those values.
type KeyCheck = (&'static str, fn(&RawValue) -> bool, &'static str);

/// Says which key made [`Head::parse`] refuse an object. The parser's own message quotes only the value.
pub(super) fn wrong_key(text: &[u8]) -> Option<String> {
    let keys: BTreeMap<String, &RawValue> = serde_json::from_slice(text).ok()?;
    if !keys.contains_key("Index") {
        return Some("the entry has no Index".into());
    }
    let checks: [KeyCheck; 7] = [
        ("Index", reads_as::<Index>, "a whole number from 1, without quotes or a decimal point"),
        ("Term", reads_as::<Option<Term>>, "a whole number, without quotes or a decimal point"),
        ("LogType", reads_as::<Option<NameOrNumber>>, "a name, such as \"LogCommand\""),
        ("CommandType", reads_as::<Option<NameOrNumber>>, "a name, such as \"JobRegisterRequestType\""),
        ("AppendedAt", reads_as::<Option<Timestamp>>, "a time, such as \"2026-11-30T15:30:00Z\""),
        ("IgnoreUnknownTypeFlag", reads_as::<Option<bool>>, "true or false"),
        ("Error", reads_as::<Option<String>>, "text"),
    ];
    let (key, _, expected) = checks.iter().find(|(key, fits, _)| keys.get(*key).is_some_and(|value| !fits(value)))?;
    Some(format!("{key} must be {expected}"))
}

fn reads_as<T: DeserializeOwned>(value: &RawValue) -> bool {
    serde_json::from_str::<T>(value.get()).is_ok()
}

/// Returns the parser's message without its position, which counts from the object and not from the start of the file.
pub(super) fn without_position(error: &serde_json::Error) -> String {
    let position = format!(" at line {} column {}", error.line(), error.column());
    error.to_string().trim_end_matches(&position).to_owned()
}
