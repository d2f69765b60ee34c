//! Notices a restart that is waiting for its group's `shutdown_delay`. The only sign of it is that the group's services
//! are missing from the catalog.
//!
//! A client deregisters the group's services, waits, registers them again, and only then signals the tasks. Until that
//! signal reaches the servers, the tasks have no new event and Nomad's checks pass.

use std::time::{Duration, Instant};

/// Nomad's servers learn of a restart less than a second after the client has signalled the tasks, which it does after
/// the group's `shutdown_delay`. If they show nothing for this long after that, the restart has not happened.
pub const SIGNAL_LAG: Duration = Duration::from_secs(5);

/// What the catalog shows about the services of an allocation's group.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Registration {
    /// The group has no `shutdown_delay`, or its services are registered.
    InOrder,
    /// No service of the group itself is visible, so a requested restart would not show during the delay.
    Invisible,
    /// The services are gone or have only just returned, so a restart has probably been requested.
    Withdrawn,
    /// The services have been gone for longer than a restart explains.
    Missing,
}

/// Remembers when the services of the present tasks were seen to be gone.
#[derive(Default)]
pub struct Absence {
    /// The start of the present absence. It is `None` while the services are registered.
    first: Option<Instant>,
    /// The last time at which the services were missing.
    last: Option<Instant>,
}

impl Absence {
    pub fn observe(&mut self, is_registered: bool, shutdown_delay: Duration, now: Instant) -> Registration {
        if is_registered {
            self.first = None;
            let is_signal_due = self.last.is_some_and(|last| now - last < SIGNAL_LAG);
            return if is_signal_due { Registration::Withdrawn } else { Registration::InOrder };
        }
        self.last = Some(now);
        let since = *self.first.get_or_insert(now);
        let is_explained = now - since <= shutdown_delay.saturating_add(SIGNAL_LAG);
        if is_explained { Registration::Withdrawn } else { Registration::Missing }
    }
}

/// Returns true if an ID in Nomad's or Consul's catalog belongs to a group service of this allocation.
pub fn is_group_service(id: &str, alloc: &str) -> bool {
    id.starts_with(&format!("_nomad-task-{alloc}-group-"))
}

#[cfg(test)]
mod tests {
    use super::Registration::{InOrder, Missing, Withdrawn};
    use super::*;

    /// Observes a group with a `shutdown_delay` of 10 s. Each pair has a second, and whether the services were
    /// registered.
    fn registrations<const N: usize>(readings: [(u64, bool); N]) -> [Registration; N] {
        let mut absence = Absence::default();
        let start = Instant::now();
        let seconds = Duration::from_secs;
        readings.map(|(second, is_registered)| absence.observe(is_registered, seconds(10), start + seconds(second)))
    }

    #[test]
    fn services_return_before_the_signal_shows() {
        let readings = [(0, true), (1, false), (10, false), (11, true), (16, true)];
        assert_eq!(registrations(readings), [InOrder, Withdrawn, Withdrawn, Withdrawn, InOrder]);
    }

    #[test]
    fn a_long_absence_is_not_a_restart() {
        assert_eq!(
            registrations([(0, false), (16, false), (30, true), (31, false)]),
            [Withdrawn, Missing, InOrder, Withdrawn]
        );
    }
}
