//! Saves job restarts and shortfalls. Each is a *stretch*: it sums up several entries, so later entries and other
//! copies of the log can revise it.
//!
//! A run replaces a stored stretch only if it has seen all of it. Any other stored stretch is a *part*, to which the
//! run joins what it finds. Each commit takes these steps for every job whose stretches can have changed:
//!
//! ```text
//! stored parts + found stretches → the stretches that are due → the rows that differ
//! ```
//!
//! - `stretches/stretch.rs` compares one stretch with the range of the run.
//! - `stretches/job.rs` works out the stretches that are due. `history/parts.rs` joins the facts of two parts, and
//!   `restart_writes.rs` adds the history of a restart from the writes of `nomad-restart`.
//! - `stretches/lowest.rs` finds an outage in a restart that no replay has seen whole.
//! - `stretches/rows.rs` reads and writes the rows, and keeps replaced facts as revisions.

mod job;
mod lowest;
mod rows;
mod stretch;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use rusqlite::Result as Sqlite;

use self::job::JobStretches;
use self::rows::DueRow;
use self::stretch::{KnownStretch, job_key};
use super::run::Run;
use crate::ledger::store;
use crate::query::history::StretchAct;
use crate::query::history::revisions::{SummaryRevision, SummaryRevisions};
use crate::types::{Index, JobKey};

#[derive(Default)]
pub(super) struct StretchWriter {
    /// This is `None` until the first commit has read the ledger's stretches.
    jobs: Option<StretchesByJob>,
    /// Until the first commit, revisions are compared with these stretches.
    begun: Option<BegunStretches>,
    /// The stretches that have become final since the last commit.
    settled: Vec<KnownStretch>,
    /// The last write of `nomad-restart` at the last commit.
    last_write: Option<Index>,
}

type StretchesByJob = BTreeMap<JobKey, JobStretches>;

/// The stored stretches that had begun by the run's base.
struct BegunStretches {
    jobs: StretchesByJob,
    /// The entries that the run had removed when it read the rows. Another removal can shorten a stretch.
    removed: Vec<RangeInclusive<Index>>,
}

impl StretchWriter {
    /// Takes the stretches that have become final, each once, and saves and removes the superseded `revisions`.
    pub fn settle(&mut self, run: &Run<'_>, settled: Vec<StretchAct>, revisions: &mut SummaryRevisions) -> Sqlite<()> {
        for summary in settled {
            let known = revisions.known_since(&summary.act);
            revisions.forget(&summary.act);
            self.settled.push(KnownStretch { summary, known, lasts: false });
        }
        self.save_revisions(run, std::mem::take(&mut revisions.superseded))
    }

    /// Saves the revisions that were superseded by an entry whose acts this run supplies.
    fn save_revisions(&mut self, run: &Run<'_>, mut revisions: Vec<SummaryRevision>) -> Sqlite<()> {
        revisions.retain(|revision| run.ranges.supplied.contains(revision.superseded));
        if revisions.is_empty() {
            return Ok(());
        }
        let jobs = self.stored_jobs(run)?;
        for revision in revisions {
            let job = jobs.get(&job_key(&revision.act));
            if !job.is_some_and(|job| job.has_start_of(&revision, run.ranges.base)) {
                store::event::stretches::insert_revision(run.conn(), &revision)?;
            }
        }
        Ok(())
    }

    /// Returns at least the stored stretches that had begun by the run's base, and that the run can add to.
    fn stored_jobs(&mut self, run: &Run<'_>) -> Sqlite<&StretchesByJob> {
        if let Some(jobs) = &self.jobs {
            return Ok(jobs);
        }
        let removed: Vec<_> = run.removed.ranges().collect();
        let begun = match self.begun.take() {
            Some(begun) if begun.removed == removed => begun,
            _ => BegunStretches { jobs: read_jobs(run, Some(run.ranges.base))?, removed },
        };
        Ok(&self.begun.insert(begun).jobs)
    }

    /// Saves the stretches before a commit. `open` replace those of the last call.
    pub fn write(&mut self, run: &Run<'_>, open: Vec<StretchAct>, revisions: &SummaryRevisions) -> Sqlite<()> {
        let mut found = std::mem::take(&mut self.settled);
        if !run.has_changes() {
            return Ok(());
        }
        for summary in open {
            found.push(KnownStretch { known: revisions.known_since(&summary.act), summary, lasts: true });
        }
        found.retain(|found| found.summary.last <= run.ranges.end && !run.ranges.is_undone(found.summary.last));

        let mut jobs = match self.jobs.take() {
            Some(jobs) => jobs,
            None => read_jobs(run, None)?,
        };
        for stretch in found {
            jobs.entry(stretch.job()).or_default().found.push(stretch);
        }
        let last_write = store::restart_write::last_index(run.conn())?;
        let mut due = Vec::new();
        for job in jobs.values_mut() {
            if job.may_have_changed() || last_write != self.last_write {
                due.extend(job.take_due_rows(run)?);
            }
        }
        save(run, due, &mut jobs)?;
        self.last_write = last_write;
        self.jobs = Some(jobs);
        self.begun = None;
        Ok(())
    }
}

/// With `begun_by`, this skips the stretches that begin after that entry.
fn read_jobs(run: &Run<'_>, begun_by: Option<Index>) -> Sqlite<StretchesByJob> {
    let mut jobs = StretchesByJob::new();
    for row in rows::read(run, begun_by)? {
        jobs.entry(row.stretch.job()).or_default().add_stored(row);
    }
    Ok(jobs)
}

/// Writes the rows. Only those that a later commit can change stay in `jobs`.
fn save(run: &Run<'_>, mut due: Vec<DueRow>, jobs: &mut StretchesByJob) -> Sqlite<()> {
    // The IDs of the rows must not depend on when each stretch was settled.
    due.sort_by_key(|row| (row.stretch.first(), row.stretch.last()));
    for row in due {
        let can_change = row.can_change;
        let saved = row.save(run)?;
        if can_change {
            jobs.entry(saved.stretch.job()).or_default().rows.push(saved);
        }
    }
    jobs.retain(|_, job| !job.rows.is_empty());
    Ok(())
}
