//! Reads a printed state, or print: the output of `nomad operator snapshot state`, `nomad operator raft state` or
//! `raftscope state --json`.
//!
//! A print is one object with a list of rows for each table. Each of its tables counts as whole, unless the list
//! `Coverage` says otherwise or the rows lack fields. The restored state can later show that a table was filtered.

use std::collections::BTreeMap;

use super::cursor::{JsonCursor, ListError};
use super::records::{RecordFormat, RecordWriter};
use crate::evidence::coverage::{CoverageRow, CoveredRows, PartialSource, StateCoverage, TableCoverage};
use crate::evidence::file::File;
use crate::evidence::msgpack::{Reader, Token};
use crate::evidence::snapshot::{Meta, Snapshot};
use crate::evidence::{EvidenceError, Remarks, json};
use crate::types::table::TableName;

/// A print must begin within this many bytes. Nomad can write many messages before it.
pub(in crate::evidence) const HEAD: usize = 256 << 10;

/// `nomad operator snapshot state` prints the description of the snapshot under this key.
const META: &str = "SnapshotMeta";

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

fn table_named(key: &str) -> Option<TableName> {
    TableName::ALL.iter().copied().find(|table| table.name() == key)
}

/// Returns the offset of the print's opening brace, if the file that begins with `head` is a printed state.
pub(in crate::evidence) fn start_in(head: &[u8]) -> Option<u64> {
    let text = head.strip_prefix(BYTE_ORDER_MARK).unwrap_or(head).trim_ascii_start();
    let line_starts = memchr::memchr_iter(b'\n', text).map(|end| end + 1);
    let start = [0].into_iter().chain(line_starts).find(|start| text.get(*start..).is_some_and(begins_print))?;
    // The entries of a JSON log also have fields with the names of tables, so no entry may come before the print.
    let before = text.get(..start)?;
    let is_print = !before.contains(&0) && !json::has_entry(before);
    is_print.then_some((head.len() - text.len() + start) as u64)
}

fn begins_print(text: &[u8]) -> bool {
    first_list_key(text).is_some_and(|key| table_named(key).is_some() || key == META || key == CoverageRow::LIST)
}

/// Returns the first key of the object with which `text` begins, if its value is a list or null.
fn first_list_key(text: &[u8]) -> Option<&str> {
    const MAX_KEY_LEN: usize = 40;
    let key_and_rest = text.strip_prefix(b"{")?.trim_ascii_start().strip_prefix(b"\"")?;
    let key_len = key_and_rest.iter().take(MAX_KEY_LEN).position(|byte| *byte == b'"')?;
    let (key, rest) = key_and_rest.split_at(key_len);
    let value = rest.get(1..)?.trim_ascii_start().strip_prefix(b":")?.trim_ascii_start();
    let is_list = value.starts_with(b"[") || value.starts_with(b"null");
    if is_list { std::str::from_utf8(key).ok() } else { None }
}

/// Turns the print that begins at offset `start` into a snapshot.
pub(in crate::evidence) fn read(file: File, start: u64, remarks: &mut Remarks) -> Result<Snapshot, EvidenceError> {
    let path = file.path().to_owned();
    let mut reader = PrintReader {
        cursor: JsonCursor::new(file.clone(), start),
        records: RecordWriter::new(),
        coverage: StateCoverage::new(PartialSource::Print),
        declared: BTreeMap::new(),
        meta: None,
    };
    let io = |source| EvidenceError::Io { path: path.clone(), source };
    let refuse = |detail| EvidenceError::Unreadable { path: path.clone(), detail };
    reader.read_lists().map_err(|error| match error {
        ListError::Io(source) => io(source),
        other => refuse(format!("this printed state cannot be read: {other}; print or copy it again")),
    })?;
    if reader.cursor.peek().map_err(io)?.is_some() {
        let end = reader.cursor.position();
        if start_in(&file.read_up_to(end, HEAD).map_err(io)?).is_some() {
            return Err(refuse(format!("a second printed state follows at byte {end}; give one of them")));
        }
        remarks.notes.push(format!("{path}: ignoring the text after the printed state, from byte {end}"));
    }
    let PrintReader { records, mut coverage, declared, meta, .. } = reader;
    // The list `Coverage` can only limit a table that seemed to have all its rows.
    for (table, limit) in declared {
        if coverage.of(table).has_all_rows() {
            coverage.set(table, TableCoverage { stubs: limit.stubs || coverage.of(table).stubs, ..limit });
        }
    }
    records.finish(&path, meta, coverage).map_err(io)
}

struct PrintReader {
    cursor: JsonCursor,
    records: RecordWriter,
    coverage: StateCoverage,
    /// The coverage that the print's list `Coverage` declares for each table.
    declared: BTreeMap<TableName, TableCoverage>,
    meta: Option<Meta>,
}

impl PrintReader {
    fn read_lists(&mut self) -> Result<(), ListError> {
        self.cursor.expect(b'{')?;
        loop {
            let key: String = self.cursor.value()?.parse()?;
            self.cursor.expect(b':')?;
            self.read_list(&key)?;
            if !self.cursor.take(b',')? {
                return self.cursor.expect(b'}');
            }
        }
    }

    fn read_list(&mut self, key: &str) -> Result<(), ListError> {
        // `jq` writes null for a table that its input lacks, whereas Nomad writes an empty table as a list.
        if self.cursor.peek()? == Some(b'n') {
            return self.cursor.value().map(drop);
        }
        if let Some(table) = table_named(key)
            && let Some(format) = RecordFormat::of(table)
        {
            return self.read_table(table, format);
        }
        if self.cursor.peek()? != Some(b'[') {
            return self.cursor.value().map(drop);
        }
        self.cursor.items(&mut |row| {
            if key == META {
                self.meta = row.parse()?;
            } else if key == CoverageRow::LIST {
                let CoverageRow { table, coverage } = row.parse()?;
                if let Some(table) = table_named(&table) {
                    self.declared.insert(table, coverage);
                }
            }
            Ok(())
        })
    }

    fn read_table(&mut self, table: TableName, format: RecordFormat) -> Result<(), ListError> {
        let needed = NeededFields::of(table);
        let mut coverage = TableCoverage::of(CoveredRows::All);
        self.cursor.items(&mut |row| {
            let record = self.records.add(format, &mut serde_json::Deserializer::from_slice(row.text), row.at)?;
            if !has_fields(record.clone(), needed.for_counts) {
                coverage.rows = CoveredRows::Filtered;
            }
            coverage.stubs |= !has_fields(record, needed.for_checks);
            Ok(())
        })?;
        self.coverage.set(table, coverage);
        Ok(())
    }
}

/// Returns true if the record has a field at each of these paths.
fn has_fields(mut record: Reader<'_>, paths: &[&str]) -> bool {
    let mut matched = 0;
    let read = record.fields(|key, value| {
        for path in paths {
            let (name, rest) = path.split_once('.').unwrap_or((path, ""));
            if name.as_bytes() == key && has_field(value.clone(), rest) {
                matched += 1;
            }
        }
        value.skip()
    });
    read.is_ok() && matched >= paths.len()
}

/// Returns true if `value` has a field at the dotted `path`, in which `*` matches any key. In a list, only the first
/// item is checked.
fn has_field(mut value: Reader<'_>, path: &str) -> bool {
    if path.is_empty() {
        return true;
    }
    let start = value.clone();
    match value.token() {
        Ok(Token::Array(1..)) => has_field(value, path),
        Ok(Token::Map(1..)) if path == "*" => true,
        Ok(Token::Map(_)) => has_fields(start, &[path]),
        _ => false,
    }
}

/// The fields that every release prints. Somebody who shortens a print with `jq` may remove them, and they would then
/// be read as zero.
#[derive(Default)]
struct NeededFields {
    /// A row without one of these fields counts as missing.
    for_counts: &'static [&'static str],
    /// A row without one of these fields counts as a stub.
    for_checks: &'static [&'static str],
}

impl NeededFields {
    fn of(table: TableName) -> Self {
        match table {
            TableName::Jobs | TableName::JobVersions => NeededFields {
                for_counts: &["ID", "Namespace", "ParentID", "Status", "Stop", "Periodic", "ParameterizedJob"],
                for_checks: &["TaskGroups.Tasks.Resources", "Version", "Type"],
            },
            TableName::JobSummaries => NeededFields {
                for_counts: &["JobID", "Namespace", "Summary", "Children", "CreateIndex"],
                for_checks: &[],
            },
            TableName::Allocs => NeededFields {
                for_counts: &["ID", "Namespace", "JobID", "Job.CreateIndex", "TaskGroup", "ClientStatus"],
                for_checks: &[
                    "TaskStates",
                    "DeploymentID",
                    "DeploymentStatus",
                    "DesiredStatus",
                    "NodeID",
                    "Job.TaskGroups",
                ],
            },
            TableName::Evals => {
                NeededFields { for_counts: &["ID", "Namespace", "JobID", "Status", "FailedTGAllocs"], for_checks: &[] }
            }
            TableName::Deployments => {
                NeededFields { for_counts: &["ID", "Namespace", "JobID", "Status", "TaskGroups"], for_checks: &[] }
            }
            TableName::Nodes => NeededFields {
                for_counts: &["ID", "Status"],
                for_checks: &["Attributes.*", "Meta", "Drivers", "Events"],
            },
            _ => NeededFields::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_print_is_found_after_messages_but_not_in_other_json() {
        for before in ["", "\u{feff}", " \r\n", "2026-01-05 [INFO] fsm: {\"a\":1}\r\n", "{\"@level\":\"warn\"}\n"] {
            let text = format!("{before}{{\r\n  \"Allocs\": [");
            assert_eq!(start_in(text.as_bytes()), Some(before.len() as u64), "{before:?}");
        }
        for text in [
            "{\"Allocs\": {}}",
            "{\"Other\": []}",
            "[\n  {\n    \"Allocs\": []",
            "[\n{\n\"LogType\": \"LogCommand\", \"Body\": [\n{\"Evals\": []",
        ] {
            assert_eq!(start_in(text.as_bytes()), None, "{text}");
        }
    }

    fn coverage(text: &str, table: TableName) -> TableCoverage {
        let snapshot = read(File::from_memory("state.json", text.into()), 0, &mut Remarks::default()).unwrap();
        snapshot.coverage().unwrap().of(table).clone()
    }

    #[test]
    fn a_table_is_whole_unless_it_is_absent_cut_down_or_declared_otherwise() {
        assert!(coverage(r#"{"Nodes":[],"Later":[{}],"Version":2}"#, TableName::Nodes).is_whole());
        assert!(coverage(r#"{"Nodes":[],"Jobs":null}"#, TableName::Jobs).is_missing());
        for (attributes, is_stub) in [("{}", true), (r#"{"a":"b"}"#, false)] {
            let node = format!(
                r#""ID":"a","Status":"ready","Meta":null,"Drivers":null,"Events":[],"Attributes":{attributes}"#
            );
            assert_eq!(coverage(&format!(r#"{{"Nodes":[{{{node}}}]}}"#), TableName::Nodes).stubs, is_stub);
        }
        assert!(coverage(r#"{"Nodes":[{"ID":"a","Status":"ready"}]}"#, TableName::Nodes).stubs);
        assert_eq!(coverage(r#"{"Nodes":[{"ID":"a"}]}"#, TableName::Nodes).rows, CoveredRows::Filtered);
        let declared = r#"{"Jobs":[],"Coverage":[{"table":"Jobs","rows":"namespaces","namespaces":["a"]},
                          {"table":"Evals","rows":"all"}]}"#;
        assert_eq!(coverage(declared, TableName::Jobs).rows, CoveredRows::Namespaces(["a".to_owned()].into()));
        assert!(coverage(declared, TableName::Evals).is_missing());
    }
}
