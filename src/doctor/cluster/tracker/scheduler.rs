//! Since when the scheduler's switches are on, and how much work waits for it.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::cluster::acts::senders::Sender;
use crate::cluster::health::Mark;
use crate::cluster::health::acts::RecentAct;
use crate::cluster::health::stored::StoredValues;
use crate::cluster::model::statuses::{EvalStatus, HasStatus};
use crate::entry::body::details::{EvalDetails, SchedulerDetails};
use crate::fsm::row::Eval;
use crate::fsm::state::State;
use crate::fsm::table::{TableName, global};
use crate::replay::net::Net;

/// This many pending evaluations are a backlog, whichever jobs they are for.
pub const BACKLOG: usize = 1000;

#[derive(Default, Serialize, Deserialize)]
pub struct TrackedScheduler {
    /// The first known configuration that has the switch on. If it is inexact, the one before may have had it too.
    pub paused: Option<RecentAct>,
    pub rejecting: Option<RecentAct>,
    pub pending_evals: usize,
    pub backlog_since: Option<Mark>,
    is_known: bool,
}

impl TrackedScheduler {
    pub(super) fn configure(&mut self, config: &SchedulerDetails<'_>, at: Mark, by: Option<Sender>) {
        let at = if std::mem::replace(&mut self.is_known, true) { at } else { at.as_upper_bound() };
        let act = RecentAct { by, ..RecentAct::anonymous(at) };
        for (switch, is_on) in [(&mut self.paused, config.is_paused), (&mut self.rejecting, config.rejects_jobs)] {
            *switch = is_on.then(|| switch.take().unwrap_or_else(|| act.clone()));
        }
    }

    pub(super) fn load(&mut self, state: &State, stored: &StoredValues<'_>) {
        let row = state.row(TableName::SchedulerConfig, &global(""));
        let written = Mark::at(row.map(|row| row.indexes.modify).unwrap_or_default(), 0);
        self.configure(&stored.value(row.and_then(|row| row.origin)).read(), written.as_upper_bound(), None);
        let mut pending: Vec<_> = state.evals().filter(|eval| is_pending(eval)).collect();
        self.pending_evals = pending.len();
        pending.sort_by_key(|eval| eval.indexes.create);
        self.backlog_since = pending
            .get(BACKLOG - 1)
            .map(|eval| Mark::at(eval.indexes.create, stored.value(eval.origin).read::<EvalDetails<'_>>().create_time));
    }

    pub(super) fn count(&mut self, net: &Net<'_>, now: Mark) {
        for row in &net.evals {
            let [before, after] = [row.before, row.after].map(|eval| usize::from(eval.is_some_and(is_pending)));
            self.pending_evals = (self.pending_evals + after).saturating_sub(before);
        }
        self.backlog_since = (self.pending_evals >= BACKLOG).then(|| self.backlog_since.unwrap_or(now));
    }
}

/// Without those that wait for their time to come.
fn is_pending(eval: &Arc<Eval>) -> bool {
    eval.status() == EvalStatus::Pending
        && !matches!(eval.triggered_by.as_str(), "alloc-reschedule" | "max-disconnect-timeout")
}
