//! Reads the stored findings, and adds their times and the gaps between copies of the log.

use std::collections::BTreeSet;

use rusqlite::{Connection, Result as Sqlite};

use super::StoredCounts;
use crate::audit::fault::FaultEnd;
use crate::audit::finding::{Finding, FindingKind, Severity};
use crate::entry::message_type::MessageTypes;
use crate::ledger::store::fault::STATE_AS_ENTRY;
use crate::ledger::store::job_ids::JobIds;
use crate::ledger::{LedgerError, store};
use crate::replay::clock::EntryRef;
use crate::types::Index;

impl StoredCounts<'_> {
    /// Returns a finding for each part of the evidence that is missing or unreadable.
    pub fn damage(&self) -> Result<Vec<Finding>, LedgerError> {
        let mut findings = self.ledger.query(read)?;
        findings.retain(|finding| finding.is_about_evidence() && (self.is_open_ended || finding.at.index <= self.to));
        // A term that goes down hides no entry.
        findings.retain(|finding| finding.kind != FindingKind::TermRegression);
        self.ledger.query(|_| self.add_gaps(&mut findings))?;
        Ok(findings)
    }

    /// Adds the gaps between two copies of the log, which the audit of neither copy has seen.
    pub(super) fn add_gaps(&self, findings: &mut Vec<Finding>) -> Sqlite<()> {
        let reported: BTreeSet<_> = findings.iter().filter(|f| f.is_about_evidence()).map(|f| f.at.index).collect();
        for gap in &self.gaps {
            if reported.contains(&gap.first_index) {
                continue;
            }
            let term = store::states::term_at(&self.ledger.conn, gap.first_index.prev())?;
            let at = EntryRef { index: gap.first_index.max(self.from), term, ..EntryRef::default() };
            let counts = if self.reconstructed.contains(gap.last_index) { "some counts" } else { "the counts" };
            findings.push(Finding {
                last_index: Some(gap.last_index),
                detail: Some(format!("the ledger has a gap, and lacks {counts} for {gap}")),
                ..Finding::new(FindingKind::Gap, at)
            });
        }
        findings.sort_by(|a, b| a.order().cmp(&b.order()));
        Ok(())
    }
}

pub(super) fn read(conn: &Connection) -> Sqlite<Vec<Finding>> {
    store::finding::all(conn)?.into_iter().map(|finding| complete(conn, finding)).collect()
}

/// Returns the findings about some jobs that began at the index `first` or later.
pub(super) fn of_jobs(conn: &Connection, jobs: &JobIds, first: Index) -> Sqlite<Vec<Finding>> {
    store::finding::of_jobs(conn, jobs, first)?.into_iter().map(|finding| complete(conn, finding)).collect()
}

/// Adds what the table of findings lacks, which is the times, the end, and the facts of an unreadable entry.
fn complete(conn: &Connection, mut finding: Finding) -> Sqlite<Finding> {
    let cause = finding.cause.as_mut().map(|cause| &mut cause.at);
    for at in cause.into_iter().chain(&mut finding.leader_change).chain([&mut finding.at]) {
        at.time = store::times::of(conn, at)?;
    }
    if let Some(until) = finding.end() {
        finding.ended = Some(end_of(conn, &finding, until)?);
    }
    if finding.at.entry.is_empty() {
        // A lost entry has no time.
        finding.at.time = None;
    } else if matches!(finding.kind, FindingKind::UnknownType | FindingKind::UndecodableEntry) {
        // Only the flag that lets Nomad skip such an entry makes it a note.
        let is_ignored = finding.severity == Severity::Note;
        finding.ignore_flag = (is_ignored || finding.kind == FindingKind::UnknownType).then_some(is_ignored);
        finding.message_type = MessageTypes::new().lookup(&finding.at.entry);
    }
    Ok(finding)
}

/// If only a later state shows the end, the finding ended somewhere between that state and the last one before it.
fn end_of(conn: &Connection, finding: &Finding, until: Index) -> Sqlite<FaultEnd> {
    let entry = finding.until_entry.clone().unwrap_or_default();
    if *entry == *STATE_AS_ENTRY || finding.has_unknown_result() {
        let last_seen = store::states::before(conn, until)?.max(finding.at.index);
        if last_seen < until {
            return Ok(FaultEnd::Between { between: (last_seen, until) });
        }
    }
    Ok(FaultEnd::Entry((&store::times::dated_entry(conn, until, entry)?).into()))
}
