//! Notices when something else takes an allocation down during a batch. Nothing can prevent that, but it is reported.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::model::{Alloc, Deployment, short};
use crate::reading::JobState;
use crate::record::Record;

/// The allocations of a batch's group that are not in the batch.
pub struct Bystanders {
    pub group: String,
    /// Allocations that were created after this index are ignored, because they may be replacements for the batch.
    last_index: u64,
    /// The allocations that ran at the last reading, each with the start of its tasks.
    running: BTreeMap<String, Option<Timestamp>>,
}

impl Bystanders {
    /// Returns `None` if the job no longer has the batch's group.
    pub fn new(state: &JobState, record: &Record) -> Option<Bystanders> {
        let group = record.restarting.first()?.groups(state).next()?.name.clone();
        let mut bystanders = Bystanders { group, last_index: state.last_index(), running: BTreeMap::new() };
        bystanders.remember(state, record);
        Some(bystanders)
    }

    /// Returns the IDs of the allocations that have gone down since the last [`Bystanders::remember`].
    pub fn disrupted(&self, state: &JobState) -> Vec<String> {
        let mut disrupted = self.running.clone();
        for alloc in &state.allocs {
            let is_done = state.job.is_batch() && !alloc.is_leaving() && !alloc.has_failed();
            if is_done || (is_steady(alloc) && self.running.get(&alloc.id) == Some(&alloc.started())) {
                disrupted.remove(&alloc.id);
            }
        }
        disrupted.into_keys().collect()
    }

    /// Notes which allocations outside the batch are running steadily.
    pub fn remember(&mut self, state: &JobState, record: &Record) {
        let in_batch: BTreeSet<_> =
            record.restarting.iter().flat_map(|slot| slot.history(state)).map(|alloc| &alloc.id).collect();
        let others = state.live(&self.group).filter(|alloc| !in_batch.contains(&alloc.id));
        let running = others.filter(|alloc| alloc.create_index <= self.last_index && is_steady(alloc));
        self.running = running.map(|alloc| (alloc.id.clone(), alloc.started())).collect();
    }
}

fn is_steady(alloc: &Alloc) -> bool {
    alloc.client_status == "running"
        && !alloc.is_leaving()
        && !alloc.has_failed()
        && !alloc.tasks().any(|(_, task)| task.is_running() && task.is_signalled())
}

/// Says what has happened to a disrupted allocation. `deployment` is the job's active deployment.
pub fn cause(alloc: Option<&Alloc>, deployment: Option<&Deployment>) -> String {
    let Some(alloc) = alloc else { return "ended and was collected".into() };
    if alloc.is_unreachable() {
        format!("lost its node {}", alloc.node_name)
    } else if alloc.is_preempted() {
        alloc.preemption()
    } else if alloc.has_failed() {
        "failed".into()
    } else if alloc.is_migrating() {
        // Nomad marks both in the same way.
        "was stopped by a drain or by `nomad alloc stop`".into()
    } else if alloc.is_leaving() {
        match deployment {
            Some(deployment) => format!("was stopped by deployment {}", short(&deployment.id)),
            None => "was stopped by the scheduler".into(),
        }
    } else {
        "crashed or was restarted by somebody else".into()
    }
}
