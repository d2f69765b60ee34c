//! What a failing task has printed, and what a failing check has answered. No ledger or metric stores it.

use foldhash::HashMap;
use serde::Serialize;

use super::problem::Problem;
use crate::cluster::words::health_check;
use crate::fsm::id::Id;
use crate::support::task_output::shape_of;

/// The allocation whose output says more about a problem.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct OutputSource {
    pub alloc: Id,
    pub tasks: Vec<String>,
    pub run: QuotedRun,
}

impl OutputSource {
    pub const MOST_TASKS: usize = 3;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QuotedRun {
    LastFailed,
    Newest,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum OutputOrigin {
    Stderr,
    Stdout,
    /// The response of a health check.
    Check,
}

/// In all lines, the secrets that could be recognised are hidden, and control characters are escaped.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct QuotedOutput {
    /// The short ID of the allocation.
    pub allocation: String,
    pub origin: OutputOrigin,
    /// The name of the task or of the check.
    pub name: String,
    /// The condensed end of a stream, or the start of a response. It is never empty, and only JSON has it.
    pub lines: Vec<String>,
    /// The lines that were chosen to explain the failure.
    pub excerpt: Vec<String>,
    /// The end of a task's stream.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub last_lines: Vec<String>,
    /// The rank of each line of `excerpt`. The lowest is the last to be left out.
    #[serde(skip)]
    pub(crate) ranks: Vec<usize>,
    /// True if this stream has the error that best explains its task's failure.
    #[serde(skip)]
    pub(crate) has_reason: bool,
}

/// What the version before a job's current one printed, if that version was rolled back.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct RolledBackOutput {
    pub version: u64,
    pub output: Vec<QuotedOutput>,
    /// The command that prints the whole stream.
    pub next: String,
}

/// Shortens quotations to `most` lines in all. A line that several of them have counts once.
pub(crate) fn keep_best_lines(quotes: Vec<&mut QuotedOutput>, most: usize) {
    let mut candidates = Vec::new();
    for (position, quote) in quotes.iter().enumerate() {
        // The last lines of a task without an error, such as a sidecar, give way to the errors of the others.
        let has_error = quotes.iter().any(|other| other.has_reason && other.name == quote.name);
        let penalty = if has_error || quote.origin == OutputOrigin::Check { 0 } else { 2 };
        for (line, (rank, text)) in quote.ranks.iter().zip(&quote.excerpt).enumerate() {
            candidates.push(RankedLine {
                rank: rank + penalty,
                lacks_error: !has_error,
                quote: position,
                line,
                shape: shape_of(text),
            });
        }
    }
    candidates.sort();
    let mut first_quotes = HashMap::default();
    let mut best = Vec::new();
    for candidate in candidates {
        let first_quote = *first_quotes.entry(candidate.shape.clone()).or_insert(candidate.quote);
        if first_quote == candidate.quote && best.len() < most {
            best.push(candidate);
        }
    }
    for (position, quote) in quotes.into_iter().enumerate() {
        let lines = quote.excerpt.drain(..).zip(quote.ranks.drain(..)).enumerate();
        let kept = lines.filter(|(line, _)| best.iter().any(|kept| kept.quote == position && kept.line == *line));
        (quote.excerpt, quote.ranks) = kept.map(|(_, line)| line).unzip();
    }
}

/// One line of one quotation. The best line sorts first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RankedLine {
    rank: usize,
    lacks_error: bool,
    /// The position of the quotation, and that of the line in it.
    quote: usize,
    line: usize,
    /// The text without what varies between two lines that say the same.
    shape: String,
}

impl QuotedOutput {
    /// Returns the quotations that have the `most` best lines, with only those lines.
    pub fn best_of(quotes: &[QuotedOutput], most: usize) -> Vec<QuotedOutput> {
        let mut best = quotes.to_vec();
        keep_best_lines(best.iter_mut().collect(), most);
        best.retain(|quote| !quote.excerpt.is_empty());
        best.sort_by_key(|quote| (quote.origin != OutputOrigin::Check, !quote.has_best_line()));
        best
    }

    /// Returns true if the excerpt has the best line of its task or check.
    pub(crate) fn has_best_line(&self) -> bool {
        self.ranks.contains(&0)
    }

    /// Returns words such as `stderr of task app`.
    pub fn label(&self) -> String {
        match self.origin {
            OutputOrigin::Stderr => format!("stderr of task {}", self.name),
            OutputOrigin::Stdout => format!("stdout of task {}", self.name),
            OutputOrigin::Check => format!("response of {}", health_check(&self.name, None)),
        }
    }
}

impl Problem {
    pub(crate) fn has_quoted_lines(&self) -> bool {
        self.output.iter().any(|quote| !quote.excerpt.is_empty())
    }

    pub(crate) fn quotes_error(&self) -> bool {
        self.output.iter().any(|quote| quote.has_reason)
    }

    pub(crate) fn output_source(&self) -> Option<&OutputSource> {
        if self.open { self.record.links.output_source.as_deref() } else { None }
    }
}
