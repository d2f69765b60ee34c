//! Compares two states in the values that job statuses and counts depend on. It ignores everything that a clock or a
//! scheduler decided.

use std::hash::Hash;
use std::sync::Arc;

use super::{Map, State};
use crate::fsm::id::Id;
use crate::fsm::outcome::RowChange;
use crate::fsm::row::{Alloc, Children, GroupSummary, Summary};
use crate::types::JobKey;

/// Describes each row in which two states differ, beginning with jobs and summaries.
pub fn differences(ours: &State, theirs: &State) -> Vec<String> {
    describe_all(&theirs.changes_since(ours), ours, theirs)
}

fn describe_all(changes: &[RowChange], ours: &State, theirs: &State) -> Vec<String> {
    let mut lines = Vec::new();
    for change in changes {
        let row = match change {
            RowChange::Job { key, .. } => format!("Jobs {key}"),
            RowChange::Summary { key, .. } => format!("JobSummaries {key}"),
            RowChange::Eval { id, .. } => format!("Evals {id}"),
            RowChange::Alloc { id, .. } => format!("Allocs {id}"),
            _ => continue,
        };
        let [here, there] = [ours, theirs].map(|state| row_text(state, change).unwrap_or_else(|| "no row".into()));
        lines.push(format!("{row}: {here} here, {there} there"));
    }
    lines
}

/// Describes the compared values of the row that a change names, or returns `None` if the state lacks that row.
fn row_text(state: &State, change: &RowChange) -> Option<String> {
    match change {
        RowChange::Job { key, .. } => {
            let job = state.job(key)?;
            Some(format!("version {} {}{}", job.version, job.status, if job.stop { ", stopped" } else { "" }))
        }
        RowChange::Summary { key, .. } => Some(summary_text(state.summary(key)?)),
        RowChange::Eval { id, .. } => Some(state.eval(id)?.status.to_string()),
        RowChange::Alloc { id, .. } => {
            let alloc = state.alloc(id)?;
            Some(format!("{}/{}", alloc.desired_status, alloc.client_status))
        }
        _ => None,
    }
}

impl State {
    /// Returns the differences from a snapshot's state that no doubt of this replay explains.
    pub(crate) fn unexplained_differences(&self, saved: &State) -> Vec<String> {
        let mut changes = saved.changes_since(self);
        self.remove_explained(&mut changes, saved);
        describe_all(&changes, self, saved)
    }

    /// Returns true if another state agrees on the row that a change names.
    pub(crate) fn agrees_on(&self, change: &RowChange, other: &State) -> bool {
        match change {
            RowChange::Job { key, .. } => self.has_same_job(other, key),
            RowChange::Summary { key, .. } => self.has_same_summary(other, key),
            RowChange::Eval { id, .. } => self.has_same_eval(other, id),
            RowChange::Alloc { id, .. } => self.has_same_alloc(other, id),
            _ => true,
        }
    }

    /// Does what [`State::agrees_on`] does, but lets the status of a job differ.
    pub(crate) fn agrees_apart_from_job_status(&self, change: &RowChange, other: &State) -> bool {
        let RowChange::Job { key, .. } = change else { return self.agrees_on(change, other) };
        rows_agree(self.job(key), other.job(key), |a, b| (a.version, a.stop) == (b.version, b.stop))
    }

    /// Replaces the journal with the differences from an older state, as if one entry had written them.
    pub(in crate::fsm) fn journal_changes_since(&mut self, old: &State) {
        self.journal = self.changes_since(old);
    }

    /// Returns a change for each compared row that differs, with the row that `old` has.
    fn changes_since(&self, old: &State) -> Vec<RowChange> {
        let mut changes = Vec::new();
        let is_same = |key: &JobKey| self.has_same_job(old, key) && self.has_same_summary(old, key);
        for key in differing_keys(&self.jobs, &old.jobs, is_same) {
            let job = RowChange::Job { key: key.clone(), before: old.job(&key).cloned() };
            let summary = RowChange::Summary { before: old.summary(&key).cloned(), key };
            changes.extend([job, summary].into_iter().filter(|change| !self.agrees_on(change, old)));
        }
        for id in differing_keys(&self.evals, &old.evals, |id| self.has_same_eval(old, id)) {
            changes.push(RowChange::Eval { before: old.eval(&id).cloned(), id });
        }
        for id in differing_keys(&self.allocs, &old.allocs, |id| self.has_same_alloc(old, id)) {
            changes.push(RowChange::Alloc { before: old.alloc(&id).cloned(), id });
        }
        changes
    }

    fn has_same_job(&self, other: &State, key: &JobKey) -> bool {
        rows_agree(self.job(key), other.job(key), |a, b| {
            (a.version, &a.status, a.stop) == (b.version, &b.status, b.stop)
        })
    }

    fn has_same_summary(&self, other: &State, key: &JobKey) -> bool {
        rows_agree(self.summary(key), other.summary(key), is_same_summary)
    }

    fn has_same_eval(&self, other: &State, id: &Id) -> bool {
        rows_agree(self.eval(id), other.eval(id), |a, b| a.status == b.status)
    }

    fn has_same_alloc(&self, other: &State, id: &Id) -> bool {
        let is_same = |a: &Alloc, b: &Alloc| a.desired_status == b.desired_status && a.client_status == b.client_status;
        rows_agree(self.alloc(id), other.alloc(id), is_same)
    }
}

/// Returns true if both rows are missing, or if both exist and `is_same` holds for them.
pub(super) fn rows_agree<R>(a: Option<&Arc<R>>, b: Option<&Arc<R>>, is_same: impl Fn(&R, &R) -> bool) -> bool {
    match (a, b) {
        (Some(a), Some(b)) => is_same(a, b),
        (None, None) => true,
        _ => false,
    }
}

/// Returns the sorted keys of both maps for which `is_same` is false.
pub(super) fn differing_keys<K: Clone + Hash + Ord, V>(
    a: &Map<K, V>,
    b: &Map<K, V>,
    is_same: impl Fn(&K) -> bool,
) -> Vec<K> {
    let all = a.keys().chain(b.keys().filter(|key| !a.contains_key(key)));
    let mut keys: Vec<K> = all.filter(|key| !is_same(key)).cloned().collect();
    keys.sort();
    keys
}

/// Compares the counts of two summaries. After a reconcile, the replay does not know `Queued`, which then equals any
/// number.
pub(super) fn is_same_summary(a: &Summary, b: &Summary) -> bool {
    let is_same_group = |a: &GroupSummary, b: &GroupSummary| match (a.queued, b.queued) {
        (Some(_), Some(_)) => a == b,
        _ => GroupSummary { queued: None, ..*a } == GroupSummary { queued: None, ..*b },
    };
    a.children == b.children
        && a.groups.len() == b.groups.len()
        && a.groups.iter().zip(&b.groups).all(|((a_name, a), (b_name, b))| a_name == b_name && is_same_group(a, b))
}

fn summary_text(summary: &Summary) -> String {
    let children = match summary.children {
        Some(Children { pending, running, dead }) => format!("{{{pending},{running},{dead}}}"),
        None => "no children".into(),
    };
    let groups = summary.groups.iter().map(|(name, group)| {
        let queued = group.queued.map_or("?".into(), |n| n.to_string());
        format!(
            " {name}[queued {queued} starting {} running {} complete {} failed {} lost {} unknown {}]",
            group.starting, group.running, group.complete, group.failed, group.lost, group.unknown
        )
    });
    std::iter::once(children).chain(groups).collect()
}
