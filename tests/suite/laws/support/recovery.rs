//! Counts the true facts that raftscope recovers from incomplete logs, so that knowing less fails a test.

use crate::support::sampling;

#[derive(Clone, Copy)]
pub enum FactKind {
    Cause,
    Counts,
    /// An entry that took a count below zero, with the children that it subtracted.
    Negative,
    Start,
    End,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Recovery {
    pub causes: usize,
    pub counts: usize,
    pub negatives: usize,
    pub starts: usize,
    pub ends: usize,
}

impl Recovery {
    pub fn add(&mut self, kind: FactKind) {
        match kind {
            FactKind::Cause => self.causes += 1,
            FactKind::Counts => self.counts += 1,
            FactKind::Negative => self.negatives += 1,
            FactKind::Start => self.starts += 1,
            FactKind::End => self.ends += 1,
        }
    }

    fn numbers(self) -> [usize; 5] {
        [self.causes, self.counts, self.negatives, self.starts, self.ends]
    }

    fn total(self) -> usize {
        self.numbers().iter().sum()
    }

    /// `floor` is what the usual seed recovers. Another seed keeps other entries, which can lack a whole kind of fact,
    /// so it only has to reach an eighth of the total in a sample, and half of it in a full run.
    #[track_caller]
    pub fn assert_reaches(self, floor: Recovery) {
        println!("raftscope gave {self:?}");
        let is_enough = if std::env::var_os("RAFTSCOPE_SEED").is_some() {
            sampling::size(8, 2) * self.total() >= floor.total()
        } else {
            self.numbers().into_iter().zip(floor.numbers()).all(|(recovered, least)| recovered >= least)
        };
        assert!(is_enough, "{self:?} is less than {floor:?}");
    }
}
