//! This module prints whole tables on several threads. The JSON is the same as from [`StateRow::build`] and
//! [`Row::write`].
//!
//! A hidden secret is printed as a marker, such as `[Meta#2]`. Markers are numbered in order of appearance, so only one
//! thread can hide secrets. The other threads do the rest: they read a row, write it as a [`Draft`] with gaps for
//! possible secrets, and free it. `groups` drafts equal task groups only once, and `sorted` sorts maps so that equal
//! groups have equal bytes.

mod draft;
mod groups;
mod sorted;

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};

use foldhash::fast::RandomState;

use super::{Bodies, KeyedRow, Row, RowError, StateRow, parallel};
use crate::entry::redact::Redactor;
use crate::evidence::Evidence;
use crate::fsm::table::TableName;
use draft::{Draft, DraftSpan, DraftWriter};
use groups::GroupCache;

/// Prints the tables of one output. It also looks for secrets in the fields that it does not print. A secret therefore
/// has the same marker in every format, and is recognized if a printed field repeats it.
pub struct TablePrinter<'e> {
    evidence: &'e Evidence,
    redactor: Redactor,
    groups: GroupCache,
}

/// The part of a draft that holds one field.
struct FieldSpan {
    /// The field's position among the printed columns, or `None` if the field is not printed.
    column: Option<usize>,
    span: DraftSpan,
}

impl<'e> TablePrinter<'e> {
    pub fn new(evidence: &'e Evidence, redactor: Redactor) -> Self {
        TablePrinter { evidence, groups: GroupCache::new(redactor.is_hiding()), redactor }
    }

    /// Hands each row to `take` as a compact JSON object.
    pub fn json<E: From<RowError>>(
        &mut self,
        table: TableName,
        rows: &[KeyedRow],
        mut take: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut json = Vec::new();
        let write = |row: &Row, writer: &mut DraftWriter<'_>| writer.value(row, table.secrecy());
        self.each_draft(rows, write, |draft, span, redactor| {
            json.clear();
            draft.fill(&span, redactor, &mut json);
            take(&json)
        })
    }

    /// Hands each row to `take` as the JSON values of these fields. A field that the row lacks is empty.
    pub fn cells<E: From<RowError>>(
        &mut self,
        table: TableName,
        rows: &[KeyedRow],
        columns: &[&str],
        mut take: impl FnMut(&[Vec<u8>]) -> Result<(), E>,
    ) -> Result<(), E> {
        let positions: HashMap<&str, usize, RandomState> = columns.iter().copied().zip(0..).collect();
        let write = |row: &Row, writer: &mut DraftWriter<'_>| {
            let mut fields = Vec::with_capacity(2 * columns.len());
            for (name, value) in row.fields() {
                let secrecy = value.secrecy_in(table.secrecy(), name);
                let column = positions.get(&**name).copied();
                let span = if column.is_some() { writer.value(value, secrecy) } else { writer.secrets(value, secrecy) };
                if !span.is_empty() {
                    fields.push(FieldSpan { column, span });
                }
            }
            fields
        };
        let mut cells = vec![Vec::new(); columns.len()];
        self.each_draft(rows, write, |draft, fields, redactor| {
            for cell in &mut cells {
                cell.clear();
            }
            for FieldSpan { column, span } in fields {
                match column.and_then(|column| cells.get_mut(column)) {
                    Some(cell) => draft.fill(&span, redactor, cell),
                    None => draft.note_secrets(&span, redactor),
                }
            }
            take(&cells)
        })
    }

    /// Returns the names of all fields that any of the rows has, in order of appearance.
    pub fn field_names(&mut self, table: TableName, rows: &[KeyedRow]) -> Result<Vec<String>, RowError> {
        let write = |row: &Row, writer: &mut DraftWriter<'_>| {
            let names: Vec<Cow<'static, str>> = row.fields().map(|(name, _)| name.clone()).collect();
            (names, writer.secrets(row, table.secrecy()))
        };
        let mut all_names = Vec::new();
        let mut seen = HashSet::<_, RandomState>::default();
        self.each_draft(rows, write, |draft, (names, span), redactor| {
            draft.note_secrets(&span, redactor);
            for name in names {
                if seen.insert(name.clone()) {
                    all_names.push(name.into_owned());
                }
            }
            Ok::<_, RowError>(())
        })?;
        Ok(all_names)
    }

    /// Prints nothing, but numbers the secrets of these rows, so that later tables get the same markers as in a full
    /// print.
    pub fn skip(&mut self, table: TableName, rows: &[KeyedRow]) -> Result<(), RowError> {
        if self.redactor.is_hiding() { self.cells(table, rows, &[], |_| Ok(())) } else { Ok(()) }
    }

    /// Drafts each row with `write` on any thread. It then passes the draft and the result of `write` to `finish` on
    /// this thread, in the order of the rows.
    fn each_draft<T: Send, E: From<RowError>>(
        &mut self,
        rows: &[KeyedRow],
        write: impl Fn(&Row, &mut DraftWriter<'_>) -> T + Sync,
        mut finish: impl FnMut(&Draft, T, &mut Redactor) -> Result<(), E>,
    ) -> Result<(), E> {
        let is_hiding = self.redactor.is_hiding();
        let draft = |row: &StateRow, bodies: &dyn Bodies| {
            let (row, groups) = match self.groups.split(row, bodies) {
                Some((row, groups)) => (row, Some(groups)),
                None => (row.build(bodies)?, None),
            };
            let mut writer = DraftWriter::new(is_hiding, groups.as_ref().and_then(|groups| groups.graft_into(&row)));
            let written = write(&row, &mut writer);
            Ok::<_, RowError>((writer.finish(), written))
        };
        parallel::in_order(rows, self.evidence, draft, |drafted| {
            let (draft, written) = drafted?;
            draft.with_secrets(&mut self.redactor, |redactor| finish(&draft, written, redactor))
        })
    }
}
