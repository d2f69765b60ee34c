//! The history in a ledger. A year of events does not fit in memory, so they are read a page at a time.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use rusqlite::{Connection, Result as Sqlite, Row, params};

use super::{LedgerFile, LedgerSpan};
use crate::acts::senders::Namesakes;
use crate::acts::{Act, Scope};
use crate::error::Error;
use crate::history::subject::{self, Subject};
use crate::ledger::sql::{CachedQueries, index, int, time_at};
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{LedgerError, migrate};
use crate::replay::clock::EntryTime;
use crate::types::{Index, JobKey, Term};
use crate::words::{Event, kind};

/// The event of a job restart, and those of its steps.
const RESTART: &str = "restarted";
const RESTART_STEPS: [&str; 2] = ["alloc_stopped", "alloc_restarted"];

/// A page has this many events, and the rest of its last entry's.
const PAGE: i64 = 4096;

impl LedgerFile {
    /// A warning if an older schema left events or their accessors out.
    pub fn unrecorded_events(&self) -> Result<Option<String>, LedgerError> {
        self.read(|conn| Ok(Unrecorded::Events.warning(conn)?.or(Unrecorded::Accessors.warning(conn)?)))
    }

    /// The index of the oldest event. It can precede the first entry, because snapshots show older versions of jobs.
    pub fn first_event(&self) -> Result<Option<Index>, LedgerError> {
        let sql = "SELECT min(idx) FROM (SELECT min(idx) AS idx FROM event UNION ALL SELECT min(idx) FROM spec)";
        self.read_from_schema(migrate::WITH_EVENTS, |conn| Ok(conn.value(sql, [])?.map(index)))
    }

    /// The time of the first recorded act.
    pub fn began(&self) -> Result<Option<EntryTime>, LedgerError> {
        let sql = "SELECT time FROM event WHERE kind != ? AND time NOT NULL ORDER BY idx, id LIMIT 1";
        let read = |conn: &Connection| Ok(conn.rows(sql, [kind::OLDER], |row| entry_time(row, 0))?.pop().flatten());
        self.read_from_schema(migrate::WITH_EVENTS, read)
    }

    /// Enough events to look `text` up with [`Haystack::Ledger`](subject::Haystack::Ledger).
    pub fn haystack(&self, text: &str, namespace: Option<&str>) -> Result<Vec<Event>, LedgerError> {
        let mut is_relevant = subject::relevant_to(text, namespace);
        let mut kept = self.events_where(&mut is_relevant)?;
        // A token need not have done anything.
        let tokens = |conn: &Connection| conn.rows("SELECT name, accessor FROM token", [], sender);
        kept.extend(self.read_from_schema(migrate::WITH_SOURCES, tokens)?.into_iter().filter(is_relevant));
        Ok(kept)
    }

    /// Among all tokens and the senders in `span`.
    pub fn namesakes(&self, span: &LedgerSpan) -> Result<Namesakes, LedgerError> {
        let (from, to) = span.entries.unwrap_or_default();
        let mut sql = "SELECT DISTINCT coalesce(done_by, ''), accessor FROM event
                        WHERE accessor NOT NULL AND idx BETWEEN ? AND ?"
            .to_owned();
        if self.schema >= migrate::WITH_SOURCES {
            sql += " UNION SELECT name, accessor FROM token WHERE name != ''";
        }
        let senders = |conn: &Connection| conn.rows(&sql, [int(from.0), int(to.0)], sender);
        Ok(Namesakes::among(&self.read_from_schema(migrate::WITH_ACCESSORS, senders)?))
    }

    /// Hands out the events of `span` in order, with a line for each gap. In the history of a job, a restart stands
    /// for its steps.
    pub fn history(
        &self,
        subject: Option<&Subject>,
        span: &LedgerSpan,
        mut take: impl FnMut(Vec<Event>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let Some((from, to)) = span.entries else { return Ok(()) };
        let restarts = match subject {
            Some(Subject::Job(key)) if self.schema >= migrate::WITH_SOURCES => Some(self.restarts_of(key)?),
            _ => None,
        };
        self.each_page(from..=to, span.gaps.iter().map(|gap| gap.event(to)).collect(), |mut page| {
            if let Some(restarts) = &restarts {
                let is_in_restart = |index| restarts.iter().any(|restart| restart.contains(&index));
                page.iter_mut().filter(|event| event.kind == RESTART).for_each(|event| event.scope = Scope::Cluster);
                page.retain(|event| !(RESTART_STEPS.contains(&&*event.kind) && is_in_restart(event.index)));
            }
            take(page)
        })
    }

    /// The same as acts.
    #[doc(hidden)]
    pub fn acts(
        &self,
        subject: Option<&Subject>,
        span: &LedgerSpan,
        mut take: impl FnMut(Vec<Act>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.history(subject, span, |events| take(events.into_iter().map(Act::of_event).collect()))
    }

    fn restarts_of(&self, key: &JobKey) -> Result<Vec<RangeInclusive<Index>>, LedgerError> {
        let sql = "SELECT idx, until_idx - 1 FROM event WHERE until_idx > 0 AND kind = ? AND namespace = ? AND job = ?";
        let entries = |row: &Row<'_>| Ok(index(row.get(0)?)..=index(row.get(1)?));
        self.read(|conn| Ok(conn.rows(sql, params![RESTART, key.namespace, key.id], entries)?))
    }

    pub(super) fn events_where(&self, mut keep: impl FnMut(&Event) -> bool) -> Result<Vec<Event>, LedgerError> {
        let mut kept = Vec::new();
        self.each_page(Index(0)..=Index(u64::MAX), Vec::new(), |page| {
            kept.extend(page.into_iter().filter(&mut keep));
            Ok::<_, LedgerError>(())
        })?;
        Ok(kept)
    }

    /// The stored events, merged with `more`. No lock is held while `take` runs, so a pager cannot block a writer.
    fn each_page<E: From<LedgerError>>(
        &self,
        entries: RangeInclusive<Index>,
        more: Vec<Event>,
        mut take: impl FnMut(Vec<Event>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut unstored = VecDeque::from(self.read_from_schema(migrate::WITH_EVENTS, bare_specs)?);
        unstored.extend(more);
        unstored.retain(|event| entries.contains(&event.index));
        unstored.make_contiguous().sort_by_key(|event| event.index);
        let (mut first, end) = entries.into_inner();
        loop {
            // Schema 7 has no index to page by.
            let sql = "SELECT idx FROM event WHERE idx >= ? AND idx < ? ORDER BY idx LIMIT 1 OFFSET ?";
            let page_end = |conn: &Connection| conn.value(sql, [int(first.0), int(end.0), PAGE]);
            let last = self.read_from_schema(migrate::WITH_ACCESSORS, page_end)?.map_or(end, index);
            let mut page = self.read_from_schema(migrate::WITH_EVENTS, |_| self.stored(first, last))?;
            page.extend(unstored.drain(..unstored.partition_point(|event| event.index <= last)));
            page.sort_by_key(|event| event.index);
            take(page)?;
            if last == end {
                return Ok(());
            }
            first = last.next();
        }
    }

    fn stored(&self, first: Index, last: Index) -> Sqlite<Vec<Event>> {
        let newer_columns = match self.schema {
            migrate::WITH_EVENTS => "NULL, (SELECT term FROM entry WHERE entry.idx = event.idx), NULL",
            migrate::WITH_ACCESSORS => "accessor, term, NULL",
            _ => "accessor, term, until_idx",
        };
        let sql = format!(
            "SELECT idx, time, kind, done_by, namespace, job, object, text, scope, {newer_columns} AS until
               FROM event WHERE idx BETWEEN ? AND ? ORDER BY idx, until NOT NULL, id"
        );
        self.conn.rows(&sql, [int(first.0), int(last.0)], |row| {
            let text = |column| row.get::<usize, Option<String>>(column).map(Option::unwrap_or_default);
            Ok(Event {
                index: index(row.get(0)?),
                time: entry_time(row, 1)?,
                kind: text(2)?.into(),
                by: text(3)?,
                namespace: text(4)?,
                job: text(5)?,
                object: text(6)?,
                text: match row.get::<_, Option<i64>>(11)?.map(index).filter(|until| *until <= self.last) {
                    // The ledger has grown since, and no run saw all of this stretch.
                    Some(until) => {
                        text(7)?.replace("to the end of the log", &format!("at least until entry {}", until.prev()))
                    }
                    None => text(7)?,
                },
                scope: if text(8)? == "cluster" { Scope::Cluster } else { Scope::Job },
                accessor: text(9)?,
                term: Term(row.get::<_, Option<i64>>(10)?.unwrap_or_default().unsigned_abs()),
            })
        })
    }
}

/// An event for each specification that has none.
fn bare_specs(conn: &Connection) -> Sqlite<Vec<Event>> {
    let sql = "SELECT idx, namespace, job, version FROM spec
                WHERE idx NOT IN (SELECT idx FROM entry) AND idx NOT IN (SELECT idx FROM event)";
    conn.rows(sql, [], |row| {
        Ok(Event {
            index: index(row.get(0)?),
            kind: kind::OLDER.into(),
            namespace: row.get(1)?,
            job: row.get(2)?,
            text: format!("version {} created by an entry that the ledger lacks", row.get::<_, i64>(3)?),
            scope: Scope::Job,
            ..Event::default()
        })
    })
}

/// An event with nothing but the name and accessor of its sender.
fn sender(row: &Row<'_>) -> Sqlite<Event> {
    Ok(Event { by: row.get(0)?, accessor: row.get(1)?, ..Event::default() })
}

pub(super) fn entry_time(row: &Row<'_>, column: usize) -> Sqlite<Option<EntryTime>> {
    Ok(time_at(row, column)?.map(|time| EntryTime { time, time_from: None }))
}
