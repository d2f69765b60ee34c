//! Rows of the tables that share [`TableRow`]: their value as it was carried, with what the state machine decided.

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
        Detail::Cluster(_) => return carried(row.origin, bodies),
        Detail::Plugin(plugin) => return csi::plugin(plugin, row.indexes, bodies),
        Detail::Volume(volume) => csi::volume(volume, row.origin, bodies)?,
        Detail::Launch(launch) => json!({
            "ID": key.id,
            "Namespace": key.namespace,
            // Null if only the server's clock knew it (docs/nomad/state-rows.md 9).
            "Launch": launch.map(|time| time.to_string()),
        }),
        Detail::Quota(size) => json!({"Namespace": key.id, "Size": size}),
        Detail::VolumeClaim(claim) => json!({
            // Servers make the ID by chance.
            "ID": null,
            "Namespace": key.namespace,
            "JobID": claim.job_id,
            "TaskGroupName": claim.task_group,
            "AllocID": claim.alloc_id.to_string(),
            "VolumeID": claim.volume_id,
            "VolumeName": claim.volume_name,
        }),
        Detail::RootKey(state) => {
            // What is said of the key, never its material (docs/nomad/state-rows.md 6.5).
            let body = carried(row.origin, bodies)?;
            json!({
                "KeyID": key.id,
                "Algorithm": body.text("Algorithm"),
                "CreateTime": carried(row.first, bodies)?.int("CreateTime"),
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
            // An early design, whose entry says more than the row.
            TableName::JobRestarts => {
                let body = carried(row.origin, bodies)?;
                Row::object(restart::KEYS.iter().map(|key| (*key, body[key].clone())))
            }
            _ => carried(row.origin, bodies)?,
        },
    };
    set_indexes(&mut out, row.indexes);
    if table == TableName::SchedulerConfig && out.text("SchedulerAlgorithm").is_empty() {
        out.set("SchedulerAlgorithm", "binpack");
    }
    Ok(out)
}

fn with_first_create_time(row: &TableRow, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut out = carried(row.origin, bodies)?;
    if row.first != row.origin {
        out.set("CreateTime", carried(row.first, bodies)?["CreateTime"].clone());
    }
    Ok(out)
}

/// A value as its entry carried it.
pub fn carried(origin: Option<Origin>, bodies: &dyn Bodies) -> Result<Row, RowError> {
    Ok(match any(bodies, origin)? {
        Row::Null => json!({}),
        object @ Row::Object(_) => object,
        other => json!({"Value": other}),
    })
}
