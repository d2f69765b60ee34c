//! Exports a ledger as a SQLite file, or table by table as rows of JSON.

use std::io;
use std::path::Path;

use rusqlite::Connection;
use tempfile::NamedTempFile;

use super::companions::OldCompanions;
use super::{Ledger, LedgerError, LedgerFile, LedgerProblem, OutputFile, SCHEMA_VERSION, file, older, schema};
use crate::error::Error;
use crate::replay::notes::Notes;

/// Each table with its columns and the order of its rows. Scripts read CSV by position, so columns keep their places.
const TABLES: [[&str; 3]; 9] = [
    ["meta", "*", "key"],
    ["entry", "*", "idx"],
    ["count_change", "*", "id"],
    [
        "job_change",
        "id, idx, until_idx, namespace, job, parent, type, version, stop, old_status, status, pending, running, dead,
         groups, in_timeline, regrouped, from_snapshot",
        "id",
    ],
    ["group_change", "*", "idx, namespace, job, task_group"],
    ["finding", "*", "id"],
    ["term_span", "*", "first_idx"],
    ["snapshot", "id, idx, term, role, differences", "id"],
    ["health", "*", "id"],
];

pub struct ExportTable<'l> {
    ledger: &'l Ledger,
    order: &'static str,
    pub name: &'static str,
    pub columns: Vec<String>,
}

impl ExportTable<'_> {
    /// Passes each row as a JSON object, without keys for NULL.
    pub fn each_row(&self, mut take: impl FnMut(&str) -> Result<(), Error>) -> Result<(), Error> {
        let ExportTable { ledger, order, name, columns } = self;
        let failed = |error: rusqlite::Error| ledger.failed(error.into());
        let members = columns.iter().map(|column| format!("'{column}', \"{column}\"")).collect::<Vec<_>>().join(", ");
        let sql = format!("SELECT json_patch('{{}}', json_object({members})) FROM {name} ORDER BY {order}");
        let mut query = ledger.conn.prepare(&sql).map_err(failed)?;
        let mut rows = query.query_map([], |row| row.get::<_, String>(0)).map_err(failed)?;
        rows.try_for_each(|row| take(&row.map_err(failed)?))
    }
}

impl LedgerFile {
    /// Calls `export` with the ledger as it is at one moment. An older schema is migrated in a temporary copy.
    pub fn export<T>(self, export: impl FnOnce(&Ledger) -> T) -> Result<T, LedgerError> {
        if self.read(|conn| Ok(schema::version(conn)?))? == SCHEMA_VERSION {
            self.read(|conn| Ok(conn.execute_batch("BEGIN")?))?;
            return Ok(export(&Ledger::around(self.conn, &self.name)));
        }
        let copy = self.read(|conn| {
            older::show_as_stored(conn)?;
            let copy = NamedTempFile::new()?;
            conn.execute("VACUUM INTO ?", [copy.path().as_os_str().to_string_lossy()])?;
            Ok(copy)
        })?;
        let ledger = Ledger::open(copy.path())?;
        Ok(export(&ledger))
    }
}

impl Ledger {
    pub fn export_tables(&self) -> Result<Vec<ExportTable<'_>>, LedgerError> {
        let table = |[name, columns, order]: [&'static str; 3]| {
            let query = self.conn.prepare(&format!("SELECT {columns} FROM {name}"))?;
            let columns = query.column_names().into_iter().map(str::to_owned).collect();
            Ok(ExportTable { ledger: self, order, name, columns })
        };
        TABLES.into_iter().map(table).collect::<Result<_, LedgerProblem>>().map_err(|problem| self.failed(problem))
    }

    /// Copies a finished ledger to `path`. It replaces an earlier export, but never a ledger that was kept from run to
    /// run, whose history may exist nowhere else.
    pub fn export_to(&self, path: &Path) -> Result<(), LedgerError> {
        self.export_with_notes(path, ())
    }

    /// Works like [`Ledger::export_to`], and warns of each file of an earlier database that it moves aside.
    #[doc(hidden)]
    pub fn export_with_notes(&self, path: &Path, notes: impl Notes) -> Result<(), LedgerError> {
        let moved = self.copy_to(path).map_err(|problem| LedgerError { file: path.display().to_string(), problem })?;
        moved.report(notes);
        Ok(())
    }

    fn copy_to(&self, path: &Path) -> Result<OldCompanions, LedgerProblem> {
        let is_export = file::open_to_read(path)?.map(|conn| is_export(&conn)).transpose()?;
        if is_export == Some(false) {
            return Err(io::Error::other("this ledger is kept with --db and would be lost; name another file").into());
        }
        let mut output = OutputFile::create(path, |_| is_export.is_some())?;
        let copy = NamedTempFile::new_in(&output.folder)?;
        self.conn.execute("VACUUM INTO ?", [copy.path().as_os_str().to_string_lossy()])?;
        Connection::open(copy.path())?.execute_batch("INSERT OR REPLACE INTO meta VALUES ('export', 1)")?;
        output.file = copy.reopen()?;
        Ok(output.finish_database()?)
    }
}

fn is_export(conn: &Connection) -> rusqlite::Result<bool> {
    let sql = match schema::version(conn)? {
        // Only `--db` saved states to continue from.
        ..older::WITH_EVENTS => "SELECT NOT EXISTS (SELECT 1 FROM image)",
        _ => "SELECT EXISTS (SELECT 1 FROM meta WHERE key = 'export')",
    };
    conn.query_row(sql, [], |row| row.get(0))
}

/// Turns an export into a kept ledger, unless it holds a history that never happened.
pub(super) fn adopt(conn: &Connection) -> Result<(), LedgerProblem> {
    // Alterations follow the version, as in `1.0.4, skip 16`.
    let is_altered = "SELECT EXISTS (SELECT 1 FROM meta WHERE key = 'rules' AND value GLOB '*, [a-z]* *')";
    if conn.query_row(is_altered, [], |row| row.get(0))? {
        return Err(LedgerProblem::NotALedger("an export of an altered history"));
    }
    Ok(conn.execute_batch("DELETE FROM meta WHERE key = 'export'")?)
}
