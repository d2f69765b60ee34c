//! The servers keep electing a new leader.

use super::*;

/// Restarting three servers in turn can take three elections.
const FEWEST_ELECTIONS: usize = 4;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FrequentElections {
    count: usize,
    /// The time from the first election to the last.
    nanos: i64,
}

impl Check for FrequentElections {
    const INFO: CheckInfo = CheckInfo::new("frequent_elections");
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::AfterTimeout,
        reload: None,
    };

    fn servers<'e>(cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let elections = cluster.tracker.elections.filter(|elections| elections.count >= FEWEST_ELECTIONS)?;
        if cluster.has_passed(elections.calm(), elections.last) {
            return None;
        }
        found(move || {
            Diagnosis::new(elections.first, FrequentElections { count: elections.count, nanos: elections.span() })
                .effect(SymptomEffect::Elections(elections.count))
                .magnitude(elections.count)
                .next_nomad("operator raft list-peers", "", "")
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!(
            "{} changing their leader: {} elections in {}",
            tense.pick("keep", "kept"),
            self.count,
            time_span(self.nanos)
        )
    }
}
