//! Small problems for the tests of the stages that compare problems with each other.

use std::sync::Arc;

use serde_json::json;

use super::facts::StageFacts;
use super::record::ProblemRecord;
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::health::Mark;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::decision::tests::candidate;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::causes::explanation::CauseExplanation;
use crate::doctor::checks::CheckId;
use crate::doctor::checks::answer::finding::FindingDetails;
use crate::doctor::cluster::acts::{ActChange, CauseAct, ChangedObject};
use crate::doctor::cluster::errors::ClientError;
use crate::doctor::types::name_list::NameList;
use crate::doctor::types::places::Place;
use crate::doctor::types::shared_error::SharedError;
use crate::doctor::types::terms::ProblemObject;
use crate::fsm::table::RowKey;
use crate::types::Index;

pub const EXIT: &str = "a task ended with exit code 1";
pub const OTHER_EXIT: &str = "a task ended with exit code 2";
pub const RARE_EXIT: &str = "a task ended with exit code 132";

/// Each second is also an entry.
pub fn moment(second: u64) -> Mark {
    Mark::at(Index(second), (1_800_000_000 + second as i64) * 1_000_000_000)
}

/// Returns an open problem of a job whose task keeps failing on one node, in the pool `default`.
pub fn failure(job: &str, second: u64, node: &str, error: &str, candidates: Vec<Candidate>) -> ProblemRecord {
    let parsed = ClientError::parse(error);
    let (issue, shared) = match error {
        EXIT => (TaskIssue::Exit { code: 1, signal: 0 }, SharedError::common(error)),
        OTHER_EXIT => (TaskIssue::Exit { code: 2, signal: 0 }, SharedError::common(error)),
        RARE_EXIT => (TaskIssue::Exit { code: 132, signal: 0 }, SharedError::common(error)),
        _ => (TaskIssue::Killed { message: Some(error.to_owned()) }, SharedError::reported(error, &parsed, &[job])),
    };
    let scope = json!({"share": null, "nodes": NameList::of([node.to_owned()]), "next_attempt": null});
    let symptom = json!({"failure": {"task": "t", "trouble": issue}, "scope": scope, "will_retry": true});
    let stage = StageFacts {
        symptom: serde_json::from_value(json!({"task_failed": symptom})).unwrap(),
        since: moment(second),
        until: None,
        explanation: Arc::new(CauseExplanation::of(candidates)),
        details: FindingDetails { error_kind: Some(parsed.kind), ..FindingDetails::default() },
    };
    let mut problem =
        ProblemRecord::new(CheckId::TaskFailed, ProblemObject::Job, &RowKey::new("default", job), stage.since);
    problem.id = job.to_owned();
    problem.cause = stage.cause().cloned();
    problem.evidence.nodes.push(node.to_owned());
    problem.links.clues.error = Some(shared);
    problem.links.clues.place = Some(Place { pool: Some("default".to_owned()), ..Place::default() });
    problem.links.facts = serde_json::from_value(json!({"subject": job, "stages": [stage], "described": [0]})).unwrap();
    problem
}

/// Returns the problem of a job that has just got this image.
pub fn deployed(job: &str, image: &str, node: &str, error: &str, evidence: &[CauseEvidence]) -> ProblemRecord {
    let mut update = Candidate { version: Some(1), ..candidate(99, evidence) };
    let changes =
        serde_json::from_value(json!([{"value": {"within": null, "field": "image", "from": null, "to": image}}]))
            .unwrap();
    let object = ChangedObject::Job(RowKey::new("default", job));
    update.act.time = moment(99).time;
    update.act.what = Arc::new(CauseAct { object, change: ActChange::Updated { version: 1, changes } });
    failure(job, 100, node, error, vec![update])
}
