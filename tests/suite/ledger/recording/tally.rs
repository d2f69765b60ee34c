//! Counts the facts that a law has recovered. A ledger that knows less still tells no lie, so only this count notices it.

use std::collections::BTreeMap;

/// The number of facts of each kind.
#[derive(Debug, Default)]
pub struct FactTally(BTreeMap<String, usize>);

impl FactTally {
    /// Takes rows of SQL whose first column is the kind of fact.
    pub fn add<'r>(&mut self, rows: impl IntoIterator<Item = &'r str>) {
        for row in rows {
            *self.0.entry(row.split('|').next().unwrap().to_owned()).or_default() += 1;
        }
    }

    /// The expected numbers are those that raftscope reaches. Raise them when it recovers more.
    #[track_caller]
    pub fn assert_at_least(&self, expected: &[(&str, usize)]) {
        println!("recovered {:?}", self.0);
        for (kind, least) in expected {
            let count = self.0.get(*kind).copied().unwrap_or(0);
            assert!(count >= *least, "recovered {count} facts of the kind {kind}, instead of {least}");
        }
    }
}
