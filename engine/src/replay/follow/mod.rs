//! This module continues a replay while a running server appends to its log (`docs/recorder.md`).
//!
//! The caller polls a `Follower`. `tail` reads the new entries, `renewal` moves the replay onto the server's newest
//! snapshot so that older evidence can be released, and `version` notices when the inferred version may be wrong.
//!
//! ```text
//! let mut follower = Follower::new(path, FollowPlan::default());
//! if let Some(mut replay) = follower.start(())? {
//!     while follower.advance(&mut replay, &mut [&mut subscriber], ())? != FollowStep::StartOver {
//!         sleep(interval);
//!     }
//! }
//! ```
//!
//! Subscribers cannot undo an entry. When the entries that they received no longer hold, the caller starts over with
//! new subscribers.

mod renewal;
mod tail;
mod version;

use std::borrow::Cow;
use std::ops::{ControlFlow, RangeInclusive};
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use super::base::{Base, Hole};
use super::notes::Notes;
use super::range::{LogMoment, Range};
use super::rules::RulesName;
use super::snapshots::SnapshotCache;
use super::start::Later;
use super::{Checkpoints, Lookback, Replay, ReplayPlan, ReplaySource, StartOptions, Subscriber, steps, unreplayed};
use crate::error::Error;
use crate::evidence::mirror::Departure;
use crate::evidence::{Evidence, EvidenceError, NoLog, Scanned};
use crate::fsm::row::Origin;
use crate::rows::bodies::Body;
use crate::rows::{Bodies, LogBodies, RowError};
use crate::types::Index;
use renewal::Renewal;
use tail::LogTail;
use version::VersionWatch;

/// The number of past entries that are kept when following without a replay. They are needed to recognise which entries
/// a new leader overwrites.
const KEPT_ENTRIES: u64 = 8192;

#[derive(Clone, Debug, Default)]
pub struct FollowPlan {
    /// The plan for each replay. The end of its range is ignored.
    pub replay: ReplayPlan,
    /// If true, the replay includes the entries without a state, as with [`ReplaySource::replay_whole_log`].
    pub whole_log: bool,
    /// Holds back each entry until a later entry or a snapshot proves that it was committed.
    pub committed_only: bool,
}

/// Why a replay starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartCause {
    First,
    /// A new leader overwrote this entry and all later ones.
    Overwritten(Index),
    /// The entries are the same, but new evidence changes their replay: another version, or a snapshot.
    Reinterpreted,
    /// The path holds an unrelated log now.
    Replaced,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FollowStep {
    Idle,
    /// There are new entries, or the files beside the log have changed.
    Grew,
    /// The replay and its subscribers are outdated; [`Follower::cause`] says why.
    StartOver,
}

/// The result of [`Follower::entries`].
pub struct NewEntries {
    pub evidence: Evidence,
    pub range: RangeInclusive<Index>,
    /// The first of the earlier entries that these replace.
    pub overwritten: Option<Index>,
}

/// Reads the bodies of the rows in a follower's current state. The bodies of older rows last for one more snapshot.
#[derive(Clone, Default)]
pub struct FollowedBodies(Arc<RwLock<Option<Arc<Evidence>>>>);

impl FollowedBodies {
    fn read_from(&self, evidence: &Arc<Evidence>) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = Some(evidence.clone());
    }
}

impl Bodies for FollowedBodies {
    fn body(&self, origin: Origin) -> Result<Body, RowError> {
        let evidence = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let bodies = match evidence.as_deref() {
            Some(evidence) => LogBodies::of(evidence),
            None => LogBodies::new(&NoLog),
        };
        bodies.body(origin)
    }
}

/// Follows one server's log. No call waits for entries.
pub struct Follower {
    plan: FollowPlan,
    tail: LogTail,
    /// The files and folders with backups, until the first start has read them.
    backups: Vec<PathBuf>,
    bodies: FollowedBodies,
    cause: StartCause,
    /// The index of the last entry that the caller has received since the start.
    last_delivered: Option<Index>,
    renewal: Renewal,
    version: VersionWatch,
    cluster: Option<Arc<str>>,
    /// True if the last step found a gap and returned early, to give the server time to show whether it is a restore.
    has_waited: bool,
}

impl Follower {
    pub fn new(path: &Path, plan: FollowPlan) -> Self {
        Follower {
            tail: LogTail::new(path, plan.committed_only),
            plan,
            backups: Vec::new(),
            bodies: FollowedBodies::default(),
            cause: StartCause::First,
            last_delivered: None,
            renewal: Renewal::default(),
            version: VersionWatch::default(),
            cluster: None,
            has_waited: false,
        }
    }

    /// Keeps copying the log on another thread while the caller is busy, so that no compaction overtakes it.
    pub fn reading_ahead(self, interval: Duration) -> Self {
        self.tail.read_ahead(interval);
        self
    }

    /// Lets the first replay start from the backups in these files and folders too.
    #[doc(hidden)]
    pub fn use_backups(&mut self, paths: &[PathBuf]) {
        self.backups = paths.to_vec();
    }

    pub fn bodies(&self) -> FollowedBodies {
        self.bodies.clone()
    }

    pub fn cause(&self) -> StartCause {
        self.cause
    }

    /// How many reads of the log have failed. The first two of a series do not count: a server's files are
    /// inconsistent for moments.
    #[doc(hidden)]
    pub fn failed_reads(&self) -> u64 {
        self.tail.failed_reads
    }

    /// Returns true if a step without entries means that the server has written none.
    #[doc(hidden)]
    pub fn is_at_end(&self) -> bool {
        self.tail.failures_in_a_row == 0 && !self.plan.committed_only && !self.has_waited
    }

    /// Returns a replay at the oldest base that is still kept, or `None` while the log is empty.
    pub fn start(&mut self, mut notes: impl Notes) -> Result<Option<Replay>, Error> {
        // A later start must use exactly the entries that caused it, so it does not read the log again.
        if self.cause == StartCause::First || self.tail.is_empty() {
            self.tail.refresh(&mut notes)?;
            self.tail.mirror().departure = None;
        }
        if self.tail.is_empty() {
            return Ok(None);
        }
        self.tail.add_backups(&std::mem::take(&mut self.backups), &mut notes)?;
        self.tail.mirror().hold_snapshots_from(Index(0));
        let evidence = self.tail.evidence();
        for note in &evidence.window.notes {
            notes.note(note.as_str());
        }
        let since = self.since(&evidence, &mut notes)?;
        let source = ReplaySource { evidence, proven: self.tail.proven, altered: Vec::new() };
        let plan = ReplayPlan { range: Range::default(), ..self.plan.replay.clone() };
        let lookback = if self.plan.whole_log { Lookback::Entries } else { Lookback::States };
        let Some(mut replay) = source.start(&plan, StartOptions { lookback, ..StartOptions::default() }, notes)? else {
            return Ok(None);
        };
        if let Some(since) = since {
            replay.asked.since = Some(LogMoment::At(since.0));
            replay.range.0 = since;
        }
        self.bodies.read_from(&replay.evidence);
        self.renewal = Renewal::of(&replay, self.tail.bytes);
        self.version = VersionWatch::of(&replay, &plan.types)?;
        self.last_delivered = None;
        Ok(Some(replay))
    }

    /// Resolves the start of the range to an index, and keeps that for later calls. The entry may not exist yet.
    fn since(&mut self, evidence: &Evidence, notes: impl Notes) -> Result<Option<Index>, Error> {
        let (first, last) = evidence.log.bounds().unwrap_or_default();
        let index = match self.plan.replay.range.since {
            None => return Ok(None),
            Some(LogMoment::At(index)) => Index(index),
            Some(_) if last == Index(0) => last,
            since => {
                let range = Range { since, until: None }.resolve(&*evidence.log, first, last, notes)?;
                range.map_or(last.next(), |(from, _)| from)
            }
        };
        self.plan.replay.range.since = Some(LogMoment::At(index.0));
        Ok(Some(index))
    }

    /// Replays the entries that have arrived since the last call. The first call after a start replays all entries.
    pub fn advance(
        &mut self,
        replay: &mut Replay,
        subscribers: &mut [&mut dyn Subscriber],
        mut notes: impl Notes,
    ) -> Result<FollowStep, Error> {
        let Some(last_delivered) = self.last_delivered else {
            replay.run(subscribers)?;
            return Ok(self.note_growth(replay, notes));
        };
        self.tail.refresh(&mut notes)?;
        if let Some(cause) = self.departure(last_delivered, &mut notes) {
            return Ok(self.start_over(cause));
        }
        let last = self.tail.last().max(last_delivered);
        let is_due = self.renewal.is_due(replay, &self.tail) || self.version.is_due();
        let have_files_changed = self.tail.have_files_changed(last, &replay.evidence);
        if last == last_delivered && !is_due && !have_files_changed {
            return Ok(FollowStep::Idle);
        }
        let new = last_delivered.next()..=last;
        let holes = replay.switch_evidence(self.tail.evidence(), new.clone())?;
        replay.proven = self.tail.proven;
        self.bodies.read_from(&replay.evidence);
        for subscriber in subscribers.iter_mut() {
            subscriber.refreshed(&replay.evidence);
        }
        let has_lost_entries = holes.iter().any(|hole| !replay.evidence.restored_at(hole.last));
        self.has_waited = !self.has_waited && has_lost_entries;
        if self.has_waited {
            return Ok(FollowStep::Idle);
        }
        replay.holdings.holes.extend(&holes);
        let is_inferred = self.plan.replay.rules == RulesName::Auto;
        if !self.renewal.renew(replay, &mut self.tail)?
            || (is_inferred && !self.version.still_fits(replay, new.clone())?)
        {
            return Ok(self.start_over(StartCause::Reinterpreted));
        }
        if new.is_empty() && have_files_changed {
            replay.pass_server_files(subscribers);
            return Ok(FollowStep::Grew);
        }
        if new.is_empty() {
            return Ok(FollowStep::Idle);
        }
        if !holes.is_empty() {
            self.tail.mirror().hold_snapshots_from(last_delivered);
        }
        if has_lost_entries && let Some(reconstruction) = replay.reconstruct_ahead(last) {
            for subscriber in subscribers.iter_mut() {
                subscriber.reconstructed(&reconstruction);
            }
        }
        let mut all: Vec<&mut dyn Subscriber> = Vec::new();
        if is_inferred {
            all.push(&mut self.version);
        }
        all.extend(subscribers.iter_mut().map(|subscriber| &mut **subscriber as &mut dyn Subscriber));
        replay.continue_run(new, !holes.is_empty(), &mut all)?;
        replay.pass_server_files(&mut all);
        Ok(self.note_growth(replay, notes))
    }

    /// The entries that have come since the last call, for a caller that needs no replay.
    pub fn entries(&mut self, mut notes: impl Notes) -> Result<Option<NewEntries>, Error> {
        let last_delivered = self.last_delivered.unwrap_or_default();
        self.tail.refresh(&mut notes)?;
        let mut overwritten = None;
        match self.departure(last_delivered, &mut notes) {
            Some(StartCause::Overwritten(first)) => {
                overwritten = Some(first);
                self.last_delivered = Some(first.prev());
            }
            Some(StartCause::Replaced) => self.last_delivered = None,
            _ => {}
        }
        let last_delivered = self.last_delivered.unwrap_or_default();
        let last = self.tail.last();
        if last <= last_delivered && overwritten.is_none() {
            return Ok(None);
        }
        self.tail.mirror().release_before(Index(last_delivered.0.saturating_sub(KEPT_ENTRIES)));
        let evidence = self.tail.evidence();
        let first_new = self.last_delivered.map_or(Index(0), Index::next);
        let first = self.since(&evidence, notes)?.unwrap_or_default().max(first_new);
        self.last_delivered = Some(last);
        Ok(Some(NewEntries { evidence, range: first..=last, overwritten }))
    }

    /// Returns the reason to start over, if the log no longer agrees with the entries up to `last_delivered`.
    fn departure(&mut self, last_delivered: Index, mut notes: impl Notes) -> Option<StartCause> {
        let departure = self.tail.mirror().departure.take()?;
        match departure {
            Departure::Overwritten(first) if first <= last_delivered => Some(StartCause::Overwritten(first)),
            Departure::Recovered(index) if index == last_delivered && index < self.tail.last() => {
                self.tail.mirror().release_before(index.next());
                Some(StartCause::Reinterpreted)
            }
            Departure::Overwritten(_) | Departure::Recovered(_) => None,
            Departure::Replaced => {
                let path = self.tail.path.display();
                notes.warn(format!("{path}: the log was replaced by an unrelated one; reading that from its start"));
                self.plan.replay.range.since = None;
                Some(StartCause::Replaced)
            }
        }
    }

    fn start_over(&mut self, cause: StartCause) -> FollowStep {
        self.cause = cause;
        FollowStep::StartOver
    }

    /// Notes how far the replay has come, and warns if the cluster's ID has changed.
    fn note_growth(&mut self, replay: &Replay, mut notes: impl Notes) -> FollowStep {
        self.last_delivered = Some(replay.range.1);
        let before = std::mem::replace(&mut self.cluster, replay.state().cluster_id().cloned());
        if let Some(before) = before
            && self.cluster.as_ref() != Some(&before)
        {
            let path = &replay.evidence.window.path;
            let now = self.cluster.as_deref().unwrap_or("unknown");
            notes.warn(format!("{path}: this is the log of another cluster now: its ID was {before} and is {now}"));
        }
        FollowStep::Grew
    }
}

impl Replay {
    /// Switches to newer evidence of the same log, and returns the holes among its `new` entries.
    fn switch_evidence(&mut self, evidence: Evidence, new: RangeInclusive<Index>) -> Result<Vec<Hole>, EvidenceError> {
        let front = steps::missing_front(&*evidence.log, new.start().prev(), *new.end());
        let mut holes: Vec<_> = front.as_ref().and_then(Hole::of).into_iter().collect();
        evidence.log.scan(new, &mut |scanned| {
            if let Scanned::Damaged(damage) = scanned
                && let Some(hole) = Hole::of(&damage)
            {
                holes.push(hole);
            }
            ControlFlow::Continue(())
        })?;
        let usable = evidence.snapshots.iter().filter(|snapshot| snapshot.is_usable());
        self.holdings.snapshots = usable.map(|snapshot| snapshot.info().index).collect();
        self.holdings.bounds = evidence.log.bounds();
        if let Some(first) = evidence.window.first_index {
            self.holdings.holes.retain(|hole| hole.last >= first);
        }
        self.evidence = Arc::new(evidence);
        Ok(holes)
    }

    /// Returns false if the replay has no base, or has stopped at a hole that no snapshot follows.
    fn has_current_state(&self) -> bool {
        let lacks_base = self.lookback == Lookback::Entries && matches!(self.base, Base::Nothing(_));
        !lacks_base && self.reached.index == self.range.1
    }

    /// Extends a finished run. Only a hole needs the snapshots; [`Renewal`] compares the state with the others.
    fn continue_run(
        &mut self,
        new: RangeInclusive<Index>,
        has_hole: bool,
        subscribers: &mut [&mut dyn Subscriber],
    ) -> Result<(), EvidenceError> {
        let log = &*self.evidence.log;
        let position = (self.reached.index, self.reached.term);
        let last = *new.end();
        if self.has_current_state() {
            let mut later =
                Later::new(self.reached.index, &self.evidence, Cow::Borrowed(&self.chosen), SnapshotCache::default());
            let checkpoints: &mut dyn Checkpoints =
                if has_hole { &mut later } else { &mut steps::UncomparedSnapshots(&self.evidence.snapshots) };
            self.reached.go_on_to(steps::resume(log, &mut self.fsm, position, last, checkpoints, subscribers)?);
        } else {
            unreplayed::scan(log, new, subscribers)?;
        }
        self.range.1 = last;
        Ok(())
    }
}
