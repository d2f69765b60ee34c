//! Says when a fault began and ended.

use super::prose::Prose;
use crate::audit::fault::{DatedEntry, Fault, FaultEnd};
use crate::audit::restore;
use crate::cluster::words::times::{self, TimeStyle};
use crate::entry::message_type::short;
use crate::replay::clock::{EntryRef, TimeSource};
use crate::types::Term;

/// Returns the time of an entry with a comma after it, or nothing if it is unknown.
fn time_before(entry: &DatedEntry) -> Prose {
    Prose::from(entry.time.map(|at| format!("{}, ", times::of_entry(at))).unwrap_or_default())
}

/// Returns a phrase such as `about 2021-01-18 03:35:18, entry 1609 (term 3, JobRegister)`.
pub(super) fn dated(entry: &DatedEntry) -> Prose {
    let time = time_before(entry);
    let at = &entry.at;
    let term = if at.term > Term(0) { format!("term {}, ", at.term) } else { String::new() };
    let kind = match &*at.entry {
        "snapshot" => return time.then("the snapshot at entry ").entry(at.index),
        restore::NAME => return time.then(format!("the snapshot restore at index {}", at.index)),
        "" => String::new(),
        name if name.parse::<u8>().is_ok() => format!(" ({term}type {name})"),
        name => format!(" ({term}{})", short(name)),
    };
    time.then("entry ").entry(at.index).then(kind)
}

/// Dates a wrong count. If it was first seen in a state, that state need not be a snapshot: it can be reconstructed.
pub(super) fn dated_count(entry: &DatedEntry) -> Prose {
    if !entry.at.is_state() {
        return dated(entry);
    }
    let bound = match entry.time {
        Some(at) if at.time_from == Some(TimeSource::Body) => format!(" (no later than {})", times::of_entry(at)),
        Some(at) => format!(" (no later than {})", TimeStyle::Full.of(at.time)),
        None => String::new(),
    };
    Prose::from("entry ").entry(entry.at.index).then(" or earlier").then(bound)
}

/// Says when the count went wrong, when that showed as a negative number, and whether a restore ended it.
pub(crate) fn since(fault: &Fault) -> Prose {
    let preposition = match &fault.until {
        Some(FaultEnd::Entry(_)) if fault.since.at.is_state() => "from ",
        Some(FaultEnd::Entry(until)) if fault.since.time.is_some() && until.time.is_some() => "from ",
        Some(FaultEnd::Entry(_)) => "",
        Some(FaultEnd::Between { .. }) | None => "since ",
    };
    Prose::from(preposition).then(period(fault))
}

/// Returns the words of [`since`] without their preposition, for a column whose heading replaces it.
pub(crate) fn period(fault: &Fault) -> Prose {
    let mut words = period_without_negatives(fault);
    for finding in fault.later_negatives() {
        let became = if fault.has_seen_all_before(finding) { "first went negative at" } else { "went negative at" };
        let counter = finding.counter.unwrap_or_default();
        words = words.then(format!("; {counter} {became} ")).then(dated_count(&(&finding.at).into()));
    }
    words
}

/// Returns the entries and times between which the counts were wrong, and says whether a restore ended that.
pub(super) fn period_without_negatives(fault: &Fault) -> Prose {
    let is_ended_by_restore = matches!(&fault.until, Some(FaultEnd::Entry(until)) if restore::is_at(&until.at));
    period_words(fault).then(if is_ended_by_restore { "; the snapshot restore ended it" } else { "" })
}

/// Returns a clause for a fault that is not known to have healed, although its counts were replaced.
pub(crate) fn unknown_result(fault: &Fault) -> Option<String> {
    let index = fault.unknown_from()?;
    Some(format!("the counts were replaced at entry {index}, and only a snapshot could show whether they were right"))
}

/// Names the entry at which a fault began, and its time. For a healed fault, it names both ends.
fn period_words(fault: &Fault) -> Prose {
    let undated = if fault.since.time.is_none() { "; the log does not say when" } else { "" };
    if let Some(clause) = unknown_result(fault) {
        return dated_count(&fault.since).then(format!("; {clause}"));
    }
    let until = match &fault.until {
        Some(FaultEnd::Entry(until)) if fault.since.at.is_state() => {
            return dated_count(&fault.since).then(" to ").then(dated_count(until));
        }
        Some(FaultEnd::Entry(until)) => until,
        Some(FaultEnd::Between { between: (last, next) }) => {
            return dated_count(&fault.since).then(format!("; healed between entries {last} and {next}{undated}"));
        }
        // The explanation says which snapshot, printed state or cluster has shown the count.
        None if fault.since.at.is_state() => return dated_count(&fault.since),
        None => return dated(&fault.since).then(undated),
    };
    let ends = fault.since.time.zip(until.time);
    let times = ends.map(|(from, until)| format!("{}, ", times::span(from.time, until.time)));
    let named = |at: &EntryRef| match short(&at.entry) {
        "" => at.index.to_string(),
        "snapshot" => format!("{} (or earlier)", at.index),
        name => format!("{} ({name})", at.index),
    };
    format!("{}entries {} to {}{undated}", times.unwrap_or_default(), named(&fault.since.at), named(&until.at)).into()
}
