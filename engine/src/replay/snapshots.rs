//! Turns snapshots into states. That takes longer than replaying a server's log, so each is decoded once.

use std::collections::{BTreeMap, BTreeSet};

use rayon::prelude::*;

use super::base::Base;
use super::notes::Notes;
use crate::entry::message_type::FIRST_ENTERPRISE_RECORD;
use crate::evidence::coverage::StateCoverage;
use crate::evidence::snapshot::Snapshot;
use crate::evidence::{Evidence, EvidenceError};
use crate::fsm::restore::Restore;
use crate::fsm::rules::Rules;
use crate::fsm::state::State;
use crate::types::{Index, Version};

/// The number of records of each type.
type RecordCounts = BTreeMap<u8, u64>;

pub(super) struct DecodedSnapshot {
    pub state: State,
    /// Why the state lacks rows.
    pub damage: Option<String>,
    rules: Rules,
    path: String,
    community: RecordCounts,
    enterprise: RecordCounts,
}

/// Returns what a printed state or a debug bundle holds, without the tables that its references show to be filtered.
#[doc(hidden)]
pub fn restored_coverage(evidence: &Evidence) -> Result<Option<StateCoverage>, EvidenceError> {
    let Some(snapshot) = evidence.snapshots.iter().find(|snapshot| snapshot.coverage().is_some()) else {
        return Ok(None);
    };
    let decoded = DecodedSnapshot::read(evidence, snapshot.info().index, &Rules::for_version(Version::NEWEST))?;
    Ok(decoded.state.coverage().cloned())
}

impl DecodedSnapshot {
    fn read(evidence: &Evidence, index: Index, rules: &Rules) -> Result<Self, EvidenceError> {
        let is_wanted = |snapshot: &&Snapshot| snapshot.info().index == index && snapshot.is_usable();
        let Some(snapshot) = evidence.snapshots.iter().find(is_wanted) else {
            let detail = format!("there is no usable snapshot at index {index}");
            return Err(EvidenceError::Unreadable { path: evidence.window.path.clone(), detail });
        };
        DecodedSnapshot::of(snapshot, rules)
    }

    fn of(snapshot: &Snapshot, rules: &Rules) -> Result<Self, EvidenceError> {
        let mut restore = Restore::new(rules, snapshot.info().index);
        let mut community = RecordCounts::new();
        let broken = snapshot.decode(&mut |record| {
            let length = restore.leading_record(record.kind, record.offset, record.value)?;
            *community.entry(record.kind).or_default() += 1;
            Ok(length)
        })?;
        if let Some(coverage) = snapshot.coverage() {
            restore.state.limit_to(coverage);
        }
        let Restore { state, mut unknown, undecodable, .. } = restore.finish();
        community.retain(|kind, _| !unknown.contains_key(kind));
        let enterprise = unknown.split_off(&FIRST_ENTERPRISE_RECORD);

        let mut faults = Vec::new();
        if let Some((kind, offset, error)) = undecodable.first() {
            let count = undecodable.len();
            faults.push(format!(
                "{count} of its records cannot be decoded; the first, of type {kind}, is at byte {offset}: {error}"
            ));
        }
        if !unknown.is_empty() {
            faults.push(format!("records that no known release writes are left out: {}", listed(&unknown)));
        }
        if let Some(problem) = broken {
            faults.push(problem.detail);
        }
        let path = snapshot.info().path.clone();
        let damage = (!faults.is_empty()).then(|| format!("{path}: the snapshot is incomplete: {}", faults.join("; ")));
        Ok(DecodedSnapshot { state, damage, rules: rules.clone(), path, community, enterprise })
    }

    /// Returns true if a server with these rules knows every type of record in the snapshot, apart from Enterprise's.
    pub fn is_known_to(&self, rules: &Rules) -> bool {
        self.community.keys().all(|kind| rules.knows_record(*kind))
    }

    /// Warns of records that a community server with these rules would refuse.
    pub fn warn(&self, rules: &Rules, mut notes: impl Notes) {
        let path = &self.path;
        if !self.enterprise.is_empty() {
            notes.warn(format!("{path}: Nomad Enterprise records are left out: {}", listed(&self.enterprise)));
        }
        if !self.is_known_to(rules) {
            let too_new = listed(self.community.iter().filter(|(kind, _)| !rules.knows_record(**kind)));
            let version = rules.version;
            notes.warn(format!(
                "{path}: Nomad {version} would refuse this snapshot, which has records it does not know: {too_new}"
            ));
        }
    }
}

fn listed<'c>(counts: impl IntoIterator<Item = (&'c u8, &'c u64)>) -> String {
    counts.into_iter().map(|(kind, count)| format!("{count} of type {kind}")).collect::<Vec<_>>().join(", ")
}

/// The decoded snapshots of one server.
#[derive(Default)]
pub struct SnapshotCache {
    kept: BTreeMap<Index, DecodedSnapshot>,
    damage: BTreeMap<Index, String>,
    /// No replay will start before this index, so the states of earlier snapshots are given away instead of copied.
    pub(super) first_needed: Index,
    /// The snapshots that a replay has reproduced. It is `None` unless the same replay will run again.
    pub(super) reproduced: Option<BTreeSet<Index>>,
}

impl SnapshotCache {
    /// A copy of the state at `base`.
    pub fn state(&mut self, evidence: &Evidence, base: Base, rules: &Rules) -> Result<State, EvidenceError> {
        match base {
            Base::Snapshot(index) if self.is_superseded(base) => Ok(self.take(evidence, index, rules)?.state),
            Base::Snapshot(index) => Ok(self.get(evidence, index, rules)?.state.clone()),
            Base::Empty | Base::Nothing(_) => Ok(super::excerpt::first_state(&*evidence.log, rules)),
        }
    }

    /// A sentence for each snapshot that could not be decoded in full.
    pub fn damage(&self) -> impl Iterator<Item = &String> {
        self.damage.values()
    }

    /// Decodes these snapshots side by side, which also verifies them. One that fails is left for
    /// [`SnapshotCache::get`] to report.
    pub(super) fn preload(&mut self, mut snapshots: Vec<&Snapshot>, rules_for: &(dyn Fn(&Snapshot) -> Rules + Sync)) {
        snapshots.retain(|snapshot| !self.kept.contains_key(&snapshot.info().index));
        let Some((newest, older)) = snapshots.split_last() else { return };
        let read = |snapshot: &&Snapshot| {
            let decoded = DecodedSnapshot::of(snapshot, &rules_for(snapshot)).ok()?;
            snapshot.is_usable().then(|| (snapshot.info().index, decoded))
        };
        // The newest one is usually the largest, and glibc extends the heap of the main thread in larger steps.
        let mut read_older = Vec::new();
        let read_newest = rayon::in_place_scope(|scope| {
            if !older.is_empty() {
                scope.spawn(|_| read_older = older.par_iter().filter_map(read).collect());
            }
            read(newest)
        });
        for (index, decoded) in read_older.into_iter().chain(read_newest) {
            // Of two snapshots at one index, rows are read from the first usable one.
            self.kept.entry(index).or_insert(decoded);
        }
    }

    /// Returns true if no replay will start from `base`, so that its state only serves to infer the version.
    pub(super) fn is_superseded(&self, base: Base) -> bool {
        base.index() < self.first_needed
    }

    pub(super) fn get(
        &mut self,
        evidence: &Evidence,
        index: Index,
        rules: &Rules,
    ) -> Result<&DecodedSnapshot, EvidenceError> {
        let decoded = self.take(evidence, index, rules)?;
        Ok(self.kept.entry(index).or_insert(decoded))
    }

    /// Returns a decoded snapshot for its last use, and removes it from the cache.
    pub(super) fn take(
        &mut self,
        evidence: &Evidence,
        index: Index,
        rules: &Rules,
    ) -> Result<DecodedSnapshot, EvidenceError> {
        let decoded = match self.kept.remove(&index) {
            Some(cached) if cached.rules.restores_like(rules) => cached,
            _ => DecodedSnapshot::read(evidence, index, rules)?,
        };
        if let Some(damage) = &decoded.damage {
            self.damage.insert(index, damage.clone());
        }
        Ok(decoded)
    }

    pub(super) fn forget_before(&mut self, index: Index) {
        self.kept = self.kept.split_off(&index);
    }
}
