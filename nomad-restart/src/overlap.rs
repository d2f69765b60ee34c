//! Notices when something else takes an allocation down during a batch. Nothing can prevent that, but it is reported.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::model::{Alloc, Deployment, short};
use crate::reading::JobNow;
use crate::record::Record;

/// The allocations of a batch's group that are not in the batch.
pub struct Bystanders {
    pub group: String,
    /// Newer allocations may be replacements for the batch.
    last_index: u64,
    /// Those that ran at the last look, each with the start of its tasks.
    running: BTreeMap<String, Option<Timestamp>>,
}

impl Bystanders {
    /// Returns `None` if the job no longer has the batch's group.
    pub fn new(now: &JobNow, record: &Record) -> Option<Bystanders> {
        let group = record.restarting.first()?.groups(now).next()?.name.clone();
        let mut bystanders = Bystanders { group, last_index: now.last_index(), running: BTreeMap::new() };
        bystanders.remember(now, record);
        Some(bystanders)
    }

    /// Returns the IDs of the allocations that have gone down since the last [`Bystanders::remember`].
    pub fn disrupted(&self, now: &JobNow) -> Vec<String> {
        let mut disrupted = self.running.clone();
        for alloc in &now.allocs {
            let is_done = now.job.is_batch() && !alloc.is_leaving() && !alloc.has_failed();
            if is_done || (is_steady(alloc) && self.running.get(&alloc.id) == Some(&alloc.started())) {
                disrupted.remove(&alloc.id);
            }
        }
        disrupted.into_keys().collect()
    }

    pub fn remember(&mut self, now: &JobNow, record: &Record) {
        let in_batch: BTreeSet<_> =
            record.restarting.iter().flat_map(|slot| slot.history(now)).map(|alloc| &alloc.id).collect();
        let others = now.live(&self.group).filter(|alloc| !in_batch.contains(&alloc.id));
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

/// What happened to a disrupted allocation. `deployment` is the job's active one.
pub fn cause(alloc: Option<&Alloc>, deployment: Option<&Deployment>) -> String {
    let Some(alloc) = alloc else { return "ended and was collected".into() };
    match deployment {
        _ if alloc.is_unreachable() => format!("lost its node {}", alloc.node_name),
        _ if alloc.is_preempted() => alloc.preemption(),
        _ if alloc.has_failed() => "failed".into(),
        // Nomad marks both in the same way.
        _ if alloc.is_migrating() => "was stopped by a drain or by `nomad alloc stop`".into(),
        Some(deployment) if alloc.is_leaving() => format!("was stopped by deployment {}", short(&deployment.id)),
        None if alloc.is_leaving() => "was stopped by the scheduler".into(),
        _ => "crashed or was restarted by somebody else".into(),
    }
}
