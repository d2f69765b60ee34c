//! Bounds on the number of a job's allocations that worked at each time.
//!
//! The bounds differ while the rows leave room for doubt: between an event and its report, while an allocation is being
//! stopped or its node is out of contact, and if its health checks may have failed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::facts::{AllocFacts, Facts, JobFacts, RowHistory};

/// A problem may leave out this many seconds after the job was first registered.
const FIRST_START: f64 = 90.0;

pub type Period = Range<f64>;

#[derive(Clone, Copy, Default)]
pub struct WorkingCount {
    pub least: i64,
    pub most: i64,
    /// The upper bound without the allocations that never passed their checks, and that Nomad then called unhealthy.
    pub most_healthy: i64,
    /// `None` for a system job, because no row says how many nodes fit it.
    pub wanted: Option<i64>,
}

/// A time in which no row of the job changed.
pub struct Stretch {
    pub period: Period,
    pub is_first_start: bool,
    /// The groups that want allocations.
    pub groups: BTreeMap<String, WorkingCount>,
}

impl Stretch {
    /// Returns the count of a group or of the whole job, unless it wants nothing.
    pub fn count(&self, group: Option<&str>) -> Option<WorkingCount> {
        if let Some(group) = group {
            return self.groups.get(group).copied();
        }
        self.groups.values().copied().reduce(|sum, one| WorkingCount {
            least: sum.least + one.least,
            most: sum.most + one.most,
            most_healthy: sum.most_healthy + one.most_healthy,
            wanted: sum.wanted.zip(one.wanted).map(|(sum, one)| sum + one),
        })
    }

    /// The periods must not overlap.
    pub fn seconds_in(&self, periods: &[Period]) -> f64 {
        periods.iter().map(|one| (one.end.min(self.period.end) - one.start.max(self.period.start)).max(0.0)).sum()
    }
}

pub fn stretches(job: &JobFacts, facts: &Facts) -> Vec<Stretch> {
    let mut indexes: BTreeSet<_> = job.rows.0.keys().copied().collect();
    for alloc in job.allocs.values() {
        indexes.extend(alloc.0.keys());
        if let Some(node) = facts.nodes.get(&alloc.first().row.node_id.to_string()) {
            indexes.extend(node.0.keys());
        }
    }
    let mut stretches = Vec::new();
    for &index in &indexes {
        let (Some(row), Some(start)) = (job.rows.at(index).filter(|row| !row.stop), facts.time(index)) else {
            continue;
        };
        let end = indexes.range(index + 1..).next().and_then(|next| facts.time(*next)).unwrap_or(f64::MAX);
        let settled = facts.time(row.indexes.create.0).unwrap_or(start) + FIRST_START;
        let allocs: Vec<_> = job.allocs.values().filter_map(|alloc| AllocBounds::at(alloc, index, facts)).collect();
        let mut cuts: Vec<_> = allocs.iter().map(|alloc| alloc.valid_until).chain([start, settled, end]).collect();
        cuts.retain(|cut| (start..=end).contains(cut));
        cuts.sort_by(f64::total_cmp);
        cuts.dedup();
        for cut in cuts.windows(2) {
            let groups = row.groups.iter().filter(|group| group.count > 0).map(|group| {
                let wanted = (row.kind == "service").then_some(group.count);
                (group.name.to_string(), count_group(&allocs, &group.name, wanted, cut[0]))
            });
            stretches.push(Stretch {
                period: cut[0]..cut[1],
                is_first_start: cut[0] < settled,
                groups: groups.collect(),
            });
        }
    }
    stretches
}

fn count_group(allocs: &[AllocBounds<'_>], group: &str, wanted: Option<i64>, time: f64) -> WorkingCount {
    let own = allocs.iter().filter(|alloc| *alloc.now.row.task_group == *group);
    let sure = own.clone().filter(|alloc| alloc.works && time < alloc.valid_until);
    let possible = own.filter(|alloc| alloc.may_work || time >= alloc.valid_until);
    let capped = |count: usize| wanted.unwrap_or(i64::MAX).min(count as i64);
    WorkingCount {
        least: capped(sure.map(|alloc| &alloc.now.slot).collect::<BTreeSet<_>>().len()),
        most: capped(possible.clone().count()),
        most_healthy: capped(possible.filter(|alloc| !alloc.is_unhealthy).count()),
        wanted,
    }
}

struct AllocBounds<'a> {
    now: &'a AllocFacts,
    works: bool,
    may_work: bool,
    is_unhealthy: bool,
    /// The time of the first event that its client has yet to report.
    valid_until: f64,
}

impl<'a> AllocBounds<'a> {
    fn at(history: &'a RowHistory<AllocFacts>, index: u64, facts: &Facts) -> Option<Self> {
        let now = history.at(index)?;
        let row = &now.row;
        if row.client_status == "complete" || row.client_status == "failed" {
            return None;
        }
        let later = history.0.range(index + 1..).filter_map(|(_, later)| later.as_ref());
        let report = later.clone().find(|later| later.event_times != now.event_times);
        let events = report.iter().flat_map(|report| &report.event_times);
        let valid_until = events.filter(|time| !now.event_times.contains(time)).copied().fold(f64::MAX, f64::min);
        let verdict =
            history.values().find(|one| one.row.deployment_id == row.deployment_id && one.healthy().is_some());
        let is_healthy = verdict.map_or(row.deployment_id.is_empty(), |verdict| verdict.healthy() == Some(true));
        let is_doubtful = !is_healthy || history.values().any(|one| one.has_doubtful_past);
        let node = facts.nodes.get(&row.node_id.to_string()).and_then(|node| node.at(index));
        let is_ready = node.is_some_and(|node| node.is_ready);
        let is_unseen = row.client_status == "unknown" || (row.client_status == "lost" && report.is_some());
        Some(AllocBounds {
            now,
            works: now.is_running() && now.do_all_tasks_run && !row.is_terminal() && is_ready && !is_doubtful,
            may_work: now.is_running() || is_unseen,
            is_unhealthy: !is_healthy && verdict.is_some_and(|verdict| verdict.is_running() && !verdict.has_restarted),
            valid_until,
        })
    }
}
