//! The times in which a group that had been working had nothing working.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Mark;
use super::counts::GroupTally;
use super::thresholds::SHORTEST_OUTAGE;
use crate::fsm::row::Job;

/// The groups of a service or a system job that have worked since the job began to want them.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Availability {
    groups: Vec<GroupAvailability>,
}

#[derive(Debug, Serialize, Deserialize)]
struct GroupAvailability {
    name: Arc<str>,
    wanted: i64,
    /// The current or last outage.
    outage: Option<Box<GroupOutage>>,
}

/// An unbroken time in which no allocation of a group worked.
#[derive(Debug, Serialize, Deserialize)]
pub struct GroupOutage {
    pub group: Arc<str>,
    pub since: Mark,
    pub until: Option<Mark>,
    /// How many allocations the group wanted when the outage began.
    pub wanted: i64,
    /// The working group that a new version of the job removed in favour of this one.
    pub replaced_group: Option<Arc<str>>,
}

/// Returns the groups that should have allocations working, each with their number.
fn wanted_groups<'g>(job: &'g Job, groups: &'g [GroupTally]) -> impl Iterator<Item = (&'g GroupTally, i64)> {
    let counted = groups.iter().zip(job.groups.iter()).map(|(group, spec)| match job.kind.as_str() {
        _ if job.stop || job.is_parent() => (group, 0),
        "service" => (group, spec.count),
        "system" => (group, group.nodes.len() as i64),
        _ => (group, 0),
    });
    counted.filter(|(_, wanted)| *wanted > 0)
}

impl GroupOutage {
    /// Returns true if the outage has ended, and was long enough to be listed.
    pub fn was_long(&self) -> bool {
        self.until.and_then(|until| until.elapsed(self.since)).is_some_and(|lasted| lasted >= SHORTEST_OUTAGE)
    }

    fn begin(group: &GroupTally, wanted: i64, since: Mark, replaced_group: Option<Arc<str>>) -> Box<Self> {
        Box::new(GroupOutage { group: group.name.clone(), since, until: None, wanted, replaced_group })
    }
}

impl Availability {
    /// Returns the current or last outage of each group that has had one.
    pub fn outages(&self) -> impl Iterator<Item = &GroupOutage> {
        self.groups.iter().filter_map(|group| group.outage.as_deref())
    }

    pub fn current_outages(&self) -> impl Iterator<Item = &GroupOutage> {
        self.outages().filter(|outage| outage.until.is_none())
    }

    /// Returns the outages that ended at this moment, and that were long enough to be listed.
    pub fn ended_at(&self, now: Mark) -> impl Iterator<Item = &GroupOutage> {
        self.outages().filter(move |outage| outage.until == Some(now) && outage.was_long())
    }

    /// Notes the outages that begin or end with the current counts.
    pub(super) fn follow(&mut self, job: &Job, groups: &[GroupTally], now: Mark) {
        let is_removed = |known: &mut GroupAvailability| groups.iter().all(|group| group.name != known.name);
        let removed = Vec::from_iter(self.groups.extract_if(.., is_removed));
        let is_job_down = groups.iter().all(|group| group.count.working == 0);
        self.groups.retain(|known| wanted_groups(job, groups).any(|(group, _)| group.name == known.name));
        for (group, wanted) in wanted_groups(job, groups) {
            let works = group.count.working > 0;
            let Some(known) = self.groups.iter_mut().find(|known| known.name == group.name) else {
                // A new group takes the place of a removed one if it has the same count, or if nothing else is left.
                let old = removed.iter().find(|old| !works && (is_job_down || old.wanted == wanted));
                if works || old.is_some() {
                    let outage = old.map(|old| GroupOutage::begin(group, wanted, now, Some(old.name.clone())));
                    self.groups.push(GroupAvailability { name: group.name.clone(), wanted, outage });
                }
                continue;
            };
            known.wanted = wanted;
            match known.outage.as_mut().filter(|outage| outage.until.is_none()) {
                Some(outage) if works => outage.until = Some(now),
                None if !works => known.outage = Some(GroupOutage::begin(group, wanted, now, None)),
                _ => {}
            }
        }
    }

    /// Notes the groups that are down in a snapshot. `lost_by` says by when a group lost its last working allocation,
    /// if it is known to have had one.
    pub(super) fn load(&mut self, job: &Job, groups: &[GroupTally], lost_by: impl Fn(&GroupTally) -> Option<Mark>) {
        for (group, wanted) in wanted_groups(job, groups) {
            if self.groups.iter().all(|known| known.name != group.name)
                && let Some(since) = lost_by(group)
            {
                let outage = GroupOutage::begin(group, wanted, since, None);
                self.groups.push(GroupAvailability { name: group.name.clone(), wanted, outage: Some(outage) });
            }
        }
    }
}
