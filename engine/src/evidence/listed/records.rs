//! Writes rows as the records of a snapshot (storage.md 6.3).

use std::io;

use serde::Deserializer;

use super::cursor::ListError;
use crate::evidence::coverage::StateCoverage;
use crate::evidence::json::encode::encode_row;
use crate::evidence::msgpack::Reader;
use crate::evidence::parcel::Spill;
use crate::evidence::snapshot::{self, Meta, Snapshot};
use crate::types::table::TableName;

/// The header of a snapshot's stream is an empty map.
const HEADER: u8 = 0x80;

/// Records are collected until they have this many bytes, and are then written at once.
const BATCH: usize = 256 << 10;

/// How the rows of a table are stored in a snapshot.
#[derive(Clone, Copy)]
pub(in crate::evidence) struct RecordFormat {
    /// The type byte that precedes each record of the table.
    kind: u8,
    /// The name of the struct in `shapes.txt`. It is empty if that file lacks the struct.
    pub shape: &'static str,
}

impl RecordFormat {
    /// Returns `None` for a table that no snapshot holds (docs/nomad/fsm.md 5).
    pub fn of(table: TableName) -> Option<Self> {
        use TableName::*;
        let (kind, shape) = match table {
            Nodes => (0, "Node"),
            Jobs => (1, "Job"),
            Indexes => (2, ""),
            Evals => (3, "Evaluation"),
            Allocs => (4, "Allocation"),
            PeriodicLaunches => (6, ""),
            JobSummaries => (7, ""),
            VaultAccessors => (8, ""),
            JobVersions => (9, "Job"),
            Deployments => (10, "Deployment"),
            AclPolicies => (11, "ACLPolicy"),
            AclTokens => (12, "ACLToken"),
            SchedulerConfig => (13, ""),
            ClusterMetadata => (14, ""),
            SiTokenAccessors => (15, ""),
            ScalingPolicies => (16, "ScalingPolicy"),
            CsiPlugins => (17, ""),
            CsiVolumes => (18, "CSIVolume"),
            ScalingEvents => (19, ""),
            ServiceRegistrations => (21, ""),
            Variables => (22, "VariableEncrypted"),
            VariablesQuotas => (23, ""),
            RootKeys => (24, ""),
            AclRoles => (25, ""),
            AclAuthMethods => (26, ""),
            AclBindingRules => (27, ""),
            NodePools => (28, "NodePool"),
            JobSubmissions => (29, ""),
            HostVolumes => (31, ""),
            Namespaces => (64, "Namespace"),
            JobRestarts | AutopilotConfig | OneTimeTokens | TaskGroupHostVolumeClaims => return None,
        };
        Some(RecordFormat { kind, shape })
    }
}

/// Builds the state file of a snapshot, row by row.
pub(super) struct RecordWriter {
    written: Spill,
    batch: Vec<u8>,
    /// The highest `ModifyIndex` of any row so far.
    pub highest_index: u64,
}

impl RecordWriter {
    pub fn new() -> Self {
        RecordWriter { written: Spill::new(), batch: vec![HEADER], highest_index: 0 }
    }

    /// Adds a row that begins at byte `at` of its file, and returns a reader of its record.
    pub fn add<'de>(
        &mut self,
        format: RecordFormat,
        row: impl Deserializer<'de>,
        at: u64,
    ) -> Result<Reader<'_>, ListError> {
        self.add_encoded(format, |record| encode_row(row, format.shape, record).is_ok(), at)
    }

    /// Adds the row whose msgpack `encode` appends. That function returns false if it has failed.
    pub fn add_encoded(
        &mut self,
        format: RecordFormat,
        encode: impl FnOnce(&mut Vec<u8>) -> bool,
        at: u64,
    ) -> Result<Reader<'_>, ListError> {
        if self.batch.len() >= BATCH {
            self.flush()?;
        }
        let start = self.batch.len();
        self.batch.push(format.kind);
        let is_encoded = encode(&mut self.batch);
        let is_map = Reader::at(&self.batch, start + 1).fields(|key, value| {
            // `Value` is the index in a row of the table Indexes.
            if matches!(key, b"ModifyIndex" | b"Value") {
                self.highest_index = self.highest_index.max(value.clone().uint().unwrap_or(0));
            }
            value.skip()
        });
        if is_encoded && is_map == Ok(true) {
            return Ok(Reader::at(&self.batch, start + 1));
        }
        self.batch.truncate(start);
        Err(ListError::Invalid(at))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.written.put(&self.batch)?;
        self.batch.clear();
        Ok(())
    }

    pub fn finish(mut self, path: &str, meta: Option<Meta>, coverage: StateCoverage) -> io::Result<Snapshot> {
        self.flush()?;
        Ok(snapshot::converted(self.written.finish(path)?, meta, self.highest_index, coverage))
    }
}
