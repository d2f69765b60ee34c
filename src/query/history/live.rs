//! Supports a history of a followed log. Such a history hands out its acts repeatedly, and forgets what no later entry
//! can change. A *stretch* is a restart or a shortfall, and it is *settled* once it can no longer change.

use std::collections::{HashMap, HashSet};

use super::ActHistory;
use super::shortfalls::ShortfallLine;
use super::stretches::StretchAct;
use crate::cluster::acts::{Act, Scope};
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::losses::LossKind;
use crate::cluster::model::statuses::HasAllocStatus;
use crate::fsm::row::Alloc;
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

pub(crate) struct DrainedStretches {
    /// Restarts and shortfalls that have become final.
    pub settled: Vec<StretchAct>,
    /// The restarts and shortfalls that later entries can still change.
    pub open: Vec<StretchAct>,
}

/// The restarts that [`ActHistory::news`] has already returned.
#[derive(Default)]
pub(super) struct Announced {
    /// The ID and last entry of each restart.
    restarts: HashSet<(String, Index)>,
}

impl ActHistory<'_> {
    /// Returns the stretches for a store that can replace what it has saved. `state` is the state of the replay.
    pub(crate) fn drain_stretches(&mut self, state: &State) -> DrainedStretches {
        let mut open = self.stretches();
        let mut settled = Vec::new();
        if self.forget_settled(state) {
            settled = std::mem::replace(&mut open, self.stretches());
            let mut by_entry: HashMap<Index, Vec<&StretchAct>> = HashMap::new();
            for stretch in &open {
                by_entry.entry(stretch.act.index()).or_default().push(stretch);
            }
            settled.retain(|stretch| by_entry.get(&stretch.act.index()).is_none_or(|open| !open.contains(&stretch)));
        }
        DrainedStretches { settled, open }
    }

    /// Returns the acts since the last call, in order, for a stream. A shortfall has one act where it begins and one
    /// where it ends. A job restart has one act, after the acts of its allocations.
    pub fn news(&mut self, state: &State) -> Vec<Act> {
        let mut acts = std::mem::take(&mut self.acts);
        if self.reader.scope >= Scope::Job {
            acts.extend(self.take_shortfall_edges());
            let mut restarts = HashSet::new();
            for restart in self.wanted_restarts().iter().filter(|restart| !restart.goes_on()) {
                let key = (restart.id.clone(), restart.last);
                if !self.announced.restarts.contains(&key) {
                    acts.push(self.restart_ended(restart));
                }
                restarts.insert(key);
            }
            self.announced = Announced { restarts };
            acts.sort_by_key(Act::index);
        }
        self.forget_settled(state);
        acts
    }

    /// Returns false if it is too early to look for settled stretches again.
    fn forget_settled(&mut self, state: &State) -> bool {
        if !self.restarts.forget_settled(state) {
            return false;
        }
        // A line says how the deployment that caused it ended, and a job restart replaces the lines within it.
        // A client that returns can correct the lines since its loss.
        let restarted: HashSet<_> = self.restarts.restarted_jobs().collect();
        let is_unsettled = |job: &JobKey| {
            restarted.contains(job)
                || state.deployments_of(job).any(|deployment| deployment.is_active())
                || state.allocs_of(job).any(|alloc| may_report_late(alloc))
        };
        let is_needed = |job: &JobKey, line: &ShortfallLine| {
            self.restarts.may_include(job, line.from.index) || awaits_deployment(job, line, state)
        };
        self.shortfalls.forget_settled(is_unsettled, is_needed);
        self.reopen_shortfalls();
        let shortfalls = self.shortfalls.lines();
        let lost: HashSet<_> =
            shortfalls.iter().filter_map(|(_, shortfall)| Some(&shortfall.loss.as_ref()?.object)).collect();
        self.reader.forget_unused(state, self.restarts.now().index, |node| lost.contains(node));
        self.causes.forget_unused(&self.restarts, &shortfalls, state);
        true
    }
}

/// Returns true if a deployment that is still active can be the cause of the line.
fn awaits_deployment(job: &JobKey, line: &ShortfallLine, state: &State) -> bool {
    let mut active = state.deployments_of(job).filter(|deployment| deployment.is_active());
    line.loss.as_ref().is_some_and(|loss| loss.kind == LossKind::Update)
        && active.any(|deployment| deployment.indexes.create <= line.from.index)
}

fn may_report_late(alloc: &Alloc) -> bool {
    alloc.client_status().is_out_of_contact() || AllocPhase::of_row(alloc) == AllocPhase::Stopping
}
