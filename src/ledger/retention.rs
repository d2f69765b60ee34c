//! Decides when the retention runs, and how far it removes entries. `store/tables.rs` says what it does to each table.

use std::str::FromStr;

use jiff::{SignedDuration, Span, SpanRelativeTo, Timestamp};
use rusqlite::{Connection, Result};

use super::store;
use super::unrecorded::Unrecorded;
use crate::types::Index;

/// How far back a ledger reaches, counted from its last entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention(SignedDuration);

impl FromStr for Retention {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // Somebody who means six months by `6m` must not lose all but six minutes.
        if is_number_with_m(text) {
            return Err(format!("invalid period {text:?}: m could mean minutes or months; try 30min or 180d"));
        }
        let span = text.parse::<Span>().ok();
        let period = span.and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()).ok());
        let period = period.filter(SignedDuration::is_positive);
        period.map(Retention).ok_or_else(|| format!("invalid period {text:?}; try 90d, 52w, 12h or 30min"))
    }
}

/// Returns true for a single number with the unit `m`, such as `6m`, `+6M` or `1.5m`. In `1h30m`, the unit is clear.
fn is_number_with_m(text: &str) -> bool {
    let Some(number) = text.trim().strip_suffix(['m', 'M']) else { return false };
    // A period can have a decimal comma.
    number.trim_end().replace(',', ".").parse::<f64>().is_ok()
}

/// Applies a retention period in steps, because each one rewrites a row for every live job.
pub(super) struct Pruner {
    period: SignedDuration,
    /// The next step waits until the log has reached this time.
    due: Timestamp,
}

impl Pruner {
    pub(super) fn new(retention: Retention) -> Self {
        Pruner { period: retention.0, due: Timestamp::MIN }
    }

    pub(super) fn prune(&mut self, conn: &Connection) -> Result<()> {
        let Some(newest) = store::times::newest(conn)? else { return Ok(()) };
        // A leader whose clock is far ahead must not empty the ledger.
        let now = newest.min(Timestamp::now());
        if now < self.due {
            return Ok(());
        }
        let step = (self.period / 100).clamp(SignedDuration::from_mins(1), SignedDuration::from_hours(1));
        self.due = now.checked_add(step.min(self.period)).unwrap_or(now);
        let Ok(cutoff) = now.checked_sub(self.period) else { return Ok(()) };
        let Some(last) = store::times::last_expired(conn, cutoff)? else { return Ok(()) };
        store::tables::expire_entries(conn, last)?;
        // What an older schema did not record of the removed entries is no longer missing.
        for kind in Unrecorded::ALL {
            kind.mark_recorded(conn, Index(0), last)?;
        }
        Ok(())
    }
}
