//! Removes what is older than the retention period, except what still holds at its start.

use std::str::FromStr;

use jiff::{SignedDuration, Span, SpanRelativeTo, Timestamp};
use rusqlite::{Connection, Result};

use super::sql::{CachedQueries, index, time_text};
use super::unrecorded::Unrecorded;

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
    due: Timestamp,
}

impl Pruner {
    pub(super) fn new(retention: Retention) -> Self {
        Pruner { period: retention.0, due: Timestamp::MIN }
    }

    pub(super) fn prune(&mut self, conn: &Connection) -> Result<()> {
        // Before Nomad 1.3, only events have a time.
        let newest = "SELECT coalesce((SELECT appended_at FROM entry ORDER BY idx DESC LIMIT 1),
                                      (SELECT time FROM event WHERE time NOT NULL ORDER BY idx DESC LIMIT 1))";
        let newest = conn.value::<String>(newest, [])?.and_then(|text| text.parse::<Timestamp>().ok());
        // A leader whose clock is far ahead must not empty the ledger.
        let Some(now) = newest.map(|time| time.min(Timestamp::now())).filter(|now| *now >= self.due) else {
            return Ok(());
        };
        let step = (self.period / 100).clamp(SignedDuration::from_mins(1), SignedDuration::from_hours(1));
        self.due = now.checked_add(step.min(self.period)).unwrap_or(now);
        let Ok(cutoff) = now.checked_sub(self.period) else { return Ok(()) };
        let time = "coalesce(appended_at, (SELECT max(time) FROM event WHERE event.idx = entry.idx))";
        let expired = format!(
            "SELECT idx FROM entry
              WHERE idx < (SELECT idx FROM entry WHERE {time} >= ? ORDER BY idx LIMIT 1) AND {time} NOT NULL
              ORDER BY idx DESC LIMIT 1"
        );
        conn.value(&expired, [time_text(cutoff)])?.map_or(Ok(()), |last| remove_through(conn, last))
    }
}

/// These turn the rows that hold at `?1` into a new base.
const REBASE: [&str; 5] = [
    "INSERT INTO snapshot (idx, term, role, rules) SELECT ?1, (SELECT term FROM entry WHERE idx = ?1), 'base', rules
       FROM snapshot WHERE idx <= ?1 ORDER BY idx DESC, id DESC LIMIT 1",
    "DELETE FROM job_row WHERE idx <= ?1 AND (status IS NULL OR id NOT IN (
         SELECT first_value(id) OVER (PARTITION BY namespace, job ORDER BY idx DESC, id DESC)
           FROM job_row WHERE idx <= ?1))",
    "UPDATE job_row SET idx = ?1, from_snapshot = 1 WHERE idx <= ?1",
    "DELETE FROM count_row WHERE idx <= ?1 AND (pending IS NULL OR id NOT IN (
         SELECT first_value(id) OVER (PARTITION BY namespace, parent ORDER BY idx DESC, id DESC)
           FROM count_row WHERE idx <= ?1))",
    "UPDATE count_row SET idx = ?1, child = NULL, old_status = NULL, new_status = NULL WHERE idx <= ?1",
];

const REMOVE: &[&str] = &[
    "DELETE FROM snapshot WHERE idx <= ?1 AND id IS NOT (SELECT max(id) FROM snapshot WHERE idx = ?1)",
    "DELETE FROM job_row WHERE idx < ?1",
    "DELETE FROM count_row WHERE idx < ?1",
    // An object that still exists keeps the row that holds at the start, with the entry since which it has held.
    "DELETE FROM health WHERE idx <= ?1 AND (
         (condition = 'idle' AND (namespace, object) NOT IN (SELECT namespace, job FROM job_row WHERE idx = ?1))
         OR id NOT IN (
         SELECT first_value(id) OVER (PARTITION BY object_kind, namespace, object ORDER BY idx DESC, id DESC)
           FROM health WHERE idx <= ?1))",
    "DELETE FROM entry WHERE idx <= ?1",
    "DELETE FROM meta WHERE key GLOB 'disputed_*' AND value <= ?1",
    "DELETE FROM event WHERE idx <= ?1 AND coalesce(until_idx - 1, idx) <= ?1",
    // A job keeps the specification that it had at the start, if it existed then.
    "WITH base (idx) AS (SELECT coalesce(min(idx), 0x7fffffffffffffff) FROM snapshot)
     DELETE FROM spec WHERE idx <= ?1 AND (
         EXISTS (SELECT 1 FROM spec later WHERE later.namespace = spec.namespace AND later.job = spec.job
                    AND later.idx > spec.idx AND later.idx <= ?1)
         OR (namespace, job) NOT IN (
             SELECT namespace, job FROM job_row WHERE idx <= (SELECT idx FROM base)
             UNION SELECT namespace, job FROM event WHERE idx <= (SELECT idx FROM base) AND job NOT NULL))",
    "DELETE FROM guilty_entry WHERE (namespace, job, idx) IN (
         SELECT namespace, job, guilty.idx FROM fault CROSS JOIN guilty_entry AS guilty USING (namespace, job)
          WHERE lasts = 0 AND until_idx <= ?1 AND guilty.idx < until_idx)",
    "DELETE FROM fault WHERE lasts = 0 AND until_idx <= ?1",
    // The new base was replayed past any unreadable entry, so the last such finding stays as a warning. A count that is
    // still wrong keeps the first time that it went below zero, and the first for which the children are known.
    "DELETE FROM finding AS old WHERE idx <= ?1 AND NOT lasts AND coalesce(until_idx, idx) <= ?1 AND id IS NOT (
         SELECT max(id) FROM finding
          WHERE idx <= ?1 AND kind IN ('unknown_type', 'undecodable_entry') AND severity != 'note')
        AND NOT (kind = 'negative' AND EXISTS (
         SELECT 1 FROM finding drift
          WHERE (kind, namespace, parent, counter) = ('drift', old.namespace, old.parent, old.counter)
            AND idx <= old.idx AND (lasts OR until_idx > ?1) AND NOT EXISTS (
                SELECT 1 FROM finding
                 WHERE (kind, namespace, parent, counter) = (old.kind, old.namespace, old.parent, old.counter)
                   AND idx >= drift.idx AND idx < old.idx AND (detail NOT NULL OR old.detail IS NULL))))",
    "DELETE FROM problem WHERE until_idx <= ?1",
    "DELETE FROM checkpoint WHERE idx < ?1",
    "DELETE FROM entry_time WHERE idx <= ?1",
    "DELETE FROM event_link WHERE idx <= ?1",
    "DELETE FROM restart_write WHERE idx <= ?1",
    "DELETE FROM event_revision WHERE until_idx <= ?1",
    // A problem that lasts keeps the wording that it had at the start.
    "DELETE FROM problem_revision AS old WHERE last_idx <= ?1 AND (
         NOT EXISTS (SELECT 1 FROM problem WHERE object = old.object AND old.check_name IN (check_name, 'outage'))
         OR EXISTS (SELECT 1 FROM problem_revision WHERE object = old.object AND check_name = old.check_name
                       AND namespace IS old.namespace AND idx > old.idx AND idx <= ?1))",
    "DELETE FROM undone_entry WHERE undone IN (SELECT id FROM undone WHERE after_idx < ?1)",
    "DELETE FROM undone_event WHERE undone IN (SELECT id FROM undone WHERE after_idx < ?1)",
    "DELETE FROM undone_spec WHERE undone IN (SELECT id FROM undone WHERE after_idx < ?1)",
    "DELETE FROM undone_problem WHERE undone IN (SELECT id FROM undone WHERE after_idx < ?1)",
    "DELETE FROM undone WHERE after_idx < ?1",
    "DELETE FROM name WHERE ?1 > 0 AND object_kind != 'node' AND NOT EXISTS (SELECT 1 FROM event WHERE job = name.object)
        AND NOT EXISTS (SELECT 1 FROM event WHERE object = name.object)
        AND NOT EXISTS (SELECT 1 FROM event WHERE done_by = name.name AND coalesce(accessor, '') = name.object)
        AND NOT EXISTS (SELECT 1 FROM event_link WHERE object = name.object)
        AND NOT EXISTS (SELECT 1 FROM undone_event WHERE name.object IN (job, object, accessor))",
    // A job that runs quietly has no event left. This also restores the names that earlier releases have removed.
    "INSERT OR IGNORE INTO name SELECT 'job', namespace, job, '' FROM job_row
      WHERE idx IN (SELECT idx FROM snapshot WHERE idx >= ?1) AND status NOT NULL
        AND (parent IS NULL OR status != 'dead')",
    "DELETE FROM token WHERE until_idx <= ?1",
    "DELETE FROM unknown_token WHERE idx <= ?1",
    "DELETE FROM source WHERE last_idx < ?1",
    "UPDATE source SET first_idx = ?1 + 1 WHERE first_idx <= ?1",
    "INSERT OR REPLACE INTO meta VALUES ('expired_through', ?1)",
];

fn remove_through(conn: &Connection, last: i64) -> Result<()> {
    let rebase: &[&str] = if conn.knows_state(index(last))? { &REBASE } else { &[] };
    for sql in rebase.iter().chain(REMOVE) {
        conn.execute(sql, [last])?;
    }
    Unrecorded::ALL.into_iter().try_for_each(|what| what.filled(conn, index(0), index(last)))
}
