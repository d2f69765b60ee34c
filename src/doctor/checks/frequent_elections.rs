//! The servers keep electing a new leader.

use super::*;
use crate::doctor::tracker::elections::LONGEST_GAP;
use crate::words::time_span;

/// Restarting three servers in turn can take three elections, and five servers five.
const TO_MENTION: usize = 4;
const TOLERATED: usize = 5;

pub struct FrequentElections;

impl Check for FrequentElections {
    fn name(&self) -> &'static str {
        "frequent_elections"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "four leader elections, each within 5 minutes of the last",
            severity: ManualSeverity::WarningIf("there were at most five"),
        }
    }

    fn servers<'e>(&self, cluster: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        let elections = cluster.tracker.elections.filter(|elections| elections.count >= TO_MENTION)?;
        if cluster.has_passed(elections.longest_gap.saturating_mul(3).clamp(MINUTE, LONGEST_GAP), elections.last) {
            return None;
        }
        symptom(move || {
            let within = time_span(elections.last.since(elections.first).unwrap_or(0));
            let text = move |t: Tense| {
                format!("{} changing their leader: {} elections in {within}", t.pick("keep", "kept"), elections.count)
            };
            Diagnosis::error(elections.first, text)
                .warning_if(elections.count <= TOLERATED)
                .extent(elections.count)
                .next("nomad operator raft list-peers")
        })
    }
}
