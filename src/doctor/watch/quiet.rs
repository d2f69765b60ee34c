//! The time that has passed since the last entry of a followed log. It trusts no clock but the follower's own.

use std::time::{Duration, Instant};

use crate::cluster::health::Mark;

/// A leader writes an entry every minute. After a longer silence the server may be down or cut off, and its log no
/// longer shows that nothing has happened.
const LONGEST_SILENCE: Duration = Duration::from_secs(90);

#[derive(Clone, Copy)]
pub(super) struct QuietClock {
    last: Mark,
    /// When the last entry was read.
    grew: Instant,
    /// When the last entry with a time was read. Before Nomad 1.3, few entries have one.
    timed: Instant,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct QuietTime {
    /// The time since the last entry with a time was read.
    pub passed: Duration,
    /// The part of it in which the cluster is known to have been quiet.
    pub known: Duration,
}

impl QuietClock {
    /// Returns how long the log has been quiet. `last` is its last entry, with the last time that any entry had.
    pub fn read(clock: &mut Option<Self>, last: Mark, now: Instant) -> QuietTime {
        let clock = clock.get_or_insert(QuietClock { last, grew: now, timed: now });
        if clock.last.index != last.index {
            clock.grew = now;
        }
        if clock.last.time != last.time {
            clock.grew = now;
            clock.timed = now;
        }
        clock.last = last;
        let passed = now.duration_since(clock.timed);
        QuietTime { passed, known: passed.min(clock.grew.duration_since(clock.timed) + LONGEST_SILENCE) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Index;

    #[test]
    fn entries_without_a_time_keep_the_count_going_and_a_long_silence_proves_nothing() {
        let start = Instant::now();
        let mut clock = None;
        let mut read = |index, nanos, seconds| {
            let quiet =
                QuietClock::read(&mut clock, Mark::at(Index(index), nanos), start + Duration::from_secs(seconds));
            [quiet.passed.as_secs(), quiet.known.as_secs()]
        };
        assert_eq!(read(1, 1, 0), [0, 0]);
        assert_eq!(read(2, 1, 60), [60, 60]);
        assert_eq!(read(2, 1, 600), [600, 150]);
        assert_eq!(read(3, 2, 601), [0, 0]);
    }
}
