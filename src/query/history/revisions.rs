//! Follows the restarts and shortfalls of each job from entry to entry, so that a ledger can answer for any moment.
//!
//! An entry can change only the end of a job's history. So each revision asks for the restarts and for the shortfalls
//! since some entry, and compares them with the current ones since that entry.

use std::collections::{BTreeSet, HashMap, VecDeque};

use super::ActHistory;
use super::stretches::RestartCover;
use crate::cluster::acts::{Act, ActSummary, Action};
use crate::cluster::health::thresholds::TIME_TO_START;
use crate::entry::message::Message;
use crate::query::restarts::RestartStatus;
use crate::replay::Replayed;
use crate::types::{Index, JobKey};

/// A restart or shortfall as it was from the entry `known` to the entry before `superseded`.
pub(crate) struct SummaryRevision {
    pub act: Act,
    pub known: Index,
    pub superseded: Index,
}

struct CurrentSummary {
    act: Act,
    /// The first entry of the restart or shortfall. The act can be earlier, as that of a drain is.
    first: Index,
    /// The entry since which the summary has been the same.
    known: Index,
}

/// Either the restarts or the shortfalls of one job, in order of their first entries.
#[derive(Default)]
struct SummaryList(VecDeque<CurrentSummary>);

impl SummaryList {
    fn position(&self, act: &Act) -> Option<usize> {
        let earlier = self.0.partition_point(|current| current.first < act.index());
        Some(earlier + self.0.range(earlier..).position(|current| current.act == *act)?)
    }

    fn take(&mut self, act: &Act) -> Option<CurrentSummary> {
        self.0.remove(self.position(act)?)
    }

    /// Replaces the summaries that begin at the entry `since` or later, and returns those that were not found again.
    fn replace(&mut self, since: Index, found: Vec<CurrentSummary>) -> VecDeque<CurrentSummary> {
        let mut before = SummaryList(self.0.split_off(self.0.partition_point(|current| current.first < since)));
        for summary in found {
            let known = before.take(&summary.act).map_or(summary.known, |same| same.known);
            self.0.push_back(CurrentSummary { known, ..summary });
        }
        before.0
    }
}

#[derive(Default)]
struct JobSummaries {
    restarts: SummaryList,
    cover: RestartCover,
    shortfalls: SummaryList,
    /// The shortfalls that began before this entry have not changed since the last revision, unless a restart has.
    shortfalls_since: Index,
}

impl JobSummaries {
    fn is_empty(&self) -> bool {
        self.restarts.0.is_empty() && self.shortfalls.0.is_empty()
    }
}

#[derive(Default)]
pub(crate) struct SummaryRevisions {
    /// The revisions that have been superseded and not yet taken.
    pub superseded: Vec<SummaryRevision>,
    current: HashMap<JobKey, JobSummaries>,
    /// The time, in Unix nanoseconds, at which each job must be revised because a slow start may have become a
    /// shortfall.
    due: BTreeSet<(i128, JobKey)>,
    /// Jobs with a restart whose ending can change with time.
    restarting: BTreeSet<JobKey>,
}

impl SummaryRevisions {
    /// The entry since which a current summary has been the same.
    pub fn known_since(&self, act: &Act) -> Option<Index> {
        let Action::Summary(job, summary) = &act.action else { return None };
        let current = self.current.get(job)?;
        let list = if matches!(summary, ActSummary::Restarted(_)) { &current.restarts } else { &current.shortfalls };
        Some(list.0.get(list.position(act)?)?.known)
    }

    /// Call this after the history has forgotten a summary, which would otherwise count as superseded.
    pub fn forget(&mut self, act: &Act) {
        let Action::Summary(job, summary) = &act.action else { return };
        let Some(current) = self.current.get_mut(job) else { return };
        match summary {
            ActSummary::Restarted(_) => current.restarts.take(act),
            _ => current.shortfalls.take(act),
        };
        if current.is_empty() {
            self.current.remove(job);
        }
    }

    /// Makes the next revision of each job compare all its shortfalls. Call this if their causes may have changed.
    pub(super) fn reopen_shortfalls(&mut self) {
        for current in self.current.values_mut() {
            current.shortfalls_since = Index(0);
        }
    }

    /// Revises the jobs that an entry can have affected. `history` must already have received the entry.
    pub fn entry(&mut self, entry: &Replayed<'_>, history: &mut ActHistory<'_>) {
        let net = entry.net;
        let now = history.restarts.now();
        if std::mem::take(&mut history.reader.has_renamed_node) {
            self.reopen_shortfalls();
        }
        // A shortfall says how the deployment that caused it has ended.
        for deployment in net.deployments.iter().filter_map(|row| row.after) {
            if let Some(current) = self.current.get_mut(&deployment.job) {
                current.shortfalls_since = current.shortfalls_since.min(deployment.indexes.create);
            }
        }
        let allocs = net.allocs.iter().filter_map(|row| row.after.or(row.before)).map(|alloc| &alloc.job_key);
        let deployments = net.deployments.iter().filter_map(|row| row.after).map(|deployment| &deployment.job);
        let touched = net.jobs.iter().map(|row| row.key).chain(allocs).chain(deployments);
        let can_have_any = |key: &&JobKey| {
            self.current.contains_key(*key) || entry.state.job(key).is_some_and(|job| job.parent_id.is_empty())
        };
        let mut jobs: BTreeSet<JobKey> = touched.filter(can_have_any).cloned().collect();
        if let Some(time) = now.time {
            self.due.extend(jobs.iter().map(|job| (i128::from(time) + TIME_TO_START.as_nanos(), job.clone())));
            while self.due.first().is_some_and(|(due, _)| *due < time.into()) {
                if let Some((_, job)) = self.due.pop_first() {
                    jobs.insert(job);
                }
            }
        }
        jobs.append(&mut self.restarting);
        if matches!(entry.message, Some(Ok(Message::VarApplyState(_)))) {
            jobs.extend(history.restarts.restarted_jobs().cloned());
        }
        for job in jobs {
            self.revise(job, now.index, history);
        }
    }

    fn revise(&mut self, job: JobKey, at: Index, history: &mut ActHistory<'_>) {
        let mut current = self.current.remove(&job).unwrap_or_default();
        let recent = history.restarts.recent_restarts(&job);
        if recent.restarts.iter().any(|restart| restart.goes_on() || restart.status == RestartStatus::unknown()) {
            self.restarting.insert(job.clone());
        }
        let new_summary = |first, act| CurrentSummary { act, first, known: at };
        let restarts = recent.restarts.iter().map(|restart| new_summary(restart.first, history.restarted(restart)));
        let mut outdated = current.restarts.replace(recent.since, restarts.collect());
        // A restart hides the shortfalls within it, so those come and go with it.
        let changed_restarts = outdated.iter().map(|old| old.first).chain(recent.restarts.iter().map(|new| new.first));
        let since = changed_restarts.fold(current.shortfalls_since, Index::min);
        current.cover.replace(recent.since, &recent.restarts);

        let mut lines = history.shortfalls.lines_since(&job, since);
        lines.retain(|line| !current.cover.covers(line.from.index));
        let shortfalls = lines.iter().map(|line| new_summary(line.from.index, history.summed_up(&job, line).act));
        outdated.extend(current.shortfalls.replace(since, shortfalls.collect()));
        current.shortfalls_since = history.shortfalls.first_changeable(&job);

        let superseded = |CurrentSummary { act, known, .. }| SummaryRevision { act, known, superseded: at };
        self.superseded.extend(outdated.into_iter().map(superseded));
        if !current.is_empty() {
            self.current.insert(job, current);
        }
    }
}
