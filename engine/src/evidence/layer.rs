//! Wraps a log in a layer, which changes the entries that the log shows and keeps the facts that are known about it.

use std::mem;
use std::ops::RangeInclusive;

use super::{Evidence, EvidenceError, Log, LogFacts, LogSink, NoLog};
use crate::types::{Index, IndexSpan};

/// A change to a log. Each method replaces the method of [`Log`] with the same name, and by default passes the call on
/// to the `log` below.
pub trait LogLayer: Send + Sync {
    fn bounds(&self, log: &dyn Log) -> IndexSpan {
        log.bounds()
    }

    fn scan(&self, log: &dyn Log, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        log.scan(range, sink)
    }

    fn data(&self, log: &dyn Log, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        log.data(index)
    }

    /// Adds what this layer knows to the facts of the log below.
    fn add_facts<'l>(&'l self, _facts: &mut LogFacts<'l>) {}
}

impl Evidence {
    /// Puts a layer over the log.
    #[doc(hidden)]
    pub fn wrap_log(&mut self, layer: impl LogLayer + 'static) {
        let log = mem::replace(&mut self.log, Box::new(NoLog));
        self.log = Box::new(LayeredLog { log, layer });
    }
}

pub(super) struct LayeredLog<Below, Layer> {
    pub log: Below,
    pub layer: Layer,
}

impl<Below: Log, Layer: LogLayer> Log for LayeredLog<Below, Layer> {
    fn bounds(&self) -> IndexSpan {
        self.layer.bounds(&self.log)
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        self.layer.scan(&self.log, range, sink)
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        self.layer.data(&self.log, index)
    }

    fn facts(&self) -> LogFacts<'_> {
        let mut facts = LogFacts::inherited_from(&self.log);
        self.layer.add_facts(&mut facts);
        facts
    }
}
