//! Words the claims of a report to fit its kind of evidence. Only a running cluster has the results of health checks.

use crate::cluster::acts::job_name;
use crate::cluster::words::{counted, first_of};
use crate::doctor::{DoctorReport, LiveChecks};
use crate::evidence::coverage::PartialSource;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReportBasis {
    /// The evidence is a log, a backup or a ledger.
    Log,
    /// The evidence is a partial state that was not read from a running cluster.
    State(PartialSource),
    /// The evidence was read from a running cluster.
    Live,
}

impl ReportBasis {
    pub fn of(doctor: &DoctorReport) -> Self {
        match doctor.coverage.as_ref().map(|limits| limits.source) {
            None => ReportBasis::Log,
            Some(PartialSource::Live) => ReportBasis::Live,
            Some(source) => ReportBasis::State(source),
        }
    }

    pub fn noun(self) -> String {
        match self {
            ReportBasis::Log => "log".to_owned(),
            ReportBasis::State(source) => source.to_string(),
            ReportBasis::Live => "cluster's present state".to_owned(),
        }
    }

    /// Returns the word for an allocation that counts as available.
    pub fn adjective(self) -> &'static str {
        if self == ReportBasis::Live { "working" } else { "running" }
    }

    /// Returns what a reader must know before anything else.
    pub fn caution(self) -> Option<&'static str> {
        (self == ReportBasis::Live)
            .then_some("This report has only the cluster's present state. Outages that have ended may be missing.")
    }

    pub fn definition_of_count(self) -> String {
        if self == ReportBasis::Live {
            return "An allocation works while its main tasks and sidecars run, unless it fails a health check."
                .to_owned();
        }
        format!(
            "An allocation counts while its main tasks and sidecars run, unless Nomad finds that it never became \
             healthy. The {} has no results of health checks.",
            self.noun()
        )
    }

    /// Returns the last item in the list of what is unknown.
    pub fn unseen(self) -> String {
        const CHANGES: &str = "what changed in Consul, Vault or an image";
        let evidence = match self {
            ReportBasis::Log => "Nomad's log".to_owned(),
            ReportBasis::State(source) => format!("A {source}"),
            ReportBasis::Live => {
                return format!(
                    "Whether health checks passed earlier, whether tasks without checks answer requests, and {CHANGES}."
                );
            }
        };
        format!("Whether running tasks answered requests, and {CHANGES}. {evidence} holds none of that.")
    }
}

/// Says for how many allocations health checks were read, and names the jobs with checks that were not read.
pub(super) fn checks_in_words(checks: &LiveChecks) -> String {
    let mut text = match checks.all().filter(|(_, alloc_checks)| !alloc_checks.reports.is_empty()).count() {
        0 => "No results of health checks were read.".to_owned(),
        count => format!("The latest results of health checks were read for {}.", counted(count, "allocation")),
    };
    let mut unseen: Vec<_> = checks.jobs_with_unread().map(job_name).collect();
    unseen.sort();
    if !unseen.is_empty() {
        text += &format!(" Checks of {} were not seen.", first_of(&unseen, 20));
    }
    text
}
