//! A node keeps going down and coming back.

use super::*;

/// So many times in a row, at most [`LONGEST_GAP`] apart.
const TIMES: usize = 3;
const LONGEST_GAP: i64 = 10 * MINUTE;

pub struct NodeFlapping;

impl Check for NodeFlapping {
    fn name(&self) -> &'static str {
        "node_flapping"
    }

    fn node<'e>(&self, node: NodeView<'e>) -> Option<Symptom<'e>> {
        let silences: Vec<Mark> = node.tracked.silences().collect();
        let streak = silences.chunk_by(|a, b| b.since(*a).is_some_and(|gap| gap <= LONGEST_GAP)).last()?;
        let (first, last, times) = (*streak.first()?, *streak.last()?, streak.len());
        let longest = streak.iter().zip(streak.iter().skip(1)).filter_map(|(a, b)| b.since(*a)).max()?;
        if times < TIMES || node.cluster.has_passed(longest.saturating_mul(3).clamp(MINUTE, LONGEST_GAP), last) {
            return None;
        }
        symptom(move || {
            let within = crate::words::time_span(last.since(first).unwrap_or(0));
            Diagnosis::error(first, format!("is flapping: it went down {times} times in {within}"))
                .extent(times)
                .because(move || causes::nodes::silence(node, first.index))
        })
    }
}
