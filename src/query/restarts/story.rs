//! Lists the steps of one restart, entry by entry, as `-attach` would have shown them in the command's early design.

use serde::Serialize;

use super::json::rfc3339;
use super::{Member, Moment, Recorded, Restart};
use crate::types::{Index, Term};

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RestartStep {
    pub index: Index,
    pub term: Term,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<String>,
    /// The number of the batch, counted from 1. It is `None` for a step of the whole restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub batch: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alloc: Option<String>,
    pub what: String,
}

/// Returns the steps of a restart in order of their entries, and within one entry in order of time.
pub fn story(restart: &Restart) -> Vec<RestartStep> {
    story_with(restart, [])
}

/// The steps of a restart in log order, including those in `more`, which concern the restart as a whole.
pub(super) fn story_with(restart: &Restart, more: impl IntoIterator<Item = (Moment, String)>) -> Vec<RestartStep> {
    let mut steps: Vec<_> = more.into_iter().map(|(at, what)| (at, None, None, what)).collect();
    for (i, batch) in restart.batches.iter().enumerate() {
        for member in &batch.members {
            let of_member = member_steps(member).into_iter();
            steps.extend(of_member.map(|(at, what)| (at, Some(i + 1), Some(member.alloc.to_string()), what)));
        }
    }
    for Recorded { at, status, restarted } in &restart.recorded {
        let what = match restarted.len() {
            0 => format!("recorded as {status}"),
            1 => format!("recorded as {status}, 1 allocation restarted"),
            n => format!("recorded as {status}, {n} allocations restarted"),
        };
        steps.push((*at, None, None, what));
    }
    steps.sort_by_key(|(at, ..)| (at.index, at.time));
    let step = |(Moment { index, term, time, .. }, batch, alloc, what)| RestartStep {
        index,
        term,
        time: time.map(rfc3339),
        batch,
        alloc,
        what,
    };
    steps.into_iter().map(step).collect()
}

fn member_steps(member: &Member) -> Vec<(Moment, String)> {
    let mut steps = Vec::new();
    let mut add = |moment: Option<Moment>, what: String| {
        if let Some(moment) = moment {
            steps.push((moment, what));
        }
    };
    let new = member.replacement.as_ref().map(ToString::to_string).unwrap_or_default();
    if member.is_stop {
        add(Some(member.asked), "asked to stop".into());
        add(member.planned, if new.is_empty() { "stopped by a plan".into() } else { format!("replaced by {new}") });
        add(member.down, "ended".into());
        add(member.back, format!("{new} runs"));
        add(member.healthy, format!("{new} is healthy"));
    } else {
        add(Some(member.asked), "asked to restart".into());
        add(member.down, "its tasks ended".into());
        add(member.back, "runs again".into());
    }
    if member.failed {
        let last = member.down.or(member.planned).unwrap_or(member.asked);
        steps.push((last, "did not come back".into()));
    }
    steps
}
