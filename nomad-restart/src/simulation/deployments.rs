//! The simulated servers roll out versions of the job as Nomad does in the recordings.

use super::cluster::{Cluster, Desired, Seconds, SimAlloc};

/// A deployment fails if it has not replaced every outdated allocation after this time.
const PROGRESS_DEADLINE: Seconds = 300;

#[derive(Clone, Copy, Default)]
pub struct Version {
    /// Versions with the same number differ only in their counts.
    pub definition: usize,
    /// The version has a canary that has not been promoted.
    pub awaits_promotion: bool,
    /// The clients never report the allocations of this version's deployment as healthy.
    pub is_slow: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub enum DeploymentState {
    Successful,
    Running,
    Failed,
    /// The deployment had failed, and the next evaluation begins another.
    Collected,
}

impl Cluster {
    pub fn latest_version(&self) -> usize {
        self.versions.len() - 1
    }

    fn latest(&self) -> Version {
        self.versions[self.latest_version()]
    }

    pub fn is_outdated(&self, alloc: &SimAlloc) -> bool {
        self.versions[alloc.version].definition != self.latest().definition
    }

    pub fn is_deploying(&self) -> bool {
        self.deployment == DeploymentState::Running
    }

    /// Returns true if an outdated allocation has returned from a disconnect, so that Nomad is about to deploy again.
    pub fn lacks_deployment(&self) -> bool {
        self.deployment == DeploymentState::Successful && self.first_outdated(None).is_some()
    }

    /// Until a canary is promoted, other placements get the last version that needed no promotion.
    pub fn version_to_place(&self) -> usize {
        if self.spec.is_system && !self.is_deploying() {
            return self.latest_version();
        }
        self.versions.iter().rposition(|version| !version.awaits_promotion).unwrap()
    }

    /// Registers a version. Allocations that already have its definition are updated in place.
    pub fn register(&mut self, version: Version) {
        self.versions.push(version);
        for position in 0..self.allocs.len() {
            if self.allocs[position].is_live() && !self.is_outdated(&self.allocs[position]) {
                self.allocs[position].version = self.latest_version();
            }
        }
        self.needs_evaluation = true;
    }

    /// Registers the latest definition again, as a scaling does.
    pub fn register_counts(&mut self) {
        self.register(self.latest());
        if self.deployment == DeploymentState::Failed {
            self.deployment = DeploymentState::Collected;
        }
    }

    /// Gives a version a new definition and deploys it, provided that the last deployment was successful.
    pub fn update(&mut self, version: Version) {
        if self.deployment == DeploymentState::Successful {
            self.register(Version { definition: self.versions.len(), ..version });
            self.begin_deployment();
        }
    }

    /// Returns to the first version after a failed deployment. A system job gets no new deployment for that.
    pub fn revert(&mut self) {
        if matches!(self.deployment, DeploymentState::Failed | DeploymentState::Collected) {
            self.register(self.versions[0]);
            self.change(|alloc| alloc.is_canary, |alloc| alloc.is_canary = false);
            if !self.spec.is_system {
                self.begin_deployment();
            }
        }
    }

    /// Begins a deployment, and places its canary if it has one. The canary of a service runs beside the allocation
    /// whose name it has, whereas the canary of a system job replaces that allocation.
    pub fn begin_deployment(&mut self) {
        self.deployment = DeploymentState::Running;
        self.progress_deadline = self.time + PROGRESS_DEADLINE;
        let version = self.latest_version();
        if !self.latest().awaits_promotion {
            return;
        }
        let Some(slot) = self.slots.first().copied() else { return };
        let Some(canary) = self.place(slot) else { return };
        canary.is_canary = true;
        canary.version = version;
        let id = canary.id;
        if self.spec.is_system {
            self.change(
                |alloc| alloc.slot == slot.id && alloc.id != id,
                |alloc| {
                    alloc.desired = Desired::Stop;
                    alloc.next = Some(id);
                },
            );
        }
    }

    pub fn promote(&mut self) {
        if !self.is_deploying() {
            return;
        }
        self.versions.last_mut().unwrap().awaits_promotion = false;
        let slot = self.allocs.iter().find(|alloc| alloc.is_canary && alloc.is_live()).map(|canary| canary.slot);
        self.change(|alloc| Some(alloc.slot) == slot && !alloc.is_canary, |alloc| alloc.desired = Desired::Stop);
        self.change(|alloc| alloc.is_canary, |alloc| alloc.is_canary = false);
    }

    pub fn fail_deployment(&mut self) {
        if !self.is_deploying() {
            return;
        }
        self.deployment = DeploymentState::Failed;
        if !self.spec.is_system {
            self.change(|alloc| alloc.is_canary, |alloc| alloc.desired = Desired::Stop);
        }
    }

    /// Collects a failed deployment. Nomad keeps it for as long as it has an allocation.
    pub fn collect_deployment(&mut self) {
        let is_used = self.allocs.iter().any(|alloc| alloc.version == self.latest_version());
        if self.deployment == DeploymentState::Failed && !is_used {
            self.deployment = DeploymentState::Collected;
        }
    }

    pub fn advance_deployment(&mut self) {
        if self.time >= self.progress_deadline && self.first_outdated(None).is_some() {
            self.fail_deployment();
        }
        if self.lacks_deployment() || (self.deployment == DeploymentState::Collected && self.needs_evaluation) {
            self.begin_deployment();
        }
        if !self.is_deploying() || self.latest().awaits_promotion || self.is_blocked || self.has_unjudged(None) {
            return;
        }
        if !self.replace_outdated(None) {
            self.deployment = DeploymentState::Successful;
        }
    }

    /// A failed deployment does not hold a system job back. Each evaluation updates one more allocation of each group.
    pub fn spread_failed_version(&mut self) {
        if self.deployment != DeploymentState::Failed || self.latest().awaits_promotion {
            return;
        }
        for group in 0..self.spec.counts.len() {
            if !self.has_unjudged(Some(group)) {
                self.replace_outdated(Some(group));
            }
        }
    }

    /// Returns the connected allocations that are not migrating, in one group or in all.
    fn staying(&self, group: Option<usize>) -> impl Iterator<Item = &SimAlloc> {
        let connected = self.allocs.iter().filter(|alloc| alloc.is_connected() && !alloc.is_migrating);
        connected.filter(move |alloc| group.is_none_or(|group| alloc.slot.group == group))
    }

    fn first_outdated(&self, group: Option<usize>) -> Option<&SimAlloc> {
        self.staying(group).find(|alloc| self.is_outdated(alloc))
    }

    /// Returns true if a client has yet to report on the health of an updated allocation. Deployments rely on those
    /// reports, and do not notice a restart in place.
    fn has_unjudged(&self, group: Option<usize>) -> bool {
        self.staying(group).any(|alloc| !self.is_outdated(alloc) && alloc.report.verdict.is_none())
    }

    /// Replaces one outdated allocation, and returns false if there is none.
    fn replace_outdated(&mut self, group: Option<usize>) -> bool {
        let Some(&SimAlloc { id, slot, .. }) = self.first_outdated(group) else { return false };
        self.change(|alloc| alloc.id == id, |alloc| alloc.desired = Desired::Stop);
        if let Some(position) = self.slots.iter().position(|wanted| wanted.id == slot) {
            let index = self.index;
            let is_slow = self.is_deploying() && self.latest().is_slow;
            self.replace(position, Some(id));
            self.change(|alloc| alloc.id > index, |alloc| alloc.is_slow = is_slow);
        }
        true
    }
}
