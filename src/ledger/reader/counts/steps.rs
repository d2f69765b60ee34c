//! Passes the stored counts of each parent with a fault through [`ParentSteps`], as an audit passes those of a log.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use rusqlite::{Connection, Result as Sqlite};

use super::findings;
use crate::audit::fault::steps::{ChildMoves, CountStep, FaultSteps, ParentSteps, StatusChange};
use crate::audit::fault::{Fault, FaultEnd, job_of};
use crate::audit::finding::Finding;
use crate::fsm::row::Children;
use crate::ledger::store::count_row::{CountRow, MovedChild};
use crate::ledger::store::job_ids::JobIds;
use crate::ledger::{Ledger, LedgerError, store};
use crate::replay::clock::EntryRef;
use crate::types::{Index, JobKey};

impl Ledger {
    /// Returns the steps and the findings that earlier copies have recorded of these faults.
    pub(crate) fn fault_steps(&self, faults: Vec<Fault>, last: Index) -> Result<FaultSteps, LedgerError> {
        read_with_findings(&self.conn, faults, last).map_err(|error| self.failed(error.into()))
    }
}

fn read_with_findings(conn: &Connection, mut faults: Vec<Fault>, last: Index) -> Sqlite<FaultSteps> {
    let Some(first) = faults.iter().map(|fault| fault.since.at.index).min() else { return Ok(FaultSteps::default()) };
    let jobs = JobIds::of(faults.iter().map(|fault| fault.parent.clone()));
    let mut stored: HashMap<JobKey, Vec<Finding>> = HashMap::new();
    for finding in findings::of_jobs(conn, &jobs, first)? {
        if let Some(job) = job_of(&finding) {
            stored.entry(job).or_default().push(finding);
        }
    }
    for fault in &mut faults {
        let end = fault.until.as_ref().map_or(last, FaultEnd::index);
        let of_job = stored.get(&fault.key()).into_iter().flatten();
        let findings: Vec<Finding> =
            of_job.filter(|finding| (fault.since.at.index..=end).contains(&finding.at.index)).cloned().collect();
        if !findings.is_empty() {
            fault.findings = findings;
        }
    }
    let mut steps = read(conn, &faults, last)?;
    steps.add_completed(faults);
    Ok(steps)
}

/// Returns the steps that the tables of these faults need, from the entries up to `last`.
pub(super) fn read<'f>(
    conn: &Connection,
    faults: impl IntoIterator<Item = &'f Fault>,
    last: Index,
) -> Sqlite<FaultSteps> {
    let mut readers: HashMap<JobKey, StepReader> = HashMap::new();
    for fault in faults.into_iter().filter(|fault| !fault.key_entries().is_empty()) {
        readers.entry(fault.key()).or_default().marks.extend(fault.entries_to_mark());
    }
    let mut steps = FaultSteps::default();
    if readers.is_empty() {
        return Ok(steps);
    }
    let snapshots: BTreeSet<Index> = store::states::all_snapshots(conn)?.into_iter().collect();
    let parents: Vec<JobKey> = readers.keys().cloned().collect();
    store::count_row::each_of_parents(conn, &parents, last, |parent, row| match readers.get_mut(&parent) {
        Some(reader) => reader.add(conn, row, &snapshots),
        None => Ok(()),
    })?;
    for (parent, reader) in readers {
        steps.add(parent, reader.finish(conn, last)?);
    }
    Ok(steps)
}

/// Reads the rows of one parent in order. An entry has one row for each of its moves.
#[derive(Default)]
struct StepReader {
    steps: ParentSteps,
    /// The entries that have yet to be marked.
    marks: BTreeSet<Index>,
    /// The entry whose rows are being read.
    entry: Option<EntryRows>,
}

struct EntryRows {
    index: Index,
    moves: Vec<MovedChild>,
    counts: Option<Children>,
}

impl StepReader {
    fn add(&mut self, conn: &Connection, row: CountRow, snapshots: &BTreeSet<Index>) -> Sqlite<()> {
        let CountRow { index, moved, counts } = row;
        let is_of_state = moved.is_none() && snapshots.contains(&index);
        if is_of_state || self.entry.as_ref().is_none_or(|entry| entry.index != index) {
            self.finish_entry(conn)?;
            self.mark_entries_without_rows(conn, index.prev())?;
        }
        if is_of_state {
            self.steps.observe(counts);
            return Ok(());
        }
        let entry = self.entry.get_or_insert(EntryRows { index, moves: Vec::new(), counts });
        entry.counts = counts;
        if let Some(moved) = moved {
            entry.moves.push(moved);
        }
        Ok(())
    }

    fn finish_entry(&mut self, conn: &Connection) -> Sqlite<()> {
        let Some(EntryRows { index, moves, counts }) = self.entry.take() else { return Ok(()) };
        // The type of an entry matters only where the counts become known, so most entries need not be read.
        let entry = if self.steps.counts().is_none() { store::entry::get(conn, index)? } else { None };
        let at = entry.map_or_else(|| EntryRef { index, ..EntryRef::default() }, |entry| entry.to_ref());
        let moves = moves.into_iter().map(|moved| (moved.id, StatusChange { from: moved.old, to: moved.new }));
        self.steps.record(&at, ChildMoves::of(moves), counts);
        if self.marks.remove(&index) {
            self.steps.mark(&at);
        }
        Ok(())
    }

    /// Marks the entries up to `last` that changed no count. The earlier counts hold only if the ledger has followed them
    /// through the entry.
    fn mark_entries_without_rows(&mut self, conn: &Connection, last: Index) -> Sqlite<()> {
        while let Some(&index) = self.marks.first().filter(|index| **index <= last) {
            self.marks.remove(&index);
            let at = EntryRef { index, ..EntryRef::default() };
            let counts = if store::entry::has_any(conn, index..=index)? { self.steps.counts() } else { None };
            self.steps.record(&at, None, counts);
            self.steps.mark(&at);
        }
        Ok(())
    }

    /// Returns the kept steps with the terms and types of their entries, without those whose entries the ledger lacks.
    fn finish(mut self, conn: &Connection, last: Index) -> Sqlite<BTreeMap<Index, CountStep>> {
        self.finish_entry(conn)?;
        self.mark_entries_without_rows(conn, last)?;
        let mut steps = BTreeMap::new();
        for (index, step) in self.steps.to_kept() {
            if let Some(entry) = store::entry::get(conn, index)? {
                steps.insert(index, CountStep { at: entry.to_ref(), ..step });
            }
        }
        Ok(steps)
    }
}
