//! Finds out whether `--replace` would move an allocation to another version of the job, which a restart must never do.
//!
//! A replacement gets the job's latest version. Every stop also causes an evaluation, with which Nomad can go on with
//! an abandoned rollout in any group. `docs/nomad/scheduler.md` has the details.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use crate::http::Error;
use crate::model::{Alloc, Deployment};
use crate::reading::JobState;
use crate::source::Source;

/// Nomad changes these fields of a job by itself, or for every version.
const BOOKKEEPING: [&str; 11] = [
    "CreateIndex",
    "JobModifyIndex",
    "ModifyIndex",
    "NomadTokenID",
    "Stable",
    "Status",
    "StatusDescription",
    "Stop",
    "SubmitTime",
    "Version",
    "VersionTag",
];
/// These fields of a group concern only its count.
const COUNT_FIELDS: [&str; 2] = ["Count", "Scaling"];
/// In these maps, an empty value differs from a missing one.
const USER_DATA: [&str; 3] = ["Config", "Env", "Meta"];

/// Everything that one version of a job says about one group, apart from its count.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Definition {
    /// The job without its groups. All groups of one version share it.
    job: Arc<Value>,
    group: Arc<Value>,
}

impl Definition {
    /// Returns the definition of each group, given the job's JSON.
    pub fn of_groups(mut job: Value) -> Vec<Definition> {
        let Some(Value::Array(groups)) = job.get_mut("TaskGroups").map(Value::take) else { return Vec::new() };
        let job = Arc::new(without(job, &BOOKKEEPING));
        groups
            .into_iter()
            .map(|group| Definition { job: Arc::clone(&job), group: Arc::new(without(group, &COUNT_FIELDS)) })
            .collect()
    }
}

/// Removes `keys` from an object. At every depth, it also removes the fields that are not set, because a newer Nomad
/// adds such fields to the next version of a job.
fn without(mut value: Value, keys: &[&str]) -> Value {
    match &mut value {
        Value::Object(fields) => {
            for (key, field) in fields.iter_mut() {
                if !USER_DATA.contains(&key.as_str()) {
                    *field = without(field.take(), &[]);
                }
            }
            fields.retain(|key, field| !keys.contains(&key.as_str()) && is_set(field));
        }
        Value::Array(items) => {
            for item in items {
                *item = without(item.take(), &[]);
            }
        }
        _ => {}
    }
    value
}

fn is_set(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(is_true) => *is_true,
        Value::Number(number) => number.as_u64() != Some(0),
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
    }
}

/// Says whether all allocations that may serve have the latest version of the job.
pub enum Rollout {
    /// No request of this restart can move an allocation that may serve to another version.
    Stable,
    /// Nomad itself is moving allocations to the latest version, and this many are left.
    UnderWay { outdated: usize },
    /// Outdated allocations remain, and a stop or an evaluation could make Nomad replace them.
    Abandoned(MixedVersions),
}

/// Allocations that may serve run other versions than the latest, and Nomad is not changing that.
pub struct MixedVersions {
    pub running: BTreeSet<u64>,
    latest: u64,
}

impl Rollout {
    /// Finds the state of the rollout. `outdated` has the allocations whose definition is not the latest.
    ///
    /// An evaluation starts a deployment, which stops allocations and can end with a new version of the job. So this
    /// reads the evaluations, the deployment, the allocations and the job again in that order. A rollout then cannot
    /// pass unnoticed between two answers.
    pub fn read(
        source: &dyn Source,
        state: &JobState,
        outdated: &[&Alloc],
        mut may_serve: impl FnMut(&Alloc) -> Result<bool, Error>,
    ) -> Result<Rollout, Error> {
        if outdated.is_empty() {
            return Ok(Rollout::Stable);
        }
        let job = &state.job;
        let under_way = Rollout::UnderWay { outdated: outdated.len() };
        if source.evaluations(&job.id)?.iter().any(|evaluation| evaluation.is_imminent(&state.allocs))
            || source.deployment(&job.id)?.as_ref().is_some_and(Deployment::is_active)
        {
            return Ok(under_way);
        }
        let later_allocs = source.allocs(&job.id)?;
        let is_unchanged = |alloc: &&Alloc| {
            later_allocs
                .iter()
                .any(|later| later.id == alloc.id && later.job_version == alloc.job_version && later.stays())
        };
        if !outdated.iter().all(is_unchanged) || source.job(&job.id)?.is_none_or(|later| later.version != job.version) {
            return Ok(under_way);
        }
        let mut running = BTreeSet::new();
        for alloc in outdated {
            if !running.contains(&alloc.job_version) && may_serve(alloc)? {
                running.insert(alloc.job_version);
            }
        }
        if running.is_empty() {
            return Ok(Rollout::Stable);
        }
        Ok(Rollout::Abandoned(MixedVersions { running, latest: job.version }))
    }
}

impl MixedVersions {
    pub fn problem(&self) -> String {
        let running: Vec<String> = self.running.iter().map(u64::to_string).collect();
        format!(
            "--replace could move allocations from version {} to version {}, which Nomad has not finished deploying",
            running.join(" and "),
            self.latest
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_count_and_other_groups_may_differ() {
        let job = |version: u64, count: u64, image: &str, meta: Value| {
            let groups = json!([{ "Count": count }, { "Count": 1, "Tasks": [{ "Config": { "image": image } }] }]);
            Definition::of_groups(json!({ "Version": version, "Meta": meta, "TaskGroups": groups }))
        };
        let first = job(0, 2, "web:1", Value::Null);
        assert_eq!(first, job(1, 5, "web:1", json!({})));
        let updated = job(1, 2, "web:2", Value::Null);
        assert_eq!([first[0] == updated[0], first[1] == updated[1]], [true, false]);
        assert_ne!(first[0], job(1, 2, "web:1", json!({ "retry": "" }))[0]);
    }
}
