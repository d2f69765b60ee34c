//! Every entry of `timeline JOB` is in `logs JOB`, and every entry of a child's row is in `logs --filter parent=JOB`.

use std::collections::BTreeSet;

use serde_json::Value;

use super::support::answer::{Rows, index, job_operand};
use super::support::recording::timeline_job;
use super::support::trial::Trial;

law!(check);

fn check(trial: &mut Trial<'_>) {
    let recording = trial.recording;
    if !recording.has_entries {
        return;
    }
    let mut jobs: BTreeSet<_> = trial.some(2, recording.jobs_with_children()).into_iter().collect();
    jobs.extend(trial.some(2, recording.jobs()));
    for job in jobs {
        let operand = job_operand(&job);
        let mut timeline = trial.rows(&format!("timeline {operand}"));
        timeline.values.retain(|row| row["entry"] != "snapshot");
        require_entries(trial, &timeline, &format!("logs {operand}"));
        timeline.values.retain(|row| timeline_job(row) != job && !recording.is_detached(&timeline_job(row)));
        require_entries(trial, &timeline, &format!("logs --filter parent={operand}"));
    }
}

fn require_entries(trial: &mut Trial<'_>, timeline: &Rows, line: &str) {
    if timeline.values.is_empty() {
        return;
    }
    let logs = trial.rows(line);
    trial.tally.require_within(
        "entries are missing",
        &indexes(timeline),
        &indexes(&logs),
        &[&logs.line, &timeline.line],
    );
}

fn indexes(rows: &Rows) -> Vec<Value> {
    rows.values.iter().map(index).collect::<BTreeSet<_>>().into_iter().map(Value::from).collect()
}
