//! Does an allocation serve, and did it restart? Pure functions over what Nomad and Consul answered.
//!
//! All times compared here come from the clock of the allocation's own node.

use std::time::Duration;

use jiff::Timestamp;

use crate::checks::{CONSUL_SYNC, CheckKeys, CheckResult, Verdict};
use crate::model::{Alloc, Group, Migrate, Provider, TaskState};
use crate::registration::Registration;
use crate::settings::{Period, Scope};

/// One failed check can be a hiccup, or out of date. It has to fail for its next run and this much longer.
const CONFIRMATION: Duration = Duration::from_secs(5);

/// Each variant but the first has the reason.
#[derive(Clone, Debug, PartialEq)]
pub enum Health {
    /// It serves, as far as the group has checks.
    Up,
    /// Something is wrong with it, but it may serve.
    Degraded(String),
    /// Results are missing or out of date.
    Unknown(String),
    /// Proven not to serve.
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

/// The word for an allocation that is up. Only checks can show health.
pub fn up_word(is_checked: bool) -> &'static str {
    if is_checked { "healthy" } else { "running" }
}

/// How far the servers' view of an allocation can be trusted.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Contact {
    Steady,
    /// Its client was asked and did not answer, so the view may be old.
    Silent,
    /// Its client has just returned from a disconnect, and Nomad has yet to stop it or its replacement.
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
    /// As in the allocation's own version of the job.
    pub group: Group,
    pub checks: Vec<CheckResult>,
    /// The readiness checks seen to pass since its tasks started.
    pub passed: CheckKeys,
    /// It has checks in Consul, and no Consul is configured.
    pub has_unseen_checks: bool,
    pub contact: Contact,
    pub registration: Registration,
    /// How long its tasks have run.
    pub age: Duration,
    /// How long all of its checks have been seen to fail.
    pub failing_for: Duration,
}

impl Observation {
    /// `excused` are readiness checks that may fail. `DeploymentStatus` is of no use: a restart does not change it.
    pub fn health(&self, excused: &CheckKeys) -> Health {
        if let Some(health) = self.interruption() {
            return health;
        }
        let mut health = Health::Up;
        if self.registration == Registration::Missing {
            health = Health::Degraded("its services are not registered".into());
        }
        for check in self.gates(excused) {
            match &check.verdict {
                Verdict::Passing => {}
                Verdict::Unknown(why) => return Health::Unknown(why.clone()),
                Verdict::Failing(why) if self.fails_everywhere() => return Health::Down(why.clone()),
                Verdict::Failing(why) | Verdict::Warning(why) => health = Health::Degraded(why.clone()),
            }
        }
        health
    }

    /// Returns its health if its tasks do not run steadily, so that the results of its checks do not matter.
    pub fn interruption(&self) -> Option<Health> {
        let Observation { alloc, group, .. } = self;
        if alloc.is_unreachable() {
            return Some(Health::Unknown(format!("node {} does not answer", alloc.node_name)));
        }
        if self.contact == Contact::JustRestored {
            return Some(Health::Unknown(format!("node {} has only just returned", alloc.node_name)));
        }
        if alloc.is_leaving() {
            return Some(Health::Unknown("it is leaving its node".into()));
        }
        // In a batch job, one task can have done its work while others go on.
        let idle = group.lasting_tasks().find_map(|name| match alloc.task(name) {
            Some(task) if task.is_running() || task.is_done() => None,
            Some(task) => Some(format!("task {name} is {}", task.state)),
            None => Some(format!("task {name} has not started")),
        });
        let idle = idle.or_else(|| self.running_main_tasks().next().is_none().then(|| "no main task runs".into()));
        if let Some(why) = idle {
            let may_serve = self.contact == Contact::Silent || alloc.tasks().any(|(_, task)| task.is_running());
            return Some(if may_serve { Health::Degraded(why) } else { Health::Down(why) });
        }
        if let Some((name, _)) = alloc.tasks().find(|(_, task)| task.is_running() && task.is_signalled()) {
            return Some(Health::Unknown(format!("task {name} is restarting")));
        }
        (self.registration == Registration::Withdrawn)
            .then(|| Health::Unknown("its services are deregistered, so a restart may be under way".into()))
    }

    /// The one rule for a proven allocation: it is up, and every check has passed at or after the end of `least`.
    /// A result outlives the health that it reports, so the clock alone proves nothing.
    pub fn proven(&self, excused: &CheckKeys, since: HealthySince, least: Period) -> Health {
        let health = self.health(excused);
        if health != Health::Up {
            return health;
        }
        if self.age.saturating_sub(since.age) < least.0 {
            return Health::Degraded(format!("it has to stay up for {least}"));
        }
        if self.gates(excused).any(|check| check.time.earliest.saturating_sub(since.passed) < least.0) {
            return Health::Degraded(format!("its checks have yet to confirm that it stayed up for {least}"));
        }
        Health::Up
    }

    /// Begins `--min-healthy-time` with this observation.
    pub fn healthy_since(&self, excused: &CheckKeys) -> HealthySince {
        let passed = self.gates(excused).map(|check| check.time.latest).max().unwrap_or_default();
        HealthySince { age: self.age, passed }
    }

    /// Returns how long the checks of one provider can take to confirm a moment, or zero if they cannot be seen.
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

    /// Returns the rules of the client's verdict on a replacement, if that verdict counts. It counts only in place of
    /// checks that nobody else can see. Nomad gives only the groups of services such rules.
    pub fn verdict_rules(&self) -> Option<&Migrate> {
        if self.has_unseen_checks { self.group.migrate.as_ref() } else { None }
    }

    /// For how long a requested restart would leave no trace.
    pub fn hidden_delay(&self) -> Duration {
        if self.registration == Registration::Invisible { self.group.shutdown_delay() } else { Duration::ZERO }
    }

    /// Whether checks stand behind [`Health::Up`].
    pub fn is_checked(&self, excused: &CheckKeys) -> bool {
        !self.has_unseen_checks && self.gates(excused).next().is_some()
    }

    /// The keys of its readiness checks that have not been seen to pass.
    pub fn unready(&self) -> impl Iterator<Item = &String> {
        self.checks
            .iter()
            .filter(|check| check.is_readiness && !self.passed.contains(&check.key))
            .map(|check| &check.key)
    }

    fn gates(&self, excused: &CheckKeys) -> impl Iterator<Item = &CheckResult> {
        self.checks.iter().filter(|check| {
            let fails = matches!(check.verdict, Verdict::Failing(_) | Verdict::Warning(_));
            !(fails && check.is_readiness && excused.contains(&check.key))
        })
    }

    fn running_main_tasks(&self) -> impl Iterator<Item = &str> {
        self.group.main_tasks().filter(|name| self.alloc.task(name).is_some_and(TaskState::is_running))
    }

    /// Whether every check keeps failing, and the checks leave out no task or service that could still answer.
    fn fails_everywhere(&self) -> bool {
        let is_alone = self.group.lasting_tasks().count() == 1;
        let is_covered = |name: &str| {
            self.checks
                .iter()
                .any(|check| !check.is_readiness && check.task.as_ref().map_or(is_alone, |task| task == name))
        };
        !self.has_unseen_checks
            && self.failing_for >= self.group.check_lag().saturating_add(CONFIRMATION)
            && !self.group.has_unchecked_service()
            && self.checks.iter().all(|check| matches!(check.verdict, Verdict::Failing(_)))
            && self.running_main_tasks().all(is_covered)
    }

    /// The tasks to restart that still run the process they had at `before`.
    pub fn old_tasks(&self, scope: &Scope, before: Option<Timestamp>) -> impl Iterator<Item = (&str, &TaskState)> {
        self.alloc.tasks().filter(move |(name, task)| {
            let is_meant = if scope.tasks.is_empty() { !self.group.is_brief(name) } else { scope.names_task(name) };
            is_meant && task.is_running() && task.started_at <= before
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;
    use crate::checks;

    const STARTED: i64 = 1_800_000_000;

    /// With one check whose result came `after` seconds after the start.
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
    fn only_a_pass_at_the_end_of_the_time_proves_it() {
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
    fn one_failure_does_not_prove_it_down() {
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
