//! Reads and writes the table `event`, which has one row for each act. The text of an act is stored for people who
//! query the file, while raftscope itself renders the act from its facts.
//!
//! Most acts belong to one entry. A job restart or a shortfall is a *stretch*, which sums up several entries, and only
//! its row has `until_idx`. The table `event_link` lists the further objects whose history includes an entry.
//!
//! `facts.rs` encodes an act, `search.rs` has the queries of readers, and `stretches.rs` has those for stretches.

pub(crate) mod facts;
pub(crate) mod search;
pub(crate) mod stretches;

use std::ops::RangeInclusive;

use rusqlite::{Connection, Params, Result, Row};

use self::facts::{StoredFacts, StoredWorkload, VerbFacts};
use super::name;
use super::sql::{CachedQueries, ReadColumns, insert, non_empty, values};
use crate::cluster::acts::released::{self, ReleasedEvent};
use crate::cluster::acts::senders::{Sender, TokenOwner};
use crate::cluster::acts::{Act, Action, Effect, Scope, Stamp, Target};
use crate::cluster::words::{Event, kind};
use crate::replay::clock::EntryTime;
use crate::types::Index;

pub(crate) struct ActRow {
    /// This is `None` in the table of revisions.
    pub id: Option<i64>,
    pub act: Act,
    /// For a stretch, this is the first entry after it.
    pub until: Option<Index>,
    /// For a stretch, this is the entry since which it has had these facts.
    pub known: Option<Index>,
    /// True for a stretch that a later run may revise.
    pub lasts: bool,
}

/// The tables with the columns of `event`.
#[derive(Clone, Copy)]
enum ActTable {
    Current,
    Revisions,
    /// The number is the ID of a row of the table `undone`.
    Undone(i64),
}

/// Adds an act to the current history, and returns the ID of its row.
pub(crate) fn insert(conn: &Connection, act: &Act) -> Result<i64> {
    let id = insert_row(conn, ActTable::Current, act)?;
    for related in &act.related {
        insert!(conn, "INSERT OR IGNORE INTO event_link", { object: related.id, idx: act.at.index })?;
    }
    Ok(id)
}

/// Adds an act to the undone range with the ID `undone`.
pub(crate) fn insert_undone(conn: &Connection, undone: i64, act: &Act) -> Result<()> {
    insert_row(conn, ActTable::Undone(undone), act).map(drop)
}

/// Also saves the names that the act mentions. Returns the `rowid`.
fn insert_row(conn: &Connection, table: ActTable, act: &Act) -> Result<i64> {
    let event = Event::from(act);
    let target = act.target();
    let VerbFacts { verb, facts } = VerbFacts::of(act);
    let scope = match event.scope {
        _ if event.kind == kind::OLDER || matches!(act.action, Action::Summary(..)) => "job",
        Scope::Cluster => "cluster",
        Scope::Job => "job",
        Scope::Object => "object",
    };
    macro_rules! insert_into {
        ($into:literal $(, $column:ident: $value:expr)?) => {
            insert!(conn, $into, {
                $($column: $value,)?
                idx: event.index,
                time: event.time.map(|at| at.time),
                done_by: non_empty(&event.by),
                kind: event.kind,
                namespace: non_empty(&event.namespace),
                job: non_empty(&event.job),
                object: non_empty(&event.object),
                text: event.text,
                scope: scope,
                accessor: non_empty(&event.accessor),
                term: event.term,
                verb: verb,
                object_kind: name::kind_name(target.kind),
                object_name: non_empty(&target.name),
                sender_kind: sender_kind(&act.sender),
                facts: facts,
            })
        };
    }
    match table {
        ActTable::Current => insert_into!("INSERT INTO event"),
        ActTable::Revisions => insert_into!("INSERT INTO event_revision"),
        ActTable::Undone(id) => insert_into!("INSERT INTO undone_event", undone: id),
    }?;
    let id = conn.last_insert_rowid();
    name::add_from_act(conn, act, &target)?;
    Ok(id)
}

/// Returns the value of the column `sender_kind`.
pub(crate) fn sender_kind(sender: &Sender) -> Option<&'static str> {
    match sender {
        Sender::Token(_) => Some("token"),
        Sender::Workload { .. } => Some("workload"),
        Sender::UnknownToken => Some("unknown_token"),
        Sender::Server => Some("server"),
        Sender::Client => Some("client"),
        Sender::Unnamed => None,
    }
}

/// Declares the columns that [`read`] needs. SQLite would search for a name again in every row.
macro_rules! columns {
    ($($name:ident),*) => {
        const COLUMNS: &str = stringify!($($name),*);

        /// The position of each of the [`COLUMNS`].
        #[expect(non_camel_case_types)]
        enum Column { $($name),* }
    };
}

columns! {
    id, idx, time, done_by, kind, namespace, job, object, text, scope, accessor, term, until_idx, verb, object_kind,
    object_name, sender_kind, facts, known_idx, lasts
}

/// Reads the [`COLUMNS`].
fn read(row: &Row<'_>) -> Result<ActRow> {
    Ok(ActRow {
        id: row.get(Column::id as usize)?,
        act: read_act(row)?,
        until: row.optional_index_at(Column::until_idx as usize)?,
        known: row.optional_index_at(Column::known_idx as usize)?,
        lasts: row.get::<_, Option<bool>>(Column::lasts as usize)? == Some(true),
    })
}

/// If the row has no facts, or a later release wrote facts that this one cannot read, the act has only the stored text.
fn read_act(row: &Row<'_>) -> Result<Act> {
    let text = |column: Column| row.text_at(column as usize).map(str::to_owned);
    let facts = serde_json::from_str::<StoredFacts>(row.text_at(Column::facts as usize)?).ok();
    let time_from = facts.as_ref().and_then(|facts| facts.time_from);
    let at = Stamp {
        index: row.index_at(Column::idx as usize)?,
        term: row.term_at(Column::term as usize)?,
        time: row.time_at(Column::time as usize)?.map(|time| EntryTime { time, time_from }),
    };
    let kind = name::kind_of(row.text_at(Column::object_kind as usize)?);
    let target = Target {
        kind: kind.unwrap_or_default(),
        namespace: text(Column::namespace)?,
        job: text(Column::job)?,
        object: text(Column::object)?,
        name: text(Column::object_name)?,
    };
    let by = text(Column::done_by)?;
    let accessor = text(Column::accessor)?;
    if let Some(StoredFacts { details, effect, related, workload, node, repeated_values, .. }) = facts
        && let Some(action) = facts::action(&target, text(Column::verb)?, details)
    {
        let sender = match (row.text_at(Column::sender_kind as usize)?, workload) {
            (_, Some(StoredWorkload { job, task, allocation })) => Sender::Workload { job, task, alloc: allocation },
            ("token", _) => Sender::Token(TokenOwner { accessor, name: by }),
            ("unknown_token", _) => Sender::UnknownToken,
            ("server", _) => Sender::Server,
            ("client", _) => Sender::Client,
            _ => Sender::Unnamed,
        };
        let effect = effect.unwrap_or(Effect::Applied);
        return Ok(Act { effect, related, node, repeated_values, ..Act::new(at, sender, action) });
    }
    let scope = serde_json::from_value(text(Column::scope)?.into()).unwrap_or(Scope::Job);
    let mut event = match kind {
        Some(_) => ReleasedEvent { target, kind: text(Column::kind)?, text: text(Column::text)?, scope },
        None => ReleasedEvent::new(target, text(Column::kind)?, text(Column::text)?, scope),
    };
    let sender = released::sender(&by, &accessor);
    event.note_expiry(&sender);
    Ok(Act::new(at, sender, Action::Released(event)))
}

/// Returns the rows of a table that meet an SQL condition, in order.
fn select(conn: &Connection, table: &str, condition: &str, values: impl Params) -> Result<Vec<ActRow>> {
    conn.rows(&format!("SELECT {COLUMNS} FROM {table} WHERE {condition} ORDER BY idx, rowid"), values, read)
}

/// Returns the acts at an index, with the stretches that begin there.
pub(crate) fn all_at(conn: &Connection, at: Index) -> Result<Vec<ActRow>> {
    select(conn, "event", "idx = ?", values![at])
}

/// Returns the acts of one entry, without any stretch.
pub(crate) fn of_entry(conn: &Connection, entry: Index) -> Result<Vec<ActRow>> {
    select(conn, "event", "idx = ? AND until_idx IS NULL", values![entry])
}

pub(crate) fn count(conn: &Connection) -> Result<i64> {
    conn.count_rows("SELECT count(*) FROM event", [])
}

pub(crate) fn has_kind_at(conn: &Connection, at: Index, kind: &str) -> Result<bool> {
    conn.has("SELECT 1 FROM event WHERE idx = ? AND kind = ?", values![at, kind])
}

pub(crate) fn has_unknown_token_at(conn: &Connection, at: Index) -> Result<bool> {
    conn.has("SELECT 1 FROM event WHERE idx = ? AND sender_kind = 'unknown_token'", values![at])
}

/// Returns true if a command between these two indexes was applied, and has an act.
pub(crate) fn has_applied_between(conn: &Connection, after: Index, before: Index) -> Result<bool> {
    let sql = "SELECT 1 FROM event JOIN entry USING (idx)
                WHERE idx > ? AND idx < ? AND outcome = 'applied' AND log_type = 'LogCommand'";
    conn.has(sql, values![after, before])
}

/// Deletes the acts at an index, with the stretches that begin there.
pub(crate) fn delete_all_at(conn: &Connection, at: Index) -> Result<()> {
    conn.run("DELETE FROM event WHERE idx = ?", values![at])
}

/// Deletes the acts of one entry, and the revisions of stretches that it has superseded.
pub(crate) fn delete_of_entry(conn: &Connection, entry: Index) -> Result<()> {
    conn.run("DELETE FROM event WHERE idx = ? AND until_idx IS NULL", values![entry])?;
    conn.run("DELETE FROM event_revision WHERE until_idx = ?", values![entry])
}

/// Saves a row whose act has got another sender. The facts are written too, because they describe a workload.
pub(crate) fn update_sender(conn: &Connection, row: &ActRow) -> Result<()> {
    let Event { by, accessor, text, .. } = Event::from(&row.act);
    let facts = VerbFacts::of(&row.act).facts;
    let sql = "UPDATE event SET done_by = ?, accessor = ?, text = ?, sender_kind = ?, facts = ? WHERE id = ?";
    conn.run(sql, values![non_empty(&by), non_empty(&accessor), text, sender_kind(&row.act.sender), facts, row.id])
}

/// Saves a row whose act has got the name of a token, as its sender or as its object.
pub(crate) fn update_token_name(conn: &Connection, row: &ActRow) -> Result<()> {
    let Event { by, accessor, text, .. } = Event::from(&row.act);
    let target = row.act.target();
    let sender = sender_kind(&row.act.sender);
    let sql = "UPDATE event SET done_by = ?, accessor = ?, text = ?, sender_kind = ?, object_name = ? WHERE id = ?";
    conn.run(sql, values![non_empty(&by), non_empty(&accessor), text, sender, non_empty(&target.name), row.id])?;
    name::add_from_act(conn, &row.act, &target)
}

/// Gives the acts of these entries the leader's time, where the ledger has it.
pub(crate) fn copy_times_of_entries(conn: &Connection, indexes: &RangeInclusive<Index>) -> Result<()> {
    let sql = "UPDATE event SET time = appended_at, facts = json_remove(facts, '$.time_from') FROM entry
                WHERE event.idx BETWEEN ? AND ? AND entry.idx = event.idx AND until_idx IS NULL
                  AND appended_at NOT NULL AND (time IS NOT appended_at OR facts ->> 'time_from' NOT NULL)";
    conn.run(sql, values![indexes.start(), indexes.end()])
}
