//! Saves the names in a snapshot, so that a ledger knows a node or an object that no recorded act is about.

use rusqlite::Result as Sqlite;

use super::run::Run;
use crate::cluster::acts::TargetKind;
use crate::cluster::acts::object::{ClusterObject, ObjectKind};
use crate::fsm::state::State;
use crate::fsm::table::TableName;
use crate::ledger::store;
use crate::ledger::store::name::NameRow;
use crate::rows;

pub(super) fn write_snapshot_names(run: &Run<'_>, state: &State) -> Sqlite<()> {
    let Some(bodies) = run.copy.bodies else { return Ok(()) };
    // A row that cannot be read keeps only its ID.
    for (id, row) in rows::all(TableName::Nodes, state) {
        save(run, TargetKind::Node, "", &id.key.id, row.build(bodies).unwrap_or_default().text("Name"))?;
    }
    // Tokens have a table of their own, and a ledger keeps no registrations of services.
    for &kind in ObjectKind::ALL.iter().filter(|kind| !matches!(kind, ObjectKind::Token | ObjectKind::Service)) {
        for (id, row) in rows::all(kind.table(), state) {
            let ClusterObject { key, name, .. } = ClusterObject::new(kind, &id.key, row.build(bodies).ok().as_ref());
            save(run, TargetKind::Object(kind), &key.namespace, &key.id, &name)?;
        }
    }
    Ok(())
}

fn save(run: &Run<'_>, kind: TargetKind, namespace: &str, id: &str, name: &str) -> Sqlite<()> {
    store::name::add(run.conn(), &NameRow { kind, namespace, id, name: if name == id { "" } else { name } })
}
