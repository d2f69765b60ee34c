//! Answers from a ledger alone, for what the log has lost.

use std::path::Path;

use rusqlite::{Connection, OptionalExtension, Row, params};

use super::unrecorded::Unrecorded;
use super::writer::int;
use super::{LedgerError, LedgerProblem, file, migrate};
use crate::error::Error;
use crate::history::{Event, kind};
use crate::questions::spec::{JobFile, JobSpec};
use crate::replay::notes::Notes;
use crate::replay::range::{LogTimes, Range};
use crate::types::{Index, IndexSpan, JobKey};

pub struct LedgerReader {
    conn: Connection,
    /// For messages.
    name: String,
    /// In order.
    pub events: Vec<Event>,
    last: Index,
}

impl LedgerReader {
    /// `None` if `path` is no SQLite file.
    pub fn open(path: &Path) -> Result<Option<Self>, LedgerError> {
        let name = path.display().to_string();
        let read = || -> Result<_, LedgerProblem> {
            let Some(conn) = file::open_to_read(path)? else { return Ok(None) };
            let last = "SELECT coalesce(max(idx), 0)
                          FROM (SELECT max(idx) AS idx FROM entry UNION ALL SELECT max(idx) FROM snapshot)";
            let last = conn.query_row(last, [], |row| row.get::<_, i64>(0))?;
            let events = events(&conn)?;
            let last = events.iter().map(|event| event.index).fold(Index(last.unsigned_abs()), Index::max);
            Ok(Some((events, last, conn)))
        };
        match read() {
            Ok(found) => Ok(found.map(|(events, last, conn)| LedgerReader { conn, name, events, last })),
            Err(problem) => Err(LedgerError { file: name, problem }),
        }
    }

    /// The first and last index of a range, by the times of the events; `None` if it is empty, with a note.
    pub fn resolve(&self, range: &Range, notes: impl Notes) -> Result<IndexSpan, Error> {
        let first = self.events.first().map_or(self.last, |event| event.index);
        let times = || self.events.iter().filter_map(|event| Some((event.index, event.time?.time))).collect();
        range.among(&mut || Ok(LogTimes { times: times(), last: self.last }), first, self.last, notes)
    }

    /// A warning if an older schema left events or their accessors out.
    pub fn unrecorded_events(&self) -> Result<Option<String>, LedgerError> {
        let read = || Ok(Unrecorded::Events.warning(&self.conn)?.or(Unrecorded::Accessors.warning(&self.conn)?));
        read().map_err(|problem| self.failed(problem))
    }

    /// A warning if an older schema left specifications out. Fails if the ledger has none at all.
    pub fn unrecorded_specs(&self) -> Result<Option<String>, LedgerError> {
        let warning = self.require_specs().and_then(|()| Ok(Unrecorded::Specs.warning(&self.conn)?));
        warning.map_err(|problem| self.failed(problem))
    }

    fn require_specs(&self) -> Result<(), LedgerProblem> {
        let has_specs = migrate::version(&self.conn)? >= migrate::WITH_EVENTS
            && self.conn.query_row("SELECT EXISTS (SELECT 1 FROM spec)", [], |row| row.get::<_, bool>(0))?;
        if has_specs { Ok(()) } else { Err(LedgerProblem::WithoutSpecs) }
    }

    fn failed(&self, problem: LedgerProblem) -> LedgerError {
        LedgerError { file: self.name.clone(), problem }
    }

    /// The wanted version of a job, or the newest, right after the entry `until`. `None` if the ledger does not have it.
    pub fn spec(&self, key: &JobKey, version: Option<u64>, until: Index) -> Result<Option<JobSpec>, LedgerError> {
        self.read_spec(key, version, until).map_err(|problem| self.failed(problem))
    }

    fn read_spec(&self, key: &JobKey, version: Option<u64>, until: Index) -> Result<Option<JobSpec>, LedgerProblem> {
        self.require_specs()?;
        let ends = [kind::PURGED, kind::COLLECTED, kind::UNDONE];
        let is_end_or_return = |event: &&Event| {
            let is_of_job = *event.namespace == *key.namespace && *event.job == *key.id && event.object.is_empty();
            is_of_job && event.index <= until && (ends.contains(&&*event.kind) || event.kind == kind::RESTORED)
        };
        let purge = self.events.iter().rfind(is_end_or_return).filter(|event| event.kind != kind::RESTORED);
        let sql = "SELECT version, json, file, format, is_own, has_variables, has_secrets,
                          (SELECT max(idx) FROM spec WHERE namespace = ?1 AND job = ?2 AND idx <= ?3)
                     FROM spec WHERE namespace = ?1 AND job = ?2 AND idx <= ?3 AND version = coalesce(?4, version)
                    ORDER BY idx DESC LIMIT 1";
        let spec = |row: &Row<'_>| {
            let newest = row.get::<_, i64>(7)?;
            let file = match row.get(2)? {
                Some(source) => {
                    Some(JobFile { source, format: row.get(3)?, is_own: row.get(4)?, has_variables: row.get(5)? })
                }
                None => None,
            };
            Ok(JobSpec {
                version: row.get::<_, i64>(0)?.try_into().unwrap_or(u64::MAX),
                purged: purge.filter(|purge| int(purge.index.0) > newest).map(|purge| (purge.index, purge.time)),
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

/// The stored events, and one for each specification that came from a snapshot.
fn events(conn: &Connection) -> rusqlite::Result<Vec<Event>> {
    let (accessor, term) = match migrate::version(conn)? {
        ..migrate::WITH_EVENTS => return Ok(Vec::new()),
        migrate::WITH_EVENTS => ("NULL", "(SELECT term FROM entry WHERE entry.idx = event.idx)"),
        _ => ("accessor", "term"),
    };
    let older = kind::OLDER;
    let mut query = conn.prepare(&format!(
        "SELECT json_object('index', idx, 'term', coalesce(term, 0), 'time', time, 'kind', kind,
                            'by', coalesce(done_by, ''), 'accessor', coalesce(accessor, ''),
                            'namespace', coalesce(namespace, ''), 'job', coalesce(job, ''),
                            'object', coalesce(object, ''), 'text', text, 'scope', scope)
           FROM (SELECT id, idx, {term} AS term, time, kind, done_by, {accessor} AS accessor, namespace, job, object,
                        text, scope
                   FROM event
                 UNION ALL
                 SELECT 0, idx, NULL, NULL, '{older}', NULL, NULL, namespace, job, NULL,
                        'version ' || version || ' created by an entry that the ledger lacks', 'job'
                   FROM spec WHERE idx NOT IN (SELECT idx FROM entry) AND idx NOT IN (SELECT idx FROM event))
          ORDER BY idx, id"
    ))?;
    let event = |row: &Row<'_>| {
        let event = serde_json::from_str(&row.get::<_, String>(0)?);
        event.map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))
    };
    query.query_map([], event)?.collect()
}
