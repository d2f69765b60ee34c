//! Names the jobs of one answer, so that no two of them have the same name.

use std::collections::{BTreeMap, BTreeSet};

use super::job_name;
use crate::audit::finding::Finding;
use crate::audit::report::AuditReport;
use crate::types::JobKey;

/// `prod/etl` is the usual name of the job `etl` in `prod`, and also of the job `prod/etl` in `default`. If an answer
/// has both, they become `etl@prod` and `prod/etl@default`, which every command accepts.
#[derive(Clone, Debug, Default)]
pub struct JobNames {
    ambiguous: BTreeSet<JobKey>,
}

impl JobNames {
    pub fn in_report(report: &AuditReport) -> Self {
        let of_faults = report.faults.iter().map(|fault| fault.key());
        let mut by_name: BTreeMap<String, BTreeSet<JobKey>> = BTreeMap::new();
        for job in of_faults.chain(report.findings.iter().filter_map(named_job)) {
            by_name.entry(job_name(&job)).or_default().insert(job);
        }
        JobNames { ambiguous: by_name.into_values().filter(|jobs| jobs.len() > 1).flatten().collect() }
    }

    pub fn of(&self, job: &JobKey) -> String {
        if self.ambiguous.contains(job) { format!("{}@{}", job.id, job.namespace) } else { job_name(job) }
    }
}

/// Returns the job that the description of a finding names.
pub(super) fn named_job(finding: &Finding) -> Option<JobKey> {
    let id = finding.job.as_ref().or(finding.parent.as_ref())?;
    Some(JobKey::new(finding.namespace.clone()?, id.clone()))
}
