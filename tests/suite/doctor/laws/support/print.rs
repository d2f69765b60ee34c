//! A backup as a printed state, from which tables and namespaces can be withheld.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use raftscope::fsm::table::TableName;
use raftscope::replay;
use serde_json::{Map, Value, json};

use crate::laws::support::answer::stdout_of;

pub struct PrintedBackup {
    tables: Map<String, Value>,
}

#[derive(Clone, Default)]
pub struct Withheld {
    pub tables: BTreeSet<String>,
    pub namespaces: BTreeSet<String>,
}

fn namespace_of(row: &Value) -> Option<&str> {
    row["Namespace"].as_str().or(row["Target"]["Namespace"].as_str())
}

impl PrintedBackup {
    pub fn of(backup: &Path) -> Self {
        let names: Vec<_> = TableName::ALL.iter().map(|table| table.name()).collect();
        let text = stdout_of(&["state", "--json", "--unsafe-show-secrets", "--tables", &names.join(",")], backup);
        let mut tables: Map<String, Value> = serde_json::from_str(&text).unwrap();
        for name in names {
            tables.entry(name).or_insert(json!([]));
        }
        let evidence = replay::open(backup).unwrap();
        let info = evidence.snapshots[0].info();
        tables.insert("SnapshotMeta".into(), json!([{"ID": info.id, "Index": info.index, "Term": info.term}]));
        PrintedBackup { tables }
    }

    fn rows(&self, table: &str) -> &[Value] {
        self.tables[table].as_array().unwrap()
    }

    /// Returns the names of the tables that have rows.
    pub fn tables(&self) -> Vec<String> {
        let names = TableName::ALL.iter().map(|table| table.name());
        names.filter(|name| !self.rows(name).is_empty()).map(str::to_owned).collect()
    }

    /// Returns the namespaces that have jobs.
    pub fn namespaces(&self) -> BTreeSet<String> {
        self.rows("Jobs").iter().filter_map(namespace_of).map(str::to_owned).collect()
    }

    /// Returns true for a system or sysbatch job.
    pub fn runs_on_every_node(&self, namespace: &Value, id: &Value) -> bool {
        let job = self.rows("Jobs").iter().find(|job| job["Namespace"] == *namespace && job["ID"] == *id);
        job.is_some_and(|job| job["Type"] == "system" || job["Type"] == "sysbatch")
    }

    pub fn without(&self, withheld: &Withheld) -> Vec<u8> {
        let covered: Vec<_> = self.namespaces().into_iter().filter(|one| !withheld.namespaces.contains(one)).collect();
        let is_kept = |row: &&Value| namespace_of(row).is_none_or(|one| !withheld.namespaces.contains(one));
        let mut tables = std::collections::BTreeMap::new();
        let mut coverage = Vec::new();
        for name in self.tables.keys().filter(|name| !withheld.tables.contains(*name)) {
            tables.insert(name.as_str(), self.rows(name).iter().filter(is_kept).collect::<Vec<_>>());
            let has_namespaces = name.parse::<TableName>().is_ok_and(|table| table.columns().contains("Namespace"));
            if has_namespaces && !withheld.namespaces.is_empty() {
                coverage.push(json!({"table": name, "rows": "namespaces", "namespaces": covered}));
            }
        }
        tables.insert("Coverage", coverage.iter().collect());
        serde_json::to_vec(&tables).unwrap()
    }
}

impl Withheld {
    pub fn all_but(kept: &[&str]) -> Self {
        let names = TableName::ALL.iter().map(|table| table.name()).filter(|name| !kept.contains(name));
        Withheld { tables: names.map(str::to_owned).collect(), ..Withheld::default() }
    }
}

impl fmt::Display for Withheld {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "without the tables {:?} and the namespaces {:?}", self.tables, self.namespaces)
    }
}
