//! The claims of the volumes in a state.

use std::collections::HashSet;

use raftscope::error::Error;
use raftscope::fsm::table::TableName;
use raftscope::query::questions::claims::{HeldVolume, held_volumes};
use raftscope::query::questions::diff::TableRows;
use raftscope::render::Field;
use raftscope::replay::Replay;

pub const TABLES: [TableName; 2] = [TableName::CsiVolumes, TableName::HostVolumes];

pub static FIELDS: &[Field<HeldVolume>] = &[
    Field::text("Namespace", "Namespace").spare(),
    Field::text("VolumeID", "VolumeID"),
    Field::text("VolumeName", "VolumeName"),
    Field::text("Type", "Type").spare(),
    Field::text("AllocID", "AllocID"),
    Field::text("JobID", "JobID").spare(),
    Field::text("AllocStatus", "AllocStatus"),
    Field::hidden("NodeID"),
    Field::text("Node", "NodeName")
        .shown(|claim| if claim.node_name.is_empty() { &claim.node_id } else { &claim.node_name }.into()),
    Field::text("Mode", "Mode").spare(),
    Field::text("State", "State"),
];

/// The claims on the volumes whose rows are in `tables`.
pub fn of_rows(tables: &[TableRows], replay: &Replay) -> Result<Vec<HeldVolume>, Error> {
    let volumes = tables.iter().filter(|(table, _)| TABLES.contains(table));
    let keys: HashSet<_> = volumes.flat_map(|(table, rows)| rows.iter().map(|(id, _)| (*table, &id.key))).collect();
    held_volumes(replay, |table, key| keys.contains(&(table, key)))
}
