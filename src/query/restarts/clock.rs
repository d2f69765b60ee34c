//! The clocks of client nodes. Events carry the client's clock; how far off it is shows where a
//! report arrives: the server stamps it with its own.

use std::collections::HashMap;

use super::Moment;
use crate::fsm::id::Id;

pub(super) const SECOND: i64 = 1_000_000_000;

/// A report is on its way for up to about a second: clients gather updates for a fifth of one, and
/// wait for a busy server. A node whose fastest report seems quicker or slower than this has a
/// clock that is off.
const USUAL: std::ops::RangeInclusive<i64> = -SECOND..=3 * SECOND;

/// How long the fastest reports take.
const LATENCY: i64 = SECOND * 3 / 10;

#[derive(Debug, Default)]
pub(super) struct Clocks {
    /// The smallest difference seen between the server's time of a report and the newest event in it.
    fastest: HashMap<Id, i64>,
    /// How often the correction of a node has changed.
    pub corrections: u64,
}

impl Clocks {
    pub(super) fn retain(&mut self, keep: impl Fn(&Id) -> bool) {
        self.fastest.retain(|node, _| keep(node));
    }

    /// Notes a report: the server took it at `server`, its newest event is of `client`.
    pub(super) fn note(&mut self, node: &Id, server: i64, client: i64) {
        let delay = server.saturating_sub(client);
        let before = self.correction(node);
        self.fastest.entry(node.clone()).and_modify(|d| *d = delay.min(*d)).or_insert(delay);
        self.corrections += u64::from(self.correction(node) != before);
    }

    /// What is to be added to the node's times to come to the server's; `None` where its clock is right.
    pub(super) fn correction(&self, node: &Id) -> Option<i64> {
        let delay = *self.fastest.get(node)?;
        (!USUAL.contains(&delay)).then(|| delay.saturating_sub(LATENCY))
    }

    /// The latest time by the server's clock at which an event can have happened: no report arrives before its event.
    pub(super) fn latest(&self, node: &Id, time: i64) -> Option<i64> {
        Some(time.saturating_add(*self.fastest.get(node)?).saturating_add(LATENCY))
    }

    /// A moment by the node's clock as the server's clock would have it.
    pub(super) fn moment(&self, node: &Id, at: Moment) -> Moment {
        Moment { time: at.time.map(|time| self.corrected(node, time)), ..at }
    }

    pub(super) fn corrected(&self, node: &Id, time: i64) -> i64 {
        time.saturating_add(self.correction(node).unwrap_or(0))
    }
}
