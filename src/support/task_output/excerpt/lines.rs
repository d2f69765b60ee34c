//! Judges how much each line of a task's stdout or stderr says about a failure.
//!
//! Each line gets a *kind*, which is its role in the layout, and a *weight*, which is how serious it is. The weight
//! comes from the line's log level and from its *signs*, the known phrases that it contains. A *fault* is a phrase that
//! says what is wrong, such as "not found". *Aftermath* is a phrase that only reports the result of an earlier error.
//! The neighbouring lines can then raise or lower the weight.

use raftscope_client::hiding::signs::{LogLevel, TextSigns, WordSign};
use raftscope_client::hiding::syntax::{around, is_in_key, until};

use super::frames::{has_source_location, is_frame};
use super::record::StructuredLine;
use super::times::LineTime;
use crate::support::task_output::text::shape_of;

/// How much a line says about a failure, from least to most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LineWeight {
    /// The line reports no problem.
    Plain,
    /// The line mentions a problem, but only as a warning or a note.
    Hint,
    /// The line says that the program has failed, but not why.
    Vague,
    /// The line has the words of an error, but neither a level nor a known fault.
    Complaint,
    /// The line reports an error by its level, an exception or a fault.
    Error,
    /// The line has a fatal level.
    Fatal,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LineKind {
    /// A line that begins a message.
    Message,
    /// An indented line that continues a message.
    Detail,
    /// A frame of a stack trace.
    Frame,
    /// A line that explains nothing, such as the source code under a frame or a part of a help text.
    Noise,
}

pub(super) struct JudgedLine {
    pub text: String,
    /// The message without its numbers and IDs, by which a repeated line is recognised.
    pub shape: String,
    pub kind: LineKind,
    pub weight: LineWeight,
    pub level: Option<LogLevel>,
    pub signs: TextSigns,
    pub time: Option<LineTime>,
    /// The line names the type of an exception, or has a field with an error.
    pub has_exception: bool,
    /// The line gives the cause of an error above it.
    pub is_cause: bool,
}

/// Judges each line of a stream. Lines without letters or digits are dropped.
pub(super) fn judge_lines(text: &str) -> Vec<JudgedLine> {
    let mut reader = LineReader::default();
    for line in text.lines() {
        match StructuredLine::parse(line) {
            Some(record) => reader.add_structured(&record),
            None => reader.add_plain(line),
        }
    }
    reader.lines
}

#[derive(Default)]
struct LineReader {
    lines: Vec<JudgedLine>,
    /// True while the lines belong to a program's help text.
    is_in_help: bool,
}

impl LineReader {
    /// Adds a line in JSON or logfmt, followed by the further lines that its fields contain, such as a stack trace.
    fn add_structured(&mut self, record: &StructuredLine) {
        let statement = record.statement();
        let mut judged = JudgedLine::new(record.text(), &statement, record.level(), record.has_error());
        judged.time = record.time().and_then(LineTime::in_field);
        // A stack trace inside a warning must not turn the warning into an error.
        let max_weight = if judged.is_routine() { LineWeight::Hint } else { LineWeight::Fatal };
        let first = self.lines.len();
        self.lines.push(judged);
        // A stack trace begins by repeating the error.
        let is_repeat = |line: &&str| line.split_once(": ").is_some_and(|(_, message)| statement.ends_with(message));
        for further in record.further_lines().skip_while(is_repeat) {
            self.add_plain(further);
        }
        for line in self.lines.iter_mut().skip(first) {
            line.weight = line.weight.min(max_weight);
        }
    }

    fn add_plain(&mut self, text: &str) {
        let text = without_left_border(text);
        let is_border = text.trim_start().starts_with("+-");
        if !text.contains(char::is_alphanumeric) || is_border {
            return;
        }
        let mut line = JudgedLine::of_plain_text(text);
        let start = text.trim_start().to_ascii_lowercase();
        let is_indented = start.len() < text.len();

        let begins_help = ["usage:", "usage of ", "options:", "flags:"].iter().any(|word| start.starts_with(word));
        let ends_help = !is_indented && (line.is_error() || line.level.is_some());
        self.is_in_help = begins_help || (self.is_in_help && !ends_help);

        let previous = self.lines.last();
        let follows_trace = previous.is_some_and(|previous| !previous.is_prose());
        let is_listed_cause = is_indented && previous.is_some_and(JudgedLine::lists_causes);
        // A numbered cause, such as `0: cannot read the file`, can look like a numbered frame.
        let is_numbered_cause = is_listed_cause && start.starts_with(char::is_numeric);
        line.kind = if is_frame(text) && !is_numbered_cause {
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

        match (line.kind, self.lines.last_mut()) {
            // Some traces give the function in one line, and its file in the next.
            (LineKind::Frame, Some(previous)) if previous.is_function() => {
                previous.kind = LineKind::Noise;
                previous.weight = LineWeight::Plain;
            }
            (LineKind::Message | LineKind::Detail, Some(previous)) => line.continue_from(previous, is_listed_cause),
            _ => {}
        }
        let is_in_parentheses = text.starts_with('(') && text.find(')') == Some(text.len() - 1);
        if !line.is_prose() || begins_help || (is_in_parentheses && !line.names_fault()) {
            line.weight = LineWeight::Plain;
        }
        self.lines.push(line);
        self.raise_message_of_trace();
    }

    /// Raises the message that belongs to a stack trace to an error, whatever its words are.
    fn raise_message_of_trace(&mut self) {
        if let Some(message) = self.message_of_trace()
            && message.kind == LineKind::Message
            && !message.is_routine()
            && !message.signs.has(WordSign::Aftermath)
        {
            message.weight = message.weight.max(LineWeight::Error);
        }
    }

    /// Returns the message that belongs to a stack trace, if the newest line shows which one that is.
    fn message_of_trace(&mut self) -> Option<&mut JudgedLine> {
        const NEARBY_LINES: usize = 6;
        let start = self.lines.len().saturating_sub(NEARBY_LINES);
        let (newest, earlier) = self.lines.get_mut(start..)?.split_last_mut()?;
        match newest.kind {
            // Some traces end with their message.
            LineKind::Message => {
                let mut trace = earlier.iter().rev().take_while(|line| !line.is_prose());
                if trace.any(JudgedLine::precedes_its_error) { Some(newest) } else { None }
            }
            // Other traces follow their message, sometimes with a heading in between.
            LineKind::Frame if !newest.precedes_its_error() => {
                let has_no_error_yet = earlier.iter().all(|line| line.is_prose() && !line.is_error());
                let is_after_heading = earlier.last().is_some_and(|line| line.signs.has(WordSign::Aftermath));
                if has_no_error_yet || is_after_heading {
                    earlier.iter_mut().rfind(|line| !line.is_heading())
                } else {
                    None
                }
            }
            _ => None,
        }
    }
}

/// Removes the indented `|` that a nested trace can have along its left side.
fn without_left_border(line: &str) -> &str {
    line.strip_prefix("  ").and_then(|indented| indented.trim_start().strip_prefix("| ")).unwrap_or(line)
}

impl JudgedLine {
    fn of_plain_text(text: &str) -> Self {
        let (level, message) = match level_in(text) {
            Some((level, message)) => (Some(level), message),
            None => (None, text),
        };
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

    /// Adjusts this line, and possibly the previous one, if this line continues the previous one.
    fn continue_from(&mut self, previous: &mut JudgedLine, is_listed_cause: bool) {
        let is_unmarked = self.level.is_none() && self.time.is_none() && !self.signs.has(WordSign::Aftermath);
        let announces_message = previous.is_heading()
            && previous.weight >= LineWeight::Vague
            && !previous.signs.has(WordSign::Aftermath)
            && !previous.names_fault();
        if is_listed_cause {
            self.is_cause = true;
            self.weight = LineWeight::Error;
        } else if is_unmarked && announces_message && !self.is_heading() {
            // The previous line was a heading such as `Error:`, and this line has its message.
            self.weight = previous.weight.max(LineWeight::Error);
            self.has_exception = true;
            previous.weight = LineWeight::Vague;
        } else if self.kind == LineKind::Detail && previous.is_routine() {
            // The details of a warning are no more serious than the warning.
            self.level = previous.level;
            self.weight = self.weight.min(LineWeight::Hint);
        } else if self.kind == LineKind::Detail && !matches!(previous.weight, LineWeight::Vague | LineWeight::Complaint)
        {
            // A detail is at most a complaint, unless it follows a message that says little.
            self.weight = self.weight.min(LineWeight::Complaint);
        }
    }

    /// Returns true for a heading such as `Caused by:`, and for the indented causes under it.
    fn lists_causes(&self) -> bool {
        self.is_cause && (self.is_heading() || self.kind == LineKind::Detail)
    }

    /// Returns true if the line looks like the function of a frame, as in `main.main()`.
    fn is_function(&self) -> bool {
        let name = until(&self.text, |c| c == '(');
        let is_call = !name.contains([' ', ':']) && !self.has_exception && (name.contains('.') || name == "panic");
        self.kind == LineKind::Message && (is_call || name.starts_with("created by "))
    }

    /// Returns true for a frame of a trace that begins with the outermost call, and ends with the error.
    pub fn precedes_its_error(&self) -> bool {
        self.kind == LineKind::Frame && self.text.trim_start().starts_with("File ")
    }

    /// Returns true if the line ends with a colon, and so announces what follows.
    pub fn is_heading(&self) -> bool {
        self.text.trim_end().ends_with(':')
    }

    /// Returns true for a message or one of its details, as opposed to a part of a trace or of a help text.
    pub fn is_prose(&self) -> bool {
        matches!(self.kind, LineKind::Message | LineKind::Detail)
    }

    pub fn is_error(&self) -> bool {
        self.weight >= LineWeight::Complaint
    }

    pub fn names_fault(&self) -> bool {
        self.signs.has(WordSign::Fault)
    }

    /// Returns true if the line says what is wrong, with an exception or a fault.
    pub fn is_specific(&self) -> bool {
        self.has_exception || self.names_fault()
    }

    /// Returns true for an error that is neither the cause nor the consequence of an error above it.
    pub fn is_independent_error(&self) -> bool {
        self.weight >= LineWeight::Error && !self.is_cause && !self.is_consequence()
    }

    /// Returns true if the line says that its exception was caused by the exception above it.
    pub fn is_consequence(&self) -> bool {
        self.has_exception && self.text.starts_with("Next ")
    }

    /// Returns true if the program logged the line as a warning or at a lower level.
    pub fn is_routine(&self) -> bool {
        self.level.is_some_and(|level| level <= LogLevel::Warning)
    }

    /// Returns true if the program announces its start in this line.
    pub fn is_start(&self) -> bool {
        self.kind == LineKind::Message && self.weight == LineWeight::Plain && self.signs.has(WordSign::Start)
    }

    /// Returns true for a line such as `panicked at src/main.rs:3:5:`, which gives the location of the next error.
    pub fn is_source_location(&self) -> bool {
        self.kind == LineKind::Message
            && has_source_location(&self.text)
            && (self.is_heading() || !self.text.contains(' '))
    }
}

fn weigh(level: Option<LogLevel>, signs: TextSigns, has_exception: bool) -> LineWeight {
    let is_marked_as_error = has_exception || level.is_some_and(|level| level >= LogLevel::Error);
    if !is_marked_as_error && !signs.reports_trouble() {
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
        _ if is_marked_as_error || has_fault => LineWeight::Error,
        _ => LineWeight::Complaint,
    }
}

/// Returns the log level near the start of a line, and the message that follows it.
fn level_in(line: &str) -> Option<(LogLevel, &str)> {
    const MAX_WORDS_SEARCHED: usize = 7;
    // In the format of glog, a line begins with the level's letter, the month and the day, as in `E0105 `.
    if let [letter, b'0' | b'1', b'0'..=b'9', b'0'..=b'3', b'0'..=b'9', b' ', ..] = line.as_bytes() {
        let level = match letter {
            b'I' => LogLevel::Info,
            b'W' => LogLevel::Warning,
            b'E' => LogLevel::Error,
            b'F' => LogLevel::Fatal,
            _ => return None,
        };
        return Some((level, line));
    }
    let words = line.split(|c: char| !c.is_alphanumeric() && !"_/-".contains(c));
    words
        .filter(|word| word.starts_with(char::is_alphabetic))
        .take(MAX_WORDS_SEARCHED)
        .find_map(|word| level_at(line, word))
}

/// Returns the level that `word` gives its line, and the text after it. `word` must be a slice of `line`. It counts as
/// a level only if it is in capitals or is marked as a label, for example by a colon.
fn level_at<'l>(line: &'l str, word: &'l str) -> Option<(LogLevel, &'l str)> {
    let (before, after) = around(line, word);
    let level = LogLevel::named(if word.ends_with("Warning") { "warning" } else { word })?;
    let is_in_capitals = !word.contains(char::is_lowercase) && !before.ends_with(['"', '\'', '=']);
    let has_punctuation = after.starts_with([':', ']', '[', '>', '\t']) && !after.starts_with("::");
    let is_label =
        has_punctuation || before.ends_with("level=") || (level == LogLevel::Fatal && after.starts_with(" error"));
    // In `cannot load the user info: timeout`, the word is a part of the message.
    let is_in_message = TextSigns::of(before).reports_trouble() || names_exception(before);
    ((is_in_capitals || is_label) && !is_in_message).then_some((level, after))
}

/// Returns true if a line has the type of an exception before its message, after it in parentheses, or alone.
fn names_exception(line: &str) -> bool {
    line.split(|c| !is_in_key(c)).any(|name| name.len() >= "Error".len() && is_exception_type(line, name))
}

/// Returns true if `name`, which must be a slice of `line`, is used there as the type of an exception.
fn is_exception_type(line: &str, name: &str) -> bool {
    let (before, after) = around(line, name);
    let last_part = name.rsplit('.').next().unwrap_or(name);
    let has_error_suffix = name != "Error" && ["Error", "Exception"].iter().any(|suffix| last_part.ends_with(suffix));
    let is_class = last_part.starts_with(char::is_uppercase) && !last_part.ends_with("Warning");
    // The type can follow the message, as in `no such key (KeyError)` or `no such file (Errno::ENOENT)`.
    if after == ")" {
        return (has_error_suffix && before.ends_with(" (")) || (is_class && before.ends_with("::"));
    }
    let is_qualified_class = is_class && name.len() > last_part.len() && last_part.contains(char::is_lowercase);
    // A name at the end of a path or of indented source code is not an exception that was thrown.
    let ends_source_code = before.starts_with(' ') && before.contains(char::is_alphabetic);
    let is_alone = after.is_empty() && !before.ends_with('/') && !ends_source_code;
    let has_message = after.starts_with(": ") || after.starts_with(" [");
    (has_error_suffix && (is_alone || has_message)) || (is_qualified_class && before.is_empty() && has_message)
}
