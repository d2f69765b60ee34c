//! Keeps the problems of the check `wrong_count` in step with the stored faults, so that `doctor` says what `audit`
//! says.

use rusqlite::{Connection, Result as Sqlite};

use super::run::Run;
use crate::audit::fault::{DatedEntry, Fault, FaultEnd, WrongCount};
use crate::audit::finding::{Counter, Finding, FindingKind, UNKNOWN_RESULT};
use crate::doctor::{Mark, ProblemRecord, final_pass, wrong_count};
use crate::ledger::findings::MergedJob;
use crate::ledger::store;
use crate::ledger::store::fault::FaultRow;
use crate::ledger::store::finding::FindingRow;
use crate::ledger::store::problem::ProblemRow;
use crate::types::{Index, Version};

/// Writes the problems of a job's merged faults. Faults that ended before the index `first` are not among them.
pub(super) fn write(run: &Run<'_>, merged: &MergedJob, first: Index, version: Version) -> Sqlite<()> {
    let conn = run.conn();
    let Some(job) = &merged.job else { return Ok(()) };
    let mut rows = store::problem::wrong_counts(conn, job, first)?;
    rows.sort_by_key(|row| row.problem.since.index);
    let mut rows = rows.into_iter().peekable();
    let mut due = Vec::new();
    let mut outdated = Vec::new();
    for fault in &merged.merged.faults {
        // The fault takes over the stored problems that overlap it.
        // If several problems turn out to be one, the one that was stored first keeps its IDs.
        let mut overlapping = Vec::new();
        while let Some(row) = rows.next_if(|row| fault.end().is_none_or(|end| row.problem.since.index < end)) {
            let has_ended = row.problem.until.is_some_and(|until| until.index <= fault.since.at.index);
            if has_ended { outdated.push(row) } else { overlapping.push(row) }
        }
        let earlier = overlapping.iter().min_by_key(|row| row.id);
        let mut problem = problem(conn, fault, &merged.merged.findings, first, version)?;
        if let Some(earlier) = earlier {
            keep_from(&earlier.problem, &mut problem, fault);
        }
        let row = ProblemRow { id: earlier.and_then(|row| row.id), found: problem.since.index, problem };
        if overlapping.len() != 1
            || earlier.is_some_and(|earlier| !is_stored_alike(run, &earlier.problem, &row.problem))
        {
            outdated.extend(overlapping);
            due.push(row);
        }
    }
    for row in outdated.into_iter().chain(rows) {
        store::problem::delete(conn, &row)?;
    }
    // A new row must not take the ID of one that is yet to be written back.
    due.sort_by_key(|row| row.id.is_none());
    due.iter().try_for_each(|row| store::problem::insert(conn, row))
}

/// Returns true if the stored problem can stay. A migration keeps an ended problem in the words of its release, as long
/// as its start, its end and its cause stay.
fn is_stored_alike(run: &Run<'_>, stored: &ProblemRecord, found: &ProblemRecord) -> bool {
    if run.ledger.is_migrating && !stored.open {
        let entries = |problem: &ProblemRecord| {
            let cause = problem.cause.as_ref().map(|cause| cause.index);
            [Some(problem.since.index), problem.until.map(|until| until.index), cause]
        };
        return entries(stored) == entries(found);
    }
    serde_json::to_string(&stored).ok() == serde_json::to_string(&found).ok()
}

/// Gives a problem what it keeps from its `earlier` row. It keeps its ID when its start moves. It also keeps its
/// advice, unless this run has tried the remedy.
fn keep_from(earlier: &ProblemRecord, problem: &mut ProblemRecord, fault: &FaultRow) {
    let id = earlier.clone().identified().id;
    if !earlier.id.is_empty() || id != problem.own_id() {
        problem.id = id;
    }
    keep_exact_time(earlier.since, &mut problem.since);
    if let (Some(earlier), Some(until)) = (earlier.until, &mut problem.until) {
        keep_exact_time(earlier, until);
    }
    if problem.open && earlier.open && !fault.is_current {
        problem.repair.clone_from(&earlier.repair);
        problem.links.hints.clone_from(&earlier.links.hints);
    }
}

/// A fault's row has its times only to the millisecond, and no entry has the exact time of a snapshot.
fn keep_exact_time(earlier: Mark, mark: &mut Mark) {
    if earlier.index == mark.index && earlier.time.map(store::fault::stored_time) == mark.time {
        mark.time = earlier.time;
    }
}

/// Makes the problem for a merged fault. `findings` are the merged ones of its job, in order.
fn problem(
    conn: &Connection,
    row: &FaultRow,
    findings: &[FindingRow],
    first: Index,
    version: Version,
) -> Sqlite<ProblemRecord> {
    let begun = findings.partition_point(|finding| finding.start() < row.start());
    let of_fault = findings.iter().skip(begun).take_while(|finding| row.contains(finding.start()));
    let mut findings = first_findings(conn, row, first)?;
    findings.extend(of_fault.map(|row| row.finding.clone()));
    findings.sort_by(|a, b| a.order().cmp(&b.order()));
    for finding in &mut findings {
        note_known_count(finding);
    }

    let until = row.until.as_ref().map(|until| match &*until.entry {
        UNKNOWN_RESULT => FaultEnd::Between { between: (until.index.prev(), until.index) },
        _ => FaultEnd::Entry(DatedEntry::from(until)),
    });
    let mut fault = Fault {
        namespace: row.job.namespace.clone(),
        parent: row.job.id.clone(),
        wrong_now: until.is_none(),
        since: row.since.clone(),
        until,
        counters: row.counters.clone(),
        groups: row.groups.clone(),
        causes: row.listed_causes(),
        leader_change: row.leader_change.clone(),
        remedy: row.remedy.clone(),
        known: false,
        findings,
    };
    fault.reconsider_upgrade(version);
    let mut problems = [wrong_count::problem(&fault)];
    final_pass(&mut problems);
    let [mut problem] = problems;
    if let Some(until) = &mut problem.until
        && until.time.is_none()
    {
        until.time = store::times::mark(conn, until.index)?.time;
    }
    Ok(problem)
}

/// A stored finding has no count. The wording only asks whether one was known, because the fault has the numbers.
fn note_known_count(finding: &mut Finding) {
    let last_number = if finding.end().is_none() { finding.final_value } else { finding.stored };
    if finding.kind == FindingKind::Negative || last_number.is_some() {
        finding.count.get_or_insert(WrongCount { now: 0, should_be: 0, worst: 0 });
    }
}

/// Returns the findings that a fault's description needs among those that had ended before the index `first`. For each
/// symptom, those are the first one, and the first whose entry is described.
fn first_findings(conn: &Connection, fault: &FaultRow, first: Index) -> Sqlite<Vec<Finding>> {
    let mut findings = Vec::new();
    if first <= fault.since.at.index {
        return Ok(findings);
    }
    for kind in [FindingKind::Drift, FindingKind::Negative] {
        for &counter in Counter::ALL {
            findings.extend(store::finding::first_of_fault(conn, fault, kind, counter, first)?);
        }
    }
    Ok(findings)
}
