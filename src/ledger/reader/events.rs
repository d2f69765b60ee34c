//! The history in a ledger. A year of acts does not fit in memory, so they are read a page at a time.

use std::collections::{BTreeSet, VecDeque};
use std::ops::RangeInclusive;

use rusqlite::{Connection, Params, Result as Sqlite, Row, params};

use super::problems::problem_at;
use super::{LedgerFile, LedgerSpan};
use crate::cluster::acts::object::ObjectKind;
use crate::cluster::acts::released::ReleasedEvent;
use crate::cluster::acts::{Act, ActValidity, Action, Scope, Stamp, Subject, Target, TargetKind, senders::Sender};
use crate::cluster::words::{Event, kind};
use crate::error::Error;
use crate::fsm::id::Id;
use crate::ledger::LedgerError;
use crate::ledger::act_row::{self, ActRow};
use crate::ledger::sql::{CachedQueries, index, int, time_at};
use crate::ledger::unrecorded::Unrecorded;
use crate::query::history::{Folding, Wanted};
use crate::replay::clock::EntryTime;
use crate::types::Index;

/// A page has the acts of so many entries.
const PAGE: usize = 4096;

/// These rows are most of a busy ledger, and the history of the cluster lists none of them.
const ROUTINE: &str = "scope = 'job' AND sender_kind IN ('server', 'client')
    AND verb IN ('launched', 'launched_late', 'run_ended', 'collected', 'task_restart', 'task_trouble')";

/// An act that is not a row of `event`, and the index of the current history at which it is listed.
pub(super) struct PlacedAct {
    pub place: Index,
    pub act: Act,
}

impl LedgerFile {
    /// A warning if an older schema left events or their accessors out.
    pub fn unrecorded_events(&self) -> Result<Option<String>, LedgerError> {
        self.read(|conn| Ok(Unrecorded::Events.warning(conn)?.or(Unrecorded::Accessors.warning(conn)?)))
    }

    /// What the ledger lacks of the history that somebody wants.
    #[doc(hidden)]
    pub fn unrecorded_acts(&self, wanted: &Wanted) -> Result<Option<String>, LedgerError> {
        Ok(match wanted.subject {
            Some(Subject::Node(..)) => self.read(|conn| Ok(Unrecorded::Nodes.warning(conn)?))?,
            Some(Subject::Object(ref object)) if object.kind == ObjectKind::CsiVolume => {
                // The schema that first had the status changes of nodes also first had claims.
                self.read(|conn| Ok(Unrecorded::Nodes.through(conn)?))?.map(|last| {
                    format!("claims up to entry {last} were not recorded by the raftscope that wrote this ledger")
                })
            }
            Some(Subject::Object(_)) => None,
            _ => (wanted.scope() == Scope::Object).then(|| {
                "a ledger keeps what people did, failures and the ends of runs; only the log has every step of \
                 allocations and evaluations"
                    .to_owned()
            }),
        })
    }

    /// The index of the oldest event. It can precede the first entry, because snapshots show older versions of jobs.
    pub fn first_event(&self) -> Result<Option<Index>, LedgerError> {
        let sql = "SELECT min(idx) FROM (SELECT min(idx) AS idx FROM event UNION ALL SELECT min(idx) FROM spec)";
        self.query(|conn| Ok(conn.value(sql, [])?.map(index)))
    }

    /// The time of the first recorded act.
    pub fn began(&self) -> Result<Option<EntryTime>, LedgerError> {
        let sql = "SELECT time FROM event WHERE kind != ? AND time NOT NULL ORDER BY idx, id LIMIT 1";
        let read = |conn: &Connection| Ok(conn.rows(sql, [kind::OLDER], |row| entry_time(row, 0))?.pop().flatten());
        self.query(read)
    }

    /// Hands out the events of `span` in order, with a line for each gap. In the history of a job, a restart stands
    /// for its steps.
    pub fn history(
        &self,
        subject: Option<&Subject>,
        span: &LedgerSpan,
        mut take: impl FnMut(Vec<Event>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        // The caller chooses among the events, so nothing else may be folded.
        let wanted = Wanted { subject: subject.cloned(), all: true, ..Wanted::default() };
        self.acts(&wanted, span, &mut |acts| take(acts.iter().map(Event::from).collect()))
    }

    /// The same as acts. They include all that are wanted, and can include others.
    #[doc(hidden)]
    pub fn acts(
        &self,
        wanted: &Wanted,
        span: &LedgerSpan,
        take: &mut dyn FnMut(Vec<Act>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let mut more = self.query(|_| self.undone_acts(span))?;
        let Some((from, to)) = span.entries else { return take(more.into_iter().map(|undone| undone.act).collect()) };
        let subject = wanted.subject.as_ref();
        let folding = Folding::of(wanted, from);
        let summaries = self.query(|_| self.summaries(subject, folding, from, to))?;
        let unproven = self.read(|_| Ok(self.unproven()?))?;
        let others = summaries.listed.acts.iter().cloned().chain(span.gaps.iter().map(|gap| gap.act(to)));
        let silences = match subject {
            Some(Subject::Node(id, _)) => self.query(|conn| older_silences(conn, id))?,
            _ => Vec::new(),
        };
        let others = others.chain(silences).map(|act| PlacedAct { place: act.at.index, act });
        more.splice(0..0, others.filter(|other| (from..=to).contains(&other.place)));
        self.each_page(subject, wanted.scope(), from..=to, more, &mut |mut page| {
            page.retain(|act| act.validity != ActValidity::Current || !summaries.sums_up(act));
            for act in page.iter_mut().filter(|act| act.validity == ActValidity::Current && !act.is_gap()) {
                if unproven.contains(act.at.index) {
                    act.validity = ActValidity::Unproven;
                }
            }
            take(page)
        })
    }

    pub(super) fn acts_where(&self, keep: &mut dyn FnMut(&Act) -> bool) -> Result<Vec<Act>, LedgerError> {
        let all = Index(0)..=Index(u64::MAX);
        let mut kept = Vec::new();
        let summaries = self.query(|_| self.summaries(None, Folding::Restarts, Index(0), self.last))?;
        let acts = summaries.listed.acts;
        let more = acts.into_iter().map(|act| PlacedAct { place: act.at.index, act }).collect();
        self.each_page(None, Scope::Object, all, more, &mut |page| {
            kept.extend(page.into_iter().filter(&mut *keep));
            Ok::<_, LedgerError>(())
        })?;
        Ok(kept)
    }

    /// The acts of single entries, merged with `more`. No lock is held while `take` runs, so a pager cannot block a
    /// writer.
    fn each_page<E: From<LedgerError>>(
        &self,
        subject: Option<&Subject>,
        scope: Scope,
        entries: RangeInclusive<Index>,
        mut more: Vec<PlacedAct>,
        take: &mut dyn FnMut(Vec<Act>) -> Result<(), E>,
    ) -> Result<(), E> {
        let specs = self.query(bare_specs)?.into_iter();
        more.extend(
            specs.filter(|act| entries.contains(&act.at.index)).map(|act| PlacedAct { place: act.at.index, act }),
        );
        more.sort_by_key(|other| other.place);
        let mut more = VecDeque::from(more);
        let mut pass = |rows: Vec<ActRow>, last: Index| {
            let own = rows.into_iter().filter(|row| row.until.is_none());
            let mut page: Vec<_> = own.map(|row| PlacedAct { place: row.act.at.index, act: row.act }).collect();
            page.extend(more.drain(..more.partition_point(|other| other.place <= last)));
            page.sort_by_key(|placed| placed.place);
            take(page.into_iter().map(|placed| placed.act).collect())
        };
        let (mut first, end) = entries.into_inner();
        if let Some(subject) = subject {
            let wanted: Vec<_> = self.read(|conn| Ok(entries_about(conn, subject, first, end)?))?.into_iter().collect();
            for page in wanted.chunks(PAGE) {
                let list = serde_json::Value::from(page).to_string();
                let rows =
                    self.read(|_| Ok(self.act_rows("event", "idx IN (SELECT value FROM json_each(?))", [list])?))?;
                pass(rows, page.last().copied().map_or(end, index))?;
            }
            return pass(Vec::new(), Index(u64::MAX));
        }
        let skipped = if scope == Scope::Cluster { ROUTINE } else { "FALSE" };
        let condition = format!("idx BETWEEN ? AND ? AND ({skipped}) IS NOT TRUE");
        loop {
            let sql = "SELECT idx FROM event WHERE idx >= ? AND idx < ? ORDER BY idx LIMIT 1 OFFSET ?";
            let page_end = |conn: &Connection| conn.value(sql, [int(first.0), int(end.0), int(PAGE as u64)]);
            let last = self.query(page_end)?.map_or(end, index);
            let stored = |_: &Connection| self.act_rows("event", &condition, [int(first.0), int(last.0)]);
            pass(self.query(stored)?, if last == end { Index(u64::MAX) } else { last })?;
            if last == end {
                return Ok(());
            }
            first = last.next();
        }
    }

    pub(super) fn act_rows(&self, table: &str, condition: &str, values: impl Params) -> Sqlite<Vec<ActRow>> {
        self.conn.rows(
            &format!("SELECT {} FROM {table} WHERE {condition} ORDER BY idx, rowid", act_row::COLUMNS),
            values,
            act_row::read,
        )
    }
}

/// The entries with an act that can be about `subject`, found through the indexes.
fn entries_about(conn: &Connection, subject: &Subject, first: Index, last: Index) -> Sqlite<BTreeSet<i64>> {
    let mut found = BTreeSet::new();
    let mut add = |rows: &str, value: &str| {
        let sql = format!("SELECT idx FROM {rows} AND idx BETWEEN ?2 AND ?3");
        conn.rows(&sql, params![value, int(first.0), int(last.0)], |row| row.get::<_, i64>(0))
            .map(|all| found.extend(all))
    };
    let id = match subject {
        Subject::Job(key) => {
            add("event WHERE job = ?1", &key.id)?;
            // These are the acts of its children. A zero is the character after a slash.
            add("event WHERE job > ?1 || '/' AND job < ?1 || '0'", &key.id)?;
            // The launches of dispatched schedules. A full stop is the character after a hyphen.
            add("event WHERE object > ?1 || '-' AND object < ?1 || '.'", &format!("{}/dispatch", key.id))?;
            key.id.to_string()
        }
        Subject::Token(accessor, name) => {
            add("event WHERE done_by = ?1", name)?;
            add("event WHERE done_by = ?1", accessor)?;
            let names = "SELECT name FROM name WHERE object_kind = 'token' AND namespace = '' AND object = ?1";
            add(&format!("event WHERE done_by IN ({names})"), accessor)?;
            accessor.clone()
        }
        Subject::Object(object) => object.key.id.to_string(),
        Subject::Alloc(id) | Subject::Eval(id) | Subject::Deployment(id) | Subject::Node(id, _) => id.to_string(),
    };
    add("event WHERE object = ?1", &id)?;
    add("event_link WHERE object = ?1", &id)?;
    // A gap is about everything. An older schema recorded only its kind.
    add("event WHERE verb IN (?1, 'restore_unexplained')", kind::GAP)?;
    Ok(found)
}

/// Schema 9 kept no status changes of a node, but its problems show when the node went silent and came back.
fn older_silences(conn: &Connection, node: &Id) -> Sqlite<Vec<Act>> {
    let through = Unrecorded::Nodes.through(conn)?.unwrap_or_default();
    let sql = "SELECT json FROM problem WHERE check_name = 'node_down' AND json ->> '$.evidence.nodes[0]' = ?";
    let mut acts = Vec::new();
    for problem in conn.rows(sql, [node.to_string()], |row| problem_at(row, 0))? {
        let text = problem.text();
        let target =
            Target { kind: TargetKind::Node, object: node.to_string(), name: problem.object, ..Target::default() };
        let ended = problem.until.map(|until| (until, format!("[resolved] {text}")));
        for (at, text) in [(problem.since, text)].into_iter().chain(ended).filter(|(at, _)| at.index <= through) {
            let event = ReleasedEvent { target: target.clone(), kind: "node".into(), text, scope: Scope::Object };
            let time = at.time.map(|time| EntryTime { time, time_from: None });
            acts.push(Act::new(
                Stamp { index: at.index, time, ..Stamp::default() },
                Sender::Unnamed,
                Action::Released(event),
            ));
        }
    }
    Ok(acts)
}

/// An act for each specification that has none.
fn bare_specs(conn: &Connection) -> Sqlite<Vec<Act>> {
    let sql = "SELECT idx, namespace, job, version FROM spec
                WHERE idx NOT IN (SELECT idx FROM entry) AND idx NOT IN (SELECT idx FROM event)";
    conn.rows(sql, [], |row| {
        let target = Target { kind: TargetKind::Job, namespace: row.get(1)?, job: row.get(2)?, ..Target::default() };
        let text = format!("version {} created by an entry that the ledger lacks", row.get::<_, i64>(3)?);
        let event = ReleasedEvent { target, kind: kind::OLDER.into(), text, scope: Scope::Job };
        Ok(Act::new(Stamp { index: index(row.get(0)?), ..Stamp::default() }, Sender::Unnamed, Action::Released(event)))
    })
}

pub(super) fn entry_time(row: &Row<'_>, column: usize) -> Sqlite<Option<EntryTime>> {
    Ok(time_at(row, column)?.map(|time| EntryTime { time, time_from: None }))
}
