//! Exports a ledger as a SQLite file, or table by table as rows of JSON.

use std::io;
use std::ops::ControlFlow;
use std::path::Path;

use rusqlite::Connection;
use tempfile::NamedTempFile;

use super::companions::OldCompanions;
use super::store::export::{EXPORTED_TABLES, ExportedTable};
use super::{Ledger, LedgerError, LedgerFile, LedgerProblem, OutputFile, SCHEMA_VERSION, file, older, store};
use crate::error::Error;
use crate::replay::notes::Notes;

/// A table or a view of a ledger, ready to be exported.
pub struct ExportTable<'l> {
    ledger: &'l Ledger,
    table: ExportedTable,
    pub name: &'static str,
    pub columns: Vec<String>,
}

impl ExportTable<'_> {
    /// Passes each row as a JSON object, without keys for NULL.
    pub fn each_row(&self, mut take: impl FnMut(&str) -> Result<(), Error>) -> Result<(), Error> {
        let mut taken = Ok(());
        let read = self.table.each_json_row(&self.ledger.conn, &self.columns, &mut |row| {
            taken = take(row);
            if taken.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        read.map_err(|error| self.ledger.failed(error.into()))?;
        taken
    }
}

impl LedgerFile {
    /// Calls `export` with the ledger as it is at one moment. An older schema is migrated in a temporary copy.
    pub fn export<T>(self, export: impl FnOnce(&Ledger) -> T) -> Result<T, LedgerError> {
        if self.query(store::schema::version)? == SCHEMA_VERSION {
            self.query(store::database::begin_reading)?;
            return Ok(export(&Ledger::around(self.conn, &self.name)));
        }
        let copy = self.read(|conn| {
            older::show_as_stored(conn)?;
            let copy = NamedTempFile::new()?;
            store::database::copy_to(conn, copy.path())?;
            Ok(copy)
        })?;
        let ledger = Ledger::open(copy.path())?;
        Ok(export(&ledger))
    }
}

impl Ledger {
    pub fn export_tables(&self) -> Result<Vec<ExportTable<'_>>, LedgerError> {
        let mut tables = Vec::new();
        for table in EXPORTED_TABLES {
            let columns = table.column_names(&self.conn).map_err(|error| self.failed(error.into()))?;
            tables.push(ExportTable { ledger: self, table, name: table.name, columns });
        }
        Ok(tables)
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
        // This is `None` unless the file exists and is a ledger.
        let is_export = file::open_to_read(path)?.map(|conn| store::meta::is_export(&conn)).transpose()?;
        if is_export == Some(false) {
            return Err(io::Error::other("this ledger is kept with --db and would be lost; name another file").into());
        }
        let mut output = OutputFile::create(path, |_| is_export.is_some())?;
        let copy = NamedTempFile::new_in(&output.folder)?;
        store::database::copy_to(&self.conn, copy.path())?;
        turn_into_export(&Connection::open(copy.path())?)?;
        output.file = copy.reopen()?;
        Ok(output.finish_database()?)
    }
}

/// An export is meant to be passed on, so it does not say where the copies of the log were.
fn turn_into_export(copy: &Connection) -> rusqlite::Result<()> {
    store::source::erase_paths(copy)?;
    store::meta::mark_as_export(copy)
}

/// Turns an export into a kept ledger, unless it holds a history that never happened.
pub(super) fn adopt(conn: &Connection) -> Result<(), LedgerProblem> {
    if store::meta::has_altered_rules(conn)? {
        return Err(LedgerProblem::NotALedger("an export of an altered history"));
    }
    Ok(store::meta::unmark_as_export(conn)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger::Durability;
    use crate::ledger::store::source::SourceRow;
    use crate::types::Index;

    #[test]
    fn an_export_does_not_say_where_the_copies_were() {
        let mut ledger = Ledger::temporary().unwrap();
        let mut row = SourceRow { id: None, first: Index(1), last: Index(2), base: None, proven: Index(0) };
        store::source::save(&ledger.conn, &mut row, Some("/srv/private-folder/raft.db")).unwrap();
        ledger.commit(Durability::Flushed).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("export.db");
        ledger.export_to(&path).unwrap();
        assert!(!String::from_utf8_lossy(&std::fs::read(&path).unwrap()).contains("private-folder"));
        assert_eq!(store::source::first_index(&Connection::open(&path).unwrap()).unwrap(), Some(Index(1)));
    }
}
