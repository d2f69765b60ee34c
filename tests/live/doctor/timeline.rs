//! How much of a service or a system job was wanted, and how much of it worked, at every time of a run.
//!
//! Samples show a change only some time after it happened. So each change gets a window: from the earliest time at
//! which it can have happened, by the task events if there are any, to the latest time at which the server can have
//! heard of it. Outside all windows the counts are exact. Inside a window they are bounds, and a claim is false only if
//! it fits no value between them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use super::history::History;
use super::record::{Allocation, Job, JobKey, Sample};
use super::tasks::{MAIN_TASK, TaskEvent};

/// The times from `from` to `to`, including both.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Window {
    pub from: i64,
    pub to: i64,
}

impl Window {
    pub fn around(time: i64, margin: i64) -> Self {
        Window { from: time, to: time }.widened(margin)
    }

    /// A negative margin narrows the window, and can leave it empty.
    pub fn widened(self, margin: i64) -> Self {
        Window { from: self.from - margin, to: self.to + margin }
    }

    pub fn contains(self, time: i64) -> bool {
        self.from <= time && time <= self.to
    }

    pub fn meets(self, other: Window) -> bool {
        self.from.max(other.from) <= self.to.min(other.to)
    }

    pub fn overlap(self, other: Window) -> i64 {
        (self.to.min(other.to) - self.from.max(other.from)).max(0)
    }
}

/// Which allocations count.
#[derive(Clone, Copy, PartialEq)]
pub enum Standard {
    Working,
    Running,
}

/// A time in which the bounds do not change. A group counts only up to what it wants.
#[derive(Debug)]
pub struct Stretch {
    pub window: Window,
    pub present: RangeInclusive<usize>,
    pub wanted: RangeInclusive<usize>,
    pub is_surely_short: bool,
    pub may_be_short: bool,
}

pub struct Timeline {
    pub stretches: Vec<Stretch>,
    /// When the job began to want something else.
    pub new_wants: Vec<Window>,
}

/// A group of a service, or a group of a system job on one node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Slot<'r> {
    group: &'r str,
    node: Option<&'r str>,
}

struct Change {
    window: Window,
    meanwhile: RangeInclusive<usize>,
    after: usize,
}

/// A number that starts at 0, and its changes in order.
#[derive(Default)]
struct Track(Vec<Change>);

impl Track {
    fn at(&self, time: i64) -> RangeInclusive<usize> {
        let under_way = self.0.iter().filter(|change| change.window.contains(time));
        let bounds = under_way.map(|change| change.meanwhile.clone());
        let joined = bounds.reduce(|one, other| *one.start().min(other.start())..=*one.end().max(other.end()));
        joined.unwrap_or_else(|| {
            let settled = self.0.iter().rfind(|change| change.window.to < time).map_or(0, |change| change.after);
            settled..=settled
        })
    }
}

#[derive(Default)]
struct SlotTracks<'r> {
    wanted: Track,
    /// Each is 1 while its allocation counts.
    allocations: BTreeMap<&'r str, Track>,
}

impl Timeline {
    /// `group` leaves out the job's other groups.
    pub fn new(history: History<'_>, key: &JobKey, standard: Standard, group: Option<&str>) -> Self {
        let mut slots = tracks(history, key, standard);
        slots.retain(|slot, _| group.is_none_or(|name| name == slot.group));
        let now = history.now().time;
        let tracks = slots.values().flat_map(|slot| slot.allocations.values().chain([&slot.wanted]));
        let edges = tracks.flat_map(|track| &track.0).flat_map(|change| [change.window.from, change.window.to]);
        let edges: BTreeSet<i64> = edges.filter(|edge| *edge < now).chain([now]).collect();
        let windows = edges.iter().zip(edges.iter().skip(1)).map(|(&from, &to)| Window { from, to });
        Timeline {
            stretches: windows.map(|window| stretch(&slots, window)).collect(),
            new_wants: slots.values().flat_map(|slot| &slot.wanted.0).map(|change| change.window).collect(),
        }
    }

    pub fn during(&self, window: Window) -> impl Iterator<Item = &Stretch> {
        self.stretches.iter().filter(move |stretch| stretch.window.meets(window))
    }

    pub fn may_be_short(&self, window: Window) -> bool {
        self.during(window).any(|stretch| stretch.may_be_short)
    }

    pub fn wants_change(&self, window: Window) -> bool {
        self.new_wants.iter().any(|change| change.meets(window))
    }
}

fn stretch(slots: &BTreeMap<Slot<'_>, SlotTracks<'_>>, window: Window) -> Stretch {
    let time = window.from.midpoint(window.to);
    let mut sum = Stretch { window, present: 0..=0, wanted: 0..=0, is_surely_short: false, may_be_short: false };
    let add = |one: &RangeInclusive<usize>, other: RangeInclusive<usize>| {
        one.start() + other.start()..=one.end() + other.end()
    };
    for slot in slots.values() {
        let wanted = slot.wanted.at(time);
        let present = slot.allocations.values().fold(0..=0, |present, track| add(&present, track.at(time)));
        sum.is_surely_short |= present.end() < wanted.start();
        sum.may_be_short |= present.start() < wanted.end();
        sum.present = add(&sum.present, *present.start().min(wanted.start())..=*present.end().min(wanted.end()));
        sum.wanted = add(&sum.wanted, wanted);
    }
    sum
}

fn tracks<'r>(history: History<'r>, key: &JobKey, standard: Standard) -> BTreeMap<Slot<'r>, SlotTracks<'r>> {
    let mut slots = BTreeMap::<Slot<'r>, SlotTracks<'r>>::new();
    let is_system = history.job(key).is_some_and(|job| job.kind == "system");
    let mut earlier: Option<&Sample> = None;
    for sample in history.0 {
        let gap = Window { from: earlier.map_or(0, |earlier| earlier.time), to: sample.last_time() };
        let wanted_before = earlier.map(|earlier| wants(earlier, key)).unwrap_or_default();
        let wanted = wants(sample, key);
        for slot in wanted_before.keys().chain(wanted.keys()).collect::<BTreeSet<_>>() {
            let [before, after] = [&wanted_before, &wanted].map(|wants| wants.get(slot).copied().unwrap_or(0));
            if before != after {
                let window = submission(earlier.and_then(|earlier| earlier.job(key)), sample.job(key), gap);
                let change = Change { window, meanwhile: before.min(after)..=before.max(after), after };
                slots.entry(*slot).or_default().wanted.0.push(change);
            }
        }
        let rows = |sample: &'r Sample| {
            let own = sample.allocations.iter().filter(|row| row.namespace == key.namespace && row.job == key.id);
            own.map(|row| (row.id.as_str(), row)).collect::<BTreeMap<_, _>>()
        };
        let rows_before = earlier.map(rows).unwrap_or_default();
        let rows = rows(sample);
        for (id, row) in rows_before.iter().chain(&rows).collect::<BTreeMap<_, _>>() {
            let slot = Slot { group: &row.task_group, node: is_system.then_some(&row.node) };
            let change = change(rows_before.get(id).copied(), rows.get(id).copied(), gap, standard);
            let Track(changes) = slots.entry(slot).or_default().allocations.entry(id).or_default();
            changes.extend(change);
            let was_working = rows_before.get(id).is_some_and(|before| before.is_working());
            if standard == Standard::Working && row.has_failed_check() && (was_working || row.is_working()) {
                let after = usize::from(rows.contains_key(id) && row.is_working());
                changes.push(Change { window: Window { from: row.create_time, ..gap }, meanwhile: 0..=1, after });
            }
        }
        earlier = Some(sample);
    }
    slots
}

fn wants<'r>(sample: &'r Sample, key: &JobKey) -> BTreeMap<Slot<'r>, usize> {
    let mut wants = BTreeMap::new();
    let Some(job) = sample.job(key).filter(|job| !job.stop) else { return wants };
    for group in &job.task_groups {
        if job.kind == "system" {
            let slots = sample.nodes_for(job).map(|node| Slot { group: &group.name, node: Some(&node.id) });
            wants.extend(slots.map(|slot| (slot, group.count)));
        } else {
            wants.insert(Slot { group: &group.name, node: None }, group.count);
        }
    }
    wants
}

/// When the wants changed. A job tells the time of its registration, and a service that of its one new version.
fn submission(before: Option<&Job>, after: Option<&Job>, gap: Window) -> Window {
    let is_only_cause = |job: &&Job| match before {
        Some(before) => job.kind == "service" && job.version == before.version + 1,
        None => job.version == 0,
    };
    match after.filter(is_only_cause).filter(|job| gap.contains(job.submit_time)) {
        Some(job) if job.kind == "service" => Window::around(job.submit_time, 0),
        Some(job) => Window { from: job.submit_time, ..gap },
        None => gap,
    }
}

/// What happened to an allocation between two samples. `None` if it counted all the time, or at no time.
fn change(before: Option<&Allocation>, after: Option<&Allocation>, gap: Window, standard: Standard) -> Option<Change> {
    let counts = |row: &Allocation| if standard == Standard::Working { row.is_working() } else { row.is_running() };
    let counted = before.is_some_and(counts);
    let counts = after.is_some_and(counts);
    let Some(after) = after else {
        return counted.then_some(Change { window: gap, meanwhile: 0..=1, after: 0 });
    };
    let events = new_events(before, after);
    if counted == counts && (events.is_empty() || !(counts || may_have_counted(before, after, &events, standard))) {
        return None;
    }
    let is_servers_doing = |before: &Allocation| {
        before.desired_status != after.desired_status
            || [before, after].iter().any(|row| ["lost", "unknown"].contains(&row.client_status.as_str()))
    };
    let first_event = events.iter().map(|event| event.time).min();
    let from = match first_event {
        Some(time) if before.is_some_and(is_servers_doing) => time.min(gap.from),
        Some(time) => time,
        None => gap.from.max(after.create_time),
    };
    let is_dated = before.is_none_or(|before| before.modify_time < after.modify_time) && after.modify_time > gap.from;
    let to = if is_dated { after.modify_time } else { gap.to };
    Some(Change { window: Window { from: from.min(to), to }, meanwhile: 0..=1, after: usize::from(counts) })
}

fn new_events<'r>(before: Option<&Allocation>, after: &'r Allocation) -> Vec<&'r TaskEvent> {
    let of_tasks = after.task_states.iter().flat_map(|(name, task)| {
        let known = before.and_then(|row| row.task_states.get(name)?.events.last()).map_or(0, |event| event.time);
        task.events.iter().filter(move |event| event.time > known && event.changes_state())
    });
    of_tasks.collect()
}

/// Whether an allocation that counts in neither of two samples can have counted between them.
fn may_have_counted(before: Option<&Allocation>, after: &Allocation, new: &[&TaskEvent], standard: Standard) -> bool {
    let has_started = |row: &Allocation| row.task_states.get(MAIN_TASK).is_some_and(|task| task.has_event("Started"));
    before.is_none_or(|row| row.desired_status == "run")
        && new.iter().any(|event| event.kind == "Started")
        && (standard == Standard::Running || has_started(after) || before.is_some_and(has_started))
}
