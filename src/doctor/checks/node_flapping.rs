//! A node keeps going down and coming back.

use super::*;

pub const NAME: &str = "node_flapping";

/// So many times in a row, at most [`LONGEST_GAP`] apart.
const TIMES: usize = 3;
const LONGEST_GAP: i64 = 10 * MINUTE;

pub struct NodeFlapping;

impl Check for NodeFlapping {
    fn name(&self) -> &'static str {
        NAME
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a node that went down three times, each within 10 minutes of the last",
            severity: ManualSeverity::Error,
        }
    }

    fn of_several(&self, tense: Tense) -> Option<&'static str> {
        Some(tense.pick("are flapping", "were flapping"))
    }

    fn node<'e>(&self, node: CheckedNode<'e>) -> Option<Symptom<'e>> {
        let silences: Vec<Mark> = node.tracked.silences().collect();
        let streak = silences.chunk_by(|a, b| b.since(*a).is_some_and(|gap| gap <= LONGEST_GAP)).last()?;
        let (first, last, times) = (*streak.first()?, *streak.last()?, streak.len());
        let longest = streak.iter().zip(streak.iter().skip(1)).filter_map(|(a, b)| b.since(*a)).max()?;
        if times < TIMES || node.cluster.has_passed(longest.saturating_mul(3).clamp(MINUTE, LONGEST_GAP), last) {
            return None;
        }
        symptom(move || {
            let within = crate::words::time_span(last.since(first).unwrap_or(0));
            Diagnosis::error(first, move |t| format!("{} flapping: it went down {times} times in {within}", t.is()))
                .extent(times)
                .because(move || causes::nodes::silence(node, first.index))
        })
    }
}
