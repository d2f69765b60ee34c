//! What makes two descriptions the same problem, within one replay and across replays, and which ID that problem has.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::facts::ProblemFacts;
use super::record::ProblemRecord;
use crate::cluster::health::timeline::JobMeasure;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::causes::explanation::CauseExplanation;
use crate::doctor::causes::handover::CauseHandover;
use crate::doctor::checks::{CheckId, CheckRole};
use crate::doctor::cluster::acts::ActChange;
use crate::types::{Index, JobKey};

/// The topic of a problem that is about a job's own allocations, whichever check describes it at the moment.
const OUTAGE: &str = "outage";

/// An object has at most one open problem with a given key.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct ProblemKey {
    /// `outage`, or the name of a check.
    pub topic: String,
    pub namespace: Option<String>,
    pub object: String,
}

/// The topic of a problem while the doctor follows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum ProblemTopic {
    Outage,
    Check(CheckId),
}

impl ProblemRecord {
    /// Returns true if the problem is about a job's own allocations.
    pub(crate) fn is_outage(&self) -> bool {
        match &self.links.facts {
            Some(facts) => facts.is_outage,
            None => {
                self.evidence.jobs.is_empty()
                    && self.check.info().is_some_and(|check| check.role.is_about_allocations())
            }
        }
    }

    pub(crate) fn topic(&self) -> &str {
        if self.is_outage() { OUTAGE } else { self.check.name() }
    }

    /// Returns the namespace and the name under which the problem is listed.
    pub(crate) fn object_key(&self) -> JobKey {
        JobKey::new(self.namespace.as_deref().unwrap_or_default(), &*self.object)
    }

    /// Returns true if the problem has, or has had, the symptom of this check.
    fn has_stage(&self, check: CheckId) -> bool {
        self.stage_facts().any(|stage| stage.symptom.check() == check)
    }

    /// Returns the checks under which an older ledger can have stored a problem with this topic.
    pub(crate) fn checks_of_topic(&self) -> Vec<&str> {
        let is_of_outage = |check: &&CheckId| check.info().role.is_about_allocations() || self.has_stage(**check);
        let of_outages = CheckId::ALL.iter().filter(is_of_outage);
        if self.is_outage() { of_outages.map(|check| check.name()).collect() } else { vec![self.check.name()] }
    }

    pub(crate) fn key(&self) -> ProblemKey {
        ProblemKey { topic: self.topic().to_owned(), namespace: self.namespace.clone(), object: self.object.clone() }
    }

    /// Returns the entry at which the problem was known to have ended. That is after its end if its tasks had to run
    /// steadily.
    pub(crate) fn closed(&self) -> Option<Index> {
        self.until.map(|until| self.links.closed.unwrap_or(until.index))
    }

    /// Returns the ID that follows from the problem's start. It is the same on every server that shows that start.
    pub(crate) fn own_id(&self) -> String {
        let topic = match self.check.name() {
            _ if self.links.facts.is_some() => self.topic(),
            // Ledgers of schema 9 store no IDs, and their problems must keep those that were printed for them.
            _ if self.check == CheckId::CrashLoop => "task_failed",
            check => check,
        };
        short_hash(&[topic, &self.object_name(), &self.since.index.to_string()])
    }

    /// Gives a wrong count, or a problem of an older ledger, the ID that is printed for it.
    pub(crate) fn identified(mut self) -> Self {
        if self.id.is_empty() {
            self.id = self.own_id();
        }
        self
    }

    /// Returns true if the cause came after this entry. A problem can then have ended and come back for another reason.
    /// A restore does not count, because it brings back only what was there before.
    pub(crate) fn has_cause_after(&self, entry: Index) -> bool {
        self.cause.as_ref().is_some_and(|cause| cause.index > entry && !cause.is_restore() && !cause.may_be_older())
    }

    /// Returns true if the problem says that allocations are missing, but not why.
    pub(crate) fn lacks_reason(&self) -> bool {
        self.cause.is_none() && self.check.info().is_some_and(|check| check.role == CheckRole::LastResort)
    }

    /// Returns the candidates behind the problem's cause, or only that cause if no stage has them.
    fn explanation(&self) -> Arc<CauseExplanation> {
        let mut stages = self.stage_facts().filter(|stage| stage.cause() == self.cause.as_ref());
        let leading = stages.find(|stage| self.cause.is_some() || self.check == stage.symptom.check());
        leading
            .map_or_else(|| Arc::new(CauseExplanation::stored(self.cause.clone())), |stage| stage.explanation.clone())
    }

    /// Keeps the problem's ID and start, and takes all else from what a later replay says of it.
    pub(crate) fn continued(&self, later: &ProblemRecord) -> ProblemRecord {
        if self.is_wrong_count() {
            return super::wrong_count::continued(self, later);
        }
        let handover = CauseHandover {
            stored: &self.explanation(),
            found: &later.explanation(),
            since: self.since,
            is_same_symptom: self.check == later.check || self.links.clues.error == later.links.clues.error,
            names_outside_system: later.links.clues.external.is_some(),
            replayed_from: None,
        };
        let chosen = handover.choose();
        let cause = chosen.cause().cloned();
        let outside_log = if cause.is_none() { later.outside_log } else { None };
        let mut problem = ProblemRecord { since: self.since, cause, outside_log, id: self.id.clone(), ..later.clone() };
        problem.links.lowest = JobMeasure::continued(self.links.lowest.as_ref(), later.links.lowest.clone());
        // The next handover needs the candidates behind a cause that this replay could not see.
        if problem.cause != later.cause
            && let Some(ProblemFacts { stages, described, .. }) = problem.links.facts.as_mut().map(Arc::make_mut)
            && let Some(leading) = described.first().and_then(|position| stages.get_mut(*position))
        {
            leading.explanation = Arc::new(chosen);
        }
        problem
    }
}

impl ProblemCause {
    /// A snapshot shows that a setting is on, but not when somebody switched it on.
    fn may_be_older(&self) -> bool {
        self.act.as_ref().is_some_and(|act| matches!(act.change, ActChange::SwitchedOn { is_exact: false, .. }))
    }
}

/// Gives each problem an ID of its own. Of several descriptions of one problem, the last stands for all.
pub(crate) fn assign_ids(problems: &mut Vec<ProblemRecord>) {
    drop_stored_first_failures(problems);
    for problem in problems.iter_mut().filter(|problem| problem.id.is_empty()) {
        problem.id = problem.own_id();
    }
    problems.sort_by_cached_key(|problem| {
        (
            !problem.open,
            Reverse(problem.until.map(|until| until.index)),
            problem.since.index,
            problem.check.name().to_owned(),
        )
    });
    let mut taken = HashSet::new();
    for mut problem in std::mem::take(problems) {
        if problem.open && taken.contains(&problem.id) {
            problem.id = short_hash(&[&problem.id, problem.check.name()]);
        }
        if taken.insert(problem.id.clone()) {
            problems.push(problem);
        }
    }
}

/// Ledgers before schema 11 store the first failure of a crash loop as a problem of its own, which was never listed.
fn drop_stored_first_failures(problems: &mut Vec<ProblemRecord>) {
    let is_vague = |problem: &ProblemRecord| problem.check.info().is_some_and(|check| check.is_vague);
    let mut starts: HashMap<JobKey, BTreeSet<Index>> = HashMap::new();
    for problem in problems.iter().filter(|problem| !is_vague(problem)) {
        starts.entry(problem.object_key()).or_default().insert(problem.since.index);
    }
    problems.retain(|problem| {
        let next = || starts.get(&problem.object_key())?.range(problem.since.index..).next();
        problem.links.facts.is_some()
            || !is_vague(problem)
            || problem.until.zip(next()).is_none_or(|(until, next)| *next > until.index)
    });
}

/// Returns a hash of twelve hexadecimal digits.
pub(crate) fn short_hash(parts: &[&str]) -> String {
    Sha256::digest(parts.join("\0")).iter().take(6).map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn problem(cause: Value, links: Value) -> ProblemRecord {
        let problem = json!({
            "check": "unplaceable", "severity": "error", "open": true, "namespace": "default", "object": "web",
            "object_kind": "job", "since": {"index": 100, "time": null}, "until": null, "seconds": null, "outage": true,
            "cause": cause, "next": "", "evidence": {}, "links": links,
        });
        serde_json::from_value(problem).unwrap()
    }

    /// The entry of the cause after a problem from an older ledger, which blames this version, is continued.
    fn continued_cause(version: u64, found: Value) -> Option<u64> {
        let old = json!({"index": 99, "time": null, "by": "ci", "accessor": null, "text": "", "version": version});
        let later = problem(found, json!({"facts": {"subject": "web", "stages": [], "described": []}}));
        problem(old, json!({})).continued(&later).cause.map(|cause| cause.index.0)
    }

    #[test]
    fn the_cause_in_an_older_ledger_stays_only_for_lack_of_a_better_one() {
        let holder = json!({"index": 80, "time": null, "by": "ops", "accessor": null, "text": "", "basis": "proven",
            "act": {"object": {"kind": "cluster"}, "change": {"kind": "created"}}});
        assert_eq!(continued_cause(4, holder), Some(80));
        assert_eq!(continued_cause(4, Value::Null), Some(99));
        assert_eq!(continued_cause(0, Value::Null), None);
    }
}
