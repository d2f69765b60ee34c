//! Counts the true facts that raftscope recovers from incomplete evidence. An answer that knows less still tells no lie,
//! so only this count notices it.

use std::collections::BTreeMap;

use crate::support::sampling;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FactKind {
    Cause,
    Counts,
    /// An entry that took a count below zero, with the children that it subtracted.
    Negative,
    /// The entry at which a fault began.
    Start,
    /// The entry at which a fault healed.
    End,
    EndedProblem,
    RestartOrShortfall,
}

impl FactKind {
    fn of_row(row: &str) -> Self {
        match row.split('|').next().unwrap() {
            "cause" => Self::Cause,
            "counts" => Self::Counts,
            "negative" => Self::Negative,
            "start" => Self::Start,
            "end" => Self::End,
            "ended problem" => Self::EndedProblem,
            "restart or shortfall" => Self::RestartOrShortfall,
            other => panic!("{other} is not a kind of fact"),
        }
    }
}

/// The number of facts of each kind that raftscope recovers today. Raise it when raftscope recovers more.
pub type FactFloor<'f> = &'f [(FactKind, usize)];

#[derive(Debug, Default)]
pub struct FactTally(BTreeMap<FactKind, usize>);

impl FactTally {
    pub fn add(&mut self, kind: FactKind) {
        *self.0.entry(kind).or_default() += 1;
    }

    /// Takes rows of SQL whose first column is the kind of fact.
    pub fn add_rows<'r>(&mut self, rows: impl IntoIterator<Item = &'r str>) {
        for row in rows {
            self.add(FactKind::of_row(row));
        }
    }

    pub fn count(&self, kind: FactKind) -> usize {
        self.0.get(&kind).copied().unwrap_or(0)
    }

    #[track_caller]
    pub fn assert_at_least(&self, floor: FactFloor<'_>) {
        println!("raftscope gave {self:?}");
        assert!(floor.iter().all(|&(kind, least)| self.count(kind) >= least), "{self:?} is less than {floor:?}");
    }

    /// `floor` is what the usual seed recovers. Another seed keeps other entries, which can lack a whole kind of fact,
    /// so it only has to reach an eighth of the total in a sample, and half of it in a full run.
    #[track_caller]
    pub fn assert_enough_for_seed(&self, floor: FactFloor<'_>) {
        if std::env::var_os("RAFTSCOPE_SEED").is_none() {
            return self.assert_at_least(floor);
        }
        let recovered: usize = self.0.values().sum();
        let usual: usize = floor.iter().map(|(_, least)| least).sum();
        assert!(sampling::size(8, 2) * recovered >= usual, "{self:?} is far less than {floor:?}");
    }
}
