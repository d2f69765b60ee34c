//! The words for the repeats that a line of a table stands for.

use super::time_span;
use crate::acts::Stamp;

#[derive(Default)]
pub(crate) struct RepeatCount {
    /// The count includes the first act.
    pub times: usize,
    /// How many different allocations, runs or the like the acts name, and the singular noun for those.
    pub instances: Option<(usize, &'static str)>,
    /// How long the acts lasted in all, if they are shortfalls.
    pub total_nanos: Option<i64>,
    pub last: Stamp,
}

/// Returns what follows the sentence of the first act.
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
    match count.instances {
        Some((number @ 2.., "node")) => text += &format!(", on {number} nodes"),
        Some((number @ 2.., noun)) => text += &format!(", in {number} {noun}s"),
        _ => {}
    }
    format!(" ({text}, the last at entry {})", count.last.index)
}
