//! The one function that decides when a symptom is an error. "Severity" in `docs/doctor.md` has the common cases.
//!
//! The effect of the symptom and each kind of harm to its job give a time at which somebody should act, and the
//! earliest of them counts.

#[cfg(test)]
mod tests;

use jiff::{SignedDuration, Timestamp};

use super::harm::{MeasuredHarm, ProblemHistory, RunProgress, Yielding};
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::{
    FAIL_AFTER, QUICK_CRASH, TIME_TO_PROVIDE, TOLERATED_LAUNCH_WAIT, TOLERATED_OUTAGE, TOLERATED_PREEMPTION, WARN_AFTER,
};
use crate::doctor::cluster::tracker::voters::WITHOUT_RESERVE;
use crate::doctor::types::effect::SymptomEffect;
use crate::doctor::types::terms::ProblemSeverity;

/// Something that goes wrong more often than this keeps going wrong.
const TOLERATED_REPEATS: usize = 2;
/// Restarting five servers in turn can take five elections.
const TOLERATED_ELECTIONS: usize = 5;
/// A job with a thousand runs a day has a streak of failures this unlikely about three times a year.
const ALARMING_CHANCE: f64 = 0.000_01;

/// When somebody should act, unless the symptom changes first. The most urgent sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    Now,
    At(Timestamp),
    Never,
}

impl Urgency {
    fn after(wait: SignedDuration, since: Mark) -> Self {
        since.after(wait.unsigned_abs()).time.map_or(Urgency::Never, Urgency::At)
    }

    fn now_if(is_urgent: bool) -> Self {
        if is_urgent { Urgency::Now } else { Urgency::Never }
    }
}

pub fn urgency(effect: SymptomEffect, harm: &MeasuredHarm) -> Urgency {
    if harm.has_broken_storage {
        return Urgency::Now;
    }
    if effect == SymptomEffect::HeldByPool {
        return Urgency::Never;
    }
    let of_outage = harm.all_down_since.map(|since| Urgency::after(TOLERATED_OUTAGE, since));
    let of_shortfall = harm.short_since.map(|since| Urgency::after(FAIL_AFTER, since));
    // A service that is out of contact can be well, but a dead one looks the same.
    let of_unknown = harm.unknown_since.map(|since| Urgency::after(FAIL_AFTER, since));
    let usual = [of_outage, of_shortfall, of_unknown].into_iter().flatten().fold(of_effect(effect, harm), Urgency::min);
    match (harm.yielding, effect) {
        (Some(yielding), SymptomEffect::Nothing | SymptomEffect::Unplaced { .. } | SymptomEffect::Delay { .. }) => {
            usual.max(while_yielding(yielding, harm))
        }
        _ => usual,
    }
}

/// Returns the earliest urgency of a service of low priority. Such a service is meant to make room for batch jobs, and
/// gets the usual time to return after them.
fn while_yielding(yielding: Yielding, harm: &MeasuredHarm) -> Urgency {
    let too_long = harm.down_since.map(|since| Urgency::after(TOLERATED_PREEMPTION, since));
    let not_back = match yielding {
        Yielding::Now => Urgency::Never,
        Yielding::Until(end) => Urgency::after(FAIL_AFTER, end),
    };
    not_back.min(too_long.unwrap_or(Urgency::Never))
}

/// Returns the severity of a whole problem whose leading symptom has this one. An error pages somebody, and that page
/// must not resolve while the problem can get worse again. A problem that has ended is known by its worst moment.
pub fn of_problem(symptom: ProblemSeverity, history: ProblemHistory) -> ProblemSeverity {
    if history.has_paged && (history.has_ended || history.can_relapse) { ProblemSeverity::Error } else { symptom }
}

/// A problem with one run matters once its job gets no work done. A run that is at work gets the time to finish.
/// Returns `None` if the other runs of the job do not decide.
fn of_one_run(effect: SymptomEffect, harm: &MeasuredHarm) -> Option<Urgency> {
    let others = harm.other_runs?;
    match effect {
        SymptomEffect::Unplaced { .. } | SymptomEffect::Failures { .. } if harm.has_never_worked => None,
        SymptomEffect::Queued { since } | SymptomEffect::Failures { since, .. } => {
            Some(others.without_success_for(FAIL_AFTER.max(others.longest_run.saturating_mul(2)), since))
        }
        SymptomEffect::Unplaced { since } | SymptomEffect::Delay { since, .. } => {
            Some(others.without_success_for(FAIL_AFTER, since))
        }
        _ => None,
    }
}

fn of_effect(effect: SymptomEffect, harm: &MeasuredHarm) -> Urgency {
    if let Some(urgency) = of_one_run(effect, harm) {
        return urgency;
    }
    match effect {
        SymptomEffect::Nothing | SymptomEffect::HeldByPool => Urgency::Never,
        SymptomEffect::Stuck => Urgency::Now,
        SymptomEffect::Unplaced { .. } | SymptomEffect::Blocked { .. } | SymptomEffect::Failures { .. }
            if harm.has_never_worked =>
        {
            Urgency::Now
        }
        SymptomEffect::Blocked { since } => Urgency::after(TIME_TO_PROVIDE, since),
        // No run has succeeded yet, so nothing shows how long a queued run should wait.
        SymptomEffect::Queued { .. } => Urgency::Never,
        // A log without times cannot show that a wait is short.
        SymptomEffect::Unplaced { since } if harm.has_unplanned_loss || since.time.is_none() => Urgency::Now,
        // A replacement that has no node is not under way, so a group that is down gets less time.
        SymptomEffect::Unplaced { since } if harm.down_since.is_some() => Urgency::after(WARN_AFTER, since),
        SymptomEffect::Unplaced { since } => Urgency::after(FAIL_AFTER, since),
        SymptomEffect::Delay { since, expected } => {
            Urgency::after(FAIL_AFTER.max(expected.saturating_add(WARN_AFTER)), since)
        }
        SymptomEffect::Failures { count, longest_run, .. } => {
            let is_quick = count > 1 && longest_run < QUICK_CRASH;
            Urgency::now_if(count > TOLERATED_REPEATS || is_quick || harm.fails_in_most_allocs)
        }
        SymptomEffect::SkippedLaunches(count) => Urgency::now_if(count > TOLERATED_REPEATS),
        SymptomEffect::FailedLaunches { count: 2.., .. } => Urgency::Now,
        SymptomEffect::FailedLaunches { next_launch: Some(wait), .. } if wait <= TOLERATED_LAUNCH_WAIT => {
            Urgency::Never
        }
        SymptomEffect::FailedLaunches { since, .. } => Urgency::after(FAIL_AFTER, since),
        SymptomEffect::FailedDispatches { since, count, running, chance, is_usual } => {
            // Failures often end sooner than successes, so the runs that are under way count as successes.
            if count <= running.max(1) {
                Urgency::Never
            } else if harm.has_never_worked || chance < ALARMING_CHANCE {
                Urgency::Now
            } else if !is_usual && count > TOLERATED_REPEATS {
                Urgency::after(FAIL_AFTER, since)
            } else {
                Urgency::Never
            }
        }
        SymptomEffect::Elections(count) => Urgency::now_if(count > TOLERATED_ELECTIONS),
        SymptomEffect::VotersLeft(voters) => Urgency::now_if(voters <= WITHOUT_RESERVE),
    }
}

impl RunProgress {
    /// Returns the time at which both the symptom and the last success are `wait` old.
    fn without_success_for(self, wait: SignedDuration, since: Mark) -> Urgency {
        Urgency::after(wait, since).max(Urgency::after(wait, self.last_success))
    }
}
