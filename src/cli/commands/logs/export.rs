//! Finds out whether the export of a parent, which is the JSON of `logs JOB`, lacks entries that change its counts.
//!
//! `audit --ignore-gaps` assumes that the missing entries changed nothing. Only `logs` has the whole log, and can say
//! that this is false.

use std::sync::Arc;

use raftscope::audit::words::job_name;
use raftscope::entry::message::Message;
use raftscope::fsm::row::Summary;
use raftscope::replay::counts::{Balance, CountEvent};
use raftscope::replay::reconstruct::CountedEntry;
use raftscope::replay::{Replay, Replayed};
use raftscope::types::{Index, JobKey};

/// Something that changes a parent's counts, and that its export does not show.
#[derive(Clone, Copy)]
pub(super) enum Omission {
    /// The parent or one of its children is older than this entry, where the export begins.
    OlderThan(Index),
    /// The range or the filter leaves out this entry.
    Unlisted(Index),
    /// This reconcile also counted the children of a job with the same ID in another namespace.
    Namesake(Index),
    Restore(Index),
    Damage,
}

pub(super) struct ExportCheck {
    parent: JobKey,
    omission: Option<Omission>,
}

impl ExportCheck {
    /// The replay must be at its base. The listing begins at the entry `from`, or with the log if that is later.
    pub fn new(parent: JobKey, replay: &Replay, from: Index) -> Self {
        let first = replay.evidence.log.bounds().map_or(from, |(first, _)| first.max(from));
        let state = replay.state();
        let is_older =
            state.job(&parent).into_iter().chain(state.children(&parent)).any(|job| job.indexes.create < first);
        let omission = is_older.then_some(Omission::OlderThan(first));
        ExportCheck { parent, omission }
    }

    /// Keeps only the first omission.
    pub fn add(&mut self, omission: Omission) {
        self.omission.get_or_insert(omission);
    }

    pub fn replayed(&mut self, entry: &Replayed<'_>, is_printed: bool) {
        let index = entry.record.index;
        let counts = |summary: Option<&Arc<Summary>>| summary.and_then(|summary| summary.children);
        let summary = entry.net.summaries.iter().find(|row| *row.key == self.parent);
        if !is_printed && summary.is_some_and(|row| counts(row.before) != counts(row.after)) {
            self.add(Omission::Unlisted(index));
        }
        if let Some(Ok(Message::ReconcileJobSummaries(_))) = entry.message {
            self.reconciled(index, &Balance::in_state(&self.parent, entry.state));
        }
    }

    pub fn reconstructed(&mut self, entry: &CountedEntry, is_printed: bool) {
        let Some(step) = entry.parents.get(&self.parent) else { return };
        if !is_printed && step.changes_counts() {
            self.add(Omission::Unlisted(entry.at.index));
        }
        if step.events.iter().any(|event| matches!(event, CountEvent::Reconciled { .. })) {
            self.reconciled(entry.at.index, &step.after);
        }
    }

    /// Checks the counts after a reconcile. Only the children in another namespace can leave them wrong.
    fn reconciled(&mut self, index: Index, after: &Balance) {
        if !after.error.can_be_zero() {
            self.add(Omission::Namesake(index));
        }
    }

    pub fn warning(&self) -> Option<String> {
        let (lacks, reason) = match self.omission? {
            Omission::OlderThan(first) => ("lacks", format!("the job or a child of it is older than entry {first}")),
            Omission::Unlisted(index) => ("lacks", format!("entry {index} is not selected")),
            Omission::Namesake(index) => {
                ("lacks", format!("the reconcile at entry {index} also counted children in another namespace"))
            }
            Omission::Restore(index) => ("may lack", format!("a snapshot was restored at index {index}")),
            Omission::Damage => ("may lack", "a part of the log cannot be read".to_owned()),
        };
        let job = job_name(&self.parent);
        Some(format!(
            "this export {lacks} entries that change the counts of {job}, because {reason}; to check those counts, \
             audit the whole log"
        ))
    }
}
