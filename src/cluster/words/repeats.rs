//! Describes the repeats of an act that a history folds into one line, and decides which durations are alike enough
//! for that.

use super::time_span;
use crate::cluster::acts::Stamp;

const LENGTH_LIMITS_IN_SECONDS: [i64; 3] = [60, 600, 3600];

/// Rounds a length down to 0, a minute, ten minutes or an hour. Repeats must agree in this value, so that a long outage
/// never hides among short ones.
pub(crate) fn length_class(seconds: i64) -> i64 {
    LENGTH_LIMITS_IN_SECONDS.into_iter().rfind(|limit| *limit <= seconds).unwrap_or(0)
}

/// The kinds of object in which the repeats of an act can differ.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum InstanceKind {
    Allocation,
    Deployment,
    Evaluation,
    Node,
    Run,
}

impl InstanceKind {
    fn plural_phrase(self, number: usize) -> String {
        match self {
            InstanceKind::Allocation => format!("in {number} allocations"),
            InstanceKind::Deployment => format!("in {number} deployments"),
            InstanceKind::Evaluation => format!("in {number} evaluations"),
            InstanceKind::Node => format!("on {number} nodes"),
            InstanceKind::Run => format!("in {number} runs"),
        }
    }
}

/// The acts that one line of a history covers.
#[derive(Default)]
pub(crate) struct RepeatCount {
    /// The count includes the first act.
    pub times: usize,
    /// How many different allocations, runs or the like the acts name.
    pub instances: usize,
    pub instance_kind: Option<InstanceKind>,
    /// How long the acts lasted in all, if they are shortfalls.
    pub total_nanos: Option<i64>,
    pub last: Stamp,
}

/// Returns the text that follows the sentence of the first act, such as ` (3 times in 5 min, the last at entry 90)`.
pub(crate) fn repeats(count: &RepeatCount, first: Stamp) -> String {
    let mut text = format!("{} times", count.times);
    if let Some((first, last)) = first.time.zip(count.last.time)
        && let Ok(nanos) = i64::try_from(last.time.duration_since(first.time).as_nanos())
    {
        text += &format!(" in {}", time_span(nanos));
    }
    if let Some(nanos) = count.total_nanos {
        text += &format!(", for {} in all", time_span(nanos));
    }
    if count.instances > 1
        && let Some(kind) = count.instance_kind
    {
        text += &format!(", {}", kind.plural_phrase(count.instances));
    }
    format!(" ({text}, the last at entry {})", count.last.index)
}
