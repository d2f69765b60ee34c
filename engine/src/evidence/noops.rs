//! Remembers where a log has its empty entries.
//!
//! Only an empty entry soon after a gap can show that a restore left that gap. Without this list, every question about
//! restores would read the entries after each gap again.

use super::{Evidence, LogFacts, LogLayer};
use crate::types::Index;

impl Evidence {
    /// Adds `noops` to the log's facts. They must be the indexes of all empty entries, in order.
    pub(crate) fn remember_noops(&mut self, noops: Vec<Index>) {
        self.wrap_log(KnownNoops(noops));
    }
}

struct KnownNoops(Vec<Index>);

impl LogLayer for KnownNoops {
    fn add_facts<'l>(&'l self, facts: &mut LogFacts<'l>) {
        facts.noops = Some(&self.0);
    }
}
