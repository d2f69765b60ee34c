//! After entry N, a parent has the same counts in `state`, `timeline`, `find --changes`, `diff`, `why` and the ledger's
//! views.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::support::answer::{Rows, document, index, items, job_name, run_line, text};
use super::support::ledger::StoredLedger;
use super::support::recording::{Recording, timeline_job};
use super::support::trial::Trial;

law!(check);

/// Maps a job to its `Children`, which is null if the job is gone.
type Counts = BTreeMap<String, Value>;

fn check(trial: &mut Trial<'_>) {
    let recording = trial.recording;
    let changes = trial.rows("find --changes '.JobSummaries[] | {Children}'");
    let parents = recording.jobs_with_children();
    let rows = recording.timeline.values.iter().filter(|row| parents.contains(&timeline_job(row)));
    let mut moments: BTreeSet<_> =
        trial.some(2, rows.clone().map(index).collect::<BTreeSet<_>>()).into_iter().collect();
    moments.extend(trial.some(1, rows.filter(|row| text(&row["entry"]).starts_with("Reconcile")).map(index)));
    moments.extend(recording.moments().first());
    moments.extend(recording.moments().last());
    for at in moments {
        let state = StateCounts::after(trial, at);
        state.require(trial, &in_timeline(recording, at), &recording.timeline.line);
        state.require(trial, &in_changes(&changes, at), &changes.line);
        check_views(trial, &state);
        check_diff(trial, &state);
        if !recording.is_snapshot(at) {
            check_why(trial, &state);
        }
    }
}

/// The counts that `state` prints, with which the other commands are compared.
struct StateCounts {
    at: u64,
    line: String,
    counts: Counts,
    /// The jobs that exist and are not parents.
    exempt: BTreeSet<String>,
}

impl StateCounts {
    fn after(trial: &Trial<'_>, at: u64) -> Self {
        let output = trial.output(&format!("state --until {at} --tables Jobs,JobSummaries --json"));
        let state = document(&output);
        let mut counts = Counts::new();
        for summary in items(&state["JobSummaries"]) {
            counts.insert(job_name(&summary["Namespace"], &summary["JobID"]), summary["Children"].clone());
        }
        let mut exempt: BTreeSet<_> = counts.keys().cloned().collect();
        for job in items(&state["Jobs"]) {
            if !job["Periodic"].is_null() || (!job["ParameterizedJob"].is_null() && job["Dispatched"] != true) {
                exempt.remove(&job_name(&job["Namespace"], &job["ID"]));
            }
        }
        StateCounts { at, line: output.line, counts, exempt }
    }

    fn rows_of_parents(&self, counts: &Counts) -> Vec<Value> {
        let parents = counts.iter().filter(|(job, children)| !children.is_null() && !self.exempt.contains(*job));
        parents
            .map(|(job, children)| json!([job, children["Pending"], children["Running"], children["Dead"]]))
            .collect()
    }

    fn require(&self, trial: &mut Trial<'_>, found: &Counts, line: &str) {
        let what = format!("after entry {}, the list of counts", self.at);
        let expected = self.rows_of_parents(&self.counts);
        trial.tally.require_same(&what, &self.rows_of_parents(found), &expected, &[line, &self.line]);
    }
}

fn in_timeline(recording: &Recording, at: u64) -> Counts {
    recording.jobs_at(at).into_iter().map(|(job, row)| (job, row["children"].clone())).collect()
}

fn in_changes(changes: &Rows, at: u64) -> Counts {
    let mut counts = Counts::new();
    for change in changes.values.iter().filter(|change| index(change) <= at) {
        counts.insert(text(&change["row"]).to_owned(), change["value"]["Children"].clone());
    }
    counts
}

fn check_views(trial: &mut Trial<'_>, state: &StateCounts) {
    let path = trial.ledger();
    let ledger = StoredLedger::open(&path);
    let at = state.at;
    for source in [
        format!("parent AS job FROM v_children WHERE from_idx <= {at} AND (until_idx IS NULL OR until_idx > {at})"),
        format!("job FROM v_timeline WHERE idx <= {at} ORDER BY idx"),
    ] {
        let sql = format!("SELECT pending AS Pending, running AS Running, dead AS Dead, namespace, {source}");
        let mut counts = Counts::new();
        for row in ledger.select(&sql) {
            counts.insert(timeline_job(&row), if row["Pending"].is_null() { Value::Null } else { row });
        }
        state.require(trial, &counts, &format!("sqlite3 {path} '{sql}'"));
    }
}

/// Applies a change of a summary. `field` is a JSON pointer without its first slash, and is empty for the whole row.
fn apply(counts: &mut Counts, job: &Value, field: &str, value: &Value) {
    let children = counts.entry(text(job).to_owned()).or_default();
    if field.is_empty() {
        *children = value["Children"].clone();
    } else if field == "Children" {
        *children = value.clone();
    } else if let Some(counter) = field.strip_prefix("Children/") {
        children[counter] = value.clone();
    }
}

fn check_diff(trial: &mut Trial<'_>, state: &StateCounts) {
    let earlier = trial.recording.moments().into_iter().filter(|from| *from < state.at);
    let Some(from) = trial.one(earlier) else { return };
    let patch = trial.rows(&format!("diff {from} {} --tables JobSummaries", state.at));
    let mut counts = in_timeline(trial.recording, from);
    for step in &patch.values {
        let field = text(&step["path"]).splitn(4, '/').nth(3).unwrap_or_default();
        apply(&mut counts, &step["row"], field, &step["value"]);
    }
    state.require(trial, &counts, &patch.line);
}

fn check_why(trial: &mut Trial<'_>, state: &StateCounts) {
    let line = format!("why {} --json", state.at);
    let from_log = trial.output(&line);
    if trial.recording.has_state(state.at - 1) {
        let mut counts = in_timeline(trial.recording, state.at - 1);
        let answer = document(&from_log);
        for change in items(&answer["changes"]).iter().filter(|change| change["table"] == "JobSummaries") {
            apply(&mut counts, &change["row"], text(&change["field"]).trim_start_matches('/'), &change["after"]);
        }
        state.require(trial, &counts, &from_log.line);
    }
    // An entry can move a parent's counters several times, and the last move leaves the counts of the state.
    for output in [from_log, run_line(&line, &trial.ledger())] {
        let mut counts = state.counts.clone();
        for moved in items(&document(&output)["counters"]) {
            counts.insert(job_name(&moved["namespace"], &moved["parent"]), moved["after"].clone());
        }
        state.require(trial, &counts, &output.line);
    }
}
