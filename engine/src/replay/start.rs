//! Brings a replay to its base: reads what the evidence holds, restores the snapshot that
//! [`crate::replay::base`] chose, and keeps the later ones to hold the replay against.

use std::collections::VecDeque;
use std::ops::ControlFlow;

use crate::evidence::snapshot::{Integrity, Snapshot};
use crate::evidence::{Damage, Evidence, EvidenceError, Scanned};
use crate::fsm::Fsm;
use crate::fsm::restore::Restore;
use crate::fsm::rules::Rules;
use crate::fsm::state::State;
use crate::replay::Checkpoints;
use crate::replay::base::{Base, Holdings, Hole};
use crate::replay::notes::Notes;
use crate::types::{Index, Position, Term};

/// Checks each snapshot's checksum; where there are snapshots, looks through the log for holes.
pub fn holdings(evidence: &Evidence, mut notes: impl Notes) -> Result<Holdings, EvidenceError> {
    let mut held = Holdings { bounds: evidence.log.bounds(), ..Holdings::default() };
    for snapshot in &evidence.snapshots {
        match snapshot.verify() {
            Integrity::Bad(why) => notes.warn(format!("a snapshot is left out: {why}")),
            Integrity::Good | Integrity::NoChecksum => held.snapshots.push(snapshot.info().index),
        }
    }
    held.snapshots.sort_unstable();
    held.snapshots.dedup();
    // Without snapshots there is only one place to start from, and the replay finds the hole itself.
    if let Some((first, _)) = held.bounds.filter(|_| !held.snapshots.is_empty()) {
        evidence.log.scan(first..=Index(u64::MAX), &mut |scanned| {
            if let Scanned::Damaged(damage) = scanned {
                held.holes.extend(Hole::of(&damage));
            }
            ControlFlow::Continue(())
        })?;
    }
    Ok(held)
}

/// A state machine at `base`, and the index and term where it stands.
pub fn at(evidence: &Evidence, base: Base, rules: &Rules, notes: impl Notes) -> Result<(Fsm, Position), EvidenceError> {
    let position = (base.index(), base.term(evidence));
    let Base::Snapshot(index) = base else {
        let mut fsm = Fsm::new(rules.clone());
        fsm.blind = base != Base::Empty;
        return Ok((fsm, position));
    };
    let is_wanted = |snapshot: &&Snapshot| snapshot.info().index == index && snapshot.is_usable();
    let Some(snapshot) = evidence.snapshots.iter().find(is_wanted) else {
        let detail = format!("there is no usable snapshot at index {index}");
        return Err(EvidenceError::Unreadable { path: evidence.window.path.clone(), detail });
    };
    let restored = restore(snapshot, rules)?;
    tell(snapshot, &restored, rules, notes);
    Ok((Fsm::from_state(rules.clone(), restored.state), position))
}

fn restore(snapshot: &Snapshot, rules: &Rules) -> Result<Restore, EvidenceError> {
    let mut restore = Restore::new(rules, snapshot.info().index);
    snapshot.records(&mut |record| {
        restore.record(record.kind, record.offset, record.value);
        ControlFlow::Continue(())
    })?;
    Ok(restore.finish())
}

/// Says what a server of these rules would not have taken.
fn tell(snapshot: &Snapshot, restored: &Restore, rules: &Rules, mut notes: impl Notes) {
    let path = &snapshot.info().path;
    let listed = |counts: &std::collections::BTreeMap<u8, u64>| {
        counts.iter().map(|(kind, n)| format!("{n} of type {kind}")).collect::<Vec<_>>().join(", ")
    };
    if !restored.unknown.is_empty() {
        let listed = listed(&restored.unknown);
        notes.warn(format!("{path}: records that no community release writes are left out: {listed}"));
    }
    if !restored.too_new.is_empty() {
        let (listed, version) = (listed(&restored.too_new), rules.version);
        notes.warn(format!(
            "{path}: Nomad {version} would refuse this snapshot, which has records it does not know: {listed}"
        ));
    }
    if let Some((kind, offset, error)) = restored.undecodable.first() {
        let n = restored.undecodable.len();
        notes.warn(format!(
            "{path}: {n} records cannot be decoded and are left out; the first, of type {kind}, is at byte {offset}: {error}"
        ));
    }
}

/// The snapshots above a base, to hold the replay against.
pub struct Later<'e> {
    evidence: &'e Evidence,
    rules: &'e Rules,
    snapshots: VecDeque<&'e Snapshot>,
}

impl<'e> Later<'e> {
    /// The usable snapshots above `base`, in order.
    pub fn than(base: Index, evidence: &'e Evidence, rules: &'e Rules) -> Self {
        let mut snapshots: Vec<&Snapshot> =
            evidence.snapshots.iter().filter(|s| s.info().index > base && s.is_usable()).collect();
        snapshots.sort_by_key(|s| s.info().index);
        Later { evidence, rules, snapshots: snapshots.into() }
    }
}

impl Checkpoints for Later<'_> {
    fn next(&self) -> Option<Index> {
        self.snapshots.front().map(|s| s.info().index)
    }

    fn load(&mut self, needed: bool) -> Option<(State, Term)> {
        let snapshot = self.snapshots.pop_front()?;
        let restored = restore(snapshot, self.rules).ok()?;
        // A server of other rules than those in force wrote what these do not know: no fault of the replay.
        (needed || restored.is_accepted()).then_some((restored.state, snapshot.info().term))
    }

    fn is_restore(&self, hole: &Damage) -> bool {
        self.evidence.is_restore(hole)
    }
}
