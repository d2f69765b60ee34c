//! Parses a log line in JSON or logfmt, and puts its level, its message and its error first.
//!
//! Secrets have already been replaced with markers such as `[Env#1]`. Those can make JSON invalid, so the parser here
//! is lenient.

use raftscope_client::hiding::signs::{LogLevel, is_among};
use raftscope_client::hiding::syntax::{brackets, is_in_key, quotation, until};

/// Fields other than the level, the message and the error are printed only while the line stays within this many bytes.
const MAX_LINE_BYTES: usize = 200;
/// A JSON object that is nested more deeply than this is kept as one value.
const MAX_DEPTH: usize = 4;
const MAX_KEY_BYTES: usize = 100;

/// What a field of a log line is for. Fields are printed in this order.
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

/// A log line in JSON or logfmt.
pub(super) struct StructuredLine {
    /// The fields, sorted by their role. A nested field has a dotted key, such as `error.message`.
    fields: Vec<RecordField>,
}

impl StructuredLine {
    /// Returns `None` unless the line consists of fields, and has a level, a message or an error among them.
    pub fn parse(line: &str) -> Option<Self> {
        let line = line.trim();
        // A line that was cut off lacks its closing brace.
        let without_braces = match line.strip_prefix('{') {
            Some(inside) => inside.strip_suffix('}').unwrap_or(inside),
            None => line,
        };
        let mut record = StructuredLine { fields: Vec::new() };
        record.read_fields(without_braces, "", 0)?;
        record.fields.sort_by_key(|field| field.role);
        let has_main_field = record.fields.first()?.role <= FieldRole::Error;
        (has_main_field && !line.starts_with('"')).then_some(record)
    }

    /// Adds all fields in `rest`, with `key_prefix` before their keys. Returns `None` if some of the text is not a
    /// field.
    fn read_fields(&mut self, mut rest: &str, key_prefix: &str, depth: usize) -> Option<()> {
        loop {
            rest = rest.trim_start_matches([' ', ',']);
            if rest.is_empty() {
                return Some(());
            }
            let is_json = rest.starts_with('"');
            let (key, text) = split_key(rest)?;
            let key = format!("{key_prefix}{key}");
            if key.len() > MAX_KEY_BYTES {
                return None;
            }
            // After `{[`, a marker has replaced the start of the object, so it cannot be read as fields.
            let is_object = is_json && text.starts_with('{') && !text.starts_with("{[");
            let value = if let Some(quoted) = quotation(text) {
                rest = quoted.after;
                serde_json::from_str(&format!("\"{}\"", quoted.inside)).unwrap_or_else(|_| quoted.inside.to_owned())
            } else if is_object && depth < MAX_DEPTH {
                let object = brackets(text)?;
                self.read_fields(object.inside, &format!("{key}."), depth + 1)?;
                rest = object.after;
                continue;
            } else {
                let (value, after) = split_unquoted_value(text, is_json);
                rest = after;
                value.to_owned()
            };
            let role = FieldRole::of(&key);
            let is_absent = role != FieldRole::Other && is_among(&value, "null nil <nil> none false 0 []");
            if !value.is_empty() && !is_absent {
                self.fields.push(RecordField { key, value, role });
            }
        }
    }

    fn values(&self, role: FieldRole) -> impl Iterator<Item = &str> {
        self.fields.iter().filter(move |field| field.role == role).map(|field| field.value.as_str())
    }

    /// Returns the level that the line states. A line that states none but has an error counts as an error.
    pub fn level(&self) -> Option<LogLevel> {
        let stated = self.values(FieldRole::Level).find_map(|level| match level {
            "10" | "20" | "30" | "I" | "D" => Some(LogLevel::Info),
            "40" | "W" => Some(LogLevel::Warning),
            "50" | "E" => Some(LogLevel::Error),
            "60" | "F" => Some(LogLevel::Fatal),
            name => LogLevel::named(name),
        });
        if stated.is_none() && self.has_error() { Some(LogLevel::Error) } else { stated }
    }

    pub fn has_error(&self) -> bool {
        self.values(FieldRole::Error).next().is_some()
    }

    pub fn time(&self) -> Option<&str> {
        self.values(FieldRole::Time).next()
    }

    /// Returns the first lines of the message and of the error, joined by a colon.
    pub fn statement(&self) -> String {
        self.values(FieldRole::Message)
            .chain(self.values(FieldRole::Error))
            .map(first_line)
            .collect::<Vec<_>>()
            .join(": ")
    }

    /// Returns the remaining lines of the message and of the error, followed by the stack trace.
    pub fn further_lines(&self) -> impl Iterator<Item = &str> {
        let stated = self.values(FieldRole::Message).chain(self.values(FieldRole::Error));
        stated.flat_map(|text| text.trim().lines().skip(1)).chain(self.values(FieldRole::Stack).flat_map(str::lines))
    }

    /// Formats the line as logfmt, without its stack trace.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for RecordField { key, value, role } in self.fields.iter().filter(|field| field.role != FieldRole::Stack) {
            let value = first_line(value);
            let pair = if value.contains(' ') { format!("{key}=\"{value}\" ") } else { format!("{key}={value} ") };
            if *role <= FieldRole::Error || text.len() + pair.len() <= MAX_LINE_BYTES {
                text += &pair;
            }
        }
        text
    }
}

/// Splits `"key": rest` or `key=rest` into the key and the rest.
fn split_key(text: &str) -> Option<(&str, &str)> {
    match quotation(text) {
        Some(key) => Some((key.inside, key.after.trim_start().strip_prefix(':')?.trim_start())),
        None => text.split_once('=').filter(|(key, _)| key.chars().all(is_in_key)),
    }
}

/// Splits a text into the unquoted value that it begins with and the rest. The value ends at a space, or at a comma in
/// JSON, but not inside the brackets that it begins with.
fn split_unquoted_value(text: &str, is_json: bool) -> (&str, &str) {
    let after_brackets = brackets(text).map_or(text, |list| list.after);
    let tail = until(after_brackets, |c| c == ' ' || (is_json && c == ','));
    text.split_at(text.len() - after_brackets.len() + tail.len())
}

fn first_line(text: &str) -> &str {
    text.trim().lines().next().unwrap_or_default()
}
