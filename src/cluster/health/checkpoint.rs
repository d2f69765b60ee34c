//! Prepares the [`HealthRecord`] for a ledger's checkpoint, and completes a record that was read from one.
//!
//! A checkpoint holds no secret and no position in the log. The fields that it leaves out for those reasons follow from
//! the state alone, so any replay that has come to the same entry has them.

use std::mem::take;

use super::HealthRecord;
use super::stored::StoredValues;
use crate::fsm::state::State;

impl HealthRecord {
    /// Removes the secrets from each message of a client. Only that form of a message is serialized.
    pub fn redact_messages(&mut self, state: &State, stored: &StoredValues<'_>) {
        for (id, alloc) in &mut self.allocs {
            let secrets = || stored.secrets(state.alloc(id)?.job.as_ref()?.origin);
            for task in &mut alloc.tasks {
                task.redact_messages(secrets);
            }
        }
    }

    /// Takes what a checkpoint leaves out from the record of a replay that has come to the checkpoint's entry.
    pub fn complete_from(&mut self, mut replayed: HealthRecord) {
        for (id, alloc) in &mut self.allocs {
            alloc.job = replayed.alloc(id).job;
        }
        for (key, job) in &mut self.jobs {
            job.needs.clone_from(&replayed.job(key).needs);
            job.sysbatch_needs.clone_from(&replayed.job(key).sysbatch_needs);
        }
        for (id, node) in &mut self.nodes {
            if let Some(replayed) = replayed.nodes.get_mut(id) {
                node.properties = take(&mut replayed.properties);
            }
        }
        self.only_job = replayed.only_job;
        self.listener = replayed.listener;
        self.unreplayed = replayed.unreplayed;
    }

    /// Prepares the record for entries that have no state to be applied to. It keeps only what stays true during those:
    /// what the requests have shown, and what happened in the past. The next snapshot supplies the counts again, as it
    /// does after the first entries of any log.
    pub fn without_counts(self) -> HealthRecord {
        let HealthRecord {
            mut allocs,
            mut jobs,
            mut graph,
            node_contacts,
            removed_nodes,
            acts,
            restore,
            only_job,
            listener,
            now,
            unreplayed,
            ..
        } = self;
        for alloc in allocs.values_mut() {
            alloc.phase = None;
            alloc.interrupted = None;
        }
        graph.retain(|withdrawn| withdrawn.is_some());
        for job in jobs.values_mut() {
            let previous = take(&mut **job);
            job.unplaced = previous.unplaced;
            job.failed_evals = previous.failed_evals;
            job.worked_before_collection = previous.worked_before_collection;
            job.steady_version = previous.steady_version;
        }
        HealthRecord {
            allocs,
            jobs,
            graph,
            node_contacts,
            removed_nodes,
            acts,
            restore,
            now,
            unreplayed,
            ..HealthRecord::new(only_job, listener)
        }
    }
}
