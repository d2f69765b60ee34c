//! Judges how much each line of a stream says about a failure.

use raftscope_client::hiding::signs::{LogLevel, TextSigns, WordSign};
use raftscope_client::hiding::syntax::{around, is_in_key, until};

use super::frames::{has_position, is_frame};
use super::record::StructuredLine;
use super::times::LineTime;
use crate::support::task_output::text::shape_of;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LineWeight {
    Plain,
    /// A warning or a note mentions trouble.
    Hint,
    /// The line says that the program has failed, but not why.
    Vague,
    /// The line has the words of an error, but neither a level nor a known fault.
    Complaint,
    Error,
    Fatal,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LineKind {
    Message,
    /// An indented line that continues a message.
    Detail,
    Frame,
    /// Source code under a frame, a rule, or a part of a help text.
    Noise,
}

pub(super) struct JudgedLine {
    pub text: String,
    pub shape: String,
    pub kind: LineKind,
    pub weight: LineWeight,
    pub level: Option<LogLevel>,
    pub signs: TextSigns,
    pub time: Option<LineTime>,
    /// The line has the type of an exception, or a field with an error.
    pub has_exception: bool,
    /// The line gives the cause of an error above it.
    pub is_cause: bool,
}

pub(super) fn judge_lines(text: &str) -> Vec<JudgedLine> {
    let mut reader = LineReader::default();
    for line in text.lines() {
        let Some(record) = StructuredLine::parse(line) else {
            reader.add(line);
            continue;
        };
        let mut judged = JudgedLine::new(record.text(), &record.statement(), record.level(), record.has_error());
        judged.time = record.time().and_then(LineTime::in_field);
        let most = if judged.is_routine() { LineWeight::Hint } else { LineWeight::Fatal };
        let first = reader.lines.len();
        reader.lines.push(judged);
        // A stack trace begins by repeating the error.
        let statement = record.statement();
        let is_repeat = |line: &&str| line.split_once(": ").is_some_and(|(_, message)| statement.ends_with(message));
        for further in record.further_lines().skip_while(is_repeat) {
            reader.add(further);
        }
        for line in reader.lines.iter_mut().skip(first) {
            line.weight = line.weight.min(most);
        }
    }
    reader.lines
}

#[derive(Default)]
struct LineReader {
    lines: Vec<JudgedLine>,
    is_in_help: bool,
}

impl LineReader {
    fn add(&mut self, text: &str) {
        // A nested trace can have a rule along its left side.
        let text = text.strip_prefix("  ").and_then(|own| own.trim_start().strip_prefix("| ")).unwrap_or(text);
        if !text.contains(char::is_alphanumeric) || text.trim_start().starts_with("+-") {
            return;
        }
        let mut line = JudgedLine::of_plain_text(text);
        let start = text.trim_start().to_ascii_lowercase();
        let is_indented = start.len() < text.len();
        let begins_help = ["usage:", "usage of ", "options:", "flags:"].iter().any(|word| start.starts_with(word));
        self.is_in_help = begins_help || (self.is_in_help && (is_indented || !line.is_error() && line.level.is_none()));
        let previous = self.lines.last_mut();
        let follows_trace = previous.as_ref().is_some_and(|own| matches!(own.kind, LineKind::Frame | LineKind::Noise));
        let is_listed_cause = is_indented && previous.as_ref().is_some_and(|own| own.lists_causes());
        line.kind = if is_frame(text) && !(is_listed_cause && start.starts_with(char::is_numeric)) {
            LineKind::Frame
        } else if self.is_in_help && (is_indented || start.starts_with('-')) {
            LineKind::Noise
        } else if !is_indented || line.is_cause || line.level.is_some() || line.has_exception {
            LineKind::Message
        } else if follows_trace || start.starts_with("throw ") {
            LineKind::Noise
        } else {
            LineKind::Detail
        };
        match (line.kind, previous) {
            // Some traces give the function in one line, and its file in the next.
            (LineKind::Frame, Some(previous)) if previous.is_function() => previous.demote(LineKind::Noise),
            (LineKind::Message | LineKind::Detail, Some(previous)) => line.continue_from(previous, is_listed_cause),
            _ => {}
        }
        let is_aside =
            text.starts_with('(') && text.find(')') == Some(text.len() - 1) && !line.signs.has(WordSign::Fault);
        if !line.is_prose() || begins_help || is_aside {
            line.demote(line.kind);
        }
        self.lines.push(line);
        self.mark_head_of_trace();
    }

    /// The message that belongs to a stack trace is an error, whatever its words are.
    fn mark_head_of_trace(&mut self) {
        const NEARBY: usize = 6;
        let start = self.lines.len().saturating_sub(NEARBY);
        let Some((newest, earlier)) = self.lines.split_at_mut(start).1.split_last_mut() else { return };
        let head = match newest.kind {
            LineKind::Message => {
                let mut trace = earlier.iter().rev().take_while(|line| !line.is_prose());
                trace.any(JudgedLine::precedes_its_error).then_some(newest)
            }
            LineKind::Frame if !newest.precedes_its_error() => {
                let is_first = earlier.iter().all(|line| line.is_prose() && !line.is_error());
                let is_after_heading = earlier.last().is_some_and(|line| line.signs.has(WordSign::Aftermath));
                if is_first || is_after_heading { earlier.iter_mut().rfind(|line| !line.is_heading()) } else { None }
            }
            _ => None,
        };
        if let Some(head) = head
            && head.kind == LineKind::Message
            && !head.is_routine()
            && !head.signs.has(WordSign::Aftermath)
        {
            head.weight = head.weight.max(LineWeight::Error);
        }
    }
}

impl JudgedLine {
    fn of_plain_text(text: &str) -> Self {
        let (level, message) = level_in(text).map_or((None, text), |(level, message)| (Some(level), message));
        let mut line = JudgedLine::new(text.to_owned(), message, level, names_exception(text));
        let start = text.trim_start_matches(|c: char| !c.is_alphabetic()).to_ascii_lowercase();
        line.is_cause =
            ["caused by", "cause:", "cause]", "root cause", "what():"].iter().any(|word| start.starts_with(word))
                || (line.has_exception && text.trim_start().starts_with("--->"));
        if line.is_cause && !line.is_heading() {
            line.weight = line.weight.max(LineWeight::Error);
        }
        line.time = LineTime::in_line(text);
        line
    }

    fn new(text: String, message: &str, level: Option<LogLevel>, has_exception: bool) -> Self {
        let signs = TextSigns::of(message);
        let weight = weigh(level, signs, has_exception);
        let shape = shape_of(message);
        let kind = LineKind::Message;
        JudgedLine { text, shape, kind, weight, level, signs, time: None, has_exception, is_cause: false }
    }

    fn continue_from(&mut self, previous: &mut JudgedLine, is_listed_cause: bool) {
        let is_unmarked = self.level.is_none() && self.time.is_none() && !self.signs.has(WordSign::Aftermath);
        let announces_message = previous.is_heading()
            && previous.weight >= LineWeight::Vague
            && !previous.signs.has(WordSign::Aftermath)
            && !previous.signs.has(WordSign::Fault);
        if is_listed_cause {
            self.is_cause = true;
            self.weight = LineWeight::Error;
        } else if is_unmarked && announces_message && !self.is_heading() {
            self.weight = previous.weight.max(LineWeight::Error);
            self.has_exception = true;
            previous.weight = LineWeight::Vague;
        } else if self.kind == LineKind::Detail && previous.is_routine() {
            self.level = previous.level;
            self.weight = self.weight.min(LineWeight::Hint);
        } else if self.kind == LineKind::Detail && !matches!(previous.weight, LineWeight::Vague | LineWeight::Complaint)
        {
            self.weight = self.weight.min(LineWeight::Complaint);
        }
    }

    fn demote(&mut self, kind: LineKind) {
        self.kind = kind;
        self.weight = LineWeight::Plain;
    }

    fn lists_causes(&self) -> bool {
        self.is_cause && (self.is_heading() || self.kind == LineKind::Detail)
    }

    fn is_function(&self) -> bool {
        let name = until(&self.text, |c| c == '(');
        let is_call = !name.contains([' ', ':']) && !self.has_exception && (name.contains('.') || name == "panic");
        self.kind == LineKind::Message && (is_call || name.starts_with("created by "))
    }

    /// Returns true for a frame of a trace that begins with the outermost call, and ends with the error.
    pub fn precedes_its_error(&self) -> bool {
        self.kind == LineKind::Frame && self.text.trim_start().starts_with("File ")
    }

    pub fn is_heading(&self) -> bool {
        self.text.trim_end().ends_with(':')
    }

    pub fn is_prose(&self) -> bool {
        matches!(self.kind, LineKind::Message | LineKind::Detail)
    }

    pub fn is_error(&self) -> bool {
        self.weight >= LineWeight::Complaint
    }

    pub fn is_independent_error(&self) -> bool {
        self.weight >= LineWeight::Error && !self.is_cause && !self.is_consequence()
    }

    /// Returns true if the line says that the exception above it has caused its own.
    pub fn is_consequence(&self) -> bool {
        self.has_exception && self.text.starts_with("Next ")
    }

    /// Returns true if the program itself calls the line a warning or less.
    pub fn is_routine(&self) -> bool {
        self.level.is_some_and(|level| level <= LogLevel::Warning)
    }

    pub fn is_start(&self) -> bool {
        self.kind == LineKind::Message && self.weight == LineWeight::Plain && self.signs.has(WordSign::Start)
    }

    /// Returns true for a line such as `panicked at src/main.rs:3:5:`, which gives the place of the error after it.
    pub fn is_position(&self) -> bool {
        self.kind == LineKind::Message && has_position(&self.text) && (self.is_heading() || !self.text.contains(' '))
    }
}

fn weigh(level: Option<LogLevel>, signs: TextSigns, has_exception: bool) -> LineWeight {
    let is_marked = has_exception || level.is_some_and(|level| level >= LogLevel::Error);
    if !is_marked && !signs.reports_trouble() {
        return LineWeight::Plain;
    }
    let has_fault = signs.has(WordSign::Fault);
    let says_little = signs.has(WordSign::Aftermath) || (!has_exception && signs.other_words < 2);
    match level {
        Some(LogLevel::Info | LogLevel::Warning) => LineWeight::Hint,
        None | Some(LogLevel::Error) if signs.has(WordSign::Tolerated) && !has_exception => LineWeight::Hint,
        _ if says_little && !has_fault => LineWeight::Vague,
        // An announcement of the end usually follows a more exact error.
        _ if signs.has(WordSign::Shutdown) && !has_exception => LineWeight::Complaint,
        Some(LogLevel::Fatal) => LineWeight::Fatal,
        _ if is_marked || has_fault => LineWeight::Error,
        _ => LineWeight::Complaint,
    }
}

/// Returns the level near the start of a line, and the text after it. A level is in capitals, or has punctuation.
fn level_in(line: &str) -> Option<(LogLevel, &str)> {
    const MOST_WORDS_BEFORE: usize = 7;
    if let [letter, b'0' | b'1', b'0'..=b'9', b'0'..=b'3', b'0'..=b'9', b' ', ..] = line.as_bytes() {
        let levels = [LogLevel::Info, LogLevel::Warning, LogLevel::Error, LogLevel::Fatal];
        return b"IWEF".iter().zip(levels).find(|(own, _)| *own == letter).map(|(_, level)| (level, line));
    }
    let words = line.split(|c: char| !c.is_alphanumeric() && !"_/-".contains(c));
    words.filter(|word| word.starts_with(char::is_alphabetic)).take(MOST_WORDS_BEFORE).find_map(|word| {
        let (before, after) = around(line, word);
        let level = LogLevel::named(if word.ends_with("Warning") { "warning" } else { word })?;
        let is_in_capitals = !word.contains(char::is_lowercase) && !before.ends_with(['"', '\'', '=']);
        let has_sign = after.starts_with([':', ']', '[', '>', '\t']) && !after.starts_with("::");
        let is_label =
            has_sign || before.ends_with("level=") || (level == LogLevel::Fatal && after.starts_with(" error"));
        // In `cannot load the user info: timeout`, the word is a part of the message.
        let is_in_message = TextSigns::of(before).reports_trouble() || names_exception(before);
        ((is_in_capitals || is_label) && !is_in_message).then_some((level, after))
    })
}

/// Returns true if a line has the type of an exception before its message, after it in brackets, or alone.
fn names_exception(line: &str) -> bool {
    line.split(|c| !is_in_key(c)).filter(|name| name.len() >= "Error".len()).any(|name| {
        let (before, after) = around(line, name);
        let last = name.rsplit('.').next().unwrap_or(name);
        let has_suffix = name != "Error" && ["Error", "Exception"].iter().any(|suffix| last.ends_with(suffix));
        let is_class = last.starts_with(char::is_uppercase) && !last.ends_with("Warning");
        let is_qualified = is_class && name.len() > last.len() && last.contains(char::is_lowercase);
        if after == ")" {
            return (has_suffix && before.ends_with(" (")) || (is_class && before.ends_with("::"));
        }
        let is_alone = after.is_empty()
            && !before.ends_with('/')
            && !(before.starts_with(' ') && before.contains(char::is_alphabetic));
        let has_message = after.starts_with(": ") || after.starts_with(" [");
        (has_suffix && (is_alone || has_message)) || (is_qualified && before.is_empty() && has_message)
    })
}
