//! Applies the operations on variables and their locks, and tracks the total size of each namespace's variables.

use super::*;
use crate::entry::body::cluster::{VarApplyState, VariableBody};

/// The outcome of an operation that conflicts with the stored variable. Nomad changes nothing, but returns no error.
type Conflict = Outcome;

impl Txn<'_> {
    pub(super) fn var_apply_state(&mut self, request: &VarApplyState<'_>) -> ApplyResult {
        let Some(body) = &request.var else { refuse!("the request has no variable") };
        let key = RowKey::new(&*body.namespace, &*body.path);
        let exists = self.state.row(TableName::Variables, &key).is_some();
        let result = match &*request.op {
            "set" => self.var_set(&key, body),
            "cas" => self.check_index(&key, body).and_then(|()| self.var_set(&key, body)),
            "delete" => self.var_delete(&key, body),
            "delete-cas" => self.check_index(&key, body).and_then(|()| self.var_delete(&key, body)),
            // If the request has no data, an existing variable keeps its data.
            "lock-acquire" if body.data.bytes() == 0 && exists => self.set_lock(&key, body, true),
            "lock-acquire" => self.var_set(&key, body),
            "lock-release" if !exists && !self.may_lack_rows => refuse!("variable doesn't exist ({key})"),
            "lock-release" if self.variable(&key).is_some_and(|variable| variable.lock_id.is_empty()) => {
                refuse!("variable doesn't hold a lock ({key})")
            }
            "lock-release" => self.set_lock(&key, body, false),
            other => refuse!("{other:?} is no operation on variables"),
        };
        Ok(match result {
            Ok(()) => {
                self.bump_index("variables");
                Outcome::Applied
            }
            Err(conflict) => conflict,
        })
    }

    pub(in crate::fsm) fn variable_row(&self, body: &VariableBody<'_>) -> TableRow {
        let (lock_id, lock) = self.lock_of(body);
        self.new_row(body.at, Detail::Variable(Variable { size: body.data.bytes(), lock_id, lock }))
    }

    /// Returns the ID and the origin of the lock that a request carries. Without a lock, the ID is empty.
    fn lock_of(&self, body: &VariableBody<'_>) -> (Arc<str>, Option<Origin>) {
        match &body.lock {
            Some(lock) => ((*lock.id).into(), Some(self.origin(body.at))),
            None => ("".into(), None),
        }
    }

    /// Checks that the stored variable has the request's ModifyIndex. The index 0 requires that it does not exist.
    fn check_index(&self, key: &RowKey, body: &VariableBody<'_>) -> Result<(), Conflict> {
        let stored = self.state.row(TableName::Variables, key).map_or(0, |row| row.indexes.modify.0);
        if body.modify_index == stored {
            return Ok(());
        }
        Err(Outcome::NoEffect(format!("it asks for index {}, stored is {stored}", body.modify_index)))
    }

    fn variable(&self, key: &RowKey) -> Option<&Variable> {
        self.state.row(TableName::Variables, key)?.variable()
    }

    /// Returns the stored variable, or `None` if it does not exist. It is a conflict if somebody else holds its lock.
    fn check_lock(&self, key: &RowKey, body: &VariableBody<'_>) -> Result<Option<Variable>, Conflict> {
        let before = self.variable(key);
        let requested_lock = body.lock.as_ref().map_or("", |lock| &lock.id);
        if before.is_none_or(|before| before.lock_id.is_empty() || *before.lock_id == *requested_lock) {
            return Ok(before.cloned());
        }
        Err(Outcome::NoEffect("another holds the variable's lock".into()))
    }

    fn var_set(&mut self, key: &RowKey, body: &VariableBody<'_>) -> Result<(), Conflict> {
        let size = self.check_lock(key, body)?.map_or(0, |before| before.size);
        self.change_quota(key, body.data.bytes() - size, true);
        self.upsert_row(TableName::Variables, key, self.variable_row(body));
        Ok(())
    }

    fn var_delete(&mut self, key: &RowKey, body: &VariableBody<'_>) -> Result<(), Conflict> {
        let Some(before) = self.check_lock(key, body)? else { return Err(missing(key)) };
        self.change_quota(key, -before.size, false);
        self.delete_row(TableName::Variables, key);
        Ok(())
    }

    /// Acquires the lock that the request carries, or releases the variable's lock if `acquire` is false.
    fn set_lock(&mut self, key: &RowKey, body: &VariableBody<'_>, acquire: bool) -> Result<(), Conflict> {
        // When the leader releases a lock that has expired, its request does not name the lock.
        let before =
            if acquire || body.lock.is_some() { self.check_lock(key, body)? } else { self.variable(key).cloned() };
        let Some(before) = before else { return Err(missing(key)) };
        let (lock_id, lock) = if acquire { self.lock_of(body) } else { ("".into(), None) };
        self.change_row(TableName::Variables, key, Detail::Variable(Variable { lock_id, lock, ..before }));
        Ok(())
    }

    /// Changes the total size of a namespace's variables, but never below zero. If the namespace has no row for that
    /// yet, one is added only with `may_create`.
    fn change_quota(&mut self, key: &RowKey, change: i64, may_create: bool) {
        let key = global(&key.namespace);
        let before = self.state.row(TableName::VariablesQuotas, &key).and_then(|row| row.quota());
        if change != 0 && (before.is_some() || may_create) {
            let size = before.unwrap_or(&0).saturating_add(change).max(0);
            self.upsert_row(TableName::VariablesQuotas, &key, self.new_row(None, Detail::Quota(size)));
        }
    }
}

fn missing(key: &RowKey) -> Conflict {
    Outcome::NoEffect(format!("variable {key} does not exist"))
}
