//! Keeps a fault new to `--fail-on new` until a run has reported it. An *alarm* is a fault, or another finding that can
//! fail an audit.
//!
//! A run saves its results before it prints them, so that a failed write loses no entries. The same transaction lists
//! the new alarms as unreported. The run removes them from that list once it has printed them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use rusqlite::{Connection, Result as Sqlite};
use serde::{Deserialize, Serialize};

use super::store::finding::{FAULT_KIND, OpenSubject};
use super::store::job_ids::JobIds;
use super::write_claim::WriteConnection;
use super::{LedgerError, LedgerProblem, store};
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

impl From<&Finding> for AlarmSubject {
    fn from(finding: &Finding) -> Self {
        AlarmSubject {
            kind: if job_of(finding).is_some() { FAULT_KIND } else { finding.kind.name() }.to_owned(),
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

/// Has the latest start of each subject that has not ended in the ledger.
pub(super) struct OpenAlarms(BTreeMap<AlarmSubject, Index>);

impl OpenAlarms {
    pub fn read(conn: &Connection, jobs: &JobIds) -> Sqlite<Self> {
        Ok(store::finding::lasting_subjects(conn, jobs)?.into())
    }

    /// Compares these alarms, which were read before a write, with the ledger's after it. It lists as unreported what
    /// has opened since and can fail an audit. An alarm that was listed before stays so, unless it has ended.
    pub fn list_newer_as_unreported(&self, conn: &Connection, jobs: &JobIds) -> Sqlite<()> {
        use FindingKind::{RestartBelowThreshold, StatusMismatch, SummaryShape};
        let failing_kinds = [FAULT_KIND, RestartBelowThreshold.name(), StatusMismatch.name(), SummaryShape.name()];
        let mut unreported: Vec<UnreportedAlarm> = store::meta::unreported(conn)?;
        let of_jobs = unreported.extract_if(.., |alarm| jobs.includes(alarm.subject.job.as_deref()));
        let listed: BTreeSet<_> = of_jobs.map(|alarm| alarm.subject).collect();
        for (subject, since) in OpenAlarms::read(conn, jobs)?.0 {
            let is_newer = self.0.get(&subject).is_none_or(|earlier_start| *earlier_start < since);
            if failing_kinds.contains(&subject.kind.as_str()) && (is_newer || listed.contains(&subject)) {
                unreported.push(UnreportedAlarm { subject, since });
            }
        }
        unreported.sort_by(|a, b| a.subject.cmp(&b.subject));
        store::meta::put_unreported(conn, &unreported)
    }
}

impl From<Vec<OpenSubject>> for OpenAlarms {
    fn from(rows: Vec<OpenSubject>) -> Self {
        let alarm = |OpenSubject { kind, namespace, job, since }| (AlarmSubject { kind, namespace, job }, since);
        OpenAlarms(rows.into_iter().map(alarm).collect())
    }
}

/// Marks what an earlier run has saved and reported. `last` is the ledger's last entry before this run.
/// `continues_stored` says whether a fault that was found in a snapshot is one that the ledger has.
pub(super) fn mark_known(
    conn: &Connection,
    audited: &mut Audited,
    last: Index,
    continues_stored: impl Fn(&Fault) -> bool,
) -> Sqlite<()> {
    // The findings about single entries are many, so they are read only if the run has any that could match.
    let OpenAlarms(mut reported) = if audited.findings.is_empty() {
        OpenAlarms::read(conn, &JobIds::of(audited.faults.iter().map(|fault| fault.parent.clone())))?
    } else {
        store::finding::unended_subjects(conn)?.into()
    };
    for alarm in store::meta::unreported::<UnreportedAlarm>(conn)? {
        reported.remove(&alarm.subject);
    }
    for fault in &mut audited.faults {
        let is_old = fault.since.at.index <= last || (fault.since.at.is_state() && continues_stored(fault));
        fault.known = is_old && fault.findings.first().is_some_and(|first| reported.contains_key(&first.into()));
    }
    for finding in &mut audited.findings {
        let subject = AlarmSubject { kind: finding.kind.name().to_owned(), ..(&*finding).into() };
        finding.known = (finding.at.index <= last || finding.at.is_state()) && reported.contains_key(&subject);
    }
    Ok(())
}

/// The findings that a run has printed, or handed to its caller.
pub struct ReportedFindings<'f> {
    pub findings: Vec<&'f Finding>,
    /// The last entry of the run. A fault that began later is a new one, even if it has the same subject.
    pub last: Index,
}

impl ReportedFindings<'_> {
    /// Makes these findings known to later runs of `--fail-on new`.
    pub fn save(&self, ledger: &Path) -> Result<(), LedgerError> {
        self.try_save(ledger).map_err(|problem| LedgerError { file: ledger.display().to_string(), problem })
    }

    fn try_save(&self, ledger: &Path) -> Result<(), LedgerProblem> {
        let conn = WriteConnection::begin(ledger)?;
        self.remove_from_unreported(&conn)?;
        conn.release_claim();
        Ok(store::database::commit(&conn)?)
    }

    pub(super) fn remove_from_unreported(&self, conn: &Connection) -> Sqlite<()> {
        let open = self.findings.iter().filter(|finding| finding.end().is_none());
        let reported: BTreeSet<_> = open.map(|finding| AlarmSubject::from(*finding)).collect();
        let mut unreported: Vec<UnreportedAlarm> = store::meta::unreported(conn)?;
        unreported.retain(|alarm| alarm.since > self.last || !reported.contains(&alarm.subject));
        store::meta::put_unreported(conn, &unreported)
    }
}
