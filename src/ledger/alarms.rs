//! Keeps a fault new until a run has reported it.
//!
//! A run saves its results before it prints them, so that a failed write loses no entries. The same transaction lists
//! the new faults under the key `unreported` of `meta`. The run removes them from that list once its reader has them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use rusqlite::{Connection, Result as Sqlite};
use serde::{Deserialize, Serialize};

use super::job_ids::JobIds;
use super::sql::{CachedQueries, index, json_in};
use super::{LedgerError, LedgerProblem, file};
use crate::audit::Audited;
use crate::audit::fault::{Fault, job_of};
use crate::audit::finding::{Finding, FindingKind};
use crate::types::Index;

/// Identifies a fault or another finding without its index, which changes when the log is compacted.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct AlarmSubject {
    /// This is `fault`, or the kind of a finding that is not about a count.
    kind: String,
    namespace: Option<Arc<str>>,
    job: Option<Arc<str>>,
}

const FAULT: &str = "fault";

impl From<&Finding> for AlarmSubject {
    fn from(finding: &Finding) -> Self {
        AlarmSubject {
            kind: if job_of(finding).is_some() { FAULT } else { finding.kind.name() }.to_owned(),
            namespace: finding.namespace.clone(),
            job: finding.parent.clone().or_else(|| finding.job.clone()),
        }
    }
}

#[derive(Serialize, Deserialize)]
struct UnreportedAlarm {
    #[serde(flatten)]
    subject: AlarmSubject,
    since: Index,
}

/// The latest start of each subject that has not ended in the ledger.
pub(super) struct OpenAlarms(BTreeMap<AlarmSubject, Index>);

impl OpenAlarms {
    pub fn read(conn: &Connection, jobs: &JobIds) -> Sqlite<Self> {
        Self::with_findings(conn, jobs, "lasts = 1")
    }

    /// Also reads the findings about single entries, which never end, and so grow in number with the ledger's age.
    fn read_with_single_entries(conn: &Connection) -> Sqlite<Self> {
        Self::with_findings(conn, &JobIds::ALL, "lasts IN (0, 1) AND until_idx IS NULL")
    }

    fn with_findings(conn: &Connection, jobs: &JobIds, condition: &str) -> Sqlite<Self> {
        let of_jobs = JobIds::condition("coalesce(parent, job)", "?2");
        // A harmless fault has failed no run, so it is still new if it begins to do harm.
        let sql = format!(
            "SELECT ?1, namespace, job, idx FROM fault
              WHERE lasts = 1 AND (namespace, job) IN (
                        SELECT namespace, coalesce(parent, job) FROM finding
                         WHERE lasts = 1 AND {of_jobs}
                           AND (kind IN ('negative', 'group_drift') OR (kind = 'drift' AND severity = 'error')))
             UNION ALL
             SELECT kind, namespace, coalesce(parent, job), max(idx) FROM finding
              WHERE {condition} AND {of_jobs} GROUP BY 1, 2, 3"
        );
        let rows = conn.rows(&sql, (FAULT, jobs), |row| {
            Ok((AlarmSubject { kind: row.get(0)?, namespace: row.get(1)?, job: row.get(2)? }, index(row.get(3)?)))
        })?;
        Ok(OpenAlarms(rows.into_iter().collect()))
    }

    /// Lists as unreported what can fail an audit and has opened since these alarms were read for the same `jobs`.
    pub fn list_newer_as_unreported(&self, conn: &Connection, jobs: &JobIds) -> Sqlite<()> {
        use FindingKind::{RestartBelowThreshold, StatusMismatch, SummaryShape};
        let failing_kinds = [FAULT, RestartBelowThreshold.name(), StatusMismatch.name(), SummaryShape.name()];
        let mut unreported = read_unreported(conn)?;
        let earlier = unreported.extract_if(.., |alarm| jobs.includes(alarm.subject.job.as_deref()));
        let earlier: BTreeSet<_> = earlier.map(|alarm| alarm.subject).collect();
        for (subject, since) in OpenAlarms::read(conn, jobs)?.0 {
            let is_newer = self.0.get(&subject).is_none_or(|known| *known < since);
            let is_listed = earlier.contains(&subject);
            if failing_kinds.contains(&subject.kind.as_str()) && (is_newer || is_listed) {
                unreported.push(UnreportedAlarm { subject, since });
            }
        }
        unreported.sort_by(|a, b| a.subject.cmp(&b.subject));
        write_unreported(conn, &unreported)
    }
}

fn read_unreported(conn: &Connection) -> Sqlite<Vec<UnreportedAlarm>> {
    let mut lists = conn.rows("SELECT value FROM meta WHERE key = 'unreported'", [], |row| json_in(row, "value"))?;
    Ok(lists.pop().unwrap_or_default())
}

fn write_unreported(conn: &Connection, alarms: &[UnreportedAlarm]) -> Sqlite<()> {
    if alarms.is_empty() {
        return conn.run("DELETE FROM meta WHERE key = 'unreported'", []).map(drop);
    }
    let sql = "INSERT INTO meta VALUES ('unreported', ?1) ON CONFLICT DO UPDATE SET value = ?1 WHERE value != ?1";
    // Texts and numbers always become JSON.
    conn.run(sql, [serde_json::to_string(alarms).unwrap_or_default()]).map(drop)
}

/// Marks what an earlier run has saved and reported. `last` is the ledger's last entry before this run.
pub(super) fn mark_known(
    conn: &Connection,
    audited: &mut Audited,
    last: Index,
    continues_stored: impl Fn(&Fault) -> bool,
) -> Sqlite<()> {
    let OpenAlarms(mut known) = if audited.findings.is_empty() {
        OpenAlarms::read(conn, &JobIds::of(audited.faults.iter().map(|fault| fault.parent.clone())))?
    } else {
        OpenAlarms::read_with_single_entries(conn)?
    };
    for alarm in read_unreported(conn)? {
        known.remove(&alarm.subject);
    }
    for fault in &mut audited.faults {
        let is_old = fault.since.at.index <= last || (fault.since.at.is_state() && continues_stored(fault));
        fault.known = is_old && fault.findings.first().is_some_and(|first| known.contains_key(&first.into()));
    }
    for finding in &mut audited.findings {
        let subject = AlarmSubject { kind: finding.kind.name().to_owned(), ..(&*finding).into() };
        finding.known = (finding.at.index <= last || finding.at.is_state()) && known.contains_key(&subject);
    }
    Ok(())
}

/// The findings that a run's reader has received.
pub struct ReportedFindings<'f> {
    pub findings: Vec<&'f Finding>,
    /// The last entry of the run. A fault that began later is another one than those that the run has seen.
    pub last: Index,
}

impl ReportedFindings<'_> {
    /// Makes these findings known to later runs of `--fail-on new`.
    pub fn save(&self, ledger: &Path) -> Result<(), LedgerError> {
        self.try_save(ledger).map_err(|problem| LedgerError { file: ledger.display().to_string(), problem })
    }

    fn try_save(&self, ledger: &Path) -> Result<(), LedgerProblem> {
        let conn = file::begin_writing(ledger)?;
        self.remove_from_unreported(&conn)?;
        Ok(conn.execute_batch("COMMIT")?)
    }

    pub(super) fn remove_from_unreported(&self, conn: &Connection) -> Sqlite<()> {
        let open = self.findings.iter().filter(|finding| finding.end().is_none());
        let reported: BTreeSet<_> = open.map(|finding| AlarmSubject::from(*finding)).collect();
        let mut unreported = read_unreported(conn)?;
        unreported.retain(|alarm| alarm.since > self.last || !reported.contains(&alarm.subject));
        write_unreported(conn, &unreported)
    }
}
