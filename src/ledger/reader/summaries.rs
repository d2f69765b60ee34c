//! The job restarts and shortfalls in a ledger, as they stood at one entry.

use std::ops::Range;

use rusqlite::{Result as Sqlite, params};

use super::LedgerFile;
use crate::cluster::acts::{
    Act, ActSummary, Action, AllocAction, Horizon, Scope, ShortfallOutcome, ShortfallSummary, Subject,
};
use crate::ledger::act_row::ActRow;
use crate::ledger::sql::int;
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
    pub fn sums_up(&self, act: &Act) -> bool {
        let is_step = match &act.action {
            Action::Released(event) => RESTART_STEPS.contains(&&*event.kind),
            action => matches!(action, Action::Alloc(_, AllocAction::Stopped | AllocAction::Restarted)),
        };
        self.listed.sums_up(act) || (is_step && self.older_restarts.iter().any(|all| all.contains(&act.at.index)))
    }
}

impl LedgerFile {
    /// Those that reach the entries from `first` to `last`, as they stood after `last`.
    pub(super) fn summaries(
        &self,
        subject: Option<&Subject>,
        folding: Folding,
        first: Index,
        last: Index,
    ) -> Sqlite<StoredSummaries> {
        let job = if let Some(Subject::Job(key)) = subject { Some(key) } else { None };
        let values = params![int(first.0), int(last.0), job.map(|key| &*key.namespace), job.map(|key| &*key.id)];
        let of_job = "+idx <= ?2 AND (?3 IS NULL OR (+namespace = ?3 AND +job = ?4))";
        let mut rows = self.act_rows("event", &format!("until_idx > ?1 AND {of_job}"), values)?;
        rows.retain(|row| row.known.is_none_or(|known| known <= last));
        let held = format!("until_idx > max(?1, ?2) AND known_idx <= ?2 AND {of_job}");
        rows.extend(self.act_rows("event_revision", &held, values)?);
        let mut older_restarts = Vec::new();
        for ActRow { act, until, .. } in &mut rows {
            // The ledger has grown since, and no run saw all of this stretch.
            let cut_off = until.filter(|until| *until <= last).map(Index::prev);
            match &mut act.action {
                Action::Released(event) if event.kind == RESTART && job.is_some() => {
                    event.scope = Scope::Cluster;
                    older_restarts.extend(until.map(|until| act.at.index..until));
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
                    *end = cut_off.map_or(if last < self.last { Horizon::Range } else { Horizon::Log }, Horizon::Entry);
                }
                _ => {}
            }
        }
        let acts: Vec<Act> = rows.into_iter().map(|row| row.act).collect();
        Ok(StoredSummaries { listed: Summaries::new(acts, folding), older_restarts })
    }
}
