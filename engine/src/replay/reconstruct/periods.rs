//! Stores the value of one property of a job, for the periods in which the evidence proves it.

use crate::types::Index;

/// The states after the entries from `first` to `last`.
#[derive(Clone, Copy, Debug)]
pub(super) struct StateSpan {
    pub first: Index,
    pub last: Index,
}

impl StateSpan {
    pub fn at(index: Index) -> Self {
        StateSpan { first: index, last: index }
    }

    pub fn contains(self, index: Index) -> bool {
        self.first <= index && index <= self.last
    }

    pub fn overlap(self, other: StateSpan) -> Option<StateSpan> {
        let both = StateSpan { first: self.first.max(other.first), last: self.last.min(other.last) };
        (both.first <= both.last).then_some(both)
    }

    /// Extends the span back to the last of the entries that `can_begin` what held in it, and up to the next of those
    /// that `can_end` it. Both lists are sorted.
    pub fn extended(self, can_begin: &[Index], can_end: &[Index], limits: StateSpan) -> StateSpan {
        let (earlier, _) = can_begin.split_at(can_begin.partition_point(|index| *index <= self.first));
        let (_, later) = can_end.split_at(can_end.partition_point(|index| *index <= self.last));
        StateSpan {
            first: earlier.last().map_or(limits.first, |index| limits.first.max(*index)),
            last: later.first().map_or(limits.last, |index| limits.last.min(index.prev())),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct ProvenPeriod<T> {
    pub span: StateSpan,
    pub value: T,
}

/// The proven values of one property. The periods are in order, and do not overlap.
#[derive(Debug)]
pub(super) struct ProvenPeriods<T>(Vec<ProvenPeriod<T>>);

impl<T> Default for ProvenPeriods<T> {
    fn default() -> Self {
        ProvenPeriods(Vec::new())
    }
}

impl<T: PartialEq> ProvenPeriods<T> {
    /// Returns `None` if two periods give different values for the same index.
    pub fn merge(mut periods: Vec<ProvenPeriod<T>>) -> Option<Self> {
        periods.sort_by_key(|period| period.span.first);
        let mut merged: Vec<ProvenPeriod<T>> = Vec::new();
        for period in periods {
            match merged.last_mut() {
                Some(earlier) if period.span.first <= earlier.span.last => {
                    if earlier.value != period.value {
                        return None;
                    }
                    earlier.span.last = earlier.span.last.max(period.span.last);
                }
                _ => merged.push(period),
            }
        }
        Some(ProvenPeriods(merged))
    }

    pub fn at(&self, index: Index) -> Option<&T> {
        let period = self.0.get(self.0.partition_point(|period| period.span.last < index))?;
        period.span.contains(index).then_some(&period.value)
    }

    /// Returns the entries at which the value becomes known or unknown.
    pub fn boundaries(&self) -> impl Iterator<Item = Index> {
        self.0.iter().flat_map(|period| [period.span.first, period.span.last.next()])
    }
}
