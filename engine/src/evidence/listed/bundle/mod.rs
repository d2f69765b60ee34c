//! Reads the folder that `nomad operator debug` writes.
//!
//! A bundle has one or more captures, each with the lists of Nomad's API. The last capture that can be read becomes the
//! state. `lists` reads the files, and `counts` finds the jobs whose counts changed between the reads of two lists.

mod counts;
mod lists;

use std::collections::BTreeSet;

use serde_json::Value;

use super::cursor::ListError;
use super::records::RecordWriter;
use crate::evidence::coverage::{CoveredRows, PartialSource, StateCoverage, TableCoverage};
use crate::evidence::place::{Dir, DirEntry};
use crate::evidence::snapshot::Snapshot;
use crate::evidence::{EvidenceError, Remarks};
use crate::types::table::TableName;
use counts::CaptureCounts;
pub(super) use lists::restore_blocks;
use lists::{ALLOCATIONS, JOBS, NAMESPACES, OTHER_LISTS, document};

/// Returns the folders of the captures that have a list of jobs, the oldest first.
fn captures(bundle: &Dir) -> Vec<Dir> {
    let entries = bundle.dir("interval").map(|interval| interval.list()).unwrap_or_default();
    let folders = entries.into_iter().filter_map(|(name, entry)| match entry {
        DirEntry::Dir(folder) if name.parse::<u32>().is_ok() => Some(folder),
        _ => None,
    });
    folders.filter(|folder| folder.file(JOBS.file).is_some()).collect()
}

pub(in crate::evidence) fn is_bundle(dir: &Dir) -> bool {
    !captures(dir).is_empty()
}

/// Turns a bundle into a snapshot, whose coverage says what the bundle lacks.
pub(in crate::evidence) fn read(bundle: &Dir, remarks: &mut Remarks) -> Result<Snapshot, EvidenceError> {
    let path = bundle.shown();
    let ChosenCapture { capture, counts, earlier_counts } = choose_capture(bundle, remarks)?;
    let mut reader = BundleReader {
        records: RecordWriter::new(),
        coverage: StateCoverage::new(PartialSource::Bundle),
        scope: Scope::of(bundle, &capture, &counts),
        remarks,
    };
    reader.add_lists(bundle, &capture, &counts).map_err(|source| EvidenceError::Io { path: path.clone(), source })?;
    let BundleReader { records, mut coverage, .. } = reader;
    let summaries = TableCoverage {
        changed_jobs: counts.changed_jobs(earlier_counts.as_ref()),
        ..TableCoverage::of(coverage.of(TableName::Jobs).rows.clone())
    };
    coverage.set(TableName::JobSummaries, summaries);
    records.finish(&path, None, coverage).map_err(|source| EvidenceError::Io { path, source })
}

struct ChosenCapture {
    capture: Dir,
    counts: CaptureCounts,
    /// The counts of the last earlier capture that has both jobs and allocations.
    earlier_counts: Option<CaptureCounts>,
}

/// Chooses the last capture that has both jobs and allocations, or else the last that has jobs.
fn choose_capture(bundle: &Dir, remarks: &mut Remarks) -> Result<ChosenCapture, EvidenceError> {
    let mut last_error = None;
    let mut without_allocations = None;
    let mut chosen = None;
    for capture in captures(bundle).into_iter().rev() {
        match CaptureCounts::read(&capture) {
            Ok(counts) if counts.has_allocations() => match chosen {
                Some(chosen) => return Ok(ChosenCapture { earlier_counts: Some(counts), ..chosen }),
                None => chosen = Some(ChosenCapture { capture, counts, earlier_counts: None }),
            },
            Ok(counts) => {
                without_allocations.get_or_insert(ChosenCapture { capture, counts, earlier_counts: None });
            }
            Err(error) => {
                let problem = format!("{}/{} cannot be used: {error}", capture.shown(), JOBS.file);
                remarks.notes.push(problem.clone());
                last_error.get_or_insert(problem);
            }
        }
    }
    chosen.or(without_allocations).ok_or_else(|| {
        let detail = format!("this debug bundle has no list of jobs: {}", last_error.unwrap_or_default());
        EvidenceError::Unreadable { path: bundle.shown(), detail }
    })
}

/// The namespaces in which the lists of a bundle have every row.
struct Scope {
    jobs: CoveredRows,
    /// The scope of the other namespaced lists. A token can have the right to list the jobs of a namespace, but not to
    /// read their allocations.
    details: CoveredRows,
    is_management_token: bool,
}

impl Scope {
    fn of(bundle: &Dir, capture: &Dir, counts: &CaptureCounts) -> Self {
        // Nomad shows the raft configuration only to a management token, or if ACLs are off.
        let is_management_token =
            document(capture, "operator-raft.json").is_some_and(|raft| raft["Servers"].is_array());
        let flags = bundle.dir("cluster").and_then(|cluster| document(&cluster, "cli-flags.json")).unwrap_or_default();
        let job_namespaces = counts.namespaces_of_jobs();
        let namespace_flag = flags.pointer("/Actual/namespace/Value").and_then(Value::as_str);
        // The flags do not record NOMAD_NAMESPACE, so without a flag the rows have to show which namespace was asked
        // for.
        let asked = match (namespace_flag, job_namespaces.first()) {
            (Some(namespace), _) if !namespace.is_empty() => namespace,
            _ if job_namespaces.len() > 1 => "*",
            (_, Some(only)) => only,
            (_, None) => "default",
        };
        let (jobs, details) = match (asked, is_management_token) {
            ("*", true) => (CoveredRows::All, CoveredRows::All),
            // The lists silently leave out the namespaces that the token may not read.
            ("*", false) => (
                CoveredRows::Namespaces(job_namespaces.clone()),
                CoveredRows::Namespaces(counts.namespaces_of_allocations()),
            ),
            _ => {
                let rows = CoveredRows::Namespaces(BTreeSet::from([asked.to_owned()]));
                (rows.clone(), rows)
            }
        };
        Scope { jobs, details, is_management_token }
    }

    fn rows_of(&self, table: TableName) -> CoveredRows {
        match table {
            TableName::Jobs => self.jobs.clone(),
            TableName::Namespaces if !self.is_management_token => CoveredRows::Filtered,
            TableName::Namespaces | TableName::Nodes | TableName::CsiPlugins => CoveredRows::All,
            _ => self.details.clone(),
        }
    }
}

struct BundleReader<'r> {
    records: RecordWriter,
    coverage: StateCoverage,
    scope: Scope,
    remarks: &'r mut Remarks,
}

impl BundleReader<'_> {
    fn add_lists(&mut self, bundle: &Dir, capture: &Dir, counts: &CaptureCounts) -> std::io::Result<()> {
        let capture_lists = [JOBS, ALLOCATIONS].into_iter().chain(OTHER_LISTS);
        let mut lists_to_read: Vec<_> = capture_lists.map(|list| (capture.clone(), list)).collect();
        if let Some(cluster) = bundle.dir("cluster") {
            lists_to_read.push((cluster, NAMESPACES));
        }
        for (folder, list) in lists_to_read {
            let mut has_rows = false;
            let read = list.each_row(&folder, &mut |row| {
                has_rows = true;
                list.add_row(row, counts, &mut self.records)
            });
            let rows = match read {
                Ok(()) => self.scope.rows_of(list.table),
                Err(lists::UnusableList::Unreadable(ListError::Io(error))) => return Err(error),
                Err(error) => {
                    if !matches!(error, lists::UnusableList::Absent) {
                        self.remarks.notes.push(format!("{}/{} cannot be used: {error}", folder.shown(), list.file));
                    }
                    if has_rows { CoveredRows::Filtered } else { CoveredRows::Missing }
                }
            };
            self.coverage.set(list.table, TableCoverage { stubs: list.has_stubs, ..TableCoverage::of(rows) });
        }
        let settings = document(capture, "operator-scheduler.json").unwrap_or_default();
        if lists::add_value(TableName::SchedulerConfig, &settings["SchedulerConfig"], 0, &mut self.records).is_ok() {
            self.coverage.set(TableName::SchedulerConfig, TableCoverage::of(CoveredRows::All));
        }
        Ok(())
    }
}
