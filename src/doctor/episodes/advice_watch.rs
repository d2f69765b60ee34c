//! Finds the advice that an entry has outdated without touching its job.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::cluster::health::Mark;
use crate::doctor::advice::AdviceInputs;
use crate::doctor::cluster::targets::CheckTarget;

/// Indexes the targets that have advice by what it depends on, because there can be thousands of them.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct AdviceWatch {
    /// What the advice for a target depends on, if that is more than the target itself.
    #[serde(with = "crate::cluster::acts::pairs")]
    inputs: BTreeMap<CheckTarget, AdviceInputs>,
    /// The targets whose advice can change with time alone, the soonest first.
    by_expiry: BTreeSet<(Timestamp, CheckTarget)>,
    /// For each object, the targets whose advice depends on it.
    #[serde(with = "crate::cluster::acts::pairs")]
    by_dependency: BTreeMap<CheckTarget, BTreeSet<CheckTarget>>,
    /// The targets whose advice depends on the nodes, and on how full they are.
    reading_nodes: BTreeSet<CheckTarget>,
}

impl AdviceWatch {
    pub fn note(&mut self, target: &CheckTarget, inputs: AdviceInputs) {
        self.forget(target);
        if inputs == AdviceInputs::default() {
            return;
        }
        if let Some(time) = inputs.expires {
            self.by_expiry.insert((time, target.clone()));
        }
        for dependency in &inputs.dependencies {
            self.by_dependency.entry(dependency.clone()).or_default().insert(target.clone());
        }
        if inputs.reads_nodes {
            self.reading_nodes.insert(target.clone());
        }
        self.inputs.insert(target.clone(), inputs);
    }

    fn forget(&mut self, target: &CheckTarget) {
        let Some(inputs) = self.inputs.remove(target) else { return };
        if let Some(time) = inputs.expires {
            self.by_expiry.remove(&(time, target.clone()));
        }
        for dependency in &inputs.dependencies {
            let Some(dependents) = self.by_dependency.get_mut(dependency) else { continue };
            dependents.remove(target);
            if dependents.is_empty() {
                self.by_dependency.remove(dependency);
            }
        }
        self.reading_nodes.remove(target);
    }

    pub fn has_expired(&self, target: &CheckTarget, now: Mark) -> bool {
        self.inputs.get(target).is_some_and(|inputs| inputs.has_expired(now))
    }

    /// Returns the targets whose advice may have changed with the `changed` ones, with the room on a node, or with
    /// time.
    pub fn outdated(&self, changed: &[CheckTarget], has_room_changed: bool, now: Mark) -> BTreeSet<CheckTarget> {
        let expired =
            self.by_expiry.iter().map(|(_, target)| target).take_while(|target| self.has_expired(target, now));
        let dependents = changed.iter().filter_map(|target| self.by_dependency.get(target)).flatten();
        let mut outdated: BTreeSet<_> = expired.chain(dependents).cloned().collect();
        if has_room_changed || changed.iter().any(|target| matches!(target, CheckTarget::Node(_))) {
            outdated.extend(self.reading_nodes.iter().cloned());
        }
        outdated
    }
}
