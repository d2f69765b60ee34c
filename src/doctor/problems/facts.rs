//! The facts of a problem, and the sentences that are made from them. Ledgers store the facts. A *stage* is one symptom
//! of a problem, and only an outage can have several.

use std::sync::Arc;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::problem::{Problem, ProblemStage};
use super::record::ProblemRecord;
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::health::Mark;
use crate::cluster::health::runs::FailedTaskFacts;
use crate::cluster::health::thresholds::FIRST_ATTEMPT;
use crate::cluster::health::timeline::WorkingCount;
use crate::cluster::words::{Tense, counted};
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::causes::explanation::CauseExplanation;
use crate::doctor::checks::answer::finding::FindingDetails;
use crate::doctor::checks::{CheckId, Symptom};
use crate::doctor::cluster::acts::KnownAct;
use crate::doctor::cluster::errors::ClientError;
use crate::doctor::settings::DecidingSetting;
use crate::doctor::types::wording::{Audience, Wording};
use crate::types::Index;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct ProblemFacts {
    /// The words for the object in a sentence, such as `web` or `node birch`.
    pub(crate) subject: String,
    /// True if the symptoms are those of a job's own allocations.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_outage: bool,
    /// The symptoms, in the order in which they first appeared.
    pub(crate) stages: Vec<StageFacts>,
    /// The positions of the stages that the sentence describes, the most informative first.
    pub(crate) described: Vec<usize>,
    /// The different errors of an outage, the oldest first. It is empty unless there are several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) errors: Vec<DatedError>,
    /// How much of the job runs, or ran at its worst.
    #[serde(rename = "supply", default, skip_serializing_if = "Option::is_none")]
    pub(crate) working_count: Option<WorkingCount>,
    /// The other runs or instances that share the problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) others: Option<OtherTargets>,
    /// True if garbage collection has removed the allocations that showed the symptom.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_collected: bool,
    /// The check under which an older release recorded the problem, if one did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) older_check: Option<CheckId>,
    /// The garbage collection that removed the job itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) job_collected: Option<Mark>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct StageFacts {
    pub symptom: Symptom,
    pub since: Mark,
    pub until: Option<Mark>,
    #[serde(flatten)]
    pub explanation: Arc<CauseExplanation>,
    #[serde(flatten)]
    pub details: FindingDetails,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct DatedError {
    pub failure: FailedTaskFacts,
    /// Errors with the same pattern count as one.
    pub pattern: String,
    pub since: Mark,
}

/// The setting that explains what Nomad does about a problem, as JSON has it.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct WordedSetting {
    #[serde(flatten)]
    pub setting: DecidingSetting,
    pub text: String,
}

/// The other runs of a parent, or the other instances of a service, that have or had the same symptom.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct OtherTargets {
    pub count: usize,
    pub are_runs: bool,
    /// The entry since which the subject has had the symptom, if other runs had it before.
    pub own_start: Option<Index>,
}

impl StageFacts {
    pub(crate) fn client_error(&self) -> Option<ClientError> {
        Some(ClientError::parse(self.symptom.failure()?.issue.message()?))
    }

    pub fn cause(&self) -> Option<&ProblemCause> {
        self.explanation.cause()
    }

    pub fn wording(&self, audience: Audience) -> Wording {
        Wording { tense: if self.until.is_some() { Tense::Past } else { Tense::Present }, audience }
    }
}

impl ProblemFacts {
    pub(crate) const RECOVERING: &'static str = "runs again, but not yet steadily";

    pub(crate) fn described_stages(&self) -> impl Iterator<Item = &StageFacts> {
        self.described.iter().filter_map(|position| self.stages.get(*position))
    }

    /// Returns true if the problem is still open, although its symptoms have ended.
    pub(crate) fn is_recovering(&self, is_open: bool) -> bool {
        is_open && self.described_stages().all(|stage| stage.until.is_some())
    }

    /// Returns true if any stage has the act as a suspect.
    pub(super) fn suspects(&self, act: &KnownAct) -> bool {
        self.stages.iter().any(|stage| {
            stage.explanation.candidates().iter().any(|candidate| candidate.is_suspect() && candidate.act.is_same(act))
        })
    }

    pub(super) fn next_attempt(&self) -> Option<Timestamp> {
        let current = self.stages.iter().filter(|stage| stage.until.is_none() && !self.is_collected);
        current.filter_map(|stage| stage.symptom.scope()?.next_attempt).min()
    }

    fn scope_words(&self, stage: &StageFacts, audience: Audience) -> String {
        match stage.symptom.scope() {
            Some(scope) if !self.is_collected => scope.words(stage.wording(audience)),
            _ => String::new(),
        }
    }

    pub(super) fn stage_words(&self, stage: &StageFacts, audience: Audience) -> String {
        stage.symptom.phrase(stage.wording(audience)).words() + &self.scope_words(stage, audience)
    }

    /// Adds the symptoms after the first to `text`. A person reads a reason that two of them have only once.
    fn with_further_symptoms(&self, mut text: String, audience: Audience) -> String {
        for stage in self.described_stages().skip(1) {
            let mut phrase = stage.symptom.phrase(stage.wording(audience));
            phrase.reason.take_if(|reason| audience.wants_brevity() && text.contains(reason.as_str()));
            let separator = if text.is_empty() { "" } else { "; " };
            text += &format!("{separator}it {}{}", phrase.words(), self.scope_words(stage, audience));
        }
        text
    }

    /// Returns words such as `is crash-looping: task main ended with exit code 3, 4 restarts; it has a failed
    /// deployment …`.
    pub(crate) fn symptoms(&self, audience: Audience) -> String {
        let first = self.described_stages().next().map(|stage| self.stage_words(stage, audience));
        self.with_further_symptoms(first.unwrap_or_default(), audience)
    }

    /// Returns the symptoms without the state of the first, which a headline gives. It is empty if there is nothing
    /// else.
    pub(crate) fn details(&self, audience: Audience) -> String {
        let first = self.described_stages().next().and_then(|stage| {
            Some(stage.symptom.phrase(stage.wording(audience)).reason? + &self.scope_words(stage, audience))
        });
        self.with_further_symptoms(first.unwrap_or_default(), audience)
    }

    /// Words an error for a line below the problem's sentence. The first message that the sentence quotes is left out.
    /// Any other stays, because two errors would otherwise read alike.
    pub(crate) fn words_beside_reason(&self, failure: &FailedTaskFacts, today: Option<Timestamp>) -> String {
        let mut quoted = self.described_stages().filter_map(|stage| stage.symptom.failure());
        let mut failure = failure.clone();
        if quoted.find(|quoted| quoted.issue.message().is_some()) == Some(&failure)
            && let TaskIssue::Killed { message } | TaskIssue::NotStarted { message, .. } = &mut failure.issue
        {
            *message = None;
        }
        Wording { tense: Tense::Past, audience: Audience::Person { today, cites_entries: true } }.failure(&failure)
    }

    /// Returns the remark that follows the name of a run if other runs had the symptom before it.
    pub(crate) fn own_start(&self, audience: Audience) -> String {
        match self.others.as_ref().and_then(|others| others.own_start) {
            Some(start) if audience.cites_entries() => format!(" (since entry {start}, and other runs before it)"),
            Some(_) => " (like other runs before it)".to_owned(),
            None => String::new(),
        }
    }

    /// Returns words such as `0 of 2 running` or `at worst 0 of 2 running`.
    pub(crate) fn count(&self, is_open: bool) -> Option<String> {
        Some(match self.working_count.as_ref()? {
            working_count if is_open => working_count.words(Tense::Present),
            working_count if working_count.is_short() => format!("at worst {}", working_count.words(Tense::Past)),
            working_count => working_count.words(Tense::Past),
        })
    }

    /// Returns the clauses that end the sentence, such as `; the same goes for 8 other runs`.
    pub(crate) fn remarks(&self, is_open: bool) -> String {
        let mut text = String::new();
        if let Some(WorkingCount { running, most_wanted: Some(wanted), .. }) = &self.working_count {
            text += &format!(", and at some point {running} of {wanted}");
        }
        if let Some(OtherTargets { count: count @ 1.., are_runs, .. }) = self.others {
            let others = counted(count, if are_runs { "other run" } else { "other" });
            // An ended problem knows only how many had the symptom at one time.
            let bound = if is_open { "" } else { "at least " };
            text += &format!("; the same goes for {bound}{others}");
        }
        if self.job_collected.is_some() {
            text += "; garbage collection has removed the job";
        }
        text
    }

    /// Returns the rest of the sentence that begins with the subject.
    pub(crate) fn predicate(&self, is_open: bool, audience: Audience) -> String {
        let recovery = if self.is_recovering(is_open) { format!(" {}: it", Self::RECOVERING) } else { String::new() };
        let count = self.count(is_open).map(|count| format!("; {count}")).unwrap_or_default();
        format!("{}{recovery} {}{count}{}", self.own_start(audience), self.symptoms(audience), self.remarks(is_open))
    }
}

impl ProblemRecord {
    /// Returns the facts of each stage. A wrong count has none, and neither has a problem that an older release stored.
    pub(crate) fn stage_facts(&self) -> impl Iterator<Item = &StageFacts> {
        self.links.facts.as_ref().map(|facts| facts.stages.iter()).unwrap_or_default()
    }

    /// Returns true if the problem is only that a new version, which still has time, does not pass a health check.
    pub(crate) fn is_early_check_failure(&self) -> bool {
        self.stage_facts().any(|stage| stage.symptom.is_early_check_failure())
    }

    /// Returns true if another problem of the same object has the same symptom for all of this one's time.
    pub(crate) fn is_covered_by(&self, other: &ProblemRecord) -> bool {
        let end = |problem: &ProblemRecord| problem.until.map_or(Index(u64::MAX), |until| until.index);
        let is_alike =
            (self.check == other.check && other.since.index < self.since.index) || self.is_restated_by(other);
        is_alike
            && self.object_key() == other.object_key()
            && other.since.index <= self.since.index
            && end(self) <= end(other)
    }

    /// Returns true if this is the problem of a run that was retried until its parent's problem took over its failure.
    pub(crate) fn is_continued_by(&self, parent: &ProblemRecord) -> bool {
        let Some(until) = self.until else { return false };
        let [of_run, of_parent] =
            [self, parent].map(|problem| problem.stage_facts().find_map(|stage| stage.symptom.failure()));
        let errors = self.links.clues.error.as_ref().zip(parent.links.clues.error.as_ref());
        let has_same_error = errors.is_some_and(|(error, other)| error.pattern == other.pattern);
        self.check != parent.check
            && of_run.is_some()
            && (of_run == of_parent || has_same_error)
            && (parent.since.index <= self.since.index || parent.since.is_within(FIRST_ATTEMPT, self.since))
            && parent.until.is_none_or(|end| until.index <= end.index)
    }

    /// Returns true if the log shows the end of an outage, but no recovery or act, as when Nomad gives up a canary.
    pub(crate) fn has_ended_unmended(&self) -> bool {
        self.is_outage() && self.until.is_some_and(|end| !end.or_earlier) && self.ending.is_none()
    }

    fn is_restated_by(&self, other: &ProblemRecord) -> bool {
        self.check.id().and_then(|check| check.info().covered_by).is_some_and(|check| other.check == check)
    }

    /// Returns the facts of the problem. Those of an older release's problem are made from its sentence.
    pub(crate) fn facts_or_older(&self) -> Option<Arc<ProblemFacts>> {
        self.links.facts.clone().or_else(|| ProblemFacts::of_sentence(self).map(Arc::new))
    }

    /// Returns the sentence that describes the problem, with its times in UTC.
    pub(crate) fn text(&self) -> String {
        self.text_for(Audience::Program)
    }

    fn text_for(&self, audience: Audience) -> String {
        match &self.links.facts {
            Some(facts) => facts.subject.clone() + &facts.predicate(self.open, audience),
            None => self.sentence.clone(),
        }
    }

    /// Returns the sentence with its times in the reader's zone.
    pub(crate) fn local_text(&self) -> String {
        self.text_for(Audience::Page)
    }
}

impl Problem {
    /// Returns the stages without the vague ones, such as the first failure of a crash loop, unless those lead.
    pub(crate) fn informative_stages(&self) -> impl Iterator<Item = &ProblemStage> {
        self.stages.iter().filter(|stage| self.record.check == stage.check_id || !stage.check_id.info().is_vague)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::doctor::problems::samples::failure;

    #[test]
    fn only_the_first_of_two_quoted_messages_is_left_out() {
        let [mut facts, later] = ["manifest unknown", "i/o timeout"]
            .map(|error| Arc::unwrap_or_clone(failure("web", 100, "birch", error, Vec::new()).links.facts.unwrap()));
        facts.stages.extend(later.stages);
        facts.described = vec![0, 1];
        let words = |stage: usize| facts.words_beside_reason(facts.stages[stage].symptom.failure().unwrap(), None);
        assert!(!words(0).contains("manifest unknown"), "{}", words(0));
        assert!(words(1).contains("i/o timeout"), "{}", words(1));
    }
}
