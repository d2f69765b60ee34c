//! Draws a random scenario: a job, the options of its restart, and the disruptions that others cause in the cluster.

use std::time::Duration;

use fastrand::Rng;

use super::answers::group_name;
use super::checks::{CheckSpec, ConsulSpec};
use super::cluster::{BEGINNING, Cluster, Event, Fault, FaultKind, JobSpec, Seconds, SlotId};
use crate::settings::{Amount, BatchWait, OnError, Period, Scope, Settings};

/// All disruptions begin within this time.
const BUSY_TIME: Seconds = 50;
/// In a mild scenario, a disruption lasts at most this long.
const SHORT_TIME: Seconds = 20;

#[derive(Debug)]
pub struct Scenario {
    pub rng: Rng,
    pub spec: JobSpec,
    pub settings: Settings,
    pub can_read_nodes: bool,
    /// In a mild scenario, tasks have no faults, disruptions end in time, and `--min-running` leaves room for a batch.
    /// No command may then fail.
    pub is_mild: bool,
    /// Garbage is collected at this interval.
    gc_interval: Option<Seconds>,
    /// A disruption begins at each of these times.
    disruptions: Vec<Seconds>,
    planned: Vec<PlannedEvent>,
}

#[derive(Debug)]
struct PlannedEvent {
    time: Seconds,
    event: Event,
}

impl Scenario {
    pub fn draw(seed: u64) -> Scenario {
        let mut rng = Rng::with_seed(seed);
        let is_mild = rng.u8(0..3) == 0;
        let groups = if rng.u8(0..4) == 0 { 2 } else { 1 };
        let spec = JobSpec {
            is_system: rng.u8(0..5) < 2,
            counts: (0..groups).map(|_| rng.usize(1..=5)).collect(),
            nodes: rng.usize(2..=4),
            survives_disconnect: rng.bool(),
            repeats_name: rng.u8(0..4) == 0,
            check: draw_check(&mut rng),
        };
        let mut planned = Vec::new();
        if !is_mild && rng.u8(0..4) > 0 {
            let kind = rng.choice([FaultKind::Crash, FaultKind::Fail, FaultKind::Hang]).unwrap();
            let longest = rng.choice([12, 40]).unwrap();
            let event = Event::Break(Fault { kind, after: rng.u64(0..longest) });
            planned.push(PlannedEvent { time: BEGINNING + rng.u64(0..20), event });
        }
        if !is_mild && rng.u8(0..5) == 0 {
            let time = BEGINNING + rng.u64(1..SHORT_TIME);
            let event = if rng.bool() { Event::Canary } else { Event::Update { is_slow: rng.bool() } };
            planned.push(PlannedEvent { time, event });
            planned.push(PlannedEvent { time: time + rng.u64(1..8), event: Event::FailDeployment });
        }
        Scenario {
            settings: draw_settings(&mut rng, &spec, is_mild),
            spec,
            can_read_nodes: rng.u8(0..3) > 0,
            is_mild,
            gc_interval: rng.choice([None, Some(1), Some(4), Some(15)]).unwrap(),
            disruptions: (0..rng.u8(0..=5)).map(|_| BEGINNING + rng.u64(1..BUSY_TIME)).collect(),
            planned,
            rng,
        }
    }

    /// Returns the events of this second. They often concern `owed`, a slot whose allocation is being restarted.
    pub fn events(&mut self, cluster: &Cluster, owed: Option<SlotId>) -> Vec<Event> {
        if self.disruptions.contains(&cluster.time) {
            self.disrupt(cluster, owed);
        }
        let due = self.planned.extract_if(.., |planned| planned.time <= cluster.time);
        let mut events: Vec<_> = due.map(|planned| planned.event).collect();
        if self.gc_interval.is_some_and(|interval| cluster.time.is_multiple_of(interval)) {
            events.push(Event::Collect);
        }
        events
    }

    /// Ends every disruption and fault at once, after which the scenario is mild.
    pub fn end_disruptions(&mut self, time: Seconds) {
        self.disruptions.clear();
        for planned in &mut self.planned {
            planned.time = time;
        }
        for event in [Event::Repair, Event::FailDeployment, Event::Revert] {
            self.planned.push(PlannedEvent { time, event });
        }
        // Each evaluation reverts only one allocation of a system job.
        for round in 1..=5 {
            self.planned.push(PlannedEvent { time: time + round * SHORT_TIME, event: Event::Evaluate });
        }
        self.settings.min_running = None;
        self.is_mild = true;
    }

    /// Plans a random disruption, and the event that ends it.
    fn disrupt(&mut self, cluster: &Cluster, owed: Option<SlotId>) {
        let mut live: Vec<_> = cluster.allocs.iter().filter(|alloc| alloc.is_live()).collect();
        if self.rng.bool() && live.iter().any(|alloc| Some(alloc.slot) == owed) {
            live.retain(|alloc| Some(alloc.slot) == owed);
        }
        let Some(target) = self.rng.choice(live) else { return };
        let node = target.node;
        let nodes = if self.rng.bool() { 0..self.spec.nodes } else { node..node + 1 };
        let events = match self.rng.u8(0..11) {
            0 => vec![Event::Stop(target.id)],
            1 => vec![Event::Drain(node)],
            2 => nodes.map(Event::Preempt).collect(),
            3 => nodes.map(Event::Ineligible).collect(),
            4 if !self.spec.is_system => vec![Event::Scale { group: target.slot.group, count: self.draw_count() }],
            5 => vec![Event::Canary],
            6 if !self.is_mild => vec![Event::Fail(target.id)],
            7 => vec![Event::Update { is_slow: false }],
            8 if cluster.is_reachable(target) => vec![Event::Restart(target.id)],
            // A real agent of Consul would go on checking the tasks of a frozen client.
            _ if self.spec.check.consul.is_some() => return,
            _ => vec![Event::Freeze(node)],
        };
        let longest = if self.is_mild || self.rng.bool() { SHORT_TIME } else { 10 * SHORT_TIME };
        let end = cluster.time + self.rng.u64(3..=longest);
        for event in events {
            self.planned.push(PlannedEvent { time: cluster.time, event });
            if let Some(event) = ending(event) {
                self.planned.push(PlannedEvent { time: end, event });
            }
        }
    }

    fn draw_count(&mut self) -> usize {
        match self.settings.min_running {
            Some(Amount::Number(floor)) if self.is_mild => self.rng.usize(floor + 1..=6),
            _ => self.rng.usize(0..=6),
        }
    }
}

/// Returns the event that ends the disruption which `event` begins.
fn ending(event: Event) -> Option<Event> {
    match event {
        Event::Stop(_) | Event::Fail(_) => Some(Event::Evaluate),
        Event::Drain(node) | Event::Ineligible(node) => Some(Event::Eligible(node)),
        Event::Preempt(node) => Some(Event::Release(node)),
        Event::Freeze(node) => Some(Event::Thaw(node)),
        Event::Canary => Some(Event::Promote),
        _ => None,
    }
}

fn draw_check(rng: &mut Rng) -> CheckSpec {
    if rng.u8(0..4) > 0 {
        return CheckSpec { interval: rng.choice([1, 1, 2, 5, 8]).unwrap(), consul: None };
    }
    let consul = ConsulSpec { failures_before_critical: rng.choice([1, 3]).unwrap(), is_delayed: rng.bool() };
    CheckSpec { interval: rng.choice([1, 2, 4]).unwrap(), consul: Some(consul) }
}

fn draw_settings(rng: &mut Rng, spec: &JobSpec, is_mild: bool) -> Settings {
    let seconds = |seconds| Period(Duration::from_secs(seconds));
    // A system job can be left with a single node.
    let fewest_nodes = if is_mild { 1 } else { spec.nodes };
    let fewest = if spec.is_system { fewest_nodes } else { *spec.counts.iter().min().unwrap() };
    let groups = if rng.u8(0..5) == 0 { vec![group_name(0)] } else { Vec::new() };
    Settings {
        batch_size: Amount::Number(rng.choice([1, 1, 1, 2, 3]).unwrap()),
        batch_wait: BatchWait::Fixed(seconds(rng.choice([0, 0, 0, 6]).unwrap())),
        min_running: (rng.u8(0..4) == 0).then(|| Amount::Number(rng.usize(0..fewest))),
        min_healthy_time: seconds(rng.choice([0, 3, 6, 6, 9]).unwrap()),
        healthy_deadline: seconds(if is_mild { 3 * BUSY_TIME } else { SHORT_TIME }),
        on_error: if rng.u8(0..5) == 0 { OnError::Ask } else { OnError::Fail },
        scope: Scope { groups, replace: rng.bool(), ..Scope::default() },
    }
}
