//! Computes the net effect of one entry, which lists each row that it wrote once, with its value before and after.

use std::collections::HashSet;
use std::hash::Hash;
use std::sync::Arc;

use foldhash::fast::RandomState;

use crate::fsm::id::Id;
use crate::fsm::outcome::{FsmStep, RowChange};
use crate::fsm::row::{Alloc, Deployment, Eval, Job, Summary};
use crate::fsm::state::State;
use crate::types::JobKey;

/// A row before and after an entry. The two can be equal, and each is `None` if the row did not exist then.
#[derive(Clone, Copy, Debug)]
pub struct NetRow<'a, K, R> {
    pub key: &'a K,
    pub before: Option<&'a Arc<R>>,
    pub after: Option<&'a Arc<R>>,
}

/// The touched rows by table, in order of the first write.
#[derive(Clone, Debug, Default)]
pub struct Net<'a> {
    pub jobs: Vec<NetRow<'a, JobKey, Job>>,
    pub summaries: Vec<NetRow<'a, JobKey, Summary>>,
    pub evals: Vec<NetRow<'a, Id, Eval>>,
    pub allocs: Vec<NetRow<'a, Id, Alloc>>,
    pub deployments: Vec<NetRow<'a, Id, Deployment>>,
}

impl<'a> Net<'a> {
    /// `state` must be the state right after the step.
    pub fn of(step: &'a FsmStep, state: &'a State) -> Self {
        let mut net = Net::default();
        for change in &step.changes {
            match change {
                RowChange::Job { key, before } => net.jobs.push(row(key, before, state.job(key))),
                RowChange::Summary { key, before } => net.summaries.push(row(key, before, state.summary(key))),
                RowChange::Eval { id, before } => net.evals.push(row(id, before, state.eval(id))),
                RowChange::Alloc { id, before } => net.allocs.push(row(id, before, state.alloc(id))),
                RowChange::Deployment { id, before } => net.deployments.push(row(id, before, state.deployment(id))),
                _ => {}
            }
        }
        keep_first_writes(&mut net.jobs);
        keep_first_writes(&mut net.summaries);
        keep_first_writes(&mut net.evals);
        keep_first_writes(&mut net.allocs);
        keep_first_writes(&mut net.deployments);
        net
    }
}

fn row<'a, K, R>(key: &'a K, before: &'a Option<Arc<R>>, after: Option<&'a Arc<R>>) -> NetRow<'a, K, R> {
    NetRow { key, before: before.as_ref(), after }
}

/// Keeps only the first write of each row, because that one has the value from before the entry.
fn keep_first_writes<K: Eq + Hash, R>(rows: &mut Vec<NetRow<'_, K, R>>) {
    if rows.len() > 1 {
        let mut seen = HashSet::<_, RandomState>::default();
        rows.retain(|row| seen.insert(row.key));
    }
}
