//! Judges what the results of Nomad's and Consul's checks prove about an allocation's present processes.
//!
//! The last result of a check can still be that of the process before a restart. So each result gets a status and a
//! time, which counts from the start of the tasks. All functions are pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;

use crate::consul::{AllocHealth, CheckOrigin, ConsulStatus, ExpectedCheck, OnUpdate, SeenCheck};
use crate::model::{Check, Group, Provider};
use crate::reporter::excerpt;
use crate::secrets;

/// How long a Consul agent may take to pass a result on to its servers.
pub const CONSUL_SYNC: Duration = Duration::from_secs(2);
const OUTPUT_BYTES: usize = 200;

/// A set of checks, each identified by its [`CheckResult::key`].
pub type CheckKeys = BTreeSet<String>;

/// What a check shows about the present process. Each variant but the first has the reason.
#[derive(Clone, Debug, PartialEq)]
pub enum CheckStatus {
    Passing,
    /// Something is wrong, but the service may answer.
    Warning(String),
    Failing(String),
    /// There is no result, or it may be that of an earlier process.
    Unknown(String),
}

/// The period in which a check has produced a result, counted from the start of the tasks.
#[derive(Clone, Copy, Debug, Default)]
pub struct ResultTime {
    pub earliest: Duration,
    pub latest: Duration,
}

#[derive(Clone, Debug)]
pub struct CheckResult {
    /// The key identifies the check across the allocations of a job.
    pub key: String,
    /// The task is `None` for a service of the group.
    pub task: Option<String>,
    /// The check has `on_update = "ignore"`.
    pub is_readiness: bool,
    pub status: CheckStatus,
    pub time: ResultTime,
    /// If the check fails, this is more than a single failure: Consul has called it critical, or it has failed again.
    pub is_confirmed: bool,
}

/// The first failure of each check that has failed ever since, by [`CheckResult::key`].
#[derive(Default)]
pub struct FirstFailures(BTreeMap<String, ResultTime>);

impl FirstFailures {
    /// Takes the next results of an allocation, and confirms those that repeat a failure.
    pub fn confirm(&mut self, checks: &mut [CheckResult]) {
        let earlier = std::mem::take(&mut self.0);
        for check in checks.iter_mut().filter(|check| matches!(check.status, CheckStatus::Failing(_))) {
            let first = earlier.get(&check.key).copied().unwrap_or(check.time);
            check.is_confirmed |= check.time.earliest > first.latest;
            self.0.insert(check.key.clone(), first);
        }
    }
}

impl CheckResult {
    fn missing(why: String) -> CheckResult {
        CheckResult {
            key: String::new(),
            task: None,
            is_readiness: false,
            status: CheckStatus::Unknown(why),
            time: ResultTime::default(),
            is_confirmed: false,
        }
    }
}

/// Judges the results of the checks that Nomad runs itself. `started` is the start of the tasks by the clock of the
/// allocation's node, which also gives the times of the results.
pub fn of_nomad(group: &Group, checks: &[Check], started: Option<Timestamp>) -> Vec<CheckResult> {
    let lasting = checks.iter().filter(|check| !group.is_ephemeral(&check.task));
    let mut results: Vec<_> = lasting.map(|check| nomad_result(group, check, checks, started)).collect();
    // Identical checks share one result, so only checks with different names are sure to have separate results.
    let expected = group.checks(Provider::Nomad).map(|spec| &spec.check.name).collect::<BTreeSet<_>>().len();
    let missing = expected.saturating_sub(results.len());
    if missing > 0 {
        results.push(CheckResult::missing(format!("{missing} of {expected} checks have no result")));
    }
    results
}

fn nomad_result(group: &Group, check: &Check, all_checks: &[Check], started: Option<Timestamp>) -> CheckResult {
    let name = &check.check;
    // The result of the old process stays until the next check. Results have whole seconds.
    let is_stale = started.is_some_and(|time| check.timestamp <= time.as_second());
    let status = if is_stale || check.status == "pending" {
        CheckStatus::Unknown(format!("{name} has not run since the start"))
    } else if check.status == "success" {
        CheckStatus::Passing
    } else {
        CheckStatus::Failing(describe(group, name, &check.status, &check.output))
    };
    // A result that several services share names any one of them, so the key has the service only where it is needed.
    let is_ambiguous = all_checks.iter().filter(|other| other.check == *name && other.mode == check.mode).count() > 1;
    let service = if is_ambiguous { format!("{}/", check.service) } else { String::new() };
    let seconds = started.map_or(0, |time| check.timestamp.saturating_sub(time.as_second()));
    let time = Duration::from_secs(seconds.try_into().unwrap_or(0));
    CheckResult {
        key: format!("{}/{service}{name}", group.name),
        task: if check.task.is_empty() { None } else { Some(check.task.clone()) },
        is_readiness: check.mode == "readiness",
        status,
        time: ResultTime { earliest: time, latest: time },
        is_confirmed: false,
    }
}

/// Judges the results of Consul's checks.
///
/// These results have no time, and a new registration proves nothing: Nomad registers a group's services again before
/// it ends the old process, and not at all when one task restarts. So a result counts once the tasks' `age` covers a
/// run of the check, or if the check has recovered. `was_critical` has the IDs of the checks that were critical at some
/// time since the tasks started.
pub fn of_consul(
    group: &Group,
    health: &AllocHealth<'_>,
    age: Duration,
    was_critical: &BTreeSet<String>,
) -> Vec<CheckResult> {
    let relevant = health.seen.iter().filter(|seen| matters_to_restart(seen));
    let mut results: Vec<_> = relevant.map(|seen| consul_result(group, seen, age, was_critical)).collect();
    for ExpectedCheck { service, name, .. } in &health.unseen {
        results.push(CheckResult::missing(format!(
            "Consul has no check {name} of {service}, or its token cannot read it, or it is in another datacenter or \
             Consul namespace"
        )));
    }
    results
}

fn consul_result(group: &Group, seen: &SeenCheck<'_>, age: Duration, was_critical: &BTreeSet<String>) -> CheckResult {
    let check = &seen.result;
    let lag = seen.declarations.iter().filter_map(|declared| Some(declared.spec?.lag())).max().unwrap_or_default();
    let lag = lag.saturating_add(CONSUL_SYNC);
    let has_run = age >= lag;
    // A pass without output is only the check's `initial_status`.
    let has_recovered = was_critical.contains(&check.id) && !check.output.is_empty();
    let is_passing = check.passes() || (check.status == ConsulStatus::Warning && seen.has(OnUpdate::IgnoreWarnings));
    let name = format!("Consul's check {}", check.name);
    let problem = || describe(group, &name, check.status.name(), &check.output);
    // Maintenance and the checks of a node say nothing about the allocation's processes.
    let is_about_process = matches!(seen.origin(), CheckOrigin::Job | CheckOrigin::Sidecar);
    let status = if is_passing && (has_run || has_recovered) {
        CheckStatus::Passing
    } else if is_passing {
        CheckStatus::Unknown(format!("{name} may not have run since the start"))
    } else if !has_run {
        CheckStatus::Unknown(problem())
    } else if check.status == ConsulStatus::Critical && is_about_process {
        CheckStatus::Failing(problem())
    } else {
        CheckStatus::Warning(problem())
    };
    CheckResult {
        key: format!("{}/{}/{}", group.name, check.service_name, check.name),
        task: seen.task().map(str::to_owned),
        is_readiness: seen.has(OnUpdate::Ignore),
        status,
        time: ResultTime { earliest: age.saturating_sub(lag), latest: age },
        // Without output, the check may only have been registered again.
        is_confirmed: !check.output.is_empty(),
    }
}

/// A node whose check only warns still serves, and an ephemeral task is not expected to serve.
fn matters_to_restart(seen: &SeenCheck<'_>) -> bool {
    match seen.origin() {
        CheckOrigin::Node => seen.result.status == ConsulStatus::Critical,
        CheckOrigin::Job => seen.declarations.iter().any(|check| check.is_lasting),
        CheckOrigin::Sidecar | CheckOrigin::Service => true,
    }
}

fn describe(group: &Group, name: &str, status: &str, output: &str) -> String {
    match output.trim() {
        "" => format!("{name} is {status}"),
        output => format!("{name} is {status}: {}", excerpt(&secrets::hide(output, group), OUTPUT_BYTES)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_pass_in_consul_can_be_as_old_as_the_failures_that_it_hides() {
        let spec = json!({ "Name": "alive", "Interval": 10_000_000_000_u64, "FailuresBeforeCritical": 3 });
        let group: Group = from_value(json!({ "Services": [{ "Name": "web", "Checks": [spec] }] })).unwrap();
        let check = json!({ "CheckID": "_nomad-check-c", "Node": "oak", "Name": "alive", "ServiceID": "web",
                            "ServiceName": "web", "Status": "passing" });
        let health = AllocHealth::of(&group.consul_services(), &[from_value(check).unwrap()]);
        let time = of_consul(&group, &health, Duration::from_secs(100), &BTreeSet::new())[0].time;
        assert_eq!((time.earliest.as_secs(), time.latest.as_secs()), (68, 100));
    }

    #[test]
    fn a_pass_in_consul_counts_only_if_it_is_of_the_new_process() {
        let spec = json!({ "Name": "alive", "Interval": 10_000_000_000_u64, "FailuresBeforeCritical": 3 });
        let group: Group =
            from_value(json!({ "Services": [{ "Name": "web-${NOMAD_ALLOC_INDEX}", "Checks": [spec] }] })).unwrap();
        let passes = |service: &str, output: &str, age: u64, was_critical: &str| {
            let check = json!({ "CheckID": "_nomad-check-c", "Node": "oak", "Name": "alive", "ServiceID": service,
                                "ServiceName": service, "Status": "passing", "Output": output });
            let health = AllocHealth::of(&group.consul_services(), &[from_value(check).unwrap()]);
            let was_critical = [format!("_nomad-check-{was_critical}")].into();
            let results = of_consul(&group, &health, Duration::from_secs(age), &was_critical);
            results.iter().all(|result| result.status == CheckStatus::Passing)
        };
        assert!(!passes("web-0", "200 OK", 29, ""));
        assert!(passes("web-0", "200 OK", 32, ""));
        assert!(passes("web-0", "200 OK", 1, "c"));
        assert!(!passes("web-0", "", 1, "c"));
        assert!(!passes("other", "200 OK", 32, ""));
    }
}
