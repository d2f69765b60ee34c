//! Evaluates a jq expression over the state after each entry, to find where it becomes true or each value that it had.
//!
//! An expression that looks at single rows of one table is tried only on the rows that an entry changed. Any other
//! expression is tried on whole tables, which the finder keeps up to date as jq values.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::entry::redact::Redactor;
use crate::error::Error;
use crate::fsm::state::State;
use crate::fsm::table::{Printed, TableName};
use crate::query::filter::rows::{belongs_to, is_table_of_jobs};
use crate::query::questions::changes::RawJson;
use crate::replay::Replayed;
use crate::rows::{self, Bodies, RowId, StateRow};
use crate::support::jq::{Program, Reach, Value};
use crate::types::JobKey;

#[derive(Clone, Debug, Serialize)]
pub struct FoundValue {
    /// The row that the expression was tried on, if it is tried row by row.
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
    /// True if the expression is tried on the rows of one table, one by one.
    by_row: bool,
    /// Every row of the tables. It stays empty if the expression is tried row by row.
    rows: BTreeMap<RowId, Value>,
    /// True once the expression has been tried on the whole state.
    has_run: bool,
    /// The rows that have changed since the expression was last tried. `None` is a row that was deleted.
    changed_rows: BTreeMap<RowId, Option<StateRow>>,
    /// The expression sees only the rows of this job and its children.
    job: Option<JobKey>,
    /// True until that job first exists. An expression such as `all(…)` would be true of its empty tables.
    awaits_job: bool,
    /// The last value of the expression for each row, to find changes. If this is `None`, the finder looks for the
    /// first output that is neither null nor false instead.
    last_values: Option<BTreeMap<Option<RowId>, Vec<u8>>>,
}

impl<'f> Finder<'f> {
    /// `redactor` hides the secrets of the rows that the expression sees. Returns the name of a table that does not
    /// exist as the error.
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
        Ok(Finder {
            program,
            bodies,
            redactor,
            tables,
            by_row,
            rows: BTreeMap::new(),
            has_run: false,
            changed_rows: BTreeMap::new(),
            job: None,
            awaits_job: false,
            last_values: changes.then(BTreeMap::new),
        })
    }

    /// Hides the rows of other jobs than this one and its children. Tables that belong to no job stay whole.
    #[doc(hidden)]
    pub fn narrow_to(&mut self, job: JobKey) {
        self.job = Some(job);
        self.awaits_job = !self.by_row && self.tables.iter().copied().any(is_table_of_jobs);
    }

    /// Loads the state from which the replay starts or continues.
    pub fn start(&mut self, state: &State) -> Result<(), Error> {
        self.has_run = false;
        self.rows.clear();
        self.redactor.learn_variables(|variables| variables.follow_state(state, self.bodies));
        if self.by_row {
            return Ok(());
        }
        for table in self.tables.clone() {
            for (id, row) in rows::all(table, state) {
                if self.is_visible(&id, &row, state)? {
                    let value = self.value(&id, &row)?;
                    self.rows.insert(id, value);
                }
            }
        }
        self.look_for_job(state);
        Ok(())
    }

    /// Notes what an entry changed. If the entry is `wanted` and can have changed the result, this tries the
    /// expression.
    pub fn entry(&mut self, entry: &Replayed<'_>, wanted: bool) -> Result<Vec<FoundValue>, Error> {
        self.redactor.learn_variables(|variables| variables.learn_entry(entry.record.data));
        for touched in rows::touched(&self.tables, entry.step, entry.state) {
            if let Some((id, _)) = touched.before
                && (self.by_row || self.rows.remove(&id).is_some())
            {
                // A deleted row cannot make the expression true of that row.
                if self.by_row && self.last_values.is_none() {
                    self.changed_rows.remove(&id);
                } else {
                    self.changed_rows.insert(id, None);
                }
            }
            if let Some((id, row)) = touched.after
                && self.is_visible(&id, &row, entry.state)?
            {
                if !self.by_row {
                    let value = self.value(&id, &row)?;
                    self.rows.insert(id.clone(), value);
                }
                self.changed_rows.insert(id, Some(row));
            }
        }
        self.look_for_job(entry.state);
        if !wanted || (self.has_run && self.changed_rows.is_empty()) {
            return Ok(Vec::new());
        }
        if self.by_row && self.has_run {
            let changed = std::mem::take(&mut self.changed_rows);
            return self.try_rows(changed);
        }
        self.try_all(entry.state)
    }

    fn look_for_job(&mut self, state: &State) {
        if self.awaits_job
            && let Some(job) = &self.job
        {
            // The rows of a job's children can outlive the job.
            self.awaits_job = state.job(job).is_none() && !self.rows.keys().any(|id| is_table_of_jobs(id.table));
        }
    }

    fn is_visible(&self, id: &RowId, row: &StateRow, state: &State) -> Result<bool, Error> {
        let Some(job) = &self.job else { return Ok(true) };
        Ok(!is_table_of_jobs(id.table) || belongs_to(id.table, &row.outline(self.bodies)?, job, state))
    }

    pub fn try_all(&mut self, state: &State) -> Result<Vec<FoundValue>, Error> {
        if self.awaits_job {
            return Ok(Vec::new());
        }
        self.has_run = true;
        self.changed_rows.clear();
        if self.by_row {
            let rows = self.tables.first().map(|table| rows::all(*table, state)).unwrap_or_default();
            // A restore or a gap removes rows without an entry.
            let earlier_ids = self.last_values.iter().flat_map(BTreeMap::keys).flatten();
            let mut all: BTreeMap<RowId, Option<StateRow>> = earlier_ids.map(|id| (id.clone(), None)).collect();
            for (id, row) in rows {
                if self.is_visible(&id, &row, state)? {
                    all.insert(id, Some(row));
                }
            }
            return self.try_rows(all);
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

    /// Tries the expression on each row. `None` is a row that was deleted.
    fn try_rows(&mut self, rows: BTreeMap<RowId, Option<StateRow>>) -> Result<Vec<FoundValue>, Error> {
        let mut found = Vec::new();
        for (id, row) in rows {
            let value = row.map(|row| self.value(&id, &row)).transpose()?;
            let document = value.map(|value| Value::object([(id.table.name(), Value::array(vec![value]))]));
            if let Some(value) = self.run(Some(id), document)? {
                found.push(value);
            }
        }
        Ok(found)
    }

    fn run(&mut self, row: Option<RowId>, document: Option<Value>) -> Result<Option<FoundValue>, Error> {
        let mut outputs: Vec<Vec<u8>> = Vec::new();
        let wants_all = self.last_values.is_some();
        if let Some(document) = document {
            let result = self.program.run(document, |output| {
                if wants_all || (outputs.is_empty() && output.is_true()) {
                    let mut json = Vec::new();
                    output.write_json(&mut json);
                    outputs.push(json);
                }
                Ok(())
            });
            // An error after a true output does not matter.
            if wants_all || outputs.is_empty() {
                result?;
            }
        }
        let value = match outputs.len() {
            0 | 1 => outputs.pop(),
            _ => Some([b"[", &*outputs.join(&b','), b"]"].concat()),
        };
        if let Some(last_values) = &mut self.last_values {
            let before = match &value {
                Some(value) => last_values.insert(row.clone(), value.clone()),
                None => last_values.remove(&row),
            };
            if before == value {
                return Ok(None);
            }
            return Ok(Some(FoundValue { row, value: RawJson(value.unwrap_or_else(|| b"null".to_vec())) }));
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
