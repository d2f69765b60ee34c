//! One new version after another fails, and the servers roll each back.

use super::*;
use crate::cluster::model::statuses::{DeploymentStatus, HasStatus};

/// A second attempt after a failed deploy is usual.
const FREQUENT: usize = 3;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FrequentRollbacks {
    count: usize,
    /// The time from the first rollback to the last.
    nanos: i64,
    /// The last version that was rolled back.
    version: u64,
}

impl Check for FrequentRollbacks {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "keep being rolled back", past: "kept being rolled back" }),
        ..CheckInfo::new("frequent_rollbacks")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::AtLastEvent,
        ending: Ending::WithSigns(|_| vec![EndingSign::VersionAccepted, EndingSign::JobStopped, EndingSign::Gap]),
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let rollbacks = job.tracked.rollout.rollbacks.as_deref()?;
        let series = rollbacks.series;
        if series.count < FREQUENT || job.cluster.has_passed(series.calm(), series.last) {
            return None;
        }
        found(move || {
            let symptom = FrequentRollbacks { count: series.count, nanos: series.span(), version: rollbacks.version };
            let mut deployments = job.deployments().into_iter();
            let first = deployments.find(|deployment| {
                deployment.status() == DeploymentStatus::Failed && deployment.indexes.modify >= series.first.index
            });
            Diagnosis::new(series.first, symptom)
                .magnitude(series.count)
                .last_seen(series.last)
                .about(job, first.map(JobCauseQuery::Rollout))
        })
    }

    fn words(&self, _: Tense) -> String {
        let FrequentRollbacks { count, nanos, version } = self;
        format!("was rolled back {count} times in {}, the last time from version {version}", time_span(*nanos))
    }
}
