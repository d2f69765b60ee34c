//! Records when each allocation was placed, started and stopped, and what became of its tasks.
//!
//! Plans and the reports of clients fill the record entry by entry, and each snapshot adds what those have not shown.
//! A [`Mark`] is a moment: an entry with its time. With `or_earlier`, it is only an upper bound.

use std::sync::Arc;
use std::time::Duration;

use foldhash::{HashMap, HashSet};
use serde::{Deserialize, Serialize};

use super::Mark;
use super::counts::AllocPhase;
use super::live_checks::{AllocChecks, CheckHealth};
use super::losses::LossKind;
use super::recount::is_finished_run;
use super::stops::MigrationMark;
use super::stored::{StoredValue, StoredValues, read_at};
use super::tasks::{EventContext, TrackedTask};
use super::thresholds::UNRELATED_FAILURES;
use super::{HealthRecord, TrackedRequest};
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::stops::StopReason;
use crate::cluster::acts::tasks::{ClientMessage, TaskWait};
use crate::cluster::model::LifecyclePhase;
use crate::cluster::model::needs::{GroupNeeds, JobNeeds};
use crate::cluster::model::replacements::{is_withdrawn, kept_original};
use crate::cluster::model::settings::DEFAULT_HEALTHY_DEADLINE;
use crate::cluster::model::statuses::{ClientStatus, DeploymentStatus, HasAllocStatus, HasJobType, HasStatus, JobType};
use crate::entry::body::alloc::{AllocBody, ApplyPlanResults};
use crate::entry::body::details::{AllocDetails, RescheduleTracker};
use crate::entry::body::task_events::AllocTasks;
use crate::fsm::id::{Id, Word};
use crate::fsm::row::{Alloc, Origin, Source};
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct TrackedAlloc {
    pub name: Arc<str>,
    /// When it was placed. The index is 0 until a plan or a snapshot shows the placement.
    pub placed: Mark,
    /// The last change of its client status.
    pub changed: Mark,
    /// When the scheduler told it to stop.
    pub stopped: Option<Mark>,
    /// Why the scheduler did so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop_reason: Option<StopReason>,
    /// The drain or the request that marked it for migration before that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration: Option<Box<MigrationMark>>,
    /// When it became part of its deployment, if that was after it was placed.
    pub updated: Option<Mark>,
    /// When its client first called it healthy.
    pub healthy: Option<Mark>,
    /// When its client called it unhealthy because of its checks, unless it has called it healthy since.
    pub failed_checks: Option<Box<Mark>>,
    /// The version in which an allocation that it replaces failed its checks, unless one has been healthy since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unhealthy_version: Option<u64>,
    #[serde(skip)]
    pub check_health: CheckHealth,
    pub ports: Box<[HeldPort]>,
    /// The IDs of the devices that its tasks were given.
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    pub devices: Box<[String]>,
    pub has_run: bool,
    pub tasks: Vec<TrackedTask>,
    /// The phase in which the counts of its job have it, or `None` if they do not include it.
    pub phase: Option<AllocPhase>,
    /// The entry at which it last began to work, or 0 if it never has.
    pub began_working: Index,
    /// When it last stopped working; `None` if it works, or never has.
    pub interrupted: Option<Mark>,
    /// Why it last stopped working, as that was known at the time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) loss: Option<LossKind>,
    /// The request to restart it, if that is why it last stopped working. The index is that of the client's report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart_request: Option<Box<Mark>>,
    /// Its client has called it unhealthy in its current deployment.
    #[serde(rename = "has_verdict")]
    has_health_report: bool,
    status: Word,
    version: u64,
    /// Where its version of the job is stored. Without a state, no row shows that.
    #[serde(skip)]
    pub(super) job: Option<Origin>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HeldPort {
    pub number: i64,
    pub address: Box<str>,
}

impl TrackedAlloc {
    /// Returns since when the allocation has not worked. The result means nothing while it works.
    pub fn idle_since(&self) -> Mark {
        self.interrupted.unwrap_or(self.placed)
    }

    /// Returns since when all its running tasks have run in the allocation's current version.
    pub fn running_since(&self) -> Option<Mark> {
        self.tasks.iter().filter_map(|task| task.running_since).chain(self.updated).max_by_key(|at| at.time)
    }

    /// Returns since when its checks have failed, given that they fail now. The result of a check does not say when
    /// the failures began, so `now` is only a bound, unless the checks have never passed.
    pub fn failing_checks_since(&self, now: Mark) -> Mark {
        if self.failed_checks.is_some()
            && let Some(started) = self.running_since()
        {
            return started;
        }
        now.as_upper_bound()
    }

    /// Returns true if it has never been healthy, and still has time to pass its checks. An update in place erases
    /// Nomad's own judgement, but gives time only to the checks that Consul has registered again and has yet to run.
    fn is_in_grace(&self, row: &Alloc, checks: &AllocChecks, now: Mark, state: &State, needs: &JobNeeds) -> bool {
        let deadline = needs.group(&row.task_group).map_or(DEFAULT_HEALTHY_DEADLINE, |group| group.healthy_deadline);
        let is_recent = |start: Mark| now.elapsed(start).is_some_and(|age| age < deadline);
        let updated =
            Mark::at(row.alloc_modify_index, if row.deployment_id.is_empty() { 0 } else { needs.submit_time });
        let was_healthy = state.deployments_of(&row.job_key).any(|earlier| {
            earlier.status() == DeploymentStatus::Successful
                && earlier.job_version < self.version
                && earlier.indexes.modify > row.indexes.create
        });
        let has_health_report = row.health.is_some_and(|health| health.healthy.is_some());
        if has_health_report || self.tasks.iter().any(|task| task.check_window().is_some()) {
            return false;
        }
        let is_new = is_recent(self.placed) && !was_healthy;
        is_new || (is_recent(updated) && checks.unsound().all(|check| check.response.is_empty()))
    }

    /// Returns when the allocation will have run long enough to pass the checks that it or a predecessor has failed.
    /// The result is `None` if no check has failed.
    pub(super) fn end_of_trial(&self, now: Mark) -> Option<Mark> {
        if self.version_with_failed_checks() == Some(self.version) {
            // Outside a deployment, the deadline of the group's `update` block does not apply.
            return Some(now.after(DEFAULT_HEALTHY_DEADLINE.unsigned_abs()));
        }
        self.steady_from(now, |name| self.tasks.iter().any(|task| *task.name == *name && task.check_window().is_some()))
    }

    fn version_with_failed_checks(&self) -> Option<u64> {
        match (&self.failed_checks, self.healthy) {
            (Some(_), _) => Some(self.version),
            (None, None) => self.unhealthy_version,
            (None, Some(_)) => None,
        }
    }

    /// Returns when its essential tasks will have run long enough to count as steady, or `None` if none has failed.
    /// A client can still call a task running when it has exited again. Such a task counts from `recovered`.
    pub(super) fn steady_from(&self, recovered: Mark, is_essential: impl Fn(&str) -> bool) -> Option<Mark> {
        let ends_of_probation = self.tasks.iter().filter_map(|task| {
            let probation = self.probation_of(task)?;
            is_essential(&task.name).then(|| task.running_since.unwrap_or(recovered).after(probation))
        });
        ends_of_probation.max_by_key(|end| end.time)
    }

    /// Returns how long a task must run to show that it has recovered, or `None` if it has nothing to show.
    fn probation_of(&self, task: &TrackedTask) -> Option<Duration> {
        let probation = task.probation(self.version);
        if self.healthy.is_some() { probation } else { probation.or(task.check_window()) }
    }

    /// Returns since when the allocation, and those that it replaces, have not worked steadily.
    pub(super) fn down_since(&self, now: Mark) -> Option<Mark> {
        // A poststop task waits for its turn while the allocation works.
        let is_down = |task: &&TrackedTask| {
            (task.running_since.is_none() || task.has_issue(now))
                && !(self.has_run && task.pending == Some(TaskWait::Turn))
        };
        let marks = self.tasks.iter().filter(is_down).filter_map(|task| task.down_since);
        self.stopped.into_iter().chain(marks).reduce(Mark::earliest)
    }

    /// Returns true if the client stopped a task that was still at work, or one that had yet to start.
    pub(super) fn was_killed(&self, was_told_to_stop: bool) -> bool {
        self.kill_message().is_some() || (was_told_to_stop && !self.has_run && !self.tasks.is_empty())
    }

    /// Returns when the client began to stop the tasks that were still at work.
    pub(super) fn killed_at(&self) -> Option<Mark> {
        let killed = self.tasks.iter().filter(|task| task.killed.is_some());
        killed.filter_map(|task| task.down_since).reduce(Mark::earliest)
    }

    /// Returns the status that the last plan, report or snapshot gave the allocation.
    pub(super) fn client_status(&self) -> ClientStatus {
        ClientStatus::named(self.status.as_str())
    }

    /// Notes that the allocation has stopped working, and why. `row` is the allocation at that moment.
    pub(super) fn note_interruption(&mut self, row: &Alloc, now: Mark) {
        let loss = LossKind::of(row, self);
        self.interrupted = Some(now);
        self.loss = Some(loss);
        let request = self.tasks.iter().find_map(TrackedTask::requested_restart);
        self.restart_request = if loss == LossKind::Restart { request.map(Box::new) } else { None };
    }

    /// Returns what the client said when it began to stop a task of this allocation.
    pub fn kill_message(&self) -> Option<&ClientMessage> {
        self.tasks.iter().find_map(|task| task.killed.as_ref())
    }

    /// Returns why the client called this allocation unhealthy.
    pub fn unhealthy_message(&self) -> Option<&ClientMessage> {
        self.tasks.iter().find_map(|task| task.unhealthy.as_ref())
    }

    /// Returns the number in the allocation's name, such as 2 for `web.app[2]`.
    pub fn number(&self) -> Option<i64> {
        self.name.strip_suffix(']')?.rsplit_once('[')?.1.parse().ok()
    }

    /// Reads the states of the tasks from a report or a snapshot. If `at` is only a bound, each event keeps its time.
    fn read_tasks(&mut self, tasks: AllocTasks<'_>, at: Mark, was_never_healthy: bool, stored: &StoredValues<'_>) {
        let TrackedAlloc { placed, version, job, .. } = *self;
        let context = EventContext { at, placed, was_never_healthy, version, job, alloc_name: &self.name, stored };
        let mut states = tasks.tasks.0;
        states.sort_by(|(a, _), (b, _)| a.cmp(b));
        if !states.is_empty() {
            // A new version of the job can lack a task whose record came from the previous allocation.
            self.tasks.retain(|task| states.iter().any(|(name, _)| **name == *task.name));
        }
        for (name, state) in &states {
            if self.tasks.iter().all(|task| *task.name != **name) {
                self.tasks.reserve_exact(1);
                self.tasks.push(TrackedTask::named(name));
            }
            if let Some(task) = self.tasks.iter_mut().find(|task| *task.name == **name) {
                self.has_run |= task.read(state, context);
            }
        }
    }

    fn read_details(&mut self, details: &AllocDetails<'_>) {
        let group_ports = details.resources.shared.ports.iter().filter(|port| !port.is_shared);
        let mut ports: Vec<_> =
            group_ports.map(|port| HeldPort { number: port.number, address: (*port.address).into() }).collect();
        let tasks = details.resources.tasks.0.iter().map(|(_, task)| task);
        // The scheduler counts the ports of tasks only if the group has none.
        if details.resources.shared.ports.is_empty() {
            for network in tasks.clone().flat_map(|task| &task.networks) {
                let task_ports = network.static_ports.iter().chain(&network.dynamic_ports);
                ports.extend(
                    task_ports.map(|port| HeldPort { number: port.number, address: (*network.address).into() }),
                );
            }
        }
        self.ports = ports.into();
        self.devices =
            tasks.flat_map(|task| &task.devices).flat_map(|model| &model.ids).map(ToString::to_string).collect();
        self.name = (*details.name).into();
    }

    /// Completes a record that only reports have filled, once a snapshot shows the allocation's placement and version.
    fn set_placement(&mut self, placed: Mark) {
        self.placed = placed;
        for task in &mut self.tasks {
            if let Some(run) = &mut task.run {
                run.version = self.version;
                if let Some(attempt) = &mut run.first_attempt {
                    attempt.placed = placed.index;
                }
            }
            if let Some(good) = &mut task.good {
                good.placed = placed.index;
                if good.lasted.is_none() {
                    good.started = placed;
                }
            }
        }
    }

    /// Adds the details that need the job to the failures that were reported before the job was known.
    fn complete_failures(&mut self, stored: &StoredValues<'_>) {
        for task in &mut self.tasks {
            if let Some(run) = task.run.as_mut().filter(|run| run.message().is_none()) {
                run.issue = TaskIssue::of_failure(&run.failure, || stored.secrets(self.job?));
                if run.memory.is_none() {
                    run.note_memory(|| stored.task_memory(self.job?, &self.name, &task.name));
                }
                run.judge_check(None, || stored.needs(self.job?).restart_window(&self.name));
            }
        }
    }

    /// Takes its client's health report for a deployment. The client gives the same reason whether the tasks started
    /// too late or their checks did not pass, so only tasks that had run for long enough show that it was the checks.
    fn note_health_report(&mut self, row: &Alloc, at: Mark, stored: &StoredValues<'_>) {
        match row.health.and_then(|health| health.healthy) {
            Some(true) => self.failed_checks = None,
            Some(false)
                if self.failed_checks.is_none() && !self.has_health_report && self.unhealthy_message().is_some() =>
            {
                let needs = stored.needs(self.job);
                let has_run_long_enough = |group: &GroupNeeds, task: &TrackedTask| {
                    let ran = task.last_start().and_then(|start| at.since(start));
                    group.lifecycle_phase(&task.name) != Some(LifecyclePhase::Main)
                        || (!task.has_failed_here && ran.is_some_and(|ran| ran > group.min_healthy_time))
                };
                let is_due_to_checks = needs.group(&row.task_group).is_some_and(|group| {
                    group.is_judged_by_checks && self.tasks.iter().all(|task| has_run_long_enough(group, task))
                });
                self.failed_checks = is_due_to_checks.then(|| Box::new(at));
                self.has_health_report = true;
            }
            Some(false) => {}
            None => self.has_health_report = false,
        }
    }

    /// Completes the record from the allocation's row in a snapshot.
    fn load_row(&mut self, row: &Alloc, value: &StoredValue, details: &AllocDetails<'_>, stored: &StoredValues<'_>) {
        let changed = Mark::at(row.indexes.modify, row.modify_time).as_upper_bound();
        self.read_details(details);
        self.job = row.job.as_ref().map(|job| job.origin);
        self.version = row.job.as_ref().map_or(0, |job| job.version);
        if self.placed.index == Index(0) {
            self.set_placement(Mark::at(row.indexes.create, details.create_time));
        }
        self.complete_failures(stored);
        self.set_status(row.client_status.as_str(), changed);
        if self.stopped.is_none() && row.is_server_terminal() {
            self.stopped = Some(Mark { index: row.alloc_modify_index, ..changed });
        }
        if self.healthy.is_none()
            && let Some(health) = row.health
            && health.healthy == Some(true)
            && !health.timestamp.is_zero()
        {
            self.healthy = Some(Mark::at(health.modify_index, health.timestamp.unix_nanos()));
        }
        let was_never_healthy = !row.deployment_id.is_empty() && self.healthy.is_none();
        self.read_tasks(value.read(), changed, was_never_healthy, stored);
        let reported_at = row.health.map(|health| Mark::of_go_time(health.modify_index, health.timestamp));
        self.note_health_report(row, reported_at.unwrap_or(changed), stored);
        if self.failed_checks.is_some() && self.updated.is_none() {
            // The checks may have passed until an update in place gave the allocation this version.
            let submitted = self.job.map_or(0, |job| stored.needs(job).submit_time);
            if submitted > details.create_time {
                self.updated = Some(Mark::at(row.alloc_modify_index, submitted));
            }
        }
    }

    fn set_status(&mut self, status: &str, at: Mark) {
        if !status.is_empty() && self.status != status {
            self.status = Word::new(status);
            self.changed = at;
        }
    }
}

impl HealthRecord {
    /// Returns the record of an allocation. A new record takes over the history of the `previous` allocation's tasks.
    fn insert_alloc(&mut self, id: Id, previous: &Id, at: Mark) -> &mut TrackedAlloc {
        let previous = self.alloc(previous);
        let tasks = previous
            .tasks
            .iter()
            .map(|task| task.for_replacement(previous.placed.index, previous.stopped, at))
            .collect();
        let unhealthy_version = previous.version_with_failed_checks();
        self.allocs.entry(id).or_insert(TrackedAlloc {
            placed: at,
            tasks,
            unhealthy_version,
            ..TrackedAlloc::default()
        })
    }

    /// A replacement does not continue the failures of an earlier outage. That matters for a system job, which can
    /// recover while a node is drained, and replaces the allocation there only when the node returns. The job
    /// is short of that node then, so a new outage has begun.
    fn insert_replacement(&mut self, id: Id, previous: &Id, job: &JobKey) -> &mut TrackedAlloc {
        let stopped = self.alloc(previous).stopped;
        let outage = self.job(job).timeline.outage();
        let is_later_outage = outage.zip(stopped).is_some_and(|(outage, stopped)| stopped.index < outage.since.index);
        let tracked = self.insert_alloc(id, previous, self.now);
        if is_later_outage {
            for task in &mut tracked.tasks {
                task.run = None;
            }
        }
        tracked
    }

    /// Returns the allocation that a new one replaces, or an empty ID. That is the `linked` one, if the plan has a
    /// link. Nomad does not link a failed allocation to a replacement that had to wait for room, so the name decides
    /// then.
    fn predecessor(&self, linked: Id, job: &JobKey, name: &str, state: Option<&State>) -> Id {
        if linked.is_empty()
            && let Some(state) = state
            && let Some(last) = self.job(job).allocs.last_named(name).and_then(|id| state.alloc(id))
        {
            let last = kept_original(last, |id| state.alloc(id)).unwrap_or(last);
            if last.client_status() == ClientStatus::Failed {
                return last.id.clone();
            }
        }
        linked
    }

    /// Turns the time of a task's first failure into a bound if it closely follows a reschedule. The failures may then
    /// have begun in an allocation that was collected before the evidence begins.
    fn doubt_first_failures(&mut self, id: &Id, reschedules: &RescheduleTracker<'_>) {
        let is_unseen = |alloc: &TrackedAlloc| {
            alloc.placed.index == Index(0)
                || alloc.tasks.iter().filter_map(|task| task.run.as_ref()).any(|run| run.first.or_earlier)
        };
        let unseen = reschedules.events.iter().filter(|event| is_unseen(self.alloc(&Id::new(&event.previous))));
        let reschedule_times: Vec<i64> = unseen.map(|event| event.time).collect();
        let tasks = self.allocs.get_mut(id).into_iter().flat_map(|alloc| &mut alloc.tasks);
        for run in tasks.filter_map(|task| task.run.as_mut()) {
            let is_just_before = |time: &i64| {
                run.first.nanos().is_some_and(|first| {
                    (0..UNRELATED_FAILURES.as_nanos()).contains(&first.saturating_sub(*time).into())
                })
            };
            run.first.or_earlier |= reschedule_times.iter().any(is_just_before);
        }
    }

    /// Joins the failures of an allocation's tasks to those in the `previous` allocation, if that one has failed.
    fn continue_failures(&mut self, id: &Id, previous: &Id) {
        if self.alloc(previous).client_status() != ClientStatus::Failed {
            return;
        }
        let earlier_tasks = self.alloc(previous).tasks.clone();
        for task in self.allocs.get_mut(id).into_iter().flat_map(|alloc| &mut alloc.tasks) {
            if let Some(predecessor) = earlier_tasks.iter().find(|earlier_task| earlier_task.name == task.name) {
                task.continue_failures(predecessor);
            }
        }
    }

    /// Without a state, nothing shows the job of most allocations, so they are all tracked.
    fn tracks_alloc(&self, id: &str, state: Option<&State>) -> bool {
        state.is_none_or(|state| state.alloc(&Id::new(id)).is_some_and(|alloc| self.tracks_job(&alloc.job_key)))
    }

    pub(super) fn note_plan(&mut self, plan: &ApplyPlanResults<'_>, request: TrackedRequest<'_>) {
        let now = self.now;
        for body in plan.stopped.iter().chain(&plan.preempted) {
            if !self.tracks_alloc(&body.id, request.state) {
                continue;
            }
            let tracked = self.allocs.entry(Id::new(&body.id)).or_default();
            tracked.note_stop(body, now, request.state);
            tracked.set_status(&body.client_status, now);
        }
        for body in plan.updated.iter().chain(&plan.allocs) {
            if !self.tracks_alloc(&body.id, request.state) {
                continue;
            }
            let is_new = body.alloc_modify_index == 0;
            let details: AllocDetails<'_> = read_at(request.data, body.at);
            let tracked = if is_new {
                let job = JobKey::canonical(&body.namespace, &body.job_id);
                let previous = self.predecessor(Id::new(&body.previous_allocation), &job, &details.name, request.state);
                self.insert_replacement(Id::new(&body.id), &previous, &job)
            } else {
                self.allocs.entry(Id::new(&body.id)).or_default()
            };
            if is_new || body.client_status() == ClientStatus::Disconnected {
                tracked.set_status(&body.client_status, now);
            }
            tracked.read_details(&details);
            if let Some(job) = body.job.as_ref().or(plan.job.as_ref()) {
                if !is_new && tracked.version != job.version {
                    tracked.updated = Some(now);
                    tracked.has_health_report = false;
                }
                tracked.version = job.version;
                tracked.job = Some(Origin { source: Source::Entry(now.index), offset: job.at });
            }
        }
    }

    /// Takes a client's report about one allocation.
    pub(super) fn note_report(&mut self, body: &AllocBody<'_>, request: TrackedRequest<'_>) {
        if !self.tracks_alloc(&body.id, request.state) {
            return;
        }
        let id = Id::new(&body.id);
        let row = request.state.and_then(|state| state.alloc(&id));
        let tracked = self.allocs.entry(id).or_default();
        if let Some(job) = row.and_then(|row| row.job.as_ref()) {
            tracked.job = Some(job.origin);
        }
        // The first report about an allocation that is older than the log repeats old events.
        let at = Mark { or_earlier: tracked.placed.index == Index(0) && tracked.tasks.is_empty(), ..self.now };
        tracked.set_status(&body.client_status, at);
        let is_healthy = body.deployment_status.is_some_and(|health| health.healthy == Some(true));
        tracked.healthy = if is_healthy { tracked.healthy.or(Some(at)) } else { None };
        tracked.read_tasks(read_at(request.data, body.at), at, false, request.stored);
        if let Some(row) = row {
            tracked.note_health_report(row, at, request.stored);
        }
    }

    /// Gives each allocation the health that its checks show, if their results are known.
    pub(super) fn judge_live_checks(&mut self, state: &State, stored: &StoredValues<'_>) {
        let Some(results) = &self.live_checks else { return };
        let checked: Vec<_> = results.all().filter_map(|(id, checks)| Some((state.alloc(id)?, checks))).collect();
        let mut failing_groups = HashSet::default();
        for (row, checks) in &checked {
            let Some(tracked) = self.allocs.get_mut(&row.id) else { continue };
            let is_in_grace = checks.unsound().next().is_some()
                && tracked.is_in_grace(row, checks, self.now, state, &stored.needs(tracked.job));
            tracked.check_health = checks.health(is_in_grace);
            match tracked.check_health {
                CheckHealth::Passing => tracked.failed_checks = None,
                CheckHealth::Failing => _ = failing_groups.insert((&row.job_key, &row.task_group)),
                _ => {}
            }
        }
        for (row, _) in checked.iter().filter(|(row, _)| failing_groups.contains(&(&row.job_key, &row.task_group))) {
            if let Some(tracked) = self.allocs.get_mut(&row.id)
                && matches!(tracked.check_health, CheckHealth::Unseen | CheckHealth::Starting)
            {
                tracked.check_health = CheckHealth::Doubtful;
            }
        }
    }

    /// Completes the records of the allocations in a snapshot, the oldest first, so that each has its predecessor.
    pub(super) fn load_allocs(&mut self, state: &State, stored: &StoredValues<'_>) {
        // Runs whose allocations all succeeded are most of a large state, and nothing needs their tasks.
        let is_eventful = |alloc: &&Arc<Alloc>| {
            alloc.client_status() != ClientStatus::Complete
                || alloc.is_server_terminal()
                || state.job(&alloc.job_key).is_some_and(|job| !is_finished_run(job))
        };
        let jobs = state.allocs().filter(is_eventful).map(|alloc| &alloc.job_key);
        let jobs: HashSet<_> = jobs.filter(|job| self.tracks_job(job)).collect();
        // These are the failed allocations that nothing has replaced yet, by their job, their name and the node
        // of a sysbatch job, whose allocations all have one name.
        let mut last_failed: HashMap<(&JobKey, Arc<str>, Option<&Id>), &Id> = HashMap::default();
        let mut allocs: Vec<_> = state.allocs().filter(|alloc| jobs.contains(&alloc.job_key)).collect();
        allocs.sort_unstable_by_key(|alloc| (alloc.indexes.create, &alloc.id));
        for alloc in allocs {
            let value = stored.value(alloc.origin);
            let details: AllocDetails<'_> = value.read();
            let placed = Mark::at(alloc.indexes.create, details.create_time);
            let is_sysbatch = state.job(&alloc.job_key).is_some_and(|job| job.job_type() == JobType::Sysbatch);
            let slot = (&alloc.job_key, Arc::from(&*details.name), is_sysbatch.then_some(&alloc.node_id));
            let failed_in_slot = if is_withdrawn(alloc) { None } else { last_failed.remove(&slot) };
            let previous = match failed_in_slot {
                Some(failed) if alloc.previous.is_empty() => failed,
                _ => &alloc.previous,
            };
            if alloc.client_status() == ClientStatus::Failed && alloc.job.as_ref().is_some_and(|job| !job.system) {
                last_failed.insert(slot, &alloc.id);
            }
            let tracked = self.insert_alloc(alloc.id.clone(), previous, placed);
            tracked.load_row(alloc, &value, &details, stored);
            self.load_stop(alloc, &value, state);
            self.doubt_first_failures(&alloc.id, &details.reschedules);
            self.continue_failures(&alloc.id, &alloc.previous);
        }
    }
}
