//! The history in a ledger.

use std::collections::HashSet;
use std::path::Path;

use rusqlite::{Result as Sqlite, Row, params};

use super::{LedgerFile, LedgerSpan};
use crate::error::Error;
use crate::history::senders::{Namesakes, TokenOwner};
use crate::history::subject::{Haystack, Subject};
use crate::history::{Event, Scope, kind};
use crate::ledger::sql::{CachedQueries, index, time_at};
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{LedgerError, migrate};
use crate::replay::clock::EntryTime;
use crate::replay::notes::Notes;
use crate::replay::range::Range;
use crate::types::{IndexSpan, Term};

/// The event of a job restart, and those of its steps.
const RESTART: &str = "restarted";
const RESTART_STEPS: [&str; 2] = ["alloc_stopped", "alloc_restarted"];

/// A ledger with all its events.
pub struct LedgerReader {
    pub(super) file: LedgerFile,
    /// In order.
    pub events: Vec<Event>,
    tokens: Vec<TokenOwner>,
}

impl LedgerReader {
    /// `None` if `path` is not a SQLite file.
    pub fn open(path: &Path) -> Result<Option<Self>, LedgerError> {
        let opened = LedgerFile::open_with(path, |file| Ok((events(file)?, tokens(file)?)))?;
        Ok(opened.map(|(file, (events, tokens))| LedgerReader { file, events, tokens }))
    }

    /// The first and last index of a range; `None` if it is empty, with a note.
    pub fn resolve(&self, range: &Range, notes: impl Notes) -> Result<IndexSpan, Error> {
        Ok(self.span(range, notes)?.entries)
    }

    pub fn span(&self, range: &Range, notes: impl Notes) -> Result<LedgerSpan, Error> {
        let oldest = self.events.first().map_or(self.file.first, |event| event.index.min(self.file.first));
        self.file.span_from(oldest, range, notes)
    }

    /// A warning if an older schema left events or their accessors out.
    pub fn unrecorded_events(&self) -> Result<Option<String>, LedgerError> {
        self.file.read(|conn| Ok(Unrecorded::Events.warning(conn)?.or(Unrecorded::Accessors.warning(conn)?)))
    }

    pub fn haystack(&self) -> Haystack<'_> {
        Haystack::LedgerWithTokens(&self.events, &self.tokens)
    }

    pub fn namesakes(&self) -> Namesakes {
        let senders = self.events.iter().map(|event| (&*event.by, &*event.accessor));
        let all: HashSet<_> =
            senders.chain(self.tokens.iter().map(|token| (token.shown(), &*token.accessor))).collect();
        let sent =
            |(by, accessor): (&str, &str)| Event { by: by.into(), accessor: accessor.into(), ..Event::default() };
        Namesakes::among(&all.into_iter().map(sent).collect::<Vec<_>>())
    }

    /// The time of the first recorded act.
    pub fn began(&self) -> Option<EntryTime> {
        self.events.iter().filter(|event| event.kind != kind::OLDER).find_map(|event| event.time)
    }

    /// The events, with a line for each gap of `span`. In the history of a job, a restart stands for its steps.
    pub fn into_history(self, subject: Option<&Subject>, span: &LedgerSpan) -> Result<Vec<Event>, LedgerError> {
        let LedgerReader { file, mut events, .. } = self;
        if let Some(Subject::Job(key)) = subject.filter(|_| file.schema >= migrate::WITH_SOURCES) {
            let sql =
                "SELECT idx, until_idx FROM event WHERE until_idx NOT NULL AND kind = ? AND namespace = ? AND job = ?";
            let entries = |row: &Row<'_>| Ok(index(row.get(0)?)..index(row.get(1)?));
            let restarts = file.read(|conn| Ok(conn.rows(sql, params![RESTART, key.namespace, key.id], entries)?))?;
            events.iter_mut().filter(|event| event.kind == RESTART).for_each(|event| event.scope = Scope::Cluster);
            events.retain(|event| {
                !(RESTART_STEPS.contains(&&*event.kind)
                    && restarts.iter().any(|restart| restart.contains(&event.index)))
            });
        }
        let (_, until) = span.entries.unwrap_or_default();
        events.extend(span.gaps.iter().map(|gap| gap.event(until)));
        events.sort_by_key(|event| event.index);
        Ok(events)
    }
}

fn tokens(file: &LedgerFile) -> Sqlite<Vec<TokenOwner>> {
    if file.schema < migrate::WITH_SOURCES {
        return Ok(Vec::new());
    }
    file.conn
        .rows("SELECT accessor, name FROM token", [], |row| Ok(TokenOwner { accessor: row.get(0)?, name: row.get(1)? }))
}

/// The stored events, and one for each specification that has none.
fn events(file: &LedgerFile) -> Sqlite<Vec<Event>> {
    let newer_columns = match file.schema {
        ..migrate::WITH_EVENTS => return Ok(Vec::new()),
        migrate::WITH_EVENTS => "NULL, (SELECT term FROM entry WHERE entry.idx = event.idx), NULL",
        migrate::WITH_ACCESSORS => "accessor, term, NULL",
        _ => "accessor, term, until_idx",
    };
    let sql = format!(
        "SELECT * FROM (
         SELECT idx, time, kind, done_by, namespace, job, object, text, scope, {newer_columns} AS until, id FROM event
         UNION ALL
         SELECT idx, NULL, ?, NULL, namespace, job, NULL,
                'version ' || version || ' created by an entry that the ledger lacks', 'job', NULL, NULL, NULL, 0
           FROM spec WHERE idx NOT IN (SELECT idx FROM entry) AND idx NOT IN (SELECT idx FROM event))
          ORDER BY idx, until NOT NULL, id"
    );
    file.conn.rows(&sql, [kind::OLDER], |row| {
        let text = |column| row.get::<usize, Option<String>>(column).map(Option::unwrap_or_default);
        Ok(Event {
            index: index(row.get(0)?),
            time: time_at(row, 1)?.map(|time| EntryTime { time, time_from: None }),
            kind: text(2)?.into(),
            by: text(3)?,
            namespace: text(4)?,
            job: text(5)?,
            object: text(6)?,
            text: match row.get::<_, Option<i64>>(11)?.map(index).filter(|until| *until <= file.last) {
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
