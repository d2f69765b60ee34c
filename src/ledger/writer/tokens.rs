//! Remembers ACL tokens, so that one copy of the log can name a token that only another copy knows.
//!
//! An act can lack the name of the token that sent it, or of the token that it is about. It then waits under a
//! *reference*, which is the hash of the sender's secret or the accessor, until some run brings that token.

use rusqlite::{Connection, Result as Sqlite};
use sha2::{Digest, Sha256};

use super::run::{Run, RunRanges};
use crate::cluster::acts::secrets::BOOTSTRAP_TOKEN;
use crate::cluster::acts::senders::{self, Sender, TokenOwner};
use crate::cluster::acts::{Act, Action, TargetKind};
use crate::entry::body::acl::TokenNames;
use crate::entry::message::Message;
use crate::entry::wire::Wire;
use crate::evidence::msgpack::Reader;
use crate::evidence::{LogType, Record};
use crate::fsm::outcome::RowChange;
use crate::fsm::row::{Origin, Source};
use crate::fsm::state::State;
use crate::fsm::table::{TableName, token_key};
use crate::ledger::store;
use crate::ledger::store::token::TokenRow;
use crate::replay::Replayed;
use crate::rows::{self, Bodies, StateRow};
use crate::types::Index;

pub(super) struct TokenWriter<'r> {
    conn: &'r Connection,
    bodies: Option<&'r dyn Bodies>,
}

impl<'r> TokenWriter<'r> {
    pub fn new(run: &'r Run<'_>) -> Self {
        TokenWriter { conn: run.conn(), bodies: run.copy.bodies }
    }

    /// Saves the tokens in the snapshot at the run's end. If that is the newest state, it also shows which are deleted.
    pub fn write_snapshot(&self, state: &State, ranges: &RunRanges) -> Sqlite<()> {
        let tokens = rows::all(TableName::AclTokens, state);
        tokens.iter().try_for_each(|(_, row)| self.write_token_row(row))?;
        if ranges.is_past_ledger(ranges.end) {
            store::token::follow_snapshot(self.conn, ranges.end, tokens.iter().map(|(id, _)| &*id.key.id))?;
        }
        Ok(())
    }

    /// Saves the tokens that a replayed entry has written or deleted.
    pub fn write_changed(&self, entry: &Replayed<'_>) -> Sqlite<()> {
        for change in &entry.step.changes {
            let RowChange::Row { table: table @ TableName::AclTokens, key, .. } = change else { continue };
            match entry.state.row(*table, key) {
                Some(row) => self.write_token_row(&StateRow::Other(*table, key.clone(), row.clone()))?,
                None => store::token::end(self.conn, &key.id, entry.record.index)?,
            }
        }
        Ok(())
    }

    /// Saves the tokens that an entry without a state asks to write or delete.
    pub fn write_requested(&self, record: &Record<'_>) -> Sqlite<()> {
        if record.kind != LogType::Command {
            return Ok(());
        }
        let at = record.index;
        match Message::read(record.data) {
            Some(Ok(Message::AclTokenUpsert(_) | Message::AclTokenBootstrap(_))) => {
                let names = TokenNames::read(&mut Reader::at(record.data, 1)).unwrap_or_default();
                let mut tokens = names.tokens.iter().chain(&names.token);
                tokens.try_for_each(|token| self.write_token(at, &token.accessor, &token.name, &token.secret))
            }
            Some(Ok(Message::AclTokenDelete(delete))) => {
                delete.accessor_ids.iter().try_for_each(|id| store::token::end(self.conn, &token_key(id).id, at))
            }
            _ => Ok(()),
        }
    }

    fn write_token_row(&self, row: &StateRow) -> Sqlite<()> {
        // A token whose row cannot be read stays unknown.
        let Some(Ok(row)) = self.bodies.map(|bodies| row.build(bodies)) else { return Ok(()) };
        let index = Index(u64::try_from(row.int("ModifyIndex")).unwrap_or_default());
        self.write_token(index, row.text("AccessorID"), row.text("Name"), row.text("SecretID"))
    }

    fn write_token(&self, index: Index, accessor: &str, name: &str, secret: &str) -> Sqlite<()> {
        let accessor = &*token_key(accessor).id;
        let secret_hash = &*hash(secret);
        if store::token::add(self.conn, &TokenRow { index, accessor, name, secret_hash })? {
            for reference in [secret_hash, accessor] {
                for entry in store::token::waiting_entries(self.conn, reference)? {
                    self.name_token_at(reference, entry)?;
                }
            }
        }
        Ok(())
    }

    /// Completes a saved act that lacks the name of a token, either now or when a later run brings the token.
    pub fn name_tokens_of(&self, act: &Act) -> Sqlite<()> {
        let entry = act.at.index;
        if act.sender == Sender::UnknownToken
            && let Some(secret) = self.secret_of_sender(entry)
        {
            self.wait_for(&hash(&secret), entry)?;
        }
        if matches!(act.action, Action::Object(..) | Action::Released(_)) {
            let target = act.target();
            if target.kind == TargetKind::TOKEN && target.name.is_empty() {
                self.wait_for(&target.object, entry)?;
            }
        }
        Ok(())
    }

    fn secret_of_sender(&self, entry: Index) -> Option<String> {
        let body = self.bodies?.body(Origin { source: Source::Entry(entry), offset: 0 }).ok()?;
        senders::token(&body.bytes)
    }

    fn wait_for(&self, reference: &str, entry: Index) -> Sqlite<()> {
        store::token::add_waiting(self.conn, reference, entry)?;
        self.name_token_at(reference, entry)
    }

    /// Gives the acts of an entry the name of the token that they wait for, if the ledger knows that token.
    fn name_token_at(&self, reference: &str, entry: Index) -> Sqlite<()> {
        let conn = self.conn;
        let Some(owner) = store::token::owner_at(conn, reference, entry)? else { return Ok(()) };
        let is_accessor = reference == owner.accessor;
        // The secret of a bootstrap token goes on waiting, because another copy can still show an ACL reset that gave
        // it to a newer one.
        if is_accessor || owner.name != BOOTSTRAP_TOKEN {
            store::token::remove_waiting(conn, reference, entry)?;
        }
        for mut row in store::event::all_at(conn, entry)? {
            let is_changed =
                if is_accessor { name_object(&mut row.act, &owner) } else { name_sender(&mut row.act, &owner) };
            if is_changed {
                store::event::update_token_name(conn, &row)?;
            }
        }
        Ok(())
    }
}

/// Returns false if the act is not about this token.
fn name_object(act: &mut Act, token: &TokenOwner) -> bool {
    if act.target().object != token.accessor {
        return false;
    }
    match &mut act.action {
        Action::Object(object, _) => object.name.clone_from(&token.name),
        Action::Released(event) => event.name_object(&token.name),
        _ => return false,
    }
    true
}

/// Makes the token an act's sender, in place of an unknown token or another bootstrap token. Returns false otherwise.
fn name_sender(act: &mut Act, token: &TokenOwner) -> bool {
    let can_be_replaced = match &act.sender {
        Sender::Token(sender) => sender.name == BOOTSTRAP_TOKEN && sender.accessor != token.accessor,
        sender => *sender == Sender::UnknownToken,
    };
    if can_be_replaced {
        act.sender = Sender::Token(token.clone());
    }
    can_be_replaced
}

/// A secret is a random UUID, so its hash does not give it away.
fn hash(secret: &str) -> String {
    Sha256::digest(secret.to_ascii_lowercase()).iter().map(|byte| format!("{byte:02x}")).collect()
}
