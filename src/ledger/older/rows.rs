//! Builds the query that returns the rows of an older schema in the shape of one of today's tables.
//!
//! A column that the file lacks is NULL, and a table that it lacks is empty, unless one of the two lists here says how
//! to derive it.

use rusqlite::{Connection, Result};

use super::{WITH_EVENTS, WITH_FACTS, WITH_SOURCES};
use crate::ledger::store::schema::{self, SchemaColumn, SchemaTable};
use crate::ledger::unrecorded::Unrecorded;

/// The value of a column in rows that were stored without it.
struct DerivedColumn {
    /// The column is also derived in the table's copies, such as `undone_problem`.
    table: &'static str,
    name: &'static str,
    /// An SQL expression. It can use the earlier columns of the row, which is called `older`.
    value: &'static str,
}

const DERIVED_COLUMNS: &[DerivedColumn] = &[
    DerivedColumn { table: "event", name: "term", value: "(SELECT term FROM entry WHERE entry.idx = older.idx)" },
    DerivedColumn { table: "event", name: "verb", value: "kind" },
    DerivedColumn { table: "event", name: "object_kind", value: "object_kind_of(kind, job, object, text)" },
    DerivedColumn { table: "event", name: "object_name", value: "object_name_of(kind, job, object, text)" },
    DerivedColumn { table: "event", name: "sender_kind", value: "sender_kind_of(done_by, accessor)" },
    DerivedColumn { table: "problem", name: "closed_idx", value: "until_idx" },
];

/// The rows of a table in the schemas that did not store them, or not all of them.
struct DerivedTable {
    name: &'static str,
    /// The first schema that stored them.
    stored_since: i64,
    /// A query that names its columns. `{stored}` stands for the file's table of the same name.
    rows: &'static str,
    /// A reader runs the query once and keeps the rows.
    is_slow: bool,
}

const DERIVED_TABLES: &[DerivedTable] = &[
    DerivedTable {
        name: "count_row",
        stored_since: WITH_EVENTS,
        rows: "SELECT * FROM main.count_change",
        is_slow: false,
    },
    DerivedTable { name: "fault", stored_since: WITH_EVENTS, rows: include_str!("fault.sql"), is_slow: false },
    DerivedTable { name: "snapshot", stored_since: WITH_EVENTS, rows: include_str!("snapshot.sql"), is_slow: false },
    DerivedTable { name: "source", stored_since: WITH_SOURCES, rows: include_str!("source.sql"), is_slow: true },
    DerivedTable { name: "name", stored_since: WITH_FACTS, rows: include_str!("name.sql"), is_slow: false },
];

/// A table of today that an older ledger lacks, or has in another form.
pub(super) struct OlderTable<'t> {
    today: &'t SchemaTable,
    version: i64,
    /// The columns of the file's table of this name.
    stored: Vec<SchemaColumn>,
    derived: Option<&'static DerivedTable>,
}

/// A query for rows with all the columns of a table of today, and perhaps others.
pub(super) struct TodaysRows {
    query: String,
    /// Today's columns, in order and separated by commas.
    columns: String,
    has_rowid: bool,
}

impl<'t> OlderTable<'t> {
    /// Returns `None` if the file's table serves as it is.
    pub fn find(conn: &Connection, version: i64, today: &'t SchemaTable) -> Result<Option<Self>> {
        let name = &today.definition.name;
        let stored = schema::columns(conn, name)?;
        let derived = DERIVED_TABLES.iter().find(|table| table.name == name && version < table.stored_since);
        // The table `meta` gains a row for each thing that the schema did not record.
        let differs = stored != today.columns || derived.is_some() || name == "meta";
        Ok(differs.then_some(OlderTable { today, version, stored, derived }))
    }

    pub fn is_stored(&self) -> bool {
        !self.stored.is_empty()
    }

    pub fn is_slow_to_derive(&self) -> bool {
        self.derived.is_some_and(|table| table.is_slow)
    }

    /// Returns a stored column that no release created. Only schema 4 had columns that today's lacks.
    pub fn unknown_column(&self) -> Option<&str> {
        if self.version < WITH_EVENTS {
            return None;
        }
        let is_unknown = |name: &&str| self.today.columns.iter().all(|column| column.name != *name);
        self.stored.iter().map(|column| &*column.name).find(is_unknown)
    }

    /// `stored` is the name by which queries refer to the table in the file. Returns `None` if there are no rows.
    pub fn rows(&self, conn: &Connection, stored: &str) -> Result<Option<TodaysRows>> {
        let table = &self.today.definition;
        let mut query = match self.derived {
            Some(derived) => derived.rows.replace("{stored}", stored),
            None if table.name == "meta" => Unrecorded::meta_rows(self.version, stored),
            None if !self.is_stored() => return Ok(None),
            None if table.sql.ends_with("WITHOUT ROWID") => format!("SELECT * FROM {stored}"),
            None => format!("SELECT *, rowid AS rowid FROM {stored}"),
        };
        let present: Vec<String> = conn.prepare(&query)?.column_names().into_iter().map(str::to_owned).collect();
        for column in self.today.columns.iter().filter(|column| !present.contains(&column.name)) {
            let value = match self.derived_value(column) {
                Some(value) => value,
                // A user has created a table of this name for another purpose.
                None if column.is_required => return Ok(None),
                None => "NULL",
            };
            query = format!("SELECT *, {value} AS {} FROM ({query}) AS older", column.name);
        }
        let columns = self.today.columns.iter().map(|column| &*column.name).collect::<Vec<_>>().join(", ");
        Ok(Some(TodaysRows { query, columns, has_rowid: present.iter().any(|name| name == "rowid") }))
    }

    fn derived_value(&self, column: &SchemaColumn) -> Option<&'static str> {
        let name = &*self.today.definition.name;
        let original = if name == "event_revision" { "event" } else { name.trim_start_matches("undone_") };
        let derived = DERIVED_COLUMNS.iter().find(|derived| derived.table == original && derived.name == column.name);
        derived.map(|derived| derived.value)
    }
}

impl TodaysRows {
    pub fn select(&self) -> String {
        format!("SELECT {} FROM ({})", self.columns, self.query)
    }

    /// A view has no `rowid` unless it selects one, and readers order rows by it.
    pub fn select_with_rowid(&self) -> String {
        let rowid = if self.has_rowid { ", rowid" } else { "" };
        format!("SELECT {}{rowid} FROM ({})", self.columns, self.query)
    }
}
