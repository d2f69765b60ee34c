//! `find EXPR JOB` gives the first selected moment, including the snapshot, at which the expression is true of that job
//! and its children. A wider filter never finds it later.
//!
//! Each expression has a twin in Rust that reads the timeline, so the law knows the exact answer for each selection.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::support::answer::{index, job_operand, quoted, text};
use super::support::recording::timeline_job;
use super::support::trial::Trial;

law!(check);

struct Expression {
    code: &'static str,
    /// Gets the latest row in the timeline of each job.
    is_true: fn(&[&Value]) -> bool,
}

/// `find` runs the first four on changed rows, and the others on whole tables. None is true without a job.
const EXPRESSIONS: [Expression; 6] = [
    Expression { code: r#".Jobs[] | .Status == "running""#, is_true: |jobs| count(jobs, "running") > 0 },
    Expression { code: r#".Jobs[] | .Status == "dead""#, is_true: |jobs| count(jobs, "dead") > 0 },
    Expression {
        code: ".JobSummaries[] | (.Children.Running // 0) > 0",
        is_true: |jobs| jobs.iter().any(|job| running_children(job) > 0),
    },
    Expression {
        code: ".JobSummaries[] | (.Children.Running // 0) < 0",
        is_true: |jobs| jobs.iter().any(|job| running_children(job) < 0),
    },
    Expression { code: ".Jobs | length > 1", is_true: |jobs| jobs.len() > 1 },
    Expression {
        code: r#".Jobs | map(select(.Status == "running")) | length == 1"#,
        is_true: |jobs| count(jobs, "running") == 1,
    },
];

fn count(jobs: &[&Value], status: &str) -> usize {
    jobs.iter().filter(|job| job["status"] == status).count()
}

fn running_children(job: &Value) -> i64 {
    job["children"]["Running"].as_i64().unwrap_or_default()
}

/// Some options, and the moments that they select.
struct SelectedMoments {
    options: String,
    moments: BTreeSet<u64>,
}

fn check(trial: &mut Trial<'_>) {
    let mut whole = selections(trial, trial.recording.moments());
    whole.extend(selections_by_entry(trial));
    check_selections(trial, None, &whole);
    let recording = trial.recording;
    for job in trial.jobs() {
        let rows = recording.timeline.values.iter().filter(|row| recording.is_job_or_child(&timeline_job(row), &job));
        let moments: BTreeSet<_> = rows.map(index).collect();
        let at = trial.one(moments.iter().copied()).unwrap();
        check_other_tables(trial, &job, at);
        let own = selections(trial, moments);
        check_selections(trial, Some(&job), &own);
    }
}

/// `changes` has the moments at which the value of an expression can change.
fn selections(trial: &mut Trial<'_>, changes: BTreeSet<u64>) -> Vec<SelectedMoments> {
    let first = *changes.first().unwrap();
    let one = *trial.one(&changes).unwrap();
    let other = *trial.one(&changes).unwrap();
    let all = [
        (format!("--filter index={one}"), BTreeSet::from([one])),
        (format!("--filter index={one} --filter index={other}"), BTreeSet::from([one, other])),
        (format!("--since {one}"), changes.range(one..).copied().collect()),
        (format!("--until {other}"), changes.range(..=other).copied().collect()),
        (format!("--since {first}"), changes.clone()),
        (String::new(), changes),
    ];
    all.map(|(options, moments)| SelectedMoments { options, moments }).into()
}

/// A filter selects the entries that it selects in `logs`, and leaves the rows of other jobs in the state.
fn selections_by_entry(trial: &mut Trial<'_>) -> Vec<SelectedMoments> {
    let recording = trial.recording;
    let entries = recording.timeline.values.iter().filter(|row| row["entry"] != "snapshot");
    let Some(row) = trial.one(entries) else { return Vec::new() };
    let first = index(&recording.timeline.values[0]);
    let last_snapshot = recording.moments().into_iter().rfind(|at| recording.is_snapshot(*at));
    let since = last_snapshot.map_or(first, |at| at + 1);
    if index(row) < since {
        return Vec::new();
    }
    let mut all = Vec::new();
    for condition in [format!("type={}", text(&row["entry"])), format!("job={}", timeline_job(row))] {
        let options = format!("--since {since} --filter {}", quoted(&condition));
        let moments = trial.rows(&format!("logs {options}")).values.iter().map(index).collect();
        all.push(SelectedMoments { options, moments });
    }
    all
}

fn check_selections(trial: &mut Trial<'_>, job: Option<&str>, selections: &[SelectedMoments]) {
    for expression in trial.some(1, EXPRESSIONS) {
        for selection in selections {
            check_answer(trial, &expression, job, selection);
        }
    }
}

fn check_answer(trial: &mut Trial<'_>, expression: &Expression, job: Option<&str>, selection: &SelectedMoments) {
    let recording = trial.recording;
    let is_asked = |name: &str| job.is_none_or(|job| recording.is_job_or_child(name, job));
    let expected = selection.moments.iter().find(|at| {
        let jobs = recording.jobs_at(**at).into_iter().filter(|(name, _)| is_asked(name));
        (expression.is_true)(&jobs.map(|(_, row)| row).collect::<Vec<_>>())
    });
    let operand = job.map(job_operand).unwrap_or_default();
    let found = trial.rows(&format!("find {} {} {operand}", selection.options, quoted(expression.code)));
    let hit = found.values.first().unwrap_or(&Value::Null);
    trial.tally.require_equal(
        "the first moment",
        &hit["index"],
        &json!(expected),
        &[&found.line, &recording.timeline.line],
    );
    if let Some(row) = hit["row"].as_str() {
        trial.tally.require(is_asked(row), &format!("the row {row} belongs to another job"), &[&found.line]);
    }
}

/// Requires that a table that belongs to no job stays whole.
fn check_other_tables(trial: &mut Trial<'_>, job: &str, at: u64) {
    let nodes = trial.rows(&format!("state --until {at} --tables Nodes"));
    let found = trial.rows(&format!("find --filter index={at} '.Nodes | length' {}", job_operand(job)));
    let hit = found.values.first().unwrap_or(&Value::Null);
    trial.tally.require_equal(
        "the number of nodes",
        &hit["value"],
        &json!(nodes.values.len()),
        &[&found.line, &nodes.line],
    );
}
