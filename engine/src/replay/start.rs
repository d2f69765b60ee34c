//! Brings a replay to its base, which is the state that it starts from. It lists what the evidence holds, restores the
//! snapshot that [`crate::replay::base`] chose, and supplies the later snapshots for comparison with the replay.

use std::borrow::Cow;
use std::ops::ControlFlow;

use crate::evidence::snapshot::Snapshot;
use crate::evidence::{Damage, Evidence, EvidenceError, Scanned};
use crate::fsm::Fsm;
use crate::fsm::rules::Rules;
use crate::fsm::state::{State, StateMismatch};
use crate::replay::backups::backup_at;
use crate::replay::base::{Base, Holdings, Hole};
use crate::replay::notes::Notes;
use crate::replay::rules::{Chosen, RulesFrom};
use crate::replay::snapshots::SnapshotCache;
use crate::replay::{Checkpoints, Purpose, ReplayPlan, UncomparedSnapshots, excerpt, infer, replay};
use crate::types::{Index, Position, Term, Version};

/// A server deletes all but its newest snapshots.
const SNAPSHOTS_KEPT: usize = 2;

/// Lists what the evidence holds. It verifies each snapshot, and scans the log for holes if any snapshot is usable.
pub fn holdings(evidence: &Evidence, notes: impl Notes) -> Result<Holdings, EvidenceError> {
    holdings_with(evidence, None, notes)
}

pub(super) type ScanObserver<'o> = &'o mut dyn FnMut(&Scanned<'_>);

/// Returns the holdings. The scan that looks for holes also passes the whole log to `observe`.
pub(super) fn holdings_with(
    evidence: &Evidence,
    mut observe: Option<ScanObserver<'_>>,
    mut notes: impl Notes,
) -> Result<Holdings, EvidenceError> {
    let mut holdings = Holdings { bounds: evidence.log.bounds(), ..Holdings::default() };
    if evidence.log.facts().excerpt.is_some() {
        // The entries before an excerpt count as if they had changed nothing, like those in its gaps.
        holdings.bounds = holdings.bounds.map(|(_, last)| (Index(1), last));
    }
    for why in evidence.snapshot_problems() {
        notes.warn(format!("a snapshot is left out: {why}"));
    }
    let usable = evidence.snapshots.iter().filter(|snapshot| snapshot.is_usable());
    holdings.snapshots.extend(usable.map(|snapshot| snapshot.info().index));
    holdings.snapshots.sort();
    holdings.snapshots.dedup();
    // Without snapshots there is only one place to start from, and the replay finds the first hole itself.
    let has_snapshots = !holdings.snapshots.is_empty();
    if let Some((first, last)) = holdings.bounds
        && (has_snapshots || observe.is_some())
    {
        let end = if has_snapshots { Index(u64::MAX) } else { last };
        evidence.log.scan(first..=end, &mut |scanned| {
            match &scanned {
                Scanned::Entry(record) if record.index > last => return ControlFlow::Continue(()),
                Scanned::Entry(_) => {}
                Scanned::Damaged(damage) => {
                    if let Some(hole) = Hole::of(damage) {
                        holdings.holes.push(hole);
                    }
                }
            }
            if let Some(observe) = &mut observe {
                observe(&scanned);
            }
            ControlFlow::Continue(())
        })?;
    }
    Ok(holdings)
}

/// Decodes the unverified snapshots that a replay is likely to need. That verifies them too, so each is read only once.
pub(super) fn decode_ahead(evidence: &Evidence, plan: &ReplayPlan) -> SnapshotCache {
    let rules = plan.rules.rules(());
    let indexes = || evidence.snapshots.iter().map(|snapshot| snapshot.info().index);
    let newest = indexes().max().unwrap_or_default();
    let oldest_needed = match (&rules, evidence.log.bounds()) {
        (Some(_), _) if plan.range.until.is_some() => return SnapshotCache::default(),
        (Some(_), _) if plan.purpose == Purpose::State => newest,
        (_, Some((first, _))) => newest.min(first.prev()),
        (_, None) => newest,
    };
    let surplus = evidence.snapshots.len().saturating_sub(SNAPSHOTS_KEPT);
    let needed = evidence.snapshots.iter().skip(surplus).filter(|snapshot| {
        let index = snapshot.info().index;
        let is_only_one_at_index = indexes().filter(|candidate| *candidate == index).count() == 1;
        index >= oldest_needed && snapshot.is_unverified() && is_only_one_at_index
    });
    let mut cache = SnapshotCache::default();
    cache.preload(needed.collect(), &|snapshot| rules.clone().unwrap_or_else(|| infer::likely_rules(snapshot)));
    cache
}

/// Returns a state machine at `base`, with its index and term.
pub fn at(
    evidence: &Evidence,
    base: Base,
    rules: &Rules,
    mut notes: impl Notes,
) -> Result<(Fsm, Position), EvidenceError> {
    let mut cache = SnapshotCache::default();
    let started = under(&Chosen::new(rules.clone(), RulesFrom::Flag), evidence, base, &mut cache, &mut notes)?;
    for damage in cache.damage() {
        notes.warn(damage);
    }
    Ok(started)
}

/// Returns a state machine at `base`, with its index and term. `chosen` has the rules for every stretch of the log,
/// which can differ after an upgrade.
pub(super) fn under(
    chosen: &Chosen,
    evidence: &Evidence,
    base: Base,
    cache: &mut SnapshotCache,
    notes: impl Notes,
) -> Result<(Fsm, Position), EvidenceError> {
    let rules = chosen.rules_at(base.index());
    let state = match base {
        Base::Snapshot(index) => {
            let snapshot = cache.take(evidence, index, &rules)?;
            let is_foreign = chosen.foreign_snapshots.contains(&index);
            snapshot.warn(&Rules::for_version(if is_foreign { Version::NEWEST } else { rules.version }), notes);
            snapshot.state
        }
        Base::Empty | Base::Nothing(_) => excerpt::first_state(&*evidence.log, &rules),
    };
    Ok((with_state(chosen, base, state, base.index()), (base.index(), base.term(evidence))))
}

/// A state machine with the state after entry `index` of a replay from `base`.
pub(super) fn with_state(chosen: &Chosen, base: Base, state: State, index: Index) -> Fsm {
    let mut fsm = Fsm::from_state(chosen.rules_at(index), state);
    fsm.may_lack_rows = matches!(base, Base::Nothing(_));
    let upgrades = chosen.upgrades().rev().filter(|first| *first > index);
    fsm.upgrades = upgrades.map(|first| (first, chosen.rules_at(first))).collect();
    fsm
}

/// The snapshots after a base, which the replay is compared with.
pub struct Later<'e> {
    evidence: &'e Evidence,
    chosen: Cow<'e, Chosen>,
    /// The indexes of all usable snapshots, in order.
    usable: Vec<Index>,
    /// The index of the last snapshot that was loaded, or that of the base.
    passed: Index,
    /// The holes up to this index are harmless.
    pub(super) required_base: Index,
    pub(super) cache: SnapshotCache,
    pub(super) mismatches: Vec<StateMismatch>,
}

impl<'e> Later<'e> {
    /// The usable snapshots above `base`, in order.
    pub fn than(base: Index, evidence: &'e Evidence, rules: &'e Rules) -> Self {
        Later::new(base, evidence, Cow::Owned(Chosen::new(rules.clone(), RulesFrom::Flag)), SnapshotCache::default())
    }

    pub(super) fn new(base: Index, evidence: &'e Evidence, chosen: Cow<'e, Chosen>, cache: SnapshotCache) -> Self {
        let usable = evidence.snapshots.iter().filter(|snapshot| snapshot.is_usable());
        let mut usable: Vec<Index> = usable.map(|snapshot| snapshot.info().index).collect();
        usable.sort();
        Later { evidence, chosen, usable, passed: base, required_base: Index(0), cache, mismatches: Vec::new() }
    }

    /// The indexes of the usable snapshots that this server wrote or received, in order.
    fn server_snapshots(&self) -> Vec<Index> {
        self.usable.iter().copied().filter(|index| backup_at(self.evidence, *index).is_none()).collect()
    }
}

impl Checkpoints for Later<'_> {
    fn next(&self) -> Option<Index> {
        self.usable.iter().copied().find(|index| *index > self.passed)
    }

    fn load(&mut self, needed: bool) -> Option<(State, Term)> {
        let index = self.next()?;
        self.passed = index;
        let rules = self.chosen.rules_at(index);
        let snapshot = self.cache.take(self.evidence, index, &rules).ok()?;
        // Records that these rules do not know are no fault of the replay.
        let is_comparable = snapshot.damage.is_none() && (snapshot.is_known_to(&rules) || self.spans_upgrade(index));
        (needed || is_comparable).then(|| (snapshot.state, Base::Snapshot(index).term(self.evidence)))
    }

    fn is_restore(&self, hole: &Damage) -> bool {
        self.evidence.is_restore(hole)
    }

    fn is_harmless(&self, hole: &Damage) -> bool {
        Hole::of(hole).is_some_and(|hole| !hole.is_damage && hole.last <= self.required_base)
    }

    fn spans_upgrade(&self, snapshot: Index) -> bool {
        // A backup can come from a server that was upgraded earlier than this one.
        let earlier =
            if backup_at(self.evidence, snapshot).is_some() { self.usable.clone() } else { self.server_snapshots() };
        let since = earlier.into_iter().rfind(|earlier| *earlier < snapshot).unwrap_or_default();
        self.chosen.foreign_snapshots.contains(&snapshot)
            || self.chosen.upgrades().any(|first| since < first && first <= snapshot)
    }

    fn snapshots(&self) -> &[Snapshot] {
        &self.evidence.snapshots
    }

    fn note_mismatch(&mut self, mismatch: StateMismatch) {
        self.mismatches.push(mismatch);
    }

    fn note_match(&mut self) {
        if let Some(reproduced) = &mut self.cache.reproduced {
            reproduced.insert(self.passed);
        }
    }

    fn pass_if_matched(&mut self) -> bool {
        match (self.next(), &self.cache.reproduced) {
            (Some(next), Some(reproduced)) if reproduced.contains(&next) => {
                self.passed = next;
                true
            }
            _ => false,
        }
    }

    fn upgraded_state(&mut self, entry: Index) -> Option<State> {
        if !self.chosen.upgrades().any(|first| first == entry) {
            return None;
        }
        let snapshots = self.server_snapshots();
        let base = match snapshots.iter().rfind(|snapshot| **snapshot < entry) {
            Some(&index) => Base::Snapshot(index),
            // The server may have started from a snapshot that it has deleted since.
            None if snapshots.len() >= SNAPSHOTS_KEPT => return None,
            None => Base::Empty,
        };
        let (mut fsm, start) = at(self.evidence, base, &self.chosen.rules_at(entry), ()).ok()?;
        let reached = replay(
            &*self.evidence.log,
            &mut fsm,
            start,
            entry.prev(),
            &mut UncomparedSnapshots(self.snapshots()),
            &mut [],
        )
        .ok()?;
        reached.stopped_by.is_none().then(|| fsm.into_state())
    }
}
