//! Compares a replayed state with one that a real server saved: every table, row and field, both ways.

use std::collections::{BTreeMap, BTreeSet};

use raftscope::fsm::table::TableName;
use raftscope::types::Version;
use serde_json::Value;

/// Why a replay cannot know a field.
#[derive(Clone, Copy)]
pub enum Unknowable {
    /// Each server fills it from its own clock, by running the scheduler, or when it restarts. We print null.
    PrintedAsNull,
    /// The leader changes it in its memory without an entry, in the releases from the first up to, not with, the second.
    ChangedInMemory(Version, Version),
    /// Releases before this one lack the field, which we compute as later ones do.
    Since(Version),
    /// It depends on `Queued`, so it is unknown after a reconcile.
    AfterReconcile,
}

const ALL_LATER: Version = Version::new(99, 0, 0);

/// All that a replay cannot know (docs/nomad/state-rows.md 9), by table and end of the field's path.
pub const UNKNOWABLE: &[(&str, &str, Unknowable)] = &[
    ("ACLAuthMethods", ".Hash", Unknowable::PrintedAsNull),
    ("Allocs", ".Resources.MemoryMaxMB", Unknowable::Since(Version::new(1, 1, 0))),
    ("Allocs", ".RescheduleTracker", Unknowable::ChangedInMemory(Version::new(1, 8, 0), Version::new(1, 11, 3))),
    ("CSIPlugins", ".CreateTime", Unknowable::PrintedAsNull),
    ("CSIPlugins", ".ModifyTime", Unknowable::PrintedAsNull),
    ("Deployments", ".RequireProgressBy", Unknowable::PrintedAsNull),
    ("Evals", ".Wait", Unknowable::ChangedInMemory(Version::OLDEST, ALL_LATER)),
    ("Indexes", "job_summary.Value", Unknowable::AfterReconcile),
    ("JobSummaries", ".ModifyIndex", Unknowable::AfterReconcile),
    ("JobSummaries", ".Queued", Unknowable::PrintedAsNull),
    ("JobVersions", ".TaskGroups[].Count", Unknowable::ChangedInMemory(Version::OLDEST, Version::new(1, 4, 9))),
    ("NodePools", ".Hash", Unknowable::PrintedAsNull),
    ("Nodes", ".Events[].Timestamp", Unknowable::PrintedAsNull),
    ("Nodes", ".Topology.Nodes", Unknowable::Since(Version::new(1, 8, 0))),
    ("PeriodicLaunches", ".Launch", Unknowable::PrintedAsNull),
];

/// The tables that the snapshots of a release hold.
pub fn saved_tables(version: Version) -> Vec<TableName> {
    use TableName::*;
    let is_saved = |table: &TableName| match table {
        AutopilotConfig | JobRestarts | OneTimeTokens | TaskGroupHostVolumeClaims => false,
        JobSubmissions => version >= Version::new(1, 7, 3),
        _ => true,
    };
    TableName::ALL.iter().copied().filter(is_saved).collect()
}

/// What identifies a row in its table.
pub fn row_key(table: &str, row: &Value) -> String {
    let names: &[&str] = match table {
        "ACLTokens" | "SITokenAccessors" => &["AccessorID"],
        "ACLAuthMethods" | "ACLPolicies" | "Namespaces" | "NodePools" => &["Name"],
        "CSIVolumes" | "HostVolumes" | "Jobs" | "PeriodicLaunches" | "ServiceRegistrations" => &["Namespace", "ID"],
        "ClusterMetadata" | "SchedulerConfig" => &[],
        "Indexes" => &["Key"],
        "JobSubmissions" => &["Namespace", "JobID", "Version"],
        "JobSummaries" | "ScalingEvents" => &["Namespace", "JobID"],
        "JobVersions" => &["Namespace", "ID", "Version"],
        "RootKeys" => &["KeyID"],
        "TaskGroupHostVolumeClaims" => &["Namespace", "JobID", "TaskGroupName", "VolumeID"],
        "Variables" => &["Namespace", "Path"],
        "VariablesQuotas" => &["Namespace"],
        "VaultAccessors" => &["Accessor"],
        _ => &["ID"],
    };
    let part = |name: &&str| row[name].as_str().map_or_else(|| row[name].to_string(), str::to_owned);
    names.iter().map(part).collect::<Vec<_>>().join(" ")
}

/// A line for each difference in these tables. Both states are documents as `state` prints them.
pub fn differences(replayed: &Value, saved: &Value, tables: &[TableName], version: Version) -> Vec<String> {
    let summaries = replayed["JobSummaries"].as_array();
    let is_reconciled = summaries.into_iter().flatten().any(|summary| summary["Children"].is_null());
    let mut lines = Vec::new();
    for table in tables.iter().map(|table| table.name()) {
        let [ours, theirs] = [replayed, saved].map(|state| {
            let rows = state[table].as_array().map(Vec::as_slice).unwrap_or_default();
            let by_key: BTreeMap<String, &Value> = rows.iter().map(|row| (row_key(table, row), row)).collect();
            assert_eq!(by_key.len(), rows.len(), "rows of {table} share a key");
            by_key
        });
        let mut judge = Judge { table, version, is_reconciled, lines: &mut lines };
        for key in ours.keys().chain(theirs.keys()).collect::<BTreeSet<_>>() {
            match (ours.get(key), theirs.get(key)) {
                (Some(ours), Some(theirs)) => judge.compare(key, Some(ours), Some(theirs)),
                (Some(_), None) => judge.lines.push(format!("{table} {key}: only the replay has it")),
                (None, _) => judge.lines.push(format!("{table} {key}: only the server has it")),
            }
        }
    }
    lines
}

struct Judge<'a> {
    table: &'a str,
    version: Version,
    is_reconciled: bool,
    lines: &'a mut Vec<String>,
}

impl Judge<'_> {
    fn compare(&mut self, path: &str, ours: Option<&Value>, theirs: Option<&Value>) {
        match (ours, theirs) {
            _ if ours == theirs || self.is_unknowable(path, ours) => {}
            (Some(Value::Object(ours)), Some(Value::Object(theirs))) => {
                for key in ours.keys().chain(theirs.keys()).collect::<BTreeSet<_>>() {
                    self.compare(&format!("{path}.{key}"), ours.get(key), theirs.get(key));
                }
            }
            (Some(Value::Array(ours)), Some(Value::Array(theirs))) if ours.len() == theirs.len() => {
                for (ours, theirs) in ours.iter().zip(theirs) {
                    self.compare(&format!("{path}[]"), Some(ours), Some(theirs));
                }
            }
            // Releases add and remove keys, and a missing one means zero.
            (Some(value), None) | (None, Some(value)) if is_zero(value) => {}
            // Saving and restoring a snapshot turns empty lists and maps into nil.
            (Some(ours), Some(theirs)) if is_empty(ours) && is_empty(theirs) => {}
            _ => {
                let [ours, theirs] = [ours, theirs].map(|value| value.map_or("missing".into(), Value::to_string));
                self.lines
                    .push(format!("{} {path}: {ours:.300} in the replay, {theirs:.300} on the server", self.table));
            }
        }
    }

    fn is_unknowable(&self, path: &str, ours: Option<&Value>) -> bool {
        let mut listed = UNKNOWABLE.iter().filter(|(table, field, _)| *table == self.table && path.ends_with(field));
        listed.any(|(.., why)| match *why {
            Unknowable::PrintedAsNull => ours == Some(&Value::Null),
            Unknowable::ChangedInMemory(first, end) => (first..end).contains(&self.version),
            Unknowable::Since(first) => self.version < first,
            Unknowable::AfterReconcile => self.is_reconciled,
        })
    }
}

fn is_empty(value: &Value) -> bool {
    value.is_null()
        || value.as_array().is_some_and(Vec::is_empty)
        || value.as_object().is_some_and(|map| map.is_empty())
}

/// Whether it is the zero value of its type in Go.
pub fn is_zero(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(b) => !b,
        Value::Number(n) => n.as_f64() == Some(0.0),
        Value::String(s) => s.is_empty() || s == "0001-01-01T00:00:00Z",
        Value::Array(items) => items.is_empty(),
        Value::Object(map) => map.values().all(is_zero),
    }
}
