//! Decides which problems of a report a filter keeps.

use super::report::DoctorReport;
use crate::cluster::acts::Subject;
use crate::cluster::acts::object::ObjectKind;
use crate::cluster::acts::senders::TokenOwner;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::problems::problem::Problem;
use crate::doctor::types::terms::ProblemObject;
use crate::evidence::EvidenceError;
use crate::query::filter::{EntryType, Facts, Filter, JobFact, StoredName, carried};
use crate::replay::Replay;
use crate::types::{JobKey, Term};

impl DoctorReport {
    /// Keeps the problems that match. `index`, `term` and `type` are those of a problem's first entry, and `by` is the
    /// sender of its cause. Without a replay, terms, types and statuses are unknown.
    pub fn filter(&mut self, filter: &Filter, replay: Option<&Replay>) -> Result<(), EvidenceError> {
        if filter.is_empty() {
            return Ok(());
        }
        for problem in std::mem::take(&mut self.problems) {
            if let Some(ProblemCause { by: Some(name), accessor, .. }) = &problem.cause {
                filter.learn_sender(name, accessor.as_deref());
            }
            let facts = facts(&problem, replay)?;
            let last = replay.map_or(self.at.index, Replay::last);
            let is_subject = filter.subject().is_some_and(|subject| is_about(&problem, subject));
            if filter.matches(&facts, last) || is_subject {
                self.problems.push(problem);
            }
        }
        Ok(())
    }
}

impl Problem {
    /// Returns the jobs, the nodes and the sender by which a filter can select the problem in a ledger.
    pub(crate) fn names(&self) -> Result<Vec<StoredName>, EvidenceError> {
        let Facts { jobs, nodes, .. } = facts(self, None)?;
        let jobs = jobs.into_iter().map(|JobFact { namespace, job, parent, .. }| {
            let [namespace, job, parent] = [namespace, job, parent].map(|text| Some(text?.into_owned().into()));
            StoredName::Job(JobFact { namespace, job, parent, status: None })
        });
        let node_name = if self.object_kind == ProblemObject::Node { &*self.object } else { "" };
        let nodes = nodes.into_iter().map(|id| StoredName::Node { id: id.into_owned(), name: node_name.to_owned() });
        let sender = self.cause.as_ref().and_then(|cause| {
            let owner = TokenOwner { name: cause.by.clone()?, accessor: cause.accessor.clone().unwrap_or_default() };
            Some(StoredName::Sender(owner))
        });
        Ok(jobs.chain(nodes).chain(sender).collect())
    }
}

/// Returns the kind under which the problems of such an object are reported.
fn problem_kind(kind: ObjectKind) -> Option<ProblemObject> {
    Some(match kind {
        ObjectKind::CsiVolume | ObjectKind::HostVolume => ProblemObject::Volume,
        ObjectKind::CsiPlugin => ProblemObject::Plugin,
        ObjectKind::Service => ProblemObject::Service,
        ObjectKind::Variable => ProblemObject::Variable,
        ObjectKind::Token => ProblemObject::Token,
        ObjectKind::SchedulerConfig => ProblemObject::Scheduler,
        _ => return None,
    })
}

/// Returns true if a check looks at objects of this kind, or at what they contain.
pub(crate) fn is_examined(kind: ObjectKind) -> bool {
    kind == ObjectKind::Namespace || problem_kind(kind).is_some()
}

/// Returns true if the problem belongs to this token, volume or similar object. The filter itself matches the problems
/// of jobs and nodes.
fn is_about(problem: &Problem, subject: &Subject) -> bool {
    match subject {
        Subject::Token(accessor, name) => {
            problem.object_kind == ProblemObject::Token && [accessor, name].contains(&&problem.object)
        }
        Subject::Object(object) if object.kind == ObjectKind::Namespace => {
            problem.namespace.as_deref() == Some(&*object.key.id)
        }
        Subject::Object(object) if object.kind == ObjectKind::SchedulerConfig => {
            problem.object_kind == ProblemObject::Scheduler
        }
        Subject::Object(object) => {
            Some(problem.object_kind) == problem_kind(object.kind)
                && problem.namespace.as_deref().unwrap_or_default() == &*object.key.namespace
                && [&*object.name, &*object.key.id].contains(&&*problem.object)
        }
        _ => false,
    }
}

/// Returns what a filter can ask about a problem.
fn facts<'p>(problem: &'p Problem, replay: Option<&'p Replay>) -> Result<Facts<'p>, EvidenceError> {
    let index = problem.since.index;
    let mut facts = Facts::of(index, Term(0), EntryType::Snapshot);
    if let Some(replay) = replay
        && replay.evidence.log.bounds().is_some_and(|(first, _)| first <= index)
    {
        replay.evidence.log.entries(index..=index, &mut |record| {
            facts.term = record.term;
            facts.kind = carried::facts(&record).0.kind;
        })?;
    }
    let ids = |ids: &'p [String]| ids.iter().map(Into::into).collect();
    let evidence = &problem.evidence;
    facts.allocs = ids(&evidence.allocations);
    facts.evals = ids(&evidence.evaluations);
    facts.nodes = ids(&evidence.nodes);
    facts.deployments = ids(&evidence.deployments);
    facts.sender =
        problem.cause.as_ref().and_then(|cause| cause.accessor.as_ref().or(cause.by.as_ref())).map(Into::into);
    for job in problem.record.providing_jobs() {
        let namespace = Some((*job.namespace).into());
        facts.add_job(JobFact {
            namespace,
            job: Some((*job.id).into()),
            parent: Some("".into()),
            ..JobFact::default()
        });
    }
    let Some(namespace) = problem.namespace.as_deref() else { return Ok(facts) };
    let in_namespace = JobFact { namespace: Some(namespace.into()), ..JobFact::default() };
    if problem.object_kind != ProblemObject::Job {
        facts.add_job(in_namespace);
        return Ok(facts);
    }
    let is_about_children = !evidence.jobs.is_empty() || problem.is_wrong_count();
    let parent = if is_about_children { &*problem.object } else { "" };
    for id in evidence.jobs.iter().chain([&problem.object]) {
        let job = replay.and_then(|replay| replay.state().job(&JobKey::new(namespace, &**id)));
        let status = job.map(|job| job.status.as_str().into());
        facts.add_job(JobFact { job: Some(id.into()), parent: Some(parent.into()), status, ..in_namespace.clone() });
    }
    Ok(facts)
}
