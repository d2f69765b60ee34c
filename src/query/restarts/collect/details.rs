//! Provides the details of a restart that the fields of [`Restart`] do not have.

use std::sync::Arc;

use super::Collector;
use crate::cluster::acts::RunChange;
use crate::query::restarts::groups::{self, OfGroup};
use crate::query::restarts::runs::RunSenders;
use crate::query::restarts::threshold::Amount;
use crate::query::restarts::{Moment, Restart, Worst};
use crate::types::Index;

impl Collector {
    /// Returns the moment at which the smallest share of a task group ran.
    pub(crate) fn least(&self, restart: &Restart) -> Option<OfGroup<Worst>> {
        groups::least(restart, self.counts.jobs.get(&restart.job)?)
    }

    /// Returns the task group that fell furthest below the threshold.
    pub(crate) fn group_below(&self, restart: &Restart, amount: Amount) -> Option<Arc<str>> {
        Some(groups::below(restart, self.counts.jobs.get(&restart.job)?, amount, self.last)?.group)
    }

    /// Returns who started, paused, resumed or ended a restart. It is empty unless `nomad-restart` ran the restart.
    pub(crate) fn run_changes(&self, restart: &Restart, senders: &RunSenders) -> Vec<(Moment, RunChange)> {
        self.records.0.get(&restart.job).map(|record| record.changes_of(&restart.driver, senders)).unwrap_or_default()
    }

    /// Returns the entries in which `nomad-restart` wrote the record of this run, or tried to.
    pub(crate) fn run_entries(&self, restart: &Restart) -> Vec<Index> {
        self.records.0.get(&restart.job).map(|record| record.entries_of(&restart.driver)).unwrap_or_default()
    }

    /// Returns true if `nomad-restart` has written a record so far.
    pub(crate) fn has_runs(&self) -> bool {
        !self.records.0.is_empty()
    }
}
