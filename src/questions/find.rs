//! What a jq expression over the state yields after each entry: where it becomes true, or every value that it had.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::entry::redact::Redactor;
use crate::error::Error;
use crate::fsm::state::State;
use crate::fsm::table::{Printed, TableName};
use crate::jq::{Program, Reach, Value};
use crate::questions::changes::RawJson;
use crate::replay::Replayed;
use crate::rows::{self, Bodies, RowId, StateRow};

#[derive(Clone, Debug, Serialize)]
pub struct FoundValue {
    /// The row that it was tried on, if it is tried row by row.
    #[serde(flatten)]
    pub row: Option<RowId>,
    pub value: RawJson,
}

/// Tries a jq expression on a state that changes.
pub struct Finder<'f> {
    program: &'f Program,
    bodies: &'f dyn Bodies,
    redactor: Redactor,
    tables: Vec<TableName>,
    /// Tried on the rows of one table, one by one.
    by_row: bool,
    /// Every row of the tables; only where whole tables are tried.
    rows: BTreeMap<RowId, Value>,
    begun: bool,
    /// The last value of each row, to find changes. `None` finds the first output that is neither null nor false.
    known: Option<BTreeMap<Option<RowId>, Vec<u8>>>,
}

impl<'f> Finder<'f> {
    /// `redactor` hides the secrets of the rows that the expression sees. Returns the name of a table that does not exist
    /// as the error.
    pub fn new(
        program: &'f Program,
        bodies: &'f dyn Bodies,
        redactor: Redactor,
        changes: bool,
    ) -> Result<Self, String> {
        let table =
            |name: &String| TableName::ALL.iter().copied().find(|t| t.name() == name).ok_or_else(|| name.clone());
        let (tables, by_row) = match &program.reach {
            Reach::Rows(name) => (vec![table(name)?], true),
            Reach::Keys(names) => (names.iter().map(table).collect::<Result<_, _>>()?, false),
            Reach::Everything => (TableName::ALL.to_vec(), false),
        };
        let (rows, begun, known) = (BTreeMap::new(), false, changes.then(BTreeMap::new));
        Ok(Finder { program, bodies, redactor, tables, by_row, rows, begun, known })
    }

    /// Takes the state that the replay starts from, or goes on from.
    pub fn start(&mut self, state: &State) -> Result<(), Error> {
        self.begun = false;
        self.rows.clear();
        self.redactor.learn_variables(|variables| variables.follow_state(state, self.bodies));
        if self.by_row {
            return Ok(());
        }
        for table in self.tables.clone() {
            for (id, row) in rows::all(table, state) {
                let value = self.value(&id, &row)?;
                self.rows.insert(id, value);
            }
        }
        Ok(())
    }

    /// Takes what an entry changed, and tries the expression if it is wanted and can have come true.
    pub fn entry(&mut self, entry: &Replayed<'_>, wanted: bool) -> Result<Vec<FoundValue>, Error> {
        let mut changed = Vec::new();
        let mut any = false;
        self.redactor.learn_variables(|variables| variables.learn_entry(entry.record.data));
        for touched in rows::touched(&self.tables, entry.step, entry.state) {
            any = true;
            if !self.by_row {
                if let Some((id, _)) = &touched.before {
                    self.rows.remove(id);
                }
                if let Some((id, row)) = &touched.after {
                    let value = self.value(id, row)?;
                    self.rows.insert(id.clone(), value);
                }
            }
            let stays = |id: &RowId| touched.after.as_ref().is_some_and(|(new, _)| new == id);
            changed.extend(touched.before.filter(|(id, _)| !stays(id)).map(|(id, _)| (id, None)));
            changed.extend(touched.after.map(|(id, row)| (id, Some(row))));
        }
        match wanted && (any || !self.begun) {
            true if self.by_row && self.begun => self.try_rows(changed),
            true => self.try_all(entry.state),
            false => Ok(Vec::new()),
        }
    }

    pub fn try_all(&mut self, state: &State) -> Result<Vec<FoundValue>, Error> {
        self.begun = true;
        if self.by_row {
            let rows = self.tables.first().map(|table| rows::all(*table, state)).unwrap_or_default();
            // A restore or a gap removes rows without an entry.
            let known = self.known.iter().flat_map(BTreeMap::keys).flatten();
            let mut all: BTreeMap<RowId, Option<StateRow>> = known.map(|id| (id.clone(), None)).collect();
            all.extend(rows.into_iter().map(|(id, row)| (id, Some(row))));
            return self.try_rows(all.into_iter().collect());
        }
        let mut lists: BTreeMap<TableName, Vec<Value>> = self.tables.iter().map(|table| (*table, Vec::new())).collect();
        for (id, row) in &self.rows {
            lists.entry(id.table).or_default().push(row.clone());
        }
        // The document has the tables that `state --jq` would give to the expression.
        let printed = |(table, list): &(TableName, Vec<Value>)| {
            self.program.mentions(table.name()) || table.printed() == Printed::Always || !list.is_empty()
        };
        let pairs = lists.into_iter().filter(printed).map(|(table, list)| (table.name(), Value::array(list)));
        let document = Value::object(pairs);
        Ok(self.run(None, Some(document))?.into_iter().collect())
    }

    /// `None` is a row that was deleted.
    fn try_rows(&mut self, rows: Vec<(RowId, Option<StateRow>)>) -> Result<Vec<FoundValue>, Error> {
        let mut found = Vec::new();
        for (id, row) in rows {
            let value = row.map(|row| self.value(&id, &row)).transpose()?;
            let document = value.map(|value| Value::object([(id.table.name(), Value::array(vec![value]))]));
            found.extend(self.run(Some(id), document)?);
        }
        Ok(found)
    }

    fn run(&mut self, row: Option<RowId>, document: Option<Value>) -> Result<Option<FoundValue>, Error> {
        let mut outputs: Vec<Vec<u8>> = Vec::new();
        let wants_all = self.known.is_some();
        let ran = document.map_or(Ok(()), |document| {
            self.program.run(document, |output| {
                if wants_all || (outputs.is_empty() && output.is_true()) {
                    let mut json = Vec::new();
                    output.write_json(&mut json);
                    outputs.push(json);
                }
                Ok(())
            })
        });
        // What fails after a true output does not matter.
        if wants_all || outputs.is_empty() {
            ran?;
        }
        let value = match outputs.len() {
            0 | 1 => outputs.pop(),
            _ => Some([b"[", &*outputs.join(&b','), b"]"].concat()),
        };
        if let Some(known) = &mut self.known {
            let before = match &value {
                Some(value) => known.insert(row.clone(), value.clone()),
                None => known.remove(&row),
            };
            let null = || b"null".to_vec();
            return Ok((before != value).then(|| FoundValue { row, value: RawJson(value.unwrap_or_else(null)) }));
        }
        Ok(value.map(|value| FoundValue { row, value: RawJson(value) }))
    }

    fn value(&mut self, id: &RowId, row: &StateRow) -> Result<Value, Error> {
        let row = row.build(self.bodies)?;
        let mut json = Vec::new();
        row.write(id.table.secrecy(), &mut self.redactor, &mut json);
        Value::parse(&json)
    }
}
