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
    /// The end of its range is ignored.
    pub replay: ReplayPlan,
    /// As [`ReplaySource::replay_whole_log`].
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

/// The bodies of all rows in a follower's current state. Those of older rows last for one more snapshot.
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
        evidence.as_deref().map_or_else(|| LogBodies::new(&NoLog), LogBodies::of).body(origin)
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
    heard: Option<Index>,
    renewal: Renewal,
    version: VersionWatch,
    cluster: Option<Arc<str>>,
    /// The last step met a gap, and left the server time to show whether it is a restore.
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
            heard: None,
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

    /// Whether a step without entries shows that the server has written none.
    #[doc(hidden)]
    pub fn is_at_end(&self) -> bool {
        self.tail.failures_in_a_row == 0 && !self.plan.committed_only && !self.has_waited
    }

    /// A replay at the oldest base that is kept; `None` while the log is empty.
    pub fn start(&mut self, mut notes: impl Notes) -> Result<Option<Replay>, Error> {
        // Later starts use the very entries that caused them.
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
        self.heard = None;
        Ok(Some(replay))
    }

    /// Settles once which entry `since` means. It may be still to come.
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

    /// Replays the entries that have come since the last call; after a start, all of them.
    pub fn advance(
        &mut self,
        replay: &mut Replay,
        subscribers: &mut [&mut dyn Subscriber],
        mut notes: impl Notes,
    ) -> Result<FollowStep, Error> {
        let Some(heard) = self.heard else {
            replay.run(subscribers)?;
            return Ok(self.grew(replay, notes));
        };
        self.tail.refresh(&mut notes)?;
        if let Some(cause) = self.departure(heard, &mut notes) {
            return Ok(self.start_over(cause));
        }
        let last = self.tail.last().max(heard);
        if last == heard && !self.renewal.is_due(replay, &self.tail) && !self.version.is_due() {
            return Ok(FollowStep::Idle);
        }
        let new = heard.next()..=last;
        let holes = replay.take_in(self.tail.evidence(), new.clone())?;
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
        if !self.renewal.renew(replay, &mut self.tail)? || is_inferred && !self.version.holds(replay, new.clone())? {
            return Ok(self.start_over(StartCause::Reinterpreted));
        }
        if new.is_empty() {
            return Ok(FollowStep::Idle);
        }
        if !holes.is_empty() {
            self.tail.mirror().hold_snapshots_from(heard);
        }
        if has_lost_entries && let Some(reconstruction) = replay.reconstruct_ahead(last) {
            for subscriber in subscribers.iter_mut() {
                subscriber.reconstructed(&reconstruction);
            }
        }
        let mut all: Vec<&mut dyn Subscriber> = is_inferred.then_some(&mut self.version as _).into_iter().collect();
        all.extend(subscribers.iter_mut().map(|subscriber| &mut **subscriber as &mut dyn Subscriber));
        replay.run_on(new, !holes.is_empty(), &mut all)?;
        Ok(self.grew(replay, notes))
    }

    /// The entries that have come since the last call, for a caller that needs no replay.
    pub fn entries(&mut self, mut notes: impl Notes) -> Result<Option<NewEntries>, Error> {
        let heard = self.heard.unwrap_or_default();
        self.tail.refresh(&mut notes)?;
        let mut overwritten = None;
        match self.departure(heard, &mut notes) {
            Some(StartCause::Overwritten(first)) => (overwritten, self.heard) = (Some(first), Some(first.prev())),
            Some(StartCause::Replaced) => self.heard = None,
            _ => {}
        }
        let heard = self.heard.unwrap_or_default();
        let last = self.tail.last();
        if last <= heard && overwritten.is_none() {
            return Ok(None);
        }
        self.tail.mirror().release_before(Index(heard.0.saturating_sub(KEPT_ENTRIES)));
        let evidence = self.tail.evidence();
        let first = self.since(&evidence, notes)?.unwrap_or_default().max(self.heard.map_or(Index(0), Index::next));
        self.heard = Some(last);
        Ok(Some(NewEntries { evidence, range: first..=last, overwritten }))
    }

    fn departure(&mut self, heard: Index, mut notes: impl Notes) -> Option<StartCause> {
        let departure = self.tail.mirror().departure.take()?;
        match departure {
            Departure::Overwritten(first) => (first <= heard).then_some(StartCause::Overwritten(first)),
            Departure::Recovered(index) => (index == heard && index < self.tail.last()).then(|| {
                self.tail.mirror().release_before(index.next());
                StartCause::Reinterpreted
            }),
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

    fn grew(&mut self, replay: &Replay, mut notes: impl Notes) -> FollowStep {
        self.heard = Some(replay.range.1);
        let before = std::mem::replace(&mut self.cluster, replay.state().cluster_id().cloned());
        if let Some(before) = before.filter(|before| self.cluster.as_ref() != Some(before)) {
            let path = &replay.evidence.window.path;
            let now = self.cluster.as_deref().unwrap_or("unknown");
            notes.warn(format!("{path}: this is the log of another cluster now: its ID was {before} and is {now}"));
        }
        FollowStep::Grew
    }
}

impl Replay {
    /// Switches to newer evidence of the same log, and returns the holes among its `new` entries.
    fn take_in(&mut self, evidence: Evidence, new: RangeInclusive<Index>) -> Result<Vec<Hole>, EvidenceError> {
        let front = steps::missing_front(&*evidence.log, new.start().prev(), *new.end());
        let mut holes: Vec<_> = front.as_ref().and_then(Hole::of).into_iter().collect();
        evidence.log.scan(new, &mut |scanned| {
            if let Scanned::Damaged(damage) = scanned {
                holes.extend(Hole::of(&damage));
            }
            ControlFlow::Continue(())
        })?;
        let usable = evidence.snapshots.iter().filter(|snapshot| snapshot.is_usable());
        self.holdings.snapshots = usable.map(|snapshot| snapshot.info().index).collect();
        self.holdings.bounds = evidence.log.bounds();
        self.holdings.holes.retain(|hole| Some(hole.last) >= evidence.window.first_index);
        self.evidence = Arc::new(evidence);
        Ok(holes)
    }

    /// False without a base, and after a hole that no snapshot bridges.
    fn has_current_state(&self) -> bool {
        let lacks_base = self.lookback == Lookback::Entries && matches!(self.base, Base::Nothing(_));
        !lacks_base && self.reached.index == self.range.1
    }

    /// Extends a finished run. Only a hole needs the snapshots; [`Renewal`] compares the state with the others.
    fn run_on(
        &mut self,
        new: RangeInclusive<Index>,
        has_hole: bool,
        subscribers: &mut [&mut dyn Subscriber],
    ) -> Result<(), EvidenceError> {
        let log = &*self.evidence.log;
        let at = (self.reached.index, self.reached.term);
        let last = *new.end();
        if self.has_current_state() {
            let mut later = Later::new(at.0, &self.evidence, Cow::Borrowed(&self.chosen), SnapshotCache::default());
            let checkpoints: &mut dyn Checkpoints =
                if has_hole { &mut later } else { &mut steps::UncomparedSnapshots(&self.evidence.snapshots) };
            self.reached.go_on_to(steps::resume(log, &mut self.fsm, at, last, checkpoints, subscribers)?);
        } else {
            unreplayed::scan(log, new, subscribers)?;
        }
        self.range.1 = last;
        Ok(())
    }
}
