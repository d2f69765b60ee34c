//! Quotes the last lines of failing tasks, and the responses of failing checks. No decision depends on these texts.

use std::collections::{BTreeMap, HashSet};
use std::sync::LazyLock;

use regex_lite::Regex;

use super::LiveCluster;
use super::api::{ApiPath, LiveProgress, NomadApi};
use super::clients::{ClientAnswer, ClientFailure};
use super::failure::LiveError;
use crate::acts::tasks::hiding_secrets_of;
use crate::acts::{job_name, short};
use crate::doctor::{DoctorReport, OutputOrigin, OutputSource, QuotedOutput};
use crate::entry::redact::Redactor;
use crate::error::Error;
use crate::fsm::id::Id;
use crate::fsm::row::Alloc;
use crate::health::stored::StoredValues;
use crate::replay::Replay;
use crate::replay::notes::Notes;
use crate::rows::LogBodies;
use crate::types::text::cut;
use crate::words::{counted, first_few};

/// The output is read for at most this many problems.
const MOST_PROBLEMS: usize = 100;
/// Only this many bytes at the end of a log are read.
const TAIL: usize = 8 << 10;
const TASK_LINES: usize = 10;
const RESPONSE_LINES: usize = 4;
const MOST_RESPONSES: usize = 2;
const LONGEST_LINE: usize = 300;

struct LogTail {
    task: String,
    origin: OutputOrigin,
    text: String,
}

/// The allocation whose output explains the problem at this position of the report.
struct Question<'r> {
    position: usize,
    alloc: &'r Alloc,
    source: OutputSource,
}

impl LiveCluster {
    /// Adds to each open problem what one of its allocations has printed. `replay` is that of the cluster's evidence.
    pub fn quote_output(&self, report: &mut DoctorReport, replay: &Replay, mut notes: impl Notes) -> Result<(), Error> {
        let mut seen = HashSet::new();
        let mut questions = Vec::from_iter(report.problems.iter().enumerate().filter_map(|(position, problem)| {
            let source = problem.output_source().filter(|source| seen.insert(source.alloc.clone()))?;
            Some(Question { position, alloc: replay.state().alloc(&source.alloc)?, source: source.clone() })
        }));
        if questions.len() > MOST_PROBLEMS {
            let more = counted(questions.split_off(MOST_PROBLEMS).len(), "further problem");
            notes.warn(format!("the output for {more} was not read; name a job to see its own"));
        }
        let node_of = |question: &Question<'_>| question.alloc.node_id.to_string();
        let answers = self.api.ask_clients("logs of clients", &questions, node_of, |one| tails_of(&self.api, one))?;
        self.api.report(LiveProgress::Done);
        let bodies = LogBodies::of(&replay.evidence);
        let (stored, mut failures) = (StoredValues::new(&bodies), BTreeMap::<ClientFailure, Vec<String>>::new());
        for ClientAnswer { item: Question { position, alloc, .. }, result: tails } in answers {
            // Without the job, its secrets could not be hidden.
            let Some(job) = alloc.job.as_ref().and_then(|job| stored.job(job.origin)) else { continue };
            let mut quoter = Quoter { api: &self.api, redactor: hiding_secrets_of(&job), alloc: &alloc.id };
            let checks = self.checks.of(&alloc.id).into_iter().flat_map(|checks| checks.unsound()).take(MOST_RESPONSES);
            let mut quotes =
                Vec::from_iter(checks.map(|check| quoter.quote(OutputOrigin::Check, &check.name, &check.response)));
            let are_logs_deleted = matches!(tails, Err(ClientFailure::Gone));
            match tails {
                Ok(tails) => quotes.extend(tails.iter().map(|tail| quoter.quote(tail.origin, &tail.task, &tail.text))),
                Err(reason) => failures.entry(reason).or_default().push(job_name(&alloc.job_key)),
            }
            quotes.retain(|quote| !quote.lines.is_empty());
            if let Some(problem) = report.problems.get_mut(*position) {
                problem.output = quotes;
                if are_logs_deleted {
                    problem.note_deleted_logs(&alloc.id);
                }
            }
        }
        for (reason, jobs) in failures {
            let reason = match reason {
                ClientFailure::Denied => "the token lacks the right \"read-logs\"",
                ClientFailure::Silent => "the client does not answer",
                ClientFailure::Gone => "the client no longer has it",
                ClientFailure::Refused => "Nomad answers the request for it with an error",
                ClientFailure::OutOfTime => "other clients have used up the time; name the job to see it",
            };
            notes.warn(format!("the output of {} is unknown, because {reason}", first_few(&jobs)));
        }
        report.suggest_without_log(true);
        Ok(())
    }
}

fn tails_of(api: &NomadApi, Question { alloc, source, .. }: &Question<'_>) -> Result<Vec<LogTail>, LiveError> {
    let mut tails = Vec::new();
    for task in &source.tasks {
        for (origin, stream) in [(OutputOrigin::Stderr, "stderr"), (OutputOrigin::Stdout, "stdout")] {
            let path = ApiPath::of("client/fs/logs", &alloc.id.to_string(), "").in_namespace(&*alloc.job_key.namespace);
            let path = path.with("task", task).with("type", stream).with("plain", "true");
            let path = path.with("origin", "end").with("offset", &TAIL.to_string());
            let text = whole_lines(&api.bytes_of_client(&path)?);
            if !text.trim().is_empty() {
                tails.push(LogTail { task: task.clone(), origin, text });
                break;
            }
        }
    }
    Ok(tails)
}

/// The rest of a line that was cut could be the rest of a secret, which would then not be recognised.
fn whole_lines(tail: &[u8]) -> String {
    let start = if tail.len() < TAIL { Some(0) } else { memchr::memchr(b'\n', tail) };
    String::from_utf8_lossy(start.and_then(|start| tail.get(start..)).unwrap_or_default()).into_owned()
}

struct Quoter<'q> {
    api: &'q NomadApi,
    redactor: Redactor,
    alloc: &'q Id,
}

impl Quoter<'_> {
    fn quote(&mut self, origin: OutputOrigin, name: &str, text: &str) -> QuotedOutput {
        let text = self.api.endpoint.without_own_secrets(&without_colours(text));
        let lines = choose_lines(&self.redactor.without_credentials(&text), origin);
        QuotedOutput { allocation: short(self.alloc), origin, name: name.to_owned(), lines }
    }
}

/// A colour in the middle of a secret would keep it from being recognised.
fn without_colours(text: &str) -> String {
    static COLOUR: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"\x1b\[[0-9;]*[mK]").ok());
    COLOUR.as_ref().map_or(text.into(), |colour| colour.replace_all(text, "")).into_owned()
}

/// Returns the first lines of a response, or the last lines of a log.
fn choose_lines(text: &str, origin: OutputOrigin) -> Vec<String> {
    let lines = text.split(['\n', '\r']).map(str::trim_end).filter(|line| !line.is_empty());
    let chosen = if origin == OutputOrigin::Check { lines.take(RESPONSE_LINES).collect() } else { last_lines(lines) };
    chosen.into_iter().map(|line| cut(line, LONGEST_LINE).into_owned()).collect()
}

/// A task that retries or is restarted repeats its lines with new times, so only the last of those that differ in their
/// digits is kept. The frames of a long stack trace are indented, and would push out the error above them.
fn last_lines<'t>(lines: impl DoubleEndedIterator<Item = &'t str>) -> Vec<&'t str> {
    let mut seen = HashSet::new();
    let mut last = Vec::from_iter(lines.rev().filter(|line| seen.insert(line.replace(char::is_numeric, ""))));
    let is_indented = |line: &&str| line.starts_with(char::is_whitespace);
    if last.len() > TASK_LINES && !last.iter().all(is_indented) {
        last.retain(|line| !is_indented(line));
    }
    last.truncate(TASK_LINES);
    last.reverse();
    last
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_first_line_that_may_have_been_cut_is_dropped() {
        assert_eq!(whole_lines(b"one\ntwo\n"), "one\ntwo\n");
        let long = format!("ter2-secret\n{}", "x".repeat(TAIL));
        assert!(!whole_lines(long.as_bytes()).contains("secret"));
        assert_eq!(whole_lines(&[b'x'; TAIL]), "");
    }

    #[test]
    fn the_last_distinct_lines_are_kept_in_order_and_bounded() {
        let looping =
            String::from_iter((10..30).map(|second| format!("{second} starting\r\n\n{second} fatal: no db\n")));
        assert_eq!(choose_lines(&looping, OutputOrigin::Stderr), ["29 starting", "29 fatal: no db"]);
        let many = String::from_iter(('a'..='z').map(|letter| format!("{letter} {}\n", "é".repeat(1000))));
        let lines = choose_lines(&many, OutputOrigin::Stdout);
        assert!(lines.len() == TASK_LINES && lines[0].starts_with("q "));
        assert!(lines[0].chars().count() <= LONGEST_LINE + 1);
        assert!(choose_lines(&many, OutputOrigin::Check)[0].starts_with("a "));
    }

    #[test]
    fn a_long_stack_trace_does_not_push_out_its_error() {
        let frames = String::from_iter(('a'..='z').map(|name| format!("\tat {name}.run\n")));
        assert_eq!(
            choose_lines(&format!("NullPointerException\n{frames}"), OutputOrigin::Stderr),
            ["NullPointerException"]
        );
        assert_eq!(choose_lines("Error:\n  no db", OutputOrigin::Stderr), ["Error:", "  no db"]);
    }
}
