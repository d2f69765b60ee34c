//! Describes the health checks of a group. Their results are not in the log, which has only what a client did because
//! of them.

#[cfg(feature = "live")]
pub mod declared;

use jiff::SignedDuration;

use crate::entry::body::details::{DeclaredCheck, DeclaredService};

/// A client may take this long to notice that a check has failed for the last time, and to stop the task.
const TIME_TO_ACT_ON_CHECK: SignedDuration = SignedDuration::from_secs(2);

/// A task that has run for this long counts as steady, even if its check could only stop it later.
const LONGEST_CHECK_WINDOW: SignedDuration = SignedDuration::from_mins(60);

/// The system that registers a service and runs its checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceRegistry {
    Nomad,
    Consul,
}

impl ServiceRegistry {
    /// Reads the `provider` of a service. The default is Consul.
    pub(super) fn of(provider: &str) -> Self {
        if provider == "nomad" { ServiceRegistry::Nomad } else { ServiceRegistry::Consul }
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub struct GroupChecks {
    pub are_in_nomad: bool,
    pub are_in_consul: bool,
    /// A task that fails its checks from its start is stopped within this time. It is `None` without `check_restart`.
    pub restart_window: Option<SignedDuration>,
}

impl GroupChecks {
    pub(super) fn of<'s, 'a: 's>(services: impl Iterator<Item = &'s DeclaredService<'a>>) -> Self {
        let mut checks = GroupChecks::default();
        for service in services.filter(|service| !service.checks.is_empty()) {
            match ServiceRegistry::of(&service.provider) {
                ServiceRegistry::Nomad => checks.are_in_nomad = true,
                ServiceRegistry::Consul => checks.are_in_consul = true,
            }
            for window in service.checks.iter().filter_map(restart_window) {
                checks.restart_window = Some(checks.restart_window.map_or(window, |longest| longest.max(window)));
            }
        }
        checks
    }

    pub fn exist(self) -> bool {
        self.are_in_nomad || self.are_in_consul
    }
}

/// Returns the time within which this check stops a task that never passes it, or `None` if it restarts no task.
fn restart_window(check: &DeclaredCheck<'_>) -> Option<SignedDuration> {
    if check.restart.limit <= 0 {
        return None;
    }
    let parts = [check.restart.grace, check.interval.saturating_mul(check.restart.limit), check.timeout];
    let window =
        parts.map(SignedDuration::from_nanos).into_iter().fold(TIME_TO_ACT_ON_CHECK, SignedDuration::saturating_add);
    Some(window.clamp(SignedDuration::ZERO, LONGEST_CHECK_WINDOW))
}
