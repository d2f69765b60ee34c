//! Defines an [`Observation`], which has all the data that the metrics report about a cluster at one moment.

use std::borrow::Cow;

use jiff::Timestamp;

use crate::cluster::health::timeline::JobAvailability;
use crate::doctor::{Doctor, DoctorReport};
use crate::ledger::{LedgerError, LedgerFile, LedgerSummary};
use crate::query::filter::{EntryType, Facts, Filter, JobFact};
use crate::replay::base::Hole;
use crate::replay::{Reached, Replay};
use crate::types::{Index, JobKey, Term};

pub struct Observation {
    /// The cluster's ID, or an empty string if the evidence lacks it.
    pub(super) cluster_id: String,
    pub(super) report: DoctorReport,
    /// The time of the last entry. The report can be of a later moment.
    pub(super) last_entry_time: Option<Timestamp>,
    /// Problems that began after this entry are known from their start.
    pub(super) first_index: Index,
    pub(super) gaps: usize,
    pub(super) unreadable: Option<UnreadableEntries>,
    /// This is `None` if the observation does not come from a replay.
    pub(super) replayed: Option<ReplayObservation>,
    pub(super) ledger_bytes: Option<u64>,
}

pub(super) struct UnreadableEntries {
    pub all: usize,
    pub of_enterprise: usize,
}

/// The facts that only a replay knows, because a ledger does not store them.
pub(super) struct ReplayObservation {
    pub term: Term,
    /// The number of leader elections in the last hour.
    pub elections: usize,
    pub jobs: Vec<(JobKey, JobAvailability)>,
}

impl Observation {
    /// Observes a replay that has run. `filter` selects the jobs, and must already have been applied to `report`.
    pub fn of_replay(report: DoctorReport, doctor: &Doctor<'_>, replay: &Replay, filter: &Filter) -> Self {
        let state = replay.state();
        let reached = &replay.reached;
        let is_wanted = |key: &JobKey| {
            let mut facts = Facts::of(reached.index, reached.term, EntryType::Snapshot);
            let namespace = Some(Cow::Borrowed(&*key.namespace));
            let job = Some(Cow::Borrowed(&*key.id));
            let status = state.job(key).map(|job| job.status.as_str().into());
            facts.add_job(JobFact { namespace, job, parent: Some("".into()), status });
            filter.matches(&facts, reached.index)
        };
        let jobs = doctor.availabilities(state).filter(|(key, _)| filter.is_empty() || is_wanted(key));
        let replayed = ReplayObservation {
            term: reached.term,
            elections: doctor.elections_in_last_hour(report.at),
            jobs: jobs.map(|(key, capacity)| (key.clone(), capacity)).collect(),
        };
        let has_gap = reached.passed.iter().any(|damage| Hole::of(damage).is_some());
        Observation {
            cluster_id: state.cluster_id().map(ToString::to_string).unwrap_or_default(),
            report,
            last_entry_time: doctor.now().time,
            first_index: if has_gap { doctor.replayed_from() } else { replay.base.index() },
            gaps: reached.passed.len() + usize::from(reached.stopped_by.is_some()),
            unreadable: None,
            replayed: Some(replayed),
            ledger_bytes: None,
        }
        .with_unreadable(reached)
    }

    pub fn of_ledger(report: DoctorReport, ledger: &LedgerFile) -> Result<Self, LedgerError> {
        Ok(Observation::of_nothing(report).with_ledger(&ledger.summary()?))
    }

    /// Returns the observation of a log without entries.
    pub fn of_nothing(report: DoctorReport) -> Self {
        let cluster_id = String::new();
        let last_entry_time = report.at.time;
        Observation {
            cluster_id,
            report,
            last_entry_time,
            first_index: Index(0),
            gaps: 0,
            unreadable: None,
            replayed: None,
            ledger_bytes: None,
        }
    }

    pub(crate) fn with_unreadable(self, reached: &Reached) -> Self {
        let all = reached.undecodable.len() + reached.unknown_type.len();
        Observation { unreadable: Some(UnreadableEntries { all, of_enterprise: reached.enterprise.len() }), ..self }
    }

    /// Takes the first index and the gaps from a ledger, which reaches further back than the replay that is being
    /// recorded.
    pub fn with_ledger(mut self, ledger: &LedgerSummary) -> Self {
        if self.cluster_id.is_empty() {
            self.cluster_id = ledger.cluster_id.clone().unwrap_or_default();
        }
        Observation { first_index: ledger.unbroken_since, gaps: ledger.gaps, ledger_bytes: Some(ledger.bytes), ..self }
    }

    /// Extends `first_index` back to that of the follower's earlier observation, unless there is a gap between the two.
    pub(super) fn reaching_back_to(mut self, earlier: &Observation) -> Self {
        let is_continued = self.cluster_id == earlier.cluster_id && self.first_index <= earlier.report.at.index;
        if self.ledger_bytes.is_none() && is_continued {
            self.first_index = self.first_index.min(earlier.first_index);
        }
        self
    }
}
