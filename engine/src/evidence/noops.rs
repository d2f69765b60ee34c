//! Remembers where a log has its empty entries.
//!
//! Only an empty entry soon after a gap can show that a restore left that gap. Without this list, every question about
//! restores would read the entries after each gap again.

use std::ops::RangeInclusive;

use super::{Evidence, EvidenceError, Log, LogFacts, LogSink, NoLog};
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
    fn facts(&self) -> LogFacts<'_> {
        LogFacts { noops: Some(&self.noops), ..self.log.facts() }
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
}
