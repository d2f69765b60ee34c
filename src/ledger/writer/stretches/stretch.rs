//! Compares one *stretch*, which is a job restart or a shortfall, with the range of entries that a run has replayed.

use crate::cluster::acts::{Act, RestartSummary};
use crate::ledger::writer::run::RunRanges;
use crate::query::history::StretchAct;
use crate::query::restarts::RestartStatus;
use crate::types::{Index, JobKey};

#[derive(Clone, PartialEq)]
pub(super) struct KnownStretch {
    /// The act that sums the stretch up, with its last entry.
    pub summary: StretchAct,
    /// The entry since which the stretch has had these facts.
    pub known: Option<Index>,
    /// True if later entries can revise the stretch.
    pub lasts: bool,
}

impl KnownStretch {
    pub fn job(&self) -> JobKey {
        job_key(&self.summary.act)
    }

    pub fn first(&self) -> Index {
        self.summary.act.index()
    }

    pub fn last(&self) -> Index {
        self.summary.last
    }

    pub fn is_running_restart(&self) -> bool {
        self.summary.restart().is_some_and(|restart| restart.has_status(RestartStatus::Running))
    }

    /// Returns one stretch with the facts of both parts.
    pub fn joined(&self, other: &KnownStretch) -> KnownStretch {
        let summary = self.summary.joined(&other.summary);
        // If one part already had all the facts, they have been known for as long as that part.
        if let Some(part) = [self, other].into_iter().find(|part| part.summary.act == summary.act) {
            return KnownStretch { summary, ..*part };
        }
        let later = if self.last() > other.last() { self } else { other };
        KnownStretch { summary, known: self.known.max(other.known), lasts: later.lasts }
    }

    /// Returns true if the run has replayed all entries of this stored stretch.
    pub fn is_within(&self, ranges: &RunRanges) -> bool {
        let first_write = self.summary.restart().and_then(RestartSummary::first_write);
        first_write.unwrap_or(self.first()) > ranges.base && self.last() <= ranges.end
    }

    /// Returns true if the run's next entries can belong to this stored stretch.
    pub fn can_grow(&self, ranges: &RunRanges) -> bool {
        self.last() >= ranges.end
            || self.known.is_some_and(|known| known >= ranges.end)
            || self.summary.restart().is_some_and(RestartSummary::may_go_on)
    }

    /// Returns true if the run has seen all of this stored stretch, and knows it better. `found` has the run's
    /// stretches.
    pub fn is_replaced(&self, ranges: &RunRanges, found: &[KnownStretch]) -> bool {
        if !self.is_within(ranges) {
            return false;
        }
        let rivals: Vec<_> = found
            .iter()
            .filter(|stretch| self.summary.overlaps(&stretch.summary) && !ranges.is_past_ledger(stretch.first()))
            .collect();
        ranges.supplied.contains(self.first())
            || self.is_outdated_by(&rivals)
            || rivals.iter().any(|rival| rival.rests_on_new_entries(ranges, self.first()))
    }

    /// Returns true if this stretch was stored while it lasted, and the run no longer finds it in that form. The
    /// `rivals` are the run's stretches that overlap it.
    fn is_outdated_by(&self, rivals: &[&KnownStretch]) -> bool {
        let is_unchanged = rivals
            .iter()
            .any(|rival| rival.lasts && rival.last() == self.last() && rival.summary.repeats(&self.summary));
        self.lasts && !rivals.is_empty() && !is_unchanged
    }

    /// Returns true if the run has supplied an entry after `after`, and this stretch got its facts no earlier than
    /// that.
    fn rests_on_new_entries(&self, ranges: &RunRanges, after: Index) -> bool {
        match (ranges.supplied.first_after(after), self.known) {
            (Some(first_supplied), Some(known)) => first_supplied <= known,
            _ => false,
        }
    }
}

pub(super) fn job_key(act: &Act) -> JobKey {
    let target = act.target();
    JobKey::new(&*target.namespace, &*target.job)
}
