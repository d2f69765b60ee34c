//! What a ledger needs to join the accounts that two replays give of one problem.
//!
//! The later replay began at a snapshot, so it can know less than the earlier one. Neither its silence nor its milder
//! words are good news. The rules here follow those by which a doctor that never stopped would have ended the problem.

use std::sync::Arc;

use super::record::ProblemRecord;
use crate::cluster::health::Mark;
use crate::cluster::health::parent_runs::RunCountCertainty;

use crate::doctor::checks::{CheckRole, Ending, EndingSign, FailedRunCount, UnseenSymptom};
use crate::doctor::severity::{self, ProblemHistory};
use crate::doctor::types::terms::ProblemSeverity;
use crate::types::Index;

impl ProblemRecord {
    /// Returns what shows the end of an open problem in the account of a replay that never saw it. Time can end it too.
    pub(crate) fn ending_signs(&self) -> Vec<EndingSign> {
        use EndingSign::{
            AnyState, Gap, JobStarted, JobStopped, JobWorks, NewBatchVersion, NoProblemAfterGap, Restore,
        };
        let Some(check) = self.check.id() else { return vec![AnyState] };
        if self.job_collected().is_some() {
            return vec![JobStarted];
        }
        // After a gap, the doctor goes on with a serious problem even if garbage collection has removed its symptom.
        let forgotten = if self.is_serious() { Restore } else { Gap };
        if self.is_outage() {
            return vec![JobWorks, NewBatchVersion, JobStopped, NoProblemAfterGap, forgotten];
        }
        match check.continuity().ending {
            Ending::WithSymptom => vec![AnyState],
            Ending::AfterTimeout => Vec::new(),
            Ending::WithSigns(signs) => {
                signs(UnseenSymptom { symptom: self.stage_facts().next().map(|stage| &stage.symptom), forgotten })
            }
        }
    }

    /// Returns the entry by which garbage collection had removed the problem's job.
    pub(crate) fn job_collected(&self) -> Option<Mark> {
        self.links.facts.as_ref()?.job_collected
    }

    fn is_serious(&self) -> bool {
        self.links.is_fault || self.severity == ProblemSeverity::Error
    }

    /// Returns true if `Episodes::is_held` would have kept the problem open when garbage collection removed its job.
    pub(crate) fn outlasts_collection(&self, collection: Mark) -> bool {
        let has_reason = self.stage_facts().any(|stage| stage.symptom.check().info().role != CheckRole::LastResort);
        self.is_serious() && has_reason && collection.time.is_some()
    }

    pub(crate) fn note_job_collected(&mut self, at: Mark) {
        if let Some(facts) = self.links.facts.as_mut().map(Arc::make_mut) {
            facts.is_collected = true;
            facts.job_collected = Some(at);
        }
    }

    /// Returns true if the problem is a loss of voters that this change in their number ends.
    pub(crate) fn ends_with_voters(&self, change: isize) -> bool {
        self.stage_facts().any(|stage| stage.symptom.ends_with_voters(change))
    }

    /// Returns false if the problem was only remembered after this entry, or its job was only recovering.
    pub(crate) fn has_symptom_after(&self, entry: Index) -> bool {
        let mut stages = self.stage_facts().peekable();
        self.ending_signs() != [EndingSign::JobStarted]
            && (stages.peek().is_none() || stages.any(|stage| stage.until.is_none_or(|until| until.index > entry)))
    }

    /// Continues the problem with the account of a later replay, and keeps the bad news which that replay lacks.
    pub(crate) fn joined(&self, later: &ProblemRecord) -> ProblemRecord {
        let mut whole = self.continued(later);
        // Garbage collection can leave a later replay nothing but the shortfall itself.
        if later.lacks_reason() && !self.lacks_reason() {
            whole = ProblemRecord { open: later.open, until: later.until, ..self.clone() };
            whole.links.closed = later.links.closed;
        }
        whole.severity = severity::of_problem(later.severity, self.history_with(later));
        if let Some(failed) = self.failed_runs_with(later) {
            whole.set_failed_runs(failed);
        }
        whole
    }

    fn history_with(&self, later: &ProblemRecord) -> ProblemHistory {
        let is_series = later.check.info().is_some_and(|check| check.is_series);
        ProblemHistory {
            // A problem without facts is a wrong count, or was judged by the rules of an older release.
            has_paged: self.severity == ProblemSeverity::Error && self.links.facts.is_some(),
            has_ended: !later.open,
            can_relapse: later.is_outage() || is_series,
        }
    }

    /// Adds the failed runs of an earlier problem. This problem must not have counted any of them. `has_gap` is true if
    /// unknown runs can lie between the two.
    pub(crate) fn add_failed_runs_of(&mut self, earlier: &ProblemRecord, has_gap: bool) {
        let Some((first, rest)) = earlier.failed_runs().zip(self.failed_runs()) else { return };
        let has_gap = has_gap || rest.certainty == RunCountCertainty::WithGaps;
        let certainty = if has_gap { RunCountCertainty::WithGaps } else { first.certainty };
        self.set_failed_runs(FailedRunCount { count: first.count.saturating_add(rest.count), certainty });
    }

    /// Returns the larger of two counts that can have runs in common.
    fn failed_runs_with(&self, later: &ProblemRecord) -> Option<FailedRunCount> {
        let (first, rest) = self.failed_runs().zip(later.failed_runs())?;
        if first.count > rest.count {
            // The earlier count lacks the runs that only the later replay saw.
            return Some(FailedRunCount { certainty: RunCountCertainty::WithGaps, ..first });
        }
        let has_same_start = self.since.index == later.since.index && rest.certainty == RunCountCertainty::AtLeast;
        Some(if has_same_start { FailedRunCount { certainty: first.certainty, ..rest } } else { rest })
    }

    /// Returns `None` unless the problem is that runs fail.
    fn failed_runs(&self) -> Option<FailedRunCount> {
        self.stage_facts().next()?.symptom.failed_runs()
    }

    fn set_failed_runs(&mut self, failed: FailedRunCount) {
        if Some(failed) != self.failed_runs()
            && let Some(facts) = &mut self.links.facts
            && let Some(stage) = Arc::make_mut(facts).stages.first_mut()
        {
            stage.symptom.set_failed_runs(failed);
        }
    }
}
