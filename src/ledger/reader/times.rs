//! Finds the few times that decide which entries `--since` and `--until` mean. [`LogTimes`] has the rule itself.
//!
//! A clock can step back anywhere, so no sample or bisection finds the first entry after a time. SQLite scans for it.

use std::collections::BTreeMap;

use jiff::Timestamp;
use rusqlite::{Params, Result as Sqlite};

use super::LedgerFile;
use crate::ledger::LedgerGap;
use crate::ledger::sql::{CachedQueries, index, int, time_at, time_text};
use crate::replay::range::{LogTimes, Range};
use crate::types::Index;

impl LedgerFile {
    /// Returns a selection of the entries' times that resolves `range` exactly as all of them would.
    pub(super) fn times_for(&self, range: Range) -> Sqlite<LogTimes> {
        let mut search = TimeSearch { ledger: self, tables: Vec::new(), found: BTreeMap::new() };
        if !range.has_time() {
            return Ok(search.times());
        }
        search.choose_tables()?;
        search.add("1 ORDER BY idx", [])?;
        search.add("1 ORDER BY idx DESC", [])?;
        for cutoff in range.cutoffs(&search.times()).into_iter().flatten() {
            search.add("at > ? ORDER BY idx", [time_text(cutoff)])?;
            search.add("at <= ? ORDER BY idx DESC", [time_text(cutoff)])?;
            if let Some(later) = search.times().first_after(cutoff) {
                search.add("idx < ? ORDER BY idx DESC", [int(later.0)])?;
            }
        }
        Ok(search.times())
    }

    /// The gaps that a time of `range` can lie in, although no entry of the range does. `times` are those for `range`.
    pub(super) fn gaps_around_times(&self, range: &Range, times: &LogTimes) -> Vec<LedgerGap> {
        let [start, end] = range.cutoffs(times);
        let after_all = start.filter(|start| range.until.is_none() && times.first_after(*start).is_none());
        let Some(cutoff) = end.or(after_all) else { return Vec::new() };
        let Some(before) = times.last_by(cutoff) else { return Vec::new() };
        let after = times.first_after(cutoff).unwrap_or(self.last);
        self.gaps.iter().filter(|gap| gap.touches(before, after)).copied().collect()
    }
}

struct TimeSearch<'l> {
    ledger: &'l LedgerFile,
    /// Queries with the columns `idx` and `at`.
    tables: Vec<String>,
    found: BTreeMap<Index, Timestamp>,
}

impl TimeSearch<'_> {
    fn choose_tables(&mut self) -> Sqlite<()> {
        self.tables.push("SELECT idx, appended_at AS at FROM entry".into());
        self.tables.push("SELECT idx, time AS at FROM entry_time".into());
        // Earlier releases kept the time in an entry's body only with its events. An event can also have the time
        // of an entry before it, so only the first one with each time counts.
        self.add("1 ORDER BY idx", [])?;
        let end = self.found.keys().next().map_or(i64::MAX, |first| int(first.0));
        self.tables.push(format!(
            "SELECT min(idx) AS idx, time AS at FROM event JOIN entry USING (idx)
              WHERE idx < {end} GROUP BY time"
        ));
        Ok(())
    }

    /// Adds the first row of each table that meets an SQL condition, which ends with an order.
    fn add(&mut self, condition: &str, values: impl Params + Clone) -> Sqlite<()> {
        // A recorder can have added entries since the ledger was opened.
        let last = int(self.ledger.last.0);
        for table in &self.tables {
            let sql =
                format!("SELECT idx, at FROM ({table}) WHERE at NOT NULL AND idx <= {last} AND {condition} LIMIT 1");
            let read = |row: &rusqlite::Row<'_>| Ok(Some(index(row.get(0)?)).zip(time_at(row, 1)?));
            self.found.extend(self.ledger.conn.rows(&sql, values.clone(), read)?.into_iter().flatten());
        }
        Ok(())
    }

    fn times(&self) -> LogTimes {
        LogTimes { times: self.found.clone().into_iter().collect(), last: self.ledger.last }
    }
}
