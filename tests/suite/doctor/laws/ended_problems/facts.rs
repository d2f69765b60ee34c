//! Collects every value that the rows of jobs, allocations, nodes, deployments and registrations had in a replay.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::Path;
use std::sync::Arc;

use jiff::Timestamp;
use raftscope::fsm::id::Id;
use raftscope::fsm::outcome::RowChange;
use raftscope::fsm::row::{Alloc, Job, Origin};
use raftscope::fsm::state::State;
use raftscope::fsm::table::{RowKey, TableName};
use raftscope::replay::{Purpose, Rebased, Replayed, Subscriber};
use raftscope::rows::{LogBodies, Row, StateRow, bodies};
use raftscope::types::{Index, JobKey, Term};

use crate::support::doctor_json::Problem;
use crate::support::recordings::open;

/// The values of a row by the entry that wrote them. `None` is a deletion.
pub struct RowHistory<T>(pub BTreeMap<u64, Option<T>>);

impl<T> Default for RowHistory<T> {
    fn default() -> Self {
        RowHistory(BTreeMap::new())
    }
}

impl<T> RowHistory<T> {
    pub fn at(&self, index: u64) -> Option<&T> {
        self.0.range(..=index).next_back()?.1.as_ref()
    }

    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.0.values().flatten()
    }

    pub fn first(&self) -> &T {
        self.values().next().unwrap()
    }

    fn write(&mut self, index: u64, value: Option<T>) {
        self.0.insert(index, value);
    }
}

#[derive(Clone)]
pub struct AllocFacts {
    pub row: Arc<Alloc>,
    /// The place that its replacement would take: its name, and for a system job also its node.
    pub slot: String,
    /// All main tasks and sidecars run.
    pub do_all_tasks_run: bool,
    /// A main task waits for its start or restart.
    pub is_waiting: bool,
    pub has_restarted: bool,
    /// An event says that a task failed a check or was not restored, so it may not have worked before that either.
    pub has_doubtful_past: bool,
    pub event_times: Vec<f64>,
}

impl AllocFacts {
    pub fn is_running(&self) -> bool {
        self.row.client_status == "running" && !self.is_waiting
    }

    pub fn healthy(&self) -> Option<bool> {
        self.row.health.as_ref()?.healthy
    }

    pub fn version(&self) -> u64 {
        self.row.job.as_ref().map_or(0, |job| job.version)
    }
}

#[derive(Default)]
pub struct JobFacts {
    pub rows: RowHistory<Arc<Job>>,
    pub allocs: BTreeMap<String, RowHistory<AllocFacts>>,
}

impl JobFacts {
    pub fn allocs_at(&self, index: u64) -> impl Iterator<Item = &AllocFacts> {
        self.allocs.values().filter_map(move |alloc| alloc.at(index))
    }

    pub fn is_long_running(&self) -> bool {
        self.rows.values().all(|job| job.kind == "service" || job.kind == "system")
    }
}

#[derive(PartialEq)]
pub struct NodeFacts {
    pub is_ready: bool,
    pub is_eligible: bool,
}

#[derive(Default)]
pub struct Facts {
    pub jobs: BTreeMap<JobKey, JobFacts>,
    pub nodes: BTreeMap<String, RowHistory<NodeFacts>>,
    /// The entry that created each deployment.
    pub deployments: BTreeMap<String, u64>,
    /// The ID of the allocation to which each registration points.
    pub registrations: BTreeMap<RowKey, RowHistory<String>>,
    pub restores: Vec<u64>,
    /// The replay has every entry after this index.
    pub known_after: u64,
    times: BTreeMap<u64, f64>,
}

/// The laws count in Unix seconds.
pub fn seconds(time: Timestamp) -> f64 {
    time.as_duration().as_secs_f64()
}

pub fn job_key(problem: &Problem) -> Option<JobKey> {
    let namespace = problem.subject.namespace.as_deref()?;
    (problem.subject.object_kind == "job").then(|| JobKey::new(namespace, &*problem.subject.object))
}

pub fn printed_name(key: &JobKey) -> String {
    if &*key.namespace == "default" { key.id.to_string() } else { key.to_string() }
}

impl Facts {
    /// Reading allocations takes long, so those of a service or a system job are left out unless it is `troubled`.
    pub fn replay(path: &Path, troubled: BTreeSet<JobKey>) -> Option<Self> {
        let mut replay = open(path, Purpose::History)?;
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut collector = Collector { facts: Facts::default(), troubled, bodies, specs: HashMap::new(), index: 0 };
        replay.run(&mut [&mut collector]).unwrap();
        Some(collector.facts)
    }

    pub fn job_of(&self, problem: &Problem) -> Option<&JobFacts> {
        self.jobs.get(&job_key(problem)?)
    }

    /// Returns the jobs that the problem's job has launched or dispatched.
    pub fn runs_of(&self, problem: &Problem) -> impl Iterator<Item = &JobFacts> {
        let prefix = format!("{}/", problem.subject.object);
        let first = JobKey::new(problem.subject.namespace.as_deref().unwrap(), prefix);
        let later = self.jobs.range(first.clone()..);
        later
            .take_while(move |(key, _)| key.namespace == first.namespace && key.id.starts_with(&*first.id))
            .map(|(_, run)| run)
    }

    /// A snapshot gets the time of the next entry. The entries of an old Nomad have no times.
    pub fn time(&self, index: u64) -> Option<f64> {
        self.times.range(index..).next().map(|(_, time)| *time)
    }

    /// Returns false if the problem began before the replay, in the cluster of a backup, or in an entry without a time.
    pub fn has_seen_start(&self, problem: &Problem) -> bool {
        let since = problem.lead.since;
        let is_dated = self.times.contains_key(&since.index) || self.restores.contains(&since.index);
        is_dated && since.index > self.known_after && !since.or_earlier
    }
}

struct Collector<'c> {
    facts: Facts,
    troubled: BTreeSet<JobKey>,
    bodies: LogBodies<'c>,
    specs: HashMap<Option<Origin>, Row>,
    index: u64,
}

impl Collector<'_> {
    fn read_alloc(&mut self, row: &Arc<Alloc>) -> AllocFacts {
        let earlier =
            self.facts.jobs[&row.job_key].allocs.get(&row.id.to_string()).and_then(|alloc| alloc.at(self.index));
        if let Some(earlier) = earlier.filter(|earlier| earlier.row.task_states == row.task_states) {
            return AllocFacts { row: row.clone(), ..earlier.clone() };
        }
        // Many allocations share one job, which takes long to decode.
        let origin = row.job.as_ref().map(|job| job.origin);
        let spec = self.specs.entry(origin).or_insert_with(|| bodies::object(&self.bodies, "Job", origin).unwrap());
        let whole = StateRow::Alloc(Arc::new(Alloc { job: None, ..Alloc::clone(row) })).build(&self.bodies).unwrap();
        let mut alloc = AllocFacts {
            row: row.clone(),
            slot: whole.text("Name").to_owned(),
            do_all_tasks_run: true,
            is_waiting: false,
            has_restarted: false,
            has_doubtful_past: false,
            event_times: Vec::new(),
        };
        if matches!(spec.text("Type"), "system" | "sysbatch") {
            alloc.slot += &format!(" on {}", row.node_id);
        }
        let groups = spec.list("TaskGroups").iter().filter(|group| group.text("Name") == &*row.task_group);
        for task in groups.flat_map(|group| group.list("Tasks")) {
            let state = &whole["TaskStates"][task.text("Name")];
            let is_main = task["Lifecycle"].is_null();
            if is_main || task["Lifecycle"]["Sidecar"] == Row::from(true) {
                alloc.do_all_tasks_run &= state.text("State") == "running";
            }
            alloc.is_waiting |= is_main && state.text("State") == "pending";
            alloc.has_restarted |= state.int("Restarts") > 0;
            for event in state.list("Events") {
                alloc.event_times.push(event.int("Time") as f64 / 1e9);
                alloc.has_doubtful_past |=
                    event.text("Type") == "Failed Restoring Task" || event.text("RestartReason").contains("check");
            }
        }
        alloc
    }

    fn note_alloc(&mut self, row: &Alloc, state: &State) {
        if self.facts.jobs.entry(row.job_key.clone()).or_default().is_long_running()
            && !self.troubled.contains(&row.job_key)
        {
            return;
        }
        let value = state.alloc(&row.id).map(|row| self.read_alloc(row));
        let job = self.facts.jobs.entry(row.job_key.clone()).or_default();
        let id = row.id.to_string();
        if value.is_some() || job.allocs.contains_key(&id) {
            job.allocs.entry(id).or_default().write(self.index, value);
        }
    }

    fn note_job(&mut self, key: &JobKey, state: &State) {
        self.facts.jobs.entry(key.clone()).or_default().rows.write(self.index, state.job(key).cloned());
    }

    fn note_node(&mut self, id: &Id, state: &State) {
        let node = state
            .node(id)
            .map(|node| NodeFacts { is_ready: node.status == "ready", is_eligible: node.eligibility == "eligible" });
        self.facts.nodes.entry(id.to_string()).or_default().write(self.index, node);
    }

    fn note_registration(&mut self, key: &RowKey, state: &State) {
        let service = state.row(TableName::ServiceRegistrations, key).and_then(|row| row.service());
        let alloc = service.map(|service| service.alloc_id.to_string());
        self.facts.registrations.entry(key.clone()).or_default().write(self.index, alloc);
    }

    /// Notes what `state` has for each row of `listed`.
    fn note_all(&mut self, listed: &State, state: &State) {
        for job in listed.jobs() {
            self.note_job(&job.key, state);
        }
        for alloc in listed.allocs() {
            self.note_alloc(alloc, state);
        }
        for node in listed.nodes() {
            self.note_node(&node.id, state);
        }
        for (key, _) in listed.rows(TableName::ServiceRegistrations) {
            self.note_registration(key, state);
        }
        self.facts.deployments.extend(listed.deployments().map(|row| (row.id.to_string(), row.indexes.create.0)));
    }

    fn replace_state(&mut self, rebased: Rebased<'_>) {
        self.index = rebased.index.0;
        self.note_all(rebased.before, rebased.state);
        self.note_all(rebased.state, rebased.state);
    }
}

impl Subscriber for Collector<'_> {
    fn base(&mut self, state: &State, index: Index, _term: Term) {
        self.index = index.0;
        self.facts.known_after = index.0;
        self.note_all(state, state);
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        if rebased.index.0 > self.index || !rebased.differences.is_empty() {
            self.facts.known_after = rebased.index.0;
            self.replace_state(rebased);
        }
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.facts.restores.push(restored.index.0);
        self.replace_state(restored);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.index = entry.record.index.0;
        self.facts.times.extend(entry.record.appended_at.map(|time| (self.index, seconds(time))));
        for alloc in entry.net.allocs.iter().filter_map(|alloc| alloc.after.or(alloc.before)) {
            self.note_alloc(alloc, entry.state);
        }
        for change in &entry.step.changes {
            match change {
                RowChange::Job { key, .. } => self.note_job(key, entry.state),
                RowChange::Node { id, .. } => self.note_node(id, entry.state),
                RowChange::Row { table: TableName::ServiceRegistrations, key, .. } => {
                    self.note_registration(key, entry.state);
                }
                RowChange::Deployment { id, before: None } => {
                    self.facts.deployments.insert(id.to_string(), self.index);
                }
                _ => {}
            }
        }
    }
}
