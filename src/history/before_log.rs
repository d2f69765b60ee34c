//! What a snapshot still shows of acts whose entries are not in the log.

use std::sync::Arc;

use super::act::{
    Act, Action, AllocAction, DeploymentAction, Effect, JobAction, JobPart, JobTarget, NodeAction, ObjectAction, Stamp,
    VersionSource,
};
use super::object::{ClusterObject, ObjectId, ObjectKind};
use super::senders::Sender;
use super::subject::Subject;
use super::{History, deployments, job_words, lives, object_acts};
use crate::entry::body::task_events;
use crate::fsm::row::{Alloc, Eval, Job};
use crate::fsm::state::{State, fold};
use crate::fsm::table::{RowKey, global};
use crate::replay::clock::EntryTime;
use crate::rows::{Row, StateRow};
use crate::types::Index;

/// A version of a job in a snapshot.
struct KeptVersion {
    job: Arc<Job>,
    row: Row,
    /// The row with all counts 0, which a scaling leaves the same.
    unscaled: Row,
}

impl History<'_> {
    /// `None` if the log has the entry.
    fn lacks(&self, index: Index) -> Option<Effect> {
        let is_in_gap = self.holes.iter().any(|hole| (hole.first..=hole.last).contains(&index));
        if index < self.first_entry { Some(Effect::BeforeLog) } else { is_in_gap.then_some(Effect::InGap) }
    }

    /// Adds an act unless the log has its entry. `nanos` is 0 for an unknown time.
    fn older(&mut self, index: Index, nanos: i64, sender: Sender, action: Action) {
        if let Some(effect) = self.lacks(index) {
            let at = Stamp { index, time: EntryTime::of_nanos(nanos).filter(|_| nanos > 0), ..Stamp::default() };
            self.push(Act { at, sender, action, effect });
        }
    }

    /// Begins with the versions of jobs in `base` whose entries the log lacks.
    pub(crate) fn with_older_versions(mut self, base: &State) -> Self {
        self.before_log(base, None);
        self
    }

    /// Adds the versions of jobs, and what the state shows of `subject`.
    pub(super) fn before_log(&mut self, state: &State, subject: Option<&Subject>) {
        match subject {
            None => self.older_jobs(state),
            Some(Subject::Token(accessor, _)) => {
                self.older_object(ObjectKind::Token, &global(accessor), state);
                self.older_jobs(state);
            }
            Some(Subject::Job(key)) => state.job(key).into_iter().for_each(|job| self.older_versions(job, state)),
            Some(Subject::Alloc(id)) => state.alloc(id).into_iter().for_each(|alloc| self.older_alloc(alloc, state)),
            Some(Subject::Eval(id)) => state.eval(id).into_iter().for_each(|eval| self.older_eval(eval)),
            Some(Subject::Deployment(id)) => {
                let Some(deployment) = state.deployment(id) else { return };
                let of = |action| Action::Deployment(JobPart::of(id, &deployment.job), action);
                let started = DeploymentAction::Started { version: deployment.job_version };
                self.older(deployment.indexes.create, 0, Sender::Server, of(started));
                if let Some(end) = deployments::ended(deployment.status.as_str(), "") {
                    self.older(deployment.indexes.modify, 0, Sender::Unnamed, of(end));
                }
            }
            Some(Subject::Node(id, _)) => {
                let Some(node) = state.node(id) else { return };
                self.older(node.indexes.create, 0, Sender::Client, Action::Node(self.node(id), NodeAction::Joined));
            }
            Some(Subject::Object(object)) => self.older_object(object.kind, &object.key, state),
        }
        self.events.sort_by_key(|event| event.index);
        self.in_gaps = self.events.split_off(self.events.partition_point(|event| event.index < self.first_entry));
    }

    fn older_jobs(&mut self, state: &State) {
        state.jobs().filter(|job| job.parent_id.is_empty()).for_each(|job| self.older_versions(job, state));
    }

    fn older_versions(&mut self, job: &Job, state: &State) {
        let versions = state.versions(&fold(&job.key)).iter().filter(|version| version.key == job.key);
        let mut kept: Vec<KeptVersion> = versions.filter_map(|job| self.kept_version(job)).collect();
        kept.sort_by_key(|version| version.job.version);
        while let Some(version) = kept.pop() {
            let previous = kept.last().filter(|previous| previous.job.version + 1 == version.job.version);
            let made_by = version.source(previous, &kept);
            let accessor = version.row.text("NomadTokenID");
            let sender = match made_by {
                VersionSource::Submission if !accessor.is_empty() => self.senders.of_accessor(accessor),
                _ => Sender::Unnamed,
            };
            // A copy can inherit the time as well.
            let time = version.row.int("SubmitTime");
            let time = if kept.iter().all(|older| older.row.int("SubmitTime") < time) { time } else { 0 };
            let changes = previous.filter(|_| !version.job.stop).map(|p| job_words::changes(&p.row, &version.row));
            let action = JobAction::Version { number: version.job.version, made_by, changes };
            let target = JobTarget { key: job.key.clone(), parent: None };
            self.older(version.job.job_modify_index, time, sender, Action::Job(target, action));
        }
    }

    fn kept_version(&self, job: &Arc<Job>) -> Option<KeptVersion> {
        let row = self.build(&StateRow::Job(job.clone()))?;
        let mut unscaled = row.clone();
        for group in unscaled.list_mut("TaskGroups") {
            group.set("Count", 0);
            // Stops and starts switch the policy off and on.
            group.set("Scaling", Row::Null);
        }
        Some(KeptVersion { job: job.clone(), row, unscaled })
    }

    fn older_eval(&mut self, eval: &Arc<Eval>) {
        let created = self.build(&StateRow::Eval(eval.clone())).map_or(0, |row| row.int("CreateTime"));
        self.older(eval.indexes.create, created, Sender::Server, self.evaluated(eval, true));
    }

    /// A snapshot keeps the time of a task event but not its entry, so these get the allocation's last index.
    fn older_alloc(&mut self, alloc: &Arc<Alloc>, state: &State) {
        let Some(row) = self.build(&StateRow::Alloc(alloc.clone())) else { return };
        self.older(alloc.indexes.create, row.int("CreateTime"), Sender::Server, self.placed(alloc, state));
        let of = |action| Action::Alloc(JobPart::of(&alloc.id, &alloc.job_key), action);
        let last = alloc.indexes.modify;
        let body = self.bodies.body(alloc.origin).ok();
        let tasks = body.as_ref().and_then(|body| task_events::read(&body.bytes, body.offset as u64).ok());
        let tasks = tasks.unwrap_or_default().tasks.0;
        let mut events: Vec<_> =
            tasks.iter().flat_map(|(name, task)| task.events.iter().map(move |e| (name, e))).collect();
        events.sort_by_key(|(_, event)| event.time);
        for (task, event) in events {
            let exit = lives::exit(event).map(|exit| format!(", {exit}")).unwrap_or_default();
            let action = AllocAction::TaskEvent { task: task.to_string(), event: event.kind.to_lowercase() + &exit };
            self.older(last, event.time, Sender::Client, of(action));
        }
        if alloc.is_server_terminal() {
            let reason = alloc.desired_description.to_string();
            self.older(last, 0, Sender::Server, of(AllocAction::ToldToStop { reason }));
        }
        if !alloc.next.is_empty() {
            self.older(last, 0, Sender::Server, of(AllocAction::Replaced { by: alloc.next.clone() }));
        }
        let status = AllocAction::Reported { status: alloc.client_status.clone(), failure: None };
        self.older(last, row.int("ModifyTime"), Sender::Unnamed, of(status));
    }

    fn older_object(&mut self, kind: ObjectKind, wanted: &RowKey, state: &State) {
        for (key, stored) in state.rows(kind.table()).filter(|(key, _)| kind == ObjectKind::Service || *key == wanted) {
            let row = self.object_row(&ObjectId { kind, key: key.clone() }, stored).unwrap_or_default();
            let object = ClusterObject::new(kind, key, Some(&row));
            let created = if kind == ObjectKind::Service { object_acts::serving(&row) } else { ObjectAction::Created };
            let indexes = stored.indexes;
            self.older(indexes.create, row.int("CreateTime"), Sender::Unnamed, Action::Object(object.clone(), created));
            if indexes.modify > indexes.create {
                let changed = Action::Object(object, ObjectAction::Changed(None));
                self.older(indexes.modify, row.int("ModifyTime"), Sender::Unnamed, changed);
            }
        }
    }
}

impl KeptVersion {
    /// Stops, scalings, reverts and children copy a version together with its `NomadTokenID`. That field names the
    /// sender only if this version cannot be such a copy.
    fn source(&self, previous: Option<&KeptVersion>, older: &[KeptVersion]) -> VersionSource {
        let is_original = |other: &KeptVersion| {
            other.row["NomadTokenID"] == self.row["NomadTokenID"]
                && job_words::changes(&other.unscaled, &self.unscaled).is_empty()
        };
        // A revert can have copied a version that Nomad has dropped since, file and all.
        let knows_all_older = older.len() as u64 == self.job.version;
        match self.job.stop {
            true if previous.is_some_and(|previous| !previous.job.stop) => VersionSource::Stop,
            _ if self.job.stop || !self.job.parent_id.is_empty() || older.iter().any(is_original) => {
                VersionSource::Unknown
            }
            _ if knows_all_older => VersionSource::Submission,
            _ => VersionSource::Unknown,
        }
    }
}
