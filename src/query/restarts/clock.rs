//! Estimates how far the clock of each client node is off. A task event has the client's time, and the report that
//! carries it has the server's time. The smallest difference between the two shows the offset.

use std::collections::HashMap;

use super::Moment;
use crate::fsm::id::Id;

pub(super) const SECOND: i64 = 1_000_000_000;

/// A report takes up to about a second to arrive, because clients gather updates for 200 ms and can
/// wait for a busy server. A node whose fastest report seems quicker or slower than this has a
/// clock that is off.
const USUAL_DELAY: std::ops::RangeInclusive<i64> = -SECOND..=3 * SECOND;

/// The time that the fastest reports take to arrive.
const LATENCY: i64 = SECOND * 3 / 10;

#[derive(Debug, Default)]
pub(super) struct Clocks {
    /// The smallest difference seen between the server's time of a report and the newest event in it.
    fastest: HashMap<Id, i64>,
    /// The number of times that the correction of any node has changed.
    pub corrections: u64,
}

impl Clocks {
    pub(super) fn retain(&mut self, keep: impl Fn(&Id) -> bool) {
        self.fastest.retain(|node, _| keep(node));
    }

    /// Notes a report. `server` is the time at which the server received it, and `client` the time of its newest event.
    pub(super) fn note(&mut self, node: &Id, server: i64, client: i64) {
        let delay = server.saturating_sub(client);
        let before = self.correction(node);
        self.fastest.entry(node.clone()).and_modify(|d| *d = delay.min(*d)).or_insert(delay);
        self.corrections += u64::from(self.correction(node) != before);
    }

    /// Returns what to add to the node's times to get the server's, or `None` if its clock is right.
    pub(super) fn correction(&self, node: &Id) -> Option<i64> {
        let delay = *self.fastest.get(node)?;
        (!USUAL_DELAY.contains(&delay)).then(|| delay.saturating_sub(LATENCY))
    }

    /// The latest time by the server's clock at which an event can have happened: no report arrives before its event.
    pub(super) fn latest(&self, node: &Id, time: i64) -> Option<i64> {
        Some(time.saturating_add(*self.fastest.get(node)?).saturating_add(LATENCY))
    }

    /// Converts a moment from the node's clock to the server's.
    pub(super) fn moment(&self, node: &Id, at: Moment) -> Moment {
        Moment { time: at.time.map(|time| self.corrected(node, time)), ..at }
    }

    pub(super) fn corrected(&self, node: &Id, time: i64) -> i64 {
        time.saturating_add(self.correction(node).unwrap_or(0))
    }
}
