//! Remembers where a log has its empty entries.
//!
//! Only an empty entry soon after a gap can show that a restore left that gap. Without this list, every question about
//! restores would read the entries after each gap again.

use std::ops::RangeInclusive;

use super::excerpt::Excerpt;
use super::json::JsonFacts;
use super::{Evidence, EvidenceError, Log, LogSink, NoLog};
use crate::types::{Index, IndexSpan};

impl Evidence {
    /// `noops` must be the indexes of all empty entries, in order.
    pub(crate) fn remember_noops(&mut self, noops: Vec<Index>) {
        let log = std::mem::replace(&mut self.log, Box::new(NoLog));
        self.log = Box::new(LogWithNoops { log, noops });
    }
}

struct LogWithNoops {
    log: Box<dyn Log>,
    noops: Vec<Index>,
}

impl Log for LogWithNoops {
    fn json_facts(&self) -> Option<&JsonFacts> {
        self.log.json_facts()
    }

    fn excerpt(&self) -> Option<&Excerpt> {
        self.log.excerpt()
    }

    fn may_have_noop_in(&self, range: RangeInclusive<Index>) -> bool {
        let next = self.noops.get(self.noops.partition_point(|noop| noop < range.start()));
        next.is_some_and(|noop| range.contains(noop))
    }

    fn bounds(&self) -> IndexSpan {
        self.log.bounds()
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        self.log.scan(range, sink)
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        self.log.data(index)
    }

    fn is_skipped(&self, index: Index) -> bool {
        self.log.is_skipped(index)
    }

    fn node_id(&self) -> Option<&str> {
        self.log.node_id()
    }

    fn search_warnings(&self) -> &[String] {
        self.log.search_warnings()
    }
}
