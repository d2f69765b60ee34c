//! The review of a period: how much of the time each service ran, and how the runs of each periodic job ended.
//!
//! A *phase* is what a job is doing for some time, such as being stopped or wanting allocations.
//!
//! This file feeds the rows of a ledger to the others, which work on plain data. `coverage.rs` measures the time that
//! the ledger covers, and `services.rs` divides it among the phases of a job, apart from what `first_start.rs` leaves
//! out. `deploys.rs` and `runs.rs` count, and `tables.rs` has the words for both formats, which define every figure.

mod coverage;
mod deploys;
mod first_start;
mod runs;
mod services;
pub(super) mod tables;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::cluster::acts::Subject;
use crate::cluster::acts::object::ObjectKind;
use crate::doctor::{ProblemObject, ProblemSeverity};
use crate::ledger::{LedgerError, LedgerFile, LedgerSpan, PhaseEvent, RecordedPeriod};
use crate::query::filter::{EntryType, Facts, Filter, JobFact};
use crate::types::{Index, JobKey, Term};
use coverage::CoveredClock;
use deploys::DeployStep;
use runs::{ParentReview, RunCounter};
use services::{PhaseLog, ServiceReview};

#[derive(Debug)]
pub struct PeriodReview {
    period: RecordedPeriod,
    clock: CoveredClock,
    services: BTreeMap<JobKey, ServiceReview>,
    parents: BTreeMap<JobKey, ParentReview>,
}

impl PeriodReview {
    /// Returns `None` if the range is empty, or if the filter selects no job that a review lists.
    pub fn of_ledger(ledger: &LedgerFile, span: &LedgerSpan, filter: &Filter) -> Result<Option<Self>, LedgerError> {
        let Some(period) = ledger.period(span)? else { return Ok(None) };
        let last = period.last.index;
        let names = ledger.services_in(&period)?.into_iter().filter(|job| is_selected(filter, job, None, last));
        let services = names.map(|job| (job, ServiceReview::default())).collect();
        let mut review = PeriodReview { clock: CoveredClock::new(&period), period, services, parents: BTreeMap::new() };
        let mut logs = review.read_phases(ledger)?;
        review.parents.retain(|job, _| is_selected(filter, job, Some(&job.id), last));
        if review.services.is_empty() && review.parents.is_empty() {
            return Ok(None);
        }
        review.read_problems(ledger, &mut logs)?;
        for (service, log) in review.services.values_mut().zip(logs.values_mut()) {
            let end_of_start = log.first_start.end().and_then(|end| end.time);
            log.counted_from = end_of_start.map(|time| review.clock.covered_by(time)).unwrap_or_default();
            log.outages.sort_by_key(|outage| outage.start);
            service.times = log.times(review.clock.total());
        }
        review.read_deploys(ledger)?;
        Ok(Some(review))
    }

    /// Returns true if the ledger has recorded the health of jobs for some time of the period.
    pub(super) fn covers_time(&self) -> bool {
        self.clock.span().is_some()
    }

    /// Counts the runs of each parent, and returns the phases of each service.
    fn read_phases(&mut self, ledger: &LedgerFile) -> Result<BTreeMap<JobKey, PhaseLog>, LedgerError> {
        let mut runs = RunCounter::new(self.period.first.index);
        let mut logs: BTreeMap<_, _> = self.services.keys().map(|job| (job.clone(), PhaseLog::default())).collect();
        ledger.job_phases(&self.period, &mut |step| match step {
            PhaseEvent::Gap(gap) => {
                let now = self.clock.advance(gap.last_known);
                for log in logs.values_mut() {
                    log.enter(None, now);
                }
                runs.interrupt(gap.snapshot.index);
            }
            PhaseEvent::Correction { job, states } => {
                let Some(log) = logs.get_mut(&job) else { return };
                for (state, time) in states.iter().filter_map(|change| Some((change.state, change.at.time?))) {
                    log.correct(state, self.clock.covered_by(time));
                }
            }
            PhaseEvent::Checks { job, since, exist } => {
                let Some(service) = self.services.get_mut(&job) else { return };
                let had_some = service.has_checks == Some(true) && since > self.period.first.index;
                service.has_checks = Some(exist || had_some);
            }
            PhaseEvent::Change { job, at, phase } => {
                if let Some(log) = logs.get_mut(&job) {
                    log.enter(Some(phase), self.clock.advance(at));
                    log.first_start.note_phase(phase, at);
                }
                runs.note(job, at.index, phase);
            }
        })?;
        self.parents = runs.finish();
        for parent in ledger.unrecorded_parents(&self.period)? {
            self.parents.entry(parent).or_default();
        }
        Ok(logs)
    }

    /// The problems are read anew, because a filter can have removed some from the rest of the report.
    fn read_problems(&mut self, ledger: &LedgerFile, logs: &mut BTreeMap<JobKey, PhaseLog>) -> Result<(), LedgerError> {
        for problem in ledger.problems(self.period.last.index)? {
            let is_earlier = problem.until.is_some_and(|until| until.index < self.period.first.index);
            if is_earlier || problem.object_kind != ProblemObject::Job {
                continue;
            }
            let job = JobKey::new(problem.namespace.as_deref().unwrap_or_default(), &*problem.object);
            let is_serious = problem.open || problem.severity == ProblemSeverity::Error;
            if let Some(parent) = self.parents.get_mut(&job) {
                parent.has_serious_problem |= is_serious;
            }
            let (Some(service), Some(log)) = (self.services.get_mut(&job), logs.get_mut(&job)) else { continue };
            log.first_start.note_problem(problem.since.index);
            service.has_serious_problem |= is_serious;
            if problem.record.is_outage() && (problem.outage || problem.shortfall.is_some()) {
                service.outages += 1;
                service.open_outages += usize::from(problem.open);
                let since = problem.since.time.map(|time| self.clock.covered_by(time)).unwrap_or_default();
                let until = problem.until.and_then(|until| until.time).unwrap_or(Timestamp::MAX);
                log.outages.push(since..self.clock.covered_by(until));
            }
        }
        Ok(())
    }

    fn read_deploys(&mut self, ledger: &LedgerFile) -> Result<(), LedgerError> {
        ledger.deploy_acts(&self.period, &mut |act| {
            if let Some((job, step)) = DeployStep::of(&act)
                && let Some(service) = self.services.get_mut(job)
            {
                service.deploys.count(step);
            }
        })
    }
}

/// `parent` is the name under which `--filter parent=` finds the job.
fn is_selected(filter: &Filter, job: &JobKey, parent: Option<&str>, last: Index) -> bool {
    if let Some(Subject::Object(object)) = filter.subject() {
        return object.kind == ObjectKind::Namespace && *object.key.id == *job.namespace;
    }
    let mut facts = Facts::of(last, Term(0), EntryType::Snapshot);
    facts.add_job(JobFact {
        namespace: Some((*job.namespace).into()),
        job: Some((*job.id).into()),
        parent: parent.map(Into::into),
        status: None,
    });
    filter.matches(&facts, last)
}
