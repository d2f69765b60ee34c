//! Works out what is proven of one job at each index, and from that its *moves*: what each entry did to it as a child.
//!
//! A claim about a job also holds before and after its span, up to the nearest entries that could change it.

use std::collections::{BTreeMap, BTreeSet};

use super::periods::{ProvenPeriod, ProvenPeriods, StateSpan};
use super::scan::ScannedEntries;
use super::trail::{IndexedMove, JobClaim, JobTouch, JobTrail};
use crate::fsm::id::Word;
use crate::fsm::outcome::CountMove;
use crate::fsm::row::Children;
use crate::replay::counts::{Bounds, ChildCounts, ChildMove, KnownStatus, Miscount};
use crate::types::{Index, JobKey, Version};

/// One entry subtracts a child from a counter at most once, and adds it at most twice.
const ANY_STORED_CHANGE: ChildCounts = ChildCounts::each(Bounds { min: -1, max: 2 });

/// One entry miscounts a child at most once in each counter.
const ANY_MISCOUNT: ChildCounts = ChildCounts::each(Bounds { min: -1, max: 1 });

#[derive(Debug, Default)]
pub(super) struct ProvenJob {
    pub touches: BTreeMap<Index, JobTouch>,
    exists: ProvenPeriods<bool>,
    parent: ProvenPeriods<Option<JobKey>>,
    is_parent: ProvenPeriods<bool>,
    status: ProvenPeriods<Word>,
}

/// The entries that can change each property of one job, in order.
struct PossibleChanges<'s> {
    writes: Vec<Index>,
    purges: Vec<Index>,
    of_specification: Vec<Index>,
    of_status: Vec<Index>,
    /// The entries that may concern any job. They cannot change a parent, which has no allocations.
    unattributed: &'s [Index],
    limits: StateSpan,
}

impl<'s> PossibleChanges<'s> {
    fn new(trail: &JobTrail, scanned: &'s ScannedEntries) -> Self {
        let entries = |kinds: &[JobTouch]| {
            trail.touches.iter().filter(|(_, touch)| kinds.contains(touch)).map(|(index, _)| *index).collect()
        };
        PossibleChanges {
            writes: entries(&[JobTouch::Write]),
            purges: entries(&[JobTouch::Purge]),
            of_specification: entries(&[JobTouch::Write, JobTouch::Purge]),
            of_status: trail.touches.keys().copied().collect(),
            unattributed: if trail.is_only_parent() { &[] } else { &scanned.unattributed },
            limits: scanned.span,
        }
    }

    /// Returns the longest span in which the claim must hold, or `None` if it lies outside the scanned entries.
    fn extend(&self, claim: &ProvenPeriod<JobClaim>) -> Option<StateSpan> {
        let span = claim.span.overlap(self.limits)?;
        Some(match claim.value {
            JobClaim::Exists(true) => span.extended(&self.writes, &self.purges, self.limits),
            JobClaim::Exists(false) => span.extended(&self.purges, &self.writes, self.limits),
            JobClaim::Parent(_) | JobClaim::IsParent(_) => {
                span.extended(&self.of_specification, &self.of_specification, self.limits)
            }
            JobClaim::Status(_) => {
                let limits = span.extended(self.unattributed, self.unattributed, self.limits);
                span.extended(&self.of_status, &self.of_status, limits)
            }
        })
    }
}

impl ProvenJob {
    /// If the claims contradict each other, nothing is proven.
    pub fn new(trail: &JobTrail, scanned: &ScannedEntries) -> Self {
        let changes = PossibleChanges::new(trail, scanned);
        let with_presumptions = ProvenJob::from_claims(&mut trail.claims.iter().chain(&trail.presumptions), &changes);
        let proven = with_presumptions.or_else(|| ProvenJob::from_claims(&mut trail.claims.iter(), &changes));
        ProvenJob { touches: trail.touches.clone(), ..proven.unwrap_or_default() }
    }

    fn from_claims(
        claims: &mut dyn Iterator<Item = &ProvenPeriod<JobClaim>>,
        changes: &PossibleChanges<'_>,
    ) -> Option<Self> {
        let mut exists = Vec::new();
        let mut parent = Vec::new();
        let mut is_parent = Vec::new();
        let mut status = Vec::new();
        for claim in claims {
            let Some(span) = changes.extend(claim) else { continue };
            match claim.value.clone() {
                JobClaim::Exists(value) => exists.push(ProvenPeriod { span, value }),
                JobClaim::Parent(value) => parent.push(ProvenPeriod { span, value }),
                JobClaim::IsParent(value) => is_parent.push(ProvenPeriod { span, value }),
                JobClaim::Status(value) => status.push(ProvenPeriod { span, value }),
            }
        }
        Some(ProvenJob {
            touches: BTreeMap::new(),
            exists: ProvenPeriods::merge(exists)?,
            parent: ProvenPeriods::merge(parent)?,
            is_parent: ProvenPeriods::merge(is_parent)?,
            status: ProvenPeriods::merge(status)?,
        })
    }

    pub fn exists(&self, index: Index) -> Option<bool> {
        self.exists.at(index).copied()
    }

    pub fn is_parent(&self, index: Index) -> bool {
        self.exists(index) == Some(true) && self.is_parent.at(index) == Some(&true)
    }

    pub fn status(&self, index: Index) -> KnownStatus {
        if self.exists(index) == Some(false) {
            return KnownStatus::Absent;
        }
        self.status.at(index).cloned().map_or(KnownStatus::Unknown, KnownStatus::Is)
    }

    /// Returns true if the first entry about the job created it, so that the state machine had all its rows.
    pub fn was_created_by_first_entry(&self) -> bool {
        let Some(first) = self.touches.keys().next() else { return false };
        self.exists(first.prev()) == Some(false) && self.exists(*first) == Some(true)
    }
}

/// A job that may be a child of `parent`, and whose whole life is not in the entries.
pub(super) struct OlderChild<'j> {
    pub key: &'j JobKey,
    pub parent: &'j JobKey,
    pub job: &'j ProvenJob,
}

impl OlderChild<'_> {
    fn is_child(&self, index: Index) -> Option<bool> {
        if self.job.exists(index) == Some(false) {
            return Some(false);
        }
        Some(self.job.parent.at(index)?.as_ref() == Some(self.parent))
    }

    /// Returns what the job adds to the parent's actual children.
    pub fn count(&self, index: Index) -> ChildCounts {
        self.if_child(index, self.job.status(index).count())
    }

    /// Returns `counts` if the job is a child at `index`, zero if it is not, and bounds for both if that is unknown.
    fn if_child(&self, index: Index, counts: ChildCounts) -> ChildCounts {
        match self.is_child(index) {
            Some(true) => counts,
            Some(false) => ChildCounts::ZERO,
            None => counts.combine(ChildCounts::ZERO, |counts, zero| Bounds { min: zero.min, max: counts.max }),
        }
    }

    /// Returns the entries that concern the job, and those at which its status becomes known or unknown.
    pub fn entries(&self, limits: StateSpan) -> BTreeSet<Index> {
        let entries = self.job.touches.keys().copied().chain(self.job.status.boundaries());
        entries.filter(|index| limits.first < *index && *index <= limits.last).collect()
    }

    /// Returns `None` if the entry is known to have changed nothing for the parent.
    pub fn move_at(&self, index: Index, version: Version) -> Option<IndexedMove> {
        let earlier = index.prev();
        let touch = self.job.touches.get(&index).copied().unwrap_or(JobTouch::Schedule);
        let before = self.job.status(earlier);
        let after = self.job.status(index);
        let was_child = self.is_child(earlier);
        let is_child = self.is_child(index);
        let has_same_status = before == after && after != KnownStatus::Unknown;
        if (was_child, is_child) == (Some(false), Some(false)) || (touch == JobTouch::Schedule && has_same_status) {
            return None;
        }
        // Only an allocation makes a job running, and neither a stop nor a registration ends an allocation.
        let keeps_running = after.word() == Some(&Word::RUNNING)
            && self.job.exists(earlier) == Some(true)
            && (has_same_status || touch == JobTouch::Stop);
        let mut actual = self.count(index) - self.count(earlier);
        if touch == JobTouch::Stop && keeps_running {
            actual = ChildCounts::ZERO;
        }
        // `stored` is the change of the parent's counters, and `error` is the part of it that Nomad got wrong.
        let (stored, error) = match touch {
            JobTouch::Schedule => (actual, ChildCounts::ZERO),
            // A purged child counts as dead from then on.
            JobTouch::Purge if after == KnownStatus::Absent => (
                ChildCounts { dead: self.count(earlier).live(), ..actual },
                self.if_child(earlier, ChildCounts::one(&Word::DEAD)),
            ),
            JobTouch::Stop | JobTouch::Write if keeps_running => (ChildCounts::ZERO, -actual),
            JobTouch::Stop | JobTouch::Write | JobTouch::Purge => (ANY_STORED_CHANGE, ANY_MISCOUNT),
        };
        let has_lost_parent = keeps_running && (was_child, is_child) == (Some(true), Some(false));
        let miscount = has_lost_parent.then_some(Miscount::LostParent { status: Word::RUNNING, version });
        let moved = ChildMove { child: self.key.clone(), before, after, stored, actual, error, miscount };
        Some(IndexedMove { index, parent: self.parent.clone(), steps: self.steps(&moved), moved })
    }

    fn steps(&self, moved: &ChildMove) -> Option<Vec<CountMove>> {
        if moved.stored.exact()? == Children::default() {
            return Some(Vec::new());
        }
        Some(vec![CountMove {
            parent: self.parent.clone(),
            child: self.key.clone(),
            old: moved.before.word()?.clone(),
            new: moved.after.word().cloned().unwrap_or(Word::DEAD),
            purged: moved.after == KnownStatus::Absent,
            after: Children::default(),
        }])
    }
}
