//! Knows which entries the web UI can show a state for, and converts between those entries and times.

use std::ops::RangeInclusive;

use crate::error::Error;
use crate::replay::Replay;
use crate::replay::base::Base;
use crate::replay::clock::{self, EntryTime, TimeSource};
use crate::replay::notes::Notes;
use crate::replay::range::{LogMoment, Range};
use crate::types::Index;

/// How many entries to search backwards for a time. Before Nomad 1.3, an entry may have no time of its own.
const MAX_ENTRIES_SEARCHED: u64 = 200;

/// The entries whose states can be replayed. They form runs of consecutive entries, with a gap in the log between two
/// runs.
#[derive(Clone)]
pub struct MomentRange {
    runs: Vec<RangeInclusive<Index>>,
}

impl MomentRange {
    /// Finds the range of a replay that has run. Without snapshots, a gap is known only after the replay has reached
    /// it.
    pub fn of(replay: &Replay) -> Self {
        let mut runs = match replay.base {
            Base::Nothing(before) => vec![(before.next(), replay.last())],
            _ => replay.holdings.reachable(),
        };
        if replay.reached.stopped_by.is_some()
            && let [(_, last)] = &mut runs[..]
        {
            *last = replay.reached.index.min(*last);
        }
        MomentRange { runs: runs.into_iter().map(|(first, last)| first..=last).collect() }
    }

    pub(super) fn first(&self) -> Index {
        self.runs.first().map(|run| *run.start()).unwrap_or_default()
    }

    pub fn last(&self) -> Index {
        self.runs.last().map(|run| *run.end()).unwrap_or_default()
    }

    pub(super) fn contains(&self, index: Index) -> bool {
        self.runs.iter().any(|run| run.contains(&index))
    }

    /// Returns the nearest entry before `index` that has a state.
    pub(super) fn before(&self, index: Index) -> Option<Index> {
        self.runs.iter().rfind(|run| *run.start() < index).map(|run| index.prev().min(*run.end()))
    }

    /// Returns the nearest entry after `index` that has a state.
    pub(super) fn after(&self, index: Index) -> Option<Index> {
        self.runs.iter().find(|run| *run.end() > index).map(|run| index.next().max(*run.start()))
    }

    /// Resolves the moment of `--until` to an entry. A moment after the end of the log gives the last entry, and a
    /// note.
    pub fn until(&self, moment: LogMoment, replay: &Replay, notes: impl Notes) -> Result<Index, Error> {
        let range = Range { since: None, until: Some(moment) };
        let span = range.resolve(&*replay.evidence.log, self.first(), replay.last(), notes);
        let span = span.map_err(|error| replay.explain_refusal(moment, error))?;
        Ok(span.map_or(self.last(), |(_, last)| last))
    }

    /// Resolves the moment in a URL or in the time bar to an entry. A moment after the end of the log is refused.
    pub(super) fn resolve_text(&self, text: &str, replay: &Replay) -> Result<Index, Error> {
        let moment: LogMoment = text.parse().map_err(Error::Usage)?;
        let log = &*replay.evidence.log;
        let last = replay.last();
        let index = moment.resolve(log, self.first(), last).map_err(|error| replay.explain_refusal(moment, error))?;
        if moment.is_past_end(log, last)? {
            return Err(Error::OutOfEvidence("the log ends before that time; type -1 for the last entry".into()));
        }
        Ok(index)
    }
}

/// Returns the time of an entry. If it has none, it uses the time of a snapshot at that index, or of an entry shortly
/// before it.
pub(super) fn time_of(index: Index, replay: &Replay) -> Result<Option<EntryTime>, Error> {
    let evidence = &replay.evidence;
    let mut snapshots = evidence.snapshots.iter().map(|snapshot| snapshot.info());
    let snapshot_time = snapshots.find(|info| info.index == index).and_then(clock::taken_at);
    if let Some(time) = EntryTime::at(&*evidence.log, index)?.or(snapshot_time) {
        return Ok(Some(time));
    }
    let mut earlier = None;
    evidence.log.entries(Index(index.0.saturating_sub(MAX_ENTRIES_SEARCHED))..=index, &mut |record| {
        if let Some(time) = EntryTime::of_record(&record) {
            earlier = Some(time);
        }
    })?;
    Ok(earlier.map(|at| EntryTime { time_from: Some(TimeSource::Body), ..at }))
}
