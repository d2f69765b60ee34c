//! Migrates the open problems of 0.3.0 and earlier, which stored a sentence in place of facts.

use std::sync::{Arc, LazyLock};

use regex_lite::Regex;

use super::facts::{ProblemFacts, StageFacts};
use super::record::ProblemRecord;
use crate::cluster::acts::job_name;
use crate::doctor::causes::explanation::CauseExplanation;
use crate::doctor::checks::answer::finding::FindingDetails;
use crate::doctor::checks::{OlderSymptom, Symptom};
use crate::doctor::types::terms::ProblemObject;
use crate::types::JobKey;

/// The clauses at the end of a sentence that say how things stood at that moment.
static MOMENTARY: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let clause =
        r"(at worst )?(\d+ of \d+ running|(runs|ran) on \d+ of )|in \d+ of \d+ alloc|the next attempt |the same goes ";
    Regex::new(&format!("; ({clause}).*$")).ok()
});

impl ProblemFacts {
    /// Returns the facts of a problem that has only its sentence, or `None` for a check that the doctor does not run.
    pub(crate) fn of_sentence(problem: &ProblemRecord) -> Option<Self> {
        let check = problem.check.id()?;
        let namespace = problem.namespace.as_deref().unwrap_or_default();
        let child = problem.evidence.jobs.first().map(|child| job_name(&JobKey::new(namespace, &**child)));
        let listed_as = match problem.object_kind {
            ProblemObject::Node => format!("node {}", problem.object),
            ProblemObject::Servers => "the servers".to_owned(),
            _ => problem.object_name(),
        };
        // The sentence about a single run begins with that run, and not with its parent.
        let subject = child.filter(|child| problem.sentence.starts_with(child)).unwrap_or(listed_as);
        let predicate = problem.sentence.strip_prefix(&subject).unwrap_or(&problem.sentence).trim_start();
        let words = MOMENTARY.as_ref().map_or(predicate.into(), |pattern| pattern.replace(predicate, "")).into_owned();
        let stage = StageFacts {
            symptom: Symptom::Older(OlderSymptom { check, words }),
            since: problem.since,
            until: None,
            explanation: Arc::new(CauseExplanation::stored(problem.cause.clone())),
            details: FindingDetails::default(),
        };
        Some(ProblemFacts {
            subject,
            is_outage: problem.is_outage(),
            stages: vec![stage],
            described: vec![0],
            older_check: Some(check),
            ..ProblemFacts::default()
        })
    }
}
