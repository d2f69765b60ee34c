//! Reads the job restarts and shortfalls in a ledger, as they were known at one entry. Each is a *summary* of several
//! entries, and a history lists it in place of their acts.

use std::ops::Range;

use rusqlite::Result as Sqlite;

use super::LedgerFile;
use crate::cluster::acts::{
    Act, ActSummary, Action, AllocAction, Horizon, Scope, ShortfallOutcome, ShortfallSummary, Subject,
};
use crate::ledger::store;
use crate::ledger::store::event::ActRow;
use crate::query::history::{Folding, Summaries};
use crate::types::Index;

/// The kinds that schema 9 gave to a job restart and to its steps.
const RESTART: &str = "restarted";
const RESTART_STEPS: [&str; 2] = ["alloc_stopped", "alloc_restarted"];

#[derive(Default)]
pub(super) struct StoredSummaries {
    pub listed: Summaries,
    /// The entries of the job's restarts that schema 9 recorded, without their steps.
    older_restarts: Vec<Range<Index>>,
}

impl StoredSummaries {
    /// Returns true if a summary stands for this act.
    pub fn sums_up(&self, act: &Act) -> bool {
        let is_step = match &act.action {
            Action::Released(event) => RESTART_STEPS.contains(&&*event.kind),
            action => matches!(action, Action::Alloc(_, AllocAction::Stopped | AllocAction::Restarted)),
        };
        let is_in_older_restart = self.older_restarts.iter().any(|entries| entries.contains(&act.at.index));
        self.listed.sums_up(act) || (is_step && is_in_older_restart)
    }
}

impl LedgerFile {
    /// Returns the summaries that reach the entries from `first` to `last`, as they were known after `last`.
    pub(super) fn summaries(
        &self,
        subject: Option<&Subject>,
        folding: Folding,
        first: Index,
        last: Index,
    ) -> Sqlite<StoredSummaries> {
        let job = if let Some(Subject::Job(key)) = subject { Some(key) } else { None };
        let mut rows = store::event::stretches::as_known_at(&self.conn, job, first, last)?;
        let mut older_restarts = Vec::new();
        for ActRow { act, until, .. } in &mut rows {
            // If a summary is still open although its entries end before `last`, no run has seen the rest of it.
            let cut_off = until.filter(|until| *until <= last).map(Index::prev);
            match &mut act.action {
                Action::Released(event) if event.kind == RESTART && job.is_some() => {
                    event.scope = Scope::Cluster;
                    if let Some(until) = *until {
                        older_restarts.push(act.at.index..until);
                    }
                }
                Action::Released(event) => {
                    if let Some(entry) = cut_off {
                        event.cut_off(entry.0);
                    }
                }
                Action::Summary(
                    _,
                    ActSummary::Shortfall(ShortfallSummary { outcome: ShortfallOutcome::Open(end), .. }),
                ) => {
                    *end = match cut_off {
                        Some(entry) => Horizon::Entry(entry),
                        None if last < self.last => Horizon::Range,
                        None => Horizon::Log,
                    };
                }
                _ => {}
            }
        }
        let acts: Vec<Act> = rows.into_iter().map(|row| row.act).collect();
        Ok(StoredSummaries { listed: Summaries::new(acts, folding), older_restarts })
    }
}
