//! `KEY=VALUE` selects the rows that show this value, and `KEY!=VALUE` the others.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::support::answer::{index, job_name, plain, quoted, text};
use super::support::listing::{Belongs, Listing, WholeList, require_part};
use super::support::recording::Recording;
use super::support::trial::Trial;

law!(check);

const KEYS: [&str; 12] =
    ["job", "parent", "namespace", "status", "by", "type", "term", "index", "node", "alloc", "eval", "deployment"];

fn check(trial: &mut Trial<'_>) {
    let changes = trial.rows("find --changes '.Indexes[].Value'");
    let senders = changes.values.iter().map(|row| (index(row), row["by"].clone())).collect();
    let reader = RowReader { recording: trial.recording, senders };
    for listing in Listing::all(trial) {
        let whole = listing.whole(trial);
        let mut conditions = Vec::new();
        for key in KEYS {
            let values: BTreeSet<_> =
                whole.rows.values.iter().flat_map(|row| reader.shown(listing, key, row)).collect();
            // A filter takes a star for a wildcard, and refuses `!==` as a typo.
            let literal = values.into_iter().filter(|value| !value.contains('*') && !value.starts_with('='));
            conditions.extend(trial.one(literal).map(|value| (key, value)));
        }
        for (key, value) in trial.some(1, conditions) {
            check_condition(trial, &reader, &whole, key, &value);
        }
        if matches!(listing, Listing::Logs | Listing::Audit) {
            let output = trial.output(&format!("{} --filter status=running", listing.command()));
            trial.tally.require(output.stderr.contains("status"), "no note says what status= matched", &[&output.line]);
        }
    }
}

fn check_condition(trial: &mut Trial<'_>, reader: &RowReader<'_>, whole: &WholeList, key: &str, value: &str) {
    let selected = whole.narrowed(trial, &format!("--filter {}", quoted(&format!("{key}={value}"))));
    let others = whole.narrowed(trial, &format!("--filter {}", quoted(&format!("{key}!={value}"))));
    let belongs = |row: &Value| Belongs::when_any(&reader.shown(whole.listing, key, row), |shown| shown == value);
    require_part(trial, &selected, &whole.rows, &belongs);
    if selected.refusal.is_none() {
        // A gap can hide any act, so every history lists it.
        let is_other = |row: &Value| Belongs::when(row["kind"] == "gap" || !selected.values.contains(row));
        require_part(trial, &others, &whole.rows, &is_other);
    }
}

struct RowReader<'r> {
    recording: &'r Recording,
    /// The sender of each entry as `find` shows it. The JSON of `logs` has none.
    senders: BTreeMap<u64, Value>,
}

impl RowReader<'_> {
    /// Returns the values that a row shows for a key.
    fn shown(&self, listing: Listing, key: &str, row: &Value) -> Vec<String> {
        use Listing::*;
        let value = match (listing, key) {
            _ if row["kind"] == "gap" => return Vec::new(),
            // The filter of `find` selects moments, which the law of `find` checks.
            (Find, "job" | "parent" | "namespace") => return Vec::new(),
            (_, "job") => return listing.jobs(row),
            (Audit, "parent") if row["parent"].is_string() => return vec![job_name(&row["namespace"], &row["parent"])],
            (_, "parent") => return listing.jobs(row).iter().filter_map(|job| self.parent(job)).collect(),
            (Logs, "index") => &row["Index"],
            (Logs, "term") => &row["Term"],
            (Logs, "type") if text(&row["CommandType"]).ends_with("Type") => &row["CommandType"],
            (Logs, "by") => self.senders.get(&index(row)).unwrap_or(&Value::Null),
            (State, _) => &row["row"][field_in_state(text(&row["table"]), key)],
            (_, "type") if row["entry"] == "restore" || row["entry"] == "snapshot" => {
                return vec!["restore".into(), "snapshot".into()];
            }
            (_, "type") => &row["entry"],
            _ => &row[key],
        };
        Some(plain(value)).filter(|value| !value.is_empty()).into_iter().collect()
    }

    fn parent(&self, job: &str) -> Option<String> {
        if self.recording.is_detached(job) { None } else { self.recording.parent(job).map(str::to_owned) }
    }
}

fn field_in_state(table: &str, key: &str) -> &'static str {
    match (table, key) {
        ("Allocs", "alloc") | ("Evals", "eval") | ("Deployments", "deployment") => "ID",
        ("Jobs", "status") => "Status",
        (_, "namespace") => "Namespace",
        (_, "node") => "NodeID",
        (_, "eval") => "EvalID",
        (_, "deployment") => "DeploymentID",
        (_, "index") => "ModifyIndex",
        _ => "",
    }
}
