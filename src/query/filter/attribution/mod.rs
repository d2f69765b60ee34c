//! Finds the jobs that an entry belongs to, also if the entry does not name them.
//!
//! An entry belongs to three groups of jobs:
//!
//! 1. The jobs that it names.
//! 2. The jobs of the allocations, evaluations and deployments that it names. The state knows most of them. `Owners`
//!    remembers those of deleted rows, because clients and schedulers still name them for a while.
//! 3. The jobs whose rows it writes, such as a parent whose summary counts a child. A replay shows these writes.
//!
//! Entries before the oldest snapshot, or after a gap, have no state. For them, a `JobSurvey` of the snapshots and the
//! other entries supplies the second group and estimates the third. Where that fails, the result is marked as
//! incomplete.

mod owners;
pub mod roster;
mod survey;

use std::borrow::Cow;
use std::sync::Arc;

use foldhash::HashSet;

use super::{EntryType, Facts, JobFact, carried};
use crate::cluster::acts::decode;
use crate::entry::message::Message;
use crate::entry::message_type::numbers::{
    ALLOC_UPDATE, CLIENT_UPDATE, CSI_VOLUME_CLAIM, CSI_VOLUME_DEREGISTER, DEPLOYMENT_ALLOC_HEALTH, DEPLOYMENT_DELETE,
    DEPLOYMENT_PROMOTE, DEPLOYMENT_STATUS, DESIRED_TRANSITION, EVAL_DELETE, EVAL_UPDATE, HOST_VOLUME_DELETE,
    JOB_BATCH_DEREGISTER, JOB_DEREGISTER, JOB_REGISTER, NODE_STATUS, PLAN, RECONCILE, SERVICE_DELETE_BY_ID,
    SERVICE_DELETE_BY_NODE, SERVICE_UPSERT, VOLUME_CLAIM_DELETE,
};
use crate::evidence::msgpack::DecodeError;
use crate::evidence::{Evidence, EvidenceError, Record};
use crate::fsm::outcome::RowChange;
use crate::fsm::state::State;
use crate::fsm::table::{Detail, RowKey, TableName, TableRow};
use crate::replay::{Rebased, Replay, Replayed};
use crate::rows::{LogBodies, StateRow};
use crate::types::{ChildId, Index, JobKey};
use owners::{OwnedRow, Owners, key_of, service_alloc};
use survey::JobSurvey;

/// The owners of at least this many deleted rows are remembered. The limit bounds the memory of `--follow`.
const REMEMBERED_ROWS: usize = 100_000;

/// An entry with the jobs that it belongs to.
pub struct AttributedEntry<'a> {
    pub facts: Facts<'a>,
    /// The number of jobs at the start of `facts` that the entry names, directly or through an ID.
    pub named_jobs: usize,
    /// False if the entry may also belong to jobs that the evidence does not show.
    pub is_complete: bool,
    /// Why the entry could not be read to its end.
    pub error: Option<DecodeError>,
}

impl<'a> AttributedEntry<'a> {
    /// Uses only the jobs that the entry itself names.
    pub fn of_carried(record: &Record<'a>) -> Self {
        let (facts, error) = carried::facts(record);
        AttributedEntry { named_jobs: facts.jobs.len(), facts, is_complete: true, error }
    }
}

/// Attributes the entries of one log to their jobs.
pub struct Attribution {
    evidence: Arc<Evidence>,
    survey: JobSurvey,
    /// The owners of rows that the state lacks. When `recent` is full, it replaces `older`.
    recent: Owners,
    older: Owners,
    last_replayed: Index,
}

impl Attribution {
    /// Knows only what later calls teach it. That is enough for a caller that reads only replayed entries.
    pub fn new(evidence: Arc<Evidence>) -> Self {
        Attribution {
            evidence,
            survey: JobSurvey::default(),
            recent: Owners::default(),
            older: Owners::default(),
            last_replayed: Index(0),
        }
    }

    /// Creates an attribution that also covers the entries without a state. The replay must be at its base.
    pub fn of_whole_log(replay: &Replay) -> Result<Self, EvidenceError> {
        Ok(Attribution { survey: JobSurvey::of(replay)?, ..Attribution::new(replay.evidence.clone()) })
    }

    /// Prepares for more entries without a state, after the replay has stopped.
    pub fn continue_without_state(&mut self, replay: &Replay) -> Result<(), EvidenceError> {
        self.survey.add_rest(replay)
    }

    /// Prepares for the entries between a hole and the snapshot from which the replay continues.
    #[doc(hidden)]
    pub fn cross_hole(&mut self, rebased: &Rebased<'_>) -> Result<(), EvidenceError> {
        // The survey has no limit, so it would grow with each hole in a followed log.
        if !self.survey.reaches(self.last_replayed) {
            self.recent.add_older(self.survey.release(rebased.before), rebased.state);
        }
        self.survey.add_hole(&self.evidence, rebased)
    }

    /// Switches to newer evidence of a followed log.
    pub fn refresh(&mut self, evidence: &Arc<Evidence>) {
        self.evidence = evidence.clone();
    }

    /// Remembers the owners of the rows that an entry deleted. Call this for every replayed entry, before
    /// [`Attribution::attribute`].
    pub fn remember_deleted(&mut self, entry: &Replayed<'_>) {
        if self.recent.len() >= REMEMBERED_ROWS {
            self.older = std::mem::take(&mut self.recent);
        }
        self.recent.add_deleted(entry);
        self.last_replayed = entry.record.index;
    }

    /// `replayed` is `None` for an entry that has no state.
    pub fn attribute<'a>(&mut self, record: &Record<'a>, replayed: Option<&Replayed<'_>>) -> AttributedEntry<'a> {
        let (facts, error) = carried::facts(record);
        let state = replayed.map(|entry| entry.state);
        let rows = OwnedRow::all_in(&facts);
        if rows.iter().any(|row| self.owner(row, state).is_none()) {
            self.recent.add_entry(record, &facts);
        }

        let mut jobs = FoundJobs::new(facts, self, state);
        let mut orphans = Vec::new();
        for row in rows {
            match self.owner(&row, state) {
                Some(job) => jobs.add(job),
                None => orphans.push(row),
            }
        }
        let named_jobs = jobs.facts.jobs.len();
        if let Some(entry) = replayed {
            for change in &entry.step.changes {
                jobs.add_written(change, entry.state);
            }
        }
        let are_targets_known = jobs.add_targets(record);
        let is_complete = are_targets_known && !jobs.may_lack_owner_of(&orphans);
        AttributedEntry { facts: jobs.facts, named_jobs, is_complete, error }
    }

    fn owner_maps(&self) -> impl Iterator<Item = &Owners> {
        [&self.recent, &self.older, &self.survey.owners].into_iter()
    }

    fn owner<'s>(&'s self, row: &OwnedRow, state: Option<&'s State>) -> Option<&'s JobKey> {
        state.and_then(|state| row.owner_in(state)).or_else(|| self.owner_maps().find_map(|owners| owners.owner(row)))
    }

    /// Returns the ID of a job's parent, or empty text if it has none.
    fn parent<'s>(&'s self, job: &'s JobKey, state: Option<&'s State>) -> &'s str {
        let stored = state.and_then(|state| state.job(job)).map(|row| &*row.parent_id);
        let remembered = || self.owner_maps().find_map(|owners| owners.parent(job));
        stored.or_else(remembered).or_else(|| ChildId::parent_of(&job.id)).unwrap_or_default()
    }
}

/// Collects the jobs of one entry, each once.
struct FoundJobs<'a, 's> {
    facts: Facts<'a>,
    keys: HashSet<JobKey>,
    attribution: &'s Attribution,
    state: Option<&'s State>,
}

impl<'a, 's> FoundJobs<'a, 's> {
    /// Starts with the jobs that the entry names, and fills in their parents.
    fn new(mut facts: Facts<'a>, attribution: &'s Attribution, state: Option<&'s State>) -> Self {
        let mut keys = HashSet::default();
        for job in &mut facts.jobs {
            let Some(key) = key_of(job) else { continue };
            job.parent.get_or_insert_with(|| attribution.parent(&key, state).to_owned().into());
            keys.insert(key);
        }
        FoundJobs { facts, keys, attribution, state }
    }

    fn add(&mut self, job: &JobKey) {
        if job.namespace.is_empty() {
            self.add(&JobKey::canonical("", &job.id));
        } else if !job.id.is_empty() && !self.keys.contains(job) {
            self.keys.insert(job.clone());
            self.add_child_of(self.attribution.parent(job, self.state), job);
        }
    }

    fn add_child_of(&mut self, parent: &str, job: &JobKey) {
        let [namespace, job, parent] = [&job.namespace, &job.id, parent].map(|text| Some(Cow::Owned(text.to_owned())));
        self.facts.jobs.push(JobFact { namespace, job, parent, status: None });
    }

    fn add_namespace(&mut self, namespace: &str) {
        self.facts.add_job(JobFact { namespace: Some(namespace.to_owned().into()), ..JobFact::default() });
    }

    /// Adds the job of a row that the entry wrote. `state` is the state after the entry.
    fn add_written(&mut self, change: &RowChange, state: &State) {
        match change {
            RowChange::Job { key, before } => {
                self.add(key);
                // A job that leaves its parent was still its child before this entry.
                if let Some(old) = before
                    && *old.parent_id != *self.attribution.parent(key, Some(state))
                {
                    self.add_child_of(&old.parent_id, key);
                }
            }
            RowChange::Summary { key, .. } => self.add(key),
            RowChange::Version { key, version, before } => {
                for row in before.iter().chain(state.version(key, *version)) {
                    self.add(&row.key);
                }
            }
            RowChange::Eval { id, before } => {
                for row in before.iter().chain(state.eval(id)) {
                    self.add(&row.job);
                }
            }
            RowChange::Alloc { id, before } => {
                for row in before.iter().chain(state.alloc(id)) {
                    self.add(&row.job_key);
                }
            }
            RowChange::Deployment { id, before } => {
                for row in before.iter().chain(state.deployment(id)) {
                    self.add(&row.job);
                }
            }
            RowChange::Row { table, key, before } => {
                for row in before.iter().chain(state.row(*table, key)) {
                    match self.job_of_row(*table, key, row) {
                        Some(job) => self.add(&job),
                        None if key.namespace.is_empty() => {}
                        None => self.add_namespace(&key.namespace),
                    }
                }
            }
            RowChange::Node { .. } | RowChange::TableIndex { .. } => {}
        }
    }

    fn job_of_row(&self, table: TableName, key: &RowKey, row: &Arc<TableRow>) -> Option<JobKey> {
        match &row.detail {
            Detail::ScalingEvents(_) | Detail::Submissions(_) | Detail::Launch(_) => Some(key.clone()),
            Detail::ScalingPolicy(policy) => Some(policy.job.clone()),
            Detail::VolumeClaim(claim) => Some(JobKey::canonical(&key.namespace, &claim.job_id)),
            Detail::Service(service) => {
                let owner = self.attribution.owner(&OwnedRow::Alloc(service.alloc_id.clone()), self.state);
                // A stale registration outlives its allocation. Only its body names the job then.
                owner.cloned().or_else(|| {
                    let bodies = LogBodies::of(&self.attribution.evidence);
                    let body = StateRow::Other(table, key.clone(), row.clone()).build(&bodies).ok()?;
                    Some(JobKey::canonical(&key.namespace, body.text("JobID")))
                })
            }
            _ => None,
        }
    }

    /// Adds what a request is aimed at, as far as the IDs in its facts do not show that. Returns false if some of it is
    /// unknown.
    fn add_targets(&mut self, record: &Record<'_>) -> bool {
        let attribution = self.attribution;
        let has_state = self.state.is_some();
        if !has_state && can_change_job_status(self.facts.kind) {
            self.add_parents();
        }
        if !has_hidden_targets(self.facts.kind) {
            return true;
        }
        let Some(message) = decode(record) else { return true };
        match &message {
            Message::ServiceDeleteById(request) => {
                let alloc = service_alloc(&request.id).map(OwnedRow::Alloc);
                if let Some(job) = alloc.and_then(|alloc| attribution.owner(&alloc, self.state)) {
                    self.add(job);
                }
                if self.keys.is_empty() {
                    self.add_namespace(&request.namespace);
                }
                return !self.keys.is_empty();
            }
            Message::CsiVolumeDeregister(request) => self.add_namespace(&request.namespace),
            Message::CsiVolumeClaim(request) => self.add_namespace(&request.namespace),
            Message::HostVolumeDelete(request) => self.add_namespace(&request.namespace),
            // Each server gives a claim its own random ID, so not even a state shows whose claim is meant.
            Message::VolumeClaimDelete(_) => return false,
            _ if has_state => {}
            Message::EvalDelete(request) => return request.filter.is_empty(),
            Message::ReconcileJobSummaries(_) => {
                for job in attribution.survey.jobs_at(record.index) {
                    self.add(job);
                }
                return false;
            }
            _ if attribution.survey.node_losing_services(record.index, &message).is_some() => {
                for job in attribution.survey.jobs_losing_services(record.index) {
                    self.add(job);
                }
                return false;
            }
            _ => {}
        }
        true
    }

    /// Without a state, nothing shows whether a child's entry changed the counts in its parent's summary.
    fn add_parents(&mut self) {
        let parent_of = |job: &JobFact<'_>| Some(JobKey::canonical(job.namespace.as_deref()?, job.parent.as_deref()?));
        let parents: Vec<JobKey> = self.facts.jobs.iter().filter_map(parent_of).collect();
        for parent in &parents {
            self.add(parent);
        }
    }

    /// True if one of these rows, whose owners are unknown, can belong to a job that was not found.
    fn may_lack_owner_of(&self, orphans: &[OwnedRow]) -> bool {
        match self.facts.kind {
            // Plans, updates of a deployment and service registrations are about one job. A plan that preempts
            // allocations also carries an evaluation for each of their jobs.
            EntryType::Command(
                PLAN | DEPLOYMENT_STATUS | DEPLOYMENT_PROMOTE | DEPLOYMENT_ALLOC_HEALTH | SERVICE_UPSERT,
            ) => !orphans.is_empty() && self.keys.is_empty(),
            // Garbage collections list the rows of many jobs.
            EntryType::Command(EVAL_DELETE | DEPLOYMENT_DELETE) => !orphans.is_empty(),
            // Elsewhere, evaluations and deployments are named only by rows of the same job.
            _ => orphans.iter().any(|row| matches!(row, OwnedRow::Alloc(_))),
        }
    }
}

/// True for the types that write jobs, evaluations or allocations (docs/nomad/fsm.md 1).
fn can_change_job_status(kind: EntryType) -> bool {
    matches!(
        kind,
        EntryType::Command(
            JOB_REGISTER
                | JOB_DEREGISTER
                | JOB_BATCH_DEREGISTER
                | EVAL_UPDATE
                | EVAL_DELETE
                | ALLOC_UPDATE
                | CLIENT_UPDATE
                | DESIRED_TRANSITION
                | PLAN
                | DEPLOYMENT_STATUS
                | DEPLOYMENT_PROMOTE
                | DEPLOYMENT_ALLOC_HEALTH
        )
    )
}

/// True for the types that [`FoundJobs::add_targets`] has an arm for. Decoding the others would waste time.
fn has_hidden_targets(kind: EntryType) -> bool {
    matches!(
        kind,
        EntryType::Command(
            NODE_STATUS
                | EVAL_DELETE
                | RECONCILE
                | CSI_VOLUME_DEREGISTER
                | CSI_VOLUME_CLAIM
                | SERVICE_DELETE_BY_ID
                | SERVICE_DELETE_BY_NODE
                | HOST_VOLUME_DELETE
                | VOLUME_CLAIM_DELETE
        )
    )
}
