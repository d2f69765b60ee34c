//! The specifications in a ledger.

use std::collections::BTreeSet;

use rusqlite::{OptionalExtension, Row, params};

use super::events::entry_time;
use super::{LedgerFile, LedgerSpan};
use crate::cluster::words::{Event, kind};
use crate::ledger::sql::{CachedQueries, index, int};
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{LedgerError, LedgerGap, LedgerProblem};
use crate::query::questions::spec::{JobFile, JobSpec};
use crate::types::{Index, JobKey};

/// The kinds of events that give a job another specification.
const CHANGES: [&str; 6] = ["registered", "updated", "scaled", "started", "reverted", kind::OLDER];

/// Why a job can have had a later specification than the ledger's.
#[non_exhaustive]
pub struct SpecDoubts {
    pub gaps: Vec<LedgerGap>,
    /// An entry that changed the job, and whose specification no run kept.
    pub unkept: Option<Index>,
}

impl LedgerFile {
    /// A warning if an older schema left specifications out. Fails if the ledger has none at all.
    pub fn unrecorded_specs(&self) -> Result<Option<String>, LedgerError> {
        self.read(|conn| self.require_specs().and_then(|()| Ok(Unrecorded::Specs.warning(conn)?)))
    }

    fn require_specs(&self) -> Result<(), LedgerProblem> {
        if self.conn.has("SELECT 1 FROM spec", [])? { Ok(()) } else { Err(LedgerProblem::WithoutSpecs) }
    }

    /// The doubts about a job at the end of `span`.
    pub fn spec_doubts(&self, key: &JobKey, span: &LedgerSpan) -> Result<SpecDoubts, LedgerError> {
        let (_, until) = span.entries.unwrap_or_default();
        self.read(|conn| {
            let last = |sql| conn.value(sql, params![key.namespace, key.id, int(until.0)]).map(|idx| idx.map(index));
            let newest = last("SELECT max(idx) FROM spec WHERE namespace = ? AND job = ? AND idx <= ?")?;
            // A snapshot after a gap shows the job's version, whatever happened in between.
            let confirmed = last(
                "SELECT max(idx) FROM job_row WHERE namespace = ? AND job = ? AND status NOT NULL AND from_snapshot
                    AND idx IN (SELECT idx FROM snapshot WHERE idx <= ?)",
            )?;
            let known = newest.max(confirmed);
            let is_open = |gap: &&LedgerGap| Some(gap.last_index.min(until)) > known;
            let change = self.last_event(key, &CHANGES, "instr(coalesce(object, ''), '/') = 0", newest, until)?;
            let unkept = change.map(|event| event.index);
            Ok(SpecDoubts { gaps: span.gaps.iter().filter(is_open).copied().collect(), unkept })
        })
    }

    /// The wanted version of a job, or the newest, right after the entry `until`. `None` if the ledger does not have it.
    pub fn spec(&self, key: &JobKey, version: Option<u64>, until: Index) -> Result<Option<JobSpec>, LedgerError> {
        self.read(|_| self.read_spec(key, version, until))
    }

    /// Returns the numbers of the versions that [`LedgerFile::spec`] can give right after the entry `until`.
    #[doc(hidden)]
    pub fn spec_versions(&self, key: &JobKey, until: Index) -> Result<BTreeSet<u64>, LedgerError> {
        self.read(|conn| {
            let sql = "SELECT DISTINCT version FROM spec WHERE namespace = ? AND job = ? AND idx <= ?";
            let versions = conn.rows(sql, params![key.namespace, key.id, int(until.0)], |row| row.get::<_, i64>(0))?;
            // A version whose number is unknown is stored as -1.
            Ok(versions.into_iter().filter_map(|version| u64::try_from(version).ok()).collect())
        })
    }

    /// The unproven entry that gave a job its specification at `until`, or removed the job.
    #[doc(hidden)]
    pub fn unproven_spec(&self, key: &JobKey, spec: &JobSpec, until: Index) -> Result<Option<Index>, LedgerError> {
        self.read(|conn| {
            let sql = "SELECT max(idx) FROM spec WHERE namespace = ? AND job = ? AND idx <= ? AND version IN (?, -1)";
            let made = conn.value(sql, params![key.namespace, key.id, int(until.0), int(spec.version)])?.map(index);
            let unproven = self.unproven()?;
            let mut entries = made.into_iter().chain(spec.purged.map(|(at, _)| at));
            Ok(entries.find(|at| unproven.contains(*at)))
        })
    }

    /// The index, time and kind of the job's last event that has one of `kinds` and meets an SQL condition.
    fn last_event(
        &self,
        key: &JobKey,
        kinds: &[&str],
        condition: &str,
        after: Option<Index>,
        until: Index,
    ) -> rusqlite::Result<Option<Event>> {
        let sql = format!(
            "SELECT idx, time, kind FROM event
              WHERE idx > ? AND idx <= ? AND namespace = ? AND job = ? AND kind IN (SELECT value FROM json_each(?))
                AND {condition}
              ORDER BY idx DESC, id DESC LIMIT 1"
        );
        let after = after.map_or(-1, |after| int(after.0));
        let kinds = serde_json::Value::from(kinds).to_string();
        let event = |row: &Row<'_>| {
            let kind = row.get::<_, String>(2)?.into();
            Ok(Event { index: index(row.get(0)?), time: entry_time(row, 1)?, kind, ..Event::default() })
        };
        self.conn.query_row(&sql, params![after, int(until.0), key.namespace, key.id, kinds], event).optional()
    }

    fn read_spec(&self, key: &JobKey, version: Option<u64>, until: Index) -> Result<Option<JobSpec>, LedgerProblem> {
        self.require_specs()?;
        let ends_and_returns = [kind::PURGED, kind::COLLECTED, kind::UNDONE, kind::RESTORED];
        let sql = "SELECT version, json, file, format, is_own, has_variables, has_secrets,
                          (SELECT max(idx) FROM spec WHERE namespace = ?1 AND job = ?2 AND idx <= ?3)
                     FROM spec WHERE namespace = ?1 AND job = ?2 AND idx <= ?3 AND version = coalesce(?4, version)
                    ORDER BY idx DESC LIMIT 1";
        let spec = |row: &Row<'_>| {
            let last = self.last_event(key, &ends_and_returns, "object IS NULL", Some(index(row.get(7)?)), until)?;
            let file = match row.get(2)? {
                Some(source) => {
                    Some(JobFile { source, format: row.get(3)?, is_own: row.get(4)?, has_variables: row.get(5)? })
                }
                None => None,
            };
            Ok(JobSpec {
                version: row.get::<_, i64>(0)?.try_into().unwrap_or(u64::MAX),
                purged: last.filter(|event| event.kind != kind::RESTORED).map(|purge| (purge.index, purge.time)),
                json: row.get::<_, String>(1)?.into_bytes(),
                file,
                has_secrets: row.get(6)?,
                was_child: false,
            })
        };
        let wanted = params![key.namespace, key.id, int(until.0), version.map(int)];
        Ok(self.conn.query_row(sql, wanted, spec).optional()?)
    }
}
