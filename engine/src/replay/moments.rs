//! Says what the evidence lacks for a moment that was asked for: its state, or the entries just before it.

use std::ops::ControlFlow;

use super::Replay;
use super::base::Holdings;
use super::clock::EntryTime;
use super::range::LogMoment;
use crate::error::Error;
use crate::evidence::{Damage, DamageKind, Evidence, EvidenceError, Scanned};
use crate::types::Index;

impl Holdings {
    /// The first entry of the unbroken run that includes `index`, or `None` if the log lacks that entry.
    pub(super) fn run_start(&self, index: Index) -> Option<Index> {
        let (first, _) = self.bounds.filter(|(first, last)| (*first..=*last).contains(&index))?;
        let (earlier, _) = self.holes.split_at(self.holes.partition_point(|hole| hole.first <= index));
        match earlier.last() {
            Some(hole) => (hole.last < index).then(|| hole.last.next()),
            None => Some(first),
        }
    }

    /// Explains why no base reaches the state at `wanted`.
    pub(super) fn no_state(&self, wanted: Index) -> Error {
        let run = |(first, last): &(Index, Index)| {
            if first == last { first.to_string() } else { format!("{first} to {last}") }
        };
        let runs = self.reachable().iter().map(run).collect::<Vec<_>>().join(", ");
        let Some(start) = self.run_start(wanted) else {
            return Error::OutOfEvidence(format!(
                "the state at index {wanted} is not in the evidence, which holds the states at {runs}"
            ));
        };
        let verb = if self.bounds.is_some_and(|(first, _)| first == start) { "begins" } else { "resumes after a gap" };
        Error::OutOfEvidence(format!(
            "entry {wanted} is in the log, but its state is not: the log {verb} at entry {start}, and there is no \
             snapshot from index {} to {wanted} to replay from; a server keeps only its two newest snapshots, so give \
             a backup from that range with --backup FILE, or ask for one of the states at {runs}",
            start.prev()
        ))
    }

    /// Explains why a replay that starts at `base` cannot answer for the earlier entry `wanted`.
    pub(super) fn before_base(&self, wanted: Index, base: Index) -> Error {
        if self.newest_for(wanted).is_none() {
            return self.no_state(wanted);
        }
        Error::OutOfEvidence(format!(
            "entry {wanted} is before a gap in the log, and the replay starts after that gap, from the snapshot at \
             index {base}; `raftscope state --until {wanted}` prints the earlier state"
        ))
    }
}

impl LogMoment {
    /// Finds the entries that are missing between `end`, which is the entry that this time means, and the next entry
    /// with a time. They can be from before that time as well.
    #[doc(hidden)]
    pub fn missing_after(self, evidence: &Evidence, end: Index) -> Result<Option<Damage>, EvidenceError> {
        if !self.is_time() {
            return Ok(None);
        }
        let Some((_, last)) = evidence.log.bounds() else { return Ok(None) };
        let later_snapshot =
            evidence.snapshots.iter().rfind(|snapshot| snapshot.is_usable() && snapshot.info().index > last);
        let mut missing =
            later_snapshot.map(|snapshot| Damage::missing(Some(last.next()), Some(snapshot.info().index)));
        if end < last {
            evidence.log.scan(end.next()..=last, &mut |scanned| match scanned {
                Scanned::Entry(record) if EntryTime::of_record(&record).is_some() => {
                    missing = None;
                    ControlFlow::Break(())
                }
                Scanned::Damaged(gap) if gap.kind != DamageKind::UndecodableEntry && !evidence.is_restore(&gap) => {
                    missing = Some(gap);
                    ControlFlow::Break(())
                }
                _ => ControlFlow::Continue(()),
            })?;
        }
        Ok(missing.map(|gap| {
            let detail = format!("the answer is for entry {end}, but {self} can be later: {}", gap.detail);
            Damage { detail, ..gap }
        }))
    }
}

impl Replay {
    /// Replaces the error of resolving `moment` with a fuller one if its entry is in the log, but before the base.
    #[doc(hidden)]
    pub fn explain_refusal(&self, moment: LogMoment, error: Error) -> Error {
        match moment.resolve(&*self.evidence.log, Index(1), self.last()) {
            Ok(entry) if entry < self.base.index() && self.holdings.run_start(entry).is_some() => {
                self.holdings.before_base(entry, self.base.index())
            }
            _ => error,
        }
    }

    /// Makes the answer unsure if `moment` is a time that can lie in a gap after `entry`, the entry that it means.
    #[doc(hidden)]
    pub fn doubt_gap_after(&mut self, moment: LogMoment, entry: Index) -> Result<(), EvidenceError> {
        if let Some(gap) = moment.missing_after(&self.evidence, entry)? {
            self.reached.passed.push(gap);
        }
        Ok(())
    }
}
