//! Remembers ACL tokens, so that one copy of the log can name a token that only another copy knows.

use rusqlite::{Connection, Result as Sqlite, params};
use sha2::{Digest, Sha256};

use super::run::{Run, RunRanges};
use crate::cluster::acts::secrets::BOOTSTRAP_TOKEN;
use crate::cluster::acts::senders::{self, Sender, TokenOwner};
use crate::cluster::acts::{Act, Action, TargetKind};
use crate::cluster::words::Event;
use crate::entry::body::acl::TokenNames;
use crate::entry::message::Message;
use crate::entry::wire::Wire;
use crate::evidence::msgpack::Reader;
use crate::evidence::{LogType, Record};
use crate::fsm::outcome::RowChange;
use crate::fsm::row::{Origin, Source};
use crate::fsm::state::State;
use crate::fsm::table::{TableName, token_key};
use crate::ledger::act_row::{self, ActRow};
use crate::ledger::sql::{CachedQueries, index, insert, stored};
use crate::replay::Replayed;
use crate::rows::{self, Bodies, StateRow};
use crate::types::Index;

/// Finds the token that the accessor or hash `?1` meant at the entry `?2`. `?3` is the name of bootstrap tokens.
///
/// Bootstrap tokens can share a secret, so one counts only during its known life and until the next restore. The newest
/// one wins. Among other tokens, the first one that is not yet deleted wins, because Nomad ignores the secret in an
/// update.
const OWNER: &str = "
    SELECT accessor FROM token
     WHERE accessor = ?1
        OR secret_hash = ?1
           AND (name != ?3
                OR ?2 BETWEEN idx AND coalesce(until_idx, ?2)
                   AND NOT EXISTS (SELECT 1 FROM event
                                    WHERE event.idx BETWEEN token.idx AND ?2 AND verb = 'restored'))
     ORDER BY coalesce(until_idx < ?2, 0), iif(name = ?3, -idx, idx) LIMIT 1";

pub(super) struct TokenWriter<'r> {
    conn: &'r Connection,
    bodies: Option<&'r dyn Bodies>,
}

impl<'r> TokenWriter<'r> {
    pub fn new(run: &'r Run<'_>) -> Self {
        TokenWriter { conn: run.conn(), bodies: run.copy.bodies }
    }

    pub fn write_snapshot(&self, state: &State, ranges: &RunRanges) -> Sqlite<()> {
        let tokens = rows::all(TableName::AclTokens, state);
        tokens.iter().try_for_each(|(_, row)| self.write_token_row(row))?;
        let accessors = tokens.iter().map(|(id, _)| &*id.key.id).collect::<serde_json::Value>().to_string();
        // A restore can bring a token back.
        let sql = "UPDATE token SET until_idx = iif(until_idx IS NULL, ?1, NULL)
                    WHERE coalesce(until_idx, idx) <= ?1
                      AND (until_idx NOT NULL) = (accessor IN (SELECT value FROM json_each(?2)))";
        if ranges.is_past_ledger(ranges.end) {
            self.conn.run(sql, params![stored(ranges.end), accessors])?;
        }
        Ok(())
    }

    pub fn write_changed(&self, entry: &Replayed<'_>) -> Sqlite<()> {
        for change in &entry.step.changes {
            let RowChange::Row { table: table @ TableName::AclTokens, key, .. } = change else { continue };
            match entry.state.row(*table, key) {
                Some(row) => self.write_token_row(&StateRow::Other(*table, key.clone(), row.clone()))?,
                None => self.end_token(entry.record.index, &key.id)?,
            }
        }
        Ok(())
    }

    pub fn write_requested(&self, record: &Record<'_>) -> Sqlite<()> {
        let at = record.index;
        match (record.kind == LogType::Command).then(|| Message::read(record.data)).flatten() {
            Some(Ok(Message::AclTokenUpsert(_) | Message::AclTokenBootstrap(_))) => {
                let names = TokenNames::read(&mut Reader::at(record.data, 1)).unwrap_or_default();
                let mut tokens = names.tokens.iter().chain(&names.token);
                tokens.try_for_each(|token| self.write_token(at, &token.accessor, &token.name, &token.secret))
            }
            Some(Ok(Message::AclTokenDelete(delete))) => {
                delete.accessor_ids.iter().try_for_each(|id| self.end_token(at, &token_key(id).id))
            }
            _ => Ok(()),
        }
    }

    fn write_token_row(&self, row: &StateRow) -> Sqlite<()> {
        // A token whose row cannot be read stays unknown.
        let Some(Ok(row)) = self.bodies.map(|bodies| row.build(bodies)) else { return Ok(()) };
        self.write_token(index(row.int("ModifyIndex")), row.text("AccessorID"), row.text("Name"), row.text("SecretID"))
    }

    fn write_token(&self, at: Index, accessor: &str, name: &str, secret: &str) -> Sqlite<()> {
        let sql = "INSERT INTO token (idx, accessor, name, secret_hash) VALUES (?1, ?2, ?3, ?4)
                   ON CONFLICT DO UPDATE SET idx = ?1, secret_hash = ?4 WHERE idx > ?1";
        let accessor = &*token_key(accessor).id;
        let hash = hash(secret);
        if self.conn.run(sql, params![stored(at), accessor, name, hash])? > 0 {
            self.name_token(&hash)?;
            self.name_token(accessor)?;
        }
        Ok(())
    }

    fn end_token(&self, at: Index, accessor: &str) -> Sqlite<()> {
        let sql = "UPDATE token SET until_idx = ?1 WHERE accessor = ?2 AND (until_idx IS NULL OR until_idx > ?1)";
        self.conn.run(sql, params![stored(at), accessor]).map(drop)
    }

    /// Completes a saved event that lacks the name of a token: now, or when a later run brings the token.
    pub fn name_tokens_of(&self, act: &Act) -> Sqlite<()> {
        let can_be_about_token = matches!(act.action, Action::Object(..) | Action::Released(_));
        if act.sender != Sender::UnknownToken && !can_be_about_token {
            return Ok(());
        }
        let secret = || {
            senders::token(&self.bodies?.body(Origin { source: Source::Entry(act.at.index), offset: 0 }).ok()?.bytes)
        };
        let sender = (act.sender == Sender::UnknownToken).then(secret).flatten();
        let target = act.target();
        let is_unnamed = can_be_about_token && target.kind == TargetKind::TOKEN && target.name.is_empty();
        for token in sender.as_deref().map(hash).iter().chain(is_unnamed.then_some(&target.object)) {
            insert!(self.conn, "INSERT OR IGNORE INTO unknown_token", { token: token, idx: stored(act.at.index) })?;
            self.name_token_at(token, act.at.index)?;
        }
        Ok(())
    }

    /// Completes all events that wait for a token. `token` is an accessor or the hash of a secret.
    fn name_token(&self, token: &str) -> Sqlite<()> {
        let waiting = self.conn.rows("SELECT idx FROM unknown_token WHERE token = ?", [token], |row| row.get(0))?;
        waiting.into_iter().try_for_each(|idx| self.name_token_at(token, index(idx)))
    }

    fn name_token_at(&self, token: &str, at: Index) -> Sqlite<()> {
        let conn = self.conn;
        let idx = stored(at);
        let Some(accessor) = conn.value::<String>(OWNER, params![token, idx, BOOTSTRAP_TOKEN])? else { return Ok(()) };
        let then = "SELECT nullif(name, '') FROM token WHERE accessor = ?1 ORDER BY idx > ?2, abs(idx - ?2) LIMIT 1";
        let name = conn.value(then, params![accessor, idx])?.unwrap_or_else(|| accessor.clone());
        // Another copy can still show an ACL reset that gave the secret to a newer bootstrap token.
        if token == accessor || name != BOOTSTRAP_TOKEN {
            conn.run("DELETE FROM unknown_token WHERE token = ? AND idx = ?", params![token, idx])?;
        }
        let can_be_replaced = |sender: &Sender| match sender {
            Sender::Token(owner) => owner.name == BOOTSTRAP_TOKEN && owner.accessor != accessor,
            other => *other == Sender::UnknownToken,
        };
        let sql = format!("SELECT {} FROM event WHERE idx = ?", act_row::COLUMNS);
        for ActRow { id, mut act, .. } in conn.rows(&sql, [idx], act_row::read)? {
            let is_about_token = token == accessor && act.target().object == accessor;
            match &mut act.action {
                Action::Object(object, _) if is_about_token => object.name.clone_from(&name),
                Action::Released(event) if is_about_token => event.name_object(&name),
                _ if token != accessor && can_be_replaced(&act.sender) => {
                    act.sender = Sender::Token(TokenOwner { accessor: accessor.clone(), name: name.clone() });
                }
                _ => continue,
            }
            let Event { by, accessor, text, .. } = Event::from(&act);
            let sender = act_row::sender_kind(&act.sender);
            let sql = "UPDATE event SET done_by = nullif(?, ''), accessor = nullif(?, ''), text = ?, sender_kind = ?,
                                            object_name = nullif(?, '') WHERE id = ?";
            conn.run(sql, params![by, accessor, text, sender, act.target().name, id])?;
            act_row::save_names(conn, &act, act.target())?;
        }
        Ok(())
    }
}

/// A secret is a random UUID, so its hash does not give it away.
fn hash(secret: &str) -> String {
    Sha256::digest(secret.to_ascii_lowercase()).iter().map(|byte| format!("{byte:02x}")).collect()
}
