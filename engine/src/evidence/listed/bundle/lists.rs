//! Reads the lists of a debug bundle. Some lists have only stubs, which are the shortened rows of Nomad's API. A stub
//! is given the fields that the state machine needs to restore its row.

use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::super::cursor::{JsonCursor, JsonText, ListError};
use super::super::records::{RecordFormat, RecordWriter};
use super::counts::CaptureCounts;
use crate::evidence::place::Dir;
use crate::types::table::TableName;

/// The maximum length of a stub or a small file. It is parsed into a tree, which takes many times that much memory.
const MAX_PARSED_LEN: usize = 4 << 20;

#[derive(Clone, Copy)]
pub(super) struct BundleList {
    pub file: &'static str,
    pub table: TableName,
    pub has_stubs: bool,
}

pub(super) const JOBS: BundleList = BundleList { file: "jobs.json", table: TableName::Jobs, has_stubs: true };
pub(super) const ALLOCATIONS: BundleList =
    BundleList { file: "allocations.json", table: TableName::Allocs, has_stubs: true };
pub(super) const EVALUATIONS: BundleList =
    BundleList { file: "evaluations.json", table: TableName::Evals, has_stubs: false };
pub(super) const NODES: BundleList = BundleList { file: "nodes.json", table: TableName::Nodes, has_stubs: true };
pub(super) const NAMESPACES: BundleList =
    BundleList { file: "namespaces.json", table: TableName::Namespaces, has_stubs: false };

pub(super) const OTHER_LISTS: [BundleList; 5] = [
    EVALUATIONS,
    NODES,
    BundleList { file: "deployments.json", table: TableName::Deployments, has_stubs: false },
    BundleList { file: "csi-plugins.json", table: TableName::CsiPlugins, has_stubs: true },
    BundleList { file: "csi-volumes.json", table: TableName::CsiVolumes, has_stubs: true },
];

#[derive(Debug, thiserror::Error)]
pub(super) enum UnusableList {
    #[error("the file is missing")]
    Absent,
    #[error("the file cannot be opened")]
    Closed,
    #[error("the archive ends inside it")]
    Cut,
    #[error("Nomad answered with an error; take the bundle with a token that may read this list")]
    Refused,
    #[error(transparent)]
    Unreadable(#[from] ListError),
}

/// The object that a bundle has in place of a list if Nomad answered with an error.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Refusal {
    #[serde(rename = "Error")]
    _message: serde::de::IgnoredAny,
}

/// Reads a small file that holds one value. It returns `None` if that is not possible.
pub(super) fn document(folder: &Dir, name: &str) -> Option<Value> {
    serde_json::from_slice(&folder.file(name)?.open().ok()?.read_up_to(0, MAX_PARSED_LEN).ok()?).ok()
}

/// Adds `row` as a record of `table`. `at` is the offset that an error gives for the row.
pub(super) fn add_value(table: TableName, row: &Value, at: u64, records: &mut RecordWriter) -> Result<(), ListError> {
    records.add(RecordFormat::of(table).ok_or(ListError::Invalid(at))?, row, at).map(drop)
}

impl BundleList {
    /// Calls `take` for each row. Older releases write a list as an array, and newer ones write one row on each line.
    pub fn each_row(
        self,
        folder: &Dir,
        take: &mut dyn FnMut(JsonText<'_>) -> Result<(), ListError>,
    ) -> Result<(), UnusableList> {
        let file = folder.file(self.file).ok_or(UnusableList::Absent)?.open().map_err(|_| UnusableList::Closed)?;
        if file.is_cut() {
            return Err(UnusableList::Cut);
        }
        let mut cursor = JsonCursor::new(file, 0);
        while let Some(first) = cursor.peek().map_err(ListError::Io)? {
            if first != b'{' {
                cursor.items(take)?;
                continue;
            }
            let row = cursor.value()?;
            if row.parse::<Refusal>().is_ok() {
                return Err(UnusableList::Refused);
            }
            take(row)?;
        }
        Ok(())
    }

    /// Adds one row of this list to `records`. The stub of a job, an allocation or a node is completed first.
    pub fn add_row(
        self,
        row: JsonText<'_>,
        counts: &CaptureCounts,
        records: &mut RecordWriter,
    ) -> Result<(), ListError> {
        if !matches!(self.table, TableName::Jobs | TableName::Allocs | TableName::Nodes) {
            let format = RecordFormat::of(self.table).ok_or(ListError::Invalid(row.at))?;
            return records.add(format, &mut serde_json::Deserializer::from_slice(row.text), row.at).map(drop);
        }
        if row.text.len() > MAX_PARSED_LEN {
            return Err(ListError::TooLarge { at: row.at, limit: MAX_PARSED_LEN });
        }
        let mut stub: Map<String, Value> = row.parse()?;
        match self.table {
            TableName::Jobs => {
                if let Some(summary) = stub.remove("JobSummary").filter(Value::is_object) {
                    add_value(TableName::JobSummaries, &summary, row.at, records)?;
                }
                restore_blocks(&mut stub);
            }
            TableName::Allocs => {
                let job = job_of(&stub, counts.job_create_index(&row.parse()?));
                stub.insert("Job".into(), job);
            }
            _ => {
                // This is the stub of a node.
                let version = stub.get("Version").cloned().unwrap_or_default();
                stub.insert("Attributes".into(), json!({"nomad.version": version}));
            }
        }
        add_value(self.table, &Value::Object(stub), row.at, records)
    }
}

/// Replaces the booleans with which a job's stub says that it is periodic or parameterized by an empty block or null,
/// as a whole job has them.
pub(in super::super) fn restore_blocks(job: &mut Map<String, Value>) {
    for name in ["Periodic", "ParameterizedJob"] {
        let has_block = job.get(name) == Some(&Value::Bool(true));
        job.insert(name.into(), if has_block { json!({}) } else { Value::Null });
    }
}

/// Builds the copy of its job that an allocation carries, from the fields that the allocation's stub has.
fn job_of(alloc: &Map<String, Value>, create_index: Option<u64>) -> Value {
    let mut job = Map::new();
    for (name, in_stub) in [("Type", "JobType"), ("Version", "JobVersion")] {
        if let Some(value) = alloc.get(in_stub) {
            job.insert(name.to_owned(), value.clone());
        }
    }
    if let Some(index) = create_index {
        job.insert("CreateIndex".to_owned(), index.into());
    }
    Value::Object(job)
}
