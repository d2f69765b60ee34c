//! Compares the answers of `doctor` with the harm of a day.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;

use rayon::prelude::*;

use super::harm::{self, Excuse, Stretch, second_of};
use super::shares::{self, ShareVerdict};
use super::verdict::{DayVerdict, FalseError, RepeatedWarning};
use crate::doctor_json::{Answer, Problem};
use crate::fleet::diagnosis::Diagnosis;
use crate::fleet::evidence::Evidence;
use crate::fleet::plan::DayFault;
use crate::fleet::truth::{Capacity, DesignedShortfall, Truth};

/// `doctor` is asked once in this many seconds.
const BETWEEN_MOMENTS: u32 = 30;

pub fn judge_recording(dir: &Path) -> DayVerdict {
    let truth = Truth::read(dir);
    for (job, shortfall) in &truth.by_design {
        let happened = truth.samples.iter().any(|sample| shows(sample.services[job], *shortfall));
        assert!(happened, "{} lacks the planned {shortfall:?} of {job}", dir.display());
    }
    let diagnose = |index| Diagnosis::of(dir, Evidence::WholeLog, Some(format!("--until={index}")));
    let diagnoses: Vec<Diagnosis> = moments(&truth).into_par_iter().map(diagnose).collect();
    let verdict = DayVerdict { shares: shares::judge(dir, &truth), ..judge(&truth, &diagnoses) };
    assert!(verdict.outages > 0, "{} has no outage, although every day plans some", dir.display());
    verdict
}

fn shows(capacity: Capacity, shortfall: DesignedShortfall) -> bool {
    match shortfall {
        DesignedShortfall::Disconnect => capacity.unknown > 0,
        DesignedShortfall::Preemption | DesignedShortfall::WorkerExits => capacity.is_short(),
    }
}

fn first_harm(truth: &Truth) -> u32 {
    truth.first_harm.expect("this is not the recording of a good day")
}

/// The moments include the last entry before the fault, the fault's deadline and the end of the day.
fn moments(truth: &Truth) -> BTreeSet<u64> {
    let deadline = first_harm(truth) + DayFault::DEADLINE;
    let mut moments = BTreeSet::from([truth.faults[DayFault::NUMBER].hits[0].after]);
    for second in (0..=deadline).rev().step_by(BETWEEN_MOMENTS as usize).chain([u32::MAX]) {
        moments.extend(truth.samples.iter().rfind(|sample| sample.second <= second).map(|sample| sample.index));
    }
    moments
}

/// The diagnoses are in the order of the log.
fn judge(truth: &Truth, diagnoses: &[Diagnosis]) -> DayVerdict {
    let last = diagnoses.last().unwrap();
    let outages = harm::outages_to_list(truth);
    DayVerdict {
        fault: truth.describe(DayFault::NUMBER),
        seconds_to_error: seconds_to_error(truth, diagnoses),
        false_errors: false_errors(truth, diagnoses),
        repeated_warnings: repeated_warnings(truth, diagnoses),
        outages: outages.len(),
        unlisted_outages: outages.iter().filter(|outage| !is_listed(outage, &last.answer)).map(describe).collect(),
        shares: ShareVerdict::default(),
        command: last.command.clone(),
    }
}

fn errors(answer: &Answer) -> impl Iterator<Item = &Problem> {
    answer.problems.iter().filter(|problem| problem.is_error())
}

/// Only an open error counts, because an error that appears in hindsight pages nobody.
fn seconds_to_error(truth: &Truth, diagnoses: &[Diagnosis]) -> Option<u32> {
    let first = diagnoses.iter().map(|diagnosis| &diagnosis.answer).find(|answer| {
        let mut open = errors(answer).filter(|error| error.lead.until.is_none());
        second_of(truth, answer.at.index) >= first_harm(truth)
            && open.any(|error| truth.fault_of(&error.subject.object, answer.at.index) == Some(DayFault::NUMBER))
    })?;
    let seconds = second_of(truth, first.at.index) - first_harm(truth);
    (seconds <= DayFault::DEADLINE).then_some(seconds)
}

fn false_errors(truth: &Truth, diagnoses: &[Diagnosis]) -> Vec<FalseError> {
    let excuses = harm::excuses(truth);
    let mut reported = BTreeSet::new();
    let mut found = Vec::new();
    for Diagnosis { answer, command, .. } in diagnoses {
        for error in errors(answer) {
            if !is_justified(truth, &excuses, error, answer) && reported.insert(error.id()) {
                found.push(FalseError {
                    check: error.lead.check.clone(),
                    text: error.lead.text.clone(),
                    since: error.lead.since.index,
                    command: command.clone(),
                });
            }
        }
    }
    found
}

/// A worker that exits by design may have one problem all day. An answer lists the problems that have ended too.
fn repeated_warnings(truth: &Truth, diagnoses: &[Diagnosis]) -> Vec<RepeatedWarning> {
    let mut found = Vec::new();
    for (job, _) in truth.by_design.iter().filter(|(_, shortfall)| **shortfall == DesignedShortfall::WorkerExits) {
        let count = |diagnosis: &Diagnosis| {
            diagnosis.answer.problems.iter().filter(|problem| problem.subject.object == *job).count()
        };
        let worst = diagnoses.iter().max_by_key(|diagnosis| count(diagnosis)).unwrap();
        if count(worst) > 1 {
            found.push(RepeatedWarning { job: job.clone(), problems: count(worst), command: worst.command.clone() });
        }
    }
    found
}

/// An open error needs harm at the moment of the answer. One that has ended needs harm at some time of its life.
fn is_justified(truth: &Truth, excuses: &[Excuse<'_>], error: &Problem, answer: &Answer) -> bool {
    let start = if error.lead.until.is_some() { error.lead.since.index } else { answer.at.index };
    let end = error.lead.until.unwrap_or(answer.at).index;
    truth.fault_of(&error.subject.object, end).is_some()
        || excuses.iter().any(|excuse| {
            excuse.object == error.subject.object
                && excuse.first_second <= second_of(truth, end)
                && second_of(truth, start) <= excuse.last_second
        })
}

/// A listed outage must cover the middle of the true one. The judge of problems checks exact starts and ends.
fn is_listed(outage: &Stretch<'_>, answer: &Answer) -> bool {
    let middle = outage.samples[outage.samples.len() / 2].index;
    answer.problems.iter().any(|problem| {
        problem.outage
            && problem.subject.object == outage.job
            && (problem.lead.since.index..=problem.lead.until.unwrap_or(answer.at).index).contains(&middle)
    })
}

fn describe(outage: &Stretch<'_>) -> String {
    let Stretch { job, samples, .. } = outage;
    let wanted = samples[0].services[*job].wanted;
    format!(
        "{job} had 0 of {wanted} working for at least {} s after entry {}",
        outage.least_seconds(),
        samples[0].index
    )
}
