//! Somebody stopped several working services at once. The log cannot show whether that was meant.

use super::*;
use crate::cluster::acts::operations::StopMethod;
use crate::doctor::cluster::tracker::stops::ServiceStop;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StoppedInBulk {
    method: StopMethod,
    /// True if the evidence shows that some of the purged jobs were working, but not that this one was.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_unconfirmed: bool,
}

impl Check for StoppedInBulk {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "were taken down while working", past: "were taken down while working" }),
        ..CheckInfo::new("stopped_in_bulk")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSigns(|_| vec![EndingSign::JobStarted]),
        reload: Some(reload),
    };

    fn run<'e>(object: CheckedObject<'e>, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let key = match object {
            CheckedObject::Job(job) => &job.row.key,
            CheckedObject::RemovedJob(key) => key,
            _ => return None,
        };
        let stop = cluster.tracker.stops.in_burst(key).filter(|stop| !cluster.has_passed(BULK_STOP_MEMORY, stop.at))?;
        found(move || {
            let symptom = StoppedInBulk { method: stop.method, is_unconfirmed: stop.is_unconfirmed };
            Diagnosis::new(stop.at, symptom).set_by(move || {
                let change = match stop.method {
                    StopMethod::Stopped => ActChange::Stopped,
                    StopMethod::Purged => ActChange::Deleted,
                    StopMethod::ScaledToZero => ActChange::Scaled { changes: stop.changes.clone() },
                };
                Some(cluster.act(stop.at, stop.by.as_ref(), ChangedObject::Job(key.clone()), change))
            })
        })
    }

    fn words(&self, _: Tense) -> String {
        let done = match self.method {
            StopMethod::Stopped => "stopped",
            StopMethod::Purged => "purged",
            StopMethod::ScaledToZero => "scaled to 0",
        };
        if self.is_unconfirmed {
            return format!("was {done} together with other services, and may have been working");
        }
        format!("was {done} while it was working, together with other services")
    }
}

impl Symptom {
    /// Returns true for a job that was stopped with other services, and that is not known to have been working.
    pub fn is_unconfirmed_stop(&self) -> bool {
        matches!(self, Symptom::StoppedInBulk(stop) if stop.is_unconfirmed)
    }
}

/// A snapshot shows neither that the job was working, nor that other jobs were stopped with it.
fn reload(recorded: RecordedSymptom<'_>, tracker: &mut Tracker) {
    let &Symptom::StoppedInBulk(StoppedInBulk { method, is_unconfirmed }) = recorded.symptom else { return };
    let changes = match recorded.act.map(|act| &act.change) {
        Some(ActChange::Scaled { changes }) => changes.clone(),
        _ => Vec::new(),
    };
    let stop =
        ServiceStop { at: recorded.since, by: recorded.sender, method, changes, is_in_burst: true, is_unconfirmed };
    tracker.stops.reload(recorded.object, stop, recorded.state);
}
