//! Variables, and how many bytes of them each namespace has.

use super::*;
use crate::entry::body::cluster::{VarApplyState, VariableBody};

/// Not an error: Nomad answers that it changed nothing.
type Conflict = Outcome;

impl Txn<'_> {
    pub(super) fn var_apply_state(&mut self, request: &VarApplyState<'_>) -> Applied {
        let Some(body) = &request.var else { refuse!("the request has no variable") };
        let key = RowKey::new(&*body.namespace, &*body.path);
        let exists = self.state.row(TableName::Variables, &key).is_some();
        let result = match &*request.op {
            "set" => self.var_set(&key, body),
            "cas" => self.compare(&key, body).and_then(|()| self.var_set(&key, body)),
            "delete" => self.var_delete(&key, body),
            "delete-cas" => self.compare(&key, body).and_then(|()| self.var_delete(&key, body)),
            // Without new data the variable keeps its own.
            "lock-acquire" if body.data.0 == 0 && exists => self.set_lock(&key, body, true),
            "lock-acquire" => self.var_set(&key, body),
            "lock-release" if !exists && !self.blind => refuse!("variable doesn't exist ({key})"),
            "lock-release" if self.variable(&key).is_some_and(|variable| variable.lock_id.is_empty()) => {
                refuse!("variable doesn't hold a lock ({key})")
            }
            "lock-release" => self.set_lock(&key, body, false),
            other => refuse!("{other:?} is no operation on variables"),
        };
        Ok(match result {
            Ok(()) => {
                self.bump("variables");
                Outcome::Applied
            }
            Err(conflict) => conflict,
        })
    }

    pub(in crate::fsm) fn variable_row(&self, body: &VariableBody<'_>) -> TableRow {
        let (lock_id, lock) = self.lock_of(body);
        self.made(body.at, Detail::Variable(Variable { size: body.data.0, lock_id, lock }))
    }

    /// The ID of the lock that a request carries, and where it is.
    fn lock_of(&self, body: &VariableBody<'_>) -> (Arc<str>, Option<Origin>) {
        let lock = body.lock.as_ref();
        (lock.map_or("", |lock| &lock.id).into(), lock.map(|_| self.origin(body.at)))
    }

    /// ModifyIndex 0 asks for the variable not to exist.
    fn compare(&self, key: &RowKey, body: &VariableBody<'_>) -> Result<(), Conflict> {
        let stored = self.state.row(TableName::Variables, key).map_or(0, |row| row.indexes.modify.0);
        if body.modify_index == stored {
            return Ok(());
        }
        Err(Outcome::NoEffect(format!("it asks for index {}, stored is {stored}", body.modify_index)))
    }

    fn variable(&self, key: &RowKey) -> Option<&Variable> {
        self.state.row(TableName::Variables, key)?.variable()
    }

    /// The variable as it is, which nobody else has locked; `None` if it does not exist.
    fn unlocked(&self, key: &RowKey, body: &VariableBody<'_>) -> Result<Option<Variable>, Conflict> {
        let before = self.variable(key);
        if before.is_none_or(|before| before.lock_id.is_empty() || before.lock_id == self.lock_of(body).0) {
            return Ok(before.cloned());
        }
        Err(Outcome::NoEffect("another holds the variable's lock".into()))
    }

    fn var_set(&mut self, key: &RowKey, body: &VariableBody<'_>) -> Result<(), Conflict> {
        let size = self.unlocked(key, body)?.map_or(0, |before| before.size);
        self.use_bytes(key, body.data.0 - size, true);
        self.upsert_row(TableName::Variables, key, self.variable_row(body));
        Ok(())
    }

    fn var_delete(&mut self, key: &RowKey, body: &VariableBody<'_>) -> Result<(), Conflict> {
        let Some(before) = self.unlocked(key, body)? else { return Err(missing(key)) };
        self.use_bytes(key, -before.size, false);
        self.delete_row(TableName::Variables, key);
        Ok(())
    }

    /// Takes the lock that the request carries, or releases it.
    fn set_lock(&mut self, key: &RowKey, body: &VariableBody<'_>, take: bool) -> Result<(), Conflict> {
        // The leader releases a lock that has expired, and does not name it.
        let before = if take || body.lock.is_some() { self.unlocked(key, body)? } else { self.variable(key).cloned() };
        let Some(before) = before else { return Err(missing(key)) };
        let (lock_id, lock) = if take { self.lock_of(body) } else { ("".into(), None) };
        self.change_row(TableName::Variables, key, Detail::Variable(Variable { lock_id, lock, ..before }));
        Ok(())
    }

    /// Never goes below zero. Only with `make` does it create the namespace's row.
    fn use_bytes(&mut self, key: &RowKey, change: i64, make: bool) {
        let key = global(&key.namespace);
        let before = self.state.row(TableName::VariablesQuotas, &key).and_then(|row| row.quota());
        if change != 0 && (before.is_some() || make) {
            let size = before.unwrap_or(&0).saturating_add(change).max(0);
            self.upsert_row(TableName::VariablesQuotas, &key, self.made(None, Detail::Quota(size)));
        }
    }
}

fn missing(key: &RowKey) -> Conflict {
    Outcome::NoEffect(format!("variable {key} does not exist"))
}
