//! The rules that compare the claims of `doctor` with the truth about one job at one moment.

mod tests;

use std::fmt;

use jiff::Timestamp;

use super::answer::{claims_recovery, total_downtime};
use super::record::SECOND;
use super::tolerances::{LOG_LAG, PER_STRETCH};
use super::truth::{State, Truth, outages, stretches};
use crate::doctor_json::{Answer, Availability, Problem};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    FalseHealth,
    FalseRecovery,
    MissedDowntime,
    InventedDowntime,
}

#[derive(Debug)]
pub struct Contradiction {
    pub rule: Rule,
    text: String,
}

impl fmt::Display for Contradiction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.rule, self.text)
    }
}

/// A time of day in UTC.
fn clock(time: i64) -> String {
    Timestamp::from_nanosecond(time.into()).unwrap().strftime("%H:%M:%S").to_string()
}

/// Returns the start of the last tick in which the job must not be called healthy.
///
/// A job with checks can fail them without a trace in the log, so it is not excused for what the log lacks.
pub fn last_unhealthy_time(truth: &Truth<'_>) -> Option<i64> {
    let is_unhealthy = |state: &State| match state {
        State::Down => true,
        State::DownUnnoticed | State::DownWithoutTrace => truth.has_checks,
        _ => false,
    };
    truth.states.iter().rposition(is_unhealthy).map(|tick| truth.ticks[tick].from)
}

/// Judges the sentence about a job. "Has been healthy since" is a claim about the whole time since then.
pub fn judge_summary(truth: &Truth<'_>, answer: &Answer) -> Option<Contradiction> {
    if !["been healthy", "is healthy"].iter().any(|words| answer.summary.contains(words)) {
        return None;
    }
    let unhealthy = last_unhealthy_time(truth)?;
    let now = truth.ticks.last()?.from;
    let since = answer.healthy_since.map_or(now, |since| since.nanos() + LOG_LAG);
    if unhealthy < since {
        return None;
    }
    let text = format!("a group did not answer at {}, but \"{}\"", clock(unhealthy), answer.summary);
    Some(Contradiction { rule: Rule::FalseHealth, text })
}

/// Judges the recoveries and the downtime in all problems of one job.
pub fn judge_problems(truth: &Truth<'_>, problems: &[&Problem]) -> Vec<Contradiction> {
    let recoveries =
        problems.iter().filter(|problem| claims_recovery(problem)).filter_map(|problem| problem.lead.until);
    let mut found: Vec<Contradiction> = recoveries.filter_map(|until| judge_recovery(truth, until.nanos())).collect();
    found.extend(judge_downtime(truth, total_downtime(problems)));
    found
}

/// A recovery is false if the job is still down once its processes have started, and the log shows that.
fn judge_recovery(truth: &Truth<'_>, recovery: i64) -> Option<Contradiction> {
    for (tick, state) in truth.ticks.iter().zip(&truth.states).filter(|(tick, _)| tick.to >= recovery) {
        match state {
            State::Starting => {}
            State::Down if tick.from < recovery + LOG_LAG => {}
            State::Down => {
                let recovery = clock(recovery);
                let down = clock(tick.from);
                let text = format!("it claims a recovery at {recovery}, but a group still did not answer at {down}");
                return Some(Contradiction { rule: Rule::FalseRecovery, text });
            }
            _ => return None,
        }
    }
    None
}

/// The time down or unknown must cover the outages that the log shows. The time down must fit into the time in which
/// the job did not answer, or seemed not to.
fn judge_downtime(truth: &Truth<'_>, claim: Availability) -> Option<Contradiction> {
    let Availability { down_seconds, unknown_seconds } = claim;
    let claimed = format!("it claims {down_seconds} s down and {unknown_seconds} s unknown");

    let shown = truth.least_time(|state| state == State::Down);
    let margin = outages(&truth.states).len() as i64 * PER_STRETCH;
    if (down_seconds + unknown_seconds) * SECOND < shown - margin {
        let text = format!("{claimed}, but the log shows {} s in which a group did not answer", shown / SECOND);
        return Some(Contradiction { rule: Rule::MissedDowntime, text });
    }

    let is_doubtful = |state| state != State::Up;
    let possible = truth.most_time(is_doubtful);
    let margin = stretches(&truth.states, is_doubtful).len() as i64 * PER_STRETCH;
    if down_seconds * SECOND > possible + margin {
        let text = format!("{claimed}, but every group answered for all but {} s", possible / SECOND);
        return Some(Contradiction { rule: Rule::InventedDowntime, text });
    }
    None
}
