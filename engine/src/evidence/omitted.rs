//! A log without the last entries before some of its gaps.

use std::ops::{ControlFlow, RangeInclusive};

use super::{Damage, Evidence, EvidenceError, Log, LogLayer, LogSink, Scanned, at_or_after};
use crate::types::{Index, IndexSpan};

impl Evidence {
    /// Widens gaps by `ranges`, which are in order and each end before a gap or with the log. The window still
    /// describes the store.
    pub(crate) fn omit(&mut self, ranges: Vec<RangeInclusive<Index>>) {
        if !ranges.is_empty() {
            let mut layer = OmittedEntries { omitted: ranges, bounds: None };
            layer.bounds = layer.find_bounds(&*self.log);
            self.wrap_log(layer);
        }
    }
}

struct OmittedEntries {
    omitted: Vec<RangeInclusive<Index>>,
    bounds: IndexSpan,
}

impl OmittedEntries {
    fn omits(&self, index: Index) -> bool {
        self.omitted.iter().any(|range| range.contains(&index))
    }

    fn find_bounds(&self, log: &dyn Log) -> IndexSpan {
        let (mut first, last) = log.bounds()?;
        for range in &self.omitted {
            if range.contains(&first) {
                (first, _) = at_or_after(log, range.end().next())?;
            }
        }
        if !self.omits(last) {
            return Some((first, last));
        }
        let mut kept = first;
        // The next scan reports an error.
        let _ = log.entries(first..=last, &mut |record| {
            if !self.omits(record.index) {
                kept = record.index;
            }
        });
        Some((first, kept))
    }
}

impl LogLayer for OmittedEntries {
    fn bounds(&self, _: &dyn Log) -> IndexSpan {
        self.bounds
    }

    fn scan(&self, log: &dyn Log, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let Some(((first, last), stored)) = self.bounds.zip(log.bounds()) else { return Ok(()) };
        let (start, end) = range.into_inner();
        let start = if first > stored.0 { start.max(first) } else { start };
        let end = if last < stored.1 { end.min(last) } else { end };
        if start > end {
            return Ok(());
        }
        let mut omitted_from = None;
        log.scan(start..=end, &mut |scanned| {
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

    fn data(&self, log: &dyn Log, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        if self.omits(index) { Ok(None) } else { log.data(index) }
    }
}
