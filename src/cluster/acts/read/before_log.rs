//! Recovers acts from a snapshot, where the log no longer has their entries. These "older" acts come from what rows
//! remember: the versions of a job, the events of tasks and nodes, and the indexes at which a row was created and last
//! changed.

use std::sync::Arc;

use super::context::AllocContext;
use super::outcomes::{EndedWork, run_of};
use super::task_steps::{ReportedTask, TimedAction};
use super::{ActReader, deployments, object_acts};
use crate::cluster::acts::Subject;
use crate::cluster::acts::issue::TaskEventFacts;
use crate::cluster::acts::node_events::{NodeTurn, NodeTurnKind, turn};
use crate::cluster::acts::object::{ClusterObject, ObjectId, ObjectKind};
use crate::cluster::acts::placement;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::storage;
use crate::cluster::acts::tasks::TaskReader;
use crate::cluster::acts::versions::{JobHistory, UncachedRows};
use crate::cluster::acts::{
    Act, Action, AllocAction, DeploymentAction, Effect, JobAction, JobPart, JobTarget, NodeAction, NodeLoss,
    ObjectAction, ObjectRef, RunEnding, Stamp, TargetKind,
};
use crate::cluster::model::statuses::{ClientStatus, EvalStatus, HasAllocStatus, HasStatus};
use crate::entry::body::task_events::{self, AllocTasks};
use crate::fsm::id::{Id, Word};
use crate::fsm::row::{Alloc, Eval, Job, Node};
use crate::fsm::state::{State, fold};
use crate::fsm::table::{RowKey, global};
use crate::replay::Rebased;
use crate::replay::clock::EntryTime;
use crate::rows::StateRow;
use crate::types::{Index, JobKey};

impl ActReader<'_> {
    /// Returns the effect for an act that only a state shows, or `None` if the log has the entry at `index`.
    fn effect_without_entry(&self, index: Index) -> Option<Effect> {
        if self.evidence.as_ref().is_some_and(|evidence| evidence.coverage().is_some()) {
            return Some(Effect::WithoutLog);
        }
        let is_in_gap = self.holes.iter().any(|hole| (hole.first..=hole.last).contains(&index));
        if index < self.first_entry {
            Some(Effect::BeforeLog)
        } else if is_in_gap {
            Some(Effect::InGap)
        } else {
            None
        }
    }

    /// Adds an act unless the log has its entry. `nanos` is 0 for an unknown time.
    fn add_older(&mut self, index: Index, nanos: i64, sender: Sender, action: Action) {
        if let Some(act) = self.build_older_act(index, nanos, sender, action) {
            self.push(act);
        }
    }

    fn build_older_act(&self, index: Index, nanos: i64, sender: Sender, action: Action) -> Option<Act> {
        let time = if nanos > 0 { EntryTime::of_nanos(nanos) } else { None };
        let at = Stamp { index, time, ..Stamp::default() };
        Some(Act { effect: self.effect_without_entry(index)?, ..Act::new(at, sender, action) })
    }

    /// Adds the older acts that the state shows of `subject`. Without a subject, it adds the versions of all jobs.
    pub fn before_log(&mut self, state: &State, subject: Option<&Subject>) {
        match subject {
            None => self.add_older_jobs(state),
            Some(Subject::Token(accessor, _)) => {
                self.add_older_object(ObjectKind::Token, &global(accessor), state);
                self.add_older_jobs(state);
            }
            Some(Subject::Job(key)) => {
                if let Some(job) = state.job(key) {
                    self.add_older_versions(job, state);
                }
                self.add_older_issues(key, state);
                self.add_older_outcomes(key, state);
            }
            Some(Subject::Alloc(id)) => {
                if let Some(alloc) = state.alloc(id) {
                    self.add_older_alloc(alloc, state);
                }
            }
            Some(Subject::Eval(id)) => {
                if let Some(eval) = state.eval(id) {
                    self.add_older_eval(eval);
                }
            }
            Some(Subject::Deployment(id)) => {
                let Some(deployment) = state.deployment(id) else { return };
                let on_deployment = |action| Action::Deployment(JobPart::of(id, &deployment.job), action);
                let started = DeploymentAction::Started { version: deployment.job_version };
                self.add_older(deployment.indexes.create, 0, Sender::Server, on_deployment(started));
                if let Some(end) = deployments::ended(deployment.status.as_str(), "") {
                    self.add_older(deployment.indexes.modify, 0, Sender::Unnamed, on_deployment(end));
                }
            }
            Some(Subject::Node(id, _)) => {
                if let Some(node) = state.node(id) {
                    self.add_older_node(node);
                }
            }
            Some(Subject::Object(object)) => self.add_older_object(object.kind, &object.key, state),
        }
        self.acts.sort_by_key(|act| act.at.index);
        self.in_gaps = self.acts.split_off(self.acts.partition_point(|act| act.at.index < self.first_entry));
    }

    /// Adds what the backup of a rebuild shows of `subject`. The new cluster's log has none of the old one's entries.
    pub fn before_rebuild(&mut self, restored: Rebased<'_>, subject: &Subject) {
        let first_entry = std::mem::replace(&mut self.first_entry, restored.index);
        let in_gaps = std::mem::take(&mut self.in_gaps);
        self.before_log(restored.state, Some(subject));
        self.acts.retain(|act| act.at.index > self.at.index);
        self.first_entry = first_entry;
        self.in_gaps = in_gaps;
    }

    fn add_older_jobs(&mut self, state: &State) {
        for job in state.jobs().filter(|job| job.parent_id.is_empty()) {
            self.add_older_versions(job, state);
        }
    }

    fn add_older_versions(&mut self, job: &Job, state: &State) {
        let rows = UncachedRows { bodies: self.bodies, variables: &self.variables };
        let history = JobHistory::new(&job.key, state.versions(&fold(&job.key)), rows);
        let mut acts = Vec::new();
        for version in history.versions().rev() {
            let sender = version.submitter().map_or(Sender::Unnamed, |token| self.senders.of_accessor(token));
            let made_by = version.source();
            let changes = version.changes(self.secret_values);
            let tag = version.model().version_tag().map(str::to_owned);
            let action = JobAction::Version { number: version.number(), made_by, changes, tag };
            let action = Action::Job(JobTarget { key: job.key.clone(), parent: None }, action);
            let index = version.job().job_modify_index;
            if let Some(act) = self.build_older_act(index, version.time().unwrap_or(0), sender, action) {
                acts.push(act);
            }
        }
        for act in acts {
            self.push(act);
        }
    }

    /// Adds the last issue of each task of a job, and the evaluation whose placements still wait.
    fn add_older_issues(&mut self, key: &JobKey, state: &State) {
        let mut allocs: Vec<_> = state.allocs_of(key).collect();
        allocs.sort_by_key(|alloc| &alloc.id);
        for alloc in allocs {
            let Ok(body) = self.bodies.body(alloc.origin) else { continue };
            for (task, events) in task_events::read(&body.bytes, body.offset as u64).unwrap_or_default().tasks.0 {
                let job = alloc.job.as_ref().map(|job| job.origin);
                let mut newest_first = TaskReader::default().read(&events).into_iter().rev();
                let last_issue = newest_first.find_map(|news| Some((news.time, self.issue(&task, &news.step, job)?)));
                if let Some((time, issue)) = last_issue {
                    let action = Action::Alloc(JobPart::of(&alloc.id, key), AllocAction::TaskIssue(issue));
                    self.add_older(alloc.indexes.modify, time, Sender::Client, action);
                }
            }
        }
        let last_complete = state
            .evals_of(key)
            .filter(|eval| eval.status() == EvalStatus::Complete)
            .max_by_key(|eval| eval.indexes.modify);
        let waiting = match last_complete {
            Some(eval) if !placement::of_stored(eval.origin, self.bodies).is_empty() => Some(eval),
            _ => state.evals_of(key).find(|eval| eval.status() == EvalStatus::Blocked),
        };
        if let Some(eval) = waiting {
            self.add_older_eval(eval);
        }
    }

    /// Adds how the allocations of a job and of its descendants ended or were lost. Without a log, it also adds the
    /// restarts and health reports of the job's own allocations.
    fn add_older_outcomes(&mut self, key: &JobKey, state: &State) {
        let children = || state.children(key);
        let runs = children().chain(children().flat_map(|child| state.children(&child.key)));
        let mut allocs: Vec<_> = state.allocs_of(key).chain(runs.flat_map(|run| state.allocs_of(&run.key))).collect();
        allocs.retain(|alloc| self.effect_without_entry(alloc.indexes.modify).is_some());
        allocs.sort_by_key(|alloc| &alloc.id);
        let bodies = self.bodies;
        for alloc in allocs {
            let Ok(body) = bodies.body(alloc.task_states.unwrap_or(alloc.origin)) else { continue };
            let tasks = task_events::read(&body.bytes, body.offset as u64).unwrap_or_default();
            if self.is_backup && alloc.job_key == *key {
                for TimedAction { time, action } in self.stored_steps(alloc, &tasks, state) {
                    let action = Action::Alloc(JobPart::of(&alloc.id, key), action);
                    self.add_older(alloc.indexes.modify, time, Sender::Client, action);
                }
            }
            self.add_older_end(alloc, &tasks, state);
            self.add_older_loss(alloc);
        }
        // All events of an allocation have its last index, so only their times can put them in order.
        self.acts.sort_by_key(|act| act.at.time.map(|at| at.time));
    }

    /// Returns the restarts, kills and health reports among the stored task events of an allocation, in order of time.
    fn stored_steps(&self, alloc: &Alloc, tasks: &AllocTasks<'_>, state: &State) -> Vec<TimedAction> {
        let context = AllocContext::of(alloc, state);
        let mut steps = Vec::new();
        for (name, task) in &tasks.tasks.0 {
            let task = ReportedTask { name, state: task, job: Some(&alloc.job_key), context: Some(&context) };
            steps.extend(self.task_steps(task, |_| true));
        }
        steps.sort_by_key(|step| step.time);
        steps
    }

    /// Adds how an allocation of a batch job ended, if it has.
    fn add_older_end(&mut self, alloc: &Alloc, tasks: &AllocTasks<'_>, state: &State) {
        let context = AllocContext::of(alloc, state);
        let has_failed = alloc.client_status() == ClientStatus::Failed;
        if !context.is_batch || !(has_failed || alloc.client_status() == ClientStatus::Complete) {
            return;
        }
        let part = JobPart::of(&alloc.id, &alloc.job_key);
        let order = self.take_stop_order(&alloc.id, Some(alloc));
        let description = &alloc.client_description;
        let action =
            self.end_of_work(EndedWork { alloc: &part, tasks, has_failed, description, job: context.job, order });
        let time = tasks.tasks.0.iter().flat_map(|(_, task)| &task.events).map(|event| event.time).max();
        let related = vec![ObjectRef::by_id(TargetKind::Allocation, &alloc.id)];
        if let Some(act) = self.build_older_act(alloc.indexes.modify, time.unwrap_or(0), Sender::Client, action) {
            self.push(Act { related, ..act });
        }
    }

    /// Adds the loss of an allocation with its node, if its client has not reported since.
    fn add_older_loss(&mut self, alloc: &Arc<Alloc>) {
        let run = run_of(&JobPart::of(&alloc.id, &alloc.job_key));
        let how = match alloc.client_status() {
            ClientStatus::Lost => NodeLoss::Down,
            ClientStatus::Disconnected if run.is_none() => NodeLoss::Disconnected,
            _ => return,
        };
        let action = match run {
            Some(run) => Action::Job(run, JobAction::RunEnded { ending: RunEnding::Lost, nanos: None, cause: None }),
            None => {
                let node = Some(self.node(&alloc.node_id));
                let allocs = vec![alloc.id.clone()];
                let job = JobTarget { key: alloc.job_key.clone(), parent: None };
                Action::Job(job, JobAction::LostAllocs { node, how, allocs, is_absent: false })
            }
        };
        let time = self.build_row(&StateRow::Alloc(alloc.clone())).map_or(0, |row| row.int("ModifyTime"));
        self.add_older(alloc.indexes.modify, time, Sender::Server, action);
    }

    /// Adds the joining of a node, and its last ten events. The state does not keep their senders.
    fn add_older_node(&mut self, node: &Node) {
        self.add_older(node.indexes.create, 0, Sender::Client, Action::Node(self.node(&node.id), NodeAction::Joined));
        let bodies = self.bodies;
        for NodeTurn { kind, at } in node.events.iter().filter_map(|event| turn(node, event, bodies)) {
            let (sender, action) = match kind {
                NodeTurnKind::Joined | NodeTurnKind::DrainChanged => continue,
                NodeTurnKind::MissedHeartbeat => (Sender::Server, NodeAction::MissedHeartbeat),
                NodeTurnKind::Returned => (Sender::Client, NodeAction::Registered),
                NodeTurnKind::DrainStarted => (Sender::Unnamed, NodeAction::DrainStarted { message: None }),
                NodeTurnKind::DrainFinished => (Sender::Server, NodeAction::DrainFinished),
                NodeTurnKind::MadeIneligible => (Sender::Unnamed, NodeAction::Eligibility(Word::new("ineligible"))),
                NodeTurnKind::MadeEligible => (Sender::Unnamed, NodeAction::Eligibility(Word::new("eligible"))),
            };
            self.add_older(at.index, at.nanos().unwrap_or(0), sender, Action::Node(self.node(&node.id), action));
        }
    }

    fn add_older_eval(&mut self, eval: &Arc<Eval>) {
        let created = self.build_row(&StateRow::Eval(eval.clone())).map_or(0, |row| row.int("CreateTime"));
        self.add_older(eval.indexes.create, created, Sender::Server, self.eval_action(eval, true));
    }

    /// Adds the life of an allocation. A snapshot keeps the time of a task event but not its entry, so those events get
    /// the allocation's last index.
    fn add_older_alloc(&mut self, alloc: &Arc<Alloc>, state: &State) {
        let Some(row) = self.build_row(&StateRow::Alloc(alloc.clone())) else { return };
        self.add_older(
            alloc.indexes.create,
            row.int("CreateTime"),
            Sender::Server,
            self.placement_action(alloc, state),
        );
        let on_alloc = |action| Action::Alloc(JobPart::of(&alloc.id, &alloc.job_key), action);
        let last_index = alloc.indexes.modify;
        let body = self.bodies.body(alloc.origin).ok();
        let tasks = body.as_ref().and_then(|body| task_events::read(&body.bytes, body.offset as u64).ok());
        let tasks = tasks.unwrap_or_default();
        let mut steps = self.stored_steps(alloc, &tasks, state);
        let explained: Vec<i64> = steps.iter().map(|step| step.time).collect();
        for (task, events) in &tasks.tasks.0 {
            for event in events.events.iter().filter(|event| !explained.contains(&event.time)) {
                let facts = TaskEventFacts::of(event, Some(&row["Job"]));
                let action = AllocAction::TaskEvent { task: task.to_string(), event: facts };
                steps.push(TimedAction { time: event.time, action });
            }
        }
        steps.sort_by_key(|step| step.time);
        for TimedAction { time, action } in steps {
            self.add_older(last_index, time, Sender::Client, on_alloc(action));
        }
        if alloc.is_server_terminal() {
            let reason = alloc.desired_description.to_string();
            self.add_older(last_index, 0, Sender::Server, on_alloc(AllocAction::ToldToStop { reason }));
        }
        if !alloc.next.is_empty() {
            self.add_older(last_index, 0, Sender::Server, on_alloc(AllocAction::Replaced { by: alloc.next.clone() }));
        }
        let status = AllocAction::Reported { status: alloc.client_status.clone(), failure: None };
        self.add_older(last_index, row.int("ModifyTime"), Sender::Unnamed, on_alloc(status));
        self.add_older_end(alloc, &tasks, state);
    }

    fn add_older_object(&mut self, kind: ObjectKind, wanted: &RowKey, state: &State) {
        for (key, stored) in state.rows(kind.table()).filter(|(key, _)| kind == ObjectKind::Service || *key == wanted) {
            let row = self.object_row(&ObjectId { kind, key: key.clone() }, stored).unwrap_or_default();
            let object = ClusterObject::new(kind, key, Some(&row));
            let created = if kind == ObjectKind::Service { object_acts::serving(&row) } else { ObjectAction::Created };
            let indexes = stored.indexes;
            self.add_older(
                indexes.create,
                row.int("CreateTime"),
                Sender::Unnamed,
                Action::Object(object.clone(), created),
            );
            if kind == ObjectKind::CsiPlugin {
                // A snapshot does not say which entry reported each health, so all get the plugin's last index.
                for (node, role, health) in storage::reported_health(&row) {
                    let action = ObjectAction::PluginReported { node: self.node(&Id::new(node)), role, health };
                    self.add_older(indexes.modify, 0, Sender::Client, Action::Object(object.clone(), action));
                }
            } else if indexes.modify > indexes.create {
                let changed = Action::Object(object, ObjectAction::Changed(None));
                self.add_older(indexes.modify, row.int("ModifyTime"), Sender::Unnamed, changed);
            }
        }
    }
}
