//! Chooses the lines that explain why a task failed.
//!
//! `lines.rs` judges each line, with `record.rs`, `frames.rs` and `times.rs`. `failure.rs` finds the last failure of a
//! stream. This file compares the two streams, and ranks the lines so that a caller can keep as few as it has room for.

mod failure;
mod frames;
mod lines;
mod record;
#[cfg(test)]
mod tests;
mod times;

use foldhash::HashSet;
use raftscope_client::hiding::signs::{TextSigns, WordSign};

use super::BothStreams;
use super::text::{LONGEST_READ, printable, shape_of};
use failure::{LONGEST_PAUSE, StreamFailure};
use lines::{JudgedLine, LineKind, LineWeight, judge_lines};
pub use times::RunPeriod;

/// An excerpt has at most this many lines from both streams together.
pub const MOST_LINES: usize = 8;
/// The short form has room for the best line, its cause and its frame.
pub const SHORT_LINES: usize = 3;
const LAST_LINES: usize = 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RankedLine {
    /// It is escaped and shortened.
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
    /// The end of the stream, whichever run has printed it.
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

/// Chooses the excerpt from streams whose secrets are already hidden. `run` is the run in question, if it is known.
pub fn choose_excerpt(streams: BothStreams<&str>, run: Option<RunPeriod>) -> BothStreams<StreamExcerpt> {
    let [stderr_text, stdout_text] = [streams.stderr, streams.stdout].map(end_of);
    let [stderr_lines, stdout_lines] = [stderr_text, stdout_text].map(judge_lines);
    let mut times = stderr_lines.iter().chain(&stdout_lines).filter_map(|line| line.time);
    let run = run.filter(|run| times.any(|time| run.is_confirmed_by(time)));
    let stderr = JudgedStream::new(StreamName::Stderr, &stderr_lines, run);
    let stdout = JudgedStream::new(StreamName::Stdout, &stdout_lines, run);
    let (first, second) = if stdout.says_more_than(&stderr) { (stdout, stderr) } else { (stderr, stdout) };
    let mut seen = HashSet::default();
    let distinct = ranked_lines(&first, &second).into_iter().filter(|one| seen.insert(shape_of(&one.line.text)));
    let mut chosen: Vec<_> = distinct.take(MOST_LINES).enumerate().collect();
    chosen.sort_by_key(|(_, one)| one.position);
    let excerpt_of = |name: StreamName, text: &str| {
        let own = chosen.iter().filter(|(_, one)| one.stream == name);
        StreamExcerpt {
            lines: own.map(|(rank, one)| RankedLine { text: printable(&one.line.text), rank: *rank }).collect(),
            has_reason: first.name == name && first.failure.is_some(),
            last_lines: last_lines(text),
            condensed_lines: condensed_lines(text),
        }
    };
    BothStreams {
        stderr: excerpt_of(StreamName::Stderr, stderr_text),
        stdout: excerpt_of(StreamName::Stdout, stdout_text),
    }
}

/// Returns the first lines of a check's response whose secrets are hidden. Those that mention trouble rank best.
pub fn first_lines(response: &str, most: usize) -> Vec<RankedLine> {
    let lines = response.lines().filter(|line| !line.trim().is_empty()).take(most);
    let mut lines: Vec<_> = lines.map(|line| RankedLine { text: printable(line), rank: 0 }).collect();
    let mut best = Vec::from_iter(&mut lines);
    best.sort_by_key(|line| !TextSigns::of(&line.text).reports_trouble());
    for (rank, line) in best.into_iter().enumerate() {
        line.rank = rank;
    }
    lines
}

/// Returns true if the end of a log has a stack trace or a help text, but not the error that came before it.
pub fn needs_longer_read(text: &str) -> bool {
    let lines = judge_lines(end_of(text));
    !lines.iter().any(JudgedLine::is_error) && lines.iter().any(|line| line.kind != LineKind::Message)
}

fn end_of(text: &str) -> &str {
    (text.len().saturating_sub(2 * LONGEST_READ)..text.len()).find_map(|start| text.get(start..)).unwrap_or_default()
}

fn last_lines(text: &str) -> Vec<String> {
    let last: Vec<_> = text.lines().rev().filter(|line| !line.trim().is_empty()).take(LAST_LINES).collect();
    last.into_iter().rev().map(printable).collect()
}

/// Lines that differ only in their digits count once. Indented lines are dropped if they would push out others.
fn condensed_lines(text: &str) -> Vec<String> {
    let mut seen = HashSet::default();
    let lines = text.lines().rev().map(str::trim_end).filter(|line| !line.is_empty());
    let mut last: Vec<_> = lines.filter(|line| seen.insert(line.replace(char::is_numeric, ""))).collect();
    let is_indented = |line: &&str| line.starts_with(char::is_whitespace);
    if last.len() > LAST_LINES && !last.iter().all(is_indented) {
        last.retain(|line| !is_indented(line));
    }
    last.into_iter().take(LAST_LINES).rev().map(printable).collect()
}

fn ranked_lines<'l>(first: &JudgedStream<'l>, second: &JudgedStream<'l>) -> Vec<ChosenLine<'l>> {
    let mut ends: Vec<_> =
        [first, second].into_iter().flat_map(|stream| stream.end().into_iter().enumerate()).collect();
    ends.sort_by_key(|(distance, _)| *distance);
    let ends = ends.into_iter().map(|(_, line)| line);
    let Some(failure) = &first.failure else { return ends.collect() };
    let mut chosen = first.choose(failure.essentials());
    match &second.failure {
        Some(other) if other.best.is_error() && !other.is_old() && !is_later(failure, other) => {
            chosen.extend(second.choose(other.essentials()));
        }
        // A program can give its reason in plain words, after an error that did no harm.
        None if (second.name == StreamName::Stderr || !failure.best.is_error()) && !second.has_only_routine_end() => {
            chosen.extend(second.end().into_iter().take(1));
        }
        _ => {}
    }
    if !failure.is_old() {
        chosen.extend(first.choose(failure.context()));
    }
    if failure.is_old() || !failure.best.is_error() {
        chosen.extend(ends);
    }
    chosen
}

fn is_later(one: &StreamFailure<'_>, other: &StreamFailure<'_>) -> bool {
    one.best.time.zip(other.best.time).is_some_and(|(one, other)| one.second - other.second > LONGEST_PAUSE)
}

impl<'l> JudgedStream<'l> {
    fn new(name: StreamName, lines: &'l [JudgedLine], run: Option<RunPeriod>) -> Self {
        let lines = run.map_or(lines, |run| lines_of_run(lines, run));
        JudgedStream { name, lines, failure: StreamFailure::find(lines) }
    }

    fn says_more_than(&self, other: &Self) -> bool {
        let strength = |failure: &StreamFailure<'_>| {
            let best = failure.best;
            let is_exact = best.has_exception || best.signs.has(WordSign::Fault);
            (!failure.is_old(), best.weight, best.has_exception || best.level.is_some(), is_exact)
        };
        match (&self.failure, &other.failure) {
            (Some(own), Some(others)) if own.best.is_error() && is_later(own, others) => true,
            (Some(own), Some(others)) if others.best.is_error() && is_later(others, own) => false,
            (Some(own), Some(others)) => strength(own) > strength(others),
            (None, None) => other.has_only_routine_end() && !self.has_only_routine_end(),
            (own, _) => own.is_some(),
        }
    }

    /// Returns true if the stream is empty, or ends with a warning or a note. A line in brackets only adds to that.
    fn has_only_routine_end(&self) -> bool {
        let last = self.lines.iter().rfind(|line| line.kind == LineKind::Message && !line.text.starts_with('('));
        last.is_none_or(JudgedLine::is_routine)
    }

    fn choose(&self, positions: impl IntoIterator<Item = usize>) -> Vec<ChosenLine<'l>> {
        let line_at = |position| Some(ChosenLine { stream: self.name, position, line: self.lines.get(position)? });
        positions.into_iter().filter_map(line_at).collect()
    }

    /// Returns the last distinct lines, with the last one first. A warning about trouble among them comes second.
    fn end(&self) -> Vec<ChosenLine<'l>> {
        let has_prose = self.lines.iter().any(JudgedLine::is_prose);
        let mut seen = HashSet::default();
        let mut last = self.choose((0..self.lines.len()).rev());
        last.retain(|one| (one.line.is_prose() || !has_prose) && seen.insert(shape_of(&one.line.text)));
        last.truncate(MOST_LINES);
        if let Some((_, others)) = last.split_first_mut() {
            others.sort_by_key(|one| one.line.weight == LineWeight::Plain);
        }
        last
    }
}

/// Removes the lines whose times show that another run has printed them.
fn lines_of_run(lines: &[JudgedLine], run: RunPeriod) -> &[JudgedLine] {
    let end = lines.iter().position(|line| line.time.is_some_and(|time| run.is_over_at(time)));
    let lines = lines.split_at(end.unwrap_or(lines.len())).0;
    let Some(earlier) = lines.iter().rposition(|line| line.time.is_some_and(|time| time.second < run.start)) else {
        return lines;
    };
    let later = lines.split_at(earlier + 1).1;
    later.split_at(later.iter().position(|line| line.time.is_some()).unwrap_or(0)).1
}
