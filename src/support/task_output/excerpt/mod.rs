//! Chooses the lines that explain why a task failed.
//!
//! `lines.rs` judges each line, with the help of `record.rs`, `frames.rs` and `times.rs`. `failure.rs` finds the last
//! failure in stdout or in stderr, and its *best line*, which explains most. This file compares the two streams, and
//! ranks the lines so that a caller can keep as few as it has room for.

mod failure;
mod frames;
mod lines;
mod record;
#[cfg(test)]
mod tests;
mod times;

use foldhash::HashSet;
use raftscope_client::hiding::signs::TextSigns;

use super::BothStreams;
use super::text::{LONGEST_READ, printable, shape_of};
use failure::{MAX_PAUSE_SECONDS, StreamFailure};
use lines::{JudgedLine, LineKind, LineWeight, judge_lines};
pub use times::RunPeriod;

/// An excerpt has at most this many lines from both streams together.
pub const MOST_LINES: usize = 8;
/// The length of the shortest excerpt, which has room for the best line, its cause and its frame.
pub const SHORT_LINES: usize = 3;
/// The number of lines that are kept of the end of each stream.
const LAST_LINES: usize = 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RankedLine {
    /// The line, escaped and shortened.
    pub text: String,
    /// The best line of both streams has rank 0.
    pub rank: usize,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamExcerpt {
    /// The chosen lines, in the order in which they were printed.
    pub lines: Vec<RankedLine>,
    /// True if this stream has the best line, and that line reports an error.
    pub has_reason: bool,
    /// The end of the stream, no matter which run of the task printed it.
    pub last_lines: Vec<String>,
    /// The end of the stream without repeated lines and long stack traces.
    pub condensed_lines: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum StreamName {
    Stderr,
    Stdout,
}

struct JudgedStream<'l> {
    name: StreamName,
    lines: &'l [JudgedLine],
    failure: Option<StreamFailure<'l>>,
}

struct ChosenLine<'l> {
    stream: StreamName,
    position: usize,
    line: &'l JudgedLine,
}

/// Chooses the excerpt from streams whose secrets are already hidden. If `run` is given, the lines of the task's other
/// runs are left out, provided that the times in the log can be compared with it.
pub fn choose_excerpt(streams: BothStreams<&str>, run: Option<RunPeriod>) -> BothStreams<StreamExcerpt> {
    let stderr_text = end_of(streams.stderr);
    let stdout_text = end_of(streams.stdout);
    let stderr_lines = judge_lines(stderr_text);
    let stdout_lines = judge_lines(stdout_text);
    let mut times = stderr_lines.iter().chain(&stdout_lines).filter_map(|line| line.time);
    let confirmed_run = run.filter(|run| times.any(|time| run.is_confirmed_by(time)));
    let stderr = JudgedStream::new(StreamName::Stderr, &stderr_lines, confirmed_run);
    let stdout = JudgedStream::new(StreamName::Stdout, &stdout_lines, confirmed_run);
    let (primary, secondary) = if stdout.says_more_than(&stderr) { (stdout, stderr) } else { (stderr, stdout) };

    let best_first = distinct_lines(candidate_lines(&primary, &secondary));
    let mut ranked: Vec<_> = best_first.into_iter().enumerate().collect();
    ranked.sort_by_key(|(_, chosen)| chosen.position);
    let excerpt_of = |name: StreamName, text: &str| {
        let in_stream = ranked.iter().filter(|(_, chosen)| chosen.stream == name);
        StreamExcerpt {
            lines: in_stream
                .map(|(rank, chosen)| RankedLine { text: printable(&chosen.line.text), rank: *rank })
                .collect(),
            has_reason: primary.name == name && primary.failure.is_some(),
            last_lines: last_lines(text),
            condensed_lines: condensed_lines(text),
        }
    };
    BothStreams {
        stderr: excerpt_of(StreamName::Stderr, stderr_text),
        stdout: excerpt_of(StreamName::Stdout, stdout_text),
    }
}

/// Returns the first [`MOST_LINES`] lines that differ in more than their numbers and IDs.
fn distinct_lines<'l>(lines: impl IntoIterator<Item = ChosenLine<'l>>) -> Vec<ChosenLine<'l>> {
    let mut shapes = HashSet::default();
    let mut distinct = Vec::new();
    for chosen in lines {
        if distinct.len() == MOST_LINES {
            break;
        }
        if shapes.insert(shape_of(&chosen.line.text)) {
            distinct.push(chosen);
        }
    }
    distinct
}

/// Returns the first lines of a health check's response, whose secrets must already be hidden. Lines that mention a
/// problem get the best ranks.
pub fn first_lines(response: &str, max_lines: usize) -> Vec<RankedLine> {
    let lines = response.lines().filter(|line| !line.trim().is_empty()).take(max_lines);
    let mut lines: Vec<_> = lines.map(|line| RankedLine { text: printable(line), rank: 0 }).collect();
    let mut best_first: Vec<_> = lines.iter_mut().collect();
    best_first.sort_by_key(|line| !TextSigns::of(&line.text).reports_trouble());
    for (rank, line) in best_first.into_iter().enumerate() {
        line.rank = rank;
    }
    lines
}

/// Returns true if the end of a log has a stack trace or a help text, but not the error that came before it.
pub fn needs_longer_read(text: &str) -> bool {
    let lines = judge_lines(end_of(text));
    !lines.iter().any(JudgedLine::is_error) && lines.iter().any(|line| line.kind != LineKind::Message)
}

/// Returns at most the last `2 * LONGEST_READ` bytes of a text, starting at a character boundary.
fn end_of(text: &str) -> &str {
    let earliest = text.len().saturating_sub(2 * LONGEST_READ);
    (earliest..text.len()).find_map(|start| text.get(start..)).unwrap_or_default()
}

fn last_lines(text: &str) -> Vec<String> {
    let last: Vec<_> = text.lines().rev().filter(|line| !line.trim().is_empty()).take(LAST_LINES).collect();
    last.into_iter().rev().map(printable).collect()
}

/// Returns the last lines of a text. Lines that differ only in their digits count once, and indented lines are dropped
/// if they would push out others.
fn condensed_lines(text: &str) -> Vec<String> {
    let mut seen = HashSet::default();
    let mut last = Vec::new();
    for line in text.lines().rev().map(str::trim_end) {
        if !line.is_empty() && seen.insert(line.replace(char::is_numeric, "")) {
            last.push(line);
        }
    }
    let is_indented = |line: &&str| line.starts_with(char::is_whitespace);
    if last.len() > LAST_LINES && !last.iter().all(is_indented) {
        last.retain(|line| !is_indented(line));
    }
    last.into_iter().take(LAST_LINES).rev().map(printable).collect()
}

/// Returns the lines that could be quoted, with the best first and possibly with repeats. `primary` is the stream that
/// says more about the failure.
fn candidate_lines<'l>(primary: &JudgedStream<'l>, secondary: &JudgedStream<'l>) -> Vec<ChosenLine<'l>> {
    let Some(failure) = &primary.failure else { return alternating_ends(primary, secondary) };
    let mut chosen = primary.choose(failure.essentials());
    match &secondary.failure {
        Some(second_failure) => {
            if second_failure.best.is_error() && !second_failure.is_old() && !is_much_later(failure, second_failure) {
                chosen.extend(secondary.choose(second_failure.essentials()));
            }
        }
        None => {
            // A program can give its reason in plain words, after an error that did no harm.
            let may_have_reason = secondary.name == StreamName::Stderr || !failure.best.is_error();
            if may_have_reason && !secondary.has_only_routine_end() {
                chosen.extend(secondary.end().into_iter().take(1));
            }
        }
    }
    if !failure.is_old() {
        chosen.extend(primary.choose(failure.context()));
    }
    if failure.is_old() || !failure.best.is_error() {
        chosen.extend(alternating_ends(primary, secondary));
    }
    chosen
}

/// Returns the last lines of both streams, taking one line from each in turn.
fn alternating_ends<'l>(primary: &JudgedStream<'l>, secondary: &JudgedStream<'l>) -> Vec<ChosenLine<'l>> {
    let mut ends: Vec<_> =
        [primary, secondary].into_iter().flat_map(|stream| stream.end().into_iter().enumerate()).collect();
    ends.sort_by_key(|(turn, _)| *turn);
    ends.into_iter().map(|(_, line)| line).collect()
}

/// Returns true if the times show that `failure` happened so long after `earlier` that the two are unrelated.
fn is_much_later(failure: &StreamFailure<'_>, earlier: &StreamFailure<'_>) -> bool {
    match (failure.best.time, earlier.best.time) {
        (Some(time), Some(earlier_time)) => time.second - earlier_time.second > MAX_PAUSE_SECONDS,
        _ => false,
    }
}

/// Rates how well a failure explains why the task ended. The fields are compared in order, and greater is better.
#[derive(PartialEq, PartialOrd)]
struct FailureStrength {
    is_recent: bool,
    weight: LineWeight,
    has_exception_or_level: bool,
    is_specific: bool,
}

impl FailureStrength {
    fn of(failure: &StreamFailure<'_>) -> Self {
        let best = failure.best;
        FailureStrength {
            is_recent: !failure.is_old(),
            weight: best.weight,
            has_exception_or_level: best.has_exception || best.level.is_some(),
            is_specific: best.is_specific(),
        }
    }
}

impl<'l> JudgedStream<'l> {
    fn new(name: StreamName, lines: &'l [JudgedLine], run: Option<RunPeriod>) -> Self {
        let lines = run.map_or(lines, |run| lines_of_run(lines, run));
        JudgedStream { name, lines, failure: StreamFailure::find(lines) }
    }

    /// Returns true if this stream is more likely than `other` to have the reason why the task ended.
    fn says_more_than(&self, other: &Self) -> bool {
        match (&self.failure, &other.failure) {
            (Some(failure), Some(rival)) => {
                if failure.best.is_error() && is_much_later(failure, rival) {
                    return true;
                }
                if rival.best.is_error() && is_much_later(rival, failure) {
                    return false;
                }
                FailureStrength::of(failure) > FailureStrength::of(rival)
            }
            (Some(_), None) => true,
            (None, Some(_)) => false,
            (None, None) => other.has_only_routine_end() && !self.has_only_routine_end(),
        }
    }

    /// Returns true if the stream has no message, or ends with a warning or a note. Lines in parentheses are ignored.
    fn has_only_routine_end(&self) -> bool {
        let last = self.lines.iter().rfind(|line| line.kind == LineKind::Message && !line.text.starts_with('('));
        last.is_none_or(JudgedLine::is_routine)
    }

    fn choose(&self, positions: impl IntoIterator<Item = usize>) -> Vec<ChosenLine<'l>> {
        let line_at = |position| Some(ChosenLine { stream: self.name, position, line: self.lines.get(position)? });
        positions.into_iter().filter_map(line_at).collect()
    }

    /// Returns the last distinct lines, with the very last one first. Of the others, those that mention a problem come
    /// before the rest.
    fn end(&self) -> Vec<ChosenLine<'l>> {
        let has_prose = self.lines.iter().any(JudgedLine::is_prose);
        let backwards = self.choose((0..self.lines.len()).rev());
        let mut last = distinct_lines(backwards.into_iter().filter(|chosen| chosen.line.is_prose() || !has_prose));
        if let Some((_, earlier)) = last.split_first_mut() {
            earlier.sort_by_key(|chosen| chosen.line.weight == LineWeight::Plain);
        }
        last
    }
}

/// Removes the lines whose times show that another run has printed them.
fn lines_of_run(lines: &[JudgedLine], run: RunPeriod) -> &[JudgedLine] {
    let end = lines.iter().position(|line| line.time.is_some_and(|time| run.is_over_at(time)));
    let (lines, _later_runs) = lines.split_at(end.unwrap_or(lines.len()));
    let Some(last_earlier) = lines.iter().rposition(|line| line.time.is_some_and(|time| time.second < run.start))
    else {
        return lines;
    };
    let (_earlier_runs, lines) = lines.split_at(last_earlier + 1);
    // Lines without a time still belong to the earlier run, unless no line with a time follows them.
    let start = lines.iter().position(|line| line.time.is_some()).unwrap_or(0);
    let (_rest_of_earlier_run, lines) = lines.split_at(start);
    lines
}
