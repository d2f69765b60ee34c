//! Names the children that took a parent's counter below zero, with their statuses before and after the entry.
//!
//! [`Finding`] was released as an exhaustive type, so it has these facts only in words, in `detail`. A caller that
//! wants them as data subscribes a [`NegativeTracker`] to the same replay.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use serde::Serialize;

use super::finding::{Counter, Finding, FindingKind};
use crate::fsm::row::{Job, Summary};
use crate::replay::{Replayed, Subscriber};
use crate::types::{Index, JobKey, Position};
use crate::words::{counted, joined};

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

/// Returns the children in order of their IDs. A child that the entry both added and subtracted is left out.
fn subtracted_children(parent: &JobKey, counter: Counter, entry: &Replayed<'_>) -> Vec<SubtractedChild> {
    let counted_as = counter.status();
    let mut changes: BTreeMap<&JobKey, i64> = BTreeMap::new();
    for step in entry.step.moves.iter().filter(|step| step.parent == *parent) {
        let change = i64::from(step.new == counted_as) - i64::from(step.old == counted_as);
        *changes.entry(&step.child).or_default() += change;
    }
    changes.retain(|_, change| *change < 0);
    let earlier: HashMap<_, _> = entry.net.jobs.iter().map(|row| (row.key, row.before)).collect();
    let status = |job: &Arc<Job>| job.status.as_str().to_owned();
    let children = changes.into_keys().map(|child| {
        let after = entry.state.job(child);
        let before = earlier.get(child).copied().unwrap_or(after);
        SubtractedChild::new(child.id.clone(), [before.map(status), after.map(status)], counter)
    });
    children.collect()
}

/// Says which children took the counter to `value`. Returns `None` if the entry subtracted no child from it.
pub(super) fn clause(parent: &JobKey, counter: Counter, value: i64, entry: &Replayed<'_>) -> Option<String> {
    let children = subtracted_children(parent, counter, entry);
    clause_of(parent, counter.name(), value, (entry.record.index, entry.record.term), &children)
}

fn clause_of(parent: &JobKey, counter: &str, value: i64, at: Position, children: &[SubtractedChild]) -> Option<String> {
    if children.is_empty() {
        return None;
    }
    let mut by_change: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for child in children.iter().take(NAMED_CHILDREN) {
        by_change.entry(child.change()).or_default().push(child_name(parent, &child.job));
    }
    let mut parts = Vec::from_iter(by_change.iter().map(|(change, names)| {
        format!("the {} {} {change}", if names.len() == 1 { "child" } else { "children" }, joined(names))
    }));
    if let more @ 1.. = children.len().saturating_sub(NAMED_CHILDREN) {
        parts.push(format!("it also subtracted {}", counted(more, "other")));
    }
    let (index, term) = at;
    Some(format!("entry {index} (term {term}) took {counter} to {value}: {}", parts.join("; ")))
}

/// Returns the ID of a child without that of its parent in front.
pub(super) fn child_name<'c>(parent: &JobKey, child: &'c str) -> &'c str {
    child.strip_prefix(&*parent.id).and_then(|rest| rest.strip_prefix('/')).unwrap_or(child)
}

/// The entry at which a counter went below zero.
#[derive(Debug, PartialEq, Eq, Hash)]
struct NegativeStart {
    parent: JobKey,
    counter: &'static str,
    index: Index,
}

/// Collects the children behind each negative count of a replay.
#[derive(Debug, Default)]
pub struct NegativeTracker(HashMap<NegativeStart, Vec<SubtractedChild>>);

impl NegativeTracker {
    /// Adds a child that a ledger has stored.
    pub(crate) fn add(&mut self, parent: JobKey, counter: Counter, index: Index, child: SubtractedChild) {
        self.0.entry(NegativeStart { parent, counter: counter.name(), index }).or_default().push(child);
    }

    /// Returns the `detail` of a negative count, which older ledgers did not store.
    pub(crate) fn detail_of(&self, finding: &Finding) -> Option<String> {
        let at = (finding.at.index, finding.at.term);
        clause_of(&finding.parent_key()?, finding.counter?, finding.value?, at, self.children_of(finding)?)
    }

    /// Words a negative count for a text that has just named its entry and the child `named`. Returns `None` unless the
    /// entry subtracted only that child.
    pub(super) fn sequel(&self, finding: &Finding, named: &str) -> Option<String> {
        let [child] = self.children_of(finding)? else { return None };
        if *child.job != *named {
            return None;
        }
        Some(format!("That took {} to {}: the child {}.", finding.counter?, finding.value?, child.change()))
    }

    /// Returns `None` unless the finding is a negative count of children that began with a replayed entry.
    pub fn children_of(&self, finding: &Finding) -> Option<&[SubtractedChild]> {
        if finding.kind != FindingKind::Negative {
            return None;
        }
        let start = NegativeStart { parent: finding.parent_key()?, counter: finding.counter?, index: finding.at.index };
        self.0.get(&start).map(Vec::as_slice)
    }
}

impl Subscriber for NegativeTracker {
    fn entry(&mut self, entry: Replayed<'_>) {
        if entry.step.moves.is_empty() {
            return;
        }
        let counts = |row: Option<&Arc<Summary>>| row.and_then(|row| row.children).unwrap_or_default().as_array();
        for row in &entry.net.summaries {
            for ((&counter, before), after) in Counter::ALL.iter().zip(counts(row.before)).zip(counts(row.after)) {
                if before >= 0 && after < 0 {
                    let index = entry.record.index;
                    let start = NegativeStart { parent: row.key.clone(), counter: counter.name(), index };
                    self.0.insert(start, subtracted_children(row.key, counter, &entry));
                }
            }
        }
    }
}
