//! Reads a line in JSON or logfmt, and puts its level, its message and its error first.
//!
//! The markers of secrets can make JSON invalid, so this does not use a strict parser.

use raftscope_client::hiding::signs::{LogLevel, is_among};
use raftscope_client::hiding::syntax::{brackets, is_in_key, quotation, until};

/// Other fields are added while the line has at most this many bytes.
const ROOM: usize = 200;
const DEEPEST: usize = 4;
const LONGEST_KEY: usize = 100;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum FieldRole {
    Level,
    Message,
    Error,
    Other,
    Time,
    Stack,
}

impl FieldRole {
    fn of(key: &str) -> Self {
        const ERRORS: &str = "err error errors exception exc cause reason detail details panic error_message errmsg";
        const MESSAGES: &str = "msg message event m mt";
        let key = key.trim_start_matches('@');
        let last = key.rsplit('.').next().unwrap_or(key);
        let is_in_error = key.split('.').any(|part| is_among(part, ERRORS));
        if is_among(last, "level lvl severity levelname level_name loglevel l s") {
            FieldRole::Level
        } else if is_among(last, "stack stacktrace stack_trace backtrace traceback exc_info x") {
            FieldRole::Stack
        } else if is_among(last, ERRORS) || (is_in_error && is_among(last, "msg message value")) {
            FieldRole::Error
        } else if is_among(last, MESSAGES) {
            FieldRole::Message
        } else if is_among(key, "time ts timestamp t asctime datetime") {
            FieldRole::Time
        } else {
            FieldRole::Other
        }
    }
}

struct RecordField {
    key: String,
    value: String,
    role: FieldRole,
}

pub(super) struct StructuredLine(Vec<RecordField>);

impl StructuredLine {
    pub fn parse(line: &str) -> Option<Self> {
        let line = line.trim();
        let mut record = StructuredLine(Vec::new());
        record.read(line.strip_prefix('{').map_or(line, |inside| inside.strip_suffix('}').unwrap_or(inside)), "", 0)?;
        record.0.sort_by_key(|field| field.role);
        (record.0.first()?.role <= FieldRole::Error && !line.starts_with('"')).then_some(record)
    }

    fn read(&mut self, mut rest: &str, parent: &str, depth: usize) -> Option<()> {
        loop {
            rest = rest.trim_start_matches([' ', ',']);
            if rest.is_empty() {
                return Some(());
            }
            let is_json = rest.starts_with('"');
            let (key, text) = match quotation(rest) {
                Some(key) => (key.inside, key.after.trim_start().strip_prefix(':')?.trim_start()),
                None => rest.split_once('=').filter(|(key, _)| key.chars().all(is_in_key))?,
            };
            let key = Some(format!("{parent}{key}")).filter(|key| key.len() <= LONGEST_KEY)?;
            let value = if let Some(quoted) = quotation(text) {
                rest = quoted.after;
                serde_json::from_str(&format!("\"{}\"", quoted.inside)).unwrap_or_else(|_| quoted.inside.to_owned())
            } else if is_json && text.starts_with('{') && !text.starts_with("{[") && depth < DEEPEST {
                let object = brackets(text)?;
                self.read(object.inside, &format!("{key}."), depth + 1)?;
                rest = object.after;
                continue;
            } else {
                let after = brackets(text).map_or(text, |list| list.after);
                rest = after.split_at(until(after, |c| c == ' ' || (is_json && c == ',')).len()).1;
                text.split_at(text.len() - rest.len()).0.to_owned()
            };
            let role = FieldRole::of(&key);
            let is_absent = role != FieldRole::Other && is_among(&value, "null nil <nil> none false 0 []");
            if !value.is_empty() && !is_absent {
                self.0.push(RecordField { key, value, role });
            }
        }
    }

    fn values(&self, role: FieldRole) -> impl Iterator<Item = &str> {
        self.0.iter().filter(move |field| field.role == role).map(|field| field.value.as_str())
    }

    pub fn level(&self) -> Option<LogLevel> {
        let stated = self.values(FieldRole::Level).find_map(|level| match level {
            "10" | "20" | "30" | "I" | "D" => Some(LogLevel::Info),
            "40" | "W" => Some(LogLevel::Warning),
            "50" | "E" => Some(LogLevel::Error),
            "60" | "F" => Some(LogLevel::Fatal),
            name => LogLevel::named(name),
        });
        stated.or(self.has_error().then_some(LogLevel::Error))
    }

    pub fn has_error(&self) -> bool {
        self.values(FieldRole::Error).next().is_some()
    }

    pub fn time(&self) -> Option<&str> {
        self.values(FieldRole::Time).next()
    }

    /// Returns the message and the error.
    pub fn statement(&self) -> String {
        self.values(FieldRole::Message)
            .chain(self.values(FieldRole::Error))
            .map(first_line)
            .collect::<Vec<_>>()
            .join(": ")
    }

    /// Returns the stack trace, and the further lines of the message and the error.
    pub fn further_lines(&self) -> impl Iterator<Item = &str> {
        let stated = self.values(FieldRole::Message).chain(self.values(FieldRole::Error));
        stated.flat_map(|text| text.trim().lines().skip(1)).chain(self.values(FieldRole::Stack).flat_map(str::lines))
    }

    pub fn text(&self) -> String {
        let mut text = String::new();
        for RecordField { key, value, role } in self.0.iter().filter(|field| field.role != FieldRole::Stack) {
            let value = first_line(value);
            let pair = if value.contains(' ') { format!("{key}=\"{value}\" ") } else { format!("{key}={value} ") };
            if *role <= FieldRole::Error || text.len() + pair.len() <= ROOM {
                text += &pair;
            }
        }
        text
    }
}

fn first_line(text: &str) -> &str {
    text.trim().lines().next().unwrap_or_default()
}
