//! Recovers a job's specification, either as the file that somebody submitted or as JSON that can be submitted again.
//!
//! `SpecKeeper` subscribes to a replay and keeps every version of one job; `past.rs` collects the versions, and
//! `life.rs` provides the specification of each. `submittable.rs` removes what cannot be submitted again, and
//! `fidelity.rs` checks whether the stored file would produce the stored job. `unproven.rs` checks whether the result
//! depends on an entry that may not be committed.
//!
//! To export all jobs, `current.rs` reads them from a state and `folder.rs` writes their files.

mod current;
mod fidelity;
mod folder;
mod life;
mod past;
mod settings;
mod submittable;
mod unproven;

pub use current::{RunnableJob, runnable_jobs};
pub use fidelity::FileFlaw;
pub use folder::write_jobs;
pub(crate) use past::JobVersionHistory;
#[doc(hidden)]
pub use unproven::UnprovenEntries;

use std::collections::BTreeSet;

use crate::error::Error;
use crate::evidence::Record;
use crate::fsm::state::State;
use crate::replay::clock::EntryTime;
use crate::replay::{Rebased, Replay, Replayed, Subscriber};
use crate::rows::{Bodies, LogBodies, RowError};
use crate::types::{Index, JobKey, Term};

/// Keeps every version of one job and its files, including those that a purge, a restore or Nomad's limit on versions
/// has removed.
pub struct SpecKeeper {
    key: JobKey,
    pasts: JobVersionHistory,
    has_base: bool,
}

/// One version of a job, ready to be submitted again.
pub struct JobSpec {
    pub version: u64,
    /// The entry that purged the job, and its time. It is `None` if the job still exists.
    pub purged: Option<(Index, Option<EntryTime>)>,
    /// The JSON that `nomad job run -json` takes.
    pub json: Vec<u8>,
    pub file: Option<JobFile>,
    /// True if the job contains secrets, which other commands hide.
    pub has_secrets: bool,
    /// The job was a child, and got a name of its own.
    pub was_child: bool,
}

/// The file that Nomad keeps beside a version.
pub struct JobFile {
    /// `hcl2`, `hcl1` or `json`.
    pub format: String,
    pub source: String,
    /// The job needs variables that are not in the file.
    pub has_variables: bool,
    /// The version was made from this file, and not from an older version by scaling and the like.
    pub is_own: bool,
}

/// A specification, and how much the evidence says about it.
#[non_exhaustive]
pub struct FoundSpec {
    pub spec: JobSpec,
    /// The entry that made this version.
    pub index: Index,
    /// The state machine numbers versions, so an entry without a state may not show the number. `spec.version` is then
    /// 0.
    pub version: Option<u64>,
    pub caveats: Vec<SpecCaveat>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpecCaveat {
    /// The backup that was restored at this index does not have the job.
    RemovedByRestore(Index),
    /// The job was gone at this index, and no entry shows its removal.
    GoneBy(Index),
    /// The job can have changed in a gap or a restore that ends at this index.
    BeforeGap(Index),
    /// The registration is not in the log, so the job was taken from the scheduler's plan at this index.
    FromPlan(Index),
    /// The registration preserved counts or resources of a version that is not in the evidence.
    PreservedUnknown,
}

impl SpecKeeper {
    pub fn new(key: JobKey) -> Self {
        SpecKeeper { pasts: JobVersionHistory::of(key.clone()), key, has_base: false }
    }

    /// Returns the wanted version, or the newest, at the state that the replay has reached. It is `None` if there is no
    /// such version.
    pub fn spec(
        mut self,
        version: Option<u64>,
        state: &State,
        bodies: &dyn Bodies,
    ) -> Result<Option<JobSpec>, RowError> {
        if !self.has_base {
            self.pasts.keep_stored(&self.key, state);
        }
        Ok(self.find(version, None, bodies)?.map(|found| found.spec))
    }

    /// The wanted version, or the newest, at the end of the replay or after the earlier entry `until`.
    pub fn find(
        mut self,
        version: Option<u64>,
        until: Option<Index>,
        bodies: &dyn Bodies,
    ) -> Result<Option<FoundSpec>, RowError> {
        self.search(version, until, bodies)
    }

    /// Does what [`SpecKeeper::find`] does, but leaves the keeper for further questions.
    #[doc(hidden)]
    pub fn search(
        &mut self,
        version: Option<u64>,
        until: Option<Index>,
        bodies: &dyn Bodies,
    ) -> Result<Option<FoundSpec>, RowError> {
        self.pasts.find(&self.key, version, until, bodies)
    }

    /// Returns the numbers of the versions that [`SpecKeeper::find`] or [`in_older_snapshot`] can give.
    #[doc(hidden)]
    pub fn versions(&mut self, until: Option<Index>, replay: &Replay) -> Result<BTreeSet<u64>, Error> {
        let bodies = LogBodies::of(&replay.evidence);
        let mut versions = self.pasts.versions(&self.key, until, &bodies);
        let first = first_replayed(replay);
        for &index in replay.holdings.snapshots.iter().filter(|index| **index < first) {
            versions.extend(history_in_snapshot(&self.key, index, replay)?.versions(&self.key, None, &bodies));
        }
        Ok(versions)
    }
}

/// Looks for a job in the snapshots that are older than the log's first entry, and which no replay reads.
pub fn in_older_snapshot(key: &JobKey, version: Option<u64>, replay: &Replay) -> Result<Option<FoundSpec>, Error> {
    let first = first_replayed(replay);
    for &index in replay.holdings.snapshots.iter().rev().filter(|index| **index < first) {
        let mut pasts = history_in_snapshot(key, index, replay)?;
        if let Some(mut found) = pasts.find(key, version, None, &LogBodies::of(&replay.evidence))? {
            if version.is_none() {
                found.caveats.push(SpecCaveat::BeforeGap(first.prev()));
            }
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// Returns the index of the log's first entry, or that of the replay's base if it is older.
fn first_replayed(replay: &Replay) -> Index {
    replay.holdings.bounds.map_or(replay.base.index(), |(first, _)| first.min(replay.base.index()))
}

fn history_in_snapshot(key: &JobKey, index: Index, replay: &Replay) -> Result<JobVersionHistory, Error> {
    let mut history = JobVersionHistory::default();
    history.keep_stored(key, replay.again(Some(index))?.0.state());
    Ok(history)
}

impl Subscriber for SpecKeeper {
    fn wants_unreplayed(&self) -> bool {
        true
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        self.pasts.unreplayed(record);
    }

    fn base(&mut self, state: &State, index: Index, _: Term) {
        self.has_base = true;
        self.pasts.snapshot(state, index);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.pasts.replayed(&self.key, &entry);
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.pasts.snapshot(rebased.state, rebased.index);
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.pasts.restored(&self.key, restored.state, restored.index);
    }
}
