//! An answer for a JOB, a filter or a range is the whole answer without the other rows. A range that includes the
//! snapshot has its rows. `filters.rs` tries each key of a filter by itself.

use serde_json::{Value, json};

use super::support::answer::{Rows, index, job_operand, quoted, text};
use super::support::listing::{Belongs, Listing, WholeList, require_part};
use super::support::trial::Trial;

law!(check);

enum Narrowing {
    Job(String),
    Namespace(String),
    Since(u64),
    Range(u64, u64),
    /// A job together with a filter by index.
    JobWithin(String, u64, u64),
}

fn check(trial: &mut Trial<'_>) {
    for listing in Listing::all(trial) {
        let whole = listing.whole(trial);
        if whole.rows.values.is_empty() {
            continue;
        }
        let narrowings = narrowings(trial, listing);
        for narrowing in trial.some(2, narrowings) {
            check_narrowing(trial, &whole, &narrowing);
        }
    }
    check_diff(trial);
}

fn narrowings(trial: &mut Trial<'_>, listing: Listing) -> Vec<Narrowing> {
    let jobs = trial.jobs();
    let mut all: Vec<_> = jobs.iter().cloned().map(Narrowing::Job).collect();
    if !matches!(listing, Listing::Find | Listing::Timeline) {
        all.push(Narrowing::Namespace(namespace(&jobs[0]).to_owned()));
    }
    // The rows of the other commands describe the end of the range, and not one entry.
    if matches!(listing, Listing::Audit | Listing::Find | Listing::History | Listing::Logs | Listing::Timeline) {
        let (from, to) = trial.span();
        let first = index(&trial.recording.timeline.values[0]);
        all.extend([Narrowing::Since(first), Narrowing::Since(to), Narrowing::Range(from, to)]);
        all.push(Narrowing::JobWithin(jobs[0].clone(), from, to));
    }
    all
}

fn namespace(job: &str) -> &str {
    job.split_once('/').unwrap().0
}

fn check_narrowing(trial: &mut Trial<'_>, whole: &WholeList, narrowing: &Narrowing) {
    let recording = trial.recording;
    let listing = whole.listing;
    // A snapshot can be newer than the end of a damaged log, and `logs` refuses an index after that end.
    if let (Listing::Logs, Narrowing::Since(at) | Narrowing::Range(_, at)) = (listing, narrowing)
        && whole.rows.values.iter().all(|row| index(row) < *at)
    {
        return;
    }
    match narrowing {
        Narrowing::Job(asked) => {
            let mut part = whole.narrowed(trial, &job_operand(asked));
            let mut all = Rows {
                values: whole.rows.values.clone(),
                line: whole.rows.line.clone(),
                refusal: whole.rows.refusal.clone(),
            };
            if listing == Listing::History {
                remove_folded_restarts(&mut part, &mut all);
                // Only the history of a named job reads its allocations and runs from a snapshot. Those acts have no term.
                part.values.retain(|row| row["term"] != 0 || whole.rows.values.contains(row));
            }
            let belongs =
                |row: &Value| Belongs::when_any(&listing.jobs(row), |job| recording.is_job_or_child(job, asked));
            require_part(trial, &part, &all, &belongs);
        }
        Narrowing::Namespace(asked) => {
            let part = whole.narrowed(trial, &format!("--namespace {}", quoted(asked)));
            let belongs = |row: &Value| Belongs::when_any(&listing.jobs(row), |job| namespace(job) == asked);
            require_part(trial, &part, &whole.rows, &belongs);
        }
        Narrowing::Since(from) => {
            let part = whole.narrowed(trial, &format!("--since {from}"));
            require_part(trial, &part, &whole.rows, &|row| in_range(whole, row, *from, u64::MAX));
        }
        Narrowing::Range(from, to) => {
            let mut part = whole.narrowed(trial, &format!("--since {from} --until {to}"));
            if listing == Listing::History {
                // A range that ends before a ledger's first entry gets a row that says so.
                let has_begun = whole.rows.values.iter().any(|row| index(row) <= *to && row["term"] != 0);
                part.values.retain(|row| has_begun || row["kind"] != "gap" || whole.rows.values.contains(row));
            }
            let belongs = |row: &Value| in_range(whole, row, *from, *to);
            require_part(trial, &known_at(*to, listing, &part), &known_at(*to, listing, &whole.rows), &belongs);
        }
        Narrowing::JobWithin(job, from, to) => {
            let of_job = whole.narrowed(trial, &job_operand(job));
            let part = whole.narrowed(trial, &format!("--filter index={from}..{to} {}", job_operand(job)));
            let belongs = |row: &Value| Belongs::when(row["kind"] == "gap" || (*from..=*to).contains(&index(row)));
            require_part(trial, &part, &of_job, &belongs);
        }
    }
}

/// The history of a named job has one row for a restart, where the whole history has its steps and their shortfall.
fn remove_folded_restarts(part: &mut Rows, whole: &mut Rows) {
    let Some(first) = part.values.iter().filter(|row| row["kind"] == "restarted").map(index).min() else { return };
    part.values.retain(|row| row["kind"] != "restarted" || whole.values.contains(row));
    let is_step = |row: &Value| {
        index(row) >= first && ["alloc_restarted", "alloc_stopped", "shortfall"].contains(&text(&row["kind"]))
    };
    whole.values.retain(|row| !is_step(row) || part.values.contains(row));
}

/// `audit` keeps a lasting fault whole, also its findings that ended before the range.
fn in_range(whole: &WholeList, row: &Value, from: u64, to: u64) -> Belongs {
    let mut of_job = whole
        .rows
        .values
        .iter()
        .filter(|other| ["namespace", "parent", "job"].iter().all(|key| other[*key] == row[*key]));
    let lasts = whole.listing == Listing::Audit
        && of_job.any(|other| index(other) <= index(row) && other["until"].as_u64().unwrap_or(u64::MAX) >= from);
    if lasts && index(row) < from { Belongs::Unknown } else { Belongs::when((from..=to).contains(&index(row))) }
}

/// `--until` ends the evidence, so this removes the values that entries after `to` can decide: how a finding goes on, and
/// whether an act becomes part of an operation.
fn known_at(to: u64, listing: Listing, rows: &Rows) -> Rows {
    const START_OF_FINDING: [&str; 10] =
        ["kind", "namespace", "parent", "job", "group", "counter", "value", "index", "term", "entry"];
    let mut values = rows.values.clone();
    // These acts sum up the entries that follow them.
    values.retain(|row| row["kind"] != "shortfall" && row["kind"] != "restart");
    for row in values.iter_mut().filter_map(Value::as_object_mut) {
        row.retain(|key, value| match (listing, key.as_str()) {
            (Listing::Audit, "until") => value.as_u64().is_some_and(|until| until <= to),
            (Listing::Audit, other) => START_OF_FINDING.contains(&other),
            (_, other) => other != "operation",
        });
    }
    Rows { values, line: rows.line.clone(), refusal: rows.refusal.clone() }
}

fn check_diff(trial: &mut Trial<'_>) {
    let recording = trial.recording;
    let (from, to) = trial.span();
    if from == to {
        return;
    }
    let line = format!("diff {from} {to} --tables Jobs,JobSummaries --unsafe-show-secrets");
    let whole = without_positions(trial.rows(&line));
    for job in trial.jobs() {
        let part = without_positions(trial.rows(&format!("{line} {}", job_operand(&job))));
        require_part(trial, &part, &whole, &|step| Belongs::when(recording.is_job_or_child(text(&step["row"]), &job)));
    }
}

/// A patch applies to the filtered state, in which a row has another position.
fn without_positions(mut patch: Rows) -> Rows {
    for step in &mut patch.values {
        step["path"] = json!(text(&step["path"]).splitn(4, '/').nth(3));
    }
    patch
}
