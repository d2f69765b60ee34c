//! Holds the true state of a simulated cluster with one job: its nodes, its allocations and their processes.

use fastrand::Rng;

use super::checks::{CheckSpec, SimCheck};
use super::deployments::{DeploymentState, Version};

/// A time or a duration on the simulated clock.
pub type Seconds = u64;

/// The first allocations start at 0, so they have long been healthy at this time.
pub const BEGINNING: Seconds = 1000;
/// The servers notice after this time that a client is frozen.
const HEARTBEAT_GRACE: Seconds = 4;
const RESTART_DELAY: Seconds = 3;
/// A client calls a new allocation healthy once it has served for this time.
const VERDICT_TIME: Seconds = 2;

#[derive(Clone, Debug)]
pub struct JobSpec {
    pub is_system: bool,
    /// The count of each group. A system job uses only the number of groups.
    pub counts: Vec<usize>,
    pub nodes: usize,
    /// The job has a `disconnect` block.
    pub survives_disconnect: bool,
    /// The first two allocations of each group have the same name.
    pub repeats_name: bool,
    pub check: CheckSpec,
}

/// The true identity of a slot, which is one of a group's count. In a system job, a slot has the number of its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SlotId {
    pub group: usize,
    pub number: usize,
}

#[derive(Clone, Copy)]
pub struct WantedSlot {
    pub id: SlotId,
    /// The number in the names of the slot's allocations.
    pub name: usize,
}

/// How a process goes wrong after it has served for a time.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    pub kind: FaultKind,
    pub after: Seconds,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum FaultKind {
    /// The process exits, and its client starts it again.
    Crash,
    /// The process exits, and its allocation fails.
    Fail,
    /// The process runs on, but no longer serves.
    Hang,
}

#[derive(Clone, Copy)]
pub struct Process {
    pub started: Seconds,
    /// The process begins to serve at this time.
    pub ready: Seconds,
    pub fault: Option<Fault>,
}

impl Process {
    pub fn is_broken(&self, time: Seconds) -> bool {
        self.fault.is_some_and(|fault| time >= self.ready + fault.after)
    }

    pub fn serves(&self, time: Seconds) -> bool {
        time >= self.ready && !self.is_broken(time)
    }
}

#[derive(Clone, Copy, PartialEq)]
pub enum Desired {
    Run,
    Stop,
    Evict,
}

#[derive(Clone, Copy, PartialEq)]
pub enum ClientStatus {
    Pending,
    Running,
    Complete,
    Failed,
    Lost,
    Unknown,
}

/// What the servers have heard from an allocation's client.
#[derive(Clone, Copy)]
pub struct ClientReport {
    pub status: ClientStatus,
    pub started: Option<Seconds>,
    pub is_task_running: bool,
    /// Whether the client has found the new allocation healthy, once it has decided.
    pub verdict: Option<bool>,
    /// The servers know this many of the task's events.
    pub events: usize,
}

#[derive(Clone, Copy)]
pub struct TaskEvent {
    pub kind: TaskEventKind,
    pub time: Seconds,
}

#[derive(Clone, Copy, PartialEq)]
pub enum TaskEventKind {
    Start,
    RequestedExit,
    Crash,
}

pub struct SimAlloc {
    /// The ID is also the index at which the allocation was created.
    pub id: u64,
    pub created: Seconds,
    pub slot: SlotId,
    pub name: usize,
    pub node: usize,
    pub desired: Desired,
    pub is_migrating: bool,
    pub is_canary: bool,
    pub version: usize,
    /// The client never reports this allocation as healthy.
    pub is_slow: bool,
    pub events: Vec<TaskEvent>,
    pub check: SimCheck,
    pub next: Option<u64>,
    pub report: ClientReport,
    pub process: Option<Process>,
    /// When the client starts a new process, in place of any that runs.
    pub next_start: Option<Seconds>,
    /// The task fails for good in the next second, in which its client also reports that.
    pub is_killed: bool,
    pub failed_at: Option<Seconds>,
}

impl SimAlloc {
    pub fn has_ended(&self) -> bool {
        matches!(self.report.status, ClientStatus::Complete | ClientStatus::Failed | ClientStatus::Lost)
    }

    pub fn is_live(&self) -> bool {
        self.desired == Desired::Run && !self.has_ended()
    }

    pub fn is_connected(&self) -> bool {
        self.is_live() && self.report.status != ClientStatus::Unknown
    }

    fn fail(&mut self, time: Seconds) {
        self.process = None;
        self.next_start = None;
        self.failed_at = Some(time);
    }

    fn start(&mut self, process: Process, rng: &mut Rng) {
        let time = process.started;
        if self.process.replace(process).is_some() {
            self.events.push(TaskEvent { kind: TaskEventKind::RequestedExit, time });
        }
        self.events.push(TaskEvent { kind: TaskEventKind::Start, time });
        self.check.task_starts(time, rng);
    }

    fn crash(&mut self, time: Seconds) {
        self.process = None;
        self.next_start = Some(time + RESTART_DELAY);
        self.events.push(TaskEvent { kind: TaskEventKind::Crash, time });
        self.check.task_ends();
    }

    /// Lets the client stop the allocation if the servers want that, and report the state of its task.
    fn synchronize(&mut self, time: Seconds) {
        let report = &mut self.report;
        if self.desired != Desired::Run {
            self.process = None;
            report.status = ClientStatus::Complete;
        } else if self.failed_at.is_some() {
            report.status = ClientStatus::Failed;
            report.verdict.get_or_insert(false);
        } else if let Some(process) = self.process {
            report.status = ClientStatus::Running;
            report.started = Some(process.started);
            if !self.is_slow && process.serves(time) && time >= process.ready + VERDICT_TIME {
                report.verdict.get_or_insert(true);
            }
        } else {
            report.status = ClientStatus::Pending;
        }
        report.is_task_running = self.process.is_some();
        report.events = self.events.len();
    }
}

#[derive(Clone, Default)]
pub struct SimNode {
    pub frozen_since: Option<Seconds>,
    /// The servers have noticed that the node's client is frozen.
    pub is_missed: bool,
    pub is_collected: bool,
    pub is_ineligible: bool,
    pub is_draining: bool,
    /// A drain has ended, and the node has not been eligible since.
    pub is_drained: bool,
    pub last_drain: Option<Seconds>,
    /// A job of higher priority fills the node.
    pub is_full: bool,
}

/// Something that others do to the cluster. Allocations are given by their IDs, and nodes by their numbers.
#[derive(Clone, Copy, Debug)]
pub enum Event {
    /// Nomad collects its garbage.
    Collect,
    Evaluate,
    Restart(u64),
    Stop(u64),
    Fail(u64),
    Drain(usize),
    Ineligible(usize),
    Eligible(usize),
    /// A job of higher priority takes the whole node.
    Preempt(usize),
    /// The job of higher priority leaves the node.
    Release(usize),
    /// The node's client stops responding, while its processes run on.
    Freeze(usize),
    Thaw(usize),
    Scale {
        group: usize,
        count: usize,
    },
    /// A version with a canary is registered.
    Canary,
    Promote,
    /// A version without a canary is registered. A slow deployment does not get past its first allocation.
    Update {
        is_slow: bool,
    },
    FailDeployment,
    Revert,
    /// Every process that starts from now on has this fault.
    Break(Fault),
    /// New processes have no fault any more, and the faulty ones are restarted.
    Repair,
}

pub struct Cluster {
    pub spec: JobSpec,
    pub time: Seconds,
    pub index: u64,
    pub nodes: Vec<SimNode>,
    pub slots: Vec<WantedSlot>,
    pub allocs: Vec<SimAlloc>,
    pub needs_evaluation: bool,
    /// An allocation could not be placed, so the job has a blocked evaluation.
    pub is_blocked: bool,
    pub versions: Vec<Version>,
    pub deployment: DeploymentState,
    pub progress_deadline: Seconds,
    /// Each new process gets this fault.
    fault: Option<Fault>,
    rng: Rng,
}

impl Cluster {
    pub fn new(spec: JobSpec, rng: Rng) -> Cluster {
        let mut slots = Vec::new();
        for (group, count) in spec.counts.iter().enumerate() {
            let slot_count = if spec.is_system { spec.nodes } else { *count };
            for number in 0..slot_count {
                let name = if spec.is_system || (spec.repeats_name && number == 1) { 0 } else { number };
                slots.push(WantedSlot { id: SlotId { group, number }, name });
            }
        }
        let mut cluster = Cluster {
            nodes: vec![SimNode::default(); spec.nodes],
            spec,
            time: 0,
            index: 10,
            slots: slots.clone(),
            allocs: Vec::new(),
            needs_evaluation: false,
            is_blocked: false,
            versions: vec![Version::default()],
            deployment: DeploymentState::Successful,
            progress_deadline: 0,
            fault: None,
            rng,
        };
        for slot in slots {
            cluster.place(slot);
        }
        for _ in 0..10 {
            cluster.tick();
        }
        // Each check begins at another point of its interval.
        cluster.time = BEGINNING - 20;
        for alloc in &mut cluster.allocs {
            alloc.check = SimCheck::new(cluster.spec.check);
            alloc.check.task_starts(cluster.time, &mut cluster.rng);
        }
        while cluster.time < BEGINNING {
            cluster.tick();
        }
        cluster
    }

    pub fn alloc(&self, id: u64) -> Option<&SimAlloc> {
        self.allocs.iter().find(|alloc| alloc.id == id)
    }

    pub fn is_down(&self, node: usize) -> bool {
        self.nodes[node].is_missed && !self.spec.survives_disconnect
    }

    pub fn is_reachable(&self, alloc: &SimAlloc) -> bool {
        self.nodes[alloc.node].frozen_since.is_none()
    }

    /// Lets one second pass. The scheduler runs before the clients, so that a reading can show a change to which the
    /// scheduler has not yet reacted.
    pub fn tick(&mut self) {
        self.time += 1;
        for node in &mut self.nodes {
            if !node.is_missed && node.frozen_since.is_some_and(|since| self.time >= since + HEARTBEAT_GRACE) {
                node.is_missed = true;
                self.needs_evaluation = true;
            }
        }
        self.schedule();
        self.run_clients();
    }

    /// The processes of a frozen client go on, but it runs no checks, and the servers hear nothing of them.
    fn run_clients(&mut self) {
        let time = self.time;
        for alloc in self.allocs.iter_mut().filter(|alloc| !alloc.has_ended()) {
            if alloc.next_start.take_if(|start| *start <= time).is_some() {
                let process = Process { started: time, ready: time + self.rng.u64(1..=4), fault: self.fault };
                alloc.start(process, &mut self.rng);
            }
            if std::mem::take(&mut alloc.is_killed) {
                alloc.fail(time);
            }
            if let Some(process) = alloc.process
                && let Some(fault) = process.fault
                && process.is_broken(time)
            {
                match fault.kind {
                    FaultKind::Crash => alloc.crash(time),
                    FaultKind::Fail => alloc.fail(time),
                    FaultKind::Hang => {}
                }
            }
            if self.nodes[alloc.node].frozen_since.is_none() {
                alloc.check.tick(time, alloc.process.is_some_and(|process| process.serves(time)));
                alloc.synchronize(time);
            }
        }
    }

    pub fn apply(&mut self, event: Event) {
        let time = self.time;
        match event {
            Event::Collect => self.collect(),
            Event::Evaluate => {}
            Event::Restart(id) => {
                let lag = self.rng.u64(1..=3);
                self.change(
                    |alloc| alloc.id == id && alloc.process.is_some(),
                    |alloc| alloc.next_start = Some(time + lag),
                );
            }
            Event::Stop(id) => self.change(|alloc| alloc.id == id, |alloc| alloc.is_migrating = true),
            Event::Fail(id) => self.change(|alloc| alloc.id == id, |alloc| alloc.is_killed = true),
            Event::Drain(node) => {
                self.nodes[node].is_ineligible = true;
                self.nodes[node].is_draining = true;
            }
            Event::Ineligible(node) => self.nodes[node].is_ineligible = true,
            Event::Eligible(node) => {
                let node = &mut self.nodes[node];
                node.is_ineligible = false;
                node.is_draining = false;
                node.is_drained = false;
            }
            Event::Preempt(node) => {
                self.nodes[node].is_full = true;
                self.change(|alloc| alloc.node == node, |alloc| alloc.desired = Desired::Evict);
            }
            Event::Release(node) => self.nodes[node].is_full = false,
            Event::Freeze(node) => {
                self.nodes[node].frozen_since.get_or_insert(time);
            }
            Event::Thaw(node) => {
                let node = &mut self.nodes[node];
                node.frozen_since = None;
                node.is_missed = false;
                node.is_collected = false;
            }
            Event::Scale { group, count } => self.scale(group, count),
            Event::Canary => self.update(Version { awaits_promotion: true, ..Version::default() }),
            Event::Update { is_slow } => self.update(Version { is_slow, ..Version::default() }),
            Event::FailDeployment => self.fail_deployment(),
            Event::Revert => self.revert(),
            Event::Promote => self.promote(),
            Event::Break(fault) => self.fault = Some(fault),
            Event::Repair => {
                self.fault = None;
                let is_faulty = |alloc: &SimAlloc| alloc.process.is_some_and(|process| process.fault.is_some());
                self.change(is_faulty, |alloc| alloc.next_start = Some(time));
            }
        }
        self.needs_evaluation |= matches!(
            event,
            Event::Evaluate
                | Event::Stop(_)
                | Event::Eligible(_)
                | Event::Preempt(_)
                | Event::Release(_)
                | Event::Thaw(_)
        );
    }

    /// Changes the live allocations that `is_chosen` selects.
    pub fn change(&mut self, is_chosen: impl Fn(&SimAlloc) -> bool, change: impl Fn(&mut SimAlloc)) {
        for alloc in self.allocs.iter_mut().filter(|alloc| alloc.is_live() && is_chosen(alloc)) {
            change(alloc);
        }
    }

    fn collect(&mut self) {
        let mut allocs = std::mem::take(&mut self.allocs);
        allocs.retain(|alloc| !alloc.has_ended() || self.awaits_reschedule(alloc));
        self.allocs = allocs;
        self.collect_deployment();
        for node in 0..self.nodes.len() {
            self.nodes[node].is_collected = self.is_down(node);
        }
    }
}
