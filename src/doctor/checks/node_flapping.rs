//! A node keeps going down and coming back.

use super::*;
use crate::health::series::EventSeries;

/// A node flaps once it has gone down this many times in one series.
const TIMES: usize = 3;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeFlapping {
    count: usize,
    nanos: i64,
}

impl Check for NodeFlapping {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "are flapping", past: "were flapping" }),
        hiding_time: HidingTime::UpTo(NODE_FAILURES.longest_gap),
        family: CheckFamily::Heartbeats,
        ..CheckInfo::new("node_flapping")
    };

    fn node<'e>(node: CheckedNode<'e>) -> Option<LazyDiagnosis<'e>> {
        let series = EventSeries::last_of(node.tracked.silences(), NODE_FAILURES)?;
        if series.count < TIMES || node.cluster.has_passed(series.calm(), series.last) {
            return None;
        }
        found(move || {
            Diagnosis::new(series.first, NodeFlapping { count: series.count, nanos: series.span() })
                .effect(SymptomEffect::failures(series))
                .extent(series.count)
                .set_by(move || nodes::silence(node, series.first.index))
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} flapping: it went down {} times in {}", tense.is(), self.count, time_span(self.nanos))
    }
}
