//! A periodic job with `prohibit_overlap` skips launches while an earlier run goes on.
//!
//! A skipped launch writes no entry, so the schedule has to show it.

use jiff::Timestamp;

use super::*;
use crate::doctor::causes::tasks::untried_parent;
use crate::doctor::causes::versions::SCHEDULE;
use crate::fsm::row::Job;
use crate::rows::Row;

/// Up to so many skipped launches may be what `prohibit_overlap` is there for.
const TOLERATED: usize = 2;
/// The time that the leader may take to launch.
const LEEWAY: i64 = SECOND;

pub struct LaunchesBlocked;

impl Check for LaunchesBlocked {
    fn name(&self) -> &'static str {
        "launches_blocked"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "launches that `prohibit_overlap` skipped, computed from the schedule",
            severity: ManualSeverity::WarningIf("at most two were"),
        }
    }

    fn rank(&self) -> CheckRank {
        CheckRank::Result
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let (cluster, key) = (job.cluster, &job.row.key);
        let child = cluster
            .state
            .job(job.tracked.live_launch.as_ref().filter(|_| job.row.periodic == Some(true) && !job.row.stop)?)?;
        let (_, name) = child.key.id.rsplit_once('/')?;
        let launched = Timestamp::from_second(name.strip_prefix("periodic-")?.parse().ok()?).ok()?;
        let since = Mark { time: Some(launched), ..Mark::at(child.indexes.create, 0) };
        let spec = Some(job.spec()).filter(|spec| spec["Periodic"]["ProhibitOverlap"] == Row::Bool(true))?;
        let due = launches_missed::unmade_launches(job, &spec, launched);
        let mut skipped = due.take_while(move |time| cluster.has_passed(LEEWAY, Mark { time: Some(*time), ..since }));
        skipped.next()?;
        symptom(move || {
            let count = 1 + skipped.take(launches_missed::MOST_COUNTED - 1).count();
            let launches = launches_missed::launches(count);
            // A finished run can be started again, and blocks launches only from then on.
            let since = job.tracked.overlap_changed.filter(|_| has_finished_before(child, cluster)).unwrap_or(since);
            let text = move |t: Tense| {
                format!("skipped {launches}: it prohibits overlap, and {name} {} still {}", t.is(), child.status)
            };
            let pause = cluster
                .tracker
                .scheduler
                .paused
                .as_ref()
                .filter(|_| cluster.state.allocs_of(&child.key).next().is_none());
            Diagnosis::error(since, text)
                .extent(count)
                .warning_if(count <= TOLERATED)
                .because(move || match pause {
                    Some(pause) => Some(cluster.switch(pause, scheduler_paused::SETTING)),
                    None => untried_parent(cluster, key, &job.row.groups.first()?.name, &SCHEDULE, since.index),
                })
                .in_child(&child.key)
                .next_nomad("job status", &key.namespace, &child.key.id)
        })
    }
}

fn has_finished_before(child: &Job, cluster: &ClusterView<'_>) -> bool {
    let parent = child.parent().map(|parent| cluster.tracker.job(&parent));
    parent.is_some_and(|parent| parent.last_success > child.indexes.create)
}
