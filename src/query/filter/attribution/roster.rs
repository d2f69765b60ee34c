//! Lists the jobs of a log without replaying it, and decides which parents a filter asks about.

use std::collections::BTreeSet;

use crate::cluster::acts::{Subject, decode};
use crate::entry::body::job::JobRegister;
use crate::entry::message::Message;
use crate::entry::message_type::numbers::JOB_REGISTER;
use crate::evidence::{EvidenceError, Record};
use crate::fsm::state::State;
use crate::query::filter::{EntryType, Filter, JobFact, Key, carried};
use crate::replay::Replay;
use crate::types::{ChildId, Index, JobKey};

/// The jobs that exist at some time in a log.
#[derive(Clone, Debug, Default)]
pub struct JobRoster {
    /// The jobs that have children, or can have them.
    pub parents: BTreeSet<JobKey>,
    /// The jobs that are not children.
    pub submitted: BTreeSet<JobKey>,
}

impl JobRoster {
    /// Lists the jobs of a whole log. The replay must be at its base.
    pub fn of(replay: &Replay) -> Result<Self, EvidenceError> {
        let mut roster = JobRoster::default();
        roster.add_snapshots(replay)?;
        replay.evidence.log.entries(Index(1)..=replay.last(), &mut |record| roster.add_entry(&record))?;
        Ok(roster)
    }

    /// Adds the jobs whose registration the log can lack. The replay must be at its base.
    #[doc(hidden)]
    pub fn add_snapshots(&mut self, replay: &Replay) -> Result<(), EvidenceError> {
        self.add_state(replay.state());
        if !replay.holdings.holes.is_empty() {
            for snapshot in replay.holdings.snapshots.iter().filter(|snapshot| **snapshot > replay.base.index()) {
                self.add_state(replay.again(Some(*snapshot))?.0.state());
            }
        }
        Ok(())
    }

    pub(crate) fn add_state(&mut self, state: &State) {
        for job in state.jobs() {
            self.add(job.key.clone(), &job.parent_id, job.is_parent());
        }
    }

    #[doc(hidden)]
    pub fn add_entry(&mut self, record: &Record<'_>) {
        if carried::entry_type(record) == EntryType::Command(JOB_REGISTER)
            && let Some(Message::JobRegister(request)) = decode(record)
        {
            self.add_registration(&request);
        }
    }

    pub(crate) fn add_registration(&mut self, request: &JobRegister<'_>) {
        if let Some(job) = &request.job {
            let is_parent = job.periodic.is_some() || (job.parameterized.0.is_some() && !job.dispatched);
            self.add(JobKey::canonical(&job.namespace, &job.id), &job.parent_id, is_parent);
        }
    }

    fn add(&mut self, job: JobKey, parent: &str, is_parent: bool) {
        if is_parent {
            self.parents.insert(job.clone());
        }
        if parent.is_empty() {
            self.submitted.insert(job);
        } else {
            self.parents.insert(JobKey::canonical(&job.namespace, parent));
        }
    }
}

/// Returns true if the filter has a job as its subject (the argument JOB), or has `parent=`.
pub fn can_select_parents(filter: &Filter) -> bool {
    matches!(filter.subject(), Some(Subject::Job(_))) || has_parent_key(filter)
}

fn has_parent_key(filter: &Filter) -> bool {
    filter.conditions.iter().any(|condition| condition.key == Key::Parent && !condition.negated)
}

/// True if the filter asks for the children of this job, with JOB or with `parent=`.
pub fn selects_parent(filter: &Filter, parent: &JobKey) -> bool {
    let is_named = match filter.subject() {
        Some(Subject::Job(job)) if job == parent => true,
        Some(Subject::Job(job)) => {
            has_parent_key(filter) && job.namespace == parent.namespace && ChildId::is_child_of(&job.id, &parent.id)
        }
        _ => has_parent_key(filter),
    };
    let child = JobFact { job: None, parent: Some((*parent.id).into()), ..JobFact::of(parent) };
    let mut deciding =
        filter.conditions.iter().filter(|condition| matches!(condition.key, Key::Parent | Key::Namespace));
    is_named && deciding.all(|condition| condition.holds_for(&child) != condition.negated)
}

/// Returns the selected parent that a job belongs to, or that it is.
pub fn selected_parent(filter: &Filter, job: &JobFact<'_>) -> Option<JobKey> {
    let namespace = job.namespace.as_deref().unwrap_or_default();
    let ids = [Key::Parent.of_job(job), job.job.as_deref()].into_iter().flatten().filter(|id| !id.is_empty());
    ids.map(|id| JobKey::canonical(namespace, id)).find(|parent| selects_parent(filter, parent))
}
