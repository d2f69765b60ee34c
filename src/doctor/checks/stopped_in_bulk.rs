//! Somebody stopped several working services at once. The log cannot show whether that was meant.

use super::*;
use crate::cluster::acts::operations::StopMethod;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StoppedInBulk {
    pub method: StopMethod,
    /// The evidence shows that some of the purged jobs were working, but not that this one was.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::doctor) is_unconfirmed: bool,
}

impl Check for StoppedInBulk {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "were taken down while working", past: "were taken down while working" }),
        ..CheckInfo::new("stopped_in_bulk")
    };

    fn run<'e>(object: CheckedObject<'e>, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let key = match object {
            CheckedObject::Job(job) => &job.row.key,
            CheckedObject::RemovedJob(key) => key,
            _ => return None,
        };
        let stop = cluster.tracker.stops.in_burst(key).filter(|stop| !cluster.has_passed(BULK_STOP_MEMORY, stop.at))?;
        found(move || {
            Diagnosis::new(stop.at, StoppedInBulk { method: stop.method, is_unconfirmed: stop.is_unconfirmed }).set_by(
                move || {
                    let change = match stop.method {
                        StopMethod::Stopped => ActChange::Stopped,
                        StopMethod::Purged => ActChange::Deleted,
                        StopMethod::ScaledToZero => ActChange::Scaled { changes: stop.changes.clone() },
                    };
                    Some(cluster.act(stop.at, stop.by.as_ref(), ChangedObject::Job(key.clone()), change))
                },
            )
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
