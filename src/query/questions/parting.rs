//! Finds where two replays of one log diverge. It reports the first entry after which their states differ, and each row
//! that differs at the end, with the entry since which it has differed.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::entry::message_type::MessageTypes;
use crate::entry::redact::Redactor;
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName};
use crate::query::questions::changes::{ChangeLine, RawJson};
use crate::replay::clock::EntryRef;
use crate::replay::{Rebased, Replay, Replayed, Subscriber};
use crate::rows::{self, Bodies, ChangedRow, KeyedRow, LogBodies, RowError, RowId};
use crate::types::{Index, Term};

/// The maximum number of entries by which one replay leads the other, so that memory does not grow with the log.
const MAX_LEAD: u64 = 10_000;

/// The table, key and version of a row. It leaves out the CreateIndex, which can differ between the replays too.
type RowName = (TableName, RowKey, u64);

/// A row that differs between the two replays.
#[derive(Debug)]
pub struct RowApart {
    /// The entry since which the row has differed.
    since: EntryRef,
    /// The row in each replay.
    rows: [Option<KeyedRow>; 2],
}

/// One field in which two replays differ at the end, or a row that only one of them has. Secrets are hidden.
#[derive(Clone, Debug, Serialize)]
pub struct FieldApart {
    #[serde(flatten)]
    pub id: RowId,
    pub since: EntryRef,
    /// A JSON pointer into the row. It is empty if only one replay has the row.
    pub field: String,
    /// The value in the first replay, or `None` if it has none. `b` is the value in the second replay.
    pub a: Option<RawJson>,
    pub b: Option<RawJson>,
    /// This difference, described as a change from `a` to `b`.
    #[serde(skip)]
    pub line: ChangeLine,
}

/// The differences between two replays.
#[derive(Default)]
pub struct Parting {
    /// The first entry after which the states differ.
    pub first: Option<EntryRef>,
    rows: BTreeMap<RowName, RowApart>,
}

struct ChangedRows {
    at: EntryRef,
    rows: Vec<ChangedRow>,
}

impl Parting {
    /// Runs two replays of one log side by side and compares these tables. `progress` receives the index that both have
    /// reached.
    pub fn of(
        replays: &mut [Replay; 2],
        tables: &[TableName],
        types: &MessageTypes,
        mut progress: impl FnMut(Index),
    ) -> Result<Self, RowError> {
        let mut parting = Parting::default();
        let evidence = replays[0].evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let last = replays[0].range.1;
        let mut to = replays.iter().map(|replay| replay.reached.index).min().unwrap_or_default();
        // The empty state before the first entry is not compared.
        let mut with_base = to > Index(0);
        loop {
            to = Index(to.0.saturating_add(MAX_LEAD)).min(last);
            let mut changed = Vec::new();
            for (side, replay) in replays.iter_mut().enumerate().filter(|(_, r)| r.reached.stopped_by.is_none()) {
                let mut collector = ChangeCollector { tables, types, with_base, changed: Vec::new() };
                if to == last {
                    replay.run(&mut [&mut collector])?;
                } else {
                    replay.run_to(to, &mut [&mut collector])?;
                }
                changed.extend(collector.changed.into_iter().map(|changed| (side, changed)));
            }
            changed.sort_by_key(|(_, changed)| changed.at.index);
            // A snapshot and an entry can have the same index.
            for changed in changed.chunk_by(|(_, a), (_, b)| a.at.index == b.at.index) {
                parting.compare(changed, &bodies)?;
            }
            progress(to);
            with_base = false;
            if to == last {
                return Ok(parting);
            }
        }
    }

    /// Compares the rows that one entry changed in either replay. Each item has the number of its replay, 0 or 1.
    fn compare(&mut self, changed: &[(usize, ChangedRows)], bodies: &dyn Bodies) -> Result<(), RowError> {
        let Some((_, ChangedRows { at, .. })) = changed.first() else { return Ok(()) };
        let mut touched = BTreeMap::new();
        for (side, row) in changed.iter().flat_map(|(side, changed)| changed.rows.iter().map(move |row| (side, row))) {
            let Some(id) = row.id() else { continue };
            let name = (id.table, id.key.clone(), id.version);
            // A row that did not differ was the same in both.
            let unchanged = || RowApart { since: at.clone(), rows: [row.before.clone(), row.before.clone()] };
            let apart = touched.entry(name).or_insert_with_key(|name| self.rows.remove(name).unwrap_or_else(unchanged));
            if let Some(now) = apart.rows.get_mut(*side) {
                now.clone_from(&row.after);
            }
        }
        touched.retain(|_, apart| apart.rows[0] != apart.rows[1]);
        if self.first.is_none() {
            // Rows that come from different entries can still have the same fields.
            for apart in touched.values() {
                if !apart.lines(bodies, &mut Redactor::showing())?.is_empty() {
                    self.first = Some(at.clone());
                    break;
                }
            }
        }
        self.rows.append(&mut touched);
        Ok(())
    }

    /// Returns the rows that differ at the end.
    pub fn rows(&self) -> impl Iterator<Item = &RowApart> {
        self.rows.values()
    }
}

impl RowApart {
    /// The row in the first replay, or in the second if the first does not have it.
    pub fn either(&self) -> Option<&KeyedRow> {
        self.rows.iter().flatten().next()
    }

    fn lines(&self, bodies: &dyn Bodies, redactor: &mut Redactor) -> Result<Vec<ChangeLine>, RowError> {
        let Some((id, _)) = self.either() else { return Ok(Vec::new()) };
        let [a, b] = self.rows.each_ref().map(|row| row.as_ref().map(|(_, row)| row.build(bodies)).transpose());
        Ok(ChangeLine::of(id, a?, b?, redactor))
    }

    /// Returns the fields that differ. There are none if the two rows differ only in where they come from.
    pub fn fields(&self, bodies: &dyn Bodies, redactor: &mut Redactor) -> Result<Vec<FieldApart>, RowError> {
        let apart = |line: ChangeLine| FieldApart {
            id: line.id.clone(),
            since: self.since.clone(),
            field: line.field.clone(),
            a: line.before.clone(),
            b: line.after.clone(),
            line,
        };
        Ok(self.lines(bodies, redactor)?.into_iter().map(apart).collect())
    }
}

struct ChangeCollector<'t> {
    tables: &'t [TableName],
    types: &'t MessageTypes,
    /// Counts the rows of the state that the replay starts from as changed.
    with_base: bool,
    changed: Vec<ChangedRows>,
}

impl ChangeCollector<'_> {
    fn all(&self, state: &State) -> impl Iterator<Item = KeyedRow> {
        self.tables.iter().flat_map(|table| rows::all(*table, state))
    }
}

impl Subscriber for ChangeCollector<'_> {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        if self.with_base {
            let rows = self.all(state).map(|row| ChangedRow { before: None, after: Some(row) }).collect();
            self.changed.push(ChangedRows { at: EntryRef::snapshot(index, term), rows });
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        let gone = self.all(rebased.before).map(|row| ChangedRow { before: Some(row), after: None });
        let new = self.all(rebased.state).map(|row| ChangedRow { before: None, after: Some(row) });
        let rows = gone.chain(new).collect();
        self.changed.push(ChangedRows { at: EntryRef::snapshot(rebased.index, rebased.term), rows });
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        let mut rows = rows::touched(self.tables, entry.step, entry.state);
        rows.retain(|row| row.before != row.after);
        if !rows.is_empty() {
            self.changed.push(ChangedRows { at: EntryRef::of(entry.record, self.types), rows });
        }
    }
}
