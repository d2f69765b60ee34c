//! A node keeps going down and coming back.

use super::*;

/// A node flaps once it has gone down this many times in one series.
const FEWEST_FAILURES: usize = 3;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeFlapping {
    /// How often the node went down.
    count: usize,
    /// The time from the first of these failures to the last.
    nanos: i64,
    /// True if the series may have begun before the evidence does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_partial: bool,
}

impl Check for NodeFlapping {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "are flapping", past: "were flapping" }),
        family: CheckFamily::Heartbeats(Silence::Repeated),
        ..CheckInfo::new("node_flapping")
    };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::UpTo(NODE_FAILURES.longest_gap),
        end_in_gap: EndInGap::Within,
        ending: Ending::AfterTimeout,
        reload: None,
    };

    fn node<'e>(node: CheckedNode<'e>) -> Option<LazyDiagnosis<'e>> {
        let series = node.cluster.health.node_contacts.last_series(&node.row.id)?;
        if series.count < FEWEST_FAILURES || node.cluster.has_passed(series.calm(), series.last) {
            return None;
        }
        found(move || {
            let symptom =
                NodeFlapping { count: series.count, nanos: series.span(), is_partial: series.first.or_earlier };
            Diagnosis::new(series.first, symptom)
                .effect(SymptomEffect::failures(series))
                .magnitude(series.count)
                .set_by(move || Some(nodes::missed_heartbeat(node.into(), series.first)))
        })
    }

    fn words(&self, tense: Tense) -> String {
        let bound = if self.is_partial { "at least " } else { "" };
        format!("{} flapping: it went down {bound}{} times in {}", tense.is(), self.count, time_span(self.nanos))
    }
}
