//! The simulated servers stop, replace and link allocations as Nomad does in the recordings.

use super::checks::SimCheck;
use super::cluster::{ClientReport, ClientStatus, Cluster, Desired, Seconds, SimAlloc, SlotId, WantedSlot};
use super::deployments::DeploymentState;

const RESCHEDULE_DELAY: Seconds = 5;

impl Cluster {
    /// Runs the scheduler for one second. Every change of a service causes an evaluation, whereas a system job is
    /// scheduled only when an event has asked for one.
    pub fn schedule(&mut self) {
        self.advance_drains();
        self.advance_deployment();
        let has_evaluation = std::mem::take(&mut self.needs_evaluation);
        if self.spec.is_system && !has_evaluation {
            return;
        }
        if self.spec.is_system {
            self.spread_failed_version();
        } else if self.deployment == DeploymentState::Successful && self.allocs.iter().all(|alloc| !alloc.is_live()) {
            self.begin_deployment();
        }
        self.is_blocked = false;
        for position in 0..self.slots.len() {
            self.reconcile(position);
        }
    }

    /// Returns true if Nomad will reschedule a failed allocation. If the allocation is still linked to a replacement
    /// from a disconnect, Nomad places a new one instead.
    pub fn awaits_reschedule(&self, alloc: &SimAlloc) -> bool {
        !self.spec.is_system
            && alloc.report.status == ClientStatus::Failed
            && alloc.desired == Desired::Run
            && alloc.next.is_none()
    }

    /// Stops and places allocations so that the slot at this position in `slots` has one.
    fn reconcile(&mut self, position: usize) {
        let slot = self.slots[position].id;
        let displaced = self.stop_what_must_leave(slot);
        if self.spec.is_system {
            // The evaluation that stops an allocation does not replace it.
            if displaced.is_none() && self.of_slot(slot).all(|alloc| !alloc.is_live()) {
                self.replace(position, self.of_slot(slot).last().map(|alloc| alloc.id));
            }
            return;
        }
        let oldest = self.holder(slot).map(|alloc| alloc.id);
        if let Some(oldest) = oldest {
            let is_spare = |alloc: &SimAlloc| alloc.id > oldest && alloc.is_connected() && !alloc.is_canary;
            self.change(|alloc| alloc.slot == slot && is_spare(alloc), |alloc| alloc.desired = Desired::Stop);
        } else if !self.of_slot(slot).any(|alloc| self.awaits_reschedule(alloc)) {
            self.replace(position, displaced);
        }
    }

    /// Marks the allocations of a slot that are lost, rescheduled, migrating or disconnected. Returns the allocation to
    /// which a replacement is linked if it is placed at once.
    fn stop_what_must_leave(&mut self, slot: SlotId) -> Option<u64> {
        let mut displaced = None;
        for position in 0..self.allocs.len() {
            let alloc = &self.allocs[position];
            if alloc.slot != slot {
                continue;
            }
            let is_lost = self.is_down(alloc.node) && !alloc.has_ended();
            let is_rescheduled = self.awaits_reschedule(alloc)
                && alloc.failed_at.is_some_and(|time| self.time >= time + RESCHEDULE_DELAY);
            let alloc = &mut self.allocs[position];
            if is_lost {
                alloc.desired = Desired::Stop;
                alloc.report.status = ClientStatus::Lost;
            } else if is_rescheduled || (alloc.is_live() && alloc.is_migrating) {
                alloc.desired = Desired::Stop;
            } else if alloc.is_connected() && self.nodes[alloc.node].is_missed {
                alloc.report.status = ClientStatus::Unknown;
            } else {
                continue;
            }
            if self.spec.is_system || !alloc.is_canary {
                displaced = Some(alloc.id);
            }
        }
        displaced
    }

    fn of_slot(&self, slot: SlotId) -> impl Iterator<Item = &SimAlloc> {
        self.allocs.iter().filter(move |alloc| alloc.slot == slot)
    }

    fn holder(&self, slot: SlotId) -> Option<&SimAlloc> {
        self.of_slot(slot).find(|alloc| alloc.is_connected() && !alloc.is_canary)
    }

    /// Places an allocation in the slot at this position in `slots`, and links its predecessor to it. Without a
    /// predecessor, an allocation of a service gets a name that no other slot has.
    pub fn replace(&mut self, position: usize, predecessor: Option<u64>) {
        let WantedSlot { id, name } = self.slots[position];
        let is_shared =
            self.slots.iter().any(|other| other.id != id && other.id.group == id.group && other.name == name);
        if is_shared && predecessor.is_none() && !self.spec.is_system {
            self.slots[position].name = self.free_name(id.group);
        }
        let Some(new) = self.place(self.slots[position]).map(|new| new.id) else { return };
        if let Some(old) = self.allocs.iter_mut().find(|alloc| Some(alloc.id) == predecessor) {
            old.next = Some(new);
        }
    }

    fn free_name(&self, group: usize) -> usize {
        let is_free = |name: &usize| self.slots.iter().all(|slot| slot.id.group != group || slot.name != *name);
        (0..=self.slots.len()).find(is_free).unwrap()
    }

    /// Places an allocation on the usable node with the fewest allocations, or returns `None` if no node has room.
    pub fn place(&mut self, slot: WantedSlot) -> Option<&mut SimAlloc> {
        let mut nodes = if self.spec.is_system { vec![slot.id.number] } else { (0..self.nodes.len()).collect() };
        nodes.retain(|node| !self.nodes[*node].is_missed && !self.nodes[*node].is_ineligible);
        let with_room = nodes.iter().copied().filter(|node| !self.nodes[*node].is_full);
        let load = |node: &usize| self.allocs.iter().filter(|alloc| alloc.node == *node && alloc.is_live()).count();
        let Some(node) = with_room.min_by_key(load) else {
            self.is_blocked |= !self.spec.is_system || !nodes.is_empty();
            return None;
        };
        self.index += 1;
        self.allocs.push(SimAlloc {
            id: self.index,
            created: self.time,
            slot: slot.id,
            name: slot.name,
            node,
            desired: Desired::Run,
            is_migrating: false,
            is_canary: false,
            version: self.version_to_place(),
            is_slow: false,
            events: Vec::new(),
            check: SimCheck::new(self.spec.check),
            next: None,
            report: ClientReport {
                status: ClientStatus::Pending,
                started: None,
                is_task_running: false,
                verdict: None,
                events: 0,
            },
            process: None,
            next_start: Some(self.time + 1),
            is_killed: false,
            failed_at: None,
        });
        self.allocs.last_mut()
    }

    /// Returns true if a drain may stop the next allocation. Drains rely on the health that clients report for new
    /// allocations, and do not notice a restart in place.
    fn is_steady(&self) -> bool {
        let mut connected = self.allocs.iter().filter(|alloc| alloc.is_connected());
        !self.is_blocked && connected.all(|alloc| alloc.report.verdict.is_some() && !alloc.is_migrating)
    }

    fn advance_drains(&mut self) {
        for node in 0..self.nodes.len() {
            if !self.nodes[node].is_draining {
                continue;
            }
            let may_go_on = self.spec.is_system || self.is_steady();
            match self.allocs.iter_mut().find(|alloc| alloc.node == node && alloc.is_live()) {
                Some(alloc) => {
                    alloc.is_migrating |= may_go_on;
                    self.needs_evaluation = true;
                }
                None => {
                    let node = &mut self.nodes[node];
                    node.is_draining = false;
                    node.is_drained = true;
                    node.last_drain = Some(self.time);
                }
            }
        }
    }

    /// A lower count gives up vacant slots first, and then those with the highest names. A deployment forbids scaling.
    pub fn scale(&mut self, group: usize, count: usize) {
        if self.is_deploying() {
            return;
        }
        for _ in count..self.spec.counts[group] {
            let slots = self.slots.iter().filter(|slot| slot.id.group == group);
            let id = slots.max_by_key(|slot| (self.holder(slot.id).is_none(), slot.name)).unwrap().id;
            self.slots.retain(|slot| slot.id != id);
            for alloc in self.allocs.iter_mut().filter(|alloc| alloc.slot == id && alloc.desired == Desired::Run) {
                alloc.desired = Desired::Stop;
            }
        }
        for _ in self.spec.counts[group]..count {
            self.index += 1;
            self.slots
                .push(WantedSlot { id: SlotId { group, number: self.index as usize }, name: self.free_name(group) });
        }
        self.spec.counts[group] = count;
        self.register_counts();
    }
}
