//! Writes the table `name`, which lists what has a name and a history. `targets.rs` searches it.

use rusqlite::{Connection, Result};

use super::sql::{CachedQueries, insert};
use crate::cluster::acts::senders::{Sender, TokenOwner};
use crate::cluster::acts::{Act, Action, Target, TargetKind};
use crate::types::ChildId;

pub(crate) struct NameRow<'r> {
    pub kind: TargetKind,
    /// This is empty for an object that belongs to no namespace.
    pub namespace: &'r str,
    pub id: &'r str,
    /// This is empty if the name is the ID.
    pub name: &'r str,
}

pub(crate) fn add(conn: &Connection, row: &NameRow<'_>) -> Result<()> {
    insert!(conn, "INSERT OR IGNORE INTO name", {
        object_kind: kind_name(row.kind),
        namespace: row.namespace,
        object: row.id,
        name: row.name,
    })
}

/// Adds the names that an act mentions. `target` is the act's own target, which is costly to work out again.
pub(super) fn add_from_act(conn: &Connection, act: &Act, target: &Target) -> Result<()> {
    let Target { kind, namespace, job, object, name } = target;
    // `older/name.sql` leaves out the same jobs, so that a migrated ledger has the same rows.
    if !job.is_empty() && !ChildId::can_begin_with(job) {
        add(conn, &NameRow { kind: TargetKind::Job, namespace, id: job, name: "" })?;
    }
    if has_name(*kind) && !matches!(act.action, Action::Refused(_)) {
        add(conn, &NameRow { kind: *kind, namespace, id: object, name })?;
    }
    for related in act.related.iter().filter(|related| has_name(related.kind)) {
        let is_known = "SELECT 1 FROM name WHERE object_kind = ? AND namespace = ? AND object = ?";
        if !conn.has(is_known, [&kind_name(related.kind), &related.namespace, &related.id])? {
            add(conn, &NameRow { kind: related.kind, namespace: &related.namespace, id: &related.id, name: "" })?;
        }
    }
    if let Sender::Token(owner) = &act.sender {
        add(conn, &NameRow { kind: TargetKind::TOKEN, namespace: "", id: &owner.accessor, name: owner.shown() })?;
    }
    Ok(())
}

fn has_name(kind: TargetKind) -> bool {
    matches!(kind, TargetKind::Node | TargetKind::Object(_))
}

/// Returns the tokens that have sent a request, or that an act is about.
pub(crate) fn tokens(conn: &Connection) -> Result<Vec<TokenOwner>> {
    let sql = "SELECT name, object FROM name WHERE object_kind = 'token'";
    conn.rows(sql, [], |row| Ok(TokenOwner { name: row.get(0)?, accessor: row.get(1)? }))
}

/// Returns the value of a column `object_kind`.
pub(crate) fn kind_name(kind: TargetKind) -> String {
    serde_json::json!(kind).as_str().unwrap_or_default().to_owned()
}

pub(super) fn kind_of(name: &str) -> Option<TargetKind> {
    serde_json::from_value(name.into()).ok()
}
