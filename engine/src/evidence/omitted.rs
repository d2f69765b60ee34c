//! Hides the last entries before some gaps of a log, so that those gaps become wider.

use std::ops::{ControlFlow, RangeInclusive};

use super::{Damage, Evidence, EvidenceError, Log, LogLayer, LogSink, Scanned, at_or_after};
use crate::types::{Index, IndexSpan};

impl Evidence {
    /// Hides the entries in `ranges`. The ranges must be in order, and each must end just before a gap or at the end of
    /// the log. `self.window` still describes the store with these entries.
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

    /// Returns the first and the last index of `log` that are not omitted.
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
        let mut last_kept = first;
        // If the log cannot be read, the next scan reports the error.
        let _ = log.entries(first..=last, &mut |record| {
            if !self.omits(record.index) {
                last_kept = record.index;
            }
        });
        Some((first, last_kept))
    }
}

impl LogLayer for OmittedEntries {
    fn bounds(&self, _: &dyn Log) -> IndexSpan {
        self.bounds
    }

    fn scan(&self, log: &dyn Log, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let (Some((first, last)), Some((stored_first, stored_last))) = (self.bounds, log.bounds()) else {
            return Ok(());
        };
        // The range is narrowed only at an end where entries are omitted.
        let (start, end) = range.into_inner();
        let start = if first > stored_first { start.max(first) } else { start };
        let end = if last < stored_last { end.min(last) } else { end };
        if start > end {
            return Ok(());
        }
        let mut omitted_from = None;
        log.scan(start..=end, &mut |scanned| {
            // `gap_end` is where a run of omitted entries before this item ends, together with the gap that follows it.
            let (index, gap_end) = match &scanned {
                Scanned::Entry(record) => (Some(record.index), Some(record.index.prev())),
                Scanned::Damaged(damage) => (damage.first, damage.last),
            };
            if let Some(index) = index
                && self.omits(index)
            {
                omitted_from.get_or_insert(index);
                return ControlFlow::Continue(());
            }
            if let Some(gap_start) = omitted_from.take() {
                sink(Scanned::Damaged(Damage::missing(Some(gap_start), gap_end)))?;
                // A plain gap is part of the wider one that was just reported.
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
