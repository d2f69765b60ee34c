//! Exports the ledger as Parquet. There is one file for each table and server, so that a folder or a bucket with the
//! files of many clusters reads as one table.
//!
//! The columns are those of `schema.sql`, after the server's cluster and name. Arrow's arrays are left out: they would
//! double what has to be compiled, and the rows come from SQLite anyway.

use std::fs::File;
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;

use jiff::Timestamp;
use parquet::basic::{Compression, LogicalType, Repetition, TimeUnit, Type as Physical, ZstdLevel};
use parquet::data_type::{BoolType, ByteArray, ByteArrayType, DataType, Int64Type};
use parquet::errors::ParquetError;
use parquet::file::metadata::KeyValue;
use parquet::file::properties::WriterProperties;
use parquet::file::reader::FileReader;
use parquet::file::serialized_reader::SerializedFileReader;
use parquet::file::writer::{SerializedFileWriter, SerializedRowGroupWriter};
use parquet::schema::types::{Type, TypePtr};
use rusqlite::Connection;
use rusqlite::types::FromSql;

use super::owner::LogOwner;
use super::store::table_copy::TableCopy;
use super::{Ledger, LedgerError, LedgerProblem, OutputFile, store};

pub const TABLES: [&str; 5] = ["entry", "event", "count_change", "fault", "finding"];

/// These tables are exported too. [`TABLES`] keeps its length for the programs that use it.
pub const MORE_TABLES: [&str; 3] = ["gap", "problem", "token"];

/// Readers take one row group at a time, and one column of it is held in memory here.
const GROUP_ROWS: i64 = 128 * 1024;

/// Keys in the footer begin with this.
const PREFIX: &str = "raftscope.";

/// Writes `DIR/TABLE/CLUSTER.SERVER.parquet` for each table. They get these names when all are complete.
pub fn write(ledger: &Ledger, owner: &LogOwner, dir: &Path) -> Result<(), LedgerError> {
    let name = format!("{}.{}.parquet", owner.cluster, owner.server);
    let tables = TABLES.iter().chain(&MORE_TABLES);
    let paths: Vec<_> = tables.clone().map(|table| dir.join(table).join(&name)).collect();
    let failed = |path: &Path, problem| LedgerError { file: path.display().to_string(), problem };
    let mut complete = Vec::new();
    for (table, path) in tables.zip(&paths) {
        let written = OutputFile::create(path, |file| is_export_of(owner, file)).map_err(LedgerProblem::Io);
        let written = written.and_then(|output| {
            write_table(ledger.connection(), table, owner, output.file.try_clone()?)?;
            Ok(output)
        });
        complete.push((written.map_err(|problem| failed(path, problem))?, path));
    }
    complete.into_iter().try_for_each(|(output, path)| output.finish().map_err(|e| failed(path, e.into())))
}

/// Returns true if the file is an earlier export of the same server.
fn is_export_of(owner: &LogOwner, file: File) -> bool {
    let reader = SerializedFileReader::new(file).ok();
    let facts = reader.as_ref().and_then(|reader| reader.metadata().file_metadata().key_value_metadata());
    let has = |key: &str, value: &str| {
        let fact = facts.and_then(|facts| facts.iter().find(|fact| fact.key == format!("{PREFIX}{key}")));
        fact.and_then(|fact| fact.value.as_deref()) == Some(value)
    };
    has("cluster", owner.cluster.as_str()) && has("server", owner.server.as_str())
}

fn write_table(conn: &Connection, table: &str, owner: &LogOwner, file: File) -> Result<(), LedgerProblem> {
    let copy = TableCopy::new(conn, table)?;
    let owners = [("cluster", owner.cluster.as_str()), ("server", owner.server.as_str())];

    let mut facts = store::table_copy::meta_as_text(conn)?;
    facts.extend(owners.map(|(key, value)| (key.to_owned(), Some(value.to_owned()))));
    let facts = facts.into_iter().map(|(key, value)| KeyValue::new(format!("{PREFIX}{key}"), value)).collect();

    let properties = WriterProperties::builder()
        .set_compression(Compression::ZSTD(ZstdLevel::default()))
        .set_created_by(concat!("raftscope version ", env!("CARGO_PKG_VERSION")).to_owned())
        .set_key_value_metadata(Some(facts));
    let columns = copy.columns.iter().map(|column| (&*column.name, &*column.declared_type));
    let schema = schema(table, owners.iter().map(|(name, _)| (*name, "TEXT")).chain(columns))?;
    let mut file = SerializedFileWriter::new(file, schema, Arc::new(properties.build()))?;
    for first in (1..=copy.rows).step_by(GROUP_ROWS as usize) {
        let last = copy.rows.min(first + GROUP_ROWS - 1);
        let mut group = file.next_row_group()?;
        for (_, value) in owners {
            let values = vec![ByteArray::from(value); (last - first + 1) as usize];
            write_column::<ByteArrayType>(&mut group, &values, &vec![1; values.len()])?;
        }
        for column in &copy.columns {
            let rows = Rows { copy: &copy, column: &column.name, numbers: first..=last };
            match &*column.declared_type {
                "TEXT" => rows.write::<ByteArrayType, String>(&mut group, |text| Some(text.into_bytes().into()))?,
                "BOOLEAN" => rows.write::<BoolType, bool>(&mut group, Some)?,
                // Spark reads no nanoseconds.
                "TIMESTAMP" => rows.write::<Int64Type, String>(&mut group, |time| {
                    time.parse::<Timestamp>().ok().map(Timestamp::as_microsecond)
                })?,
                _ => rows.write::<Int64Type, i64>(&mut group, Some)?,
            }
        }
        group.close()?;
    }
    file.close()?;
    Ok(())
}

/// The rows of a column that make one row group.
struct Rows<'a> {
    copy: &'a TableCopy<'a>,
    column: &'a str,
    numbers: RangeInclusive<i64>,
}

impl Rows<'_> {
    /// Reads the values from SQLite as `S`, and writes them with the Parquet type `P`.
    fn write<P: DataType, S: FromSql>(
        &self,
        group: &mut SerializedRowGroupWriter<'_, File>,
        convert: impl Fn(S) -> Option<P::T>,
    ) -> Result<(), LedgerProblem> {
        let mut values = Vec::new();
        let mut levels = Vec::new();
        self.copy.each_value(self.column, &self.numbers, |stored: Option<S>| {
            let value = stored.and_then(&convert);
            levels.push(i16::from(value.is_some()));
            if let Some(value) = value {
                values.push(value);
            }
        })?;
        write_column::<P>(group, &values, &levels)
    }
}

/// `values` has only those that are not NULL. `levels` has a number for each row, which is 1 for a value and 0 for
/// NULL.
fn write_column<P: DataType>(
    group: &mut SerializedRowGroupWriter<'_, File>,
    values: &[P::T],
    levels: &[i16],
) -> Result<(), LedgerProblem> {
    if let Some(mut column) = group.next_column()? {
        column.typed::<P>().write_batch(values, Some(levels), None)?;
        column.close()?;
    }
    Ok(())
}

/// Each column is given as its name and its type in `schema.sql`.
fn schema<'c>(table: &str, columns: impl Iterator<Item = (&'c str, &'c str)>) -> Result<TypePtr, ParquetError> {
    let columns = columns.map(|(name, declared)| {
        let (physical, logical) = match declared {
            "TEXT" => (Physical::BYTE_ARRAY, Some(LogicalType::String)),
            "BOOLEAN" => (Physical::BOOLEAN, None),
            "TIMESTAMP" => (Physical::INT64, Some(LogicalType::timestamp(true, TimeUnit::MICROS))),
            _ => (Physical::INT64, None),
        };
        let column = Type::primitive_type_builder(name, physical).with_repetition(Repetition::OPTIONAL);
        column.with_logical_type(logical).build().map(Arc::new)
    });
    let columns = columns.collect::<Result<_, _>>()?;
    Ok(Arc::new(Type::group_type_builder(table).with_fields(columns).build()?))
}

impl From<ParquetError> for LedgerProblem {
    fn from(error: ParquetError) -> Self {
        LedgerProblem::Io(io::Error::other(error))
    }
}
