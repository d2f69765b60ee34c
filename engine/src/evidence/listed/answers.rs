//! Builds evidence from rows that the caller has read from Nomad's API. The engine itself contacts no cluster.

use std::io;

use serde::Deserializer;
use serde_json::{Map, Value};

use super::cursor::ListError;
use super::records::{RecordFormat, RecordWriter};
use crate::evidence::coverage::{PartialSource, StateCoverage};
use crate::evidence::json::encode::encode_row;
use crate::evidence::locate::Located;
use crate::evidence::snapshot::Meta;
use crate::evidence::store::Store;
use crate::evidence::{Evidence, Remarks};
use crate::types::table::TableName;

/// The encoder begins every map with this msgpack marker, which is followed by the number of fields in four bytes.
const MAP_32: u8 = 0xdf;
const MAP_HEADER_LEN: usize = 5;

/// Some fields of a row, which are encoded once and can then be added to many rows.
pub struct EncodedFields {
    count: u32,
    pairs: Vec<u8>,
}

impl EncodedFields {
    /// Encodes a JSON `object` that has some fields of a row of `table`.
    pub fn new<'de>(table: TableName, object: impl Deserializer<'de>) -> io::Result<Self> {
        let mut map = Vec::new();
        encode_row(object, format_of(table)?.shape, &mut map).map_err(|_| io::ErrorKind::InvalidData)?;
        match map.split_first_chunk::<MAP_HEADER_LEN>() {
            Some(([MAP_32, count @ ..], pairs)) => {
                Ok(EncodedFields { count: u32::from_be_bytes(*count), pairs: pairs.into() })
            }
            _ => Err(io::ErrorKind::InvalidData.into()),
        }
    }

    pub fn of_text(table: TableName, object: &str) -> io::Result<Self> {
        EncodedFields::new(table, &mut serde_json::Deserializer::from_str(object))
    }
}

fn format_of(table: TableName) -> io::Result<RecordFormat> {
    RecordFormat::of(table).ok_or_else(|| io::ErrorKind::Unsupported.into())
}

/// Collects the rows of a running cluster, and turns them into a snapshot.
pub struct AnsweredState {
    records: RecordWriter,
    /// Every table is missing until the caller says otherwise.
    pub coverage: StateCoverage,
}

impl Default for AnsweredState {
    fn default() -> Self {
        AnsweredState { records: RecordWriter::new(), coverage: StateCoverage::new(PartialSource::Live) }
    }
}

impl AnsweredState {
    /// Adds one row that has the fields of all these parts. A malformed row gives [`io::ErrorKind::InvalidData`].
    pub fn add_parts(&mut self, table: TableName, parts: &[&EncodedFields]) -> io::Result<()> {
        let write = |record: &mut Vec<u8>| {
            record.push(MAP_32);
            record.extend(parts.iter().map(|part| part.count).sum::<u32>().to_be_bytes());
            for part in parts {
                record.extend(&part.pairs);
            }
            true
        };
        match self.records.add_encoded(format_of(table)?, write, 0) {
            Ok(_) => Ok(()),
            Err(ListError::Io(error)) => Err(error),
            Err(_) => Err(io::ErrorKind::InvalidData.into()),
        }
    }

    pub fn add(&mut self, table: TableName, row: &Value) -> io::Result<()> {
        self.add_parts(table, &[&EncodedFields::new(table, row)?])
    }

    pub fn add_text(&mut self, table: TableName, row: &str) -> io::Result<()> {
        self.add_parts(table, &[&EncodedFields::of_text(table, row)?])
    }

    /// Adds a job from its stub alone, and leaves out its summary. `derived` has further fields, which
    /// follow from other rows.
    pub fn add_job_stub(&mut self, mut job: Map<String, Value>, derived: Map<String, Value>) -> io::Result<()> {
        job.remove("JobSummary");
        super::bundle::restore_blocks(&mut job);
        job.extend(derived);
        self.add(TableName::Jobs, &Value::Object(job))
    }

    /// Returns the evidence, with the cluster's `address` in place of a path. Its snapshot is dated `time`, and has the
    /// highest index of any row.
    pub fn finish(self, address: &str, time: jiff::Timestamp) -> io::Result<Evidence> {
        let meta = Meta::taken_at(self.records.highest_index, time);
        let snapshot = self.records.finish(address, Some(meta), self.coverage)?;
        Ok(Located::new(Store::None(address.to_owned()), vec![snapshot], Remarks::default()).into())
    }
}
