//! Entries that are in the log but cannot be applied, because the state before them is not in the evidence.
//!
//! A server keeps more entries than its oldest snapshot needs. Entries after a hole lack a state as well.

use std::ops::RangeInclusive;

use super::Subscriber;
use super::steps::stop_if_done;
use crate::evidence::{Damage, EvidenceError, Log, Scanned};
use crate::types::Index;

/// Passes the entries of `range` to the subscribers, and returns the damaged parts of the file between them.
pub(super) fn scan(
    log: &dyn Log,
    range: RangeInclusive<Index>,
    subscribers: &mut [&mut dyn Subscriber],
) -> Result<Vec<Damage>, EvidenceError> {
    let mut unreadable = Vec::new();
    let Some((_, last)) = log.bounds() else { return Ok(unreadable) };
    let range = *range.start()..=last.min(*range.end());
    if range.is_empty() || !subscribers.iter().any(|subscriber| subscriber.wants_unreplayed()) {
        return Ok(unreadable);
    }
    log.scan(range, &mut |scanned| {
        match scanned {
            Scanned::Entry(record) => {
                for subscriber in subscribers.iter_mut() {
                    subscriber.unreplayed(&record);
                }
            }
            Scanned::Damaged(damage) if damage.offset.is_some() => unreadable.push(damage),
            Scanned::Damaged(_) => {}
        }
        stop_if_done(subscribers)
    })?;
    Ok(unreadable)
}
