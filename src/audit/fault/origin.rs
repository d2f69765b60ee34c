//! Gives a fault that is older than its log the beginning and the causes that older evidence has.

use serde::Deserialize;

use super::{DatedEntry, Fault, FaultCause};
use crate::audit::Audit;
use crate::audit::finding::{Counter, FindingKind, Rule};
use crate::audit::report::AuditReport;
use crate::entry::message_type::MessageTypes;
use crate::error::Error;
use crate::fsm::state::State;
use crate::replay::Replay;
use crate::replay::counts::Balance;
use crate::rows::LogBodies;

#[derive(Deserialize)]
pub(crate) struct FaultOrigin {
    since: DatedEntry,
    causes: Vec<FaultCause>,
    leader_change: Option<DatedEntry>,
}

impl Fault {
    pub(crate) fn begin_with(&mut self, origin: FaultOrigin) {
        self.since = origin.since;
        self.leader_change = origin.leader_change;
        let later = std::mem::replace(&mut self.causes, origin.causes);
        for cause in later.into_iter().filter(|cause| cause.first.rule != Rule::Base) {
            self.add_cause(cause);
        }
    }

    /// Gives each finding without a guilty entry the cause and the first entry that the earlier fault has for its counter.
    fn explain_findings_by(&mut self, earlier: &Fault) {
        for finding in &mut self.findings {
            let mut alike = earlier.findings.iter().filter(|known| known.counter == finding.counter);
            if finding.cause.as_ref().is_some_and(|cause| cause.rule == Rule::Base)
                && let Some(known) = alike.clone().next_back()
            {
                finding.cause.clone_from(&known.cause);
            }
            if finding.at.is_state() && finding.detail.is_none() {
                finding.detail = alike.find(|known| known.kind == finding.kind).and_then(|known| known.detail.clone());
            }
        }
    }

    /// Returns true if the earlier state has the same job, with the error that this fault was first seen with.
    fn continues(&self, earlier: &State, later: &State) -> bool {
        let created = |state: &State| state.job(&self.key()).map(|job| job.indexes.create);
        let error = Balance::in_state(&self.key(), earlier).error;
        let has_same_error = |counter: Counter| {
            let mut drifts = self.findings.iter().filter(|f| f.kind == FindingKind::Drift && f.at.is_state());
            let first = drifts.find(|finding| finding.children_counter() == Some(counter));
            error[counter].exact() == first.map_or(Some(0), |finding| finding.value)
        };
        self.groups.is_empty()
            && created(earlier) == created(later)
            && has_same_error(Counter::Pending)
            && has_same_error(Counter::Running)
    }
}

impl AuditReport {
    /// Audits a log that ends before the audited one begins, and takes from it the origins of the faults that continue.
    /// `state` is the last state of this report. Returns true if a fault has gained an origin.
    #[doc(hidden)]
    pub fn take_origins(&mut self, state: &State, older: &mut Replay) -> Result<bool, Error> {
        let evidence = older.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut audit = Audit::of_log(older, &bodies, MessageTypes::new(), None);
        older.run(&mut [&mut audit])?;
        if older.state().cluster_id() != state.cluster_id() {
            return Ok(false);
        }
        let mut has_gained = false;
        for earlier in audit.finish(older.state()).faults.into_iter().filter(|fault| fault.wrong_now) {
            let later = self.faults.iter_mut().find(|fault| fault.wrong_now && fault.key() == earlier.key());
            if let Some(later) = later
                && later.since.at.is_state()
                && later.since.at.index > earlier.since.at.index
                && later.continues(older.state(), state)
            {
                later.explain_findings_by(&earlier);
                let Fault { since, causes, leader_change, .. } = earlier;
                later.begin_with(FaultOrigin { since, causes, leader_change });
                has_gained = true;
            }
        }
        Ok(has_gained)
    }
}
