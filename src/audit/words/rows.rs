//! Puts the table of a fault's entries into words, for a terminal and for a page.

use super::number;
use crate::audit::detect::cause::is_collection;
use crate::audit::fault::steps::{ChildMoves, CountStep, StatusChange};
use crate::audit::fault::table::{FaultRow, FaultTable, RowRole};
use crate::audit::fault::{Fault, FaultCause};
use crate::audit::finding::{Counter, Rule};
use crate::entry::message_type::{number_of, numbers, short};
use crate::fsm::id::Word;
use crate::fsm::row::Children;
use crate::types::{Index, Term};

/// One row of the table of a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EntryLine {
    Entry(EntryRow),
    /// A phrase that counts the entries that the table leaves out here.
    Omitted(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryRow {
    pub index: Index,
    /// This is 0 if the term is unknown.
    pub term: Term,
    /// True for the first negative count, or else for the entry with which the fault began.
    pub is_marked: bool,
    pub what_happened: String,
    /// Pending, Running and Dead after the entry.
    pub counts: [RowCount; 3],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowCount {
    /// The entry is an election, or it removed the parent with its counters.
    None,
    Unknown,
    Right(i64),
    Wrong(i64),
}

pub(super) fn lines(fault: &Fault, table: &FaultTable<'_>) -> Vec<EntryLine> {
    let mut lines: Vec<_> = table.rows.iter().map(|row| EntryLine::Entry(entry_row(fault, table, row))).collect();
    if let Some(omitted) = table.omitted {
        let position = table.rows.partition_point(|row| row.step.at.index < omitted.first);
        lines.insert(position, EntryLine::Omitted(format!("… {} more like {}", number(omitted.count), omitted.like)));
    }
    lines
}

fn entry_row(fault: &Fault, table: &FaultTable<'_>, row: &FaultRow<'_>) -> EntryRow {
    let step = &row.step;
    let index = step.at.index;
    let what_happened = match row.role {
        RowRole::Election => "leader election".to_owned(),
        RowRole::Guilty(cause) => guilty_words(cause, step, fault),
        RowRole::Other => step_words(step, fault),
    };
    let counts = match (step.counts, row.role) {
        (_, RowRole::Election) => [RowCount::None; 3],
        (Some(counts), _) => known_counts(counts, index, fault),
        (None, role) if removes_parent(step, role, fault) => [RowCount::None; 3],
        (None, _) => [RowCount::Unknown; 3],
    };
    EntryRow { index, term: step.at.term, is_marked: table.marked == Some(index), what_happened, counts }
}

fn known_counts(counts: Children, index: Index, fault: &Fault) -> [RowCount; 3] {
    let count = |counter, value| {
        if value < 0 || fault.is_wrong_after(counter, index) { RowCount::Wrong(value) } else { RowCount::Right(value) }
    };
    [
        count(Counter::Pending, counts.pending),
        count(Counter::Running, counts.running),
        count(Counter::Dead, counts.dead),
    ]
}

/// Returns true if an entry without counts has removed the parent. Only that lets a removal cause or heal a fault while
/// no child moves.
fn removes_parent(step: &CountStep, role: RowRole<'_>, fault: &Fault) -> bool {
    match role {
        RowRole::Guilty(cause) => cause.first.rule == Rule::ParentRecreated,
        RowRole::Other => is_removal(step) && fault.until.as_ref().is_some_and(|end| end.index() == step.at.index),
        RowRole::Election => false,
    }
}

fn is_removal(step: &CountStep) -> bool {
    number_of(&step.at.entry) == Some(numbers::JOB_DEREGISTER) || is_collection(&step.at)
}

fn removal_words(step: &CountStep) -> &'static str {
    if is_collection(&step.at) { "job garbage-collected" } else { "job purged" }
}

/// Says what a guilty entry did. Its moves alone do not show that, because the mistake can be that it made none.
fn guilty_words(cause: &FaultCause, step: &CountStep, fault: &Fault) -> String {
    let is_first = step.at.index == cause.first.at.index;
    let action = match cause.first.rule {
        Rule::RegisterWithStatus => {
            let subtracted =
                step.moves.as_ref().and_then(|moves| moves.change.as_ref()).map(|change| change.from.as_str());
            match subtracted.or(if is_first { cause.first.status.as_deref() } else { None }) {
                Some(status) => format!("child registered as {status:?}"),
                None => "child registered with a status".to_owned(),
            }
        }
        Rule::DoublePending => "child registered, counted twice".to_owned(),
        Rule::ParentRecreated => removal_words(step).to_owned(),
        Rule::StatusWithoutCount => "child's change was not counted".to_owned(),
        Rule::ChildReregistered => "dead child registered again".to_owned(),
        Rule::LostParent => "child lost its ParentID".to_owned(),
        Rule::ReconcileMergedNamespaces | Rule::CollectedWhileCounted | Rule::Base | Rule::Unexplained => {
            step_words(step, fault)
        }
    };
    match &cause.first.by {
        Some(sender) if is_first => format!("{action} by {sender:?}"),
        _ => action,
    }
}

fn step_words(step: &CountStep, fault: &Fault) -> String {
    if let Some(moves) = &step.moves {
        return move_words(moves, step, fault);
    }
    if step.counts.is_none() && removes_parent(step, RowRole::Other, fault) {
        return removal_words(step).to_owned();
    }
    let follows_removal = fault.causes.first().is_some_and(|cause| cause.first.rule == Rule::ParentRecreated);
    match number_of(&step.at.entry) {
        Some(numbers::JOB_REGISTER) if follows_removal && step.at.index == fault.since.at.index => {
            "job registered again".to_owned()
        }
        Some(numbers::RECONCILE) => "summaries reconciled".to_owned(),
        Some(_) if is_collection(&step.at) => "garbage collection".to_owned(),
        _ if step.at.is_state() => "counts changed".to_owned(),
        _ if step.is_change => format!("counts changed ({})", short(&step.at.entry)),
        _ => short(&step.at.entry).to_owned(),
    }
}

fn move_words(moves: &ChildMoves, step: &CountStep, fault: &Fault) -> String {
    let children =
        if moves.children == 1 { "child".to_owned() } else { format!("{} children", number(moves.children)) };
    let Some(change @ StatusChange { from, to }) = &moves.change else {
        return format!("{children} changed status");
    };
    if change.is_registration() {
        // The empty status is worth showing only beside a registration that carried one.
        let has_contrast = fault.causes.iter().any(|cause| cause.first.rule == Rule::RegisterWithStatus);
        return format!("{children} registered{}", if has_contrast { " as \"\"" } else { "" });
    }
    // Nomad counts a purged child as dead.
    if *to == Word::DEAD && is_removal(step) {
        return format!("{children} stopped or purged while {from}");
    }
    format!("{children} went from {from} to {to}")
}
