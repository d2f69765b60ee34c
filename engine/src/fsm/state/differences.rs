//! Compares states in what job statuses and counts depend on, and in nothing that a clock or scheduler decided.

use std::fmt::Display;
use std::hash::Hash;
use std::sync::Arc;

use super::{Map, State};
use crate::fsm::id::Id;
use crate::fsm::outcome::RowChange;
use crate::fsm::row::{Alloc, GroupSummary, Job, Summary};
use crate::types::JobKey;

/// The rows in which two states differ, in words, jobs and summaries first.
pub fn differences(ours: &State, theirs: &State) -> Vec<String> {
    describe_all(&theirs.changes_since(ours), ours, theirs)
}

fn describe_all(changes: &[RowChange], ours: &State, theirs: &State) -> Vec<String> {
    let line = |table: &str, row: &dyn Display, text: &dyn Fn(&State) -> Option<String>| {
        let [ours, theirs] = [ours, theirs].map(|state| text(state).unwrap_or_else(|| "no row".into()));
        Some(format!("{table} {row}: {ours} here, {theirs} there"))
    };
    let job = |job: &Job| format!("version {} {}{}", job.version, job.status, if job.stop { ", stopped" } else { "" });
    let alloc = |alloc: &Alloc| format!("{}/{}", alloc.desired_status, alloc.client_status);
    let describe = |change: &RowChange| match change {
        RowChange::Job { key, .. } => line("Jobs", key, &|state| Some(job(state.job(key)?))),
        RowChange::Summary { key, .. } => line("JobSummaries", key, &|state| Some(summary_text(state.summary(key)?))),
        RowChange::Eval { id, .. } => line("Evals", id, &|state| Some(state.eval(id)?.status.to_string())),
        RowChange::Alloc { id, .. } => line("Allocs", id, &|state| Some(alloc(state.alloc(id)?))),
        _ => None,
    };
    changes.iter().filter_map(describe).collect()
}

impl State {
    /// Returns the differences from a snapshot's state that no doubt of this replay explains.
    pub(crate) fn unexplained_differences(&self, saved: &State) -> Vec<String> {
        let mut changes = saved.changes_since(self);
        self.remove_explained(&mut changes, saved);
        describe_all(&changes, self, saved)
    }

    /// Whether another state agrees on the row that a change names.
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
        same(self.job(key), other.job(key), |a, b| (a.version, a.stop) == (b.version, b.stop))
    }

    pub(in crate::fsm) fn journal_changes_since(&mut self, old: &State) {
        self.journal = self.changes_since(old);
    }

    fn changes_since(&self, old: &State) -> Vec<RowChange> {
        let mut changes = Vec::new();
        let is_same = |key: &JobKey| self.has_same_job(old, key) && self.has_same_summary(old, key);
        for key in differing(&self.jobs, &old.jobs, is_same) {
            let job = RowChange::Job { key: key.clone(), before: old.job(&key).cloned() };
            let summary = RowChange::Summary { before: old.summary(&key).cloned(), key };
            changes.extend([job, summary].into_iter().filter(|change| !self.agrees_on(change, old)));
        }
        for id in differing(&self.evals, &old.evals, |id| self.has_same_eval(old, id)) {
            changes.push(RowChange::Eval { before: old.eval(&id).cloned(), id });
        }
        for id in differing(&self.allocs, &old.allocs, |id| self.has_same_alloc(old, id)) {
            changes.push(RowChange::Alloc { before: old.alloc(&id).cloned(), id });
        }
        changes
    }

    fn has_same_job(&self, other: &State, key: &JobKey) -> bool {
        same(self.job(key), other.job(key), |a, b| (a.version, &a.status, a.stop) == (b.version, &b.status, b.stop))
    }

    fn has_same_summary(&self, other: &State, key: &JobKey) -> bool {
        same(self.summary(key), other.summary(key), is_same_summary)
    }

    fn has_same_eval(&self, other: &State, id: &Id) -> bool {
        same(self.eval(id), other.eval(id), |a, b| a.status == b.status)
    }

    fn has_same_alloc(&self, other: &State, id: &Id) -> bool {
        let is_same = |a: &Alloc, b: &Alloc| a.desired_status == b.desired_status && a.client_status == b.client_status;
        same(self.alloc(id), other.alloc(id), is_same)
    }
}

pub(super) fn same<R>(a: Option<&Arc<R>>, b: Option<&Arc<R>>, is_same: impl Fn(&R, &R) -> bool) -> bool {
    a.zip(b).map_or(a.is_none() && b.is_none(), |(a, b)| is_same(a, b))
}

/// The keys of either table whose rows differ, sorted.
pub(super) fn differing<K: Clone + Hash + Ord, V>(
    a: &Map<K, V>,
    b: &Map<K, V>,
    is_same: impl Fn(&K) -> bool,
) -> Vec<K> {
    let all = a.keys().chain(b.keys().filter(|key| !a.contains_key(key)));
    let mut keys: Vec<K> = all.filter(|key| !is_same(key)).cloned().collect();
    keys.sort();
    keys
}

/// After a reconcile no replay knows `Queued`, so there it equals any number.
pub(super) fn is_same_summary(a: &Summary, b: &Summary) -> bool {
    let is_same_group = |a: &GroupSummary, b: &GroupSummary| match (a.queued, b.queued) {
        (Some(_), Some(_)) => a == b,
        _ => GroupSummary { queued: None, ..*a } == GroupSummary { queued: None, ..*b },
    };
    a.children == b.children
        && a.groups.len() == b.groups.len()
        && a.groups.iter().zip(&b.groups).all(|((n, a), (m, b))| n == m && is_same_group(a, b))
}

fn summary_text(summary: &Summary) -> String {
    let children =
        summary.children.map_or("no children".into(), |c| format!("{{{},{},{}}}", c.pending, c.running, c.dead));
    let groups = summary.groups.iter().map(|(name, g)| {
        let queued = g.queued.map_or("?".into(), |n| n.to_string());
        format!(
            " {name}[queued {queued} starting {} running {} complete {} failed {} lost {} unknown {}]",
            g.starting, g.running, g.complete, g.failed, g.lost, g.unknown
        )
    });
    std::iter::once(children).chain(groups).collect()
}
