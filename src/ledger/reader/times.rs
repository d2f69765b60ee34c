//! Finds the entries that `--since` and `--until` mean, without reading the time of every event.

use std::collections::BTreeMap;

use jiff::Timestamp;
use rusqlite::{Params, Result as Sqlite};

use super::LedgerFile;
use crate::ledger::migrate;
use crate::ledger::sql::{CachedQueries, index, int, time_at};
use crate::replay::range::{LogTimes, Range};
use crate::types::Index;

/// The entries between two samples.
const STRIDE: i64 = 1 << 14;

const EVENT_TIMES: &str = "SELECT idx, coalesce(appended_at, time) AS at FROM event JOIN entry USING (idx)";

type Times = BTreeMap<Index, Timestamp>;

impl LedgerFile {
    /// A sample of the times and, around the ends of `range`, those of all entries at which an answer can change.
    pub(super) fn times_for(&self, range: Range) -> Sqlite<LogTimes> {
        let mut times = self.sample()?;
        for end in [Range { until: None, ..range }, Range { since: None, ..range }] {
            // The caller meets the same error again.
            let rough = end.among(&mut || Ok(self.log_times(&times)), self.first, self.last, ()).ok().flatten();
            let (from, to) = rough.unwrap_or((self.last, self.first));
            let near = if end.since.is_some() { from } else { to };
            // The edges of sources are samples too, so the nearest one can be closer than a stride.
            let before = times.range(..near).next_back().map_or(0, |(index, _)| int(index.0) - STRIDE);
            let after = times.range(near.next()..).next().map_or(i64::MAX, |(index, _)| int(index.0));
            times.extend(self.times_between(before, after.saturating_add(STRIDE))?);
        }
        Ok(self.log_times(&times))
    }

    fn log_times(&self, times: &Times) -> LogTimes {
        LogTimes { times: times.range(..=self.last).map(|(index, time)| (*index, *time)).collect(), last: self.last }
    }

    /// It includes the last time, from which `10m` and `15:30` are counted.
    fn sample(&self) -> Sqlite<Times> {
        let edges = "SELECT idx, appended_at FROM entry
                      WHERE idx IN (SELECT first_idx FROM source UNION SELECT last_idx FROM source UNION SELECT ?)";
        let mut times = self.times(edges, [int(self.last.0)])?;
        // Older schemas have no index to sample by.
        if self.schema < migrate::WITH_ACCESSORS {
            times.extend(self.times_between(0, i64::MAX)?);
            return Ok(times);
        }
        let newest = format!("{EVENT_TIMES} WHERE idx <= ? AND at NOT NULL ORDER BY idx DESC LIMIT 1");
        let mut limit = int(self.last.0);
        while let Some((index, time)) = self.times(&newest, [limit])?.pop_last() {
            times.insert(index, time);
            limit = int(index.0) - STRIDE;
        }
        times.extend(self.times(&format!("{EVENT_TIMES} WHERE at NOT NULL ORDER BY idx LIMIT 1"), [])?);
        Ok(times)
    }

    fn times_between(&self, first: i64, last: i64) -> Sqlite<Times> {
        if self.schema < migrate::WITH_EVENTS {
            return Ok(Times::new());
        }
        let mut sql = format!("{EVENT_TIMES} WHERE idx BETWEEN ?1 AND ?2");
        sql += " UNION SELECT idx, time FROM event WHERE idx BETWEEN ?1 AND ?2 AND kind = 'restored'";
        if self.schema >= migrate::WITH_SOURCES {
            sql += " UNION SELECT idx, appended_at FROM entry
                      WHERE idx BETWEEN ?1 AND ?2 AND idx IN (SELECT idx FROM problem UNION SELECT until_idx FROM problem)";
        }
        self.times(&sql, [first, last])
    }

    fn times(&self, sql: &str, values: impl Params) -> Sqlite<Times> {
        let rows = self.conn.rows(sql, values, |row| Ok(Some(index(row.get(0)?)).zip(time_at(row, 1)?)))?;
        Ok(rows.into_iter().flatten().collect())
    }
}
