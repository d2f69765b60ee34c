//! The problems that somebody asked for, in the order in which to read them.

use std::collections::{BTreeSet, HashMap};
use std::path::Path;

use serde::Serialize;

use super::checks::is_vague;
use super::checks::wrong_count;
use super::{Mark, Problem, ProblemCause, ProblemObject};
use crate::audit::fault::Fault;
use crate::evidence::EvidenceError;
use crate::filter::{EntryType, Facts, Filter, JobFact, carried};
use crate::replay::Replay;
use crate::shell;
use crate::types::{Index, JobKey, Term};

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct DoctorReport {
    /// No problem can hide in missing or unreadable entries.
    pub complete: bool,
    /// The moment that was diagnosed.
    pub at: Mark,
    /// Open ones first: outages, other errors, warnings.
    pub problems: Vec<Problem>,
}

/// Problems with one cause, or one problem whose cause is unknown.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Incident<'p> {
    pub cause: Option<&'p ProblemCause>,
    /// Not empty. Those of nodes and the scheduler are first.
    pub problems: Vec<&'p Problem>,
}

impl DoctorReport {
    /// `faults` are those of the audit. Suggested commands get `path`.
    pub fn new(mut problems: Vec<Problem>, faults: &[Fault], at: Mark, complete: bool, path: &Path) -> Self {
        problems.extend(faults.iter().map(wrong_count::problem));
        drop_preludes(&mut problems);
        let path = path.to_string_lossy();
        for problem in &mut problems {
            problem.measure(at);
            if problem.next.starts_with("raftscope ") {
                problem.next += &format!(" {}", shell::quote(&path));
            }
        }
        problems.sort_by_cached_key(|p| {
            let urgency = p.open.then_some((p.severity, !p.outage));
            (!p.open, urgency, p.since.index, p.object_name(), p.check.clone())
        });
        DoctorReport { complete, at, problems }
    }

    /// The open problems, or the resolved ones, by cause. The incident with the most urgent problem is first.
    pub fn incidents(&self, open: bool) -> Vec<Incident<'_>> {
        let mut incidents: Vec<Incident<'_>> = Vec::new();
        let mut by_cause = HashMap::new();
        for problem in self.problems.iter().filter(|problem| problem.open == open) {
            let cause = problem.cause.as_ref();
            let at = cause.map_or(incidents.len(), |cause| {
                *by_cause.entry((cause.index, &cause.text)).or_insert(incidents.len())
            });
            match incidents.get_mut(at) {
                Some(incident) => incident.problems.push(problem),
                None => incidents.push(Incident { cause, problems: vec![problem] }),
            }
        }
        incidents.iter_mut().for_each(|incident| incident.problems.sort_by_key(|problem| problem.object_kind));
        incidents
    }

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
            if filter.matches(&facts(&problem, replay)?, replay.map_or(self.at.index, Replay::last)) {
                self.problems.push(problem);
            }
        }
        Ok(())
    }
}

/// A first failure that turned into a crash loop or a failed deployment has not ended, and is no problem of its own.
fn drop_preludes(problems: &mut Vec<Problem>) {
    let job = |problem: &Problem| JobKey::new(problem.namespace.as_deref().unwrap_or_default(), &*problem.object);
    let mut starts: HashMap<JobKey, BTreeSet<Index>> = HashMap::new();
    for problem in problems.iter().filter(|problem| !is_vague(&problem.check)) {
        starts.entry(job(problem)).or_default().insert(problem.since.index);
    }
    problems.retain(|problem| {
        let next = || starts.get(&job(problem))?.range(problem.since.index..).next();
        !is_vague(&problem.check) || problem.until.zip(next()).is_none_or(|(until, next)| *next > until.index)
    });
}

fn facts<'p>(problem: &'p Problem, replay: Option<&'p Replay>) -> Result<Facts<'p>, EvidenceError> {
    let index = problem.since.index;
    let mut facts = Facts::of(index, Term(0), EntryType::Snapshot);
    if let Some(replay) = replay.filter(|replay| replay.evidence.log.bounds().is_some_and(|log| log.0 <= index)) {
        replay.evidence.log.entries(index..=index, &mut |record| {
            (facts.term, facts.kind) = (record.term, carried::facts(&record).0.kind);
        })?;
    }
    let (ids, evidence) = (|ids: &'p [String]| ids.iter().map(Into::into).collect(), &problem.evidence);
    (facts.allocs, facts.evals) = (ids(&evidence.allocations), ids(&evidence.evaluations));
    (facts.nodes, facts.deployments) = (ids(&evidence.nodes), ids(&evidence.deployments));
    facts.sender =
        problem.cause.as_ref().and_then(|cause| cause.accessor.as_ref().or(cause.by.as_ref())).map(Into::into);
    let Some(namespace) = problem.namespace.as_deref() else { return Ok(facts) };
    let in_namespace = JobFact { namespace: Some(namespace.into()), ..JobFact::default() };
    if problem.object_kind != ProblemObject::Job {
        facts.add_job(in_namespace);
        return Ok(facts);
    }
    let is_about_children = !evidence.jobs.is_empty() || problem.check == Problem::WRONG_COUNT;
    let parent = if is_about_children { &*problem.object } else { "" };
    for id in evidence.jobs.iter().chain([&problem.object]) {
        let job = replay.and_then(|replay| replay.state().job(&JobKey::new(namespace, &**id)));
        let status = job.map(|job| job.status.as_str().into());
        facts.add_job(JobFact { job: Some(id.into()), parent: Some(parent.into()), status, ..in_namespace.clone() });
    }
    Ok(facts)
}
