//! Turns facts into text for people: sentences, times, durations and plurals.
//!
//! `acts.rs` renders an act as an `Event`, with the help of the files for changes, placements, storage, tasks and
//! summaries. `times.rs` formats times, and this file has small helpers for plurals, lists and durations.
//!
//! Text is produced as the last step, and no code parses it again.

mod acts;
mod changes;
mod event;
#[doc(hidden)]
pub mod json_log;
pub(crate) mod names;
mod operations;
mod placement;
mod repeats;
mod restores;
mod settings;
mod storage;
mod summaries;
mod tasks;
mod tense;
pub mod times;

pub(crate) use changes::{first_job_changes, job_changes, node_changes, object_change};
pub use event::Event;
pub(crate) use event::kind;
pub(crate) use repeats::{InstanceKind, RepeatCount, length_class, repeats};
pub(crate) use summaries::run_change;
pub(crate) use tense::Tense;

use crate::types::{Index, Term};

/// Returns the number with its noun, as in `1 restart` or `11 restarts`.
pub fn counted(number: impl ToString, noun: &str) -> String {
    let number = number.to_string();
    format!("{number} {noun}{}", if number == "1" { "" } else { "s" })
}

/// Returns `entry 5, term 2`. A log in JSON can lack the term, which is then left out.
#[doc(hidden)]
pub fn entry_and_term(index: Index, term: Term) -> String {
    if term > Term(0) { format!("entry {index}, term {term}") } else { format!("entry {index}") }
}

/// Returns `entry 5 (term 2)`, or only `entry 5` if the term is unknown.
#[doc(hidden)]
pub fn entry_in_term(index: Index, term: Term) -> String {
    if term > Term(0) { format!("entry {index} (term {term})") } else { format!("entry {index}") }
}

/// Joins the items as in `a, b and c`.
pub(crate) fn joined<S: std::borrow::Borrow<str>>(items: &[S]) -> String {
    joined_by(items, "and")
}

pub(crate) fn joined_by<S: std::borrow::Borrow<str>>(items: &[S], conjunction: &str) -> String {
    match items.split_last() {
        Some((last, others @ [_, ..])) => format!("{} {conjunction} {}", others.join(", "), last.borrow()),
        _ => items.concat(),
    }
}

/// Returns the clause as the start of a sentence.
pub(crate) fn capitalized(clause: &str) -> String {
    let mut letters = clause.chars();
    let Some(first) = letters.next() else { return String::new() };
    format!("{}{}", first.to_ascii_uppercase(), letters.as_str())
}

/// Returns the job's name, with its namespace unless that is `default`.
pub(crate) fn short_job_name(job: &crate::types::JobKey) -> String {
    if &*job.namespace == "default" { job.id.to_string() } else { job.to_string() }
}

/// This text follows the message that a backup or a snapshot does not have some name.
pub(crate) const BACKUP_LACKS_THE_PAST: &str =
    "; a backup lacks what was purged before it was taken, but a server's log may still have it";

/// Joins at most eight items, and counts the rest.
pub(crate) fn first_few(items: &[String]) -> String {
    first_of(items, 8)
}

/// Joins at most `shown` items and counts the rest, as in `a, b, c and 4 more`.
pub fn first_of(items: &[String], shown: usize) -> String {
    match items.split_at_checked(shown) {
        Some((shown, rest)) if !rest.is_empty() => format!("{} and {} more", shown.join(", "), rest.len()),
        _ => items.join(", "),
    }
}

/// Returns the lines of a short list. Of a long list, it returns the first and the last few, and between them the line
/// that `omission` makes from the number of the others.
#[doc(hidden)]
pub fn abridged(mut lines: Vec<String>, omission: impl FnOnce(usize) -> String) -> Vec<String> {
    const SHOWN_AT_EACH_END: usize = 5;
    let omitted = lines.len().saturating_sub(2 * SHOWN_AT_EACH_END);
    if omitted >= 3 {
        lines.splice(SHOWN_AT_EACH_END..SHOWN_AT_EACH_END + omitted, [omission(omitted)]);
    }
    lines
}

/// Returns the reason after a colon, or an empty text if there is no reason.
pub(crate) fn colon(reason: Option<&str>) -> String {
    reason.filter(|reason| !reason.is_empty()).map(|reason| format!(": {reason}")).unwrap_or_default()
}

/// Formats a duration as `8 s`, `12 min`, `3 h` or `5 days`. Every unit is rounded down.
pub(crate) fn time_span(nanos: i64) -> String {
    let seconds = nanos / 1_000_000_000;
    match seconds {
        ..=0 => "less than a second".to_owned(),
        1..120 => format!("{seconds} s"),
        120..7200 => format!("{} min", seconds / 60),
        7200..259_200 => format!("{} h", seconds / 3600),
        _ => format!("{} days", seconds / 86_400),
    }
}

/// Formats an upper bound, as after "within". Every unit is rounded up.
pub(crate) fn time_bound(nanos: i64) -> String {
    let unit = match nanos / 1_000_000_000 {
        ..120 => 1,
        120..7200 => 60,
        7200..259_200 => 3600,
        _ => 86_400,
    };
    time_span(nanos.saturating_add(unit * 1_000_000_000 - 1))
}

/// Names a health check. Nomad names a check after its service if the job gives it no name.
pub(crate) fn health_check(name: &str, service: Option<&str>) -> String {
    let owner = name.strip_prefix("service: \"").and_then(|rest| rest.strip_suffix("\" check"));
    match (owner, service) {
        (Some(owner), _) => format!("the check of service {}", service.unwrap_or(owner)),
        (None, Some(service)) => format!("check \"{name}\" of service {service}"),
        (None, None) => format!("check \"{name}\""),
    }
}
