//! Names the children that took a parent's counter below zero, with their statuses before and after the entry.
//!
//! [`Finding`] was released as an exhaustive type, so it has these facts only in words, in `detail`. An answer has them
//! as data, in [`NegativeChildren`].

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use serde::Serialize;

use crate::audit::finding::{Counter, Finding, FindingKind};
use crate::cluster::words::{counted, entry_in_term, joined};
use crate::fsm::id::Word;
use crate::replay::counts::{CountEvent, KnownStatus};
use crate::types::{Index, JobKey};

/// A sentence names at most this many children.
const NAMED_CHILDREN: usize = 10;

/// A child that an entry subtracted from a counter of its parent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SubtractedChild {
    job: Arc<str>,
    /// This is `None` if the entry created the child.
    status_before: Option<String>,
    /// This is `None` if the entry removed the child.
    status_after: Option<String>,
    /// The status whose counter Nomad lowered. Some bugs make it differ from `status_before`.
    counted_as: &'static str,
}

impl SubtractedChild {
    /// `statuses` are those before and after the entry.
    pub(crate) fn new(job: Arc<str>, statuses: [Option<String>; 2], counter: Counter) -> Self {
        let [status_before, status_after] = statuses;
        SubtractedChild { job, status_before, status_after, counted_as: counter.status() }
    }

    /// Returns the child's job ID.
    pub fn job(&self) -> &str {
        &self.job
    }

    /// Returns the status whose counter Nomad lowered, such as `running`.
    pub fn counted_as(&self) -> &str {
        self.counted_as
    }

    /// Returns true if the child had the status whose counter Nomad lowered, and still exists.
    pub(crate) fn left_counted_status(&self) -> bool {
        self.status_before.as_deref() == Some(self.counted_as) && self.status_after.is_some()
    }

    /// Returns a phrase for the statuses, such as `went from running to dead`.
    fn change(&self) -> String {
        let counted_as = self.counted_as;
        let change = match (&self.status_before, &self.status_after) {
            (None, Some(after)) => return format!("arrived as {counted_as} and became {after}"),
            (Some(before), Some(after)) if before == after => format!("stayed {after}"),
            (Some(before), Some(after)) => format!("went from {before} to {after}"),
            (Some(before), None) => format!("went from {before} to purged"),
            (None, None) => "arrived and left again".to_owned(),
        };
        if self.status_before.as_deref() == Some(counted_as) {
            return change;
        }
        format!("{change} (subtracted as {counted_as})")
    }
}

/// Returns the children that an entry subtracted from a counter, in order of their IDs. Returns `None` unless all of
/// them are known, with their statuses. A child that the entry both added and subtracted is left out.
pub(crate) fn subtracted_children(counter: Counter, events: &[CountEvent]) -> Option<Vec<SubtractedChild>> {
    if events.contains(&CountEvent::UnknownMoves) {
        return None;
    }
    let mut children = Vec::new();
    for moved in events.iter().filter_map(CountEvent::child_move) {
        if !moved.stored[counter].is_negative()? {
            continue;
        }
        if moved.before == KnownStatus::Unknown || moved.after == KnownStatus::Unknown {
            return None;
        }
        let statuses = [&moved.before, &moved.after].map(|status| status.word().map(Word::to_string));
        children.push(SubtractedChild::new(moved.child.id.clone(), statuses, counter));
    }
    children.sort_by(|a, b| a.job.cmp(&b.job));
    Some(children)
}

/// Says that these children took the counter of a finding below zero. Returns `None` if there are none.
pub(crate) fn clause(finding: &Finding, children: &[SubtractedChild]) -> Option<String> {
    if children.is_empty() {
        return None;
    }
    let parent = &finding.parent_key()?;
    let mut by_change: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for child in children.iter().take(NAMED_CHILDREN) {
        by_change.entry(child.change()).or_default().push(child_name(parent, &child.job));
    }
    let mut parts: Vec<_> = by_change
        .iter()
        .map(|(change, names)| {
            format!("the {} {} {change}", if names.len() == 1 { "child" } else { "children" }, joined(names))
        })
        .collect();
    if let more @ 1.. = children.len().saturating_sub(NAMED_CHILDREN) {
        parts.push(format!("it also subtracted {}", counted(more, "other")));
    }
    Some(format!("{}: {}", step_below_zero(finding)?, parts.join("; ")))
}

/// Says that the entry of a finding took its counter below zero, through a child that the evidence does not identify.
pub(crate) fn clause_without_child(finding: &Finding) -> Option<String> {
    Some(format!("{}; the log does not show which child it subtracted", step_below_zero(finding)?))
}

fn step_below_zero(finding: &Finding) -> Option<String> {
    let entry = entry_in_term(finding.at.index, finding.at.term);
    Some(format!("{entry} took {} to {}", finding.counter?, finding.value?))
}

/// Returns the ID of a child without that of its parent in front.
pub(crate) fn child_name<'c>(parent: &JobKey, child: &'c str) -> &'c str {
    child.strip_prefix(&*parent.id).and_then(|rest| rest.strip_prefix('/')).unwrap_or(child)
}

/// The entry at which a counter of a parent went below zero.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct NegativeStart {
    parent: JobKey,
    counter: &'static str,
    index: Index,
}

impl NegativeStart {
    fn of(finding: &Finding) -> Option<Self> {
        if finding.kind != FindingKind::Negative {
            return None;
        }
        Some(NegativeStart { parent: finding.parent_key()?, counter: finding.counter?, index: finding.at.index })
    }
}

/// The children behind each negative count of an answer.
#[derive(Clone, Debug, Default)]
pub struct NegativeChildren(HashMap<NegativeStart, Vec<SubtractedChild>>);

impl NegativeChildren {
    pub(crate) fn insert(&mut self, finding: &Finding, children: Vec<SubtractedChild>) {
        if let Some(start) = NegativeStart::of(finding) {
            self.0.insert(start, children);
        }
    }

    pub(crate) fn extend(&mut self, others: NegativeChildren) {
        self.0.extend(others.0);
    }

    /// Adds a child that a ledger has stored.
    pub(crate) fn add(&mut self, parent: JobKey, counter: Counter, index: Index, child: SubtractedChild) {
        self.0.entry(NegativeStart { parent, counter: counter.name(), index }).or_default().push(child);
    }

    /// Returns the children behind a finding. The list is empty unless the finding is a negative count of children
    /// whose entry is known.
    pub fn of(&self, finding: &Finding) -> &[SubtractedChild] {
        NegativeStart::of(finding).and_then(|start| self.0.get(&start)).map_or(&[], Vec::as_slice)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replay::counts::{ChildCounts, ChildMove};

    fn change_from_running(after: KnownStatus) -> Option<String> {
        let stored = -ChildCounts::one(&Word::RUNNING);
        let moved = ChildMove {
            child: JobKey::new("default", "cron/periodic-1"),
            before: KnownStatus::Is(Word::RUNNING),
            after,
            stored,
            actual: stored,
            error: ChildCounts::ZERO,
            miscount: None,
        };
        Some(subtracted_children(Counter::Running, &[CountEvent::ChildMoved(moved)])?[0].change())
    }

    #[test]
    fn a_child_with_an_unknown_status_is_not_called_purged() {
        assert_eq!(change_from_running(KnownStatus::Absent).as_deref(), Some("went from running to purged"));
        assert_eq!(change_from_running(KnownStatus::Unknown), None);
    }
}
