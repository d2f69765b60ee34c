//! Compares the answers of `doctor` with the harm of a day.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;

use rayon::prelude::*;

use super::answer::{DayAnswer, DayProblem};
use super::harm::{self, Excuse, Stretch, second_of};
use super::shares::{self, ShareVerdict};
use super::verdict::{DayVerdict, FalseError, RepeatedWarning};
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
    let answers: Vec<DayAnswer> = moments(&truth).into_par_iter().map(|index| DayAnswer::ask(dir, index)).collect();
    let verdict = DayVerdict { shares: shares::judge(dir, &truth), ..judge(&truth, &answers) };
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

/// The answers are in the order of the log.
fn judge(truth: &Truth, answers: &[DayAnswer]) -> DayVerdict {
    let last = answers.last().unwrap();
    let outages = harm::outages_to_list(truth);
    DayVerdict {
        fault: truth.describe(DayFault::NUMBER),
        seconds_to_error: seconds_to_error(truth, answers),
        false_errors: false_errors(truth, answers),
        repeated_warnings: repeated_warnings(truth, answers),
        outages: outages.len(),
        unlisted_outages: outages.iter().filter(|outage| !is_listed(outage, last)).map(describe).collect(),
        shares: ShareVerdict::default(),
        command: last.command.clone(),
    }
}

/// Only an open error counts, because an error that appears in hindsight pages nobody.
fn seconds_to_error(truth: &Truth, answers: &[DayAnswer]) -> Option<u32> {
    let first = answers.iter().find(|answer| {
        let mut open = answer.errors().filter(|error| error.until.is_none());
        second_of(truth, answer.at.index) >= first_harm(truth)
            && open.any(|error| truth.fault_of(&error.object, answer.at.index) == Some(DayFault::NUMBER))
    })?;
    let seconds = second_of(truth, first.at.index) - first_harm(truth);
    (seconds <= DayFault::DEADLINE).then_some(seconds)
}

fn false_errors(truth: &Truth, answers: &[DayAnswer]) -> Vec<FalseError> {
    let excuses = harm::excuses(truth);
    let mut reported = BTreeSet::new();
    let mut found = Vec::new();
    for answer in answers {
        for error in answer.errors() {
            if !is_justified(truth, &excuses, error, answer) && reported.insert(&error.id) {
                found.push(FalseError {
                    check: error.check.clone(),
                    text: error.text.clone(),
                    since: error.since.index,
                    command: answer.command.clone(),
                });
            }
        }
    }
    found
}

/// A worker that exits by design may have one problem all day. An answer lists the problems that have ended too.
fn repeated_warnings(truth: &Truth, answers: &[DayAnswer]) -> Vec<RepeatedWarning> {
    let mut found = Vec::new();
    for (job, _) in truth.by_design.iter().filter(|(_, shortfall)| **shortfall == DesignedShortfall::WorkerExits) {
        let count = |answer: &DayAnswer| answer.problems.iter().filter(|problem| problem.object == *job).count();
        let worst = answers.iter().max_by_key(|answer| count(answer)).unwrap();
        if count(worst) > 1 {
            found.push(RepeatedWarning { job: job.clone(), problems: count(worst), command: worst.command.clone() });
        }
    }
    found
}

/// An open error needs harm at the moment of the answer. One that has ended needs harm at some time of its life.
fn is_justified(truth: &Truth, excuses: &[Excuse<'_>], error: &DayProblem, answer: &DayAnswer) -> bool {
    let start = if error.until.is_some() { error.since.index } else { answer.at.index };
    let end = error.until.unwrap_or(answer.at).index;
    truth.fault_of(&error.object, end).is_some()
        || excuses.iter().any(|excuse| {
            excuse.object == error.object
                && excuse.first_second <= second_of(truth, end)
                && second_of(truth, start) <= excuse.last_second
        })
}

/// A listed outage must cover the middle of the true one. The judge of problems checks exact starts and ends.
fn is_listed(outage: &Stretch<'_>, answer: &DayAnswer) -> bool {
    let middle = outage.samples[outage.samples.len() / 2].index;
    answer.problems.iter().any(|problem| {
        problem.outage
            && problem.object == outage.job
            && (problem.since.index..=problem.until.unwrap_or(answer.at).index).contains(&middle)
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
