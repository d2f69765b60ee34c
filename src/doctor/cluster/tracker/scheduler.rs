//! Remembers since when the scheduler has been paused or has rejected jobs, and how much work waits for it.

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
    /// The act that paused the scheduler. Its moment is only a bound if the configuration before it is unknown.
    pub paused: Option<RecentAct>,
    /// The act that made the servers reject the registration of jobs, with the same kind of bound.
    pub rejecting: Option<RecentAct>,
    /// How many evaluations wait for the scheduler.
    pub pending_evals: usize,
    /// Since when that number has been at least [`BACKLOG`].
    pub backlog_since: Option<Mark>,
    /// A configuration has been seen, so the next one shows exactly what it changes.
    is_known: bool,
}

impl TrackedScheduler {
    pub(super) fn configure(&mut self, config: &SchedulerDetails<'_>, at: Mark, by: Option<Sender>) {
        let at = if self.is_known { at } else { at.as_upper_bound() };
        self.is_known = true;
        let act = RecentAct { by, ..RecentAct::anonymous(at) };
        for (switch, is_on) in [(&mut self.paused, config.is_paused), (&mut self.rejecting, config.rejects_jobs)] {
            if is_on {
                switch.get_or_insert_with(|| act.clone());
            } else {
                *switch = None;
            }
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

    /// Updates the number of pending evaluations with the rows that an entry has changed.
    pub(super) fn count(&mut self, net: &Net<'_>, now: Mark) {
        for row in &net.evals {
            let [before, after] = [row.before, row.after].map(|eval| usize::from(eval.is_some_and(is_pending)));
            self.pending_evals = (self.pending_evals + after).saturating_sub(before);
        }
        self.backlog_since = (self.pending_evals >= BACKLOG).then(|| self.backlog_since.unwrap_or(now));
    }
}

/// Returns true if an evaluation is pending, and is not of a kind that waits for its time to come.
fn is_pending(eval: &Arc<Eval>) -> bool {
    eval.status() == EvalStatus::Pending
        && !matches!(eval.triggered_by.as_str(), "alloc-reschedule" | "max-disconnect-timeout")
}
