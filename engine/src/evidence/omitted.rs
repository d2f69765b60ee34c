//! A log without the last entries before some of its gaps.

use std::ops::{ControlFlow, RangeInclusive};

use super::{Damage, Evidence, EvidenceError, Log, LogFacts, LogSink, Scanned, at_or_after};
use crate::types::{Index, IndexSpan};

impl Evidence {
    /// Widens gaps by `ranges`, which are in order and each end before a gap or with the log. The window still
    /// describes the store.
    pub(crate) fn omit(&mut self, ranges: Vec<RangeInclusive<Index>>) {
        if !ranges.is_empty() {
            let log = std::mem::replace(&mut self.log, Box::new(super::NoLog));
            let mut log = OmittingLog { log, omitted: ranges, bounds: None };
            log.bounds = log.find_bounds();
            self.log = Box::new(log);
        }
    }
}

struct OmittingLog {
    log: Box<dyn Log>,
    omitted: Vec<RangeInclusive<Index>>,
    bounds: IndexSpan,
}

impl OmittingLog {
    fn omits(&self, index: Index) -> bool {
        self.omitted.iter().any(|range| range.contains(&index))
    }

    fn find_bounds(&self) -> IndexSpan {
        let (mut first, last) = self.log.bounds()?;
        for range in &self.omitted {
            if range.contains(&first) {
                (first, _) = at_or_after(&*self.log, range.end().next())?;
            }
        }
        if !self.omits(last) {
            return Some((first, last));
        }
        let mut kept = first;
        // The next scan reports an error.
        let _ = self.log.entries(first..=last, &mut |record| {
            if !self.omits(record.index) {
                kept = record.index;
            }
        });
        Some((first, kept))
    }
}

impl Log for OmittingLog {
    fn facts(&self) -> LogFacts<'_> {
        LogFacts { json: self.log.facts().json, ..LogFacts::default() }
    }

    fn bounds(&self) -> IndexSpan {
        self.bounds
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let Some(((first, last), stored)) = self.bounds.zip(self.log.bounds()) else { return Ok(()) };
        let (start, end) = range.into_inner();
        let start = if first > stored.0 { start.max(first) } else { start };
        let end = if last < stored.1 { end.min(last) } else { end };
        if start > end {
            return Ok(());
        }
        let mut omitted_from = None;
        self.log.scan(start..=end, &mut |scanned| {
            let (index, last) = match &scanned {
                Scanned::Entry(record) => (Some(record.index), Some(record.index.prev())),
                Scanned::Damaged(damage) => (damage.first, damage.last),
            };
            if let Some(index) = index.filter(|index| self.omits(*index)) {
                omitted_from.get_or_insert(index);
                return ControlFlow::Continue(());
            }
            if let Some(first) = omitted_from.take() {
                sink(Scanned::Damaged(Damage::missing(Some(first), last)))?;
                if matches!(scanned, Scanned::Damaged(Damage { offset: None, .. })) {
                    return ControlFlow::Continue(());
                }
            }
            sink(scanned)
        })?;
        if omitted_from.is_some() {
            let _ = sink(Scanned::Damaged(Damage::missing(omitted_from, Some(end))));
        }
        Ok(())
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        if self.omits(index) { Ok(None) } else { self.log.data(index) }
    }
}
