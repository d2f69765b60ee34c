//! The only trace of a restart that waits for its group's `shutdown_delay`.
//!
//! A client deregisters the group's services, waits, registers them again, and only then signals the tasks. Until that
//! signal reaches the servers, the tasks have no new event and Nomad's checks pass.

use std::time::{Duration, Instant};

/// Nomad's servers learn of a restart less than a second after it began, which is after the group's `shutdown_delay`.
/// If nothing is visible for this long after that, it did not happen.
pub const LOOK: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Registration {
    /// The group has no `shutdown_delay`, or its services are registered.
    InOrder,
    /// No service of the group itself is visible, so a requested restart would not show during the delay.
    Invisible,
    /// A restart has been requested.
    Withdrawn,
    /// The services have been gone for longer than a restart explains.
    Missing,
}

/// When the services of the present tasks were seen to be gone.
#[derive(Default)]
pub struct Absence {
    first: Option<Instant>,
    last: Option<Instant>,
}

impl Absence {
    pub fn observe(&mut self, is_registered: bool, shutdown_delay: Duration, now: Instant) -> Registration {
        if is_registered {
            self.first = None;
            let is_signal_due = self.last.is_some_and(|last| now - last < LOOK);
            return if is_signal_due { Registration::Withdrawn } else { Registration::InOrder };
        }
        self.last = Some(now);
        let is_explained = now - *self.first.get_or_insert(now) <= shutdown_delay.saturating_add(LOOK);
        if is_explained { Registration::Withdrawn } else { Registration::Missing }
    }
}

/// Whether an ID in Nomad's or Consul's catalog is that of a group service of this allocation.
pub fn is_group_service(id: &str, alloc: &str) -> bool {
    id.starts_with(&format!("_nomad-task-{alloc}-group-"))
}

#[cfg(test)]
mod tests {
    use super::Registration::{InOrder, Missing, Withdrawn};
    use super::*;

    /// With a `shutdown_delay` of 10 s, and a look at each of these seconds.
    fn seen<const N: usize>(looks: [(u64, bool); N]) -> [Registration; N] {
        let mut absence = Absence::default();
        let start = Instant::now();
        let seconds = Duration::from_secs;
        looks.map(|(second, is_registered)| absence.observe(is_registered, seconds(10), start + seconds(second)))
    }

    #[test]
    fn services_return_before_the_signal_shows() {
        let looks = [(0, true), (1, false), (10, false), (11, true), (16, true)];
        assert_eq!(seen(looks), [InOrder, Withdrawn, Withdrawn, Withdrawn, InOrder]);
    }

    #[test]
    fn a_long_absence_is_not_a_restart() {
        assert_eq!(seen([(0, false), (16, false), (30, true), (31, false)]), [Withdrawn, Missing, InOrder, Withdrawn]);
    }
}
