//! Judges whether an allocation serves, and whether it has restarted, from the answers of Nomad and Consul.
//!
//! An allocation is *up* if its tasks run and its checks pass. It is *proven* once it has stayed up for
//! `--min-healthy-time`. Several functions take `excused`, which has the readiness checks that are allowed to fail.
//!
//! All functions are pure, and all times that they compare come from the clock of the allocation's node.

use std::time::Duration;

use jiff::Timestamp;

use crate::checks::{CONSUL_SYNC, CheckKeys, CheckResult, CheckStatus};
use crate::model::{Alloc, Group, Migrate, Provider, TaskState};
use crate::registration::Registration;
use crate::settings::{Period, Scope};

/// One failure of a check can be chance, or out of date. An allocation counts as down only if its checks keep failing
/// until their next run, and for this much longer.
const CONFIRMATION: Duration = Duration::from_secs(5);

/// Whether an allocation serves. Each variant but the first has the reason.
#[derive(Clone, Debug, PartialEq)]
pub enum Health {
    /// The allocation serves, as far as its checks can show.
    Up,
    /// Something is wrong with the allocation, but it may serve.
    Degraded(String),
    /// Results are missing or out of date.
    Unknown(String),
    /// The allocation certainly does not serve.
    Down(String),
}

impl Health {
    pub fn problem(&self) -> Option<&str> {
        match self {
            Health::Up => None,
            Health::Degraded(why) | Health::Unknown(why) | Health::Down(why) => Some(why),
        }
    }
}

/// Returns the word for an allocation that is up. Only checks can show that it is healthy.
pub fn up_word(is_checked: bool) -> &'static str {
    if is_checked { "healthy" } else { "running" }
}

/// How far the servers' view of an allocation can be trusted.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Contact {
    Steady,
    /// The allocation's client was asked and did not answer, so the view may be old.
    Silent,
    /// The client has just returned from a disconnect, and Nomad has yet to stop the allocation or its replacement.
    JustRestored,
}

/// The moment from which `--min-healthy-time` counts. The default is the start of the tasks.
#[derive(Clone, Copy, Debug, Default)]
pub struct HealthySince {
    /// The age of the tasks in the first reading that found them healthy.
    age: Duration,
    /// All checks had passed by this age of the tasks.
    passed: Duration,
}

/// Everything known about one allocation at one moment.
#[derive(Clone, Debug)]
pub struct Observation {
    pub alloc: Alloc,
    /// The group as the allocation's own version of the job defines it.
    pub group: Group,
    pub checks: Vec<CheckResult>,
    /// The readiness checks that have been seen to pass since the tasks started.
    pub passed: CheckKeys,
    /// The allocation has checks in Consul, and no Consul is configured.
    pub has_unseen_checks: bool,
    pub contact: Contact,
    pub registration: Registration,
    /// How long the tasks have run.
    pub age: Duration,
    /// How long all checks have been seen to fail.
    pub failing_for: Duration,
}

impl Observation {
    /// Returns the present health. It ignores `DeploymentStatus`, because a restart does not change that.
    pub fn health(&self, excused: &CheckKeys) -> Health {
        if let Some(health) = self.interruption() {
            return health;
        }
        let mut health = Health::Up;
        if self.registration == Registration::Missing {
            health = Health::Degraded("its services are not registered".into());
        }
        for check in self.required_checks(excused) {
            match &check.status {
                CheckStatus::Passing => {}
                CheckStatus::Unknown(why) => return Health::Unknown(why.clone()),
                CheckStatus::Failing(why) if self.fails_everywhere() => return Health::Down(why.clone()),
                CheckStatus::Failing(why) | CheckStatus::Warning(why) => health = Health::Degraded(why.clone()),
            }
        }
        health
    }

    /// Returns the health if the tasks do not run steadily, so that the results of the checks do not matter.
    pub fn interruption(&self) -> Option<Health> {
        let alloc = &self.alloc;
        if alloc.is_unreachable() {
            return Some(Health::Unknown(format!("node {} does not answer", alloc.node_name)));
        }
        if self.contact == Contact::JustRestored {
            return Some(Health::Unknown(format!("node {} has only just returned", alloc.node_name)));
        }
        if alloc.is_leaving() {
            return Some(Health::Unknown("it is leaving its node".into()));
        }
        if let Some(why) = self.why_not_running() {
            let may_serve = self.contact == Contact::Silent || alloc.tasks().any(|(_, task)| task.is_running());
            return Some(if may_serve { Health::Degraded(why) } else { Health::Down(why) });
        }
        if let Some((name, _)) = alloc.tasks().find(|(_, task)| task.is_running() && task.is_signalled()) {
            return Some(Health::Unknown(format!("task {name} is restarting")));
        }
        if self.registration == Registration::Withdrawn {
            return Some(Health::Unknown("its services are deregistered, so a restart may be under way".into()));
        }
        None
    }

    /// Returns the reason if a task that should be running is not.
    fn why_not_running(&self) -> Option<String> {
        for name in self.group.lasting_tasks() {
            match self.alloc.task(name) {
                // In a batch job, one task can have done its work while others go on.
                Some(task) if task.is_running() || task.is_done() => {}
                Some(task) => return Some(format!("task {name} is {}", task.state)),
                None => return Some(format!("task {name} has not started")),
            }
        }
        if self.running_main_tasks().next().is_none() {
            return Some("no main task runs".into());
        }
        None
    }

    /// Returns `Health::Up` if the allocation is proven: it is up, and every check has passed at or after the end of
    /// `min_healthy_time`. A result can be older than a failure, so the clock alone proves nothing.
    pub fn proven(&self, excused: &CheckKeys, since: HealthySince, min_healthy_time: Period) -> Health {
        let health = self.health(excused);
        if health != Health::Up {
            return health;
        }
        if self.age.saturating_sub(since.age) < min_healthy_time.0 {
            return Health::Degraded(format!("it has to stay up for {min_healthy_time}"));
        }
        let mut checks = self.required_checks(excused);
        if checks.any(|check| check.time.earliest.saturating_sub(since.passed) < min_healthy_time.0) {
            return Health::Degraded(format!(
                "its checks have yet to confirm that it stayed up for {min_healthy_time}"
            ));
        }
        Health::Up
    }

    /// Returns the moment of this observation, from which `--min-healthy-time` can count.
    pub fn healthy_since(&self, excused: &CheckKeys) -> HealthySince {
        let passed = self.required_checks(excused).map(|check| check.time.latest).max().unwrap_or_default();
        HealthySince { age: self.age, passed }
    }

    /// Returns how long the checks of one provider can take to confirm the health at a given moment, or zero if they
    /// cannot be seen.
    pub fn confirmation_time(&self, provider: Provider) -> Duration {
        match provider {
            Provider::Nomad => self.group.checks(provider).map(|spec| spec.check.interval()).max().unwrap_or_default(),
            Provider::Consul if self.has_unseen_checks || !self.group.has_checks(provider) => Duration::ZERO,
            Provider::Consul => self.longest_lag(),
        }
    }

    /// Returns the time after which any check has had a result, even a check that runs into its timeout.
    pub fn longest_lag(&self) -> Duration {
        if self.checks.is_empty() { Duration::ZERO } else { self.group.check_lag().saturating_add(CONSUL_SYNC) }
    }

    /// Returns the `migrate` block by which a client judges a replacement healthy or unhealthy, if the restart relies
    /// on that verdict. It does so only in place of checks that it cannot see. Only the groups of services have this
    /// block.
    pub fn verdict_rules(&self) -> Option<&Migrate> {
        if self.has_unseen_checks { self.group.migrate.as_ref() } else { None }
    }

    /// Returns for how long a requested restart would stay invisible.
    pub fn hidden_delay(&self) -> Duration {
        if self.registration == Registration::Invisible { self.group.shutdown_delay() } else { Duration::ZERO }
    }

    /// Returns true if checks confirm a [`Health::Up`]. Otherwise that only means that the tasks run.
    pub fn is_checked(&self, excused: &CheckKeys) -> bool {
        !self.has_unseen_checks && self.required_checks(excused).next().is_some()
    }

    /// Returns the keys of the readiness checks that have not been seen to pass.
    pub fn unready(&self) -> impl Iterator<Item = &String> {
        self.checks
            .iter()
            .filter(|check| check.is_readiness && !self.passed.contains(&check.key))
            .map(|check| &check.key)
    }

    /// Returns all checks except the excused readiness checks that fail.
    fn required_checks(&self, excused: &CheckKeys) -> impl Iterator<Item = &CheckResult> {
        self.checks.iter().filter(|check| {
            let fails = matches!(check.status, CheckStatus::Failing(_) | CheckStatus::Warning(_));
            !(fails && check.is_readiness && excused.contains(&check.key))
        })
    }

    fn running_main_tasks(&self) -> impl Iterator<Item = &str> {
        self.group.main_tasks().filter(|name| self.alloc.task(name).is_some_and(TaskState::is_running))
    }

    /// Returns true if every check keeps failing, and the checks leave out no task or service that could still answer.
    fn fails_everywhere(&self) -> bool {
        let has_single_task = self.group.lasting_tasks().count() == 1;
        let is_covered = |name: &str| {
            self.checks.iter().filter(|check| !check.is_readiness).any(|check| match &check.task {
                Some(task) => task == name,
                // The check of a group's service can belong to any task.
                None => has_single_task,
            })
        };
        !self.has_unseen_checks
            && self.failing_for >= self.group.check_lag().saturating_add(CONFIRMATION)
            && !self.group.has_unchecked_service()
            && self.checks.iter().all(|check| matches!(check.status, CheckStatus::Failing(_)))
            && self.running_main_tasks().all(is_covered)
    }

    /// Returns the tasks to restart that still run their old processes. `old_start` is the latest start of any task
    /// before the request, or `None` if no task had started.
    pub fn old_tasks(&self, scope: &Scope, old_start: Option<Timestamp>) -> impl Iterator<Item = (&str, &TaskState)> {
        self.alloc.tasks().filter(move |(name, task)| {
            let is_in_scope =
                if scope.tasks.is_empty() { !self.group.is_ephemeral(name) } else { scope.names_task(name) };
            let has_started_again =
                task.started_at.is_some_and(|start| old_start.is_none_or(|old_start| start > old_start));
            is_in_scope && task.is_running() && !has_started_again
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;
    use crate::checks;

    const STARTED: i64 = 1_800_000_000;

    /// Returns an observation with one check, whose result came `after` seconds after the start.
    fn observation(mode: &str, status: &str, after: i64) -> Observation {
        let started = Timestamp::from_second(STARTED).ok();
        let tasks = json!({ "srv": { "State": "running", "StartedAt": started }, "prepare": { "State": "dead" } });
        let alloc =
            from_value(json!({ "ClientStatus": "running", "DesiredStatus": "run", "TaskStates": tasks })).unwrap();
        let service = json!({ "Provider": "nomad", "Checks": [{ "Name": "alive" }] });
        let tasks = json!([{ "Name": "srv" }, { "Name": "prepare", "Lifecycle": { "Sidecar": false } }]);
        let group = from_value(json!({ "Name": "g", "Services": [service, service], "Tasks": tasks })).unwrap();
        let check = json!({ "Check": "alive", "Mode": mode, "Status": status, "Timestamp": STARTED + after });
        let checks = checks::of_nomad(&group, &[from_value(check).unwrap()], started);
        Observation {
            alloc,
            group,
            checks,
            passed: CheckKeys::new(),
            has_unseen_checks: false,
            contact: Contact::Steady,
            registration: Registration::InOrder,
            age: Duration::ZERO,
            failing_for: CONFIRMATION,
        }
    }

    #[test]
    fn only_a_result_after_the_start_proves_anything() {
        let health = |status, after| observation("healthiness", status, after).health(&CheckKeys::new());
        assert_eq!(health("success", 1), Health::Up);
        assert_eq!(health("failure", 1), Health::Down("alive is failure".into()));
        for (status, after) in [("success", 0), ("failure", -1), ("pending", 1)] {
            assert_eq!(health(status, after), Health::Unknown("alive has not run since the start".into()));
        }
    }

    #[test]
    fn only_a_pass_at_the_end_of_min_healthy_time_proves_health() {
        let none = CheckKeys::new();
        let at = |age, result| Observation {
            age: Duration::from_secs(age),
            ..observation("healthiness", "success", result)
        };
        let since = at(9, 8).healthy_since(&none);
        let is_proven =
            |age, result| at(age, result).proven(&none, since, Period(Duration::from_secs(30))) == Health::Up;
        assert_eq!([is_proven(67, 8), is_proven(39, 37), is_proven(39, 38)], [false, false, true]);
    }

    #[test]
    fn one_failure_does_not_show_that_an_allocation_is_down() {
        let seen = Observation { failing_for: Duration::ZERO, ..observation("healthiness", "failure", 1) };
        assert_eq!(seen.health(&CheckKeys::new()), Health::Degraded("alive is failure".into()));
    }

    #[test]
    fn passing_checks_do_not_outweigh_a_missing_registration() {
        let health = |registration| {
            Observation { registration, ..observation("healthiness", "success", 1) }.health(&CheckKeys::new())
        };
        assert!(matches!(health(Registration::Withdrawn), Health::Unknown(_)));
        assert!(matches!(health(Registration::Missing), Health::Degraded(_)));
    }

    #[test]
    fn the_servers_view_proves_nothing_around_a_disconnect() {
        let mut seen = Observation { contact: Contact::JustRestored, ..observation("healthiness", "success", 1) };
        assert!(matches!(seen.health(&CheckKeys::new()), Health::Unknown(_)));
        seen.alloc.task_states = None;
        seen.contact = Contact::Silent;
        assert!(matches!(seen.health(&CheckKeys::new()), Health::Degraded(_)));
    }

    #[test]
    fn a_readiness_check_counts_unless_it_is_excused() {
        let unready = observation("readiness", "failure", 1);
        let excused = ["g/alive".into()].into();
        assert_eq!(unready.health(&CheckKeys::new()), Health::Degraded("alive is failure".into()));
        assert_eq!((unready.health(&excused), unready.is_checked(&excused)), (Health::Up, false));
    }

    #[test]
    fn a_task_is_old_until_it_starts_again() {
        let seen = observation("healthiness", "success", 1);
        let scope = Scope::default();
        let old = |before| seen.old_tasks(&scope, Timestamp::from_second(before).ok()).count();
        assert_eq!((old(STARTED), old(STARTED - 1)), (1, 0));
    }
}
