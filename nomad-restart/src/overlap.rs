//! Notices when something else takes an allocation down during a batch. Nothing can prevent that, but it is reported.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::model::{Alloc, Deployment, short};
use crate::observe::JobNow;
use crate::record::Intent;

/// The allocations of a batch's group that are not in the batch.
pub struct Bystanders {
    pub group: String,
    /// Newer allocations may be replacements for the batch.
    last_index: u64,
    /// Those that ran at the last look, each with the start of its tasks.
    running: BTreeMap<String, Option<Timestamp>>,
}

impl Bystanders {
    /// `None` if the batch's allocations no longer exist.
    pub fn new(now: &JobNow, batch: &[Intent]) -> Option<Bystanders> {
        let group = batch.iter().find_map(|intent| now.alloc(&intent.alloc))?.task_group.clone();
        let last_index = now.allocs.iter().map(|alloc| alloc.create_index).max()?;
        Some(Bystanders { group, last_index, running: BTreeMap::new() })
    }

    /// Those that have gone down since the last [`Bystanders::remember`].
    pub fn disrupted<'n>(&self, now: &'n JobNow) -> Vec<&'n Alloc> {
        let is_done = |alloc: &Alloc| now.job.is_batch() && !alloc.is_leaving() && !alloc.has_failed();
        let went_down = |alloc: &&Alloc| {
            self.running.get(&alloc.id).is_some_and(|started| !is_steady(alloc) || alloc.started() != *started)
        };
        now.allocs.iter().filter(went_down).filter(|alloc| !is_done(alloc)).collect()
    }

    pub fn remember(&mut self, now: &JobNow, batch: &[Intent]) {
        let others = now.live(&self.group).filter(|alloc| batch.iter().all(|intent| intent.alloc != alloc.id));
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
pub fn cause(alloc: &Alloc, deployment: Option<&Deployment>) -> String {
    match deployment {
        _ if ["lost", "unknown"].contains(&&*alloc.client_status) => format!("lost its node {}", alloc.node_name),
        _ if alloc.has_failed() => "failed".into(),
        // Nomad marks both in the same way.
        _ if alloc.is_migrating() => "was stopped by a drain or by `nomad alloc stop`".into(),
        Some(deployment) if alloc.is_leaving() => format!("was stopped by deployment {}", short(&deployment.id)),
        None if alloc.is_leaving() => "was stopped by the scheduler".into(),
        _ => "crashed or was restarted by somebody else".into(),
    }
}
