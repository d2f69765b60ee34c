//! A periodic job with `prohibit_overlap` skips launches while an earlier run goes on.
//!
//! A skipped launch writes no entry, so the schedule has to show it.

use jiff::Timestamp;

use super::*;
use crate::acts::schedule::launches_after;
use crate::doctor::causes::tasks::untried_parent;
use crate::doctor::causes::versions::SCHEDULE;
use crate::rows::Row;

/// Up to so many skipped launches may be what `prohibit_overlap` is there for.
const TOLERATED: usize = 2;
const MOST_COUNTED: usize = 100;
/// The time that the leader may take to launch.
const LEEWAY: i64 = SECOND;

pub struct LaunchesBlocked;

impl Check for LaunchesBlocked {
    fn name(&self) -> &'static str {
        "launches_blocked"
    }

    fn job<'e>(&self, job: &'e JobView<'e>) -> Option<Symptom<'e>> {
        let (cluster, key) = (job.cluster, &job.row.key);
        let child = cluster
            .state
            .job(job.tracked.live_launch.as_ref().filter(|_| job.row.periodic == Some(true) && !job.row.stop)?)?;
        let (_, name) = child.key.id.rsplit_once('/')?;
        let launched = Timestamp::from_second(name.strip_prefix("periodic-")?.parse().ok()?).ok()?;
        let since = Mark { time: Some(launched), ..Mark::at(child.indexes.create, 0) };
        let spec = Some(job.spec()).filter(|spec| spec["Periodic"]["ProhibitOverlap"] == Row::Bool(true))?;
        // Before the last update, another schedule may have applied.
        let updated = Mark::at(job.row.job_modify_index, spec.int("SubmitTime")).time.unwrap_or(launched);
        let due = launches_after(&spec["Periodic"], launched.max(updated));
        let mut skipped = due.take_while(move |time| cluster.has_passed(LEEWAY, Mark { time: Some(*time), ..since }));
        skipped.next()?;
        symptom(move || {
            let count = 1 + skipped.take(MOST_COUNTED - 1).count();
            let launches = match count {
                1 => "1 launch".to_owned(),
                MOST_COUNTED => format!("at least {count} launches"),
                _ => format!("{count} launches"),
            };
            Diagnosis::error(
                since,
                format!("skipped {launches}: it prohibits overlap, and {name} is still {}", child.status),
            )
            .extent(count)
            .warning_if(count <= TOLERATED)
            .because(move || untried_parent(cluster, key, &job.row.groups.first()?.name, &SCHEDULE, since.index))
            .in_child(&child.key)
            .next_nomad("job status", &key.namespace, &child.key.id)
        })
    }
}
