//! Turns a restart plan into log entries of the early design of `nomad job restart`, which wrote entries of its own.

use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::{PlanError, RestartPlan};
use crate::entry::body::restart::NAME;
use crate::query::restarts::Moment;
use crate::query::restarts::clock::SECOND;
use crate::query::restarts::json::rfc3339;
use crate::types::{Index, Term};

/// How a planned restart ends. The numbers count batches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PlannedEnd {
    #[default]
    Complete,
    CancelAfter(usize),
    PauseAfter(usize),
}

/// The end of the log, which the entries follow.
#[derive(Clone, Copy, Debug)]
pub struct EmitPosition {
    pub last: Index,
    pub term: Term,
    /// When the restart begins.
    pub now: Moment,
}

/// Returns one entry for the start, one for each batch and one for the end, in the JSON that `logs` prints.
pub fn entries(plan: &RestartPlan, end: PlannedEnd, position: EmitPosition) -> Result<Vec<Value>, PlanError> {
    let within = |option, asked| match plan.batches.len() {
        batches if asked > batches => Err(PlanError::NoBatch { option, asked, batches }),
        _ => Ok(asked),
    };
    let (batches, last_status) = match end {
        PlannedEnd::Complete => (plan.batches.len(), "complete"),
        PlannedEnd::CancelAfter(batch) => (within("--cancel-after", batch)?, "cancelled"),
        PlannedEnd::PauseAfter(batch) => (within("--pause-after", batch)?, "paused"),
    };
    let wait = plan.batch_wait_s.0;
    // The known entries of this design give the wait in whole seconds. Any other wait is written in nanoseconds, as in
    // Go.
    let wait_field = if wait % SECOND == 0 { wait / SECOND } else { wait };
    let start_of = |batch: usize| {
        let waited = wait.saturating_mul(batch.saturating_sub(1) as i64);
        position.now.time.map(|now| rfc3339(now.saturating_add(waited)))
    };
    let or_zero = |time: Option<String>| time.unwrap_or_else(|| "0001-01-01T00:00:00Z".to_owned());
    let id = uuid(plan, end);
    let entry = |step: usize| {
        let index = Index(position.last.next().0.saturating_add(step as u64));
        let done = step.min(batches);
        // An interruption comes when the next batch is due.
        let time = start_of(if end == PlannedEnd::Complete { done } else { step });
        let restarted: Vec<&String> = plan.batches.iter().take(done).flatten().collect();
        let create = if step == 0 { Index(0) } else { position.last.next() };
        let modify = if step == 0 { Index(0) } else { index.prev() };
        let mut entry = json!({"LogType": "LogCommand", "Term": position.term, "Index": index, "CommandType": NAME});
        if let Some(time) = &time {
            entry["AppendedAt"] = time.as_str().into();
        }
        entry["Body"] = json!({
            "AuthToken": "", "BatchSize": plan.batch_size, "BatchWait": wait_field, "CreateIndex": create,
            "Forwarded": false, "ID": id, "IdempotencyToken": "", "JobID": plan.job, "ModifyIndex": modify,
            "Namespace": plan.namespace, "Region": "global",
            "RestartedAllocs": (!restarted.is_empty()).then_some(restarted),
            "StartedAt": or_zero(start_of(0)),
            "Status": if step > batches { last_status } else { "running" },
            "UpdatedAt": or_zero(time),
        });
        entry
    };
    Ok((0..=batches + 1).map(entry).collect())
}

/// Derives the ID from a hash of the plan and its end, so that repeated runs give the same ID.
fn uuid(plan: &RestartPlan, end: PlannedEnd) -> String {
    let hash = Sha256::digest(format!("{} {end:?}", serde_json::to_string(plan).unwrap_or_default()));
    let mut bytes = hash.iter().map(|byte| format!("{byte:02x}"));
    [4, 2, 2, 2, 6].map(|length| bytes.by_ref().take(length).collect::<String>()).join("-")
}
