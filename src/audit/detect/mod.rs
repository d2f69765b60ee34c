//! The detectors inspect the changes of each entry, and record findings.
//!
//! Each detector has its own file; to add one, list it in [`detectors`]. [`children`] checks the counts of parents, and
//! also reads the entries whose counts the engine has reconstructed.

pub(super) mod cause;
pub(super) mod children;
pub(super) mod commitment;
pub(super) mod entries;
pub(super) mod groups;
pub(super) mod jobs;
mod open;
mod survivors;

use super::list::FindingList;
use crate::evidence::Damage;
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::replay::clock::EntryRef;

/// Watches a replay for one kind of fault, or a few that belong together.
pub(super) trait Detector {
    /// Inspects the state that the replay starts or continues from.
    fn base(&mut self, _state: &State, _at: &EntryRef, _findings: &mut FindingList) {}

    fn entry(&mut self, entry: &Replayed<'_>, at: &EntryRef, findings: &mut FindingList);

    fn damage(&mut self, _damage: &Damage, _findings: &mut FindingList) {}
}

/// Returns the detectors that need a whole state, in the order in which they look at an entry.
pub(super) fn detectors() -> Vec<Box<dyn Detector>> {
    vec![
        Box::new(groups::GroupDetector::default()),
        Box::new(entries::EntryDetector::default()),
        Box::new(jobs::JobDetector::default()),
    ]
}
