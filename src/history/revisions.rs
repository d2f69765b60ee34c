//! Follows the restarts and shortfalls of each job from entry to entry, so that a ledger can answer for any moment.

use std::collections::{BTreeSet, HashMap};

use super::ActHistory;
use crate::acts::{Act, ActSummary, Action};
use crate::entry::message::Message;
use crate::health::thresholds::TIME_TO_START;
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
    known: Index,
}

#[derive(Default)]
pub(crate) struct SummaryRevisions {
    /// Until somebody takes them.
    pub superseded: Vec<SummaryRevision>,
    current: HashMap<JobKey, Vec<CurrentSummary>>,
    /// A slow start becomes a shortfall when the log's time has passed so many unix nanoseconds.
    due: BTreeSet<(i128, JobKey)>,
    /// Jobs with a restart whose ending can change with time.
    restarting: BTreeSet<JobKey>,
}

impl SummaryRevisions {
    /// The entry since which a current summary has been the same.
    pub fn known_since(&self, act: &Act) -> Option<Index> {
        let Action::Summary(job, _) = &act.action else { return None };
        self.current.get(job)?.iter().find(|current| current.act == *act).map(|current| current.known)
    }

    /// Call this after the history has forgotten a summary, which would otherwise count as superseded.
    pub fn forget(&mut self, act: &Act) {
        let Action::Summary(job, _) = &act.action else { return };
        if let Some(current) = self.current.get_mut(job) {
            current.retain(|current| current.act != *act);
            if current.is_empty() {
                self.current.remove(job);
            }
        }
    }

    /// `history` has heard the entry.
    pub fn entry(&mut self, entry: &Replayed<'_>, history: &ActHistory<'_>) {
        let (net, now) = (entry.net, history.restarts.now());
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
                jobs.extend(self.due.pop_first().map(|(_, job)| job));
            }
        }
        jobs.append(&mut self.restarting);
        if matches!(entry.message, Some(Ok(Message::VarApplyState(_)))) {
            jobs.extend(history.restarts.restarted_jobs().cloned());
        }
        jobs.into_iter().for_each(|job| self.revise(job, now.index, history));
    }

    fn revise(&mut self, job: JobKey, at: Index, history: &ActHistory<'_>) {
        let mut before = self.current.remove(&job).unwrap_or_default();
        let mut now = Vec::new();
        for act in history.stretches(Some(&job)).into_iter().map(|stretch| stretch.act) {
            if let Action::Summary(_, ActSummary::Restarted(restart)) = &act.action
                && restart.status.as_deref().is_none_or(|status| ["running", "paused"].contains(&status))
            {
                self.restarting.insert(job.clone());
            }
            let same = before.iter().rposition(|current| current.act == act);
            now.push(same.map_or(CurrentSummary { act, known: at }, |same| before.swap_remove(same)));
        }
        let superseded = |CurrentSummary { act, known }| SummaryRevision { act, known, superseded: at };
        self.superseded.extend(before.into_iter().map(superseded));
        if !now.is_empty() {
            now.reverse();
            self.current.insert(job, now);
        }
    }
}
