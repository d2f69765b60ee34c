//! A periodic job with `prohibit_overlap` skips launches while an earlier run goes on.
//!
//! A skipped launch writes no entry, so the schedule has to show it.

use super::*;
use crate::fsm::row::Job;
use crate::rows::Row;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LaunchesBlocked {
    count: usize,
    /// The last part of the ID of the run that is in the way.
    run: String,
    status: String,
}

impl Check for LaunchesBlocked {
    const INFO: CheckInfo = CheckInfo {
        rank: CheckRank::Result,
        ..CheckInfo::new("launches_blocked", "launches that `prohibit_overlap` skipped, computed from the schedule")
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let (cluster, key) = (job.cluster, &job.row.key);
        let child = cluster.state.job(
            job.tracked.runs().live_launch.as_ref().filter(|_| job.row.periodic == Some(true) && !job.row.stop)?,
        )?;
        let (_, name) = child.key.id.rsplit_once('/')?;
        let launched = Timestamp::from_second(name.strip_prefix("periodic-")?.parse().ok()?).ok()?;
        let since = Mark { time: Some(launched), ..Mark::at(child.indexes.create, 0) };
        let spec = Some(job.spec()).filter(|spec| spec["Periodic"]["ProhibitOverlap"] == Row::Bool(true))?;
        let due = launches_missed::unmade_launches(job, &spec, launched);
        let mut skipped =
            due.take_while(move |time| cluster.has_passed(TIME_TO_LAUNCH, Mark { time: Some(*time), ..since }));
        skipped.next()?;
        found(move || {
            let count = 1 + skipped.take(launches_missed::MOST_COUNTED - 1).count();
            // A finished run can be started again, and blocks launches only from then on.
            let since =
                job.tracked.runs().overlap_changed.filter(|_| has_finished_before(child, cluster)).unwrap_or(since);
            let symptom = LaunchesBlocked { count, run: name.to_owned(), status: child.status.to_string() };
            let pause = cluster
                .tracker
                .scheduler
                .paused
                .as_ref()
                .filter(|_| cluster.state.allocs_of(&child.key).next().is_none());
            let diagnosis = Diagnosis::new(since, symptom)
                .extent(count)
                .effect(SymptomEffect::SkippedLaunches(count))
                .in_child(&child.key)
                .next_nomad("job status", &key.namespace, &child.key.id);
            match pause {
                Some(pause) => diagnosis.set_by(|| Some(cluster.switch(pause, scheduler_paused::SETTING))),
                None => diagnosis.about(job, JobInquiry::BlockingRun(child)),
            }
        })
    }

    fn words(&self, _: Tense) -> String {
        format!("skipped {}", launches_missed::launches(self.count))
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        Some(format!("it prohibits overlap, and {} {} still {}", self.run, tense.is(), self.status))
    }
}

fn has_finished_before(child: &Job, cluster: &ClusterView<'_>) -> bool {
    let parent = child.parent().map(|parent| cluster.health.job(&parent));
    parent.is_some_and(|parent| parent.runs().last_success > child.indexes.create)
}
