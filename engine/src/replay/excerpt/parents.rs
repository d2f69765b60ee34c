//! Finds the parents that are older than an excerpt.
//!
//! A parent is new only if nothing shows that it is older. An entry shows that if it is about a job that the excerpt has
//! not registered, and that job is the parent or one of its children.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use crate::entry::body::eval::EvalBody;
use crate::entry::body::job::{JobBody, JobRegister};
use crate::entry::message::Message;
use crate::fsm::id::Word;
use crate::types::{ChildId, Index, JobKey, LaunchKind};

#[derive(Default)]
pub(super) struct ParentSurvey {
    /// True once an entry has been missing. Until then, no job can be older than the excerpt.
    pub follows_gap: bool,
    /// The first entry that registered or purged each job. From then on, the excerpt shows whether that job exists.
    known_since: HashMap<JobKey, Index>,
    /// The jobs that existed before the excerpt showed them.
    older_jobs: BTreeSet<JobKey>,
    /// The jobs that the excerpt is about. An entry such as a garbage collection also names the children of others.
    subjects: HashSet<JobKey>,
    /// How each parent launches its children, as its registration or that of a child shows.
    kinds: HashMap<JobKey, LaunchKind>,
    /// The entries that register an older child again. A replay would take them for launches.
    pub updates_of_older_children: Vec<Index>,
}

impl ParentSurvey {
    pub fn add(&mut self, index: Index, message: &Message<'_>) {
        match message {
            Message::JobRegister(request) => self.add_registration(index, request),
            Message::JobDeregister(request) => {
                let job = JobKey::canonical(&request.namespace, &request.job_id);
                self.subjects.insert(job.parent_by_name().unwrap_or_else(|| job.clone()));
                self.add_removal(index, job, request.purge);
            }
            Message::JobBatchDeregister(request) => {
                for (name, options) in &request.jobs.0 {
                    self.add_removal(index, JobKey::canonical(&name.namespace, &name.id), options.purge);
                }
            }
            Message::ApplyPlanResults(plan) => {
                if let Some(job) = &plan.job {
                    self.add_mention(JobKey::canonical(&job.namespace, &job.id));
                }
                self.add_evals(&plan.preemption_evals);
            }
            Message::EvalUpdate(request) => self.add_evals(&request.evals),
            Message::AllocClientUpdate(request) => self.add_evals(&request.evals),
            Message::AllocUpdateDesiredTransition(request) => self.add_evals(&request.evals),
            _ => {}
        }
    }

    /// Notes an entry that takes the existence of a job for granted.
    fn add_mention(&mut self, job: JobKey) {
        if self.follows_gap && !self.known_since.contains_key(&job) {
            self.older_jobs.insert(job);
        }
    }

    fn add_evals(&mut self, evals: &[EvalBody<'_>]) {
        for eval in evals {
            self.add_mention(JobKey::canonical(&eval.namespace, &eval.job_id));
        }
    }

    fn add_removal(&mut self, index: Index, job: JobKey, is_purge: bool) {
        self.add_mention(job.clone());
        if is_purge {
            self.known_since.entry(job).or_insert(index);
        }
    }

    fn add_registration(&mut self, index: Index, request: &JobRegister<'_>) {
        let Some(body) = &request.job else { return };
        let job = JobKey::canonical(&body.namespace, &body.id);
        if is_update(request, body) {
            self.add_mention(job.clone());
        }
        if let Some(kind) = launch_kind(body) {
            self.kinds.entry(job.clone()).or_insert(kind);
        }
        if !body.parent_id.is_empty() {
            let is_unknown = !self.known_since.contains_key(&job);
            let is_older = self.older_jobs.contains(&job);
            self.add_child(body, is_unknown && !is_older);
            if is_unknown && is_older {
                self.updates_of_older_children.push(index);
                return;
            }
        }
        self.subjects.insert(job.clone());
        self.known_since.entry(job).or_insert(index);
    }

    fn add_child(&mut self, child: &JobBody<'_>, is_launch: bool) {
        let parent = JobKey::canonical(&child.namespace, &child.parent_id);
        // A periodic parent would refuse a child whose ID has no time.
        let kind = match ChildId::with_parent(&child.id, &child.parent_id) {
            Some(id) if id.launch_second.is_some() => id.kind,
            _ => LaunchKind::Dispatch,
        };
        self.kinds.entry(parent.clone()).or_insert(kind);
        // A launch is a copy of its parent, and still has the index at which that parent was created.
        let is_older = match self.known_since.get(&parent) {
            Some(since) => self.follows_gap && is_launch && (1..since.0).contains(&child.create_index),
            None => true,
        };
        if is_older {
            self.older_jobs.insert(parent.clone());
        }
        self.subjects.insert(parent);
    }

    /// Returns the parents that are older than the excerpt, or that have a child which is.
    pub fn older_parents(&self) -> BTreeMap<JobKey, LaunchKind> {
        let mut parents = BTreeMap::new();
        for job in &self.older_jobs {
            if let Some(kind) = self.kinds.get(job) {
                parents.insert(job.clone(), *kind);
            }
            let Some(id) = ChildId::parse(&job.id) else { continue };
            let parent = JobKey::new(job.namespace.clone(), id.parent);
            if self.subjects.is_empty() || self.subjects.contains(&parent) {
                let kind = self.kinds.get(&parent).copied().unwrap_or(id.kind);
                parents.insert(parent, kind);
            }
        }
        parents
    }
}

fn launch_kind(job: &JobBody<'_>) -> Option<LaunchKind> {
    if job.parameterized.0.is_some() && !job.dispatched {
        return Some(LaunchKind::Dispatch);
    }
    job.periodic.as_ref().map(|_| LaunchKind::Periodic)
}

/// Returns true if a registration needs its job to exist, or carries the stored row of that job, as a scaling does.
fn is_update(request: &JobRegister<'_>, job: &JobBody<'_>) -> bool {
    // A launch carries the stored row of its parent, which is running.
    let can_be_launch = !job.parent_id.is_empty() && [Word::EMPTY, Word::RUNNING].contains(&Word::new(&job.status));
    (request.enforce_index && request.job_modify_index > 0) || (job.create_index > 0 && !can_be_launch)
}
