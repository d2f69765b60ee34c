//! When a job's deployments last came closer to their end.

use crate::doctor::Mark;
use crate::fsm::row::{Deployment, DeploymentGroup};

#[derive(Debug, Default)]
pub struct Rollout {
    /// When the newest deployment began, or was resumed.
    pub started: Mark,
    /// When an allocation last became healthy, or the waiting for one began. That can be in an earlier deployment.
    pub progressed: Mark,
    /// The last deployment ended with allocations that never became healthy, and nothing was rolled back.
    is_unfinished: bool,
}

fn total(deployment: &Deployment, number: fn(&DeploymentGroup) -> i64) -> i64 {
    deployment.groups.iter().map(|(_, group)| number(group)).fold(0, i64::saturating_add)
}

fn progress(deployment: &Deployment) -> i64 {
    total(deployment, |group| group.healthy.saturating_add(group.promoted.into()))
}

impl Rollout {
    pub(super) fn note(&mut self, before: Option<&Deployment>, after: &Deployment, now: Mark) {
        if after.status == "running" && before.is_none_or(|before| before.status != "running") {
            self.started = now;
            if before.is_some() || !self.is_unfinished {
                self.progressed = now;
            }
        }
        if progress(after) > before.map_or(0, progress) {
            self.progressed = now;
        }
        if after.is_terminal() && before.is_some_and(|before| !before.is_terminal()) {
            self.is_unfinished = total(after, |group| group.placed) > total(after, |group| group.healthy)
                && after.status != "successful"
                && !after.description.contains("rolling back");
        }
    }

    /// `last` is the newest deployment in a snapshot.
    pub(super) fn load(&mut self, last: &Deployment, submitted: Mark, now: Mark) {
        self.started = self.started.max_by_entry(submitted);
        if self.progressed == Mark::default() {
            let written = Some(Mark::at(last.indexes.modify, last.modify_time)).filter(|at| at.time.is_some());
            self.progressed = if progress(last) == 0 { self.started } else { written.unwrap_or(now).at_the_latest() };
        }
    }
}
