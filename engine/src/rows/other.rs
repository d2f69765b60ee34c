//! Builds the rows of the smaller tables, which the state stores as a [`TableRow`].
//!
//! Most such rows are the value that an entry or a snapshot contains, plus the fields that the state machine sets.

use super::bodies::{Bodies, RowError, any, field, object};
use super::row::{Row, json};
use super::{acl, csi, registry, scaling, set_indexes};
use crate::entry::body::restart;
use crate::fsm::row::Origin;
use crate::fsm::table::{Detail, RowKey, TableName, TableRow};

pub fn row(table: TableName, key: &RowKey, row: &TableRow, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut out = match &row.detail {
        Detail::ScalingPolicy(policy) => return scaling::policy(policy, bodies),
        Detail::ScalingEvents(events) => return scaling::events(key, row.indexes.modify, events, bodies),
        Detail::Cluster(_) => return as_written(row.origin, bodies),
        Detail::Plugin(plugin) => return csi::plugin(plugin, row.indexes, bodies),
        Detail::Volume(volume) => csi::volume(volume, row.origin, bodies)?,
        Detail::Launch(launch) => json!({
            "ID": key.id,
            "Namespace": key.namespace,
            // The time is null if the server took it from its own clock (docs/nomad/state-rows.md 9).
            "Launch": launch.map(|time| time.to_string()),
        }),
        Detail::Quota(size) => json!({"Namespace": key.id, "Size": size}),
        Detail::VolumeClaim(claim) => json!({
            // Each server generates a random ID, which no replay can know.
            "ID": null,
            "Namespace": key.namespace,
            "JobID": claim.job_id,
            "TaskGroupName": claim.task_group,
            "AllocID": claim.alloc_id.to_string(),
            "VolumeID": claim.volume_id,
            "VolumeName": claim.volume_name,
        }),
        Detail::RootKey(state) => {
            // Only the key's metadata is printed, never the key itself (docs/nomad/state-rows.md 6.5).
            let body = as_written(row.origin, bodies)?;
            json!({
                "KeyID": key.id,
                "Algorithm": body.text("Algorithm"),
                "CreateTime": as_written(row.first, bodies)?.int("CreateTime"),
                "CreateIndex": row.indexes.create,
                "ModifyIndex": row.indexes.modify,
                "State": state.as_str(),
                "PublishTime": body.int("PublishTime"),
            })
        }
        Detail::Variable(variable) => {
            let mut out = object(bodies, "VariableEncrypted", row.origin)?;
            out.set("CreateTime", field(bodies, "VariableEncrypted", "CreateTime", row.first)?);
            out.set("Lock", field(bodies, "VariableEncrypted", "Lock", variable.lock)?);
            out
        }
        Detail::HostVolume(volume) => {
            let mut out = with_first_create_time(row, bodies)?;
            set_indexes(&mut out, row.indexes);
            out.set("NodePool", &*volume.node_pool);
            out.set("State", volume.state.as_str());
            out
        }
        _ => match table {
            TableName::AclPolicies => acl::policy(row, bodies)?,
            TableName::AclTokens => acl::token(row, bodies)?,
            TableName::AclAuthMethods | TableName::AclBindingRules => with_first_create_time(row, bodies)?,
            TableName::Namespaces => registry::namespace(key, row, bodies)?,
            TableName::NodePools => registry::node_pool(key, row, bodies)?,
            // This table comes from an early design of job restarts, whose entry has more fields than the row.
            TableName::JobRestarts => {
                let body = as_written(row.origin, bodies)?;
                Row::object(restart::KEYS.iter().map(|key| (*key, body[key].clone())))
            }
            _ => as_written(row.origin, bodies)?,
        },
    };
    set_indexes(&mut out, row.indexes);
    if table == TableName::SchedulerConfig && out.text("SchedulerAlgorithm").is_empty() {
        out.set("SchedulerAlgorithm", "binpack");
    }
    Ok(out)
}

/// Returns the row's last written value, but with the `CreateTime` of its first write.
fn with_first_create_time(row: &TableRow, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut out = as_written(row.origin, bodies)?;
    if row.first != row.origin {
        out.set("CreateTime", as_written(row.first, bodies)?["CreateTime"].clone());
    }
    Ok(out)
}

/// Returns the value at `origin` with only the fields that were written. The result is always an object.
pub fn as_written(origin: Option<Origin>, bodies: &dyn Bodies) -> Result<Row, RowError> {
    Ok(match any(bodies, origin)? {
        Row::Null => json!({}),
        object @ Row::Object(_) => object,
        other => json!({"Value": other}),
    })
}
