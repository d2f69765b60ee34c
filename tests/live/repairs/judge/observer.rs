//! Finds out from Nomad's API which allocations of a pool work, and when that has stopped changing.

use std::collections::BTreeMap;

use serde_json::Value;

use super::pool::Pool;
use super::results::{DeploymentState, GroupCounts, Observation};
use super::world::LATEST_CRASH;
use crate::agent::text;
use crate::fleet::plan::MAIN_TASK;

/// A task works once it has run for this many seconds, so a task between two crashes never does.
const STEADY_AFTER: u32 = LATEST_CRASH + 6;
/// A pool has settled if no task that works has started or ended for this many seconds.
pub const SETTLED_AFTER: u32 = STEADY_AFTER + 12;

/// The time for which a task has run without a restart.
struct Uptime {
    seconds: u32,
    /// The allocation as the API last listed it.
    row: Value,
}

#[derive(Default)]
pub struct Observer {
    /// The keys consist of the allocation's ID and the task's start.
    running: BTreeMap<String, Uptime>,
    /// The seconds since the last act, and since a task that works started or ended.
    pub quiet_seconds: u32,
}

impl Observer {
    /// Takes in the pool's allocations, once in each simulated second.
    pub fn watch(&mut self, rows: &[&Value]) {
        self.quiet_seconds += 1;
        let mut earlier = std::mem::take(&mut self.running);
        for &row in rows {
            let task = &row["TaskStates"][MAIN_TASK];
            if row["DesiredStatus"] != "run" || task["State"] != "running" {
                continue;
            }
            let key = [text(row, "ID"), text(task, "StartedAt")].concat();
            let seconds = earlier.remove(&key).map_or(0, |uptime| uptime.seconds + 1);
            if seconds >= STEADY_AFTER {
                self.quiet_seconds = self.quiet_seconds.min(seconds);
            }
            self.running.insert(key, Uptime { seconds, row: row.clone() });
        }
        if earlier.values().any(|ended| ended.seconds >= STEADY_AFTER) {
            self.quiet_seconds = 0;
        }
    }

    pub fn observe(&self, pool: &Pool<'_>) -> Observation {
        let mut observation = Observation { deployment: state_of(&pool.deployment()), ..Observation::default() };
        for id in &pool.jobs {
            let job = pool.get(&format!("job/{id}"));
            for group in job["TaskGroups"].as_array().unwrap() {
                observation.groups.insert(format!("{id}.{}", text(group, "Name")), self.count(&job, group));
            }
        }
        for id in &pool.maintenance {
            let node = pool.get(&format!("node/{id}"));
            if node["SchedulingEligibility"] == "ineligible" {
                observation.maintenance.insert(text(&node, "Name").to_owned());
            }
        }
        observation
    }

    fn count(&self, job: &Value, group: &Value) -> GroupCounts {
        let wanted = if job["Stop"] == true { 0 } else { group["Count"].as_u64().unwrap() };
        let mut counts = GroupCounts { wanted, working: 0, up_to_date: 0 };
        for Uptime { seconds, row } in self.running.values() {
            if *seconds >= STEADY_AFTER && row["JobID"] == job["ID"] && row["TaskGroup"] == group["Name"] {
                counts.working += 1;
                counts.up_to_date += u64::from(row["JobVersion"] == job["Version"]);
            }
        }
        counts
    }
}

fn state_of(deployment: &Value) -> DeploymentState {
    match text(deployment, "Status") {
        "" | "successful" | "cancelled" => DeploymentState::Done,
        "failed" => DeploymentState::Failed,
        "paused" => DeploymentState::Paused,
        _ if text(deployment, "StatusDescription").contains("manual promotion") => DeploymentState::Unpromoted,
        _ => DeploymentState::Running,
    }
}
